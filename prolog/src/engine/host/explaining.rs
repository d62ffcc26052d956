//! The engine's side of explanations: it has copies of itself run a goal or a handler ([`super::trial`]), and judges what they find.

use super::trial::{self, Purpose, Shown, Trial};
use super::{Host, Reply, answers, locating, role};
use crate::engine::exit;
use crate::engine::explain::copy::{self, Forked};
use crate::engine::exports::{CallLimits, Exports};
use crate::frame::{
    Answer, Explanation, Finding, FromEngine, GoalKind, Place, Port, ProofReader, Start, Step,
    StepKind, Trigger, Verdict,
};
use crate::terms::errors::{self, Ball};
use std::ops::ControlFlow::{self, Break, Continue};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;
use std::time::{Duration, Instant};
use synod_term::Term;

/// The time of an interpreted run, if it is not that of the program's own limit.
pub(super) const MAX_TIME: Duration = Duration::from_secs(5);
/// How long a goal runs again that has passed a limit. Whoever has asked it has waited for that limit already.
const OVERRUN_TIME: Duration = Duration::from_secs(1);
/// How often a run begins anew, each time leaving another heavy call to the machine.
const MAX_TRIALS: usize = 8;

/// What the last copy has found.
#[derive(Default)]
pub(super) struct Found {
    ending: Option<(Verdict, String, String)>,
    pub(super) steps: Vec<Step>,
    pub(super) incomplete: Option<String>,
    differences: Vec<String>,
    pub(super) place: Option<Place>,
    status: ExitStatus,
}

impl Found {
    /// Returns why the run has no ending.
    fn why_stopped(&self) -> String {
        match (self.status.code(), self.status.signal()) {
            (_, Some(libc::SIGSYS)) => {
                "it would use a file, a socket or another program".to_owned()
            }
            (Some(exit::TIME | exit::MEMORY | exit::INFERENCES), _) => {
                format!("it {}", crate::Death::from(self.status))
            }
            _ => "its steps cannot be followed".to_owned(),
        }
    }
}

/// In the copy, this breaks with the reply that has the machine start the interpreter.
pub(super) type InEngine<T> = ControlFlow<Reply, T>;

pub(super) fn try_out(host: &mut Host, purpose: &Purpose, time: Duration) -> InEngine<Found> {
    let (began, mut native, mut is_unsure) = (Instant::now(), Vec::new(), false);
    let is_goal = !matches!(purpose, Purpose::Failure { .. } | Purpose::Overrun { .. });
    let shared = if is_goal { host.link.descriptors().to_vec() } else { Vec::new() };
    let mut found = Found::default();
    for _ in 0..MAX_TRIALS {
        let (mut heavy, mut new) = (None, Found::default());
        let note = |finding| match finding {
            Finding::Ended { verdict, goal, essence } => {
                new.ending = Some((verdict, goal, essence))
            }
            Finding::Step { step } => new.steps.push(step),
            Finding::Proof { steps, incomplete } => {
                (new.steps, new.incomplete) = (steps, incomplete)
            }
            Finding::Omitted { why } => new.incomplete = Some(why),
            Finding::At { place } => new.place = place,
            Finding::Heavy { call, place } => heavy = Some((call as usize, place)),
            Finding::Difference { text } => new.differences.push(text),
            Finding::Unsure => is_unsure = true,
        };
        host.watchdog.stop_timer();
        // Otherwise the copy might find it locked by a thread that it does not have.
        let waiting = host.link.lock();
        let (left, bytes) = (time.saturating_sub(began.elapsed()), host.start.limits.memory_bytes);
        let forked = copy::fork(
            &host.watchdog,
            left,
            least(bytes, host.goals.limits().memory),
            &shared,
            note,
        );
        drop(waiting);
        match forked {
            Ok(Forked::Copy(findings)) => {
                trial::begin_trial(host, Trial::new(purpose.clone(), findings, native));
                return Break(Reply::Term(Term::atom("explain")));
            }
            // Only the end of the engine tells the node of a damaged table.
            Ok(Forked::Engine(status)) if status.code() == Some(exit::DAMAGED) => {
                exit::with(exit::DAMAGED)
            }
            Ok(Forked::Engine(status)) if status.signal() == Some(libc::SIGBUS) => {
                exit::by_signal(libc::SIGBUS)
            }
            // Of a handler without end, the first trace shows most.
            Ok(Forked::Engine(status)) if new.ending.is_none() && !found.steps.is_empty() => {
                found.status = status
            }
            Ok(Forked::Engine(status)) => found = Found { status, ..new },
            Err(_) => break,
        }
        if is_goal {
            host.open_calls.skip_numbers_of_copy();
        }
        let Some(heavy) = heavy else { break };
        // The calls after it get other numbers.
        native.retain(|(call, _)| *call < heavy.0);
        native.push(heavy);
    }
    host.watchdog.start_timer();
    if is_unsure {
        // The same error vouches for the place, though not for the values. Another failure vouches for nothing.
        let has_thrown = matches!(found.ending, Some((Verdict::Threw { .. }, ..)));
        found.place = found.place.filter(|_| has_thrown).map(|it| Place { goal: None, ..it });
    }
    Continue(found)
}

