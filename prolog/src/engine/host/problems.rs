//! What is wrong with a program or a goal. The machine's loader and the host's own checks both find problems, often
//! many for one mistake. They are collected here up to a limit, moved to the place of their culprit, and dropped if a
//! comment says that the line is meant. The caller notes each file's text before its problems, and takes a goal's
//! problems when it ends.

use super::problem_places::Texts;
use crate::frame::ProblemKind;
use crate::frame::{Problem, Severity};
use crate::lint::places::Culprit;

/// The most problems that are reported.
const MAX_PROBLEMS: usize = 200;

/// The problems that were found so far.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    of_program: Vec<Problem>,
    of_goal: Vec<Problem>,
    texts: Texts,
}

impl Problems {
    /// Adds a problem of the program, or of the running goal if it has no file.
    pub(crate) fn add(&mut self, mut problem: Problem) {
        let text = self.texts.text(&problem.file).filter(|_| self.has_room());
        // A full stop that stands for a comma shows as a wrong head, or as variables that occur only once.
        let may_be_mistake =
            problem.severity == Severity::Error || problem.text.contains("singleton");
        let advice = text
            .filter(|_| may_be_mistake)
            .and_then(|it| crate::mistakes::advice(it, problem.line, &problem.text));
        problem.text.extend(advice.map(|it| format!("; {it}")));
        match problem.file.is_empty() {
            true => self.of_goal.push(problem),
            false if self.texts.is_ignored(&problem) => {}
            // Warnings must not crowd out the error that fails the load.
            false
                if self.has_room() || problem.severity == Severity::Error && !self.has_errors() =>
            {
                self.of_program.push(problem)
            }
            false => {}
        }
    }

    /// Adds a problem that a loader has reported at the beginning of a clause, at the place of its culprit.
    pub(crate) fn add_about(&mut self, mut problem: Problem, culprit: Option<Culprit>) {
        if let Some(culprit) = culprit.filter(|_| self.has_room()) {
            let texts = &self.texts;
            if problem.severity == Severity::Warning
                && texts.ignores_declaration(&problem.file, &culprit)
            {
                return;
            }
            if let Some(place) = texts.place(&problem, &culprit) {
                (problem.line, problem.column) = place;
            }
        }
        self.add(problem);
    }

    /// Whether further problems of the program are reported.
    pub(crate) fn has_room(&self) -> bool {
        self.of_program.len() < MAX_PROBLEMS
    }

    /// Adds an error at the first place that `find` gives for a file's text, or else at the beginning of the program.
    pub(super) fn add_error_at(
        &mut self,
        program: &str,
        text: String,
        find: impl Fn(&str) -> Option<(u32, u32)>,
    ) {
        let place = self.texts.all().find_map(|(file, text)| Some((file.to_owned(), find(text)?)));
        let (file, (line, column)) = place.unwrap_or((program.to_owned(), (1, 1)));
        self.add(Problem {
            severity: Severity::Error,
            kind: ProblemKind::Other,
            file,
            line,
            column,
            text,
        });
    }

    pub(super) fn has_errors(&self) -> bool {
        self.of_program.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// Takes the problems of a program without errors, in the order of the text, since unknown names are found last.
    pub(super) fn take_warnings(&mut self) -> Vec<Problem> {
        self.of_program.sort_by_cached_key(|p| (p.file.clone(), p.line, p.column));
        self.take_of_program()
    }

    pub(super) fn take_of_program(&mut self) -> Vec<Problem> {
        std::mem::take(&mut self.of_program)
    }

    pub(super) fn take_of_goal(&mut self) -> Vec<Problem> {
        std::mem::take(&mut self.of_goal)
    }

    pub(super) fn texts(&self) -> &Texts {
        &self.texts
    }

    pub(super) fn note_text(&mut self, path: &str, bytes: &[u8]) {
        self.texts.note(path, bytes);
    }

    /// Frees the texts, once the program has loaded.
    pub(super) fn forget_texts(&mut self) {
        self.texts = Texts::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(severity: Severity, file: &str, line: u32) -> Problem {
        Problem {
            severity,
            kind: ProblemKind::Other,
            file: file.into(),
            line,
            column: 1,
            text: String::new(),
        }
    }

    #[test]
    fn warnings_do_not_crowd_out_the_first_error() {
        let mut problems = Problems::default();
        (0..=MAX_PROBLEMS).for_each(|_| problems.add(problem(Severity::Warning, "a.pl", 1)));
        (0..2).for_each(|_| problems.add(problem(Severity::Error, "a.pl", 2)));
        assert!(problems.has_errors());
        assert_eq!(problems.take_of_program().len(), MAX_PROBLEMS + 1);
    }

    #[test]
    fn a_comment_drops_the_warnings_of_its_line_but_no_error() {
        let mut problems = Problems::default();
        problems.note_text("a.pl", b"p(X). % synod:ignore\nq(X).\n");
        problems.add(problem(Severity::Warning, "a.pl", 1));
        problems.add(problem(Severity::Warning, "a.pl", 2));
        problems.add(problem(Severity::Error, "a.pl", 1));
        let kept = [problem(Severity::Warning, "a.pl", 2), problem(Severity::Error, "a.pl", 1)];
        assert_eq!(problems.take_of_program(), kept);
    }

    #[test]
    fn an_error_without_a_file_is_the_goals() {
        let mut problems = Problems::default();
        problems.add(problem(Severity::Error, "", 1));
        assert!(!problems.has_errors());
        assert_eq!(problems.take_of_goal().len(), 1);
    }
}
