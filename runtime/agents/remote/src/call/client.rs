//! The side that asks: it has the first node that can solve a goal, and forwards its events.

use super::with_timeout;
use crate::Peers;
use crate::lookup;
use crate::lookup::Location;
use crate::stream::{Control, IdleStreams};
use crate::{sources, wire};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use synod_api::{Code, ErrorBody, Once, error};
use synod_engine_client::goal::{Goal, GoalContext, SideEvent};
use synod_net::{Net, Place};
use synod_prolog::frame::{Caller, GoalKind};
use synod_space::Space;
use tokio::sync::mpsc;
use wire::{CallRequest, Remark};

/// Capacity of the queue of events from another node. When it is full, the stream waits.
const MAX_QUEUED_EVENTS: usize = 16;

/// A goal for an agent of another node.
pub struct RemoteGoal {
    /// The name of the callee.
    pub agent: String,
    /// The space that it was looked for in; all if `None`.
    pub space: Option<String>,
    /// What it is to solve.
    pub goal: Goal,
}

impl RemoteGoal {
    fn note(&self, remark: Remark) {
        match (remark, &self.goal.reports.rebuild) {
            (Remark::AgentBehind, _) => self.goal.agent_behind.store(true, Ordering::Relaxed),
            (Remark::RebuildRefused, Some(rebuild)) => rebuild.note_refusal(&self.agent),
            _ => {}
        }
    }
}

/// Solves a goal on the first of these nodes that can. After [`SideEvent::More`] it waits for its step. Dropping
/// the receiver ends the goal.
pub fn solve(
    peers: &Peers,
    (net, locations): (Arc<Net>, Vec<Location>),
    remote: RemoteGoal,
) -> mpsc::Receiver<SideEvent> {
    let (events, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
    let streams = Arc::clone(&peers.call_streams);
    let known = Arc::clone(&peers.locations);
    tokio::spawn(async move {
        let call = Call { net: &net, streams: &streams, remote: &remote, events: &events };
        let mut solved = call.solve_at_first(&locations).await;
        if let Err(Failed::NotBegun(_)) = solved {
            // It may have moved since it was found.
            known.forget(&remote.agent);
            let (agent, space) = (&remote.agent, remote.space.as_deref());
            let now = lookup::find(&net, agent, space, &remote.goal.context.rights).await;
            if !now.is_empty() && now != locations {
                solved = call.solve_at_first(&now).await;
            }
        }
        let last = match solved {
            Ok(()) => return,
            Err(Failed::NotBegun(why) | Failed::Interrupted { why, .. } | Failed::Ended(why)) => {
                SideEvent::Failed(why)
            }
        };
        remote.note(Remark::RebuildRefused);
        drop(events.send(last).await);
    });
    receiver
}

/// Why a node has not solved a goal.
enum Failed {
    /// It has not begun, so another node may be tried.
    NotBegun(ErrorBody),
    /// The connection broke when it had the goal.
    Interrupted { why: ErrorBody, has_answered: bool },
    /// It has ended the goal with an error that no other node would spare it.
    Ended(ErrorBody),
}

struct Call<'a> {
    net: &'a Net,
    streams: &'a Arc<IdleStreams>,
    remote: &'a RemoteGoal,
    events: &'a mpsc::Sender<SideEvent>,
}

