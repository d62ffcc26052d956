//! The live goals of the spaces, and which of them a change concerns.

use super::answers::Subscription;
use super::goal::{LiveGoal, Name};
use super::written::Written;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::mem::replace;
use std::sync::{Arc, Weak};
use synod_api::{Code, ErrorBody, error};
use synod_core::readers::Readers;
use synod_core::transaction::{MAX_KEYS_READ, Reading};
use synod_engine_client::goal::reads::{Callee, Sources};
use synod_programs::versions;
use synod_space::Space;
use tokio::sync::watch;

/// The maximum number of different live goals of a space.
const MAX_GOALS: usize = 4096;
/// The keys that all live goals of a space may have read before a goal is held to [`MAX_KEYS_READ`] of a predicate.
/// Each takes some 150 bytes.
const MAX_KEYS: usize = 1 << 20;
/// The size of the changes that are read from the feed at once, in bytes.
const READ_BYTES: usize = 1 << 20;

/// The live goals of all spaces.
#[derive(Default)]
pub struct Live(Mutex<BTreeMap<[u8; 32], Weak<SpaceGoals>>>);

/// The live goals of a space.
pub struct SpaceGoals {
    /// The space whose changes they follow.
    pub space: Space,
    goals: Mutex<Goals>,
    /// The agents that the goals have called. A channel closes when its agent has changed.
    pub callees: Mutex<BTreeMap<Callee, watch::Sender<()>>>,
}

#[derive(Default)]
struct Goals {
    all: BTreeMap<Name, Arc<LiveGoal>>,
    /// The same goals by their ids.
    by_id: BTreeMap<u64, Followed>,
    last_id: u64,
    readers: Readers<u64>,
    /// The number of keys that all have read.
    keys: usize,
    /// Up to this index, all changes have been looked at.
    at: u64,
}

struct Followed {
    goal: Arc<LiveGoal>,
    /// The number of keys that it has read.
    keys: usize,
    /// Unless this is nothing, the goal has been notified.
    written: Written,
}

impl Followed {
    fn solve_whole(&mut self) {
        self.written = Written::default();
        self.goal.changed.notify_one();
    }
}

impl Goals {
    /// Counts the keys that a goal has read now. If all goals have too many, its large readings become those of whole predicates.
    fn count_keys(&mut self, id: u64, readings: &mut [Reading]) {
        let Some(Followed { keys: counted, .. }) = self.by_id.get_mut(&id) else { return };
        let count = |readings: &[Reading]| readings.iter().map(|it| it.keys.len()).sum::<usize>();
        self.keys -= *counted;
        if self.keys + count(readings) > MAX_KEYS {
            for reading in readings.iter_mut().filter(|it| it.keys.len() > MAX_KEYS_READ) {
                (reading.keys, reading.ranges) = Default::default();
            }
        }
        *counted = count(readings);
        self.keys += *counted;
    }
}

impl Live {
    /// Returns a subscription to the answers of a goal. If it is new, `keep` is to keep them up to date.
    pub fn subscribe(
        &self,
        space: &Space,
        name: Name,
        keep: impl FnOnce(Arc<LiveGoal>, Arc<SpaceGoals>),
    ) -> Result<Subscription, ErrorBody> {
        let goals = self.goals_of(space);
        let mut known = goals.lock();
        if let Some(goal) = known.all.get(&name) {
            return Ok(goal.join(space.feed().applied()));
        }
        if known.all.len() >= MAX_GOALS {
            return Err(error(
                Code::Busy,
                format!(
                    "a space can have at most {MAX_GOALS} live goals: close some, and try again"
                ),
            ));
        }
        known.last_id += 1;
        let goal = Arc::new(LiveGoal::new(known.last_id, name.clone()));
        known.by_id.insert(
            goal.id,
            Followed { goal: Arc::clone(&goal), keys: 0, written: Written::default() },
        );
        let subscription = Subscription::new(goal.solved.subscribe());
        known.all.insert(name, Arc::clone(&goal));
        drop(known);
        keep(goal, goals);
        Ok(subscription)
    }

    /// Has the goals of an agent solved again, since its program may have changed.
    pub fn solve_again(&self, agent: &str) {
        let all: Vec<_> = self.lock().values().filter_map(Weak::upgrade).collect();
        for goals in all {
            let mut known = goals.lock();
            let own = known.by_id.values_mut().filter(|it| it.goal.name.agent == agent);
            own.for_each(Followed::solve_whole);
        }
    }

