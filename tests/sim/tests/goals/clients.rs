//! The clients, and the oracle for what they are told.

use crate::goals::engine::{Habit, Job, Work};
use crate::goals::space::JobId;
use crate::goals::world::{Event, World};
use synod_agent_core::goals::{Goal, GoalContext, GoalId, Input, RunId, Share, SideEvent};
use synod_api::{Code, Once};
use synod_core::time::Time;
use synod_engine_api::frame::GoalKind;

/// How often a client sends a job.
const MAX_SENDS: u32 = 4;

/// One sending of a job.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) job: JobId,
    pub(crate) depth: u32,
    /// The run that has called it, and the step that waits.
    pub(crate) caller: Option<(RunId, u64)>,
    sends: u32,
    sent_at: Time,
    /// What had been acknowledged anywhere by then.
    floor: u64,
    values: Vec<u64>,
    pub(crate) posts: u32,
    pub(crate) has_left: bool,
    /// How long it has taken, in microseconds, and its error.
    pub(crate) end: Option<(u64, Option<Code>)>,
    pub(crate) is_closed: bool,
}

impl World {
    /// Has a client send a new job after so many microseconds.
    pub(crate) fn plan(&mut self, delay: u64, job: Job) {
        self.jobs.push(job);
        self.after(delay, Event::Send(self.jobs.len() - 1, 1));
    }

    pub(crate) fn send(&mut self, id: JobId, sends: u32) {
        let goal = self.submit(id, sends, 0, None);
        let job = self.jobs[id];
        if self.happens(self.faults.leaves) {
            let delay = self.rng.below(30_000);
            self.after(delay, Event::Leave(goal));
        }
        // Its client has lost its patience, and asks again while the first request goes on.
        if job.is_numbered && sends < MAX_SENDS && self.happens(self.faults.copies) {
            let delay = self.rng.below(3_000);
            self.after(delay, Event::Send(id, sends + 1));
        }
    }

    /// A run calls the next agent.
    pub(crate) fn call(&mut self, from: GoalId, caller: (RunId, u64)) -> GoalId {
        let Request { job, depth, .. } = self.requests[from as usize];
        let Job { agent, user, habit: Habit::Calls(more), .. } = self.jobs[job] else {
            panic!("no call")
        };
        let habit = if more > 1 { Habit::Calls(more - 1) } else { Habit::Slow(60_000) };
        let agent = (agent + 1) % self.agents;
        self.jobs.push(Job { agent, user, work: Work::Get(0), habit, is_numbered: false });
        self.submit(self.jobs.len() - 1, MAX_SENDS, depth + 1, Some(caller))
    }

    fn submit(
        &mut self,
        id: JobId,
        sends: u32,
        depth: u32,
        caller: Option<(RunId, u64)>,
    ) -> GoalId {
        let (job, floor) = (self.jobs[id], self.space.acknowledged);
        let is_query = matches!(job.work, Work::Get(_) | Work::Count(_));
        // A query names an index, for which its node waits. A transaction is fresh by itself.
        let at_least = if is_query { floor } else { 0 };
        self.space.applied = self.space.applied.max(at_least);
        let once = Once { session: 1, seq: id as u64, acked: 0, proof: None };
        let share = Share::named(&job.user.to_string());
        let context =
            GoalContext { share, at_least, depth, ..GoalContext::of(None, self.rights_of(&job)) };
        let goal = Goal {
            kind: if is_query { GoalKind::Query } else { GoalKind::Transact },
            text: job.text(id),
            chunk: 0,
            limit: None,
            once: job.is_numbered.then_some(once),
            label: job.is_numbered.then(String::new),
            key: None,
            is_stepped: false,
            needs_own_engine: false,
            context,
        };
        let number = self.requests.len() as GoalId;
        self.requests.push(Request {
            job: id,
            depth,
            caller,
            sends,
            sent_at: self.now,
            floor,
            values: Vec::new(),
            posts: 0,
            has_left: false,
            end: None,
            is_closed: false,
        });
        self.input(Input::Submit(number, job.agent, Box::new(goal), self.conditions));
        number
    }

