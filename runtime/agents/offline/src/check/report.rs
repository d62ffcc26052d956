//! `synod check`: the problems that an engine has with a program, together with those that its text shows.

use super::load::{Checked, Load};
use crate::scratch::PastGoalError;
use std::collections::BTreeSet;
use synod_api::Problem;
use synod_programs::warning;
use synod_prolog::lint::{self, Declared, Finding, variants};
use synod_prolog::{NO_CLAUSES, NOT_REPLICATED, UNKNOWN_PROCEDURE};

/// How the engines word a refusal of the sandbox. A node may grant what a check does not.
const REFUSALS: [&str; 4] =
    ["permission_error(open,", "No permission to open", "socket_", "Socket error"];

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
        if let Some(declared) = &load.declared {
            let mut found = lint::findings(&load.files, declared);
            found.extend(self.hidden_calls(load.files.clone(), declared)?);
            let notes = lint::notes(&load.files, declared).into_iter().map(|it| ("note", it));
            let found = found.into_iter().map(|it| ("warning", it)).chain(notes);
            for (severity, Finding { file, line, column, text }) in found {
                let is_told = |it: &Problem| {
                    (&it.file, it.line, it.column) == (&file, line, column)
                        || it.text == text && text.contains(NOT_REPLICATED)
                };
                if !load.problems.iter().any(is_told) {
                    load.problems.push(Problem {
                        severity: severity.to_owned(),
                        file,
                        line,
                        column,
                        text,
                    });
                }
            }
        }
        Ok(Report::of(load))
    }

    /// Returns only what the engine reports, for tests, whose goals may be wrong on purpose. Blocks.
    pub fn report_of_engine(&self) -> Result<Report, PastGoalError> {
        self.load_fully().map(Report::of)
    }

    /// Directives run, since they may define predicates. Those that cannot run without a node are left out.
    fn load_fully(&self) -> Result<Load, PastGoalError> {
        let first = self.load(&[])?;
        let is_refusal = |it: &Problem| {
            it.severity == "error" && REFUSALS.iter().any(|words| it.text.contains(words))
        };
        let may_lack_imports = first.declared.is_none() && !first.unknown.is_empty();
        if !first.is_script && !may_lack_imports && !first.problems.iter().any(is_refusal) {
            return Ok(first);
        }
        let mut second = self.load(&variants::without_scripts(&self.texts()))?;
        if second.declared.is_none() && second.problems.iter().all(|it| it.severity != "error") {
            let text = "the program halts while it loads, so it cannot be checked".to_owned();
            second.problems.push(warning(&self.program.display().to_string(), text));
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
        unknown.retain(|it| it.text.starts_with(UNKNOWN_PROCEDURE));
        let found = probes.into_iter().filter_map(|(line, call)| {
            let problem = unknown.iter().find(|it| it.file == call.file && it.line == line)?;
            Some(Finding { text: problem.text.clone(), ..call })
        });
        Ok(found.collect())
    }
}

impl Report {
    fn of(Load { mut problems, unknown, declared, .. }: Load) -> Self {
        // A clause or a declaration may be missing only because of an error, or may come from an import.
        let lacks_declarations = declared.is_none_or(|it| it.is_partial);
        let lacks_clauses = lacks_declarations || !unknown.is_empty();
        let errors = problems.iter().filter(|it| it.severity == "error");
        let errors: Vec<_> = errors.map(|it| (it.file.clone(), it.line)).collect();
        problems.retain(|Problem { severity, file, line, text, .. }| {
            let is_undefined = text.starts_with(UNKNOWN_PROCEDURE) || text.ends_with(NO_CLAUSES);
            let is_doubtful = lacks_clauses && is_undefined
                || lacks_declarations && text.contains(NOT_REPLICATED)
                || errors.iter().any(|it| (&it.0, &it.1) == (file, line));
            severity == "error" || !is_doubtful
        });
        problems.sort_by_cached_key(|it| (it.file.clone(), it.line, it.column));
        problems.dedup();
        Self { problems, unknown }
    }
}
