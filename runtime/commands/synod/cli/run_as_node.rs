//! `synod run FILE` without a running node: the command is the node, too.

use super::detach;
use super::following::{
    MAX_EARLIER_LINES, POLL_INTERVAL, is_alive, is_starting, is_there, reload_if, verdict, watch,
};
use super::foreground::{Foreground, NodeArgs};
use super::resending;
use super::space_setup::SpaceSetup;
use super::watch::Watch;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};
use synod_api::clock::unix_micros;
use synod_api::{AgentInfo, ErrorBody, LogLine, RunRequest};
use synod_api::{Code, SOCKET_NAME};
use synod_cli::{Failure, Global, Verdict, say};
use synod_context::Expected;
use synod_node::Node;
use synod_supervisor::placement;
use synod_udp_shim::network::monitor::Monitor;
use synod_verbs::lines;
use tokio::sync::{mpsc, oneshot};

const CLAIM_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long printing the rest of an agent's output may take after the node has stopped.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts the node again if it has agents that are to outlive this command: those that are `deployed`, and those that other
/// commands have detached.
pub(super) fn go_on_in_background(
    global: &Global,
    data: &Path,
    args: &NodeArgs,
    (begun, deployed): (SystemTime, Vec<String>),
) -> Result<(), Failure> {
    let mut detached = [synod_context::detached_since(data, begun), deployed].concat();
    detached.sort();
    detached.dedup();
    if detached.is_empty() {
        return Ok(());
    }
    detach::start(data, args, None, global.verbosity())?;
    say(format_args!(
        "[node] continues in the background with {}; stop it with `synod down`",
        detached.join(", ")
    ));
    Ok(())
}

/// Runs a node in this process for as long as the agent runs. If Ctrl-C has ended it, also returns its deployed agents.
pub(super) async fn run_as_node(
    global: &Global,
    data: &Path,
    (mut args, monitor): (NodeArgs, Option<Arc<Monitor>>),
    mut request: RunRequest,
    setup: SpaceSetup,
    is_watched: bool,
) -> Result<(Verdict, Option<Vec<String>>), Failure> {
    let watch = watch(&request, is_watched)?;
    args.awaits_agent = true;
    let mut foreground = Foreground::start(data, args, monitor).await?;
    let expected = foreground.node.agents.expect_agent(&request);
    if let Err(failure) = setup.apply_here(&foreground.node, &mut request).await {
        foreground.stop().await?;
        return Err(failure);
    }
    let ended = run_here(global, data, &mut foreground, (request, setup, expected), watch).await;
    let node = &foreground.node;
    // The other replicas of a cluster take them over.
    let deployed = foreground
        .is_interrupted
        .then(|| if node.cluster.is_some() { Vec::new() } else { node.agents.keep_deployed() });
    foreground.stop().await?;
    let verdict = match ended? {
        Ended::Agent(verdict) => verdict?,
        // The agent may print while it is stopped.
        Ended::Stopped(printed) => {
            if let Ok(Ok(printed)) = tokio::time::timeout(OUTPUT_TIMEOUT, printed).await {
                printed?;
            }
            Verdict::Yes
        }
    };
    Ok((verdict, deployed))
}

type Printed = oneshot::Receiver<Result<(), Failure>>;

/// The reason for which the node stops.
enum Ended {
    /// The agent has ended, or its output cannot be printed.
    Agent(Result<Verdict, Failure>),
    /// A signal or a client requested it; output is still being printed.
    Stopped(Printed),
}

/// Runs the agent until it ends or the node is to stop. A replica goes on whatever becomes of its agent: its cluster needs
/// the vote, and the operator the node.
async fn run_here(
    global: &Global,
    data: &Path,
    foreground: &mut Foreground,
    (request, setup, expected): (RunRequest, SpaceSetup, Arc<Expected>),
    watch: Option<Watch>,
) -> Result<Ended, Failure> {
    let mut begins = unix_micros();
    let (node, stopped) = (foreground.node.clone(), Ended::Agent(Ok(Verdict::Yes)));
    let is_replica = node.cluster.is_some();
    let started = match is_replica {
        true => start_on_replica(foreground, request, &setup).await,
        false => start(foreground, request, &setup).await?,
    };
    let Some(AgentInfo { name, space, state, .. }) = started else { return Ok(stopped) };
    drop(expected);
    node.awaits_agent.store(false, Ordering::Relaxed);
    if state != "stopped" || is_replica {
        let socket = data.join(SOCKET_NAME);
        let does = if matches!(&*state, "failed" | "stopped") { "does not run" } else { "runs" };
        say(format_args!(
            "[node] listening on {}; agent {name} {does} in space {space}; Ctrl-C ends both",
            socket.display()
        ));
    }
    let reload = || async { node.agents.reload(&name).await.map_err(Failure::from) };
    let mut reloading = pin!(reload_if(watch, reload));
    loop {
        match node.agents.logs(&name, MAX_EARLIER_LINES, true, true) {
            Ok(lines) => {
                let mut printed = print_in_thread(global, lines, begins);
                tokio::select! {
                    failure = &mut reloading => return Err(failure),
                    () = foreground.stop_requested() => return Ok(Ended::Stopped(printed)),
                    printed = &mut printed => if let Ok(Err(failure)) = printed {
                        return Ok(Ended::Agent(Err(failure)));
                    },
                }
            }
            Err(_) if is_replica => {}
            Err(why) => return Err(why.into()),
        }
        begins = unix_micros();
        loop {
            // First, since the agent is back by the time that its space is rejoined.
            let is_rejoining = node.spaces.is_rejoining(&space);
            let agents = node.agents.list().await;
            if !is_rejoining && is_there(&agents, &name) {
                break;
            }
            if !is_replica && !is_rejoining && !is_starting(&agents, &name) {
                return Ok(Ended::Agent(verdict(&agents, &name)));
            }
            if is_to_stop(foreground, POLL_INTERVAL).await {
                return Ok(stopped);
            }
        }
    }
}

