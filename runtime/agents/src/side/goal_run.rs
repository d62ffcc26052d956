//! Runs one goal in a side engine.

use super::held::Held;
use super::kept::Senders;
use super::outcome::{committed_before, confirmed};
use super::{switch, unavailable};
use crate::context::{AgentHandle, Context};
use crate::draft::{Committed, commit_or_find};
use crate::engine::{Engine, EngineError};
use crate::errors::resource_error;
use crate::goal::activity::add_result;
use crate::goal::frames::{halted, past_error, problems, read_only_error, reply};
use crate::goal::{Goal, SideEvent, rebuild_calls};
use crate::{ask, effects};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use synod_api::{Code, ErrorBody, Once, Reason, error};
use synod_core::command::OnCommit;
use synod_core::transaction::Draft;
use synod_prolog::Death;
use synod_prolog::frame::{self, Answer, Ask, Effect, End, FromEngine, GoalKind, ToEngine};
use synod_space::{proposal_error, unknown_outcome};
use synod_term::Term;
use tokio::sync::{mpsc, watch};

/// The goal's number: an engine solves one at a time.
const ID: u64 = 1;
/// The first chunk of answers that a program takes. Each chunk has twice as many as the one before.
const FIRST_CALL_CHUNK: u32 = 16;
const MAX_CHUNK: u32 = 1024;

/// A goal that an engine solves.
pub(super) struct GoalRun<'a> {
    agent: &'a AgentHandle,
    context: &'a Arc<Context>,
    goal: &'a Goal,
    events: &'a mpsc::Sender<SideEvent>,
    /// Receives whether it is within a goal of `once_outside/2`.
    pub(super) calls_outside: Option<&'a watch::Sender<bool>>,
    /// What it has proposed and wants done, if that is left to the caller.
    pub(super) held: Option<Held>,
    /// How many subjects were forgotten before its run.
    destroyed: u64,
    /// Whether another engine may solve the goal from the start: it has neither answered nor written.
    is_repeatable: bool,
    /// Whether it has called or sent something, and is no transaction, which would expect to run again.
    has_acted: bool,
    /// The index at which its transaction was committed.
    committed: Option<u64>,
    /// The index at which another run of it was committed, under the same number.
    earlier: Option<u64>,
    /// Why the space has refused its transaction.
    refused: Option<ErrorBody>,
    /// The id of its transaction, if the outcome is unknown.
    unknown: Option<String>,
    /// What the client of a transaction is told, if the space has not taken or not confirmed it.
    failure: Option<ErrorBody>,
}

/// Whether a frame is to change something that is no fact.
fn reaches_outside(frame: &FromEngine) -> bool {
    match frame {
        FromEngine::Effects { effects, .. } => {
            let is_told = |of: &Effect| matches!(of, Effect::Output { .. } | Effect::Log { .. });
            !effects.iter().all(is_told)
        }
        FromEngine::UdpRequest { .. }
        | FromEngine::Http { .. }
        | FromEngine::Ask {
            ask: Ask::DoneOutside { .. } | Ask::Capability { file: Some(_), .. },
        } => true,
        _ => false,
    }
}

/// Whether a frame changes something, or lets another agent do so.
fn may_act(frame: &FromEngine) -> bool {
    use FromEngine::{Call, CallAll, CallMore, Propose};
    matches!(frame, Propose { .. } | Call { .. } | CallMore { .. } | CallAll { .. })
        || reaches_outside(frame)
}

impl<'a> GoalRun<'a> {
    pub(super) fn new(
        agent: &'a AgentHandle,
        context: &'a Arc<Context>,
        goal: &'a Goal,
        events: &'a mpsc::Sender<SideEvent>,
    ) -> Self {
        let is_repeatable = !matches!(goal.kind, GoalKind::Trace { .. });
        Self {
            agent,
            context,
            goal,
            events,
            calls_outside: None,
            held: None,
            destroyed: agent.space.subjects().destroyed(),
            is_repeatable,
            has_acted: false,
            committed: None,
            earlier: None,
            refused: None,
            unknown: None,
            failure: None,
        }
    }

