//! The host in a copy of the engine that runs a goal or a handler for an explanation. Nothing is committed, and nobody is called twice.

mod comparing;
mod proving;
mod steps;

use super::{Host, Reply, invariants, past_writes, role};
use crate::engine::exit;
use crate::engine::explain::copy;
use crate::engine::explain::place::{failed_call, place};
use crate::engine::explain::proof::Root;
use crate::engine::explain::tables::Tables;
use crate::engine::explain::text::{readable, shortened};
use crate::engine::explain::trace::{ROLLBACK, Trace};
use crate::engine::explain::tree::Tree;
use crate::engine::run::{Mark, Phase};
use crate::frame::{
    Effect, Finding, Frame, PastWrite, Place, ProofReader, Role, StepKind, Trigger, Verdict,
};
use crate::terms::arguments::{arguments, chars, index};
use crate::terms::errors::Ball;
use std::collections::{BTreeMap, VecDeque};
use std::io::PipeWriter;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_core::transaction::Savepoint;
use synod_term::Term;

/// What a copy is to find out.
#[derive(Clone)]
pub(super) enum Purpose {
    /// How a goal ends in the machine.
    Verdict {
        time: Duration,
    },
    Proof {
        max_steps: usize,
        reader: ProofReader,
    },
    Trace {
        triggers: Vec<Trigger>,
        later: Vec<Trigger>,
        logged: Option<Vec<PastWrite>>,
        shown: Shown,
    },
    /// The trace of a goal, or of what a test is about to do.
    Follow(Shown),
    /// Where the handler that has just ended has failed or thrown, or a part of a handler or a test that is undone already.
    Failure {
        is_undone: bool,
    },
    /// Where a goal throws this error.
    Thrown(Ball),
    /// Where a handler, or else a goal, is after this time, or these inferences if they are not 0.
    Overrun {
        trigger: Option<Trigger>,
        inferences: u64,
        time: Duration,
    },
}

/// Which steps a trace has.
#[derive(Clone, Debug)]
pub(super) struct Shown {
    pub(super) max_steps: usize,
    /// Those of these predicates, each `name/arity` or a name; none for all.
    pub(super) only: Vec<String>,
}

impl Purpose {
    fn shown(&self) -> Option<&Shown> {
        if let Self::Trace { shown, .. } | Self::Follow(shown) = self { Some(shown) } else { None }
    }
}

/// Whether a request is answered from outside of the engine.
fn is_outward(name: &str) -> bool {
    matches!(
        name,
        "call"
            | "call_more"
            | "call_all"
            | "udp_request"
            | "http"
            | "outside"
            | "other_outside"
            | "failed_outside"
            | "capability"
            | "about"
            | "fate"
    )
}

/// The state of a copy.
pub(super) struct Trial {
    purpose: Purpose,
    findings: PipeWriter,
    /// The calls that earlier copies have found too heavy, each with a place inside of it.
    native: Vec<(usize, Option<Place>)>,
    tree: Tree,
    tables: Tables,
    trace: Trace,
    /// How often each predicate was called.
    counts: BTreeMap<Arc<str>, usize>,
    /// How many steps of a trace there were: writes and effects, and others.
    traced: [usize; 2],
    /// The handlers that are still to run, and the state before the running one.
    triggers: VecDeque<Trigger>,
    mark: Option<Mark>,
    /// How the first run of the handler or goal has ended, and how much it had written.
    first: (String, Option<Savepoint>),
    root: Option<Root>,
    /// The writes before the traced run, and afterwards its own.
    writes: comparing::Writes,
    last_step: Option<Instant>,
}

impl Trial {
    pub(super) fn new(
        purpose: Purpose,
        findings: PipeWriter,
        native: Vec<(usize, Option<Place>)>,
    ) -> Self {
        let (tables, trace, counts, traced, triggers, mark, first, root) = Default::default();
        let tree = Tree::new();
        Self {
            purpose,
            findings,
            native,
            tree,
            tables,
            trace,
            counts,
            traced,
            triggers,
            mark,
            first,
            root,
            writes: BTreeMap::new(),
            last_step: None,
        }
    }

    fn tell(&mut self, finding: &Finding) {
        if finding.write_to(&mut self.findings).is_err() {
            exit::success();
        }
    }