/// Returns the time limit of what runs.
fn time_limit(start: &Start, goal_limits: CallLimits) -> Option<Duration> {
    let millis = least(start.limits.time_ms, goal_limits.time);
    (millis > 0).then(|| Duration::from_millis(millis))
}

/// Runs a handler or a goal again to find a place, if there is time for that.
fn locate(host: &mut Host, purpose: &Purpose) -> InEngine<Option<Place>> {
    let began = Instant::now();
    let Some(left) = host.locating.time_left(began) else { return Continue(None) };
    let found = try_out(host, purpose, left.min(MAX_TIME))?;
    // A goal that throws has a caller who waits for it, so goals cannot pile up as events do.
    let least =
        if matches!(purpose, Purpose::Thrown(_)) { Duration::ZERO } else { locating::MIN_COST };
    host.locating.spend(began, began.elapsed().max(least));
    Continue(found.place)
}

/// Finds where the running handler has failed or thrown.
pub(super) fn locate_failure(host: &mut Host) -> InEngine<Option<Place>> {
    if !host.locating.is_wanted() {
        return Continue(None);
    }
    locate_again(host, false)
}

/// The same, or with `is_undone` for a part of the handler whose writes are rolled back already.
pub(super) fn locate_again(host: &mut Host, is_undone: bool) -> InEngine<Option<Place>> {
    let place = locate(host, &Purpose::Failure { is_undone })?;
    // The answers of another agent may be about the subjects of its space.
    let has_called = host.taking.has_called_agent();
    Continue(place.map(|it| Place { goal: it.goal.filter(|_| !has_called), ..it }))
}

/// The same for the handler that a test has just rolled back.
pub(super) fn locate_tested(host: &mut Host) -> Reply {
    let found = try_out(host, &Purpose::Failure { is_undone: true }, MAX_TIME);
    found
        .map_continue(|it| host.locating.keep_tested(it.place))
        .break_value()
        .unwrap_or(Reply::Term(Term::EMPTY))
}

/// Tells the node where a handler is when it passes the limit at which another engine has died.
pub(super) fn locate_overrun(host: &mut Host, trigger: Trigger, counts: bool) -> InEngine<()> {
    let (inferences, status) =
        if counts { (host.start.limits.inferences, exit::INFERENCES) } else { (0, exit::TIME) };
    let time = time_limit(&host.start, host.goals.limits()).unwrap_or(MAX_TIME);
    let found = try_out(
        host,
        &Purpose::Overrun { trigger: Some(trigger), inferences, time },
        time + MAX_TIME,
    )?;
    let has_passed = |code| code == status || !counts && code == exit::MEMORY;
    let place = found.place.filter(|_| found.status.code().is_some_and(has_passed));
    host.link.send(&FromEngine::Located { place });
    Continue(())
}

