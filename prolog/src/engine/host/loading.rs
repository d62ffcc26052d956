//! The stages of loading a program: the sandbox, the check pass, the load itself, and `on(engine)`. The machine
//! announces each, and the node hears at the end whether the program has loaded. What is found on the way is kept by
//! other parts: [`super::program`], [`super::program_files`] and [`super::problems`].

use super::problems::Problems;
use super::program::LoadResults;
use super::taking::seed;
use super::{Host, Notation, Reply, versions};
use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::output::Output;
use crate::engine::run::{Phase, RunState};
use crate::engine::{exit, sandbox};
use crate::frame::ProblemKind;
use crate::frame::{FromEngine, Problem, Role, Severity, Start};
use crate::lint::places::handler_place;
use crate::reading::{Reading, Rule, RuleError};
use crate::terms::arguments::keys_of;
use crate::terms::errors::{self, Ball};
use std::io::Write;
use std::path::Path;
use synod_core::agenda::WORKFLOW_FACTS;
use synod_core::kb::Indicator;
use synod_core::restricted::is_of_nodes;
use synod_term::Term;

/// What a program prints while it loads, which is shown later than that.
#[derive(Debug, Default)]
pub(super) struct Loading {
    /// What the program has printed before `on(engine)` began in an engine for goals.
    output: Vec<u8>,
    /// What the program of a toplevel has printed while it was loaded.
    printed: Vec<u8>,
}

impl Loading {
    /// Begins `on(engine)` in an engine for goals. Returns false in any other: the node sends an agent's the trigger.
    pub(super) fn begin_preparing(
        &mut self,
        start: &Start,
        problems: &Problems,
        run: &mut RunState,
        output: &mut Output,
    ) -> bool {
        if problems.has_errors() || !matches!(start.role, Role::Side { .. }) {
            return false;
        }
        self.output = output.drain();
        run.phase = Phase::Engine;
        true
    }

    /// Prints what was printed while the program was loaded, as output of the running goal.
    pub(super) fn print_loaded(&self) {
        // It fails only at the engine's memory limit.
        drop(std::io::stdout().write_all(&self.printed));
    }

    /// Takes all that the program has printed, at the end of its load.
    fn take_output(
        &mut self,
        start: &Start,
        output: &mut Output,
        notation: &dyn Notation,
    ) -> Vec<u8> {
        let output = [std::mem::take(&mut self.output), output.drain()].concat();
        let output = notation.program_output(&output);
        if matches!(start.role, Role::Side { lasting: true, .. }) {
            self.printed.clone_from(&output);
        }
        output
    }
}

/// Enters the sandbox, and replies what the machine is to load and run.
pub(super) fn start_program(host: &mut Host) -> Result<Reply, Ball> {
    // Relative file names are relative to the program's folder. If it cannot be entered, loading reports an error.
    if let Some(folder) = Path::new(&host.start.program).parent() {
        let _ = std::env::set_current_dir(folder);
    }
    // The machine has opened its streams and loaded the libraries. From here on it runs the program.
    if let Err(error) = sandbox::enter(&host.start, &host.watchdog) {
        let (file, text) =
            (host.start.program.clone(), format!("cannot set up the sandbox: {error}"));
        host.problems.add(Problem {
            severity: Severity::Error,
            kind: ProblemKind::Other,
            file,
            line: 0,
            column: 0,
            text,
        });
        report_not_loaded(host);
        exit::with(exit::SETUP);
    }
    let role = match host.start.role {
        Role::Agent { .. } => "agent",
        Role::Side { lasting: false, .. } | Role::Check => "side",
        Role::Side { lasting: true, .. } => "toplevel",
    };
    let inferences = Term::integer(host.start.limits.inferences);
    let file = Term::atom(host.start.program.as_str());
    // Otherwise all copies of a template would draw the same numbers.
    let seed = Term::Integer(seed()?);
    Ok(Reply::Term(Term::structure("start", [file, Term::atom(role), inferences, seed])))
}

/// Returns the bytes to take for a file: those that the node has given, or else the saved ones. An agent's engine notes
/// them, so that its goals are solved with the same program even if the file changes.
pub(super) fn contents(host: &mut Host, path: &str, saved: Option<Vec<u8>>) -> Option<Vec<u8>> {
    let bytes =
        host.files.chosen_contents(&host.start, &host.run, host.trial.is_some(), path, saved)?;
    if host.run.phase == Phase::Loading {
        host.problems.note_text(path, &bytes);
        host.cron_warnings.warn_of_written_patterns(&mut host.problems, path, &bytes);
    }
    Some(bytes)
}