/// Waits for a time. Returns whether the node is to stop.
async fn is_to_stop(foreground: &mut Foreground, time: Duration) -> bool {
    tokio::time::timeout(time, foreground.stop_requested()).await.is_ok()
}

/// Has the node keep the agent once the cluster has formed, and waits for its first start. `None` if the node is to stop.
async fn start_on_replica(
    foreground: &mut Foreground,
    mut request: RunRequest,
    setup: &SpaceSetup,
) -> Option<AgentInfo> {
    let node = foreground.node.clone();
    say(format_args!(
        "[node] the agent starts when the cluster has formed; `synod status` shows the progress"
    ));
    while node.cluster.as_ref().is_some_and(|it| !it.can_serve()) {
        if is_to_stop(foreground, POLL_INTERVAL).await {
            return None;
        }
    }
    if resending::check_here(&node, &request, setup.asks).await.is_err() {
        // The other replicas may need this one's vote, so it stays up.
        say(format_args!("[node] the agent has not started: add --yes, or leave out --from"));
        while !is_to_stop(foreground, CLAIM_RETRY_INTERVAL).await {}
        return None;
    }
    let mut reported = None;
    let name = loop {
        setup.date(&mut request);
        let kept = match node.spaces.get(request.space.as_deref()) {
            Ok(space) => placement::keep_running(&node.agents, space, request.clone()).await,
            Err(why) => Err(why),
        };
        match kept {
            Ok(name) => break name,
            Err(why) if reported.replace(why.code.clone()).as_ref() != Some(&why.code) => {
                say(format_args!("[node] the agent has not started: {}", why.message));
            }
            Err(_) => {}
        }
        if is_to_stop(foreground, CLAIM_RETRY_INTERVAL).await {
            return None;
        }
    };
    loop {
        let agent = node.agents.list().await.into_iter().find(|it| it.name == name);
        if let Some(agent) = agent.filter(|it| it.state != "starting") {
            return Some(agent);
        }
        if is_to_stop(foreground, POLL_INTERVAL).await {
            return None;
        }
    }
}

/// Starts the agent, as soon as its space takes a claim. `None` if the node is to stop.
async fn start(
    foreground: &mut Foreground,
    mut request: RunRequest,
    setup: &SpaceSetup,
) -> Result<Option<AgentInfo>, Failure> {
    let (node, mut reported) = (foreground.node.clone(), None);
    resending::check_here(&node, &request, setup.asks).await?;
    loop {
        let why = match run_agent(&node, &mut request, setup).await {
            Ok(agent) => return Ok(Some(agent)),
            Err(why) => why,
        };
        let shared = node.spaces.get(request.space.as_deref()).ok().filter(|it| !it.is_alone());
        let is_full = shared.is_some_and(|it| it.proposer().why_disk_is_low().is_some());
        let until = match why.code {
            // This may be the first of several nodes that are being restarted.
            Code::NoQuorum => "a majority of its space's voters is reachable",
            // The node's advice needs a node, and this one ends with the command.
            Code::Exists => {
                return Err(Failure::error(
                    "a detached agent with this name already starts with the node: start the node \
                     and that agent with `synod up`, or choose another name with --agent",
                ));
            }
            // The other members need this one, and so does `synod space retain`.
            Code::NotClaimed | Code::Engine | Code::Disk if is_full => "the disk has room",
            _ => return Err(why.into()),
        };
        if reported.replace(until) != Some(until) {
            say(format_args!("[node] the agent waits until {until}; Ctrl-C ends both"));
        }
        if is_to_stop(foreground, CLAIM_RETRY_INTERVAL).await {
            return Ok(None);
        }
    }
}

/// Runs the agent on the node. If its space is rejoined meanwhile, the outcome of the claim is unknown, and the new
/// member claims the agent again.
async fn run_agent(
    node: &Node,
    request: &mut RunRequest,
    setup: &SpaceSetup,
) -> Result<AgentInfo, ErrorBody> {
    let space = request.space.clone();
    let space = space.as_deref();
    loop {
        let before = member(node, space).await;
        setup.date(request);
        let ran = synod_node::run_agent(&node.spaces, &node.agents, request.clone()).await;
        if !ran.as_ref().is_err_and(|why| why.code == Code::NotClaimed) {
            return ran;
        }
        while space.is_some_and(|space| node.spaces.is_rejoining(space)) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        if member(node, space).await == before {
            return ran;
        }
        // If the claim was committed, the agent may have been restarted by now.
        let agents = node.agents.list().await;
        if let Some(agent) =
            agents.into_iter().find(|agent| agent.program == request.program && is_alive(agent))
        {
            return Ok(agent);
        }
    }
}

/// Returns this node's member id in a space.
async fn member(node: &Node, space: Option<&str>) -> Option<u64> {
    let members = node.memberships.roster(space).await.ok()?.list().await.ok()?.members;
    members.iter().find(|member| member.is_here).map(|member| member.id)
}

/// Prints in a separate thread, so that a blocked terminal does not block the node.
fn print_in_thread(global: &Global, mut lines: mpsc::Receiver<LogLine>, begins: u64) -> Printed {
    let (done, printed) = oneshot::channel();
    let mut out = global.out();
    std::thread::spawn(move || {
        let mut print_all = || {
            while let Some(line) = lines.blocking_recv() {
                lines::print_output(&mut out, &line, begins)?;
            }
            Ok(())
        };
        drop(done.send(print_all()));
    });
    printed
}
