//! Agents that a member of a space starts on another one.
//!
//! The program travels through the log, with its author and hash, as the versions of modules do. The other node is only
//! told to start it; its owner decides whether it does (`synod up --accept`).

use super::place_wire::{Request, decode, encode, read_reply};
use crate::lifecycle::info::info;
use crate::placement::placed::{self, check_options, text_name};
use crate::{Agents, StartReason};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_agent_core::Release;
use synod_api::{AgentInfo, AgentOptions, Code, EngineKind, ErrorBody, Placed, RunRequest, error};
use synod_bridge::{PeerId, Stream};
use synod_context::begun::Begun;
use synod_core::apply::MemberRole;
use synod_net::framing::{read_message, write_message};
use synod_net::{Net, Place};
use synod_programs::definition::name_of;
use synod_programs::versions;
use synod_programs::{choice, sources};
use synod_remote::call::with_timeout;
use synod_space::Space;
use synod_term::cbor::Writer;
use tokio::time::timeout;

/// The protocol of the stream.
pub(crate) const PLACE: &str = "synod/place/1";
/// Bytes of a request or a reply, at most.
const MAX_BYTES: usize = 1 << 20;
/// How long another node may take to load a program.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// How long it may take until a moved agent runs on its new node.
const MOVE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A program that the log has.
struct Program {
    space: Space,
    agent: String,
    /// The index at which it was recorded.
    index: u64,
    options: AgentOptions,
}

/// Starts a program as an agent of a member: on `on`, on the first that accepts it if that is `any`, and on this node
/// without it. It then stands by on `standby` further members, on this one last.
pub fn place<'a>(
    agents: &'a Agents,
    space: &'a Space,
    mut run: RunRequest,
    on: Option<&'a str>,
    standby: usize,
    author: &'a str,
) -> BoxFuture<'a, Result<Placed, ErrorBody>> {
    Box::pin(async move {
        let begun = Begun::of(space, &run);
        let _expected = agents.context.expected.add(&name_of(&run), Some(space), begun.after);
        let inherited = choice::inherit(space, &mut run).await;
        let program = publish_program(space, &run, author).await?;
        let others = others(agents, space);
        let mut refused = Vec::new();
        let (node, mut info) = match on {
            None => {
                let (run, reason) =
                    (RunRequest { keep: true, ..run.clone() }, StartReason::Requested);
                let info = agents.start_since(space.clone(), run, reason, begun).await?;
                (agents.context.node.clone(), info)
            }
            Some("any") => {
                let first = start_at_first(agents, &program, others.values(), &mut refused).await;
                first.ok_or_else(|| {
                    let text = format!("the space {} has no other member", space.name());
                    refused.pop().unwrap_or_else(|| error(Code::NotFound, text))
                })?
            }
            Some(node) => {
                let place = others.get(node).ok_or_else(|| no_member(space, node, &others))?;
                (place.node.clone(), start_at(agents, &program, place).await?.0)
            }
        };
        let mut left: Vec<&Place> = others.values().filter(|place| place.node != node).collect();
        let mut copies = Vec::new();
        while copies.len() < standby {
            let Some((copy, _)) =
                start_at_first(agents, &program, left.iter().copied(), &mut refused).await
            else {
                break;
            };
            // Those before it have refused.
            left.retain(|place| place.node > copy);
            copies.push(copy);
        }
        if copies.len() < standby && node != agents.context.node {
            run_here(agents, space, &run).await?;
            copies.push(agents.context.node.clone());
        }
        if copies.len() < standby {
            let why = refused.pop().map(|why| format!(": {}", why.message)).unwrap_or_default();
            let text = format!(
                "{} is running on {node}, but has standbys on only {} of {standby} nodes{why}",
                program.agent,
                copies.len()
            );
            return Err(error(Code::Refused, text));
        }
        info.warnings.extend(inherited);
        Ok(Placed { node, agent: info, standby: copies })
    })
}

