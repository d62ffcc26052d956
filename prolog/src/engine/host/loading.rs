//! Loading a program: its files, what it declares, and its problems.

use super::asking::subject_keys;
use super::problem_places::Texts;
use super::taking::seed;
use super::{Host, Reply, handlers};
use crate::engine::exports::{Exports, comment_of};
use crate::engine::invariants::of_space;
use crate::engine::run::Phase;
use crate::engine::{exit, sandbox};
use crate::frame::{
    Ask, Declaration, Export, FromEngine, MAX_FRAME, Mode, Problem, Role, Severity, SourceFile,
};
use crate::reading::{Rule, RuleError};
use crate::terms::arguments::{arity_of, chars, encoded, keys_of};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use synod_core::agenda::WORKFLOW_FACTS;
use synod_core::kb::Indicator;
use synod_core::migration::{MAX_MIGRATIONS, Migration};
use synod_core::restricted::is_of_nodes;
use synod_term::Term;

/// The most problems that are reported.
const MAX_PROBLEMS: usize = 200;
/// The most bytes of files that an engine notes. They have to fit into a frame.
const MAX_NOTED_BYTES: usize = MAX_FRAME / 4 * 3;

/// What is known about the program so far.
#[derive(Debug, Default)]
pub(super) struct Loading {
    /// Whether each node runs an instance of its own.
    pub(super) is_each: bool,
    /// The permissions that it declares, each as `KIND:ARGUMENT`.
    pub(super) needs: Option<Vec<String>>,
    /// The argument of `partitions/1`, and the rule for the keys or what is wrong with it.
    pub(super) partitions: Option<Term>,
    pub(super) key_rule: Option<Result<Vec<u8>, String>>,
    pub(super) records: bool,
    /// Whether the log gets the inputs of calls, and what runs take from outside.
    pub(super) records_all: bool,
    /// Whether an event becomes a letter if its handler throws or fails.
    pub(super) letters: bool,
    /// The most events that the program lets be committed together.
    pub(super) max_batch: Option<usize>,
    /// Whether there may be a clause for datagrams that are events.
    pub(super) datagrams: bool,
    /// The forms of datagrams that its clauses name.
    pub(super) datagram_forms: Vec<String>,
    /// The predicates that can be called from elsewhere, if there is such a restriction.
    pub(super) exports: Vec<Export>,
    pub(super) access: Exports,
    /// The events that the program has clauses for, if these are all.
    pub(super) events: Option<Vec<String>>,
    /// The heads of its clauses of `on/1`.
    pub(super) handlers: Vec<Term>,
    /// Its declared schedules, each with its times and its event.
    pub(super) schedules: Vec<[Term; 2]>,
    /// The predicates that its text asserts or retracts, each as `name/arity`.
    pub(super) written: Vec<String>,
    pub(super) outward: Vec<String>,
    /// The facts and events whose arguments name subjects.
    pub(super) subjects: Vec<Declaration>,
    migrations: Vec<(Migration, Vec<u8>)>,
    problems: Vec<Problem>,
    pub(super) texts: Texts,
    /// The files that have been read, for the agent's engines for goals.
    pub(super) files: Vec<SourceFile>,
    /// What the program has printed before `on(engine)` began in an engine for goals.
    output: Vec<u8>,
    /// What the program of a toplevel has printed while it was loaded.
    printed: Vec<u8>,
    /// The files of the space's modules by name, or why there is none.
    pub(super) modules: BTreeMap<String, Result<Term, Ball>>,
}

