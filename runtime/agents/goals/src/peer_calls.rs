//! The side that is asked: it solves goals for peers that are members of the agent's space.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use synod_api::{Code, ErrorBody, Scope, error};
use synod_bridge::{PeerId, Stream};
use synod_context::callees;
use synod_context::{AgentHandle, Context};
use synod_core::apply::MemberRole;
use synod_engine_client::goal::reads::{MAX_KEYS, Sources};
use synod_engine_client::goal::rebuild_calls::CallingRebuild;
use synod_engine_client::goal::{Goal, GoalContext, SideEvent};
use synod_net::{Net, Rights};
use synod_prolog::frame::{Caller, GoalKind};
use synod_remote::call::with_timeout;
use synod_remote::sources;
use synod_remote::sources::Watch;
use synod_remote::stream::{CallStream, Control, IDLE_TIMEOUT};
use synod_remote::wire;
use synod_remote::wire::{CallRequest, MAX_BYTES, Remark};
use synod_space::Space;
use tokio::time::timeout;

/// The most keys of a predicate in the sources of a call that goes on, since these are sent again and again.
const MAX_INTERIM_KEYS: usize = 256;

/// Tells a member when an agent that its live goals have called changes on this node.
pub async fn serve_watch(
    context: &Context,
    net: &Net,
    peer: PeerId,
    stream: Stream,
) -> io::Result<()> {
    let mut stream = CallStream::new(stream);
    let watch = Watch::decode(&with_timeout(stream.receive()).await?).map_err(io::Error::other)?;
    let Some(rights) = net.rights_of(peer, &watch.membership_proofs) else { return Ok(()) };
    let space = net.spaces().into_iter().find(|it| it.id() == watch.space && rights.cover(it));
    let Some(space) = space else { return Ok(()) };
    tokio::select! {
        () = callees::changed_here(context, &space, &watch.agent, watch.stamp) => {}
        // The peer has no such goal any more.
        _ = stream.receive() => return Ok(()),
    }
    with_timeout(stream.send(&[Vec::new()])).await
}

/// Solves the goals that a peer sends on a stream.
pub async fn serve_calls(
    context: &Arc<Context>,
    net: &Net,
    peer: PeerId,
    stream: Stream,
) -> io::Result<()> {
    let mut stream = CallStream::new(stream);
    let mut request = with_timeout(stream.receive()).await?;
    loop {
        serve_call(context, net, peer, &mut stream, &request).await?;
        request = loop {
            match timeout(2 * IDLE_TIMEOUT, stream.receive()).await {
                // About the goal that has ended meanwhile.
                Ok(Ok(control)) if control.len() == 1 => {}
                Ok(Ok(request)) => break request,
                // The client has no further goal.
                Ok(Err(_)) | Err(_) => return Ok(()),
            }
        };
    }
}

async fn serve_call(
    context: &Arc<Context>,
    net: &Net,
    peer: PeerId,
    stream: &mut CallStream,
    request: &[u8],
) -> io::Result<()> {
    let refusal = |body| wire::encode(&SideEvent::Failed(body));
    let request = CallRequest::decode(request).map_err(io::Error::other)?;
    let open = context.running_agent(&request.agent);
    let is_open = open.is_some_and(|agent| agent.status.is_open_to_anyone());
    let rights = match is_open {
        true => Some(net.rights_of_anyone(peer, &request.membership_proofs)),
        false => net.rights_of(peer, &request.membership_proofs),
    };
    let Some(rights) = rights else {
        let text = "the node that was asked shares no space with this one: only members may call";
        return stream.send(&refusal(error(Code::Refused, text))).await;
    };
    let is_requested =
        |agent: &AgentHandle| request.space.is_none_or(|space| space == agent.space.id());
    let found = context.running_agent(&request.agent).filter(is_requested);
    let found = found.filter(|agent| is_open || rights.cover(&agent.space));
    let Some(agent) = found else {
        let (name, node) = (&request.agent, &context.node);
        if context.running_agent(name).is_some() {
            net.count_refusal("call");
            tracing::warn!("{peer} called {name}, but is not a member of that agent's space");
        }
        let text = format!(
            "no agent {name} runs on node {node} in a space that the calling node is a member of"
        );
        return stream.send(&refusal(error(Code::NotFound, text))).await;
    };
    let caller = Caller {
        is_acted: false,
        claims: String::new(),
        agent: request.caller.clone(),
        // The request does not say which token it is for.
        node: match request.is_visitor {
            true => String::new(),
            false => net.nodes().node_of(peer).unwrap_or_else(|| peer.to_string()),
        },
        role: match rights.cover(&agent.space) {
            true if request.is_visitor => Caller::VISITOR.to_owned(),
            true => role_of(&agent.space, &peer.to_bytes()).to_owned(),
            false => "stranger".to_owned(),
        },
    };
    // The membership proofs keep the goal to a space already.
    let scope = request.is_for_agent.then(|| Scope {
        space: agent.definition.space.clone(),
        agent: Some(agent.definition.name.clone()),
    });
    let rights = rights.within(scope);
    let goal = match goal_of(request, agent.space.id(), rights.clone(), caller) {
        Ok(goal) => goal,
        Err(body) => return stream.send(&refusal(body)).await,
    };
    let is_query = matches!(goal.kind, GoalKind::Query);
    let read = if is_query { Some(agent.space.begin_local_read().await) } else { None };
    let step = goal.step.clone();
    callees::note(context, &agent.space, &agent.definition.name, &goal.reports).await;
    let mut new_remarks = remarks_of(&goal);
    let mut events = match agent.solve(context, goal) {
        Ok(events) => events,
        Err(body) => return stream.send(&refusal(body)).await,
    };
    loop {
        let event = tokio::select! {
            event = events.recv() => event,
            // An error means that the peer is gone. Then the goal ends as well.
            control = stream.controlled() => match control? {
                Control::Stop => {
                    // Dropping the events ends the goal.
                    return stream.send(&wire::encode(&SideEvent::stopped())).await;
                }
                Control::More if !is_open && !rights.cover(&agent.space) => {
                    let text = "the calling node is no longer a member of the agent's space";
                    return stream.send(&refusal(error(Code::Refused, text))).await;
                }
                Control::More => {
                    if let Some(step) = &step {
                        step.resume();
                    }
                    continue;
                }
            },
        };
        let Some(mut event) = event else { return Ok(()) };
        if let SideEvent::End { stale_ms, .. } = &mut event {
            *stale_ms = read.as_ref().and_then(|read| read.stale_ms());
        }
        let mut messages = wire::encode(&event);
        if let Some(large) = messages.iter().position(|message| message.len() > MAX_BYTES) {
            messages.truncate(large);
            let text = format!("an answer exceeds the limit of {MAX_BYTES} bytes");
            messages.append(&mut refusal(error(Code::TooLarge, text)));
        }
        messages.splice(..0, new_remarks(&event));
        // Without a timeout: the peer may take its time.
        stream.send(&messages).await?;
        if messages.last().is_some_and(|message| wire::is_last(message)) {
            return Ok(());
        }
    }
}

