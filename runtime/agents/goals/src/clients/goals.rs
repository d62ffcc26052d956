//! Goals of clients, solved by a side engine of an agent on this node or another one.

use super::MAX_QUEUED_EVENTS;
use super::choice::agent_for_goal;
use super::choice::is_in;
use crate::places::Examined;
use crate::side::catch_up::not_handled;
use crate::{acting, live};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use synod_api::report::{self, NO_SOURCES};
use synod_api::{Answer, Code, ErrorBody, GoalEvent, GoalRequest, Reason, error};
use synod_api::{LiveEvent, LiveRequest, Visitor};
use synod_context::subscriptions::goal::Asked;
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::frames::answer_of;
use synod_engine_client::goal::step::{Step, Steps};
use synod_engine_client::goal::{Goal, GoalContext, SideEvent, context_of, scope_of};
use synod_net::{Net, Rights};
use synod_prolog::frame::{GoalKind, GoalText};
use synod_remote::call as remote;
use synod_remote::call::{Location, RemoteGoal, locate};
use synod_space::{LocalRead, Space};
use tokio::sync::mpsc;

/// How a client's goal is solved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SolveKind {
    /// For all its answers.
    Query,
    /// Once, as one transaction.
    Transact,
}

/// Solves the goals of clients.
#[derive(Clone)]
pub struct Goals {
    pub(super) context: Arc<Context>,
    steps: Steps,
}

impl Goals {
    /// Solves goals with the agents of a node.
    pub fn new(context: Arc<Context>) -> Self {
        Self { context, steps: Steps::default() }
    }