    /// Whether a fresh engine may run the goal again after this error, without doing anything twice.
    pub(super) fn may_repeat(&self, e: &EngineError) -> bool {
        match e {
            EngineError::Behind => self.is_repeatable,
            EngineError::Damaged => self.is_repeatable && !self.has_acted,
            EngineError::Dead(_) | EngineError::Drained => false,
        }
    }

    /// Returns the error for a goal whose engine cannot go on.
    pub(super) fn error(&self, e: &EngineError) -> ErrorBody {
        let options = &self.agent.definition.options;
        let why = match e {
            EngineError::Dead(death @ Death::Time) => {
                let seconds = options.max_time_ms as f64 / 1000.0;
                format!("{death}: {seconds} s (--max-time of the agent){}", self.own_limit())
            }
            EngineError::Dead(death @ Death::Memory) => {
                let most = self.agent.definition.max_memory() >> 20;
                format!("{death}: {most} MiB (--max-memory of the agent){}", self.own_limit())
            }
            EngineError::Dead(death) => death.to_string(),
            EngineError::Drained => return self.stopped(),
            EngineError::Damaged => format!("{e}; the node has rebuilt the file"),
            EngineError::Behind => {
                "could not keep up with the changes in the space, or the program has changed"
                    .to_owned()
            }
        };
        let text = format!("the goal's engine {why}");
        // Waiting for the outcome may have taken its time.
        if let Some(id) = self.unknown.clone() {
            let text =
                format!("a write of the goal was not confirmed, and may yet be committed; {text}");
            return ErrorBody { id: Some(id), ..error(Code::Unknown, text) };
        }
        self.lost_answer(&text)
            .or_else(|| self.failure.clone())
            .unwrap_or_else(|| error(Code::Engine, text))
    }

    /// Returns the error for a goal that was about to call another system while its agent is being stopped.
    fn stopped(&self) -> ErrorBody {
        let name = &self.agent.definition.name;
        let text = format!("{name} is being stopped on this node, and calls no other system now");
        match self.goal.has_written.load(Relaxed) {
            true => error(Code::Engine, format!("{text}; the goal's earlier writes are committed")),
            false => error(Code::Stopping, format!("{text}: try again, or ask another member")),
        }
    }

    /// Notes that the goal would change something, and returns the error, if a rebuild has called it.
    fn refuse_rebuild(&self) -> Option<Term> {
        Some(self.goal.for_rebuild.as_ref()?.refuse(&self.agent.definition.name))
    }

