//! Starts, lists, reloads and stops agents.

pub(crate) mod drain;
pub(crate) mod hearing;
pub(crate) mod in_space;
pub mod info;
mod partitions;
pub(crate) mod pauses;
pub(crate) mod retention;

use crate::datagrams::{multicast, udp};
use crate::task::{self, HALTED};
use crate::{Agents, StartReason};
use drain::end_now;
use futures_util::future::BoxFuture;
use info::info;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use synod_agent_core::{LoadReason, Release, Request};
use synod_api::{AgentInfo, Code, ErrorBody, LogLine, Problem, Reloaded, RunRequest, error};
use synod_context::AgentHandle;
use synod_context::agent::missed;
use synod_context::agent::request::{Reply, request, tell};
use synod_context::begun::Begun;
use synod_engine_client::log::AgentLog;
use synod_engines::load::beginning;
use synod_goals::clients::MAX_QUEUED_EVENTS;
use synod_net::Place;
use synod_programs::definition::{Definition, definition_of};
use synod_programs::file_names::as_original;
use synod_programs::{LoadError, describe, warning};
use synod_space::Space;
use synod_store::folder::LOCAL;
use synod_udp_shim::Join;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Capacity of the queue of requests to an agent's task.
const MAX_TASK_REQUESTS: usize = 16;
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

impl Agents {
    /// Starts an agent. Returns once its program is loaded and the node that holds it is known.
    pub async fn run(&self, space: Space, run: RunRequest) -> Result<AgentInfo, ErrorBody> {
        self.start_for(space, run, StartReason::Requested).await
    }

    /// Starts an agent again after a rejoin, a move or a swap. Unlike `run`, this takes no permission or version away.
    pub async fn resume(&self, space: Space, run: RunRequest) -> Result<AgentInfo, ErrorBody> {
        self.start_for(space, run, StartReason::Resumed).await
    }

    async fn start_for(
        &self,
        space: Space,
        run: RunRequest,
        reason: StartReason,
    ) -> Result<AgentInfo, ErrorBody> {
        let begun = Begun::of(&space, &run);
        self.start_since(space, run, reason, begun).await
    }

    /// Starts an agent that handles the events since `begun` if it is new.
    pub(crate) async fn start_since(
        &self,
        space: Space,
        run: RunRequest,
        reason: StartReason,
        begun: Begun,
    ) -> Result<AgentInfo, ErrorBody> {
        let definition = Arc::new(definition_of(&space, &run)?);
        let name = definition.name.clone();
        let _expected = self.context.expected.add(&name, Some(&space), begun.after);
        let known = self.context.agent(&name).filter(|agent| agent.status.is_alive());
        // So the node's owner gives a deployed agent its limits and permissions.
        let gives_way = |it: &AgentHandle| {
            matches!(reason, StartReason::Requested)
                && it.space.is(&space)
                && self.context.is_of_deployment(&it.definition)
        };
        if let Some(known) = known.as_ref().filter(|it| !gives_way(it)) {
            return Err(already_runs(&name, known));
        }
        let is_requested = reason.is_requested();
        // An agent that nobody has just asked for waits for a missing secret, and does not fail.
        let exposed =
            if is_requested { synod_context::http::check_grants(&definition)? } else { Vec::new() };
        if let Some(known) = known {
            self.end(&known, Release::ToAny).await;
        }
        if is_requested && self.context.deployed.accepts(&space) {
            // A node that was away may not know that another program is deployed.
            drop(timeout(CATCH_UP_TIMEOUT, space.read_index()).await);
        }
        let begins_at = match &run.from {
            Some(from) => Some(beginning::find(&space, from).await?),
            None => None,
        };
        let folder = self.context.folders.make(&name)?;
        let captures = self.join_multicast(&definition.options.multicast).await?;
        let (requests, receiver) = mpsc::channel(MAX_TASK_REQUESTS);
        let log = AgentLog::open_in(&folder, &space);
        let begun = begins_at.is_none().then_some(begun);
        let handle = AgentHandle::new(
            &self.context,
            Arc::clone(&definition),
            space.clone(),
            log,
            requests,
            begun,
        );
        let before = self.context.agent(&name);
        handle
            .side_engines
            .wants_file
            .store(matches!(reason, StartReason::Requested), Ordering::Relaxed);
        if let Err(known) = self.context.register(&handle) {
            return Err(already_runs(&name, &known));
        }
        let is_kept = self.context.is_kept(&name);
        // Asked after the registration, so that `end_agents_of` finds each agent that gets past this.
        let is_closing = self.context.is_closing(&space);
        if is_closing && !is_requested || matches!(reason, StartReason::Kept(_)) && !is_kept {
            handle.status.set_stopped("stopped");
            return Ok(info(&self.context, &handle).await);
        }
        match is_requested {
            true => missed::clear(&folder),
            false => handle.status.add_missed(missed::load(&folder)),
        }
        let was_known = is_kept || before.is_some() || !is_requested;
        let how = (reason, run.keep, begins_at);
        let started = match is_closing {
            true => Err(LoadError::space_closed()),
            false => task::start(&self.context, &handle, receiver, how).await,
        };
        match started {
            Ok(mut warnings) => {
                warnings.extend(beginning::warning_of_cut(&run, begins_at));
                warnings.extend(
                    self.warn_of_deployment(&handle)
                        .filter(|_| !self.context.is_of_deployment(&definition)),
                );
                warnings.extend(exposed.into_iter().map(|text| warning(&run.program, text)));
                warn(&handle, warnings);
                if is_open(&handle) {
                    let text = format!(
                        "every member of the space {} can call all predicates of {name}: restrict \
                         that with `:- exported([NAME/ARITY]).`",
                        space.name()
                    );
                    handle.log.line("warning", &text);
                }
                udp::start(captures, &handle, &self.context);
                // So that other nodes find it at once.
                if let Some(net) = self.context.net() {
                    net.announce();
                }
                Ok(info(&self.context, &handle).await)
            }
            // As a script does, it has done its work while it was loaded.
            Err(LoadError::Halted(warnings)) => {
                handle.log.end_line();
                warn(&handle, warnings);
                handle.log.line("info", HALTED);
                handle.status.set_stopped("the program called halt");
                handle.log.close();
                Ok(info(&self.context, &handle).await)
            }
            Err(e) => {
                handle.status.set_failed(&e.to_string());
                handle.log.line("error", &format!("the agent was not started: {e}"));
                // An agent that ran here before stays listed, so that it can be restarted.
                if !was_known {
                    self.context.unregister(&name);
                }
                // It was a new agent that was refused, so the one that has this name is as it was.
                let is_new = begins_at.is_some() && definition.options.rebuild.is_none();
                if let Some(before) = before.filter(|_| is_new) {
                    drop(self.context.register(&before));
                }
                Err(e.body())
            }
        }
    }

