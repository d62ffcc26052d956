//! Carries out the steps of one run: with its engine, its space and its clients.

use super::commit::{Making, commit};
use super::{engines, outcome, past, swapped, switch, unavailable};
use crate::{effects, metering};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use synod_agent_core::goals::{
    EngineId, GoalId, Input, Interruption, Progress, Proposal, Reply, Response, Run, RunId, Step,
};
use synod_api::spans::{self, SpanId};
use synod_api::{Code, ErrorBody, error};
use synod_context::goals::{Client, EngineProcess};
use synod_context::{AgentHandle, Context};
use synod_core::transaction::Reading;
use synod_engine_client::engine::{Engine, EngineError, measuring};
use synod_engine_client::goal::frames::{past_error, problems, read_only_error, reading};
use synod_engine_client::goal::reads::Sources;
use synod_engine_client::goal::{Goal, SideEvent};
use synod_engines::ask;
use synod_net::Rights;
use synod_programs::errors::resource_error;
use synod_prolog::Death;
use synod_prolog::frame::{Arrival, GoalKind, GoalText, Outcome, Reads, ToEngine};
use synod_term::Term;
use tokio::sync::watch;

/// Tells the state machine what has happened.
pub(super) type Report = fn(&Arc<Context>, Input<Rights>);

pub(super) struct Runner {
    context: Arc<Context>,
    report: Report,
    run: RunId,
    /// Its agent, rights and limits are those of all.
    first: Arc<Client>,
    clients: BTreeMap<GoalId, Arc<Client>>,
    engine_id: EngineId,
    engine: Option<Engine>,
    /// How often the program had been replaced before the engine was taken or started.
    replacements: u64,
    making: Making,
}

/// An engine that is not there has ended.
fn engine_in(engine: &mut Option<Engine>) -> Result<&mut Engine, EngineError> {
    engine.as_mut().ok_or(EngineError::Dead(Death::Ended))
}

impl Runner {
    /// Takes the run's engine, if that waits. Returns `None` without a client.
    pub(super) fn new(
        context: Arc<Context>,
        run: &Run<Rights>,
        clients: BTreeMap<GoalId, Arc<Client>>,
        report: Report,
    ) -> Option<Self> {
        let first = Arc::clone(clients.values().next()?);
        let replacements = first.agent.side_engines.replacements.load(SeqCst);
        let engine = first.agent.side_engines.warm().remove(&run.engine);
        let (run, engine_id, making) = (run.id, run.engine, Making::default());
        Some(Self { context, report, run, first, clients, engine_id, engine, replacements, making })
    }

    pub(super) async fn drive(
        mut self,
        mut run: Box<Run<Rights>>,
        mut interruptions: watch::Receiver<Option<Interruption>>,
    ) {
        loop {
            let step = match run.step() {
                Step::End => break,
                step => step,
            };
            if let (Step::Send(ToEngine::Group { .. }), Some(engine)) = (&step, &mut self.engine) {
                let of = |id| self.clients.get(&id).map(|it| arrival_of(it)).unwrap_or_default();
                engine.arrivals = Some(run.goals().map(of).collect());
            }
            let interrupted = async {
                let is_due = |why: &Option<Interruption>| why.is_some_and(|why| run.yields_to(why));
                let why = interruptions.wait_for(is_due).await.ok().and_then(|why| *why);
                match why {
                    Some(why) => why,
                    None => std::future::pending().await,
                }
            };
            let response = tokio::select! {
                biased;
                why = interrupted => Ok(Response::Interrupted(why)),
                response = self.perform(step) => response,
            };
            if self.clients.values().all(|client| client.events.is_closed()) {
                run.note_clients_gone();
            }
            let has_caller = self.first.goal.context.caller.is_some();
            run.handle(response.unwrap_or_else(|e| engines::lost(self.agent(), &e, has_caller)));
        }
        let conditions = engines::conditions(&self.context, self.agent());
        (self.report)(&self.context, Input::Ended(run, conditions));
    }

    fn agent(&self) -> &AgentHandle {
        &self.first.agent
    }