    fn own_limit(&self) -> &'static str {
        if self.goal.caller.is_some() { ", or less by its exported/2" } else { "" }
    }

    /// Returns the error for a transaction that is committed, and so has not failed, but whose answer is lost.
    fn lost_answer(&self, why: &str) -> Option<ErrorBody> {
        let index = self.committed?;
        let text = format!("it is committed, at index {index}, and its answer is lost: {why}");
        let id = self.goal.once.map(|Once { session, seq, .. }| format!("{session}-{seq}"));
        Some(ErrorBody { id, ..error(Code::Unknown, text) })
    }

    /// The index at which its transaction was committed.
    pub(super) fn committed(&self) -> Option<u64> {
        self.committed
    }

    /// Returns why the space has refused its transaction, if it has.
    pub(super) fn take_refusal(&mut self) -> Option<ErrorBody> {
        self.refused.take()
    }

    /// Returns why the space has not taken or not confirmed its transaction.
    pub(super) fn failure(&self) -> Option<&ErrorBody> {
        self.failure.as_ref()
    }

    /// Other goals go on after a write, and may catch its error.
    fn note_failure(&mut self, why: ErrorBody) {
        self.failure = matches!(self.goal.kind, GoalKind::Transact).then_some(why);
    }

    /// Whether the outcome of its transaction is unknown.
    pub(super) fn is_unknown(&self) -> bool {
        self.unknown.is_some()
    }

    /// Solves the goal in an engine. Returns whether the engine can solve another one.
    pub(super) async fn solve(&mut self, engine: &mut Engine) -> Result<bool, EngineError> {
        let Goal { kind, text, chunk, limit, at_least, as_of, .. } = self.goal;
        let at_least = as_of.unwrap_or_else(|| (*at_least).max(self.agent.space.feed().applied()));
        engine.serve(self.goal);
        let grows = *chunk == 0;
        let first = if matches!(kind, GoalKind::Call) { FIRST_CALL_CHUNK } else { 1 };
        let mut chunk = if grows { first } else { *chunk };
        // No answer is computed in vain, since that may write.
        let within = |chunk: u32, answered: u64| match *limit {
            Some(limit) => {
                u32::try_from(limit.saturating_sub(answered)).unwrap_or(chunk).clamp(1, chunk)
            }
            None => chunk,
        };
        let caller = self.goal.caller.clone();
        let (kind, goal, size) = (kind.clone(), text.clone(), within(chunk, 0));
        let context = frame::GoalContext { caller, at_least, is_read_only: self.goal.is_read_only };
        let member = frame::Member { id: ID, goal, kind, chunk: size, context };
        engine.send(&ToEngine::alone(member)).await?;
        // `used` of the answers are known to have been used, and `has_acted` is about the next one.
        let (mut answered, mut used, mut has_acted) = (0, 0, false);
        let is_call = matches!(self.goal.kind, GoalKind::Call);
        let mut is_reusable = true;
        loop {
            let mut frame = engine.receive().await?;
            if let Some(held) = &mut self.held {
                frame = match held.filter(engine, frame).await? {
                    Some(frame) => frame,
                    None if held.is_unfit => return Ok(false),
                    None => continue,
                };
            }
            if self.goal.is_read_only && reaches_outside(&frame) {
                let text = match self.refuse_rebuild() {
                    Some(_) => rebuild_calls::WHY,
                    None => "the goal may only read, and would send something",
                };
                let why = error(Code::Refused, text).because(Some(Reason::WouldWrite));
                self.send(SideEvent::Failed(why)).await;
                return Ok(false);
            }
            self.has_acted |= may_act(&frame)
                && !matches!(frame, FromEngine::Propose { .. })
                && !matches!(self.goal.kind, GoalKind::Transact);
            if is_call && may_act(&frame) {
                if used < answered && !self.wait_until_used().await {
                    return Ok(false);
                }
                (used, has_acted) = (answered, true);
            }
            match frame {
                // The client is gone, and learns nothing of it.
                FromEngine::Propose { .. } if self.events.is_closed() => return Ok(false),
                FromEngine::Propose { proposal, draft, effects, answers, .. } => {
                    self.commit(engine, &Senders::of(self.goal), proposal, draft, effects, answers)
                        .await?;
                }
                // The engine's time may run out meanwhile, which would hide the reason.
                FromEngine::Ask { ask: Ask::ReadIndex }
                    if matches!(self.goal.kind, GoalKind::Transact) =>
                {
                    let Some(index) = self.agent.space.read_index().await else {
                        let why = unavailable::unread(self.context, &self.agent.space);
                        self.send(SideEvent::Failed(why)).await;
                        return Ok(false);
                    };
                    engine.send(&reply(Ok(Term::integer(index)))).await?;
                }
                FromEngine::Effects { effects, .. } => self.perform(effects).await,
                FromEngine::Answers { mut answers, end, output, at, .. } => {
                    if !output.is_empty() {
                        self.send(SideEvent::Output(output)).await;
                    }
                    let is_full = |answered: u64| limit.is_some_and(|limit| answered >= limit);
                    let left = limit.map_or(usize::MAX, |limit| {
                        usize::try_from(limit.saturating_sub(answered)).unwrap_or(usize::MAX)
                    });
                    let is_cut = answers.len() > left;
                    answers.truncate(left);
                    answered += answers.len() as u64;
                    self.is_repeatable &= answers.is_empty();
                    let (succeeded, index) = (answered > 0, self.committed.unwrap_or(at));
                    // These go with the last event, which then needs no waking of its own.
                    let is_last = match end {
                        End::More => is_full(answered),
                        End::Done | End::False => true,
                        _ => false,
                    };
                    if !is_last && !answers.is_empty() {
                        self.send(SideEvent::Answers(std::mem::take(&mut answers))).await;
                    }
                    let ended = |answers, more| SideEvent::End {
                        answers,
                        succeeded,
                        more,
                        index,
                        stale_ms: None,
                    };
                    let last = match end {
                        End::More if is_full(answered) => {
                            engine.send(&ToEngine::Stop { id: ID }).await?;
                            ended(answers, true)
                        }
                        End::More => {
                            // Here the engine can be stopped, and its time does not run.
                            let is_wanted = if std::mem::take(&mut has_acted) {
                                used = answered;
                                self.wait_until_used().await
                            } else {
                                self.pause().await
                            };
                            if !is_wanted {
                                engine.send(&ToEngine::Stop { id: ID }).await?;
                                return Ok(is_reusable);
                            }
                            if grows {
                                chunk = (2 * chunk).min(MAX_CHUNK);
                            }
                            let chunk = within(chunk, answered);
                            engine.send(&ToEngine::More { id: ID, chunk }).await?;
                            continue;
                        }
                        End::Running => continue,
                        End::Done | End::False => ended(answers, is_cut),
                        End::Syntax { problems: found } => {
                            let problems = problems(found);
                            let message = match problems.first() {
                                Some(p) => format!("{}:{}: {}", p.line, p.column, p.text),
                                None => "the goal cannot be read".to_owned(),
                            };
                            SideEvent::Failed(ErrorBody {
                                problems,
                                ..error(Code::Syntax, message)
                            })
                        }
                        End::Error { text, term } => {
                            let lost = self.lost_answer(&format!("the goal threw {text}"));
                            let refused = self.refused.take();
                            let failure = self.failure.take().or_else(|| {
                                unavailable::thrown(
                                    self.context,
                                    &self.agent.space,
                                    self.goal,
                                    term.as_ref()?,
                                )
                            });
                            match (self.earlier, lost.or(refused).or(failure)) {
                                (Some(index), _) => committed_before(index, None),
                                (None, Some(why)) => SideEvent::Failed(why),
                                (None, None) => SideEvent::Threw { text, term },
                            }
                        }
                        End::Halted { status } => {
                            self.send(SideEvent::Failed(halted(status))).await;
                            return Ok(false);
                        }
                    };
                    let last = match self.committed {
                        Some(_) => last,
                        None => confirmed(&self.agent.space, self.goal, last).await,
                    };
                    self.send(last).await;
                    return Ok(is_reusable);
                }
                FromEngine::Halted { status, .. } => {
                    self.send(SideEvent::Failed(halted(status))).await;
                    return Ok(false);
                }
                FromEngine::Reads { reads, .. } => {
                    if let Some(all) = &self.goal.reads {
                        drop(all.facts.set(reads));
                    }
                }
                FromEngine::Renew { .. } => is_reusable = false,
                frame => {
                    self.is_repeatable &= !matches!(frame, FromEngine::Http { .. });
                    if let Some(reads) = &self.goal.reads {
                        reads.has_asked_others.fetch_or(ask::is_for_others(&frame), Relaxed);
                    }
                    let name = &self.agent.definition.name;
                    ask::answer(self.context, &self.agent.space, name, engine, frame).await?;
                    if let Some(told) = self.calls_outside {
                        told.send_replace(!engine.outside.is_empty());
                    }
                }
            }
        }
    }

    /// Waits until the client asks for more answers, if it does that. Returns false if it is gone.
    async fn pause(&mut self) -> bool {
        if let Some(step) = &self.goal.step {
            self.send(SideEvent::More).await;
            tokio::select! {
                () = step.resumed() => {}
                () = self.events.closed() => {}
            }
        }
        !self.events.is_closed()
    }

    /// Waits until the calling program has backtracked over all answers. Returns false if it wants no more. Its node may
    /// ask for a chunk ahead, but ends the pause after an empty one only when the program needs another answer.
    async fn wait_until_used(&mut self) -> bool {
        self.pause().await && self.pause().await
    }

    /// Commits a transaction of the goal. After a conflict, the engine runs it again under the same numbers.
    pub(super) async fn commit(
        &mut self,
        engine: &mut Engine,
        senders: &Senders,
        proposal: u64,
        draft: Vec<u8>,
        effects: Vec<Effect>,
        answers: Vec<Option<Answer>>,
    ) -> Result<(), EngineError> {
        let space = &self.agent.space;
        let refused = |why: &str| frame::Outcome::Refused { error: resource_error(why) };
        let mut draft = Draft::read(&Bytes::from(draft));
        let may_write = self.goal.as_of.is_none() && !self.goal.is_read_only;
        if let (true, Ok(draft)) = (may_write, &draft)
            && engine.contention.has_to_wait(draft).await
        {
            engine.send(&ToEngine::Queued).await?;
            if let Some(outcome) = engine.contention.queue(draft.clone()).await {
                return engine.send_outcome(proposal, outcome).await;
            }
        }
        let mut on_commit = OnCommit { ends: engine.contention.reservation(), ..OnCommit::NONE };
        if let Ok(draft) = &mut draft {
            on_commit.answers = senders.keep(space, draft, answers, self.destroyed);
            draft.ops.extend(switch::fence(self.context, self.agent, &engine.program));
            self.goal.activity.iter().for_each(|it| add_result(it, &mut draft.ops, space));
        }
        let outcome = match draft {
            _ if self.goal.as_of.is_some() => {
                frame::Outcome::Refused { error: past_error().encode().unwrap_or_default() }
            }
            _ if self.goal.is_read_only => {
                let error = self.refuse_rebuild().unwrap_or_else(read_only_error);
                frame::Outcome::Refused { error: error.encode().unwrap_or_default() }
            }
            _ if !self.goal.rights.cover(space) => {
                refused("the node that asks is no member of the space any more")
            }
            Err(_) => refused("a draft cannot be read"),
            Ok(draft) => match commit_or_find(space, &senders.numbers, draft.clone(), on_commit)
                .await
            {
                // The answers and effects of this run are not those of the committed one.
                Err(index) => {
                    let why = "it was committed before";
                    (self.earlier, self.refused) = (Some(index), Some(error(Code::Refused, why)));
                    refused(why)
                }
                Ok(Committed::At(index)) => {
                    self.is_repeatable = false;
                    self.goal.has_written.store(true, Relaxed);
                    self.committed = matches!(self.goal.kind, GoalKind::Transact).then_some(index);
                    self.perform(effects).await;
                    frame::Outcome::Committed { index }
                }
                Ok(Committed::Conflict(keys)) if switch::is_fenced_off(self.agent, &keys) => {
                    self.is_repeatable &= !self.has_acted;
                    return Err(EngineError::Behind);
                }
                Ok(Committed::Conflict(keys)) => {
                    engine.send(&ToEngine::Queued).await?;
                    engine.contention.after_conflict(draft, &keys).await
                }
                Ok(Committed::Refused(why)) => {
                    let is_transaction = matches!(self.goal.kind, GoalKind::Transact);
                    self.refused = is_transaction.then(|| why.clone());
                    refused(&why.message)
                }
                Ok(Committed::NotProposed(why)) => {
                    self.note_failure(proposal_error(&why));
                    refused(&why.to_string())
                }
                Ok(Committed::Unknown(id)) => {
                    (self.is_repeatable, self.unknown) = (false, Some(id.clone()));
                    self.note_failure(ErrorBody { id: Some(id.clone()), ..unknown_outcome() });
                    frame::Outcome::Unknown { id }
                }
            },
        };
        engine.send_outcome(proposal, outcome).await
    }

    pub(super) async fn perform(&self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Output { bytes } => self.send(SideEvent::Output(bytes)).await,
                effect => {
                    effects::perform(self.context, self.agent, &self.goal.rights, effect).await
                }
            }
        }
    }

    async fn send(&self, event: SideEvent) {
        // If the receiver is gone, the task that solves the goal is dropped.
        drop(self.events.send(event).await);
    }
}