    /// Joins an agent's multicast groups.
    async fn join_multicast(&self, specs: &[String]) -> Result<Vec<Join>, ErrorBody> {
        if specs.is_empty() {
            return Ok(Vec::new());
        }
        let (specs, monitor) = (specs.to_vec(), self.monitor.clone());
        let joined = spawn_blocking(move || multicast::open(&specs, monitor.as_deref())).await;
        joined.map_err(|e| error(Code::Internal, e.to_string()))?
    }

    /// Returns all agents that this node has run since it started.
    pub async fn list(&self) -> Vec<AgentInfo> {
        let mut all = Vec::new();
        for agent in self.context.agents() {
            all.push(info(&self.context, &agent).await);
        }
        all
    }

    /// Stops an agent; it is not started again with the node.
    pub async fn stop(&self, name: &str) -> Result<(), ErrorBody> {
        self.stop_for(name, Release::ToAny).await
    }

    pub(crate) async fn stop_for(&self, name: &str, release: Release) -> Result<(), ErrorBody> {
        // A swap would start the agent again.
        self.swaps.wait_for_swap(name).await;
        self.context.find(name)?;
        // A start with the node may be under way. It registers the agent and then looks for this, so either it gives up or
        // its agent is the one that ends here. That may save its definition once more, and an error is told below.
        drop(self.context.folders.disable_autostart(name));
        self.context.transient_agents.lock().remove(name);
        let agent = self.context.find(name)?;
        agent.side_engines.stopped_at.store(agent.space.feed().applied(), Ordering::Relaxed);
        self.end(&agent, release).await;
        if agent.status.is_starting() {
            agent.status.set_stopped("stopped");
        }
        if agent.definition.options.toplevel {
            self.context.unregister(name);
        }
        self.context.folders.disable_autostart(name).map_err(|why| {
            error(
                Code::Disk,
                format!("{name} is stopped, but will start again with the node: {why}"),
            )
        })
    }

