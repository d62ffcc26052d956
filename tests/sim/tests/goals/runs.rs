//! The node's part in a run: each step takes its time, and some fail.

use crate::goals::engine::{BYTES, Engine, Work, answer};
use crate::goals::space::Command;
use crate::goals::world::{Event, World};
use synod_agent_core::goals::{
    GoalId, Input, Interruption, Loss, MAX_GROUP, Progress, Proposal, Reply, Response, Run, RunId,
    SideEvent, Step, Verdict,
};
use synod_api::{Code, ErrorBody, error};
use synod_engine_api::frame::{Effect, FromEngine, Outcome};

/// How long an engine takes to start, in microseconds.
const START_TIME: u64 = 100_000;

#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) run: Box<Run<u64>>,
    pub(crate) first: GoalId,
    pub(crate) engine: Option<Engine>,
    pub(crate) is_released: bool,
    pub(crate) interruption: Option<Interruption>,
    program: u64,
    /// The number of its present step. The response to one that was broken off is dropped.
    step: u64,
    called: Option<GoalId>,
}

impl World {
    pub(crate) fn begin(&mut self, run: Box<Run<u64>>) {
        let goals: Vec<_> = run.goals().collect();
        let job = |goal: &GoalId| &self.jobs[self.requests[*goal as usize].job];
        let sort = |goal| (job(goal).agent, self.rights_of(job(goal)));
        assert!(goals.len() <= MAX_GROUP && goals.iter().all(|it| sort(it) == sort(&goals[0])));
        let (id, engine) = (run.id, self.idle.remove(&run.engine).map(|(_, engine)| engine));
        self.starts += usize::from(engine.is_none());
        let driver = Driver {
            run,
            first: goals[0],
            engine,
            is_released: false,
            interruption: None,
            program: 0,
            step: 0,
            called: None,
        };
        self.runs.insert(id, driver);
        self.exchanges += 1;
        self.after(0, Event::Respond(id, 0, Box::new(Response::Done)));
    }

    fn driver(&mut self, id: RunId) -> &mut Driver {
        self.runs.get_mut(&id).unwrap()
    }

    /// Breaks off the present step of a run, if that is wanted and allowed.
    pub(crate) fn interrupt(&mut self, id: RunId) -> bool {
        let Some(driver) = self.runs.get_mut(&id) else { return false };
        let Some(why) = driver.interruption.filter(|why| driver.run.yields_to(*why)) else {
            return false;
        };
        driver.step += 1;
        let (step, called) = (driver.step, driver.called.take());
        called.into_iter().for_each(|goal| self.after(0, Event::Leave(goal)));
        self.after(0, Event::Respond(id, step, Box::new(Response::Interrupted(why))));
        true
    }

    pub(crate) fn respond(&mut self, id: RunId, step: u64, response: Response) {
        let Some(driver) = self.runs.get_mut(&id).filter(|it| it.step == step) else { return };
        if driver.run.goals().all(|goal| self.requests[goal as usize].has_left) {
            driver.run.note_clients_gone();
        }
        match response {
            Response::Index(Ok(index)) => self.space.applied = self.space.applied.max(index),
            Response::Ready { new_bytes: Some(_), .. } => {
                driver.engine = Some(Engine::new(driver.program));
            }
            _ => {}
        }
        driver.run.handle(response);
        (driver.step, driver.called) = (step + 1, None);
        let next = driver.run.step();
        if matches!(next, Step::End) {
            let driver = self.runs.remove(&id).unwrap();
            assert!(driver.is_released, "a run has ended with its engine");
            return self.input(Input::Ended(driver.run, self.conditions));
        }
        if !self.interrupt(id)
            && let Some((delay, response)) = self.perform(id, next)
        {
            self.after(delay, Event::Respond(id, step + 1, Box::new(response)));
        }
    }

