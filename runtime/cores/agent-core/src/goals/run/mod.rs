//! One exchange of some goals with one engine, from the look at their numbers to the last word to their clients.

mod commit;
mod ending;
mod frames;
mod step;

pub use frames::halted;
pub use step::{Interruption, Loss, Progress, Proposal, Reply, Response, Step, Verdict};

use super::goal::{Goal, GoalId, Hold, Member, Setback, SideEvent};
use super::state::{AgentId, EngineId, RunId};
use std::collections::VecDeque;
use synod_api::ErrorBody;
use synod_core::transaction::Draft;
use synod_engine_api::frame::{self, Answer, Effect, FromEngine, GoalKind, ToEngine};

/// The number of a goal in its engine's frames.
const ID: u64 = 1;
/// How long an engine gives a member of a group, in milliseconds.
const SLICE_MS: u32 = 20;
/// The first chunk of answers that a program takes. Each chunk has twice as many as the one before.
const FIRST_CALL_CHUNK: u32 = 16;
const MAX_CHUNK: u32 = 1024;

/// Goals that one engine solves together. There is at least one at first.
#[derive(Debug)]
pub struct Run<R> {
    /// The agent whose program solves them.
    pub agent: AgentId,
    /// Its number.
    pub id: RunId,
    /// The engine. The driver has it if an earlier run has left it.
    pub engine: EngineId,
    seats: Vec<Seat<R>>,
    /// Members that had ended before the run.
    answered: Vec<Member<R>>,
    is_sliced: bool,
    acts_itself: bool,
    hold: Hold,
    steps: VecDeque<Step>,
    /// What the last step waits for.
    wait: Wait,
    stage: Stage,
    stream: Stream,
    /// The last proposal of the engine.
    pending: Pending,
    /// In a held run: its draft, and all its effects.
    held_draft: Option<Draft>,
    held_effects: Vec<Effect>,
    fate: Fate,
    is_client_gone: bool,
    is_outside: bool,
    is_reusable: bool,
    is_plain: bool,
    /// Whether another engine may solve the goal from the start: it has neither answered nor written.
    is_repeatable: bool,
    /// Whether it has called or sent something, and is no transaction, which would expect to run again.
    has_acted: bool,
}

/// A member, and what has come of it.
#[derive(Debug)]
struct Seat<R> {
    member: Member<R>,
    /// What its client is told when the run has ended.
    told: Vec<Step>,
    setback: Option<Setback>,
    /// Whether the last proposal has its writes.
    is_proposed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The engine has not got the goals yet.
    Beginning,
    Solving,
    /// The engine is given back.
    Ending,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    /// The engine or a client.
    Engine,
    /// A reservation.
    Turn,
    /// What must not be left half done.
    Outcome,
}

/// The answers of a goal that has its engine to itself.
#[derive(Debug, Default)]
struct Stream {
    chunk: u32,
    answered: u64,
    /// So many of the answers are known to have been used by the calling program.
    used: u64,
    /// Whether finding the next answer has changed something.
    has_acted: bool,
    /// The frame that waits until the answers so far are used.
    deferred: Option<FromEngine>,
}

#[derive(Debug, Default)]
struct Pending {
    number: u64,
    /// In their order in the proposal.
    goals: Vec<GoalId>,
    answers: Vec<Option<Answer>>,
    effects: Vec<Effect>,
}

/// What has become of the run's proposals.
#[derive(Debug, Default)]
struct Fate {
    /// The index at which its transactions were committed.
    committed: Option<u64>,
    /// Whether anything was, also a write of a query.
    has_written: bool,
    /// The index at which another run was committed under the same number.
    earlier: Option<u64>,
    /// Why the space has refused its transactions, or has not taken or not confirmed them.
    failure: Option<ErrorBody>,
    /// The error for a write whose outcome is unknown.
    unknown: Option<ErrorBody>,
}