/// Returns where the goal that the machine is about to explain is after a short while, if it has not ended by then.
pub(super) fn locate_long_run(host: &mut Host) -> InEngine<Option<Place>> {
    let purpose = Purpose::Overrun { trigger: None, inferences: 0, time: OVERRUN_TIME };
    let found = try_out(host, &purpose, OVERRUN_TIME + MAX_TIME)?;
    Continue(found.place.filter(|_| matches!(found.status.code(), Some(exit::TIME | exit::MEMORY))))
}

/// Answers the running goal with the place at which it throws this encoded error, or else passes a limit.
fn answer_with_place(host: &mut Host, thrown: &[u8]) -> Result<Reply, Ball> {
    let found = if thrown.is_empty() {
        locate_long_run(host)
    } else {
        let thrown = Term::decode_spelled(thrown).map_err(|e| errors::system(e.to_string()))?;
        locate(host, &Purpose::Thrown(role::native(host.has_spellings, thrown)))
    };
    let place = match found {
        Break(reply) => return Ok(reply),
        Continue(place) => place,
    };
    let residuals = place.iter().map(Place::to_string).collect();
    // The values of a second run may be others, and may be about subjects.
    let text = place.map(|it| Place { goal: None, ..it }.to_string()).unwrap_or_default();
    // The answer is not one of the typed export.
    host.goals.form.forget_types();
    answers::send_answer(host, false, Answer { text, bindings: Vec::new(), residuals, term: None })
}

/// Answers the running goal with its proof, its trace, or the place of its error.
pub(super) fn explain_goal(host: &mut Host) -> Result<Reply, Ball> {
    let most = |steps: u32| steps.clamp(1, Explanation::MAX_STEPS) as usize;
    let (mut residuals, mut place) = (Vec::new(), None);
    let explained = match host.goals.take_explanation() {
        (_, Some(ball)) => Continue(Err(ball)),
        (Some(GoalKind::Why { max_steps }), _) => {
            let has_caller = host.goals.asker.caller().is_some();
            let reader = if has_caller { ProofReader::Visitor } else { ProofReader::Owner };
            prove(host, most(max_steps), reader, &mut place)
        }
        (Some(GoalKind::Part { max_steps, reader }), _) => {
            let proved = prove(host, most(max_steps), reader.clone(), &mut None);
            proved.map_continue(|it| {
                it.map(|proof| part_for(&host.start, &host.access, &reader, proof))
            })
        }
        (Some(GoalKind::Trace { triggers, max_steps, only, .. }), _) if triggers.is_empty() => {
            let purpose = Purpose::Follow(Shown { max_steps: most(max_steps), only });
            trace(host, &purpose, &mut residuals, &mut place).map_continue(Ok)
        }
        (Some(GoalKind::Trace { mut triggers, later, logged, time, max_steps, only }), _) => {
            host.batch.set_time(time);
            // An engine for goals has run it after loading.
            triggers.retain(|it| *it != Trigger::Engine);
            let purpose = Purpose::Trace {
                triggers,
                later,
                logged,
                shown: Shown { max_steps: most(max_steps), only },
            };
            trace(host, &purpose, &mut residuals, &mut place).map_continue(Ok)
        }
        (Some(GoalKind::Locate { thrown }), _) => return answer_with_place(host, &thrown),
        _ => return Err(errors::system("there is nothing to explain")),
    };
    match explained {
        Break(reply) => Ok(reply),
        Continue(Ok(explanation)) => {
            let (text, bindings) = (place.map(|it| it.to_string()).unwrap_or_default(), Vec::new());
            answers::send_answer(
                host,
                false,
                Answer { text, bindings, residuals, term: Some(explanation.encode()) },
            )
        }
        Continue(Err(ball)) => {
            host.goals.stream.threw(&host.goals.secrets, ball.to_string(), Some(&ball));
            Ok(Reply::Done)
        }
    }
}