    /// Ends the copy before something that it must not do.
    fn stop(&mut self, action: &str) -> ! {
        if matches!(self.purpose, Purpose::Trace { .. }) && self.root.is_some() {
            let text = format!(
                "its writes were not compared with the log: a later handler of the same commit would {action}"
            );
            self.tell(&Finding::Difference { text });
            exit::success()
        }
        let who =
            if self.triggers.is_empty() { "it" } else { "an earlier handler of the same commit" };
        let verdict = Verdict::Stopped { why: format!("{who} would {action}") };
        self.tell(&Finding::Ended { verdict, goal: String::new(), essence: String::new() });
        exit::success()
    }

    fn is_tracing(&self) -> bool {
        self.purpose.shown().is_some() && self.triggers.is_empty() && self.root.is_none()
    }

    fn request_of_program(
        &mut self,
        host: &mut Host,
        name: &str,
        args: &mut [Term],
    ) -> Result<Reply, Ball> {
        let is_for_caller = matches!(self.purpose, Purpose::Verdict { .. } | Purpose::Proof { .. });
        let is_goal =
            is_for_caller || matches!(self.purpose, Purpose::Thrown(_) | Purpose::Follow(_));
        match (name, &self.purpose) {
            // The node has brought the replica up to date, and both runs have to see the same.
            ("linearizable", _) if is_goal => return Ok(Reply::Done),
            // The handler of a test runs again here without its transaction.
            ("in_test_body", _) => return Ok(false.into()),
            ("call_close", _) if !is_goal => return Ok(Reply::Done),
            ("other_outside", _) if !is_goal => return Ok(Reply::Done),
            _ if host.taking.is_on_tape(name, args) => {}
            (_, Purpose::Failure { .. } | Purpose::Overrun { .. }) if is_outward(name) => {
                exit::success()
            }
            ("http" | "udp_request", _) => self.stop("call another system"),
            ("call" | "call_more" | "call_all", Purpose::Trace { .. }) => {
                self.stop("call another agent")
            }
            ("capability", _) if args.len() > 1 => self.stop("store a file"),
            ("outside", _) if is_goal => self.stop("call once_outside/2"),
            ("as_of", _) if is_goal => host.run.phase = Phase::Goal,
            _ => {}
        }
        let asked = self.is_tracing().then(|| args.to_vec());
        let before = host.run.mark(&host.facts);
        let reply = copy::talking(|| host.carry_out(name, args));
        let has_written = host.facts.savepoint() != before.savepoint;
        if is_goal {
            host.run.phase = Phase::Transaction;
            // It would learn for free what comes of a write.
            if has_written && is_for_caller && host.goals.asker.caller().is_some() {
                self.stop("write");
            }
        }
        if name == "outside" && !matches!(&reply, Ok(Reply::Term(it)) if *it != Term::atom("none"))
        {
            self.stop("call once_outside/2, whose answer is not kept");
        }
        if let (Some(args), Ok(reply)) = (asked, &reply) {
            let effect = host.run.effects_since(before).first();
            if has_written || effect.is_some() || matches!(name, "reply" | "rollback") {
                let (kind, goal) = action(name, args, reply, effect);
                self.trace.act(&self.tree, kind, shortened(goal.to_string()));
            }
        }
        reply
    }

    fn next_task(&mut self, host: &mut Host) -> Term {
        let (is_trace, mut has_trigger) = (matches!(self.purpose, Purpose::Trace { .. }), false);
        while !has_trigger && let Some(mut trigger) = self.triggers.pop_front() {
            trigger.set_form(host.program.wants_details());
            host.batch.set_only(trigger);
            has_trigger = copy::talking(|| past_writes::carry_over(host)).is_none();
        }
        if is_trace {
            host.taking.begin(&host.start, &host.program, &host.batch);
            host.taking.note_repeated();
            if !has_trigger {
                self.compare_with_log(&host.facts);
            } else if self.is_tracing() {
                self.writes = comparing::writes_so_far(&host.facts);
            }
        }
        self.mark = Some(host.run.mark(&host.facts));
        host.output.drain();
        let handler = |purpose| Term::structure("handler", [purpose]);
        match (&self.purpose, self.root) {
            (Purpose::Proof { max_steps, reader }, Some(root)) => {
                let (max_steps, reader) = (*max_steps, reader.clone());
                self.complete_proof(host, root, max_steps, &reader)
            }
            _ if is_trace && has_trigger && !self.is_tracing() => Term::atom("unseen"),
            (_, Some(_)) => exit::success(),
            (Purpose::Proof { .. }, _) => Term::atom("proof"),
            (Purpose::Trace { .. }, _) => handler(Term::atom("trace")),
            (Purpose::Follow(_), _) => handler(Term::atom("follow")),
            (Purpose::Failure { .. }, _) => handler(Term::atom("failure")),
            (Purpose::Thrown(ball), _) => Term::structure("thrown", [ball.clone()]),
            // Loading the interpreter is not the program's time.
            (Purpose::Verdict { time }, _) => {
                copy::limit_time(*time);
                Term::atom("verdict")
            }
            (Purpose::Overrun { inferences, .. }, _) => {
                handler(Term::structure("overrun", [Term::integer(*inferences)]))
            }
        }
    }

