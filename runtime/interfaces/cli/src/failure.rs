//! Errors of verbs, and how they are reported.

use crate::stderr::say;
use std::fmt::Display;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use synod_api::{Code, ErrorBody, Problem};

/// Characters of a source line that are shown around an error.
const MAX_EXCERPT: usize = 120;

/// The reason why a verb ended early.
#[derive(Debug)]
pub enum Failure {
    /// The reader of stdout has closed the pipe, which is no error.
    PipeClosed,
    /// An error that has been printed already.
    Reported,
    /// What was asked about is not there, as this message says. That is the answer "no", with exit status 1.
    No(String),
    /// An error.
    Error {
        /// The message, which says what to do. `synod: ` is printed before it.
        line: String,
        /// Lines that are printed below it.
        details: Vec<String>,
        /// Whether the line ends with the command that asks for an unknown outcome.
        is_unknown: bool,
    },
}

impl Failure {
    /// Returns an error without details.
    pub fn error(line: impl Into<String>) -> Self {
        Self::detailed(line.into(), Vec::new())
    }

    /// Returns an error with lines below it.
    pub fn detailed(line: String, details: Vec<String>) -> Self {
        Self::Error { line, details, is_unknown: false }
    }

    /// The failure that another error describes.
    pub fn of(error: impl Display) -> Self {
        Self::error(error.to_string())
    }

    /// An error about a file or a folder.
    pub fn in_file(path: &Path, error: impl Display) -> Self {
        Self::error(format!("{}: {error}", path.display()))
    }

    /// Returns an error of the node about a text from the command line, with an excerpt that shows the place.
    pub fn in_text(error: ErrorBody, text: &str) -> Self {
        // These are in the program that was to solve the text.
        if error.report.is_some() || error.problems.iter().any(|problem| !problem.file.is_empty()) {
            return error.into();
        }
        let line = match error.problems.first() {
            Some(Problem { line: line @ 1.., column, text, .. }) => {
                format!("line {line}, column {column}: {text}")
            }
            _ => line_of(&error),
        };
        let details = error.problems.iter().flat_map(|problem| excerpt(problem, text)).collect();
        Self::Error { line, details, is_unknown: error.id.is_some() }
    }

    /// Returns the error for a transaction that may or may not have been committed.
    pub fn unknown(why: &str, id: &str) -> Self {
        ErrorBody { id: Some(id.to_owned()), ..synod_api::error(Code::Unknown, why) }.into()
    }

    /// Adds the space to the command that asks for an unknown outcome.
    pub fn in_space(mut self, space: Option<&str>) -> Self {
        if let (Self::Error { line, is_unknown: true, .. }, Some(space)) = (&mut self, space) {
            *line = format!("{line} --space {space}");
        }
        self
    }

    /// Puts the place of an error before it.
    pub fn at(mut self, place: &str) -> Self {
        if let Self::Error { line, .. } = &mut self {
            *line = format!("{place}: {line}");
        }
        self
    }

    /// Prints the error to stderr, in a command that goes on.
    pub fn print(self) {
        let _ = self.report();
    }

    /// Prints the error to stderr and returns the exit status.
    pub fn report(self) -> ExitCode {
        match self {
            Self::PipeClosed => ExitCode::SUCCESS,
            Self::Reported => ExitCode::from(2),
            Self::No(line) => {
                say(format_args!("synod: {line}"));
                ExitCode::from(1)
            }
            Self::Error { line, details, .. } => {
                say(format_args!("synod: {line}"));
                details.iter().for_each(|detail| say(format_args!("{detail}")));
                ExitCode::from(2)
            }
        }
    }
}

impl From<ErrorBody> for Failure {
    /// Converts an error of the node.
    fn from(error: ErrorBody) -> Self {
        if let Some(report) = error.report.as_ref().filter(|_| error.id.is_none()) {
            let mut lines = report.lines().map(str::to_owned);
            return Self::detailed(lines.next().unwrap_or_default(), lines.collect());
        }
        let details = match error.problems.as_slice() {
            // The message is that of the only problem.
            [only] if only.severity == "error" => Vec::new(),
            // That of the first error is the message.
            problems => {
                let first =
                    problems.iter().position(|problem| error.message.contains(&problem.text));
                let others = problems.iter().enumerate().filter(|(n, _)| Some(*n) != first);
                others.map(|(_, problem)| format_problem(problem)).collect()
            }
        };
        Self::Error { line: line_of(&error), details, is_unknown: error.id.is_some() }
    }
}

impl From<io::Error> for Failure {
    /// Converts an error of writing to stdout.
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::BrokenPipe {
            Self::PipeClosed
        } else {
            Self::error(format!("stdout: {error}"))
        }
    }
}

