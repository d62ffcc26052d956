//! Loading a program: the problems that the check pass and the loader report, with lines and columns.

use super::goals::seed;
use super::problem_text::{is_syntax, message};
use super::{Host, Reply};
use crate::engine::arguments::{arity_of, chars, indicators};
use crate::engine::errors::Ball;
use crate::engine::exports::{Exports, comment_of};
use crate::engine::includes::Origins;
use crate::engine::run::Phase;
use crate::engine::subject_keys::subject_keys;
use crate::engine::{exit, near, sandbox, syntax};
use crate::frame::{Declaration, Export, FromEngine, Mode, Problem, Role, Severity, SourceFile};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::path::Path;
use synod_core::kb::Indicator;
use synod_term::Term;
use synod_term::text;

/// The most problems that are reported.
const MAX_PROBLEMS: usize = 200;

/// What is known about the program so far.
#[derive(Debug, Default)]
pub(super) struct Loading {
    /// Whether each node runs an instance of its own.
    pub(super) is_each: bool,
    pub(super) records: bool,
    /// Whether an event becomes a letter if its handler throws or fails.
    pub(super) letters: bool,
    /// The most events that the program lets be committed together.
    pub(super) max_batch: Option<usize>,
    /// Whether there may be a clause for datagrams that are events.
    pub(super) datagrams: bool,
    /// The predicates that can be called from elsewhere, if there is such a restriction.
    pub(super) exports: Vec<Export>,
    pub(super) access: Exports,
    /// The events that the program has clauses for, if these are all.
    pub(super) events: Option<Vec<String>>,
    /// The predicates that its text asserts or retracts, each as `name/arity`.
    pub(super) written: Vec<String>,
    /// The predicates for the time and for chance that the program calls.
    pub(super) impure: Vec<String>,
    /// The facts and events whose arguments name subjects.
    subjects: Vec<Declaration>,
    problems: Vec<Problem>,
    /// The texts of the files with problems.
    texts: BTreeMap<String, String>,
    /// Where the lines of these texts are from, if files include others.
    pub(super) origins: BTreeMap<String, Origins>,
    /// The bytes of files that conditional compilation leaves out.
    pub(super) left_out: BTreeMap<String, Vec<Range<usize>>>,
    /// The files that have been read, for the agent's engines for goals.
    pub(super) files: Vec<SourceFile>,
    /// What the program has printed before `on(engine)` began in an engine for goals.
    output: Vec<u8>,
    /// What the program of a toplevel has printed while it was loaded.
    printed: Vec<u8>,
    /// The operators that the machine knows now.
    operators: BTreeSet<String>,
    /// Whether the program has declared none.
    pub(super) has_standard_operators: bool,
    /// The predicates that the program sees.
    pub(super) names: Vec<(String, u32)>,
    /// The program's clauses, until they are compiled.
    pub(super) clauses: Vec<Term>,
    /// The text that the machine reads next.
    pub(super) text_file: Option<File>,
    /// The files of the space's modules by name, or why there is none.
    pub(super) modules: BTreeMap<String, Result<Term, Ball>>,
}

impl Loading {
    pub(super) fn set_operators(&mut self, names: &Term) {
        let Term::List(names) = names else { return };
        self.operators = names.iter().map(chars).collect();
    }

    pub(super) fn operators(&self) -> &BTreeSet<String> {
        &self.operators
    }

    /// Returns the unknown name that a problem is about, and the message; none if it is about something else.
    fn unknown_name(&self, what: &Term) -> Option<(String, String)> {
        let Term::Compound(kind, args) = what else { return None };
        if let ("as_in_swi", [Term::Compound(_, cause)]) = (&**kind, args.as_slice()) {
            return Some((chars(cause.first()?), message(what)));
        }
        let (name, arity) = match args.as_slice() {
            [name, arity] | [_, name, arity, _] => (chars(name), arity_of(arity).ok()?),
            _ => return None,
        };
        let text = match (&**kind, args.as_slice()) {
            ("unknown", [module, _, _, names]) => {
                near::unknown_in(&chars(module), &name, arity, &indicators(names))
            }
            ("unknown", _) => near::unknown(&name, arity, &self.names),
            ("no_fact", _) => near::no_fact(&name, arity, &self.names),
            ("undeclared", _) => near::undeclared(&name, arity, &self.names),
            ("unshared", _) => near::unshared(&name, arity),
            ("clash", _) => format!(
                "{name}/{arity} is dynamic here and replicated in another module, so what this one writes would change the \
                 facts of the space: give it another name, or declare it as replicated here, too"
            ),
            ("no_trigger", _) => near::no_trigger(&name, arity),
            ("second_handler", _) => format!(
                "this clause of on({name}) runs only if the one before fails: put all that is to happen into one"
            ),
            _ => return None,
        };
        Some((name, text))
    }