    fn end_run(&mut self, host: &mut Host, outcome: &Term, point: usize) {
        let ((mut verdict, goal, essence), Some(mark)) = (ending(outcome), self.mark) else {
            exit::success()
        };
        let root = match (&verdict, self.tree.thrower) {
            (Verdict::True, _) => Root::Held(point),
            (Verdict::Threw { .. }, Some(call)) => Root::Threw(call),
            // The interpreter itself has thrown.
            (Verdict::Threw { .. }, None) if !self.tree.calls.is_empty() && self.root.is_none() => {
                exit::success()
            }
            _ => Root::Failed,
        };
        let threw = |ball: Ball| Verdict::Threw { text: shortened(ball.to_string()) };
        let is_as_first = self.first.0 == essence;
        let has_place = match &self.purpose {
            Purpose::Failure { .. } => {
                let has_same_writes = self.first.1.is_none_or(|it| it == host.facts.savepoint());
                is_as_first && has_same_writes && host.run.refusal.is_none()
            }
            Purpose::Thrown(_) => is_as_first && matches!(root, Root::Threw(_)),
            Purpose::Proof { .. } => true,
            _ => self.is_tracing(),
        };
        if has_place && !matches!(root, Root::Held(_)) {
            let call =
                if let Root::Threw(call) = root { Some(call) } else { failed_call(&self.tree) };
            let place = call.and_then(|it| place(&self.tree, it, &host.start));
            self.tell(&Finding::At { place });
        }
        match (&self.purpose, host.run.refusal.take()) {
            (Purpose::Failure { .. }, None) if has_place => {}
            (Purpose::Thrown(_), _) => exit::success(),
            (Purpose::Failure { .. } | Purpose::Overrun { .. }, _) => exit::success(),
            (Purpose::Trace { .. } | Purpose::Follow(_), Some(why)) => {
                verdict = why
                    .map_or_else(threw, |it| Verdict::Refused { text: shortened(it.to_string()) });
            }
            _ if verdict == Verdict::True => {
                verdict = copy::talking(|| invariants::check_invariants(host, mark.savepoint))
                    .map_or_else(threw, |()| verdict);
            }
            _ => {}
        }
        if matches!(self.purpose, Purpose::Trace { .. }) {
            if verdict != Verdict::True {
                host.run.roll_back_all(&mut host.facts, mark);
            }
            if !self.is_tracing() {
                return;
            }
        }
        self.trace.return_to(&self.tree, None);
        let printed = host.output.drain();
        if self.is_tracing() && !printed.is_empty() {
            let output =
                Term::structure("output", [Term::string(String::from_utf8_lossy(&printed))]);
            self.trace.act(&self.tree, StepKind::Effect, shortened(output.to_string()));
        }
        if self.is_tracing() && matches!(self.purpose, Purpose::Trace { .. }) {
            self.end_traced(&host.facts, &mut host.taking);
        }
        self.root = Some(root);
        self.tell(&Finding::Ended { verdict, goal, essence });
    }
}

pub(super) fn begin_trial(host: &mut Host, mut trial: Trial) {
    match &trial.purpose {
        Purpose::Verdict { .. }
        | Purpose::Proof { .. }
        | Purpose::Thrown(_)
        | Purpose::Follow(_)
        | Purpose::Overrun { trigger: None, .. } => host.run.phase = Phase::Transaction,
        Purpose::Failure { is_undone: true } => {}
        Purpose::Failure { is_undone: false } => {
            trial.first.1 = Some(host.facts.savepoint());
            trial.triggers.extend(host.batch.handled_trigger().cloned());
            host.handler.undo(&mut host.run, &mut host.facts);
            host.taking.rewind(false);
        }
        Purpose::Overrun { trigger: Some(trigger), .. } => {
            trial.triggers.push_back(trigger.clone());
            host.facts.begin();
            host.run.phase = Phase::Handler;
        }
        Purpose::Trace { triggers, .. } => {
            trial.triggers.extend(triggers.iter().cloned());
            host.start.role =
                Role::Agent { name: role::agent(&host.start).to_owned(), epoch: 0, first: false };
            host.run.phase = Phase::Handler;
        }
    }
    host.ids.make_up();
    // A copy makes no copies.
    host.locating.set_wanted(false);
    host.examining = Default::default();
    host.trial = Some(Box::new(trial));
}

