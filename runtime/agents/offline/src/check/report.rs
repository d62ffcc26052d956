//! `synod check`: the problems that an engine has with a program, together with those that its text shows.

use super::load::{Checked, Load};
use crate::scratch::PastGoalError;
use std::collections::BTreeSet;
use synod_api::Problem;
use synod_engine_client::goal::frames::problems;
use synod_prolog::frame::{self, ProblemKind, Severity};
use synod_prolog::lint::{self, Declared, Finding, variants};

/// The result of a check.
#[derive(Debug)]
pub struct Report {
    /// The errors, warnings and notes, in the order of the text.
    pub problems: Vec<Problem>,
    /// The imports that only a node knows, such as `net(prices)`. With one, any undefined predicate may come from there.
    pub unknown: BTreeSet<String>,
}

impl Checked<'_> {
    /// Returns all problems of the program. Blocks.
    pub fn report(&self) -> Result<Report, PastGoalError> {
        let mut load = self.load_fully()?;
        let mut all = Entry::all(std::mem::take(&mut load.problems));
        if let Some(declared) = &load.declared {
            let mut found = lint::findings(&load.files, declared);
            found.extend(self.hidden_calls(load.files.clone(), declared)?);
            let notes = lint::notes(&load.files, declared).into_iter().map(|it| ("note", it));
            let found = found.into_iter().map(|it| ("warning", it)).chain(notes);
            for (severity, Finding { file, line, column, kind, text }) in found {
                let is_told = |Entry { problem: it, .. }: &Entry| {
                    (&it.file, it.line, it.column) == (&file, line, column)
                        || it.text == text && kind == ProblemKind::NotReplicated
                };
                if !all.iter().any(is_told) {
                    let problem =
                        Problem { severity: severity.to_owned(), file, line, column, text };
                    all.push(Entry { problem, kind, is_error: false });
                }
            }
        }
        Ok(Report::of(all, load))
    }

    /// Returns only what the engine reports, for tests, whose goals may be wrong on purpose. Blocks.
    pub fn report_of_engine(&self) -> Result<Report, PastGoalError> {
        let mut load = self.load_fully()?;
        Ok(Report::of(Entry::all(std::mem::take(&mut load.problems)), load))
    }

    /// Directives run, since they may define predicates. Those that cannot run without a node are left out.
    fn load_fully(&self) -> Result<Load, PastGoalError> {
        let first = self.load(&[])?;
        // A node may grant what a check does not.
        let is_refusal = |it: &frame::Problem| {
            it.severity == Severity::Error && it.kind == ProblemKind::Forbidden
        };
        let may_lack_imports = first.declared.is_none() && !first.unknown.is_empty();
        if !first.is_script && !may_lack_imports && !first.problems.iter().any(is_refusal) {
            return Ok(first);
        }
        let mut second = self.load(&variants::without_scripts(&self.texts()))?;
        if second.declared.is_none()
            && second.problems.iter().all(|it| it.severity != Severity::Error)
        {
            let text = "the program halts while it loads, so it cannot be checked".to_owned();
            second.problems.push(self.problem(Severity::Warning, text));
        }
        Ok(second)
    }

    /// Finds the unknown procedures in lambdas and the like. Only an engine knows its libraries, so one is asked again.
    fn hidden_calls(
        &self,
        mut files: Vec<(String, String)>,
        declared: &Declared,
    ) -> Result<Vec<Finding>, PastGoalError> {
        let probes = variants::add_probes(&mut files, declared);
        if probes.is_empty() {
            return Ok(Vec::new());
        }
        let mut unknown = self.load(&files)?.problems;
        unknown.retain(|it| it.kind == ProblemKind::UnknownProcedure);
        let found = probes.into_iter().filter_map(|(line, call)| {
            let problem = unknown.iter().find(|it| it.file == call.file && it.line == line)?;
            Some(Finding { kind: problem.kind, text: problem.text.clone(), ..call })
        });
        Ok(found.collect())
    }
}

/// A problem as it is reported, and what decides whether it is.
struct Entry {
    problem: Problem,
    kind: ProblemKind,
    is_error: bool,
}

impl Entry {
    fn all(found: Vec<frame::Problem>) -> Vec<Self> {
        let kinds: Vec<_> =
            found.iter().map(|it| (it.kind, it.severity == Severity::Error)).collect();
        let both = problems(found).into_iter().zip(kinds);
        both.map(|(problem, (kind, is_error))| Self { problem, kind, is_error }).collect()
    }
}

impl Report {
    fn of(mut all: Vec<Entry>, Load { unknown, declared, .. }: Load) -> Self {
        // A clause or a declaration may be missing only because of an error, or may come from an import.
        let lacks_declarations = declared.is_none_or(|it| it.is_partial);
        let lacks_clauses = lacks_declarations || !unknown.is_empty();
        let errors = all.iter().filter(|it| it.is_error);
        let errors: Vec<_> = errors.map(|it| (it.problem.file.clone(), it.problem.line)).collect();
        all.retain(|Entry { problem: Problem { file, line, .. }, kind, is_error }| {
            let is_undefined =
                matches!(kind, ProblemKind::UnknownProcedure | ProblemKind::NoClauses);
            let is_doubtful = lacks_clauses && is_undefined
                || lacks_declarations && *kind == ProblemKind::NotReplicated
                || errors.iter().any(|it| (&it.0, &it.1) == (file, line));
            *is_error || !is_doubtful
        });
        let mut problems: Vec<_> = all.into_iter().map(|it| it.problem).collect();
        problems.sort_by_cached_key(|it| (it.file.clone(), it.line, it.column));
        problems.dedup();
        Self { problems, unknown }
    }
}