impl<R> Run<R> {
    pub(super) fn new(
        (agent, id, engine): (AgentId, RunId, EngineId),
        members: Vec<Member<R>>,
        is_sliced: bool,
        acts_itself: bool,
    ) -> Self {
        let hold = members.first().map_or(Hold::No, |it| it.hold);
        let is_repeatable =
            !members.iter().any(|it| matches!(it.goal.kind, GoalKind::Trace { .. }));
        let seat = |member| Seat { member, told: Vec::new(), setback: None, is_proposed: false };
        let mut run = Self {
            agent,
            id,
            engine,
            seats: members.into_iter().map(seat).collect(),
            answered: Vec::new(),
            is_sliced,
            acts_itself,
            hold,
            steps: VecDeque::new(),
            wait: Wait::Engine,
            stage: Stage::Beginning,
            stream: Stream::default(),
            pending: Pending::default(),
            held_draft: None,
            held_effects: Vec::new(),
            fate: Fate::default(),
            is_client_gone: false,
            is_outside: false,
            is_reusable: true,
            is_plain: true,
            is_repeatable,
            has_acted: false,
        };
        // A transaction that was sent before must not run again, since it would read what it has written itself.
        let numbers: Vec<_> = run.seats.iter().map(|it| it.member.goal.once).collect();
        match numbers.iter().any(Option::is_some) {
            true => run.steps.push_back(Step::Find(numbers)),
            false => run.found_before(Vec::new()),
        }
        run
    }

    /// Its goals.
    pub fn goals(&self) -> impl Iterator<Item = GoalId> {
        self.seats.iter().map(|it| it.member.id)
    }

    /// Whether the engine gives up members that take long. Otherwise the run has one goal, which may keep the engine.
    pub fn is_sliced(&self) -> bool {
        self.is_sliced
    }

    /// Returns what is to be done next.
    pub fn step(&mut self) -> Step {
        let step = self.steps.pop_front().unwrap_or(match self.stage {
            Stage::Beginning | Stage::Solving => Step::Receive,
            Stage::Ending => Step::End,
        });
        self.wait = match step {
            Step::Queue(_) | Step::Reserve(..) => Wait::Turn,
            Step::Commit(_) | Step::Perform(_) | Step::Report(_) => Wait::Outcome,
            _ => Wait::Engine,
        };
        step
    }

    /// Whether the present step may be broken off.
    pub fn yields_to(&self, why: Interruption) -> bool {
        if self.stage == Stage::Ending || self.wait == Wait::Outcome {
            return false;
        }
        match why {
            Interruption::Stalled => {
                let mut shares = self.seats.iter().map(|it| &it.member.goal.context.share);
                self.wait == Wait::Turn && shares.next().is_some_and(|a| shares.any(|b| a != b))
            }
            // The client may send it again, and the other system would be called a second time.
            Interruption::Abandoned => !self.is_outside,
            // After its commit, a transaction only has to tell its answer.
            Interruption::Memory { .. } => self.fate.committed.is_none(),
        }
    }

    /// Notes that all its clients are gone.
    pub fn note_clients_gone(&mut self) {
        self.is_client_gone = true;
    }

    /// Takes what has come of the last step.
    pub fn handle(&mut self, response: Response) {
        match response {
            Response::Done => {}
            Response::Found(found) if self.stage == Stage::Beginning => self.found_before(found),
            Response::Found(found) => self.tell_all(found),
            Response::Index(Ok(index)) => self.got_index(index),
            Response::Index(Err(why)) | Response::NoEngine(why) => {
                self.is_reusable = self.stage == Stage::Beginning;
                self.fail_all(&why);
            }
            Response::Ready { applied, has_modules, new_bytes } => {
                self.send_goals(applied, has_modules, new_bytes);
            }
            Response::Frame(frame) => self.frame(frame),
            Response::Served { is_outside } => self.is_outside = is_outside,
            Response::Turn(draft) => self.commit(draft),
            Response::Stale(outcome) => self.reply(Reply::Outcome(outcome)),
            Response::Reserved => self.set_back_held(Setback::Unheld),
            Response::Verdict(verdict) if self.stage == Stage::Ending => self.held_verdict(verdict),
            Response::Verdict(verdict) => self.verdict(verdict),
            Response::Resumed(is_wanted) => self.resumed(is_wanted),
            Response::Lost(loss, text) => self.lost(loss, &text),
            Response::Interrupted(why) => self.interrupted(why),
        }
    }

    /// Returns each member, and why it has to be tried again.
    pub(super) fn into_members(self) -> Vec<(Member<R>, Option<Setback>)> {
        let seated = self.seats.into_iter().map(|it| (it.member, it.setback));
        seated.chain(self.answered.into_iter().map(|it| (it, None))).collect()
    }

    /// The first goal. The others are of its sort.
    fn first(&self) -> Option<&Goal<R>> {
        self.seats.first().map(|it| &it.member.goal)
    }