/// Hands an agent of this node over to another member, between two events. If it stood by there, it then stands by
/// here.
pub async fn hand_over(
    agents: &Agents,
    name: &str,
    node: &str,
    author: &str,
) -> Result<AgentInfo, ErrorBody> {
    let agent = agents.context.find(name)?;
    let space = agent.space.clone();
    let here = &agents.context.node;
    if !agent.status.is_running() {
        let holder = info(&agents.context, &agent).await.holder.filter(|it| it != here);
        let holder = holder.map(|it| format!(", {it}")).unwrap_or_default();
        let text =
            format!("{name} does not run on {here}: move it from the node that has it{holder}");
        return Err(error(Code::Stopped, text));
    }
    let run = agents.run_request(&agent.definition);
    let is_deployed = agent.side_engines.is_deployed.load(Ordering::Relaxed);
    let own = info(&agents.context, &agent).await;
    drop(agent);
    let others = others(agents, &space);
    let place = others.get(node).ok_or_else(|| no_member(&space, node, &others))?;
    // It stands by there, since it is held here.
    let (info, stood_by) = match is_deployed {
        true if agents.others_with(name, &space).contains(place) => (own, true),
        true => {
            return Err(error(
                Code::Refused,
                format!("{name} is deployed, but has no standby on {node}: see `synod status`"),
            ));
        }
        false => {
            // A node that stands by has its own permissions, or it would not say so.
            let options = match agents.others_with(name, &space).contains(place) {
                true => run.options.without_grants(),
                false => run.options.clone(),
            };
            let theirs = RunRequest { options, ..run.clone() };
            start_at(agents, &publish_program(&space, &theirs, author).await?, place).await?
        }
    };
    let transient = agents.context.transient_agents.lock().get(name).cloned();
    agents.stop_for(name, Release::To(node.to_owned())).await?;
    let is_there = async {
        loop {
            let (agent, wanted) = (name.to_owned(), node.to_owned());
            let look = space.read_state(move |state| {
                state.agents().get(&agent).is_some_and(|a| a.holder.as_ref() == Some(&wanted))
            });
            match look.await {
                Some(true) => return true,
                Some(false) => tokio::time::sleep(POLL_INTERVAL).await,
                None => return false,
            }
        }
    };
    let has_moved = matches!(timeout(MOVE_TIMEOUT, is_there).await, Ok(true));
    if is_deployed || transient.is_some() {
        // The space or the node's own command keeps it here, so nothing is saved for it.
        agents.context.transient_agents.lock().extend(transient.map(|it| (name.to_owned(), it)));
        agents.resume(space, run).await?;
    } else if stood_by && has_moved {
        run_here(agents, &space, &run).await?;
    }
    if !has_moved {
        let text = format!(
            "{name} has left {here}, and {node} has not taken it over yet: `synod agent list` on {node} says why"
        );
        return Err(error(Code::Unreachable, text));
    }
    Ok(AgentInfo { state: "running".to_owned(), holder: Some(node.to_owned()), ..info })
}

/// Puts the program of an agent into the log, for other members.
async fn publish_program(
    space: &Space,
    run: &RunRequest,
    author: &str,
) -> Result<Program, ErrorBody> {
    let (agent, owned) = (name_of(run), PathBuf::from(&run.program));
    check_options(&run.options)?;
    let text = tokio::task::spawn_blocking(move || sources::bundle(&owned)).await;
    let text = text.map_err(|e| error(Code::Internal, e.to_string()))??;
    let index = versions::record_program(space, &text_name(&agent), &text, author).await?;
    // A node of 0.2.0 refuses this option. So it is sent exactly if that node cannot run the program.
    let engine =
        Some(EngineKind::of(&text, run.options.engine)).filter(|it| *it == EngineKind::Swi);
    let options = AgentOptions { engine, ..run.options.clone() };
    Ok(Program { space: space.clone(), agent, index, options })
}

/// Starts an agent on this node, which stands by if another one runs it.
async fn run_here(
    agents: &Agents,
    space: &Space,
    run: &RunRequest,
) -> Result<AgentInfo, ErrorBody> {
    agents.run(space.clone(), RunRequest { keep: true, ..run.clone() }).await
}

/// Starts an agent on the first of these members that accepts it.
async fn start_at_first(
    agents: &Agents,
    program: &Program,
    places: impl Iterator<Item = &Place>,
    refused: &mut Vec<ErrorBody>,
) -> Option<(String, AgentInfo)> {
    for place in places {
        match start_at(agents, program, place).await {
            Ok((info, _)) => return Some((place.node.clone(), info)),
            Err(why) => refused.push(why),
        }
    }
    None
}

/// Starts an agent for a peer that is a member of its space.
pub(crate) async fn serve_place(
    agents: &Agents,
    net: &Net,
    peer: PeerId,
    mut stream: Stream,
) -> io::Result<()> {
    let bytes = with_timeout(read_message(&mut stream, MAX_BYTES)).await?;
    let request = decode(&bytes).map_err(io::Error::other)?;
    let mut w = Writer::new();
    match start_for_peer(agents, net, peer, request).await {
        Ok((info, was_there)) => {
            let info = serde_json::to_string(&info).map_err(io::Error::other)?;
            w.array(3).uint(0).text(&info).bool(was_there);
        }
        Err(ErrorBody { code, message, .. }) => {
            w.array(3).uint(1).text(code.as_str()).text(&message);
        }
    }
    write_message(&mut stream, w.as_slice()).await
}