    fn has_errors(&self) -> bool {
        self.problems.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// Takes the problems of a program without errors, in the order of the text, since unknown names are found last.
    pub(super) fn take_warnings(&mut self) -> Vec<Problem> {
        self.problems.sort_by_cached_key(|p| (p.file.clone(), p.line, p.column));
        std::mem::take(&mut self.problems)
    }

    /// Sets the text that the machine reads in place of a file, to which the offsets of problems belong.
    pub(super) fn set_text(&mut self, file: &str, text: String) {
        self.texts.insert(file.to_owned(), text);
    }

    pub(super) fn text(&mut self, file: &str) -> String {
        let read = || std::fs::read_to_string(file).unwrap_or_default();
        self.texts.entry(file.to_owned()).or_insert_with(read).clone()
    }

    /// Returns the place and the message of a syntax error in the clause at an offset. The machine's reader
    /// reports only the end of the clause. Synod's own reader says what is wrong, but does not know the program's
    /// operators.
    fn syntax_error(&self, text: &str, from: u64, what: &Term, needs_stop: bool) -> (u64, String) {
        let offset = |n: u64| usize::try_from(n).unwrap_or(usize::MAX).min(text.len());
        let is_own = |name: &str| {
            self.operators.contains(name) && !text::is_infix(name) && !text::is_prefix(name)
        };
        match syntax::error_in(text, offset(from), needs_stop, is_own) {
            Some((at, why)) => (at as u64, format!("syntax error: {why}")),
            None => (from, message(what)),
        }
    }
}

impl Host {
    /// Enters the sandbox, and replies what the machine is to load and run.
    pub(super) fn start_program(&mut self) -> Result<Reply, Ball> {
        // Relative file names are relative to the program's folder. If it cannot be entered, loading reports an error.
        if let Some(folder) = Path::new(&self.start.program).parent() {
            let _ = std::env::set_current_dir(folder);
        }
        // The machine has opened its streams and loaded the libraries. From here on it runs the program.
        if let Err(error) = sandbox::enter(&self.start) {
            exit::fail(exit::SETUP, &format!("cannot set up the sandbox: {error}"));
        }
        let role = match self.start.role {
            Role::Agent { .. } => "agent",
            Role::Side { lasting: false, .. } | Role::Check => "side",
            Role::Side { lasting: true, .. } => "toplevel",
        };
        let inferences = Term::integer(self.start.limits.inferences);
        let file = Term::atom(self.start.program.as_str());
        // Otherwise all copies of a template would draw the same numbers.
        let seed = Term::Integer(i64::from(seed()?));
        Ok(Reply::Term(Term::structure("start", [file, Term::atom(role), inferences, seed])))
    }

    /// Adds a problem between two offsets of a file, or of the goal if `file` is empty.
    pub(super) fn problem(
        &mut self,
        severity: &Term,
        file: &Term,
        from: u64,
        to: u64,
        what: &Term,
    ) -> Result<Reply, Ball> {
        // A program may have clauses for other modules. A module that is to be published may not.
        let is_foreign = chars(severity) == "foreign";
        if is_foreign && !matches!(self.start.role, Role::Check) {
            return Ok(Reply::Done);
        }
        let is_error = is_foreign || chars(severity) == "error";
        let file = chars(file);
        let unknown = self.loading.unknown_name(what);
        if file.is_empty() {
            let goal = self.goals.text_from(0);
            let (at, text) = match unknown {
                Some((name, text)) => (near::place(&goal, 0, goal.len() as u64, &name), text),
                None => {
                    let text = goal.trim_end_matches(['\n', '.']);
                    match is_syntax(what) {
                        true => self.loading.syntax_error(text, from, what, false),
                        false => (to, message(what)),
                    }
                }
            };
            self.problem_in_goal(at, text);
        } else if self.loading.problems.len() < MAX_PROBLEMS {
            let source = self.loading.text(&file);
            let (at, text) = match unknown {
                Some((name, text)) => (near::place(&source, from, to, &name), text),
                None if is_syntax(what) => self.loading.syntax_error(&source, from, what, true),
                None => (from, message(what)),
            };
            let (line, column) = line_and_column(&source, at);
            let origin = self.loading.origins.get(&file).and_then(|origins| origins.of(line));
            let (file, line) = origin.unwrap_or((file, line));
            let severity = if is_error { Severity::Error } else { Severity::Warning };
            self.loading.problems.push(Problem { severity, file, line, column, text });
        }
        Ok(Reply::Done)
    }

