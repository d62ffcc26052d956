//! The goals of all agents of a node, as a state machine without clock or I/O. The node and the simulator drive it.
//!
//! A goal waits in a queue in which callers take turns. [`Goals`] puts goals that wait together into a [`Run`]: one exchange
//! with one engine, and for transactions one commit. A goal that is alone is a run of one. The run decides what its clients
//! are told, and gives back the goals of which nothing has come, to be tried in another way.
//!
//! A driver:
//!
//! 1. Passes each [`Input`] to [`Goals::handle`].
//! 2. Calls [`Goals::decide`] when no more inputs are at hand, and at [`Goals::wake_at`]. Only this begins runs.
//! 3. After either, carries out what [`Goals::poll`] returns.
//! 4. For each run, and beside the others, carries out [`Run::step`] and passes the result to [`Run::handle`], until
//!    [`Step::End`]. A run shares nothing with the others, so this takes no lock.

mod clock;
mod dispatch;
mod goal;
mod habits;
mod passes;
mod queue;
mod run;
mod state;

pub use clock::MAX_STALLED;
pub use dispatch::MAX_GROUP;
pub use goal::{Goal, GoalContext, GoalId, Share, SideEvent};
pub use passes::KeptPasses;
pub use run::{
    Interruption, Loss, Progress, Proposal, Reply, Response, Run, Step, Verdict, halted,
};
pub use state::{AgentId, Conditions, EngineId, RunId, Settings};

use dispatch::{Group, Room};
use goal::{Hold, Member, Setback};
use state::{Agent, At, Idle, Lane, Phase, Place, Running};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use synod_api::{Code, ErrorBody, GoalsInfo, error};
use synod_core::time::Time;

/// How long a goal waits for an engine, unless its caller has a deadline.
pub const MAX_WAIT: Duration = Duration::from_secs(30);

/// What has happened.
#[derive(Debug)]
pub enum Input<R> {
    /// A goal has arrived for an agent. Its number is higher than those before.
    Submit(GoalId, AgentId, Box<Goal<R>>, Conditions),
    /// The client of a goal is gone.
    Left(GoalId),
    /// A run has come to [`Step::Report`].
    Progress(AgentId, RunId, Progress),
    /// A run has come to [`Step::End`].
    Ended(Box<Run<R>>, Conditions),
    /// An engine has so many bytes.
    Measured(AgentId, EngineId, u64),
    /// An idle engine has ended, or was ended with its program.
    Gone(AgentId, EngineId),
    /// An idle engine has facts that the node no longer needs: old files, or those of a forgotten subject.
    Outdated(AgentId, EngineId),
}

/// What is to be done.
#[derive(Debug)]
pub enum Action<R> {
    /// Drive this run.
    Begin(Box<Run<R>>),
    /// Break off a step of this run as soon as [`Run::yields_to`] allows it. A greater interruption replaces a lesser one.
    Interrupt(RunId, Interruption),
    /// A goal has ended. If it has not run, its client is told this error.
    Close(GoalId, Option<ErrorBody>),
    /// End this idle engine.
    EndEngine(EngineId),
}

/// The goals of a node, and their engines. `R` are the rights of a goal.
#[derive(Debug)]
pub struct Goals<R> {
    settings: Settings,
    agents: BTreeMap<AgentId, Agent<R>>,
    places: BTreeMap<GoalId, Place>,
    /// How many goals each share has.
    shares: BTreeMap<Share, usize>,
    actions: VecDeque<Action<R>>,
    /// The last number of a run or an engine.
    number: u64,
    /// The agent that has last begun a run. Agents take turns at the budget.
    last_agent: AgentId,
    deepest_seen: u32,
    /// When it has last decided, and when the runs and the goals that wait were last looked at.
    decided: Time,
    ticked: Time,
    swept: Time,
    refused: u64,
    evicted: u64,
}

/// The error for a goal that has not got an engine in time.
pub fn overdue() -> ErrorBody {
    error(Code::Busy, "no engine became free for the goal in time: try again later")
}