pub(super) fn request_in_trial(
    host: &mut Host,
    name: &str,
    args: &mut [Term],
) -> Result<Reply, Ball> {
    let Some(mut trial) = host.trial.take() else { exit::success() };
    let mut done = |finding: Option<Finding>| {
        finding.iter().for_each(|it| trial.tell(it));
        Ok(Reply::Done)
    };
    let reply = match (name, args) {
        ("unsure", []) => done(Some(Finding::Unsure)),
        ("step", [step, term @ ..]) => trial
            .step(&host.start, &mut host.facts, &mut host.proof_parts, step, term.first_mut())
            .map(Reply::Term),
        ("task", []) => Ok(Reply::Term(trial.next_task(host))),
        ("trigger", []) => Ok(Reply::Triggers(0..1)),
        ("needs_clauses", []) => Ok((!matches!(trial.purpose, Purpose::Verdict { .. })).into()),
        ("first", [outcome]) => {
            trial.first.0 = ending(outcome).2;
            Ok(Reply::Done)
        }
        ("ended", [outcome, point]) => {
            trial.end_run(host, outcome, index(point).unwrap_or(0));
            Ok(Reply::Done)
        }
        ("opens", [path]) if std::fs::metadata(chars(path)).is_ok_and(|it| !it.is_file()) => {
            trial.stop("take input from a pipe or a device")
        }
        ("opens", [_]) => Ok(Reply::Done),
        ("give_up", []) => exit::success(),
        ("undefined", []) => trial.stop("be neither true nor false, but undefined"),
        ("halt", _) => trial.stop("halt"),
        (_, args) => trial.request_of_program(host, name, args),
    };
    trial.send_trace();
    host.trial = Some(trial);
    reply
}

/// Returns the verdict of an outcome, the goal, and what has to be equal in two runs.
fn ending(outcome: &Term) -> (Verdict, String, String) {
    let text = |n: usize| readable(&arguments(outcome).get(n).map(chars).unwrap_or_default());
    let (verdict, essence) = match outcome.functor() {
        Some(("true", _)) => (Verdict::True, format!("true {}", text(0))),
        Some(("false", _)) => (Verdict::False, "false".to_owned()),
        _ => (Verdict::Threw { text: shortened(text(2)) }, format!("threw {}", text(1))),
    };
    (verdict, shortened(text(0)), essence)
}

/// Returns the goal that stands for a request with a write or an effect.
fn action(
    name: &str,
    mut args: Vec<Term>,
    reply: &Reply,
    effect: Option<&Effect>,
) -> (StepKind, Term) {
    let (kind, name) = match (name, reply) {
        ("add", _) if chars(&args.remove(0)) == "a" => (StepKind::Write, "asserta"),
        ("add", _) => (StepKind::Write, "assertz"),
        ("take_all", _) => {
            args.truncate(1);
            (StepKind::Write, "retractall")
        }
        ("take_range", _) => {
            args = vec![args[0].clone(), args[3].clone()];
            (StepKind::Write, "retract_range")
        }
        ("take_handle", _) => {
            args = arguments(&args[0])[..1].to_vec();
            (StepKind::Write, "retract")
        }
        (_, Reply::Facts(page)) => {
            args = page.facts.iter().filter_map(|it| Term::decode_spelled(&it.fact).ok()).collect();
            (StepKind::Write, "retract")
        }
        ("rollback" | "keep", _) => return (StepKind::Write, Term::atom(ROLLBACK)),
        ("emit", _) => (StepKind::Effect, "broadcast"),
        ("log", _) => (StepKind::Effect, "agent_log"),
        _ => (StepKind::Effect, name),
    };
    (kind, effect.and_then(Effect::goal).unwrap_or(Term::Compound(name.into(), args)))
}