    async fn perform(&mut self, step: Step) -> Result<Response, EngineError> {
        let Client { agent, goal, .. } = &*self.first;
        let (context, space) = (&self.context, &agent.space);
        match step {
            Step::Find(numbers) => {
                return Ok(Response::Found(outcome::outcomes(space, numbers).await));
            }
            Step::ReadIndex => {
                let index = space.read_index().await;
                return Ok(Response::Index(
                    index.ok_or_else(|| unavailable::unread(context, space)),
                ));
            }
            Step::Prepare => return Ok(self.prepare().await.unwrap_or_else(Response::NoEngine)),
            Step::Send(frame) => engine_in(&mut self.engine)?.send(&frame).await?,
            Step::Receive => {
                return engine_in(&mut self.engine)?.receive().await.map(Response::Frame);
            }
            Step::Serve(frame) => {
                let engine = engine_in(&mut self.engine)?;
                if self.clients.len() == 1 && ask::is_untracked(&frame) {
                    engine.note_untracked();
                }
                ask::answer(context, space, &agent.definition.name, engine, *frame).await?;
                return Ok(Response::Served { is_outside: !engine.outside.is_empty() });
            }
            Step::Queue(draft) => {
                let engine = engine_in(&mut self.engine)?;
                if engine.contention.has_to_wait(&draft).await {
                    engine.send(&ToEngine::Queued).await?;
                    if let Some(outcome) = engine.contention.queue(draft.clone()).await {
                        return Ok(Response::Stale(outcome));
                    }
                }
                return Ok(Response::Turn(draft));
            }
            Step::Glance(draft) => {
                let is_reserved = space.reservations().may_have_to_wait(None, &draft)
                    && space
                        .reservations()
                        .has_to_wait(None, &space.writes_of(Arc::new(draft.clone())).await);
                return Ok(if is_reserved { Response::Reserved } else { Response::Turn(draft) });
            }
            Step::Commit(Proposal { draft, goals, answers }) => {
                let goals: Vec<_> =
                    goals.iter().flat_map(|id| self.clients.get(id)).map(|it| &it.goal).collect();
                let reservation = self.engine.as_ref().and_then(|it| it.contention.reservation());
                let making = Making { reservation, ..self.making };
                return Ok(Response::Verdict(
                    commit(context, agent, &goals, (draft, answers), making).await,
                ));
            }
            Step::Reserve(draft, keys) => {
                let engine = engine_in(&mut self.engine)?;
                engine.send(&ToEngine::Queued).await?;
                return Ok(Response::Stale(engine.contention.after_conflict(draft, &keys).await));
            }
            Step::Reply(proposal, reply) => {
                let engine = engine_in(&mut self.engine)?;
                let outcome = outcome_of(reply, engine.version, agent, goal);
                engine.send_outcome(proposal, outcome).await?;
            }
            Step::Perform(effects) => {
                effects::perform(context, agent, &goal.context.rights, effects).await;
            }
            Step::Tell(id, event) => tell(context, self.clients.get(&id), event).await,
            Step::TellProblems(id, found) => {
                let mut problems = problems(found);
                if let Some(GoalText::Text { text }) = self.clients.get(&id).map(|it| &it.goal.text)
                {
                    for it in &mut problems {
                        let advice = synod_prolog::mistakes::advice(text, it.line, &it.text);
                        it.text.extend(advice.map(|advice| format!("; {advice}")));
                    }
                }
                let message = match problems.first() {
                    Some(p) => format!("{}:{}: {}", p.line, p.column, p.text),
                    None => "the goal cannot be read".to_owned(),
                };
                let why = ErrorBody { problems, ..error(Code::Syntax, message) };
                tell(context, self.clients.get(&id), SideEvent::Failed(why)).await;
            }
            Step::TellReads(id, Reads { facts, passes }, has_asked) => {
                if let Some(reads) =
                    self.clients.get(&id).and_then(|it| it.goal.reports.reads.as_ref())
                {
                    reads.report(Sources::of(facts.into_iter().map(reading)));
                    reads.replace_passes(passes);
                    if has_asked {
                        reads.poll();
                    }
                }
            }
            // The caller's node may ask for a chunk ahead, but ends the pause after an empty one only when its program needs
            // another answer.
            Step::Pause { until_used } => {
                let is_wanted =
                    pause(&self.first).await && (!until_used || pause(&self.first).await);
                if let Some(engine) = self.engine.as_ref().filter(|_| is_wanted) {
                    presume_reads(engine);
                }
                return Ok(Response::Resumed(is_wanted));
            }
            Step::Report(progress) => self.note(progress),
            Step::End => {}
        }
        Ok(Response::Done)
    }