impl Loading {
    fn has_errors(&self) -> bool {
        self.problems.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// Takes the problems of a program without errors, in the order of the text, since unknown names are found last.
    pub(super) fn take_warnings(&mut self) -> Vec<Problem> {
        self.problems.sort_by_cached_key(|p| (p.file.clone(), p.line, p.column));
        std::mem::take(&mut self.problems)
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
        if let Err(error) = sandbox::enter(&self.start, &self.watchdog) {
            let (file, text) =
                (self.start.program.clone(), format!("cannot set up the sandbox: {error}"));
            self.add_problem(Problem { severity: Severity::Error, file, line: 0, column: 0, text });
            self.report_not_loaded();
            exit::with(exit::SETUP);
        }
        let role = match self.start.role {
            Role::Agent { .. } => "agent",
            Role::Side { lasting: false, .. } | Role::Check => "side",
            Role::Side { lasting: true, .. } => "toplevel",
        };
        let inferences = Term::integer(self.start.limits.inferences);
        let file = Term::atom(self.start.program.as_str());
        // Otherwise all copies of a template would draw the same numbers.
        let seed = Term::Integer(seed()?);
        Ok(Reply::Term(Term::structure("start", [file, Term::atom(role), inferences, seed])))
    }

    /// Whether further problems of the program are reported.
    pub(crate) fn takes_problems(&self) -> bool {
        self.loading.problems.len() < MAX_PROBLEMS
    }

    /// Adds a problem of the program, or of the running goal if it has no file.
    pub(crate) fn add_problem(&mut self, problem: Problem) {
        match problem.file.is_empty() {
            true => self.goals.problems.push(problem),
            false if self.loading.texts.is_ignored(&problem) => {}
            // Warnings must not crowd out the error that fails the load.
            false
                if self.takes_problems()
                    || problem.severity == Severity::Error && !self.loading.has_errors() =>
            {
                self.loading.problems.push(problem)
            }
            false => {}
        }
    }

    /// Returns the path of a module of the space. While the program loads, a name stands for one file, so that the file
    /// that was checked is the one that is loaded.
    pub(super) fn module(&mut self, name: String) -> Result<Term, Ball> {
        let is_loading = self.run.phase == Phase::Loading;
        if is_loading && let Some(found) = self.loading.modules.get(&name) {
            return found.clone();
        }
        let found = self.ask(Ask::Module { name: name.clone() });
        // The loader needs an atom.
        let found = found.map(|path| Term::atom(chars(&path)));
        if is_loading {
            self.loading.modules.insert(name, found.clone());
        }
        found
    }

    /// Returns the bytes to take for a file: those that the node has given, or else the saved ones. An agent's engine notes
    /// them, so that its goals are solved with the same program even if the file changes.
    pub(crate) fn contents(&mut self, path: &str, saved: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let bytes = self.chosen_contents(path, saved)?;
        if self.run.phase == Phase::Loading {
            self.loading.texts.note(path, &bytes);
            self.warn_of_written_patterns(path, &bytes);
        }
        Some(bytes)
    }

    fn chosen_contents(&mut self, path: &str, saved: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let is_loading = self.run.phase == Phase::Loading;
        let mut known = self.start.files.iter().chain(&self.loading.files);
        let known = known.find(|file| file.path == path);
        // A goal that consults a file wants it as it is now.
        if let Some(file) =
            known.filter(|_| is_loading || self.is_trial() || path == self.start.program)
        {
            return Some(file.bytes.clone());
        }
        let bytes = saved?;
        let noted: usize = self.loading.files.iter().map(|file| file.bytes.len()).sum();
        let is_agent = matches!(self.start.role, Role::Agent { .. });
        let is_published = Path::new(path).starts_with(&self.start.modules);
        if is_loading && is_agent && !is_published && noted + bytes.len() <= MAX_NOTED_BYTES {
            self.loading.files.push(SourceFile { path: path.to_owned(), bytes: bytes.clone() });
        }
        Some(bytes)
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
    pub(super) fn initializes(&mut self) {
        if self.run.phase == Phase::Loading && self.loading.has_errors() {
            self.report_not_loaded();
            exit::success();
        }
    }

    /// Declares a replicated predicate.
    pub(super) fn declare(&mut self, predicate: Indicator, keys: &Term) -> Result<(), Ball> {
        // A node may run the program of a member that has fewer rights than itself. The program for goals about a past
        // state declares all predicates, and runs no agent.
        if is_of_nodes(&predicate.name) && matches!(self.start.role, Role::Agent { .. }) {
            let name = Term::structure(
                "/",
                [Term::atom(&*predicate.name), Term::integer(predicate.arity)],
            );
            return Err(errors::permission("declare", "reserved_predicate", name));
        }
        let keys = keys_of(keys)?;
        let is_new = self.facts.replica.declare(predicate, keys);
        // The check pass has not seen it: it comes from a term expansion, or from a module of the space.
        if is_new {
            self.fetch_facts()?;
        }
        Ok(())
    }

    /// Declares the arguments of facts or events that name subjects.
    pub(super) fn declare_subjects(
        &mut self,
        kind: &Term,
        mut of: Indicator,
        arguments: &Term,
    ) -> Result<(), Ball> {
        if chars(kind) == "fact" {
            of = self.facts.replica.alias.stored(&of);
        }
        let Term::List(arguments) = arguments else { return Ok(()) };
        let keys = arguments.iter().map(arity_of).collect::<Result<_, _>>()?;
        let declaration = Declaration { name: of.name.to_string(), arity: of.arity, keys };
        self.loading.subjects.push(declaration);
        Ok(())
    }

    /// Declares a migration. A loader may meet the same directive twice, but it applies once, so it cannot follow its undoing.
    pub(super) fn declare_migration(&mut self, term: &Term) -> Result<(), Ball> {
        let (encoded, all) = (encoded(term)?.to_vec(), &mut self.loading.migrations);
        let is_own = |it: &Migration| !it.predicates().any(|of| of.name.starts_with('$'));
        let new = Migration::of(&encoded).filter(is_own);
        let new = new.ok_or_else(|| errors::domain("migration", term.clone()))?;
        let last = all.iter().rfind(|(it, _)| it.is(&new) || it.to.contains(&new.from));
        match all.iter().find(|(it, _)| it.is(&new)) {
            Some(_) if last.is_some_and(|(last, _)| *last == new) => {}
            Some(_) => {
                return Err(errors::permission("redefine", "migration", Term::atom(new.name)));
            }
            None if all.len() >= MAX_MIGRATIONS => return Err(errors::resource("migrations")),
            None => all.push((new, encoded)),
        }
        Ok(())
    }

    /// Declares how the arguments of a fact or an event are read.
    pub(super) fn declare_rule(&mut self, pattern: &Term) -> Result<(), Ball> {
        // The rest of a clause has both lists and strings.
        let is_of_workflows =
            pattern.predicate().is_some_and(|it| it.0.starts_with(WORKFLOW_FACTS));
        let rule = Rule::of(pattern).filter(|_| !is_of_workflows).ok_or_else(|| {
            let why = "read_as takes a fact or an event whose arguments are _, list, string, term or list(…) of the last three";
            let formal = Term::structure("domain_error", [Term::atom("read_as"), pattern.clone()]);
            Term::structure("error", [formal, Term::atom(why)])
        })?;
        self.reading.add(rule).map_err(|why| match why {
            RuleError::Conflict => errors::permission("redefine", "read_as", pattern.clone()),
            RuleError::TooMany => errors::resource("read_as_rules"),
        })
    }

    /// Fills the replica anew, for all predicates that are declared so far.
    pub(crate) fn fetch_facts(&mut self) -> Result<(), Ball> {
        let predicates = self.facts.replica.wanted();
        self.link.send(&FromEngine::Wants { predicates });
        let link = &mut self.link;
        self.facts.replica.reload(&mut |ids| subject_keys(link, ids))?;
        self.facts.copies.drop_all();
        self.pull(self.start.at);
        self.facts.begin();
        self.facts.invariants.is_current = false;
        let read = of_space(&self.facts.replica, None).into_iter().flat_map(|it| it.predicates);
        if self.facts.replica.want(read).is_empty() { Ok(()) } else { self.fetch_facts() }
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
    pub(super) fn end_preparing(&mut self) {
        self.output.drain();
        self.run.clear();
        self.run.phase = Phase::Loading;
    }

    /// Whether `on(engine)` runs in an engine for goals.
    pub(super) fn is_preparing(&self) -> bool {
        self.run.phase == Phase::Engine && matches!(self.start.role, Role::Side { .. })
    }

    /// Ends the load of a program with this text. Returns whether it has succeeded.
    pub(crate) fn loaded(&mut self, text: &str) -> bool {
        let (partitions, key_rule) = self.partitions(text);
        self.declare_references(text);
        self.check_export_results();
        if self.loading.has_errors() {
            self.report_not_loaded();
            return false;
        }
        let output = [std::mem::take(&mut self.loading.output), self.output.drain()].concat();
        let output = self.notation.program_output(&output);
        if matches!(self.start.role, Role::Side { lasting: true, .. }) {
            self.loading.printed.clone_from(&output);
        }
        let mut exports = std::mem::take(&mut self.loading.exports);
        for export in &mut exports {
            let name = export.predicate.rsplit_once('/').map_or("", |(name, _)| name);
            export.about = comment_of(text, name);
        }
        let schedules = self.loading.schedules.iter().cloned();
        let schedules = schedules.filter_map(|it| Term::structure("schedule", it).encode().ok());
        self.link.send(&FromEngine::Loaded {
            declared: self.facts.replica.declarations(),
            subjects: std::mem::take(&mut self.loading.subjects),
            invariants: self.facts.invariants.own.iter().map(|it| it.to_vec()).collect(),
            partitions,
            key_rule,
            migrations: self.loading.migrations.drain(..).map(|(_, encoded)| encoded).collect(),
            read_as: self.reading.patterns().filter_map(|it| it.encode().ok()).collect(),
            has_chars: !self.has_spellings,
            needs: self.loading.needs.take(),
            mode: if self.loading.is_each { Mode::Each } else { Mode::One },
            records: self.loading.records,
            letters: self.loading.letters,
            datagrams: self.loading.datagrams,
            datagram_forms: self.loading.datagram_forms.clone(),
            events: self.loading.events.take(),
            handlers: handlers::bounded(&std::mem::take(&mut self.loading.handlers)),
            schedules: schedules.collect(),
            written: std::mem::take(&mut self.loading.written),
            outward: std::mem::take(&mut self.loading.outward),
            exports,
            files: std::mem::take(&mut self.loading.files),
            warnings: self.loading.take_warnings(),
            output,
        });
        self.loading.texts = Texts::default();
        self.watchdog.end_load();
        self.run.phase = Phase::Handler;
        true
    }

    /// Prints what was printed while the program was loaded, as output of the running goal.
    pub(super) fn print_loaded(&mut self) {
        // It fails only at the engine's memory limit.
        drop(std::io::stdout().write_all(&self.loading.printed));
    }

    pub(super) fn report_not_loaded(&mut self) {
        let problems = std::mem::take(&mut self.loading.problems);
        let output = self.notation.program_output(&self.output.drain());
        self.link.send(&FromEngine::NotLoaded { problems, output });
    }
}
