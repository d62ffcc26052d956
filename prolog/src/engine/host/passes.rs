//! Divides a live goal into [passes](frame::Passes), and leaves out those that the node knows. Only the evaluator tells enough
//! for that. The caller reports each answer and each host call of the goal.

use crate::engine::evaluator;
use crate::engine::facts::{Facts, Page};
use crate::engine::request::{Class, Taped};
use crate::frame::{self, KnownPasses, LeadingCall, Pass};
use crate::terms::errors::{self, Ball};
use std::collections::VecDeque;
use synod_core::transaction::Found;
use synod_term::Term;

/// A call with fewer facts leads no goal: a later one may have more.
const MIN_PASSES: usize = 4;
/// The most passes and keys, in all.
const MAX_ITEMS: usize = 1 << 15;

/// How far the running goal has come.
#[derive(Debug, Default)]
pub(super) enum Passes {
    /// It is not divided.
    #[default]
    Off,
    /// It has made so many calls that might have led it, and has read these keys.
    Before {
        known: Option<Box<KnownPasses>>,
        calls: u32,
        keys: Vec<u64>,
    },
    Within(Box<Leading>),
}

/// The leading call, and the passes so far.
#[derive(Debug)]
pub(super) struct Leading {
    found: VecDeque<Found>,
    more: Option<u64>,
    known: Vec<i64>,
    told: frame::Passes,
    /// How many more passes and keys can be told. `None` if nothing can.
    room: Option<usize>,
}

impl Passes {
    pub(super) fn of_live_goal(known: Option<Box<KnownPasses>>) -> Self {
        Self::Before { known, calls: 0, keys: Vec::new() }
    }

    pub(super) fn seeks_leading_call(&self) -> bool {
        matches!(self, Self::Before { .. })
    }

    pub(super) fn note_answer(&mut self) {
        match self {
            Self::Within(it) => {
                it.told.solved.last_mut().into_iter().for_each(|it| it.answers += 1)
            }
            _ => *self = Self::Off,
        }
    }

    pub(super) fn note_request(&mut self, class: Class) {
        let is_repeatable = match class {
            // The answer follows from facts, from the arguments, or from who runs and who calls.
            Class::Conversion | Class::Read | Class::Identity => true,
            Class::Input(taped) => taped == Taped::Constant,
            // Within passes, the reads of a table would count only for the first that uses it.
            Class::Table => self.seeks_leading_call(),
            Class::Run
            | Class::Savepoint
            | Class::Write
            | Class::Effect
            | Class::Question(_)
            | Class::Call(..)
            | Class::Past
            | Class::Newest
            | Class::Exit
            | Class::Control
            | Class::Exclusive => false,
        };
        match self {
            Self::Off => {}
            _ if is_repeatable => {}
            Self::Before { .. } => *self = Self::Off,
            Self::Within(it) => it.room = None,
        }
    }

    /// Makes a call that may lead the goal.
    pub(super) fn find(&mut self, facts: &mut Facts, goal: Term) -> Result<evaluator::Facts, Ball> {
        let (Self::Before { known, calls, mut keys }, Some(earlier)) =
            (std::mem::take(self), facts.take_keys())
        else {
            return Ok(facts.find_here(goal)?.into());
        };
        let call = LeadingCall { place: calls, goal: goal.encode().map_err(errors::unencodable)? };
        let (page, own) = (facts.find_here(goal)?, facts.take_keys());
        keys.extend(earlier);
        let leads = known.as_ref().map_or(page.facts.len() >= MIN_PASSES, |it| it.call == call);
        if !leads {
            if let Some(own) = own.filter(|_| keys.len() < MAX_ITEMS) {
                keys.extend(own);
                *self = Self::Before { known, calls: calls + 1, keys };
            }
            return Ok(page.into());
        }
        // The keys of the call itself count for no pass, since it is made again each time.
        let room = MAX_ITEMS.checked_sub(keys.len());
        let told = frame::Passes { call, before: keys, orders: Vec::new(), solved: Vec::new() };
        let (found, known) = (page.facts.into(), known.map(|it| it.orders).unwrap_or_default());
        *self = Self::Within(Box::new(Leading { found, more: page.more, known, told, room }));
        Ok(next_pass([]))
    }

    /// Ends a pass, and returns the fact of the next. After the last one, the passes go with the goal's reads.
    pub(super) fn next(&mut self, facts: &mut Facts) -> Result<evaluator::Facts, Ball> {
        let Self::Within(mut it) = std::mem::take(self) else {
            return Err(errors::system("no call leads the goal"));
        };
        let keys = facts.take_keys();
        it.room = it.room.zip(keys.as_ref()).and_then(|(room, keys)| room.checked_sub(keys.len()));
        if let Some(last) = it.told.solved.last_mut() {
            last.keys = keys.unwrap_or_default();
        }
        while let Some(room) = it.room {
            match (it.found.pop_front(), it.more) {
                (Some(Found { order, fact }), _) => {
                    it.room = room.checked_sub(1);
                    it.told.orders.push(order);
                    if it.known.binary_search(&order).is_err() {
                        it.told.solved.push(Pass { order, answers: 0, keys: Vec::new() });
                        *self = Self::Within(it);
                        return Ok(next_pass([fact]));
                    }
                }
                (None, Some(number)) => {
                    let Page { facts, more, .. } = facts.more(number)?;
                    (it.found, it.more) = (facts.into(), more);
                }
                (None, None) => {
                    if let Some(reads) = &mut facts.earlier_reads {
                        reads.passes = Some(Box::new(it.told));
                    }
                    return Ok(evaluator::Facts::default());
                }
            }
        }
        Ok(Page { facts: it.found.into(), more: it.more, are_handles: false }.into())
    }
}

fn next_pass<const N: usize>(facts: [bytes::Bytes; N]) -> evaluator::Facts {
    evaluator::Facts { facts: facts.into(), more: Some(evaluator::Facts::NEXT_PASS) }
}