    /// Solves a goal in a side engine of an agent: of one on this node, else of one on another node. Dropping the
    /// receiver ends the goal.
    pub async fn solve(
        &self,
        kind: SolveKind,
        request: GoalRequest,
    ) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
        let (name, space) = (request.agent.as_deref(), request.space.as_deref());
        match agent_for_goal(&self.context, name, space, scope_of(request.visitor.as_ref())) {
            Ok(agent) => self.solve_locally(&agent, kind, request).await,
            Err(unknown) => self.solve_remotely(kind, request, unknown).await,
        }
    }

    /// Solves a goal where the agent runs, on this node or another one.
    pub async fn call(&self, request: GoalRequest) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
        let name = request.agent.clone().unwrap_or_default();
        let here = self.context.running_agent(&name);
        if let Some(agent) = here.filter(|agent| is_in(agent, request.space.as_deref())) {
            return self.solve_locally(&agent, SolveKind::Query, request).await;
        }
        let unknown = error(
            Code::NotFound,
            format!("no agent {name} runs on any known node: `synod status` lists the agents"),
        );
        self.solve_remotely(SolveKind::Query, request, unknown).await
    }

    /// Requests the next answer of a goal; see [`synod_api::GoalRequest::step`].
    pub fn next_answer(&self, name: &str) -> Result<(), ErrorBody> {
        self.steps.next_answer(name)
    }

    /// Returns the answers of a goal, and then how they change. Dropping the receiver ends that.
    pub async fn live(&self, request: LiveRequest) -> Result<mpsc::Receiver<LiveEvent>, ErrorBody> {
        let scope = scope_of(request.visitor.as_ref());
        let agent = agent_for_goal(
            &self.context,
            request.agent.as_deref(),
            request.space.as_deref(),
            scope,
        )?;
        let chosen = request.agent.is_none().then(|| agent.definition.name.clone());
        live::follow(&self.context, &agent, Asked::Text(request.goal), request.visitor, chosen)
            .await
    }

    async fn solve_remotely(
        &self,
        kind: SolveKind,
        request: GoalRequest,
        unknown: ErrorBody,
    ) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
        let Some(agent) = request.agent.clone() else { return Err(unknown) };
        check_elsewhere(&request)?;
        let (space, rights) = (request.space.as_deref(), Rights::Own);
        let Some(found) = locate(&self.context.peers, &agent, space, &rights).await else {
            let net = self.context.net().filter(|_| self.context.agent(&agent).is_none());
            let net = net.filter(|_| scope_of(request.visitor.as_ref()).is_none());
            let node = net.and_then(|net| net.nodes().node_running(&agent));
            return Err(node.map_or(unknown, |node| remote::out_of_reach(&agent, &node)));
        };
        // Calls between agents cannot name a user.
        if request.visitor.as_ref().is_some_and(Visitor::is_acted) {
            let text = format!(
                "{agent} runs on another node, which cannot take this request for a user: send the request to that node"
            );
            return Err(error(Code::Refused, text));
        }
        let wants_terms = request.terms;
        let (space, mut goal) = (request.space.clone(), self.prepare(kind, request)?);
        if goal.min_index > 0 && goal.context.as_of.is_none() {
            self.check_handled(found.clone(), (&agent, space.clone()), &goal).await?;
        }
        // Unless the client requests each answer, the goal goes on as soon as one is forwarded.
        let own_step = goal.step.is_none().then(|| Arc::clone(goal.step.insert(Arc::default())));
        let circumstances = Circumstances::of(&goal, None, wants_terms);
        let events = remote::solve(&self.context.peers, found, RemoteGoal { agent, space, goal });
        Ok(forward(events, own_step, circumstances, None))
    }

    /// Fails if an agent of another node is behind a goal's `min_index`. That node would only remark on it, and solve the goal
    /// all the same, so it first gets a goal that runs nothing.
    async fn check_handled(
        &self,
        found: (Arc<Net>, Vec<Location>),
        (agent, space): (&str, Option<String>),
        of: &Goal,
    ) -> Result<(), ErrorBody> {
        let context = GoalContext { at_least: of.min_index, ..of.context.clone() };
        let goal = Goal::call(Goal::exports_term(), 1, context);
        let is_behind = Arc::clone(&goal.agent_behind);
        let probe = RemoteGoal { agent: agent.to_owned(), space, goal };
        match remote::solve(&self.context.peers, found, probe).recv().await {
            Some(SideEvent::Failed(why)) => Err(why),
            _ if is_behind.load(Ordering::Relaxed) => Err(not_handled(agent, of.min_index)),
            _ => Ok(()),
        }
    }

    async fn solve_locally(
        &self,
        agent: &AgentHandle,
        kind: SolveKind,
        request: GoalRequest,
    ) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
        let verb = if kind == SolveKind::Query { "query" } else { "transact" };
        acting::log(&self.context, agent, request.visitor.as_ref(), verb).await;
        let (wants_terms, goal) = (request.terms, self.prepare(kind, request)?);
        let read = match kind {
            SolveKind::Query => Some(agent.space.begin_local_read().await),
            SolveKind::Transact => None,
        };
        let circumstances = Circumstances::of(&goal, read, wants_terms);
        let examined = Examined::of(&self.context, agent, &goal).map(Box::new);
        Ok(forward(agent.solve(&self.context, goal)?, None, circumstances, examined))
    }

    /// Turns a client's request into a goal.
    pub fn prepare(&self, kind: SolveKind, request: GoalRequest) -> Result<Goal, ErrorBody> {
        let step = request.step.map(|name| self.steps.begin(name)).transpose()?;
        // A toplevel asks for each answer.
        let chunk = u32::from(step.is_some());
        let mut context = context_of(request.visitor);
        context.at_least = request.min_index.max(request.seen_index);
        context.as_of = request.as_of.filter(|_| kind == SolveKind::Query);
        context.is_read_only |= request.read_only;
        Ok(Goal {
            kind: match kind {
                SolveKind::Query => GoalKind::Query,
                SolveKind::Transact => GoalKind::Transact,
            },
            text: GoalText::Text { text: request.goal },
            limit: request.limit,
            once: request.once,
            min_index: request.min_index,
            step: step.map(Arc::new),
            ..Goal::call(Vec::new(), chunk, context)
        })
    }

    /// Returns the space of the agent of this node that would solve a goal.
    pub fn space_for_goal(&self, request: &GoalRequest) -> Result<Space, ErrorBody> {
        let (name, space) = (request.agent.as_deref(), request.space.as_deref());
        Ok(agent_for_goal(&self.context, name, space, scope_of(request.visitor.as_ref()))?
            .space
            .clone())
    }
}

