//! Schedules and activities: what the model's handlers plan, the nodes that carry it out, and what is promised of it.

use super::host::AGENT;
use crate::space::check::Checker;
use crate::space::clients::Requester;
use crate::space::shell::Completion;
use crate::space::world::{LAST, World};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use synod_agent_core::agenda::{Activity, Failed, Slot, due_activities, due_schedules, fire, note};
use synod_core::agenda::{Entry, ONCE, SCHEDULES, SENDER, cancelled, result_in};
use synod_core::apply::Outcome;
use synod_core::command::{Command, Op, Origin, Transaction};
use synod_core::kb::Position;
use synod_core::order::Role;
use synod_engine_api::activity::{Policy, Progress};
use synod_term::{Term, shape};

const POLICY: Policy =
    Policy { retries: 2, backoff: (20_000, 50_000), concurrency: 2, ..Policy::OF_GOAL };

/// What the handler of a position plans. The keys are few, so that replacements and cancellations race with the rest.
/// Activities with one key take turns only from the fifth level on.
pub(super) fn planned_at(at: Position, now: u64, may_queue: bool) -> Option<Op> {
    let key = |name: &str| {
        Term::structure(name, [Term::integer(at.index % if name == "job" { 11 } else { 3 })])
    };
    let schedule = |rule| Entry::schedule(key("ring"), now + at.index % 7 * 20_000, rule).note();
    note(&match at.index % 32 {
        2 | 18 => schedule(Term::atom(ONCE)),
        7 => schedule(Term::structure("every", [Term::Float(0.5)])),
        11 | 19 => cancelled(SCHEDULES, key("ring")),
        n @ (5 | 13 | 21) => {
            let replaces = n == 5 || !may_queue;
            let work = Term::structure("work", [Term::integer(at.index), Term::integer(at.n)]);
            let progress = Progress { cause: Term::EMPTY, failed: 0, error: String::new() }.term();
            Entry {
                owner: AGENT.to_owned(),
                key: key("job"),
                due: 0,
                rule: Policy { replaces, ..POLICY }.term(),
                work,
                progress,
            }
            .note()
        }
        27 => cancelled(AGENT, key("job")),
        _ => return None,
    })
}

/// Carries out the agenda on one node, as `runtime/agents/supervisor/src/activities` does.
#[derive(Default)]
pub(super) struct Driver {
    session: Option<u64>,
    seq: u64,
    request: Option<u64>,
    /// When each attempt ends, and what is committed then.
    attempts: BTreeMap<Slot, (u64, Vec<Op>)>,
}

impl Driver {
    pub(super) fn step(&mut self, world: &mut World, m: u64) -> Option<()> {
        if let Some(request) = self.request {
            if let Completion::Applied(Outcome::Committed(id)) =
                world.agents.completed.remove(&request)?
            {
                self.session.get_or_insert(id);
            }
            self.request = None;
        }
        // Schedules that repeat would never let the agent catch up.
        let run = world.machines[&m]
            .run
            .as_ref()
            .filter(|_| world.now < LAST + Duration::from_secs(5))?;
        let (state, now) = (run.state(), world.now.as_micros());
        let due = due_activities(state, AGENT, now, &self.attempts.keys().copied().collect());
        self.attempts.retain(|slot, _| !due.gone.contains(slot));
        let is_holder = state.agents().get(AGENT)?.holder == Some(format!("node {m}"));
        for (slot, stored) in due.begin.into_iter().filter(|_| is_holder) {
            assert!(slot.0 <= now, "a retry is early");
            let activity = Activity::open(slot.1, &stored, None).unwrap();
            assert!(Progress::read(&activity.entry.progress).unwrap().failed <= POLICY.retries);
            let (work, end) = (activity.entry.work.clone(), now + world.rng.below(60_000));
            let outcome = if world.rng.one_in(3) { Err(Failed::transient(work)) } else { Ok(work) };
            self.attempts.insert(slot, (end, activity.end(outcome, end)));
        }
        assert!(self.attempts.len() as u64 <= POLICY.concurrency, "too many run at a time");
        let ended = self.attempts.values().filter(|(end, _)| *end <= now);
        let mut ops: Vec<Op> = ended.flat_map(|(_, ops)| ops.clone()).collect();
        // A node may take itself for the leader when it is not.
        if ops.is_empty() && (run.role() == Role::Leader || world.rng.one_in(20)) {
            ops = fire(&[0; 32], due_schedules(state, now, 2), now, None);
        }
        let command = match self.session {
            _ if ops.is_empty() => return None,
            None => Command::OpenSession {
                label: SENDER.to_owned(),
                nonce: u128::from(world.rng.number()).to_be_bytes(),
            },
            Some(id) => {
                self.seq += 1;
                let origin = Origin::Session { id, seq: self.seq, acked: self.seq - 1 };
                Command::Transact(Transaction::new(origin, 0, Vec::new(), ops))
            }
        };
        let request = *self.request.insert(world.request(m, Requester::Agent));
        world.propose(m, command.encode(), request);
        Some(())
    }
}

/// What is planned and not over, by its encoded key and in its turn. It knows nothing of the numbers by which the state decides.
#[derive(Default)]
pub(super) struct Promised(BTreeMap<Vec<u8>, VecDeque<Entry>>);

impl Promised {
    fn take(&mut self, key: &[u8]) -> Option<Entry> {
        self.0.get_mut(key)?.pop_front()
    }

    pub(super) fn committed(&mut self, now: u64, checker: &mut Checker, transaction: &Transaction) {
        let is_of_handler = matches!(transaction.origin, Origin::Agent { .. });
        for op in &transaction.ops {
            match op {
                Op::Emit { event } if shape::predicate(event) == Some(("ring", 1)) => {
                    let planned = self.take(event).expect("it comes twice, or is cancelled");
                    assert!(planned.due <= now, "{planned:?} is early");
                    checker.count("scheduled events", 1);
                }
                Op::Note { note } if let Some((_, key, result)) = result_in(note) => {
                    let planned = self.take(key).expect("it ends twice, or is cancelled");
                    assert_eq!(shape::argument(result, 1), planned.work.encode().ok().as_deref());
                    checker.count("results", 1);
                }
                Op::Note { note } if let Some(new) = Entry::decode(note) => {
                    let pending = self.0.entry(new.key.encode().unwrap()).or_default();
                    let is_same = pending
                        .front()
                        .is_some_and(|old| (&old.rule, &old.work) == (&new.rule, &new.work));
                    if new.owner == AGENT && !is_of_handler {
                        assert!(
                            is_same
                                && Progress::read(&new.progress).unwrap().failed <= POLICY.retries,
                            "{new:?}"
                        );
                        checker.count("retries", 1);
                    } else if !is_same || new.rule == Term::atom(ONCE) {
                        if new.rule != POLICY.term() {
                            pending.clear();
                        }
                        checker
                            .count("activities that wait their turn", (!pending.is_empty()).into());
                        pending.push_back(new);
                    }
                }
                Op::Note { note } if shape::predicate(note) == Some(("$retried", 3)) => {
                    checker.count("retries", 1);
                }
                Op::Note { note } if shape::predicate(note) == Some(("$cancelled", 2)) => {
                    checker.count(
                        "cancellations",
                        self.take(shape::argument(note, 2).unwrap()).is_some().into(),
                    );
                }
                _ => {}
            }
        }
    }

    pub(super) fn check_done(&self) {
        let left = self
            .0
            .values()
            .flatten()
            .find(|it| it.due < (LAST + Duration::from_secs(4)).as_micros());
        assert_eq!(left, None, "it was never carried out");
    }
}