/// Returns what the caller gets of a proof.
fn part_for(
    start: &Start,
    access: &Exports,
    reader: &ProofReader,
    mut proof: Explanation,
) -> Explanation {
    // The step that stands for a whole goal says no more than the caller knows.
    proof.steps.retain(|it| !it.predicate.is_empty());
    let is_hidden = match reader {
        ProofReader::Owner => false,
        ProofReader::Member => access.hides_rules(),
        ProofReader::Visitor => true,
    };
    if is_hidden && proof.steps.iter().any(|it| it.depth > 0 || it.line > 0) {
        Step::hide_rules(&mut proof.steps);
        let node = &start.node;
        proof.incomplete = Some(format!("only the administrator of node {node} sees its rules"));
    }
    let (program, modules) = (Path::new(&start.program), Path::new(&start.modules));
    proof.steps.iter_mut().for_each(|it| it.file = it.short_file(program, modules));
    proof
}

/// The verdict is the machine's. The interpreter's steps count only if it comes to the same end.
fn prove(
    host: &mut Host,
    max_steps: usize,
    reader: ProofReader,
    place: &mut Option<Place>,
) -> InEngine<Result<Explanation, Ball>> {
    let time = time_limit(&host.start, host.goals.limits())
        .unwrap_or(Duration::from_secs(u32::MAX.into()));
    let began = Instant::now();
    let real = try_out(host, &Purpose::Verdict { time }, time + MAX_TIME)?;
    let refused = |why| Continue(Err(errors::permission("explain", "goal", Term::string(why))));
    let (verdict, goal, essence) = match (real.ending.clone(), real.status.code()) {
        (Some((Verdict::Stopped { why }, ..)), _) => return refused(why),
        (Some(ending), _) => ending,
        (None, Some(status @ (exit::TIME | exit::MEMORY | exit::INFERENCES))) => exit::with(status),
        (None, _) => return refused(real.why_stopped()),
    };
    let why = if reader == ProofReader::Visitor && host.access.hides_rules() {
        "the program exports its answers, and not its rules".to_owned()
    } else {
        let left = time.min(4 * MAX_TIME + 2 * began.elapsed()).saturating_sub(began.elapsed());
        let found = try_out(host, &Purpose::Proof { max_steps, reader }, left.max(MAX_TIME))?;
        match &found.ending {
            Some((_, _, same)) if *same == essence && !found.steps.is_empty() => {
                let Found { steps, incomplete, .. } = found;
                *place = found.place;
                return Continue(Ok(Explanation { verdict, steps, incomplete }));
            }
            Some(_) => "a second run, step by step, has ended otherwise".to_owned(),
            None => {
                format!("a second run, step by step, was given up: {}", found.why_stopped())
            }
        }
    };
    let port = match verdict {
        Verdict::True => Port::Exit,
        Verdict::False => Port::Fail,
        _ => Port::Throw,
    };
    let steps = vec![Step { is_cut: true, ..Step::new(StepKind::Rule, port, goal) }];
    Continue(Ok(Explanation { verdict, steps, incomplete: Some(why) }))
}

fn trace(
    host: &mut Host,
    purpose: &Purpose,
    differences: &mut Vec<String>,
    place: &mut Option<Place>,
) -> InEngine<Explanation> {
    let time = time_limit(&host.start, host.goals.limits()).unwrap_or(12 * MAX_TIME);
    let found = try_out(host, purpose, time + MAX_TIME)?;
    let stopped = Verdict::Stopped { why: found.why_stopped() };
    if found.ending.is_some() && !found.status.success() {
        differences.push(format!("its writes were not compared with the log, because of a later handler of the same commit: {}", found.why_stopped()));
    }
    differences.extend(found.differences);
    *place = found.place;
    let Found { ending, steps, incomplete, .. } = found;
    Continue(Explanation { verdict: ending.map_or(stopped, |it| it.0), steps, incomplete })
}

/// Returns the lower of two limits, where 0 is none.
fn least(a: u64, b: u64) -> u64 {
    if a == 0 || b == 0 { a.max(b) } else { a.min(b) }
}