fn goal_of(
    request: CallRequest,
    here: [u8; 32],
    rights: Rights,
    caller: Caller,
) -> Result<Goal, ErrorBody> {
    let CallRequest { space, kind, goal, chunk, limit, at_least, as_of, once, depth, .. } = request;
    // Indexes and sessions are meaningful only in the space that they are from.
    let is_local = space == Some(here);
    if !is_local && (once.is_some() || as_of.is_some()) {
        let text = "the agent is in a different space than the request: select the agent's space \
             with --space";
        return Err(error(Code::BadRequest, text));
    }
    // Keys and proofs tell of facts that the program does not export.
    let is_member = is_local && matches!(&*caller.role, "voter" | "learner");
    if !is_member && (request.tells_reads || matches!(kind, GoalKind::Part { .. })) {
        return Err(error(
            Code::Refused,
            "only members of an agent's space may see its proofs and which facts it has read",
        ));
    }
    if depth > synod_engine_client::goal::MAX_CALL_DEPTH {
        return Err(error(Code::Refused, "too many nested calls between agents"));
    }
    let context = GoalContext {
        at_least: if is_local { at_least } else { 0 },
        is_read_only: request.is_read_only || matches!(kind, GoalKind::Part { .. }),
        as_of,
        depth,
        secrets: request.secrets,
        ..GoalContext::of(Some(caller), rights)
    };
    let step = Some(Arc::default());
    let mut goal =
        Goal { kind, text: goal, limit, once, step, ..Goal::call(Vec::new(), chunk, context) };
    if request.is_for_rebuild {
        goal.report_refusals(CallingRebuild::default());
    }
    if request.tells_reads {
        goal.report_reads(Arc::default());
    }
    Ok(goal)
}

/// Returns a function that returns the encoded remarks which are to precede the next event of a goal.
fn remarks_of(goal: &Goal) -> impl FnMut(&SideEvent) -> Vec<Vec<u8>> + use<> {
    let (behind, reports) = (Arc::clone(&goal.agent_behind), goal.reports.clone());
    let mut told = Sources::default();
    move |event| {
        let mut remarks = Vec::new();
        if behind.swap(false, Ordering::Relaxed) {
            remarks.push(Remark::AgentBehind.encode().to_vec());
        }
        if reports.rebuild.as_ref().is_some_and(CallingRebuild::take_refusals) {
            remarks.push(Remark::RebuildRefused.encode().to_vec());
        }
        if let Some(reads) = &reports.reads {
            let is_last = matches!(event, SideEvent::End { .. });
            let now = reads.sources(if is_last { MAX_KEYS } else { MAX_INTERIM_KEYS });
            if now != told {
                let exact = Some(sources::encode(&now)).filter(|it| it.len() <= MAX_BYTES);
                remarks.push(exact.unwrap_or_else(|| sources::encode(&reads.sources(0))));
                told = now;
            }
        }
        remarks
    }
}

/// Returns the role of a peer that shares a space.
fn role_of(space: &Space, peer: &[u8]) -> &'static str {
    match space.membership().of_peer(peer) {
        Some((_, member)) if member.part == MemberRole::Voter => "voter",
        Some(_) => "learner",
        None => "observer",
    }
}