/// Refuses a goal of a visitor that may only read, if its agent runs on another node.
pub(crate) fn check_elsewhere(request: &GoalRequest) -> Result<(), ErrorBody> {
    match (&request.visitor, &request.agent) {
        (Some(visitor), Some(agent)) if !visitor.may_write => {
            let text = format!(
                "{agent} does not run on this node, and a read-only client cannot call other \
                     nodes: send the request to the agent's node"
            );
            Err(error(Code::Forbidden, text).because(Some(Reason::WouldWrite)))
        }
        _ => Ok(()),
    }
}

/// What a client has to know about a goal, beside its answers.
struct Circumstances {
    read: Option<LocalRead>,
    wants_terms: bool,
    is_behind: Arc<AtomicBool>,
    has_written: Arc<AtomicBool>,
}

impl Circumstances {
    fn of(goal: &Goal, read: Option<LocalRead>, wants_terms: bool) -> Self {
        Self {
            wants_terms,
            read,
            is_behind: Arc::clone(&goal.agent_behind),
            has_written: Arc::clone(&goal.has_written),
        }
    }
}

/// Forwards the events of a goal to a client.
fn forward(
    mut events: mpsc::Receiver<SideEvent>,
    own_step: Option<Arc<Step>>,
    circumstances: Circumstances,
    examined: Option<Box<Examined>>,
) -> mpsc::Receiver<GoalEvent> {
    let (sender, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
    tokio::spawn(async move {
        loop {
            let event = tokio::select! {
                event = events.recv() => event,
                () = sender.closed() => return,
            };
            let Some(event) = event else { return };
            if let (SideEvent::More, Some(step)) = (&event, &own_step) {
                step.resume();
                continue;
            }
            let mut thrown =
                if let SideEvent::Threw { term, .. } = &event { term.clone() } else { None };
            for mut event in goal_events(event, &circumstances) {
                if let GoalEvent::Error(why) = &mut event {
                    // A second run would find what the first has written.
                    let again = examined
                        .as_ref()
                        .filter(|_| !circumstances.has_written.load(Ordering::Relaxed));
                    let placed = match again {
                        Some(it) => Box::pin(it.report(why, thrown.take())).await,
                        None => None,
                    };
                    why.report =
                        placed.or_else(|| report::of(&why.message, NO_SOURCES)).map(Into::into);
                }
                if sender.send(event).await.is_err() {
                    return;
                }
            }
        }
    });
    receiver
}

fn goal_events(event: SideEvent, of: &Circumstances) -> Vec<GoalEvent> {
    let agent_behind = of.is_behind.load(Ordering::Relaxed);
    let has_written = of.has_written.load(Ordering::Relaxed);
    let stale_here = of.read.as_ref().and_then(LocalRead::stale_ms);
    let told = |answer, stale_ms| {
        let terms = if of.wants_terms {
            synod_engine_client::goal::frames::terms_of(&answer)
        } else {
            Default::default()
        };
        GoalEvent::Answer(Answer { terms, stale_ms, agent_behind, ..answer_of(answer) })
    };
    let mut events = Vec::new();
    let last = match event {
        SideEvent::Answers(answers) => {
            return answers.into_iter().map(|answer| told(answer, stale_here)).collect();
        }
        SideEvent::Output(bytes) => {
            GoalEvent::Output { text: String::from_utf8_lossy(&bytes).into_owned() }
        }
        SideEvent::More => GoalEvent::More,
        SideEvent::End { answers, succeeded, more, index, stale_ms } => {
            let stale_ms = stale_here.or(stale_ms);
            events.extend(answers.into_iter().map(|answer| told(answer, stale_ms)));
            let has_written = has_written && !succeeded;
            GoalEvent::End { succeeded, more, index, stale_ms, agent_behind, has_written }
        }
        SideEvent::Threw { text, .. } if has_written => {
            let text = format!(
                "{text}; what transaction/1 or earlier pages of the goal had committed stays"
            );
            GoalEvent::Error(error(Code::Threw, text))
        }
        SideEvent::Threw { text, term } => {
            GoalEvent::Error(crate::refusals::of_goal(text, term.as_deref()))
        }
        SideEvent::Failed(body) => GoalEvent::Error(body),
    };
    events.push(last);
    events
}
