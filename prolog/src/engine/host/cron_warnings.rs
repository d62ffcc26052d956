//! Tells a program's author what a cron pattern of six fields means. A crontab line with one star too many is such a
//! pattern, and fires far more often than it was meant to. Each pattern is explained once: while the program loads if a
//! file spells it out, and otherwise when it is first scheduled. The caller passes both the files and the schedules.

use super::problems::Problems;
use super::role;
use crate::engine::run::RunState;
use crate::frame::ProblemKind;
use crate::frame::{Problem, Severity, Start};
use std::collections::BTreeSet;
use std::io::{Write, stdout};
use synod_calendar::six_fields_warning;
use synod_term::Term;
use synod_term::text::{PieceKind, Pieces};

/// The most patterns that one engine warns of. A program may compute a pattern for each of its users.
const MAX_WARNED_PATTERNS: usize = 32;

/// The cron patterns of six fields that this engine has explained.
#[derive(Debug, Default)]
pub(super) struct CronWarnings {
    warned: BTreeSet<String>,
}

impl CronWarnings {
    /// Warns of the patterns that a file spells out, as in `cron("…")`, while the program loads.
    pub(super) fn warn_of_written_patterns(
        &mut self,
        problems: &mut Problems,
        file: &str,
        bytes: &[u8],
    ) {
        let text = String::from_utf8_lossy(bytes);
        if !text.contains("cron(") {
            return;
        }
        for (at, pattern) in written_patterns(&text) {
            let Some(warning) = self.first_warning(pattern) else { continue };
            let line = text[..at].matches('\n').count() as u32 + 1;
            let last = text[..at].rsplit('\n').next().unwrap_or_default();
            let (file, column) = (file.to_owned(), last.chars().count() as u32 + 1);
            let severity = Severity::Warning;
            problems.add(Problem {
                severity,
                kind: ProblemKind::Other,
                file,
                line,
                column,
                text: warning,
            });
        }
    }

    /// Warns of the pattern of a valid schedule, unless the load has.
    pub(super) fn warn_of_pattern(&mut self, start: &Start, run: &RunState, rule: &Term) {
        let pattern = rule.parts().next().filter(|_| matches!(rule.functor(), Some(("cron", _))));
        let Some(Term::Atom(pattern) | Term::String(pattern)) = pattern else { return };
        let Some(warning) = self.first_warning(pattern) else { return };
        let line = format!("warning: {warning}\n");
        match run.recorded {
            // `synod test` shows what a test prints, and has no log. Printing fails only at the engine's memory limit.
            Some(_) => drop(stdout().write_all(line.as_bytes())),
            None => role::write_log(start, line.as_bytes()),
        }
    }

    fn first_warning(&mut self, pattern: &str) -> Option<String> {
        let warned = &mut self.warned;
        if warned.len() >= MAX_WARNED_PATTERNS || warned.contains(pattern) {
            return None;
        }
        let warning = six_fields_warning(pattern)?;
        warned.insert(pattern.to_owned());
        Some(warning)
    }
}

/// Returns each quoted first argument of `cron`, with the offset of its quote.
fn written_patterns(text: &str) -> Vec<(usize, &str)> {
    let (mut found, mut before, mut at) = (Vec::new(), ["", ""], 0);
    for (kind, piece) in Pieces::new(text) {
        if kind == PieceKind::Quoted && before == ["cron", "("] {
            found.push((at, piece.trim_matches(['"', '\'', '`'])));
        }
        if kind != PieceKind::Comment && !piece.trim().is_empty() {
            before = [before[1], piece];
        }
        at += piece.len();
    }
    found
}