impl<R: PartialEq> Goals<R> {
    /// Starts without goals and engines.
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            agents: BTreeMap::new(),
            places: BTreeMap::new(),
            shares: BTreeMap::new(),
            actions: VecDeque::new(),
            number: 0,
            last_agent: 0,
            deepest_seen: 0,
            decided: Time::ZERO,
            ticked: Time::ZERO,
            swept: Time::ZERO,
            refused: 0,
            evicted: 0,
        }
    }

    /// Takes note of what has happened.
    pub fn handle(&mut self, now: Time, input: Input<R>) {
        match input {
            Input::Submit(id, agent, goal, conditions) => {
                self.submit(now, id, agent, *goal, conditions);
            }
            Input::Left(id) => self.left(now, id),
            Input::Progress(agent, run, progress) => self.progress(now, agent, run, progress),
            Input::Ended(run, conditions) => self.ended(now, *run, conditions),
            Input::Measured(agent, engine, bytes) => {
                let Some(Agent { runs, idle, .. }) = self.agents.get_mut(&agent) else { return };
                runs.iter_mut().filter(|it| it.engine == engine).for_each(|it| it.bytes = bytes);
                idle.iter_mut().filter(|it| it.engine == engine).for_each(|it| it.bytes = bytes);
            }
            Input::Gone(agent, engine) => {
                let Some(agent) = self.agents.get_mut(&agent) else { return };
                if let Some(at) = agent.idle.iter().position(|it| it.engine == engine) {
                    self.actions.push_back(Action::EndEngine(agent.idle.remove(at).engine));
                }
            }
            Input::Outdated(agent, engine) => {
                let idle = self.agents.get_mut(&agent).into_iter().flat_map(|it| &mut it.idle);
                idle.filter(|it| it.engine == engine).for_each(|it| it.is_outdated = true);
            }
        }
    }

    /// Does what is due, and begins all runs that may begin.
    pub fn decide(&mut self, now: Time) {
        self.decided = now;
        if now.since(self.ticked) >= clock::TICK {
            self.tick(now);
        }
        loop {
            let room = self.room();
            let (last, next) = (self.last_agent, |(id, agent): (&AgentId, &mut Agent<R>)| {
                Some((*id, agent.next_group(now, &room)?))
            });
            let found = self.agents.range_mut(last + 1..).find_map(next);
            let found = found.or_else(|| self.agents.range_mut(..=last).find_map(next));
            let Some((agent, group)) = found else { return };
            self.begin(now, agent, group);
        }
    }

    /// Whether any goal waits, so that [`Self::decide`] may have something to begin.
    pub fn has_waiting(&self) -> bool {
        self.agents.values().any(|it| it.waiting() > 0)
    }

    /// Returns the next thing to do.
    pub fn poll(&mut self) -> Option<Action<R>> {
        self.actions.pop_front()
    }

    /// Returns the figures for the status.
    pub fn info(&self) -> GoalsInfo {
        let sum = |of: fn(&Agent<R>) -> u64| self.agents.values().map(of).sum::<u64>();
        let waiting = sum(|it| it.waiting() as u64);
        GoalsInfo {
            waiting,
            running: self.places.len() as u64 - waiting,
            max_goals: self.settings.max_goals as u64,
            refused: self.refused,
            engines: sum(|it| (it.runs.len() + it.idle.len()) as u64),
            memory: sum(Agent::bytes),
            max_memory: self.settings.max_memory,
            evicted: self.evicted,
        }
    }

    fn submit(&mut self, now: Time, id: GoalId, of: AgentId, goal: Goal<R>, given: Conditions) {
        let share = &goal.context.share;
        if self.places.len() >= self.settings.max_goals && !self.displace_for(share) {
            self.refused += 1;
            return self.actions.push_back(Action::Close(id, Some(self.full())));
        }
        *self.shares.entry(share.clone()).or_default() += 1;
        self.deepest_seen = self.deepest_seen.max(goal.context.depth);
        let agent = self.agents.entry(of).or_insert_with(|| Agent::new(given));
        agent.conditions = given;
        let (name, may_share) =
            (goal.name(), !given.is_toplevel && goal.may_share(given.acts_itself));
        // What an agent does by itself with old facts could not be held back.
        let is_held = given.slow_commit.is_some()
            && may_share
            && goal.is_transaction()
            && !given.acts_itself
            && agent.habits.may_hold(name);
        let hold = if is_held { Hold::Unproven } else { Hold::No };
        let member =
            Member { id, goal, name, hold, may_share, keeps_to_share: false, losses: 0, need: 0 };
        self.enqueue(now, of, member, false);
    }

    fn full(&self) -> ErrorBody {
        let most = self.settings.max_goals;
        error(Code::Busy, format!("{most} goals are being solved already: try again later"))
    }

    /// Makes room in a full queue, at the expense of the newest goal of the caller that has the most.
    fn displace_for(&mut self, share: &Share) -> bool {
        let own = self.shares.get(share).copied().unwrap_or(0);
        if self.shares.values().all(|count| *count <= own + 1) {
            return false;
        }
        let waiting = self.places.iter().filter(|(_, place)| matches!(place.at, At::Queue { .. }));
        let counted =
            waiting.filter_map(|(id, place)| Some((*self.shares.get(&place.line.0)?, *id)));
        let Some((_, id)) = counted.max().filter(|(count, _)| *count > own + 1) else {
            return false;
        };
        self.refuse(id, self.full());
        true
    }

    fn enqueue(&mut self, now: Time, of: AgentId, member: Member<R>, is_next: bool) {
        let Some(agent) = self.agents.get_mut(&of) else { return };
        let lane = agent.lane_for(&member);
        let until = member.goal.context.deadline.unwrap_or(now + MAX_WAIT);
        let place = Place { agent: of, line: member.line(), at: At::Queue { lane, until } };
        self.places.insert(member.id, place);
        agent.is_own_due |= lane == Lane::Own;
        match is_next {
            true => agent.queues[lane as usize].push_front(member),
            false => agent.queues[lane as usize].push_back(member),
        }
    }

    fn refuse(&mut self, id: GoalId, why: ErrorBody) {
        self.refused += 1;
        self.close(id, Some(why));
    }

    fn close(&mut self, id: GoalId, why: Option<ErrorBody>) {
        let Some(Place { agent, line, at }) = self.places.remove(&id) else { return };
        if let (At::Queue { lane, .. }, Some(agent)) = (at, self.agents.get_mut(&agent)) {
            agent.dequeue(lane, &line, id);
        }
        match self.shares.get_mut(&line.0) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.shares.remove(&line.0)),
        }
        self.actions.push_back(Action::Close(id, why));
    }

    fn left(&mut self, now: Time, id: GoalId) {
        let Some(place) = self.places.get_mut(&id) else { return };
        let At::Run { run, has_left } = &mut place.at else { return self.close(id, None) };
        *has_left = true;
        let runs = self.agents.get_mut(&place.agent).into_iter().flat_map(|it| &mut it.runs);
        // A group ends soon by itself.
        runs.filter(|it| it.id == *run && !it.is_sliced).for_each(|it| it.left_at = Some(now));
    }

    fn room(&self) -> Room {
        let Self { settings, deepest_seen, .. } = *self;
        let runs = || self.agents.values().flat_map(|it| &it.runs);
        if settings.max_memory == 0 || runs().next().is_none() {
            return Room { settings, free: None, deepest_seen, deepest_running: None };
        }
        let committed = self.agents.values().map(Agent::committed_bytes).sum();
        let free = Some(settings.max_memory.saturating_sub(committed));
        let deepest_running = runs().filter(|it| !it.is_sliced).map(|it| it.line.1).max();
        Room { settings, free, deepest_seen, deepest_running }
    }

    fn begin(&mut self, now: Time, of: AgentId, group: Group<R>) {
        let Group { members, lane, is_sliced } = group;
        let (Some(agent), Some(first)) = (self.agents.get_mut(&of), members.first()) else {
            return;
        };
        // Another idle engine may be as far behind as the one that was lost.
        let needs_new = members.iter().any(|it| it.losses > 0 || it.goal.context.as_of.is_some());
        let may_take = lane != Lane::Own || agent.has_spare_engine(&self.settings);
        let warm = if may_take && !needs_new { agent.idle.pop() } else { None };
        self.number += 1;
        let id = self.number;
        let (engine, bytes) = warm.map_or((id, agent.estimate), |it| (it.engine, it.bytes));
        let may_learn = !is_sliced && first.goal.may_share(agent.conditions.acts_itself);
        agent.runs.push(Running {
            id,
            engine,
            bytes,
            need: first.need,
            lane,
            phase: Phase::Starting,
            since: now,
            is_sliced,
            is_suspect: agent.habits.is_suspect(first.name),
            size: members.len(),
            line: first.line(),
            on_trial: may_learn.then_some(first.name),
            left_at: None,
            is_evicted: false,
        });
        for member in &members {
            if let Some(place) = self.places.get_mut(&member.id) {
                place.at = At::Run { run: id, has_left: false };
            }
        }
        let run = Run::new((of, id, engine), members, is_sliced, agent.conditions.acts_itself);
        self.last_agent = of;
        self.make_room();
        self.actions.push_back(Action::Begin(Box::new(run)));
    }

    fn progress(&mut self, now: Time, of: AgentId, id: RunId, progress: Progress) {
        let Some(agent) = self.agents.get_mut(&of) else { return };
        let Some(at) = agent.runs.iter().position(|it| it.id == id) else { return };
        let run = &mut agent.runs[at];
        if run.lane == Lane::Own && !matches!(progress, Progress::Proposing | Progress::Solving) {
            agent.progress = now;
        }
        match progress {
            Progress::Ready { new_bytes } => {
                (run.phase, run.since) = (Phase::Solving, now);
                if let Some(bytes) = new_bytes {
                    (run.bytes, agent.estimate) = (bytes, bytes);
                }
            }
            Progress::Proposing => (run.phase, run.since) = (Phase::Proposing, now),
            Progress::Solving => (run.phase, run.since) = (Phase::Solving, now),
            Progress::Released { is_kept, is_plain } => {
                let run = agent.runs.swap_remove(at);
                agent.is_own_due |= !run.is_sliced;
                if let Some(name) = run.on_trial.filter(|_| run.phase != Phase::Starting) {
                    agent.habits.note(name, &run.line.0, is_plain);
                }
                if run.lane == Lane::Quick && run.phase == Phase::Solving {
                    agent.habits.note_reads(now.since(run.since), run.size);
                }
                match is_kept {
                    true => {
                        let Running { engine, bytes, .. } = run;
                        agent.idle.push(Idle { engine, bytes, since: now, is_outdated: false });
                    }
                    false => self.actions.push_back(Action::EndEngine(run.engine)),
                }
            }
        }
    }

    fn ended(&mut self, now: Time, run: Run<R>, conditions: Conditions) {
        let (of, is_sliced, mut has_conflict) = (run.agent, run.is_sliced(), false);
        let agent = self.agents.entry(of).or_insert_with(|| Agent::new(conditions));
        agent.conditions = conditions;
        let mut members = run.into_members();
        for (member, setback) in &mut members {
            let share = &member.goal.context.share;
            match setback {
                None if is_sliced => agent.habits.note(member.name, share, true),
                Some(Setback::Unfit) => agent.habits.note(member.name, share, false),
                Some(Setback::Acts) => agent.habits.note_acting(member.name),
                Some(Setback::Conflict) => has_conflict = true,
                _ => {}
            }
        }
        if has_conflict {
            agent.habits.note_conflict();
        }
        // Each goes to the front, so the first one last.
        for (mut member, setback) in members.into_iter().rev() {
            let place = self.places.get(&member.id).map(|it| it.at);
            match setback {
                Some(setback) if matches!(place, Some(At::Run { has_left: false, .. })) => {
                    member.suffer(setback);
                    self.enqueue(now, of, member, setback != Setback::Unfit);
                }
                _ => self.close(member.id, None),
            }
        }
    }
}