    /// Adds a problem in the text of a goal.
    pub(super) fn problem_in_goal(&mut self, offset: u64, text: String) {
        let goal = self.goals.text_from(0);
        // At most at the end of the text, before the full stop that the host has added.
        let len = goal.trim_end_matches(['\n', '.']).len() as u64;
        let (line, column) = line_and_column(&goal, offset.min(len));
        let (severity, file) = (Severity::Error, String::new());
        self.goals.problems.push(Problem { severity, file, line, column, text });
    }

    /// Ends the check pass. Fetches the facts if the program can be loaded, and replies whether it can.
    pub(super) fn checked(&mut self) -> Result<Reply, Ball> {
        if self.loading.has_errors() {
            self.report_not_loaded();
            return Ok(false.into());
        }
        self.fetch_facts()?;
        Ok(true.into())
    }

    /// Ends the engine before a directive would run in a program that has errors.
    pub(super) fn initializes(&mut self) -> Reply {
        if self.run.phase == Phase::Loading && self.loading.has_errors() {
            self.report_not_loaded();
            exit::success();
        }
        Reply::Done
    }

    /// Declares a replicated predicate.
    pub(super) fn declare(
        &mut self,
        name: &Term,
        arity: &Term,
        keys: &Term,
    ) -> Result<Reply, Ball> {
        let indicator = Indicator::new(&chars(name), arity_of(arity)?);
        let keys = match keys {
            Term::List(keys) => keys.iter().map(arity_of).collect::<Result<_, _>>()?,
            _ => Vec::new(),
        };
        let is_new = self.facts.replica.declare(indicator, keys);
        // The check pass has not seen it: it comes from a term expansion, or from a module of the space.
        if is_new {
            self.fetch_facts()?;
        }
        Ok(Reply::Done)
    }

    /// Declares the arguments of facts or events that name subjects.
    pub(super) fn declare_subjects(
        &mut self,
        kind: &Term,
        name: &Term,
        arity: &Term,
        arguments: &Term,
    ) -> Result<Reply, Ball> {
        let mut of = Indicator::new(&chars(name), arity_of(arity)?);
        if chars(kind) == "fact" {
            of = self.facts.replica.alias.stored(&of);
        }
        let Term::List(arguments) = arguments else { return Ok(Reply::Done) };
        let keys = arguments.iter().map(arity_of).collect::<Result<_, _>>()?;
        let declaration = Declaration { name: of.name.to_string(), arity: of.arity, keys };
        self.loading.subjects.push(declaration);
        Ok(Reply::Done)
    }

    fn fetch_facts(&mut self) -> Result<(), Ball> {
        let predicates = self.facts.replica.declarations();
        self.link.send(&FromEngine::Wants { predicates });
        let link = &mut self.link;
        self.facts.replica.reload(&mut |ids| subject_keys(link, ids))?;
        self.facts.copies.drop_all();
        self.pull(self.start.at);
        self.facts.begin();
        Ok(())
    }

    /// Begins `on(engine)` in an engine for goals. Returns false in any other: the node sends an agent's the trigger.
    pub(super) fn begin_preparing(&mut self) -> bool {
        if self.loading.has_errors() || !matches!(self.start.role, Role::Side { .. }) {
            return false;
        }
        self.loading.output = self.output.drain();
        self.run.phase = Phase::Engine;
        true
    }

    /// Ends `on(engine)` in an engine for goals. Its output is dropped, since the agent's engine prints the same.
    pub(super) fn end_preparing(&mut self) -> Reply {
        self.output.drain();
        self.run.clear();
        self.run.phase = Phase::Loading;
        Reply::Done
    }

    /// Whether `on(engine)` runs in an engine for goals.
    pub(super) fn is_preparing(&self) -> bool {
        self.run.phase == Phase::Engine && matches!(self.start.role, Role::Side { .. })
    }