    /// Loads an agent's program as it is now, and replaces the engine between two events. Timers, watches and
    /// subscriptions go on.
    pub fn reload<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Reloaded, ErrorBody>> {
        Box::pin(async move {
            let agent = self.context.find(name)?;
            let wanted_file = agent.side_engines.wants_file.swap(true, Ordering::Relaxed);
            if let Some(mut result) = self.load(&agent, LoadReason::Reload).await {
                agent
                    .side_engines
                    .wants_file
                    .fetch_and(wanted_file || result.is_ok(), Ordering::Relaxed);
                // Instances of mode `each` have other names in the space.
                let is_the_one = agent.status.held().is_some_and(|(held, _)| held == name);
                if let Some(reloaded) =
                    result.as_mut().ok().filter(|it| it.is_new_epoch && is_the_one)
                {
                    let file = agent.definition.program.display().to_string();
                    reloaded.warnings.extend(self.warn_of_standbys(name, &file, &agent.space));
                }
                result
                    .iter_mut()
                    .for_each(|it| it.warnings.extend(self.warn_of_deployment(&agent)));
                return result.map_err(|e| {
                    if matches!(e.code, Code::Unknown | Code::Stopped) {
                        return e;
                    }
                    let message = format!(
                        "{}; reload failed, and the previous version is still running",
                        e.message
                    );
                    ErrorBody { message, ..e }
                });
            }
            let text = format!(
                "the agent {name} is not running: start it with `synod agent restart {name}`, which \
             also reloads its program"
            );
            Err(error(Code::Stopped, text))
        })
    }

    /// Has an agent's task load the program again. Returns `None` if the task has ended.
    pub async fn load(
        &self,
        agent: &AgentHandle,
        reason: LoadReason,
    ) -> Option<Result<Reloaded, ErrorBody>> {
        agent.drop_warm();
        let reply = request(&agent.requests, Request::Load(reason)).await?.pop();
        agent.drop_warm();
        self.context.live.solve_again(&agent.definition.name);
        let Reply::Loaded(result) = reply? else { return None };
        if result.is_ok() {
            // Those of another program end. The others get fresh engines, which also ends a pause.
            agent.partitions.ask_all(|| Request::CheckHeld).await;
            agent.partitions.ask_all(|| Request::Load(reason)).await;
        }
        Some(result)
    }

    /// Loads an agent's program as it is now, and begins a new epoch with it.
    pub fn restart<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Reloaded, ErrorBody>> {
        Box::pin(async move {
            let agent = self.context.find(name)?;
            if let Some(result) = self.load(&agent, LoadReason::Restart).await {
                return result;
            }
            // Its task has ended: it is run again from its definition.
            let definition = Arc::clone(&agent.definition);
            if definition.program.as_os_str().is_empty() {
                let why = agent.status.run_state().why.unwrap_or_default();
                let text =
                    format!("{why}; start the agent again with `synod run FILE --agent {name}`");
                return Err(error(Code::Damaged, text));
            }
            let run = self.run_request(&definition);
            let AgentInfo { name, epoch, warnings, .. } =
                self.start_for(agent.space.clone(), run, StartReason::Restarted).await?;
            Ok(Reloaded { agent: name, epoch, is_new_epoch: true, warnings })
        })
    }

    /// Returns the last `tail` lines of an agent's log and, with `follow`, those that are added later.
    pub fn logs(
        &self,
        name: &str,
        tail: usize,
        follow: bool,
        shows_source: bool,
    ) -> Result<mpsc::Receiver<LogLine>, ErrorBody> {
        let agent = self.context.find(name)?;
        let mut lines = agent.log.read(tail, follow);
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
        let subjects = Arc::clone(agent.space.subjects());
        let engines = Arc::downgrade(&agent.side_engines);
        let opened = move |line: LogLine| {
            let text = subjects.open_text(&line.text);
            let text = text.unwrap_or_else(|| "(about a forgotten subject)".to_owned());
            let sources = |file: &str| engines.upgrade().filter(|_| shows_source)?.source(file);
            let is_fault = matches!(&*line.level, "error" | "warning");
            LogLine {
                report: is_fault.then(|| synod_api::report::of(&text, &sources)).flatten(),
                text,
                ..line
            }
        };
        // The handle would keep the log open for ever.
        drop(agent);
        tokio::spawn(async move {
            loop {
                let line = tokio::select! {
                    line = lines.next() => line,
                    () = sender.closed() => return,
                };
                let Some(line) = line else { return };
                if sender.send(opened(line)).await.is_err() {
                    return;
                }
            }
        });
        Ok(receiver)
    }

    /// Ends all agents. Those that start with the node will start with it again.
    pub async fn shut_down(&self) {
        self.context.stop();
        for agent in self.context.agents() {
            // If the agent is released, another node can take over at once.
            let is_shared = agent.space.membership().members().len() > 1;
            let release = if is_shared { Release::ToAny } else { Release::No };
            end_now(&agent, release).await;
        }
    }

    /// Makes the deployed agents that `synod run` has started here start with the node, so that they keep their options.
    /// Returns the names of all deployed agents that run or stand by.
    pub fn keep_deployed(&self) -> Vec<String> {
        let mut deployed = self.context.agents();
        deployed.retain(|it| {
            it.status.is_alive() && it.side_engines.is_deployed.load(Ordering::Relaxed)
        });
        for definition in deployed.iter().map(|it| &it.definition) {
            if !self.context.is_of_deployment(definition)
                && let Err(why) = self.context.folders.enable_autostart(definition)
            {
                tracing::error!("{} will start without its options: {why}", definition.name);
            }
        }
        deployed.iter().map(|it| it.definition.name.clone()).collect()
    }

