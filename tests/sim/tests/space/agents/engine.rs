//! A model of an engine. It speaks the frames of a real one, and its handlers write down which triggers they had.

use crate::space::clients::{arguments, assert, fact};
use bytes::Bytes;
use std::collections::VecDeque;
use synod_agent_core::filter::Filter;
use synod_core::command::{Declaration, Draft, Op};
use synod_core::kb::key::Keyer;
use synod_core::kb::{Indicator, Position};
use synod_engine_api::Death;
use synod_engine_api::frame::{Effect, Failed, FromEngine, Outcome, Renewal, Run, Trigger};
use synod_sim::rng::Rng;
use synod_term::Term;
use synod_term::cbor::Writer;

/// The predicate that the program watches at times.
pub(super) const WATCHED: &str = "element";
/// After how many microseconds its timers are due.
pub(super) const DELAY: u64 = 80_000;

/// Whether the event at a position kills each engine, until it is retried.
pub(super) fn kills(at: Position) -> bool {
    at.index.is_multiple_of(41)
}

/// Whether its handler throws. Some do so in a row, after which the agent pauses.
pub(super) fn throws(at: Position) -> bool {
    at.index.is_multiple_of(29) || at.index % 300 > 290
}

/// Whether a version of the program has no clause for the events of odd clients.
pub(super) fn is_picky(version: u8) -> bool {
    version % 3 == 1
}

/// Whether an encoded event is one of those.
pub(super) fn is_of_odd_client(event: &Bytes) -> bool {
    matches!(arguments(event), Some((name, args)) if &*name == "made" && args[0] % 2 == 1)
}

/// Returns the annotations of the heads of such a version.
pub(super) fn picky_heads() -> Vec<Declaration> {
    let even =
        (0..64).step_by(2).map(|c| Term::structure("made", [Term::Integer(c), Term::Var(1)]));
    let events = even.chain([Term::structure("ring", [Term::Var(1)])]);
    let heads = events.map(|it| Term::structure("event", [Term::Var(0), it]));
    let heads = heads.chain([Term::atom("fixed")]).map(|it| it.encode().expect("it is short"));
    Filter::annotations(&heads.collect::<Vec<_>>(), false)
}

pub(super) fn position_of(trigger: &Trigger) -> Option<Position> {
    trigger.position().map(|at| Position { index: at.index, n: at.n })
}

/// Returns the position in `event(Index-N, _, _)`.
pub(super) fn position_in(trigger: &[u8]) -> Option<Position> {
    let term = Term::decode(trigger).ok().filter(|it| it.functor() == Some(("event", 3)))?;
    let Term::Compound(_, args) = &term else { return None };
    let Term::Compound(_, place) = &args[0] else { return None };
    let [Term::Integer(index), Term::Integer(n)] = place[..] else { return None };
    Some(Position { index: index as u64, n: n as u32 })
}

#[derive(Default)]
pub(super) struct Engine {
    /// The index of its replica.
    pub(super) version: u64,
    /// An index at which its module was current.
    pub(super) module: u64,
    pub(super) is_hung: bool,
    /// Whether its handlers use schedules and activities.
    pub(super) plans: bool,
    /// Whether they start activities that wait for others with their key.
    pub(super) may_queue: bool,
    /// Whether they leave watches and timers alone, as partitions have to.
    pub(super) is_plain: bool,
    batch: u64,
    first: u32,
    /// What is left of the batch.
    pub(super) triggers: VecDeque<Trigger>,
    /// How many of them it has proposed, and whether the batch ends there.
    proposed: Option<(u32, bool)>,
    is_idle: bool,
    /// Whether its last proposal was refused, so that it has to give the trigger up.
    is_refused: bool,
}

impl Engine {
    pub(super) fn new(version: u64, module: u64) -> Self {
        Self { version, module, ..Self::default() }
    }

    pub(super) fn take_batch(&mut self, batch: u64, triggers: Vec<Trigger>) {
        assert!(std::mem::take(&mut self.is_idle), "a batch for an engine that has not asked");
        (self.batch, self.first, self.triggers) = (batch, 0, triggers.into());
    }

    pub(super) fn take_outcome(&mut self, outcome: &Outcome) {
        let (done, ends_batch) = self.proposed.take().expect("an outcome without a proposal");
        self.is_refused = matches!(outcome, Outcome::Refused { .. });
        if let Outcome::Committed { .. } = outcome {
            self.first += done;
            self.triggers.drain(..if ends_batch { self.triggers.len() } else { done as usize });
        }
    }