    /// Ends the load. Replies whether it has succeeded.
    pub(super) fn loaded(&mut self) -> Result<Reply, Ball> {
        if self.loading.has_errors() {
            self.report_not_loaded();
            return Ok(false.into());
        }
        let output = [std::mem::take(&mut self.loading.output), self.output.drain()].concat();
        let output = program_output(&output);
        if matches!(self.start.role, Role::Side { lasting: true, .. }) {
            self.loading.printed.clone_from(&output);
        }
        let text = self.loading.text(&self.start.program);
        let mut exports = std::mem::take(&mut self.loading.exports);
        for export in &mut exports {
            let name = export.predicate.rsplit_once('/').map_or("", |(name, _)| name);
            export.about = comment_of(&text, name);
        }
        self.link.send(&FromEngine::Loaded {
            declared: self.facts.replica.declarations(),
            subjects: std::mem::take(&mut self.loading.subjects),
            mode: if self.loading.is_each { Mode::Each } else { Mode::One },
            records: self.loading.records,
            letters: self.loading.letters,
            datagrams: self.loading.datagrams,
            events: self.loading.events.take(),
            written: std::mem::take(&mut self.loading.written),
            impure: std::mem::take(&mut self.loading.impure),
            exports,
            files: std::mem::take(&mut self.loading.files),
            warnings: self.loading.take_warnings(),
            output,
        });
        self.watchdog.end_load();
        // Making copies takes inferences, which would count against the program's limit.
        if self.start.limits.inferences == 0 {
            self.facts.copies.start(self.start.copy_after);
        }
        self.run.phase = Phase::Handler;
        Ok(true.into())
    }

    /// Adds an error whose place is unknown.
    pub(super) fn refused(&mut self, what: &Term) -> Result<Reply, Ball> {
        let (severity, file) = (Severity::Error, self.start.program.clone());
        let text = message(what);
        self.loading.problems.push(Problem { severity, file, line: 0, column: 0, text });
        Ok(Reply::Done)
    }

    /// Prints what was printed while the program was loaded, as output of the running goal.
    pub(super) fn print_loaded(&mut self) {
        // It fails only at the engine's memory limit.
        drop(std::io::stdout().write_all(&self.loading.printed));
    }

    /// Ends a load that has failed.
    pub(super) fn not_loaded(&mut self) -> Result<Reply, Ball> {
        self.report_not_loaded();
        Ok(Reply::Done)
    }

    fn report_not_loaded(&mut self) {
        let problems = std::mem::take(&mut self.loading.problems);
        let output = program_output(&self.output.drain());
        self.link.send(&FromEngine::NotLoaded { problems, output });
    }
}

/// Removes the loader's warnings about singletons, which the check pass reports with columns, and about predicates that
/// take the place of one of library(synod): a program may have had its own before the library did.
pub(super) fn program_output(output: &[u8]) -> Vec<u8> {
    let is_of_library = |line: &[u8]| {
        let rest = std::str::from_utf8(line.strip_prefix(b"% Warning: overwriting ")?).ok()?;
        let export = format!("\n    {}", rest.split_once(" because")?.0);
        let library = crate::library::SYNOD;
        Some([',', ' '].iter().any(|end| library.contains(&format!("{export}{end}"))))
    };
    let lines = output.split_inclusive(|byte| *byte == b'\n');
    let is_kept = |line: &&[u8]| {
        !line.starts_with(b"% Warning: singleton variables") && is_of_library(line) != Some(true)
    };
    lines.filter(is_kept).flatten().copied().collect()
}

/// Returns the line and the column of a byte offset. Both count from 1, and columns are characters.
fn line_and_column(text: &str, offset: u64) -> (u32, u32) {
    let offset = usize::try_from(offset).unwrap_or(usize::MAX).min(text.len());
    let before = (0..=offset).rev().find_map(|at| text.get(..at)).unwrap_or_default();
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    let small = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    (small(line), small(column))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_predicates_of_the_library_are_overwritten_without_a_warning() {
        let warning = |name| format!("% Warning: overwriting {name} because the clauses differ\n");
        let output = ["send/2", "agent_log/3", "own/1"].map(warning).concat();
        assert_eq!(program_output(output.as_bytes()), warning("own/1").as_bytes());
    }

    #[test]
    fn columns_count_characters_and_never_leave_the_text() {
        let text = "aé\nüx";
        assert_eq!(line_and_column(text, 0), (1, 1));
        assert_eq!(line_and_column(text, 3), (1, 3));
        assert_eq!(line_and_column(text, 4), (2, 1));
        assert_eq!(line_and_column(text, 5), (2, 1));
        assert_eq!(line_and_column(text, 99), (2, 3));
    }
}
