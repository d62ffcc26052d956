//! What `synod test` says of a test beyond its verdict. It has the test run a second time for that (`lib/test/examine.pl`).

use serde_json::Value;
use std::path::{Path, PathBuf};
use synod_api::report::{self, clause_line};
use synod_history::why::steps::convert;
use synod_prolog::frame::Explanation;
use synod_prolog::source_text;
use synod_term::Term;

/// What a first run says of a goal outside of `expect/1`.
const UNNAMED: &str = "a goal of the test failed";

/// What a second run is to find.
pub(super) enum Wanted<'a> {
    Places,
    /// Where the test has passed a limit.
    Overrun,
    /// The steps of these predicates, or of all.
    Trace(&'a [String]),
}

impl Wanted<'_> {
    /// Returns the goal that runs the `n`th test again.
    pub(super) fn goal(&self, n: usize) -> String {
        let wanted = match self {
            Self::Places => Term::atom("places"),
            Self::Overrun => Term::atom("overrun"),
            Self::Trace(only) => Term::structure(
                "trace",
                [Term::list(only.iter().map(|it| Term::atom(&**it)).collect())],
            ),
        };
        format!("synod_test:examined({n}, {wanted}, X)")
    }
}

/// What it has found. Each text may be empty.
#[derive(Default)]
pub(super) struct Examined {
    why: String,
    /// The goal of the test that has failed or thrown, and the place within it.
    goal: String,
    place: String,
    instead: String,
    /// What is said of the last step of a workflow that has gone wrong.
    fault: String,
    /// An encoded [`Explanation`], in hexadecimal.
    trace: String,
}

impl Examined {
    pub(super) fn of(found: &Value) -> Self {
        let [why, goal, place, instead, fault, trace] =
            std::array::from_fn(|n| found[n].as_str().unwrap_or_default().to_owned());
        Self { why, goal, place, instead, fault, trace }
    }

    /// Returns the lines of the trace of a program.
    pub(super) fn trace(&self, program: &Path) -> Vec<String> {
        let bytes = self
            .trace
            .as_bytes()
            .chunks(2)
            .map(|it| u8::from_str_radix(str::from_utf8(it).ok()?, 16).ok());
        let told = bytes.collect::<Option<Vec<_>>>().and_then(|it| Explanation::decode(&it).ok());
        let Some(Explanation { steps, incomplete, .. }) = told else { return Vec::new() };
        let steps: Vec<_> =
            steps.into_iter().map(|it| convert(it, program, Path::new("/modules"))).collect();
        let mut lines = synod_verbs::why::lines::of_trace(&steps);
        lines.extend(incomplete.map(|why| format!("% {why}")));
        lines
    }
}

/// Returns the report for a test that has failed. `files` are the program and its tests.
pub(super) fn of(
    name: &str,
    why: &str,
    (wanted, found): (&Wanted<'_>, Examined),
    files: &[PathBuf; 2],
) -> String {
    let read = |path: &Path| std::fs::read(path).ok().map(|it| source_text(&it));
    let sources = |file: &str| read(&files[0].parent()?.join(file));
    let is_overrun = matches!(wanted, Wanted::Overrun);
    // A second run that has ended otherwise says nothing of the first.
    let is_same = if is_overrun { !found.place.is_empty() } else { found.why == why };
    let Examined { goal, place, instead, fault, .. } =
        if is_same { found } else { Examined::default() };
    let own = files.iter().rev().find_map(|file| {
        let line = clause_line(&read(file)?, "test", name)?;
        Some(format!("test/1 ({}:{line})", file.file_name()?.display()))
    });
    let in_test = own.filter(|_| !goal.is_empty()).map(|own| format!("{goal} in {own}"));
    let (first, rest) =
        why.split_once('\n').map_or((why, None), |(first, rest)| (first, Some(rest)));
    let cut = if is_overrun && is_same { "; a second run was stopped after a second" } else { "" };
    let but = if instead.is_empty() { "" } else { ", but " };
    let headline = match first == UNNAMED && !goal.is_empty() {
        true => format!("{goal} fails{but}{instead}"),
        false => format!("{first}{cut}{but}{instead}"),
    };
    // The message about a handler has its place already.
    let has_place = report::of(first, report::NO_SOURCES).is_some_and(|it| it.contains("-->"));
    let inner = Some(&*place).filter(|it| !it.is_empty() && !has_place);
    let shown = inner.or(in_test.as_deref().filter(|_| !has_place));
    let mut lines = vec![report::at(&headline, shown, &sources).unwrap_or(headline)];
    lines.extend(
        in_test.filter(|_| has_place || inner.is_some()).map(|it| format!("   = called by {it}")),
    );
    let fault = report::of(&fault, &sources).filter(|_| !has_place);
    lines.extend(fault.map(|it| format!("  before that, {it}")));
    lines.extend(rest.map(str::to_owned));
    lines.join("\n")
}