fn line_of(error: &ErrorBody) -> String {
    let ErrorBody { code, message, id, .. } = error;
    match id {
        Some(id) => format!("unknown: {message}; ask with: synod outcome {id}"),
        None if *code == Code::Threw => format!("the goal threw {message}"),
        None => message.clone(),
    }
}

/// Formats a problem as compilers do, `FILE:LINE:COLUMN: error: TEXT`, so that editors can parse it.
pub fn format_problem(problem: &Problem) -> String {
    let Problem { severity, file, line, column, text } = problem;
    let file = if file.is_empty() { "goal" } else { file };
    match (line, column) {
        (0, _) => format!("{file}: {severity}: {text}"),
        (line, 0) => format!("{file}:{line}: {severity}: {text}"),
        (line, column) => format!("{file}:{line}:{column}: {severity}: {text}"),
    }
}

/// Returns the line of the text that a problem is in, and a `^` below its column.
fn excerpt(problem: &Problem, text: &str) -> Vec<String> {
    let line = (problem.line as usize).checked_sub(1).and_then(|n| text.split('\n').nth(n));
    let (Some(line), Some(before)) = (line, (problem.column as usize).checked_sub(1)) else {
        return Vec::new();
    };
    let (line, before) = shorten(line, before);
    // A tab stays a tab, so that the `^` is aligned whatever the width of tabs is.
    let blank = |c| if c == '\t' { '\t' } else { ' ' };
    let mark: String = line.chars().map(blank).chain(std::iter::repeat(' ')).take(before).collect();
    vec![format!("  {line}"), format!("  {mark}^")]
}

/// Cuts a long line to what is around a column, and returns it with the column's new place.
fn shorten(line: &str, before: usize) -> (String, usize) {
    const CUT: &str = "…";
    let len = line.chars().count();
    if len <= MAX_EXCERPT {
        return (line.to_owned(), before);
    }
    let from = before.min(len).saturating_sub(MAX_EXCERPT / 2);
    let part: String = line.chars().skip(from).take(MAX_EXCERPT).collect();
    let (start, shift) = if from > 0 { (CUT, 1) } else { ("", 0) };
    let end = if from + MAX_EXCERPT < len { CUT } else { "" };
    (format!("{start}{part}{end}"), before - from + shift)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(line: u32, column: u32) -> Problem {
        let (severity, file, text) = ("error".into(), String::new(), "no".into());
        Problem { severity, file, line, column, text }
    }

    #[test]
    fn a_mark_stands_below_the_place() {
        assert_eq!(excerpt(&problem(1, 5), "foo(("), ["  foo((", "      ^"]);
        assert_eq!(excerpt(&problem(2, 3), "é,\n\tb"), ["  \tb", "  \t ^"]);
        let long = format!("{}({}", "a".repeat(50_000), "b".repeat(50_000));
        let shown = excerpt(&problem(1, 50_001), &long);
        assert!(shown.iter().all(|line| line.chars().count() <= MAX_EXCERPT + 4), "{shown:?}");
        let mark = shown[1].chars().count() - 1;
        assert_eq!(shown[0].chars().nth(mark), Some('('));
        assert!(excerpt(&problem(3, 1), "one line").is_empty());
        assert!(excerpt(&problem(0, 0), "no place").is_empty());
    }

    #[test]
    fn a_problem_in_the_program_is_not_shown_in_the_goal() {
        let problems = vec![Problem { file: "a.pl".into(), ..problem(1, 2) }];
        let error = ErrorBody { problems, ..synod_api::error(Code::Program, "a.pl:1:2: no") };
        let Failure::Error { line, details, .. } = Failure::in_text(error, "today(X)") else {
            panic!("no error")
        };
        assert_eq!((&*line, details.len()), ("a.pl:1:2: no", 0));
    }

    #[test]
    fn problems_read_as_compilers_write_them() {
        let of_file = Problem { file: "a.pl".into(), ..problem(3, 7) };
        assert_eq!(format_problem(&of_file), "a.pl:3:7: error: no");
        assert_eq!(format_problem(&Problem { column: 0, ..of_file }), "a.pl:3: error: no");
        assert_eq!(format_problem(&problem(0, 0)), "goal: error: no");
    }

    #[test]
    fn an_outcome_that_is_unknown_can_be_asked_for() {
        let error = synod_api::error(Code::Unknown, "the node went away");
        let error = ErrorBody { id: Some("4-1".into()), ..error };
        let line = |failure| match failure {
            Failure::Error { line, .. } => line,
            failure => panic!("{failure:?}"),
        };
        let failure = || Failure::from(error.clone());
        let message = "unknown: the node went away; ask with: synod outcome 4-1";
        assert_eq!(line(failure()), message);
        assert_eq!(line(failure().in_space(None)), message);
        assert_eq!(line(failure().in_space(Some("bank"))), format!("{message} --space bank"));
        assert_eq!(line(Failure::error("no").in_space(Some("bank"))), "no");
    }
}
