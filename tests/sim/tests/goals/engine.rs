//! A model of an engine, which speaks the real frames.

use crate::goals::space::{JobId, Space, increment};
use std::collections::{BTreeMap, VecDeque};
use synod_core::command::Draft;
use synod_engine_api::frame::{
    Answer, Effect, End, FromEngine, GoalText, Member, MemberResult, Outcome, Run, ToEngine,
};
use synod_term::cbor::Writer;

/// The size of a new engine.
pub(crate) const BYTES: u64 = 20 << 20;
/// What a goal takes at least, in microseconds.
const GOAL_TIME: u64 = 50;

/// What a goal does with the facts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// A transaction that increments a key, answers its value, and sends a message.
    Add(u64),
    /// A transaction that only reads.
    Peek(u64),
    /// A query for a value.
    Get(u64),
    /// A query whose answers are the numbers below this.
    Count(u64),
}

/// What it does before that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Habit {
    Plain,
    /// It computes for so many microseconds.
    Slow(u64),
    /// It sleeps, and cannot be interrupted.
    Asleep(u64),
    /// It calls the next agent, in a chain of so many calls.
    Calls(u32),
    /// It calls another system.
    Posts,
    /// It takes so many more bytes, and a while.
    Grows(u64),
    Crashes,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Job {
    pub(crate) agent: u64,
    pub(crate) user: u64,
    pub(crate) work: Work,
    pub(crate) habit: Habit,
    pub(crate) is_numbered: bool,
}

impl Job {
    pub(crate) fn text(&self, id: JobId) -> GoalText {
        let name = format!("{:?}", self.habit);
        GoalText::Text { text: format!("{}({id})", name.split('(').next().unwrap()) }
    }
}

fn job_of(member: &Member) -> JobId {
    let GoalText::Text { text } = &member.goal else { panic!("{member:?}") };
    text.split(['(', ')']).nth(1).unwrap().parse().unwrap()
}

pub(crate) fn answer(value: u64) -> Answer {
    Answer { text: value.to_string(), bindings: Vec::new(), residuals: Vec::new(), term: None }
}

#[derive(Debug, Default)]
pub(crate) struct Engine {
    pub(crate) program: u64,
    pub(crate) bytes: u64,
    pub(crate) version: u64,
    members: Vec<Member>,
    /// In microseconds.
    slice: u64,
    /// Its next frames, each with the time that it takes. `None` is its death.
    pub(crate) frames: VecDeque<(u64, Option<FromEngine>)>,
    /// The results that wait for the outcome of a proposal.
    proposed: Option<Vec<MemberResult>>,
    conflicts: u32,
    /// The next answer of a stream that waits.
    paused: Option<u64>,
}

impl Engine {
    pub(crate) fn new(program: u64) -> Self {
        Self { program, bytes: BYTES, ..Self::default() }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.frames.is_empty() && self.proposed.is_none() && self.paused.is_none()
    }

