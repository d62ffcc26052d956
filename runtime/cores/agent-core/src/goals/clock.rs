//! What happens because time passes: runs turn slow, goals and engines have waited too long, the budget is exceeded.

use super::dispatch::PATIENCE;
use super::run::Interruption;
use super::state::{Agent, At, Lane, Phase};
use super::{Action, Goals, overdue};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use synod_core::time::Time;

/// How often runs are looked at while goals wait or a run may turn slow, while only slow ones run, and while none does.
pub(super) const TICK: Duration = Duration::from_millis(10);
const SLOW_TICK: Duration = Duration::from_millis(50);
const IDLE_TICK: Duration = Duration::from_secs(1);
/// The same while an agent has only the engine that it keeps.
const REST_TICK: Duration = Duration::from_secs(10);
/// How long a goal without a client may go on. An engine that is done by then is kept.
const ABANDON_TIMEOUT: Duration = Duration::from_millis(100);
/// How long the next group waits for a commit, beyond [`STALL_COMMITS`] commits on a slow link.
const STALL_TIMEOUT: Duration = Duration::from_millis(500);
const STALL_COMMITS: u32 = 10;
/// Groups that the next one has stopped waiting for, at most. Each has an engine.
pub const MAX_STALLED: usize = 8;
/// How long an engine waits for a goal: one of [`Settings::warm_engines`](super::Settings::warm_engines), and any other.
const WARM_TIMEOUT: Duration = Duration::from_secs(60);
const SURPLUS_TIMEOUT: Duration = Duration::from_secs(1);

impl<R: PartialEq> Goals<R> {
    /// When [`Self::decide`] has to be called, if no input comes. `None` if there is neither a goal nor an engine.
    pub fn wake_at(&self) -> Option<Time> {
        let of_agent = |agent: &Agent<R>| {
            let is_watched = agent
                .runs
                .iter()
                .any(|it| it.lane != Lane::Own || it.on_trial.is_some() || it.left_at.is_some());
            let tick = match (agent.waiting() > 0 || is_watched, agent.runs.is_empty()) {
                (true, _) => TICK,
                (false, false) => SLOW_TICK,
                (false, true) if agent.is_at_rest() => REST_TICK,
                (false, true) => IDLE_TICK,
            };
            let gathered = agent.gathers_until.filter(|until| *until > self.decided);
            gathered.map_or(self.ticked + tick, |it| it.min(self.ticked + tick))
        };
        self.agents.values().map(of_agent).min()
    }

    pub(super) fn tick(&mut self, now: Time) {
        self.ticked = now;
        for agent in self.agents.values_mut() {
            agent.is_own_due = true;
            agent.watch_runs(now, &mut self.actions);
            agent.end_old_engines(now, self.settings.warm_engines(), &mut self.actions);
        }
        if now.since(self.swept) >= SLOW_TICK {
            self.swept = now;
            let is_overdue = |at: At| matches!(at, At::Queue { until, .. } if until <= now);
            let late = self.places.iter().filter(|(_, place)| is_overdue(place.at));
            for id in late.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.refuse(id, overdue());
            }
        }
        self.keep_budget();
        self.agents.retain(|_, it| it.waiting() + it.runs.len() + it.idle.len() > 0);
    }

    /// Ends idle engines, the oldest first, until all engines fit into the budget. Returns whether they do.
    pub(super) fn make_room(&mut self) -> bool {
        let budget = self.settings.max_memory;
        while budget > 0 && self.agents.values().map(Agent::bytes).sum::<u64>() > budget {
            let idle = self.agents.values_mut().filter(|it| !it.conditions.is_toplevel);
            let oldest = idle.filter(|it| !it.idle.is_empty()).min_by_key(|it| it.idle[0].since);
            let Some(agent) = oldest else { return false };
            self.actions.push_back(Action::EndEngine(agent.idle.remove(0).engine));
        }
        true
    }

    /// Engines grow while they run. Those of the callers that have the most memory give way, the largest first.
    fn keep_budget(&mut self) {
        if self.make_room() {
            return;
        }
        let budget = self.settings.max_memory;
        let total: u64 = self.agents.values().map(Agent::bytes).sum();
        let runs = self.agents.values_mut().flat_map(|it| &mut it.runs);
        let (evicted, mut others): (Vec<_>, Vec<_>) = runs.partition(|it| it.is_evicted);
        let mut total = total - evicted.iter().map(|it| it.bytes).sum::<u64>();
        // The size of an engine that has not started is a guess.
        others.retain(|it| it.phase != Phase::Starting);
        let mut of_share = BTreeMap::new();
        for run in &others {
            *of_share.entry(run.line.0.clone()).or_insert(0) += run.bytes;
        }
        while total > budget {
            let left = others.iter_mut().filter(|it| !it.is_evicted);
            let largest = left.max_by_key(|it| (of_share.get(&it.line.0).copied(), it.bytes));
            let Some(run) = largest else { return };
            (run.is_evicted, total) = (true, total - run.bytes);
            of_share.entry(run.line.0.clone()).and_modify(|it| *it -= run.bytes);
            let why = Interruption::Memory { bytes: run.bytes, budget };
            self.actions.push_back(Action::Interrupt(run.id, why));
            self.evicted += 1;
        }
    }
}

impl<R> Agent<R> {
    fn watch_runs(&mut self, now: Time, actions: &mut VecDeque<Action<R>>) {
        let stall = STALL_TIMEOUT + self.conditions.slow_commit.unwrap_or_default() * STALL_COMMITS;
        let mut stalled =
            self.runs.iter().filter(|it| it.is_sliced && it.lane == Lane::Own).count();
        for run in &mut self.runs {
            if run.left_at.take_if(|at| now.since(*at) >= ABANDON_TIMEOUT).is_some() {
                actions.push_back(Action::Interrupt(run.id, Interruption::Abandoned));
            }
            let time = now.since(run.since);
            if run.phase == Phase::Solving && !run.is_sliced && time >= PATIENCE {
                run.lane = Lane::Own;
                if let Some(name) = run.on_trial.take() {
                    self.habits.note(name, &run.line.0, false);
                }
            } else if run.phase == Phase::Proposing
                && run.lane == Lane::Commit
                && time >= stall
                && stalled < MAX_STALLED
            {
                (run.lane, stalled) = (Lane::Own, stalled + 1);
                actions.push_back(Action::Interrupt(run.id, Interruption::Stalled));
            }
        }
    }

    /// Whether it has only one engine, which waits for as long as it takes. A small service is idle most of the time, and to start
    /// an engine takes a hundred times as long as a call.
    fn is_at_rest(&self) -> bool {
        self.runs.is_empty() && matches!(&self.idle[..], [only] if !only.is_outdated)
    }

    fn end_old_engines(&mut self, now: Time, most: usize, actions: &mut VecDeque<Action<R>>) {
        while !self.conditions.is_toplevel
            && !self.is_at_rest()
            && let Some(oldest) = self.idle.first()
        {
            let timeout = if self.idle.len() > most { SURPLUS_TIMEOUT } else { WARM_TIMEOUT };
            if now.since(oldest.since) < timeout {
                return;
            }
            actions.push_back(Action::EndEngine(self.idle.remove(0).engine));
        }
    }
}
