//! The clock, the real state machine, and the bounds that it has to keep.

use crate::goals::clients::Request;
use crate::goals::engine::{Engine, Job};
use crate::goals::runs::Driver;
use crate::goals::space::{Command, JobId, Space};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_agent_core::goals::{
    Action, AgentId, Conditions, EngineId, GoalId, Goals, Input, MAX_STALLED, Response, RunId,
    Settings, SideEvent, Verdict,
};
use synod_core::time::Time;
use synod_sim::rng::Rng;

/// By this time every run is over.
const END: Time = Time::from_millis(900_000);
/// How often engines are measured, and for how long they may exceed the budget.
const MEASURE_INTERVAL: Duration = Duration::from_millis(45);
const MAX_EXCESS_TIME: Duration = Duration::from_millis(400);

#[derive(Debug)]
pub(crate) enum Event {
    /// A client sends a job, for the time with this number.
    Send(JobId, u32),
    Leave(GoalId),
    Respond(RunId, u64, Box<Response>),
    /// The goal that a step has called has ended.
    Answered(RunId, u64),
    /// A command reaches the log, and its verdict goes to a step.
    Log(Command, Option<(RunId, u64)>),
    Verdict(RunId, u64, u64, Verdict),
    WriteElsewhere(u64),
    /// The node applies an index.
    Apply(u64),
    Deploy,
    /// The node gets a program, and ends its idle engines.
    Switch(u64),
}

/// One in so many chances goes wrong; none with 0.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Faults {
    pub(crate) space: u64,
    pub(crate) engines: u64,
    pub(crate) leaves: u64,
    pub(crate) copies: u64,
    /// Whether clients try again after an error.
    pub(crate) resends: bool,
}

pub(crate) struct World {
    pub(crate) now: Time,
    pub(crate) rng: Rng,
    pub(crate) faults: Faults,
    pub(crate) conditions: Conditions,
    pub(crate) agents: u64,
    pub(crate) kinds_of_rights: u64,
    pub(crate) has_modules: bool,
    /// The time of a commit, in microseconds.
    pub(crate) link: u64,
    pub(crate) space: Space,
    pub(crate) program_here: u64,
    pub(crate) jobs: Vec<Job>,
    /// By their goals' numbers.
    pub(crate) requests: Vec<Request>,
    pub(crate) runs: BTreeMap<RunId, Driver>,
    pub(crate) idle: BTreeMap<EngineId, (AgentId, Engine)>,
    /// The jobs whose message was sent.
    pub(crate) sent: BTreeSet<JobId>,
    pub(crate) exchanges: usize,
    /// How many engines were started.
    pub(crate) starts: usize,
    settings: Settings,
    machine: Goals<u64>,
    events: BTreeMap<(Time, u64), Event>,
    count: u64,
    measured: Time,
    within_budget: Time,
}

impl World {
    pub(crate) fn new(seed: u64, settings: Settings) -> Self {
        Self {
            now: Time::ZERO,
            rng: Rng::new(seed),
            faults: Faults::default(),
            conditions: Conditions::default(),
            agents: 1,
            kinds_of_rights: 1,
            has_modules: false,
            link: 1_000,
            space: Space::default(),
            program_here: 0,
            jobs: Vec::new(),
            requests: Vec::new(),
            runs: BTreeMap::new(),
            idle: BTreeMap::new(),
            sent: BTreeSet::new(),
            exchanges: 0,
            starts: 0,
            settings,
            machine: Goals::new(settings),
            events: BTreeMap::new(),
            count: 0,
            measured: Time::ZERO,
            within_budget: Time::ZERO,
        }
    }

    /// Makes commits take so many microseconds.
    pub(crate) fn slow_down(&mut self, link: u64) {
        (self.link, self.conditions.slow_commit) = (link, Some(Duration::from_micros(link)));
    }

    pub(crate) fn happens(&mut self, one_in: u64) -> bool {
        one_in > 0 && self.rng.one_in(one_in)
    }

    pub(crate) fn after(&mut self, micros: u64, event: Event) {
        self.count += 1;
        self.events.insert((self.now + Duration::from_micros(micros), self.count), event);
    }

    pub(crate) fn input(&mut self, input: Input<u64>) {
        self.machine.handle(self.now, input);
        self.carry_out();
    }

