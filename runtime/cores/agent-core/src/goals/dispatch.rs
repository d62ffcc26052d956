//! Whose turn it is: which goals go together into which engine.

use super::goal::{Hold, Member};
use super::queue::Queue;
use super::state::{Agent, Lane, Phase, Running, Settings};
use std::time::Duration;
use synod_core::time::Time;

/// Members of a group, at most.
pub const MAX_GROUP: usize = 64;
/// A goal that has its engine to itself for this long is slow, and the next ones do not wait for it. And while as many slow
/// ones run as there are processors, another engine is started only if none has ended for this long: a start takes longer than
/// most goals, and slows down the others.
pub(super) const PATIENCE: Duration = Duration::from_millis(50);
/// How long a group waits for the clients of the last one while nodes take turns. They would otherwise miss a whole round.
const GATHER_TIME: Duration = Duration::from_millis(1);
/// Fewer transactions than these do not pay for a commit of their own.
const MIN_SPLIT: usize = 24;
/// A caller may keep fewer than this many engines for each one that is free: three quarters of them if it is alone. See
/// Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998.
const SHARE_FACTOR: usize = 3;

/// What the rest of the node leaves to an agent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    pub(super) settings: Settings,
    /// The bytes of the budget that no run has. `None` if there is no budget, or no run: one goal is always tried.
    pub(super) free: Option<u64>,
    /// The deepest call that has been seen, and the deepest goal that keeps an engine now.
    pub(super) deepest_seen: u32,
    pub(super) deepest_running: Option<u32>,
}

/// Goals that are to run together.
pub(super) struct Group<R> {
    pub(super) members: Vec<Member<R>>,
    pub(super) lane: Lane,
    pub(super) is_sliced: bool,
}

impl<R: PartialEq> Agent<R> {
    /// Takes the goals of the next run from the queues, if one may begin.
    pub(super) fn next_group(&mut self, now: Time, room: &Room) -> Option<Group<R>> {
        if !self.conditions.is_toplevel && room.free.is_none_or(|free| free >= self.estimate) {
            let found = self.next_commit(now).map(|members| (members, Lane::Commit));
            let found = found.or_else(|| Some((self.next_quick(&room.settings)?, Lane::Quick)));
            if let Some((members, lane)) = found {
                // No work is wasted on a single goal that turns out slow, if its caller can afford the engine.
                let is_sliced = !matches!(&members[..], [one] if self.may_keep_engine(one, room));
                return Some(Group { members, lane, is_sliced });
            }
        }
        Some(Group { members: self.next_own(now, room)?, lane: Lane::Own, is_sliced: false })
    }

    fn in_lane(&self, lane: Lane) -> impl Iterator<Item = &Running> {
        self.runs.iter().filter(move |it| it.lane == lane)
    }

    fn next_commit(&mut self, now: Time) -> Option<Vec<Member<R>>> {
        let waiting = self.queues[Lane::Commit as usize].len();
        if waiting == 0 || self.in_lane(Lane::Commit).next().is_some() {
            self.gathers_until = None;
            return None;
        }
        let most = if self.conditions.is_contended {
            if now < *self.gathers_until.get_or_insert(now + GATHER_TIME) {
                return None;
            }
            MAX_GROUP
        } else {
            // Clients that write in turn fall into two groups. If these are equal, the node serves one while the other commits.
            (waiting + self.last_commit).div_ceil(2).clamp(MIN_SPLIT, MAX_GROUP)
        };
        let members = self.take_group(Lane::Commit, most, true, |_| true)?;
        (self.last_commit, self.gathers_until) = (members.len(), None);
        Some(members)
    }