    fn is_transaction(&self) -> bool {
        self.first().is_some_and(Goal::is_transaction)
    }

    fn found_before(&mut self, found: Vec<Option<SideEvent>>) {
        let mut found = found.into_iter();
        for seat in std::mem::take(&mut self.seats) {
            match found.next().flatten() {
                Some(event) => {
                    self.steps.push_back(Step::Tell(seat.member.id, event));
                    self.answered.push(seat.member);
                }
                None => self.seats.push(seat),
            }
        }
        if self.seats.is_empty() {
            self.end();
        } else if self.is_transaction() && self.hold == Hold::No {
            self.steps.push_back(Step::ReadIndex);
        } else {
            self.steps.push_back(Step::Prepare);
        }
    }

    fn got_index(&mut self, index: u64) {
        if self.stage == Stage::Solving {
            let answer = synod_term::Term::integer(index).encode().ok();
            return self.steps.push_back(Step::Send(ToEngine::Reply { answer, error: None }));
        }
        for context in self.seats.iter_mut().map(|it| &mut it.member.goal.context) {
            context.at_least = context.at_least.max(index);
        }
        match self.stage {
            Stage::Ending => self.set_back_held(Setback::Unproven),
            _ => self.steps.push_back(Step::Prepare),
        }
    }

    fn send_goals(&mut self, applied: u64, has_modules: bool, new_bytes: Option<u64>) {
        // No commit notices a module that was published anew.
        if has_modules && self.hold == Hold::Unproven {
            return self.end();
        }
        self.stage = Stage::Solving;
        self.steps.push_back(Step::Report(Progress::Ready { new_bytes }));
        let member = |Seat { member: Member { goal, .. }, .. }: &Seat<R>| {
            let (context, chunk) = (&goal.context, first_chunk(goal, self.is_sliced));
            let known = context.at_least.max(applied);
            let context = frame::GoalContext {
                caller: context.caller.clone(),
                at_least: goal.context.as_of.unwrap_or(known),
                is_read_only: context.only_reads(),
                tells_reads: context.tells_reads,
                unpaged: unpaged(goal),
                secrets: context.secrets.clone(),
                known: context.known.as_deref().cloned().map(Box::new),
            };
            let (kind, chunk) = (goal.kind.clone(), within_limit(goal, chunk, 0));
            frame::Member { id: ID, goal: goal.text.clone(), kind, chunk, context }
        };
        let members = self.seats.iter().map(member).collect();
        self.stream.chunk = self.first().map_or(1, |goal| first_chunk(goal, false));
        let slice_ms = if self.is_sliced { SLICE_MS } else { 0 };
        let group = ToEngine::Group { members, is_fresh: self.is_transaction(), slice_ms };
        self.steps.push_back(Step::Send(group));
    }

    /// Carries out effects, of which output is for the client. The members of a group have theirs in their results.
    fn perform(&mut self, mut effects: Vec<Effect>) {
        let printed: Vec<_> =
            effects.extract_if(.., |it| matches!(it, Effect::Output { .. })).collect();
        if !effects.is_empty() {
            self.steps.push_back(Step::Perform(effects));
        }
        let Some(seat) = self.seats.first().filter(|_| !self.is_sliced) else { return };
        for effect in printed {
            if let Effect::Output { bytes } = effect {
                self.steps.push_back(Step::Tell(seat.member.id, SideEvent::Output(bytes)));
            }
        }
    }
}

fn first_chunk<R>(goal: &Goal<R>, is_sliced: bool) -> u32 {
    match goal.chunk {
        0 if matches!(goal.kind, GoalKind::Call) => FIRST_CALL_CHUNK,
        0 if is_sliced => MAX_CHUNK,
        0 => 1,
        chunk => chunk,
    }
}

/// Another agent may want no further answer, whatever its chunk is.
fn unpaged<R>(goal: &Goal<R>) -> u64 {
    let takes_all = goal.chunk == 0 && !matches!(goal.kind, GoalKind::Call);
    if takes_all { goal.limit.unwrap_or(u64::MAX) } else { 0 }
}

/// No answer is computed in vain, since that may write.
fn within_limit<R>(goal: &Goal<R>, chunk: u32, answered: u64) -> u32 {
    let left = goal.limit.map(|limit| limit.saturating_sub(answered));
    left.map_or(chunk, |left| u32::try_from(left).unwrap_or(chunk).clamp(1, chunk))
}