    /// Returns the requests that start the running agents of a space again.
    pub fn run_requests_of(&self, space: &str) -> Vec<RunRequest> {
        let agents = self.context.agents().into_iter();
        let agents = agents.filter(|a| a.definition.space == space && a.status.is_alive());
        agents.map(|agent| self.run_request(&agent.definition)).collect()
    }

    /// Ends the agents of a space without releasing them, before it is closed. None starts until it is opened again.
    pub async fn end_agents_of(&self, space: &Space) {
        self.context.begin_closing(space);
        for agent in self.context.agents().iter().filter(|a| a.definition.space == space.name()) {
            end_now(agent, Release::No).await;
        }
    }

    /// Returns the request that starts an agent again.
    pub fn run_request(&self, definition: &Definition) -> RunRequest {
        RunRequest {
            program: definition.program.to_string_lossy().into_owned(),
            name: Some(definition.name.clone()),
            space: Some(definition.space.clone()),
            options: definition.options.clone(),
            keep: self.context.folders.has_autostart(&definition.name),
            from: None,
            elapsed_ms: None,
        }
    }

    /// Has the running agents of a space check whether this node still holds them, if the space says that it does not.
    pub async fn check_held(&self, space: &Space) {
        partitions::release_orphans(&self.context, space).await;
        let of_space = self.context.agents().into_iter().filter(|agent| agent.space.is(space));
        let held: Vec<_> =
            of_space.filter_map(|it| Some((it.status.held()?, it.requests.clone()))).collect();
        if held.is_empty() {
            return;
        }
        let look = space.read_state(move |state| {
            for ((name, epoch), requests) in held {
                if state
                    .agents()
                    .get(&name)
                    .is_none_or(|it| it.epoch != epoch || it.holder.is_none())
                {
                    // If its queue is full, the agent's next commit shows it.
                    tell(&requests, Request::CheckHeld);
                }
            }
        });
        look.await;
    }

    /// Returns a warning if an agent that has just got another program stands by on other nodes, whose files stay as they are.
    pub fn warn_of_standbys(&self, name: &str, file: &str, space: &Space) -> Option<Problem> {
        let others: Vec<String> =
            self.others_with(name, space).into_iter().map(|place| place.node).collect();
        let text = format!(
            "{name} has standbys on {}, which can take over only with the same program: update \
             the file there too, or use `synod deploy`",
            others.join(", ")
        );
        (!others.is_empty()).then(|| warning(file, text))
    }

    fn warn_of_deployment(&self, agent: &AgentHandle) -> Option<Problem> {
        let text = "the agent is deployed, so its program comes from the space: change the program with \
             `synod deploy FILE`";
        let is_deployed = agent.side_engines.is_deployed.load(Ordering::Relaxed);
        is_deployed
            .then(|| warning(&agent.definition.program.display().to_string(), text.to_owned()))
    }

    /// Returns the other nodes that say that they run an agent of a space, or stand by for it.
    pub fn others_with(&self, name: &str, space: &Space) -> Vec<Place> {
        let Some(net) = self.context.net() else { return Vec::new() };
        net.nodes().nodes_where(|other| {
            let is_here = |n: usize| other.spaces.get(n).is_some_and(|of| of.id == space.id());
            let mut agents = other.agents.iter();
            other.node != self.context.node
                && agents.any(|known| known.name == name && known.space.is_some_and(is_here))
        })
    }

    /// Samples how much each agent has handled, for its rate.
    pub fn sample(&self, now: Instant) {
        for agent in self.context.agents() {
            agent.status.sample(now);
            agent.status.stalled_seconds(agent.space.feed().applied(), now);
        }
    }
}

fn warn(agent: &AgentHandle, warnings: Vec<Problem>) {
    warnings.iter().for_each(|warning| agent.log.line("warning", &describe(warning)));
    agent.status.set_warnings(warnings);
}

/// Whether other nodes can call an agent whose program does not say what they may call.
fn is_open(agent: &AgentHandle) -> bool {
    let is_shared = agent.space.name() != LOCAL;
    is_shared && !agent.definition.options.toplevel && agent.status.exports().is_empty()
}

fn already_runs(name: &str, known: &AgentHandle) -> ErrorBody {
    let program = as_original(&known.definition.program.to_string_lossy());
    let text = format!(
        "an agent named {name} is already running ({program}): stop it with `synod agent stop \
         {name}`, or choose another name with --agent"
    );
    error(Code::Exists, text)
}