    async fn prepare(&mut self) -> Result<Response, ErrorBody> {
        let Client { agent, goal, .. } = &*self.first;
        switch::wait_for_turn(&self.context, agent).await;
        let successor = swapped::successor(&self.context, agent).await;
        let present = successor.as_ref().unwrap_or(agent);
        self.making.destroyed = agent.space.subjects().destroyed();
        match goal.context.as_of {
            None => switch::wait_for_program(present).await?,
            Some(index) => self.engine = past::take(agent, index, self.making.destroyed),
        }
        let replacements = agent.side_engines.replacements.load(SeqCst);
        let is_warm = match &self.engine {
            Some(engine) => {
                replacements == self.replacements && engines::is_current(present, engine).await
            }
            None => false,
        };
        let engine = match self.engine.take().filter(|_| is_warm) {
            Some(engine) => engine,
            None => {
                self.replacements = replacements;
                match goal.context.as_of {
                    Some(index) => Box::pin(engines::start_in_past(agent, &self.context, index))
                        .await
                        .map_err(|why| without_past(&self.context, goal, why))?,
                    None => Box::pin(engines::start(present, &self.context)).await?,
                }
            }
        };
        if !is_warm || engine.fixed_version.is_some() {
            let owner = Arc::downgrade(&agent.side_engines);
            let process = EngineProcess { agent: agent.side_engines.id, pid: engine.pid, owner };
            self.context.goals.lock().engines.insert(self.engine_id, process);
        }
        let engine = self.engine.insert(engine);
        engine.serve(goal);
        presume_reads(engine);
        self.making.program = engine.program;
        self.making.is_replaced = engine.is_replaced;
        Ok(Response::Ready {
            applied: agent.space.feed().applied(),
            has_modules: engine.has_modules(),
            new_bytes: (!is_warm).then(|| engines::memory_of(engine.pid, false)).flatten(),
        })
    }

    /// Reports progress. An engine that the run is done with waits for the next one, unless its program was replaced.
    fn note(&mut self, mut progress: Progress) {
        let engines = &self.first.agent.side_engines;
        if let Progress::Released { is_kept, .. } = &mut progress {
            let mut warm = engines.warm();
            let is_current = self.replacements == engines.replacements.load(SeqCst);
            let mut engine = self.engine.take().filter(|_| *is_kept && is_current);
            let of_past = engine.take_if(|it| it.fixed_version.is_some());
            if let Some(engine) = of_past.filter(|it| it.context.depth > 0) {
                past::keep(&self.first.agent, engine, self.making.destroyed);
            }
            *is_kept = engine.is_some();
            warm.extend(engine.map(|engine| (self.engine_id, engine)));
        }
        (self.report)(&self.context, Input::Progress(engines.id, self.run, progress));
    }
}

/// Each transaction has a span, or its writes would count for the next one of its commit.
fn arrival_of(Client { since, goal, .. }: &Client) -> Arrival {
    let parent = match goal.kind {
        GoalKind::Live => None,
        GoalKind::Transact => goal.span.or_else(|| spans::are_wanted().then(SpanId::new_trace)),
        _ => goal.span,
    };
    measuring::arrival(*since, parent)
}

/// Until its engine tells better, a call for a live goal counts as having read all facts of the program: an answer may reach
/// the caller at any moment.
fn presume_reads(engine: &Engine) {
    if let Some(reads) = engine.reports.reads.as_ref().filter(|_| engine.context.depth > 0) {
        let whole = |predicate| Reading { predicate, keys: Vec::new(), ranges: Vec::new() };
        reads.report(Sources::of(engine.predicates().cloned().map(whole)));
    }
}

/// A calling agent would take an index that is not found for a missing callee.
fn without_past(context: &Context, goal: &Goal, why: ErrorBody) -> ErrorBody {
    match goal.context.depth > 0 && why.code == Code::NotFound {
        true => error(Code::Refused, format!("on node {}, {}", context.node, why.message)),
        false => why,
    }
}

fn outcome_of(reply: Reply, version: u64, agent: &AgentHandle, goal: &Goal) -> Outcome {
    let refused = |error: Term| Outcome::Refused { error: error.encode().unwrap_or_default() };
    match reply {
        Reply::Outcome(outcome) => outcome,
        Reply::Held => Outcome::Committed { index: version },
        Reply::Past => refused(past_error()),
        Reply::ReadOnly => refused(match &goal.reports.rebuild {
            Some(rebuild) => rebuild.refuse(&agent.definition.name),
            None => read_only_error(),
        }),
        Reply::Refused(why) => Outcome::Refused { error: resource_error(&why) },
    }
}

async fn tell(context: &Arc<Context>, client: Option<&Arc<Client>>, event: SideEvent) {
    let Some(client) = client else { return };
    let event = unavailable::explained(context, client, event);
    metering::observe(context, &client.agent, &client.goal, client.call.as_ref(), &event);
    // If the receiver is gone, the state machine hears of it from the goal's task.
    drop(client.events.send(event).await);
}

/// Waits until a client asks for more answers, if it does that. Returns false if it is gone.
async fn pause(Client { goal, events, .. }: &Client) -> bool {
    if let Some(step) = &goal.step {
        drop(events.send(SideEvent::More).await);
        tokio::select! {
            () = step.resumed() => {}
            () = events.closed() => {}
        }
    }
    !events.is_closed()
}