    pub(crate) fn rights_of(&self, job: &Job) -> u64 {
        job.user % self.kinds_of_rights
    }

    pub(crate) fn leave(&mut self, goal: GoalId) {
        let request = &mut self.requests[goal as usize];
        if request.end.is_some() || std::mem::replace(&mut request.has_left, true) {
            return;
        }
        let (job, sends) = (request.job, request.sends);
        self.input(Input::Left(goal));
        if self.jobs[job].is_numbered && sends < MAX_SENDS {
            self.after(1_000, Event::Send(job, sends + 1));
        }
    }

    /// Checks what a client is told.
    pub(crate) fn tell(&mut self, goal: GoalId, event: SideEvent) {
        let request = &mut self.requests[goal as usize];
        assert!(request.end.is_none(), "{request:?} is told {event:?} after its end");
        let (answers, end) = match event {
            SideEvent::Answers(answers) => (answers, None),
            SideEvent::End { answers, index, .. } => (answers, Some(Ok(index))),
            SideEvent::Threw { .. } => (Vec::new(), Some(Err(Code::Threw))),
            SideEvent::Failed(why) => (Vec::new(), Some(Err(why.code))),
            SideEvent::Output(_) | SideEvent::More => return,
        };
        request.values.extend(answers.iter().map(|it| it.text.parse::<u64>().unwrap()));
        let (id, job) = (request.job, self.jobs[request.job]);
        if matches!(job.work, Work::Count(_)) {
            assert!(
                request.values.iter().copied().eq(0..request.values.len() as u64),
                "{request:?}"
            );
        }
        let Some(end) = end else { return };
        request.end = Some((self.now.since(request.sent_at).as_micros() as u64, end.clone().err()));
        let (sends, caller, has_left) = (request.sends, request.caller, request.has_left);
        match end {
            Ok(index) => {
                self.check_answer(goal, index);
                self.space.acknowledged = self.space.acknowledged.max(index);
            }
            // After any error but `unknown`, a transaction has not happened and may be sent again without a number.
            Err(code) if sends < MAX_SENDS && !has_left && self.faults.resends => {
                if job.is_numbered || code != Code::Unknown {
                    self.after(5_000, Event::Send(id, sends + 1));
                }
            }
            Err(_) => {}
        }
        if let Some((run, step)) = caller {
            self.after(0, Event::Answered(run, step));
        }
    }

    fn check_answer(&self, goal: GoalId, index: u64) {
        let request = &self.requests[goal as usize];
        match self.jobs[request.job].work {
            Work::Add(_) => {
                let told = request.values.first().map(|value| (index, *value));
                let done = self.space.done.get(&request.job).copied();
                assert!(done.is_some() && told == done, "{request:?} at {index}, but {done:?}");
            }
            Work::Peek(key) | Work::Get(key) => {
                let possible =
                    self.space.value(key, request.floor)..=self.space.value(key, u64::MAX);
                let is_fresh = matches!(request.values[..], [value] if possible.contains(&value));
                assert!(is_fresh, "{request:?} is not in {possible:?}");
            }
            Work::Count(count) => assert_eq!(request.values.len() as u64, count, "{request:?}"),
        }
    }

    /// Checks what must hold when all is over.
    pub(crate) fn check_requests(&self) {
        let mut may_have_happened = vec![false; self.jobs.len()];
        for request in &self.requests {
            assert!(request.is_closed, "{request:?} has not ended");
            assert!(request.end.is_some() || request.has_left, "{request:?} was told nothing");
            may_have_happened[request.job] |=
                !matches!(&request.end, Some((_, Some(code))) if *code != Code::Unknown);
        }
        for job in self.space.done.keys() {
            assert!(
                may_have_happened[*job],
                "job {job} is committed, and its client was told that it failed"
            );
        }
    }
}