    /// Returns the response to a step and the time until then, unless an event will bring it.
    fn perform(&mut self, id: RunId, step: Step) -> Option<(u64, Response)> {
        let (link, jitter) = (self.link, self.rng.below(200));
        Some(match step {
            Step::Find(numbers) => {
                let told = |(index, value)| SideEvent::committed_before(index, Some(answer(value)));
                let found =
                    numbers.iter().map(|once| self.space.outcome((*once)?.seq as usize).map(told));
                (jitter, Response::Found(found.collect()))
            }
            Step::ReadIndex if self.happens(self.faults.space) => {
                (link, Response::Index(Err(error(Code::NoQuorum, ""))))
            }
            Step::ReadIndex => (link, Response::Index(Ok(self.space.index))),
            Step::Prepare => self.prepare(id),
            Step::Send(frame) => {
                let engine = self.runs.get_mut(&id)?.engine.as_mut().unwrap();
                engine.receive(frame, &self.jobs, &self.space);
                (0, Response::Done)
            }
            Step::Receive => {
                let (time, frame) =
                    self.driver(id).engine.as_mut().unwrap().frames.pop_front().unwrap();
                let losses = [Loss::Dead, Loss::Behind, Loss::Damaged];
                match frame {
                    None => (time, Response::Lost(Loss::Dead, String::new())),
                    _ if self.happens(self.faults.engines) => {
                        (time / 2, Response::Lost(losses[jitter as usize % 3], String::new()))
                    }
                    Some(frame) => (time, Response::Frame(frame)),
                }
            }
            Step::Serve(frame) => return self.serve(id, &frame),
            Step::Queue(_) if self.happens(self.faults.space) => {
                (jitter * 5_000, Response::Stale(Outcome::Reserved { keys: Vec::new() }))
            }
            Step::Glance(_) if self.happens(self.faults.space) => (0, Response::Reserved),
            Step::Queue(draft) | Step::Glance(draft) => (0, Response::Turn(draft)),
            Step::Commit(proposal) => return self.commit(id, proposal),
            Step::Reserve(..) => {
                (link + jitter, Response::Stale(Outcome::Reserved { keys: Vec::new() }))
            }
            Step::Reply(_, reply) => {
                let outcome = match reply {
                    Reply::Outcome(outcome) => outcome,
                    Reply::Held => Outcome::Committed { index: 0 },
                    _ => Outcome::Refused { error: Vec::new() },
                };
                let engine = self.runs.get_mut(&id)?.engine.as_mut().unwrap();
                engine.outcome(&outcome, &self.jobs, &self.space);
                (0, Response::Done)
            }
            Step::Perform(effects) => {
                for effect in effects {
                    let Effect::Send { agent, .. } = effect else { panic!("{effect:?}") };
                    let job = agent.parse().unwrap();
                    assert!(
                        self.space.done.contains_key(&job),
                        "job {job} sends before its commit"
                    );
                    assert!(self.sent.insert(job), "job {job} sends twice");
                }
                (0, Response::Done)
            }
            Step::Tell(goal, event) => {
                self.tell(goal, event);
                (0, Response::Done)
            }
            Step::Pause { .. } => {
                let first = self.driver(id).first;
                (jitter, Response::Resumed(!self.requests[first as usize].has_left))
            }
            Step::Report(progress) => {
                self.report(id, progress);
                (0, Response::Done)
            }
            step @ (Step::TellProblems(..) | Step::TellReads(..) | Step::End) => panic!("{step:?}"),
        })
    }

    fn prepare(&mut self, id: RunId) -> (u64, Response) {
        let (program, applied) = (self.program_here, self.space.applied);
        let (fails, has_modules) = (self.happens(self.faults.engines), self.has_modules);
        let driver = self.driver(id);
        driver.program = program;
        driver.engine.take_if(|it| it.program != program);
        match driver.engine {
            Some(_) => (0, Response::Ready { applied, has_modules, new_bytes: None }),
            None if fails => (START_TIME, Response::NoEngine(error(Code::Program, ""))),
            None => (START_TIME, Response::Ready { applied, has_modules, new_bytes: Some(BYTES) }),
        }
    }

    fn serve(&mut self, id: RunId, frame: &FromEngine) -> Option<(u64, Response)> {
        let Driver { first, step, .. } = *self.driver(id);
        if matches!(frame, FromEngine::CallMore { .. }) {
            self.driver(id).called = Some(self.call(first, (id, step)));
            return None;
        }
        let request = &mut self.requests[first as usize];
        request.posts += 1;
        // A transaction expects to run again after a conflict.
        let is_query = matches!(self.jobs[request.job].work, Work::Get(_) | Work::Count(_));
        assert!(request.posts == 1 || !is_query, "{request:?} has called another system twice");
        Some((20_000, Response::Served { is_outside: false }))
    }

    fn commit(
        &mut self,
        id: RunId,
        Proposal { draft, goals, answers }: Proposal,
    ) -> Option<(u64, Response)> {
        assert_eq!(goals.len(), answers.len());
        let jobs = goals.iter().map(|goal| self.requests[*goal as usize].job);
        let numbers = jobs.filter(|job| self.jobs[*job].is_numbered).collect();
        let Driver { program, step, .. } = *self.driver(id);
        let (command, link) = (Command { draft, numbers, program }, self.link);
        if !self.happens(self.faults.space) {
            self.after(link / 2, Event::Log(command, Some((id, step))));
            return None;
        }
        let verdict = match self.rng.below(5) {
            0 => Verdict::Refused(error(Code::Refused, "")),
            1 => Verdict::NotProposed(error(Code::NoQuorum, "")),
            2 => Verdict::NotProposed(error(Code::Busy, "")),
            fate => {
                if fate == 3 {
                    let delay = self.rng.below(4 * link);
                    self.after(delay, Event::Log(command, None));
                }
                Verdict::Unknown(ErrorBody {
                    id: Some("1-1".to_owned()),
                    ..error(Code::Unknown, "")
                })
            }
        };
        Some((2 * link, Response::Verdict(verdict)))
    }

    fn report(&mut self, id: RunId, mut progress: Progress) {
        let driver = self.runs.get_mut(&id).unwrap();
        let agent = driver.run.agent;
        if let Progress::Released { is_kept, .. } = &mut progress {
            assert!(!std::mem::replace(&mut driver.is_released, true));
            let engine = driver.engine.take().filter(|_| *is_kept);
            assert!(engine.as_ref().is_none_or(Engine::is_idle), "an engine is kept in mid-goal");
            *is_kept = engine.is_some();
            self.idle.extend(engine.map(|engine| (driver.run.engine, (agent, engine))));
        }
        self.input(Input::Progress(agent, id, progress));
    }
}

impl Driver {
    pub(crate) fn is_at(&self, step: u64) -> bool {
        self.step == step
    }
}