    /// Runs some handlers at a time in microseconds. Returns its next frame, unless it waits.
    pub(super) fn step(&mut self, now: u64, rng: &mut Rng) -> Option<Result<FromEngine, Death>> {
        if self.is_hung || self.is_idle || self.proposed.is_some() {
            return None;
        }
        if self.triggers.is_empty() {
            self.is_idle = !rng.one_in(150);
            let renew = FromEngine::Renew { why: Renewal::Atoms { count: 0 } };
            return Some(Ok(if self.is_idle { FromEngine::Next } else { renew }));
        }
        let (mut list, mut done, mut failed) = (List::default(), 0, Vec::new());
        for trigger in self.triggers.iter().take(1 + rng.below(8) as usize) {
            let at = position_of(trigger);
            let event = at.filter(|_| matches!(trigger, Trigger::Event { .. }));
            if event.is_some_and(kills) {
                return Some(Err(Death::Panic));
            }
            // What becomes a letter is proposed by itself.
            if event.is_some_and(throws) || self.is_refused {
                if done == 0 {
                    failed.push(Failed {
                        item: self.first,
                        text: "thrown".to_owned(),
                        is_letter: true,
                        place: None,
                    });
                    done = 1;
                }
                break;
            }
            match at.filter(|_| self.is_plain) {
                Some(at) => list.note(at),
                None => list.handle(trigger, at, now),
            }
            list.ops.extend(
                at.filter(|_| self.plans)
                    .and_then(|at| super::agenda::planned_at(at, now, self.may_queue)),
            );
            done += 1;
            if list.ends_batch {
                break;
            }
        }
        self.proposed = Some((done, list.ends_batch));
        let (List { ops, effects, .. }, has_failed) = (list, !failed.is_empty());
        let run =
            Run::Batch { batch: self.batch, first: self.first, done, failed, skipped: Vec::new() };
        if ops.is_empty() && !has_failed {
            self.take_outcome(&Outcome::Committed { index: 0 });
            return Some(Ok(FromEngine::Effects { run, effects }));
        }
        // Clients write this register, so there are conflicts.
        let key = Term::Integer(0).encode().expect("it is short");
        let keys = Keyer::new(&Indicator::new("register", 2), 1).read(&key);
        let mut reads: Vec<u64> = keys.iter().map(|key| key.0).collect();
        reads.sort_unstable();
        let mut w = Writer::new();
        Draft { version: self.version, reads, ops }.write(&mut w);
        let (draft, answers) = (w.into_vec(), Vec::new());
        Some(Ok(FromEngine::Propose { proposal: 1, run, draft, effects, answers }))
    }
}

/// What the handlers that are committed together have done.
#[derive(Default)]
struct List {
    ops: Vec<Op>,
    effects: Vec<Effect>,
    /// Whether the watches have changed, and with them the triggers that follow.
    ends_batch: bool,
}

impl List {
    fn handle(&mut self, trigger: &Trigger, at: Option<Position>, now: u64) {
        let timer = || fact("due", &[(now + DELAY) as i64]).to_vec();
        match (trigger, at) {
            (Trigger::Start, _) => {
                self.ops.push(assert("watching", &[0]));
                self.effects.push(Effect::Every { micros: 4 * DELAY, term: timer() });
            }
            (Trigger::Gap { from, to }, _) => {
                self.ops.push(assert("gap", &[*from as i64, *to as i64]))
            }
            (Trigger::Recorded { term, .. }, _) => {
                position_in(term).into_iter().for_each(|at| self.note(at))
            }
            (_, Some(at)) => {
                self.note(at);
                let (name, arity) = (WATCHED.to_owned(), 1);
                match at.index % 16 {
                    1 => self.watch(1, Effect::Watch { name, arity, others: false }),
                    9 => self.watch(0, Effect::Unwatch { name, arity }),
                    4 | 12 => self.effects.push(Effect::After { micros: DELAY, term: timer() }),
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn note(&mut self, at: Position) {
        let args = [at.index as i64, at.n.into()];
        self.ops.push(assert("handled", &args));
        self.effects
            .push(Effect::Send { agent: String::new(), term: fact("handled", &args).to_vec() });
    }

    fn watch(&mut self, is_on: i64, effect: Effect) {
        self.ops.push(assert("watching", &[is_on]));
        self.effects.push(effect);
        self.ends_batch = true;
    }
}