impl Call<'_> {
    async fn solve_at_first(&self, locations: &[Location]) -> Result<(), Failed> {
        let why = error(Code::NotFound, format!("no agent {} is known", self.remote.agent));
        let mut failed = Failed::NotBegun(why);
        for location in locations {
            match self.solve_at(location).await {
                Ok(()) => return Ok(()),
                // Another instance of the agent may answer in its place.
                Err(why) if self.can_go_on_after(&why) => failed = why,
                Err(why) => return Err(why),
            }
        }
        Err(failed)
    }

    fn can_go_on_after(&self, why: &Failed) -> bool {
        match why {
            Failed::NotBegun(_) => true,
            Failed::Ended(_) => false,
            Failed::Interrupted { has_answered, .. } => {
                !has_answered && !matches!(self.remote.goal.kind, GoalKind::Transact)
            }
        }
    }

    fn interrupted(&self, place: &Place, e: &io::Error, has_answered: bool) -> Failed {
        let text = format!("the connection with node {} broke: {e}", place.node);
        let why = match self.remote.goal.transaction_number() {
            Some(Once { session, seq, .. }) => {
                ErrorBody { id: Some(format!("{session}-{seq}")), ..error(Code::Unknown, text) }
            }
            None => error(
                Code::Unreachable,
                format!("{text}; `synod peer connections` lists the connected nodes"),
            ),
        };
        Failed::Interrupted { why, has_answered }
    }

    /// Has one node solve the goal, and forwards its events until the last one, or until the client is gone.
    async fn solve_at(&self, Location { place, space }: &Location) -> Result<(), Failed> {
        let opened = self.streams.open(self.net, place).await;
        let mut stream = opened.map_err(|why| {
            let text =
                format!("node {}, which has the agent, cannot be reached: {why}", place.node);
            Failed::NotBegun(error(Code::Unreachable, text))
        })?;
        let request = self.request(place, *space)?;
        let broken = |e: io::Error| self.interrupted(place, &e, false);
        with_timeout(stream.send(&[request])).await.map_err(broken)?;
        let mut has_answered = false;
        loop {
            let bytes = tokio::select! {
                bytes = stream.receive() => bytes.map_err(|e| self.interrupted(place, &e, has_answered))?,
                () = self.events.closed() => break,
            };
            if let Some(remark) = Remark::decode(&bytes) {
                self.remote.note(remark);
                continue;
            }
            if let Some(reads) =
                self.remote.goal.reports.reads.as_ref().filter(|_| sources::is_one(&bytes))
            {
                reads.report(sources::decode(&bytes).map_err(|e| broken(io::Error::other(e)))?);
                continue;
            }
            let event = wire::decode(&bytes);
            let event = event.map_err(|e| broken(io::Error::other(e)))?;
            if wire::is_last(&bytes) {
                self.streams.keep(place.peer, stream);
                return match event {
                    // A stranger may call what is exported to anyone.
                    SideEvent::Failed(body)
                        if space.is_none() && !has_answered && is_refusal(&body) =>
                    {
                        Err(Failed::NotBegun(self.refused_as_stranger(place).await))
                    }
                    SideEvent::Failed(body) if !has_answered && can_try_next(&body) => {
                        Err(Failed::NotBegun(body))
                    }
                    SideEvent::Failed(body) => Err(Failed::Ended(body)),
                    event => {
                        // If the receiver is gone, nobody wants to know.
                        drop(self.events.send(event).await);
                        Ok(())
                    }
                };
            }
            has_answered = true;
            let is_waiting = matches!(event, SideEvent::More);
            if self.events.send(event).await.is_err() {
                break;
            }
            if is_waiting {
                if let Some(step) = &self.remote.goal.step {
                    tokio::select! {
                        () = step.resumed() => {}
                        () = self.events.closed() => break,
                    }
                }
                let more = stream.control(Control::More);
                with_timeout(more).await.map_err(|e| self.interrupted(place, &e, has_answered))?;
            }
        }
        self.streams.stop(place.peer, stream);
        Ok(())
    }

    /// The error for an agent that does not let strangers call it.
    async fn refused_as_stranger(&self, place: &Place) -> ErrorBody {
        for space in self.net.observed_spaces() {
            let agent = self.remote.agent.clone();
            let has_agent = space.read_state(move |state| state.agents().get(&agent).is_some());
            if has_agent.await == Some(true) {
                return only_observed(&space);
            }
        }
        out_of_reach(&self.remote.agent, &place.node)
    }

    fn request(&self, place: &Place, space: Option<[u8; 32]>) -> Result<Vec<u8>, Failed> {
        let Goal { kind, text, chunk, limit, once, context, reports, .. } = &self.remote.goal;
        let GoalContext { at_least, as_of, depth, rights, caller, .. } = context;
        let is_visitor = caller.as_ref().is_some_and(Caller::is_visitor);
        let request = CallRequest {
            membership_proofs: self.net.tokens_for(place.peer, |space| rights.cover(space)),
            agent: self.remote.agent.clone(),
            space,
            kind: kind.clone(),
            goal: text.clone(),
            chunk: *chunk,
            limit: *limit,
            at_least: *at_least,
            as_of: *as_of,
            once: *once,
            depth: *depth,
            caller: caller.as_ref().map(|caller| caller.agent.clone()).unwrap_or_default(),
            is_visitor,
            is_for_rebuild: reports.rebuild.is_some(),
            is_read_only: context.is_read_only,
            tells_reads: context.tells_reads,
            secrets: context.secrets.clone(),
            is_for_agent: rights.scope().is_some_and(|scope| scope.agent.is_some()),
        };
        let request = request.encode();
        if request.len() > wire::MAX_BYTES {
            let text =
                format!("a goal for another node can have at most {} bytes", wire::MAX_BYTES);
            return Err(Failed::NotBegun(error(Code::TooLarge, text)));
        }
        Ok(request)
    }
}

/// The error for an agent whose node shares no space with this one.
pub fn out_of_reach(agent: &str, node: &str) -> ErrorBody {
    let text = format!(
        "no agent {agent} runs in a space that this node is a member of; node {node} has one, \
         which only members of its space may call: join that space with `synod space join`"
    );
    error(Code::NotFound, text)
}

/// The error for goals in a space that this node only observes.
pub fn only_observed(space: &Space) -> ErrorBody {
    let name = space.name();
    let text = format!(
        "this node only observes {name}, and runs no agents of it: run the goal on a member of \
         {name}, or read the facts here with `synod facts PATTERN --space {name}`"
    );
    error(Code::Observer, text)
}

fn is_refusal(body: &ErrorBody) -> bool {
    matches!(body.code, Code::NotFound | Code::Refused)
}

fn can_try_next(body: &ErrorBody) -> bool {
    matches!(body.code, Code::NotFound | Code::Stopping)
}