    /// Runs until there is neither a goal nor an engine.
    pub(crate) fn run(&mut self) {
        loop {
            let next = self.events.first_key_value().map(|((at, _), _)| *at);
            // The last engine of each agent would wait for ever.
            if next.is_none() {
                let idle: Vec<_> = self.idle.iter().map(|(id, (agent, _))| (*agent, *id)).collect();
                idle.into_iter().for_each(|(agent, id)| self.input(Input::Outdated(agent, id)));
            }
            let Some(at) = next.into_iter().chain(self.machine.wake_at()).min() else { break };
            self.now = self.now.max(at);
            assert!(self.now < END, "it does not end: {:?}", self.machine.info());
            while let Some(first) = self.events.first_entry().filter(|it| it.key().0 <= self.now) {
                let event = first.remove();
                self.happen(event);
            }
            self.measure();
            self.machine.decide(self.now);
            self.carry_out();
            self.check_bounds();
            assert!(self.machine.wake_at().is_none_or(|at| at > self.now), "its driver would spin");
        }
        assert!(self.runs.is_empty() && self.idle.is_empty(), "{:?}", self.runs);
        self.check_requests();
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Send(job, sends) => self.send(job, sends),
            Event::Leave(goal) => self.leave(goal),
            Event::Respond(run, step, response) => self.respond(run, step, *response),
            Event::Answered(run, step) => {
                self.respond(run, step, Response::Served { is_outside: false })
            }
            Event::Log(command, waiting) => {
                let (verdict, index) = (self.space.apply(command), self.space.index);
                let event = waiting.map(|(run, step)| Event::Verdict(run, step, index, verdict));
                self.after(self.link / 2, event.unwrap_or(Event::Apply(index)));
            }
            Event::Verdict(run, step, index, verdict) => {
                assert_eq!(
                    self.runs.get(&run).map(|it| it.is_at(step)),
                    Some(true),
                    "a commit was broken off"
                );
                self.space.applied = self.space.applied.max(index);
                if matches!(verdict, Verdict::Fenced) {
                    self.program_here = self.space.program;
                }
                self.respond(run, step, Response::Verdict(verdict));
            }
            Event::WriteElsewhere(key) => {
                self.space.write_elsewhere(key);
                self.after(2 * self.link, Event::Apply(self.space.index));
            }
            Event::Apply(index) => self.space.applied = self.space.applied.max(index),
            Event::Deploy => {
                self.space.program += 1;
                self.after(50_000, Event::Switch(self.space.program));
            }
            Event::Switch(program) => {
                self.program_here = self.program_here.max(program);
                for (id, (agent, _)) in std::mem::take(&mut self.idle) {
                    self.input(Input::Gone(agent, id));
                }
            }
        }
    }

    fn carry_out(&mut self) {
        while let Some(action) = self.machine.poll() {
            match action {
                Action::Begin(run) => self.begin(run),
                Action::Interrupt(id, why) => {
                    let driver = self.runs.get_mut(&id).unwrap();
                    driver.interruption = driver.interruption.max(Some(why));
                    self.interrupt(id);
                }
                Action::Close(goal, why) => {
                    assert!(!std::mem::replace(&mut self.requests[goal as usize].is_closed, true));
                    why.into_iter().for_each(|why| self.tell(goal, SideEvent::Failed(why)));
                }
                Action::EndEngine(id) => drop(self.idle.remove(&id)),
            }
        }
    }

    fn sizes(&self) -> Vec<(AgentId, EngineId, u64)> {
        let working = self
            .runs
            .values()
            .filter_map(|it| Some((it.run.agent, it.run.engine, it.engine.as_ref()?.bytes)));
        working
            .chain(self.idle.iter().map(|(id, (agent, engine))| (*agent, *id, engine.bytes)))
            .collect()
    }

    fn measure(&mut self) {
        if self.now.since(self.measured) >= MEASURE_INTERVAL {
            self.measured = self.now;
            self.sizes()
                .into_iter()
                .for_each(|(agent, id, bytes)| self.input(Input::Measured(agent, id, bytes)));
        }
    }

    fn check_bounds(&mut self) {
        let (info, settings) = (self.machine.info(), self.settings);
        assert!(info.waiting + info.running <= settings.max_goals as u64, "{info:?}");
        let (mut of_agent, mut of_user) = (BTreeMap::new(), BTreeMap::new());
        for driver in self.runs.values().filter(|it| !it.is_released) {
            let (request, agent) = (&self.requests[driver.first as usize], driver.run.agent);
            let (sliced, kept, depth) = of_agent.entry(agent).or_insert((0, 0, 0));
            if driver.run.is_sliced() {
                *sliced += 1;
                continue;
            }
            (*kept, *depth) = (*kept + 1, request.depth.max(*depth));
            let own = of_user.entry((agent, self.jobs[request.job].user)).or_insert(0);
            *own += usize::from(request.depth == 0);
            assert!(*own <= (3 * settings.max_engines).div_ceil(4), "one user has {own} engines");
        }
        for (sliced, kept, depth) in of_agent.into_values() {
            assert!(sliced <= settings.processors + 1 + MAX_STALLED, "{sliced} groups run");
            assert!(kept <= settings.engines_at(depth), "{kept} goals keep an engine");
        }
        let memory: u64 = self.sizes().iter().map(|it| it.2).sum();
        if settings.max_memory == 0 || memory <= settings.max_memory {
            self.within_budget = self.now;
        }
        assert!(self.now.since(self.within_budget) <= MAX_EXCESS_TIME, "{} MiB", memory >> 20);
    }
}