/// Ends the check pass. Fetches the facts if the program can be loaded, and replies whether it can.
pub(super) fn checked(host: &mut Host) -> Result<Reply, Ball> {
    if host.problems.has_errors() {
        report_not_loaded(host);
        return Ok(false.into());
    }
    versions::fetch_facts(&host.start, &mut host.facts, &mut host.link)?;
    Ok(true.into())
}

/// Ends the engine before a directive would run in a program that has errors.
pub(super) fn initializes(host: &mut Host) {
    if host.run.phase == Phase::Loading && host.problems.has_errors() {
        report_not_loaded(host);
        exit::success();
    }
}

/// Declares a replicated predicate.
pub(super) fn declare(
    start: &Start,
    facts: &mut Facts,
    link: &mut Link,
    predicate: Indicator,
    keys: &Term,
) -> Result<(), Ball> {
    // A node may run the program of a member that has fewer rights than itself. The program for goals about a past
    // state declares all predicates, and runs no agent.
    if is_of_nodes(&predicate.name) && matches!(start.role, Role::Agent { .. }) {
        let name =
            Term::structure("/", [Term::atom(&*predicate.name), Term::integer(predicate.arity)]);
        return Err(errors::permission("declare", "reserved_predicate", name));
    }
    let keys = keys_of(keys)?;
    let is_new = facts.replica.declare(predicate, keys);
    // The check pass has not seen it: it comes from a term expansion, or from a module of the space.
    if is_new {
        versions::fetch_facts(start, facts, link)?;
    }
    Ok(())
}

/// Declares how the arguments of a fact or an event are read.
pub(super) fn declare_rule(reading: &mut Reading, pattern: &Term) -> Result<(), Ball> {
    // The rest of a clause has both lists and strings.
    let is_of_workflows = pattern.predicate().is_some_and(|it| it.0.starts_with(WORKFLOW_FACTS));
    let rule = Rule::of(pattern).filter(|_| !is_of_workflows).ok_or_else(|| {
        let why = "read_as takes a fact or an event whose arguments are _, list, string, term or list(…) of the last three";
        let formal = Term::structure("domain_error", [Term::atom("read_as"), pattern.clone()]);
        Term::structure("error", [formal, Term::atom(why)])
    })?;
    reading.add(rule).map_err(|why| match why {
        RuleError::Conflict => errors::permission("redefine", "read_as", pattern.clone()),
        RuleError::TooMany => errors::resource("read_as_rules"),
    })
}

/// Ends `on(engine)` in an engine for goals. Its output is dropped, since the agent's engine prints the same.
pub(super) fn end_preparing(run: &mut RunState, output: &mut Output) {
    output.drain();
    run.clear();
    run.phase = Phase::Loading;
}

/// Ends the load of a program with this text. Returns whether it has succeeded.
pub(super) fn loaded(host: &mut Host, text: &str) -> bool {
    let (partitions, key_rule) = host.partitions.take_checked(
        &host.start,
        &host.program,
        &mut host.problems,
        host.workflows.have_only_keys(),
        text,
    );
    host.facts.invariants.declare_references(&host.start, &mut host.problems, text);
    host.exports.check_results(&host.start, &host.access, &mut host.problems);
    for (name, text) in host.program.withdrawn_triggers() {
        host.problems.add_error_at(&host.start.program, text, |it| handler_place(it, name));
    }
    if host.problems.has_errors() {
        report_not_loaded(host);
        return false;
    }
    let output = host.loading.take_output(&host.start, &mut host.output, &*host.notation);
    let results = LoadResults {
        partitions,
        key_rule,
        has_chars: !host.has_spellings,
        exports: host.exports.take(text),
        files: host.files.take_noted(),
        warnings: host.problems.take_warnings(),
        output,
    };
    host.link.send(&host.program.take_frame(&host.facts, &host.reading, results));
    host.problems.forget_texts();
    host.watchdog.end_load();
    host.run.phase = Phase::Handler;
    true
}

pub(super) fn report_not_loaded(host: &mut Host) {
    let problems = host.problems.take_of_program();
    let output = host.notation.program_output(&host.output.drain());
    host.link.send(&FromEngine::NotLoaded { problems, output });
}