    pub(crate) fn receive(&mut self, frame: ToEngine, jobs: &[Job], space: &Space) {
        match frame {
            ToEngine::Group { members, slice_ms, .. } => {
                assert!(self.is_idle(), "an engine got goals while it had others");
                assert!(members.len() == 1 || slice_ms > 0);
                let at_least = members.iter().map(|it| it.context.at_least).max().unwrap();
                assert!(at_least <= space.applied, "the engine would wait for ever");
                (self.members, self.slice) = (members, u64::from(slice_ms) * 1000);
                (self.version, self.conflicts) = (self.version.max(at_least), 0);
                self.run(jobs, space);
            }
            ToEngine::More { chunk, .. } => {
                let from = self.paused.take().unwrap();
                self.stream(from, chunk, jobs, 0);
            }
            ToEngine::Stop { .. } => drop(self.paused.take().unwrap()),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn outcome(&mut self, outcome: &Outcome, jobs: &[Job], space: &Space) {
        let mut results = self.proposed.take().unwrap();
        self.version = space.applied;
        let is_conflict = matches!(outcome, Outcome::Conflict { .. } | Outcome::Reserved { .. });
        self.conflicts += u32::from(is_conflict);
        if is_conflict && self.conflicts < 8 {
            return self.run(jobs, space);
        }
        for result in results.iter_mut().filter(|it| matches!(it, MemberResult::Ended { .. })) {
            match outcome {
                Outcome::Committed { .. } => {}
                Outcome::Unknown { .. } => *result = threw(),
                _ => *result = if self.slice > 0 { MemberResult::Alone } else { threw() },
            }
        }
        self.reply(results, GOAL_TIME);
    }

    /// Runs all members once.
    fn run(&mut self, jobs: &[Job], space: &Space) {
        let (mut time, mut results, mut done) = (0, Vec::new(), Vec::new());
        let mut draft = Draft { version: self.version, reads: Vec::new(), ops: Vec::new() };
        let (mut added, mut effects, mut answers) = (BTreeMap::new(), Vec::new(), Vec::new());
        for (n, member) in (0..).zip(self.members.clone()) {
            let (id, is_shared) = (job_of(&member), self.slice > 0);
            let Job { work, habit, .. } = jobs[id];
            if is_shared && time >= self.slice {
                results.push(MemberResult::Later);
                continue;
            }
            time += GOAL_TIME;
            match habit {
                Habit::Plain => {}
                Habit::Crashes => return self.frames.push_back((time, None)),
                Habit::Asleep(_) if is_shared => {
                    let frame = FromEngine::Abandoned { member: n };
                    return self.frames.extend([(time + 10 * self.slice, Some(frame)), (0, None)]);
                }
                _ if is_shared => {
                    time += if matches!(habit, Habit::Calls(_) | Habit::Posts) {
                        0
                    } else {
                        self.slice
                    };
                    results.push(MemberResult::Alone);
                    continue;
                }
                Habit::Slow(micros) | Habit::Asleep(micros) => time += micros,
                Habit::Grows(bytes) => (self.bytes, time) = (BYTES + bytes, time + 400_000),
                Habit::Calls(_) => {
                    self.frames.push_back((GOAL_TIME, Some(FromEngine::CallMore { call: 1 })))
                }
                Habit::Posts => {
                    let post =
                        FromEngine::Http { url: Vec::new(), options: Vec::new(), max_micros: None };
                    self.frames.push_back((GOAL_TIME, Some(post)));
                }
            }
            let values = match work {
                Work::Count(_) if !is_shared => return self.stream(0, member.chunk, jobs, time),
                Work::Count(count) => 0..count.min(member.chunk.into()),
                Work::Add(key) | Work::Peek(key) | Work::Get(key) => {
                    let own = added.entry(key).or_insert(0);
                    *own += u64::from(work == Work::Add(key));
                    let value = space.value(key, self.version) + *own;
                    draft.reads.push(key);
                    if work == Work::Add(key) {
                        draft.ops.push(increment(id, key));
                        done.push(n);
                        answers.push(Some(answer(value)));
                        effects.push(Effect::Send { agent: id.to_string(), term: Vec::new() });
                    }
                    value..value + 1
                }
            };
            let is_cut = matches!(work, Work::Count(count) if values.end < count);
            results.push(ended(
                values.map(answer).collect(),
                if is_cut { End::More } else { End::Done },
            ));
        }
        if done.is_empty() {
            return self.reply(results, time);
        }
        draft.reads.sort_unstable();
        draft.reads.dedup();
        let mut w = Writer::new();
        draft.write(&mut w);
        let run = if self.slice > 0 { Run::Group { done } } else { Run::Transaction };
        let frame = FromEngine::Propose { proposal: 1, run, draft: w.into_vec(), effects, answers };
        self.frames.push_back((time, Some(frame)));
        self.proposed = Some(results);
    }

    fn reply(&mut self, mut results: Vec<MemberResult>, time: u64) {
        let at = self.version;
        let frame = match results.pop_if(|_| self.slice == 0) {
            Some(MemberResult::Ended { answers, end, output, .. }) => {
                FromEngine::Answers { id: 1, answers, end, output, at }
            }
            _ => FromEngine::Group { results, at },
        };
        self.frames.push_back((time, Some(frame)));
    }

    fn stream(&mut self, from: u64, chunk: u32, jobs: &[Job], time: u64) {
        let Work::Count(count) = jobs[job_of(&self.members[0])].work else { panic!("no stream") };
        let to = count.min(from + u64::from(chunk));
        self.paused = (to < count).then_some(to);
        let end = if to < count { End::More } else { End::Done };
        self.reply(vec![ended((from..to).map(answer).collect(), end)], time + GOAL_TIME);
    }
}

fn ended(answers: Vec<Answer>, end: End) -> MemberResult {
    MemberResult::Ended {
        answers,
        end,
        output: Vec::new(),
        reads: Default::default(),
        has_asked_node: false,
    }
}

fn threw() -> MemberResult {
    ended(Vec::new(), End::Error { text: "error".to_owned(), term: None })
}