    fn next_quick(&mut self, settings: &Settings) -> Option<Vec<Member<R>>> {
        let (waiting, lanes) = (self.queues[Lane::Quick as usize].len(), settings.processors);
        if waiting == 0 {
            return None;
        }
        // A run that may be waiting for a call does not count against the goals of that call.
        let mut depths: Vec<u32> = self
            .in_lane(Lane::Quick)
            .map(|it| if it.is_sliced { u32::MAX } else { it.line.1 })
            .collect();
        depths.sort_unstable_by(|a, b| b.cmp(a));
        let least_depth = match depths.get(lanes - 1) {
            Some(depth) => depth.checked_add(1)?,
            None => 0,
        };
        let most = waiting.div_ceil(lanes).max(self.habits.quick_reads()).min(MAX_GROUP);
        let may_suspect = self.in_lane(Lane::Quick).filter(|it| it.is_suspect).count() + 1 < lanes;
        self.take_group(Lane::Quick, most, may_suspect, |first| {
            first.goal.context.depth >= least_depth
        })
    }

    /// Goals that were slow for somebody else get groups of their own, and every other turn. So however many callers send
    /// them, other goals wait for one such group at most.
    fn take_group(
        &mut self,
        lane: Lane,
        most: usize,
        may_suspect: bool,
        may_lead: impl Fn(&Member<R>) -> bool,
    ) -> Option<Vec<Member<R>>> {
        let (habits, was_suspect) = (&self.habits, &mut self.was_suspect[lane as usize]);
        for is_suspect in [!*was_suspect, *was_suspect] {
            if is_suspect && !(may_suspect && habits.has_suspects()) {
                continue;
            }
            let members = self.queues[lane as usize].take(most, MAX_GROUP, |group, next| {
                (!group.is_empty() || may_lead(next))
                    && habits.is_suspect(next.name) == is_suspect
                    && (next.hold == Hold::No || group.len() < habits.most_held())
                    && next.fits(group)
            });
            if !members.is_empty() {
                *was_suspect = is_suspect;
                return Some(members);
            }
        }
        None
    }

    fn next_own(&mut self, now: Time, room: &Room) -> Option<Vec<Member<R>>> {
        if !self.is_own_due || self.queues[Lane::Own as usize].is_empty() {
            return None;
        }
        let is_stuck = now.since(self.progress) >= PATIENCE
            && self.in_lane(Lane::Own).all(|it| it.phase != Phase::Starting);
        let is_urgent = is_stuck || self.has_spare_engine(&room.settings);
        let mut queue = std::mem::replace(&mut self.queues[Lane::Own as usize], Queue::new());
        let members = queue.take(1, 1, |_, next| {
            if self.conditions.is_toplevel {
                let has_room = room.free.is_none_or(|free| free >= self.estimate);
                return self.runs.is_empty() && (has_room || !self.idle.is_empty());
            }
            let depth = next.goal.context.depth;
            let beside = || self.in_lane(Lane::Own).filter(|it| it.line.1 >= depth).count();
            (is_urgent || beside() < room.settings.processors) && self.may_keep_engine(next, room)
        });
        self.queues[Lane::Own as usize] = queue;
        self.is_own_due = !members.is_empty();
        self.is_own_due.then_some(members)
    }

    /// Whether a slow goal may take an idle engine. Many of them leave the last one to short goals.
    pub(super) fn has_spare_engine(&self, settings: &Settings) -> bool {
        self.idle.len() > usize::from(self.in_lane(Lane::Own).count() >= settings.processors)
    }

    /// Whether a goal may have an engine for as long as it takes.
    fn may_keep_engine(&self, member: &Member<R>, room: &Room) -> bool {
        let context = &member.goal.context;
        let kept = || self.runs.iter().filter(|it| !it.is_sliced);
        let free = room.settings.engines_at(context.depth).saturating_sub(kept().count());
        let is_own = |it: &&Running| it.line.1 == context.depth && it.line.0 == context.share;
        // It leaves memory for one short goal, and for a chain of calls. One goal at each depth is excused, or none might begin.
        let spare = match room.deepest_running {
            Some(deepest) if deepest >= context.depth => {
                1 + room.deepest_seen.saturating_sub(context.depth)
            }
            _ => 0,
        };
        let need = member.need.max(self.estimate) + u64::from(spare) * self.estimate;
        free > 0
            && room.free.is_none_or(|free| free >= need)
            && kept().filter(is_own).count() < SHARE_FACTOR * free
    }
}