async fn start_for_peer(
    agents: &Agents,
    net: &Net,
    peer: PeerId,
    request: Request,
) -> Result<(AgentInfo, bool), ErrorBody> {
    let Request { membership_proofs, space, agent, index, options } = request;
    let here = &agents.context.node;
    let rights = net.rights_of(peer, &membership_proofs);
    let spaces = net.spaces();
    let space = rights.and_then(|rights| {
        spaces.into_iter().find(|known| known.id() == space && rights.cover(known))
    });
    let Some(space) = space else {
        let text = format!("node {here} does not share this space with the requesting node");
        return Err(error(Code::Refused, text));
    };
    if !agents.context.deployed.accepts(&space) {
        let text = format!(
            "node {here} accepts no programs: to let members start agents there, start that node \
             with `synod up --accept members`"
        );
        return Err(error(Code::Refused, text));
    }
    check_options(&options)?;
    if !space.wait_for_index(index).await {
        let text = format!("node {here} has not received the program yet: try again");
        return Err(error(Code::Behind, text));
    }
    let known = versions::versions(&space, &text_name(&agent)).await;
    let version = known.unwrap_or_default().pop().ok_or_else(|| {
        error(Code::NotFound, format!("the space {} has no program of {agent}", space.name()))
    })?;
    // It may stand by here already.
    let known = agents.context.agent(&agent).filter(|known| known.status.is_alive());
    if let Some(known) = known.filter(|known| known.space.id() == space.id()) {
        let path = known.definition.program.clone();
        let text = tokio::task::spawn_blocking(move || sources::bundle(&path)).await;
        let engine = |options: &AgentOptions| EngineKind::of(&version.text, options.engine);
        if !text.is_ok_and(|text| text.is_ok_and(|text| text == version.text))
            || engine(&options) != engine(&known.definition.options)
        {
            let text = format!(
                "node {here} already has {agent}, with another program or engine: run `synod \
                 agent stop {agent}` there, and try again"
            );
            return Err(error(Code::Exists, text));
        }
        return Ok((info(&agents.context, &known).await, true));
    }
    let program = placed::write(&agents.context, &agent, version.text).await?;
    let run = RunRequest {
        program: program.to_string_lossy().into_owned(),
        name: Some(agent),
        space: Some(space.name().to_owned()),
        options,
        keep: true,
        from: None,
        elapsed_ms: None,
    };
    let name = run.name.as_deref().unwrap_or_default();
    tracing::info!("{peer} starts the agent {name} on this node");
    Ok((agents.start_since(space, run, StartReason::Requested, Begun::after(index)).await?, false))
}

/// Starts an agent on another member. Returns also whether it was there before.
async fn start_at(
    agents: &Agents,
    program: &Program,
    place: &Place,
) -> Result<(AgentInfo, bool), ErrorBody> {
    let Program { space, agent, index, options } = program;
    let unreachable = |why: String| {
        error(Code::Unreachable, format!("node {} cannot be reached: {why}", place.node))
    };
    let net = agents.context.net().ok_or_else(|| unreachable("the network is down".to_owned()))?;
    let membership_proofs = net.tokens_for(place.peer, |known| known.id() == space.id());
    let request = Request {
        membership_proofs,
        space: space.id(),
        agent: agent.clone(),
        index: *index,
        options: options.clone(),
    };
    let asked = async {
        let mut stream = net.open_to(place, PLACE).await?;
        let failed = |e: io::Error| e.to_string();
        write_message(&mut stream, &encode(&request)?).await.map_err(failed)?;
        read_message(&mut stream, MAX_BYTES).await.map_err(|e| match options.engine {
            Some(_) => format!("{e}; if it runs Synod 0.2.0, which has no engine swi, upgrade it"),
            None => e.to_string(),
        })
    };
    let reply = timeout(START_TIMEOUT, asked).await;
    let reply = reply.map_err(|_| unreachable("the node does not answer".to_owned()))?;
    let reply = read_reply(&reply.map_err(unreachable)?).map_err(|e| unreachable(e.to_string()))?;
    reply.map_err(|e| match e.code {
        Code::Engine => error(e.code, format!("on node {}: {}", place.node, e.message)),
        _ => e,
    })
}

/// Returns the other members of a space, by name.
fn others(agents: &Agents, space: &Space) -> BTreeMap<String, Place> {
    let membership = space.membership();
    let members = membership.members().values().filter(|m| m.part != MemberRole::Admitted);
    let place = |member: &synod_core::apply::Member| {
        let peer = PeerId::from_bytes(&member.peer).ok()?;
        Some((member.node.clone(), Place { peer, node: member.node.clone() }))
    };
    members.filter_map(place).filter(|(node, _)| *node != agents.context.node).collect()
}

fn no_member(space: &Space, node: &str, others: &BTreeMap<String, Place>) -> ErrorBody {
    let names: Vec<&str> = others.keys().map(String::as_str).collect();
    let text = match names.is_empty() {
        true => format!("the space {} has no member besides this node", space.name()),
        false => format!(
            "{node} is not another member of the space {}; the others are {}",
            space.name(),
            names.join(", ")
        ),
    };
    error(Code::NotFound, text)
}
