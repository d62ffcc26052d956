//! The host in a copy of the engine that runs a goal or a handler for an explanation. Nothing is committed, and nobody is called twice.

mod comparing;
mod proving;
mod steps;

use super::{Host, Reply, invariants, past_writes, private, role};
use crate::engine::exit;
use crate::engine::explain::copy;
use crate::engine::explain::place::{failed_call, place};
use crate::engine::explain::proof::Root;
use crate::engine::explain::tables::Tables;
use crate::engine::explain::text::{readable, shortened};
use crate::engine::explain::trace::{ROLLBACK, Trace};
use crate::engine::explain::tree::Tree;
use crate::engine::request::{Callee, Class, Request as R};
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

/// Whether a request is answered from outside of the engine, in a way that may differ from run to run.
fn is_outward(class: Class) -> bool {
    match class {
        Class::Question(_) | Class::Call(..) => true,
        Class::Control
        | Class::Exclusive
        | Class::Conversion
        | Class::Read
        | Class::Table
        | Class::Identity
        | Class::Run
        | Class::Savepoint
        | Class::Write
        | Class::Effect
        | Class::Input(_)
        | Class::Past
        | Class::Newest
        | Class::Exit => false,
    }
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

    fn request_of_program(&mut self, host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
        let is_for_caller = matches!(self.purpose, Purpose::Verdict { .. } | Purpose::Proof { .. });
        let is_goal =
            is_for_caller || matches!(self.purpose, Purpose::Thrown(_) | Purpose::Follow(_));
        let class = request.class();
        match (&request, &self.purpose) {
            // The node has brought the replica up to date, and both runs have to see the same.
            (R::Linearizable, _) if is_goal => return Ok(Reply::Done),
            // The handler of a test runs again here without its transaction.
            (R::InTestBody, _) => return Ok(false.into()),
            (R::CallClose(_) | R::OtherOutside, _) if !is_goal => return Ok(Reply::Done),
            _ if host.taking.is_on_tape(&request) => {}
            (_, Purpose::Failure { .. } | Purpose::Overrun { .. }) if is_outward(class) => {
                exit::success()
            }
            (R::BeginOutside(_), _) if is_goal => self.stop("call once_outside/2"),
            (R::AsOf(_), _) if is_goal => host.run.phase = Phase::Goal,
            _ if let Class::Call(callee, _) = class => self.check_call(callee),
            _ => {}
        }
        let asked = self.is_tracing().then(|| action(&request));
        let is_outside = matches!(request, R::BeginOutside(_));
        let is_always_shown = matches!(request, R::Reply(_) | R::Rollback(_));
        let before = host.run.mark(&host.facts);
        let reply = copy::talking(|| host.carry_out(request, class));
        let has_written = host.facts.savepoint() != before.savepoint;
        if is_goal {
            host.run.phase = Phase::Transaction;
            // It would learn for free what comes of a write.
            if has_written && is_for_caller && host.goals.asker.caller().is_some() {
                self.stop("write");
            }
        }
        if is_outside && !matches!(&reply, Ok(Reply::Term(it)) if *it != Term::atom("none")) {
            self.stop("call once_outside/2, whose answer is not kept");
        }
        if let (Some((kind, goal)), Ok(reply)) = (asked, &reply) {
            let effect = host.run.effects_since(before).first();
            if has_written || effect.is_some() || is_always_shown {
                let goal = match reply {
                    Reply::Facts(page) => {
                        let facts = page.facts.iter().map(|it| Term::decode_spelled(&it.fact));
                        Term::Compound("retract".into(), facts.flatten().collect())
                    }
                    _ => effect.and_then(Effect::goal).unwrap_or(goal),
                };
                self.trace.act(&self.tree, kind, shortened(goal.to_string()));
            }
        }
        reply
    }

    /// Ends the copy before a call that is not on the tape, unless making it again does no harm.
    fn check_call(&mut self, callee: Callee) {
        match callee {
            Callee::System => self.stop("call another system"),
            Callee::Store => self.stop("store a file"),
            Callee::Agent if matches!(self.purpose, Purpose::Trace { .. }) => {
                self.stop("call another agent")
            }
            Callee::Agent | Callee::Node => {}
        }
    }

    fn next_task(&mut self, host: &mut Host) -> Term {
        let (is_trace, mut has_trigger) = (matches!(self.purpose, Purpose::Trace { .. }), false);
        while !has_trigger && let Some(mut trigger) = self.triggers.pop_front() {
            trigger.upgrade();
            host.batch.set_only(trigger);
            // A trace would show a secret, but a handler that has overrun is only located.
            let with_secrets = matches!(self.purpose, Purpose::Overrun { .. });
            let link = &mut host.link;
            host.batch.open_results(|it| {
                let is_result = matches!(
                    it,
                    Trigger::Activity { .. }
                        | Trigger::Recorded { .. }
                        | Trigger::PastHandler { .. }
                );
                is_result.then(|| copy::talking(|| private::open_result(link, it, with_secrets)))?
            });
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
        host.handler.begin(host.run.mark(&host.facts));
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

pub(super) fn request_in_trial(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    let Some(mut trial) = host.trial.take() else { exit::success() };
    let mut done = |finding: Option<Finding>| {
        finding.iter().for_each(|it| trial.tell(it));
        Ok(Reply::Done)
    };
    let reply = match request {
        R::Unsure => done(Some(Finding::Unsure)),
        R::Step(step, term) => trial
            .step(&host.start, &mut host.facts, &mut host.proof_parts, step, term.first_mut())
            .map(Reply::Term),
        R::Task => Ok(Reply::Term(trial.next_task(host))),
        R::Trigger => Ok(Reply::Triggers(0..1)),
        R::NeedsClauses => Ok((!matches!(trial.purpose, Purpose::Verdict { .. })).into()),
        R::First(outcome) => {
            trial.first.0 = ending(outcome).2;
            Ok(Reply::Done)
        }
        R::Ended(outcome, point) => {
            trial.end_run(host, outcome, index(point).unwrap_or(0));
            Ok(Reply::Done)
        }
        R::Opens(path) if std::fs::metadata(chars(path)).is_ok_and(|it| !it.is_file()) => {
            trial.stop("take input from a pipe or a device")
        }
        R::Opens(_) => Ok(Reply::Done),
        R::GiveUp => exit::success(),
        R::Undefined => trial.stop("be neither true nor false, but undefined"),
        R::Halt(_) => trial.stop("halt"),
        request => trial.request_of_program(host, request),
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

/// Returns the goal that stands for a request, if that turns out to write or to have an effect.
fn action(request: &R<'_>) -> (StepKind, Term) {
    let goal = |name: &str, arguments: Vec<&Term>| {
        let arguments = arguments.into_iter().cloned().collect();
        Term::compound(name, arguments).unwrap_or_else(|_| Term::atom(name))
    };
    let write = |name, arguments| (StepKind::Write, goal(name, arguments));
    let effect = |name| (StepKind::Effect, goal(name, request.arguments()));
    match request {
        R::Add(end, fact) if chars(end) == "a" => write("asserta", vec![&**fact]),
        R::Add(_, fact) => write("assertz", vec![&**fact]),
        R::Take(_) | R::TakeMore(_) => write("retract", Vec::new()),
        R::TakeAll(head) | R::TakeChosen(head, _) => write("retractall", vec![&**head]),
        R::TakeRange(head, _, _, bounds, _) => write("retract_range", vec![&**head, &**bounds]),
        R::TakeHandle(handle) => write("retract", handle.parts().take(1).collect()),
        R::Rollback(_) | R::Keep(_) | R::ClauseFailed => write(ROLLBACK, Vec::new()),
        R::Emit(_) => effect("broadcast"),
        R::Log(..) => effect("agent_log"),
        R::Workflow(inner) => {
            let inner = goal(inner.name(), inner.arguments());
            (StepKind::Effect, Term::structure(request.name(), [inner]))
        }
        _ => effect(request.name()),
    }
}