    fn goals_of(&self, space: &Space) -> Arc<SpaceGoals> {
        let mut all = self.lock();
        if let Some(known) = all.get(&space.id()).and_then(Weak::upgrade) {
            return known;
        }
        let goals = Goals { at: space.feed().applied(), ..Goals::default() };
        let goals = Arc::new(SpaceGoals {
            space: space.clone(),
            goals: Mutex::new(goals),
            callees: Mutex::default(),
        });
        all.retain(|_, goals| goals.strong_count() > 0);
        all.insert(space.id(), Arc::downgrade(&goals));
        tokio::spawn(follow(Arc::downgrade(&goals)));
        goals
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], Weak<SpaceGoals>>> {
        self.0.lock()
    }
}

/// Looks at the changes of a space as long as it has live goals.
async fn follow(goals: Weak<SpaceGoals>) {
    let Some(mut applied) = goals.upgrade().map(|goals| goals.space.feed().follow()) else {
        return;
    };
    loop {
        let Some((at, more)) = goals.upgrade().map(|goals| goals.look()) else { return };
        if !more && applied.wait_for(|applied| *applied > at).await.is_err() {
            return;
        }
    }
}

impl SpaceGoals {
    /// Looks at the next changes. Returns up to which index, and whether there are more.
    fn look(&self) -> (u64, bool) {
        let (Goals { readers, by_id, at, .. }, feed) = (&mut *self.lock(), self.space.feed());
        let next = feed.changes_after(*at, READ_BYTES);
        match next.as_ref().filter(|it| !it.changes.iter().any(|it| versions::is_recorded_by(it))) {
            Some(next) => {
                for change in &next.changes {
                    readers.find(change, |id, key| {
                        if let Some(it) = by_id.get_mut(id)
                            && it.written.add(key.0, change.index)
                        {
                            it.goal.changed.notify_one();
                        }
                    });
                }
            }
            None => by_id.values_mut().for_each(Followed::solve_whole),
        }
        // Some changes may not be there any more.
        let (to, more) = next.map_or_else(|| (feed.applied(), false), |it| (it.to, it.more));
        *at = to;
        (to, more)
    }

    /// Takes the keys of a goal that were written since the last call, sorted; `None` if anything may have changed. Returns up
    /// to which index, too: the goal has to be solved on facts that are no older.
    pub fn take_written(&self, goal: &LiveGoal) -> (Option<Vec<u64>>, u64) {
        let mut goals = self.lock();
        let taken =
            goals.by_id.get_mut(&goal.id).map(|it| replace(&mut it.written, Written::NOTHING));
        (taken.and_then(|it| it.through(u64::MAX)), goals.at)
    }

    /// Returns those that were written since then, up to an index.
    pub fn written_through(&self, goal: &LiveGoal, index: u64) -> Option<Vec<u64>> {
        while self.lock().at < index && self.look().1 {}
        let goals = self.lock();
        goals.by_id.get(&goal.id).filter(|_| goals.at >= index)?.written.through(index)
    }

    /// Notes what a goal has read in the facts as of an index, and has it solved again if that has changed since. Unless it was
    /// solved whole, its earlier reads stay.
    pub fn note(&self, goal: &LiveGoal, mut readings: Vec<Reading>, index: u64, is_whole: bool) {
        let mut goals = self.lock();
        let known = goals.readers.readings(&goal.id);
        if !is_whole {
            if readings.iter().all(|new| known.iter().any(|old| old.covers(new))) {
                return;
            }
            readings = Sources::of(known.iter().cloned().chain(readings)).readings();
        }
        goals.count_keys(goal.id, &mut readings);
        // Its changes since were noticed.
        if goals.readers.readings(&goal.id) == readings {
            return;
        }
        let at = goals.at;
        let missed = match index < at {
            true => self.space.feed().changes_after(index, usize::MAX),
            false => None,
        };
        goals.readers.set(goal.id, readings);
        let mut is_concerned = index < at && missed.is_none();
        for change in missed.iter().flat_map(|missed| &missed.changes).filter(|it| it.index <= at) {
            goals.readers.find(change, |id, _| is_concerned |= *id == goal.id);
        }
        goals
            .by_id
            .get_mut(&goal.id)
            .filter(|_| is_concerned)
            .into_iter()
            .for_each(Followed::solve_whole);
    }

    /// Forgets a goal, unless somebody is told of its answers again.
    pub fn forget(&self, goal: &LiveGoal) -> bool {
        let mut goals = self.lock();
        let is_over = goal.solved.receiver_count() == 0;
        if is_over {
            goals.all.remove(&goal.name);
            goals.count_keys(goal.id, &mut []);
            goals.by_id.remove(&goal.id);
            goals.readers.remove(&goal.id);
        }
        is_over
    }

    fn lock(&self) -> MutexGuard<'_, Goals> {
        self.goals.lock()
    }
}
