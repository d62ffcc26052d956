//! Begins an agent's task: loads the program, and claims the agent or stands by.

use super::questions::{check_fitness, claim_with, standing};
use super::{Task, kept};
use crate::StartReason;
use futures_util::future::BoxFuture;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use synod_agent_core::{Agent, Holder, LettersFirst, Note, Program, Settings, Standing, Tenure};
use synod_api::{AgentOptions, Code, Problem};
use synod_context::agent::missed;
use synod_context::agent::request::TaskRequest;
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::command::{MAX_NAME_BYTES, Mode, partition_name};
use synod_core::kb::Position;
use synod_engine_client::engine::Engine;
use synod_engines::load::{beginning, check_shapes, declare_subjects_of, fitness, load_agent};
use synod_programs::alias::prefix;
use synod_programs::choice::engine_in;
use synod_programs::definition::too_long;
use synod_programs::{LoadError, Loaded, warning};
use tokio::sync::mpsc;
use tokio::time::Instant;

/// An agent that is to start.
struct Start<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    /// Whether somebody has asked for it. Otherwise it starts with the node.
    is_requested: bool,
    /// Whether it is to begin in the past, as only an agent can that the space does not know.
    is_new: bool,
    /// The last program here that was the agent's.
    shared: Option<[u8; 32]>,
}

/// Returns the warnings about the program, once the node that holds the agent is known.
///
/// The future is boxed, since each crate that awaits it would otherwise compile the agent's whole task again.
pub(crate) fn start<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    requests: mpsc::Receiver<TaskRequest>,
    (reason, keep, begins_at): (StartReason, bool, Option<Position>),
) -> BoxFuture<'a, Result<Vec<Problem>, LoadError>> {
    Box::pin(async move {
        let AgentParts { definition, space, status, .. } = &**handle;
        let name = definition.name.clone();
        let options =
            AgentOptions { max_memory: definition.max_memory(), ..definition.options.clone() };
        let folder = context.folders.of(&name);
        status.set_next_index(match begins_at {
            Some(first) => first.index,
            None => beginning::cursor_index(&context.node, &name, space).await,
        });
        let is_requested = reason.is_requested();
        let permit = if let StartReason::Kept(permit) = reason { Some(permit) } else { None };
        let is_new = begins_at.is_some() && options.rebuild.is_none();
        let mut shared = kept::read(&folder.join(kept::SHARED_PROGRAM)).flatten();
        let start = Start { context, handle, is_requested, is_new, shared };
        let (engine, loaded, mut tenure) = tokio::select! {
            loaded = start.load() => loaded?,
            () = context.wait_for_stop() => return Err(LoadError::given_up()),
        };
        handle.side_engines.is_instance.store(loaded.mode == Mode::Each, Ordering::Relaxed);
        // The next agent may load its program.
        drop(permit);
        let (program, mut warnings) = (loaded.for_core(), loaded.warnings.clone());
        warnings.extend(beginning::warning_of_twin(space, definition, &loaded).await);
        if is_requested
            && let Some(lost) = fitness::check_requested(context, handle, &loaded).await?
        {
            warnings.push(warning(&definition.program.display().to_string(), lost));
        }
        let before = start.claim(&mut tenure, &loaded, engine.pid).await?;
        let is_held = tenure.epoch > 0;
        status.doubts().is_resumed = !is_requested;
        let mut task = Task::new(context, handle, &tenure, requests, (engine, loaded));
        // Who is asked to stand by has the holder's program.
        if is_held || is_requested {
            task.note(Note::Shared(*shared.insert(program.hash))).await;
        }
        if let Some(to) = begins_at.filter(|_| is_held) {
            beginning::rewind(space, &tenure.agent, tenure.epoch, (tenure.cursor, to)).await?;
            status.begin_catch_up(to.index);
            status.doubts().begins_at = Some(to.index);
            tenure.cursor = to;
        }
        // Who starts the agent anew has taken note of what it has missed.
        if is_held && is_requested {
            drop(missed::register(space, &tenure.agent, |_| 0).await);
        }
        task.show_program();
        let is_edited = before.is_some_and(|hash| hash != program.hash)
            || kept::read(&folder.join(kept::LAST_FILES))
                .is_some_and(|it| it != Some(task.loaded.files_hash()));
        if is_held && program.letters {
            let first = if is_edited { LettersFirst::Due } else { LettersFirst::Done };
            task.note(Note::LettersFirst(first)).await;
        }
        if is_held {
            task.note(Note::Running).await;
            tracing::info!("agent {name}: runs in epoch {}, from {}", tenure.epoch, tenure.cursor);
        } else {
            tracing::info!("agent {name}: stands by");
        }
        // Done before the task can be stopped, which undoes it.
        if keep && let Err(why) = context.folders.enable_autostart(definition) {
            tracing::error!("{name} will not start with the node: {why}");
        }
        let rebuild_prefix = options.rebuild.as_ref().map(|of| prefix(&of.agent));
        let is_mended = is_held && program.letters && is_edited;
        let settings = Settings { name, options, rebuild_prefix, shared, is_mended };
        let agent = Agent::new(settings, program, tenure, task.now());
        tokio::spawn(task.run(agent));
        context.live.solve_again(&definition.name);
        Ok(warnings)
    })
}

impl Start<'_> {
    /// Starts the first engine.
    async fn load(&self) -> Result<(Engine, Loaded, Tenure), LoadError> {
        let (name, node) = (&self.handle.definition.name, self.context.node.clone());
        loop {
            let (engine, loaded) = load_agent(self.context, self.handle, 0, None).await?;
            let agent = match loaded.mode {
                Mode::One => name.clone(),
                Mode::Each => format!("{name}@{node}"),
            };
            let longest = partition_name(&agent, loaded.layout.count);
            if longest.len() > MAX_NAME_BYTES {
                return Err(LoadError::Name(too_long(&longest)));
            }
            let (holder, _) = self.holder(&agent, &loaded.for_core()).await?;
            if self.is_new && !matches!(holder, Holder::Node(_)) {
                beginning::check_own_facts(&self.handle.space, name, &loaded).await?;
            }
            if self.is_requested {
                fitness::check_webhooks(&loaded)?;
                fitness::check_declared(self.context, self.handle, &loaded)?;
                check_shapes(self.handle, &loaded).await?;
            }
            if !declare_subjects_of(self.context, self.handle, &loaded).await? {
                return Ok((engine, loaded, Tenure { agent, node, ..Tenure::default() }));
            }
        }
    }

    /// Gives the tenure an epoch, unless the agent is to stand by. Returns the hash of its program before.
    async fn claim(
        &self,
        tenure: &mut Tenure,
        loaded: &Loaded,
        pid: u32,
    ) -> Result<Option<[u8; 32]>, LoadError> {
        let is_kept = self.context.is_kept(&self.handle.definition.name);
        let program = &loaded.for_core();
        let (mut refused, mut before) = (None, None);
        loop {
            let (holder, mut standing) = self.holder(&tenure.agent, program).await?;
            if !self.is_requested {
                check_fitness(self.context, self.handle, loaded, &mut standing).await;
            }
            before = before.or(standing.program);
            let is_fit =
                holder == Holder::Free && standing.outdated(program, self.shared).is_none();
            // A claim may be refused because of another node's claim that is not applied here yet.
            match (holder, refused.take_if(|(epoch, _)| *epoch == standing.epoch)) {
                // The answer to the request says so, and does not wait for the task.
                (Holder::Node(node), _) if self.is_requested => {
                    self.handle.status.set_standby(&node, false, pid)
                }
                _ if !is_fit && !self.is_requested => {}
                // It takes over once there is a quorum.
                (_, Some(_)) if is_kept => {}
                (_, Some((_, why))) => return Err(why),
                (_, None) => {
                    let claim = tenure.claim(program, standing.epoch);
                    match claim_with(self.context, self.handle, claim, loaded, pending()).await {
                        Ok(claimed) => (tenure.epoch, tenure.cursor) = claimed,
                        Err(LoadError::Invariants(why) | LoadError::Migration(why))
                            if self.is_requested && why.code == Code::Refused =>
                        {
                            return Err(LoadError::Invariants(why));
                        }
                        Err(why) => {
                            refused = Some((standing.epoch, why));
                            continue;
                        }
                    }
                }
            }
            return Ok(before);
        }
    }

    /// Returns which node runs an agent. The error is why this program cannot start under its name.
    async fn holder(
        &self,
        agent: &str,
        program: &Program,
    ) -> Result<(Holder, Standing), LoadError> {
        let standing = standing(&self.handle.space, agent, &self.context.node, program.hash).await;
        let is_other = standing.program != Some(program.hash);
        let engine = engine_in(&standing.program.unwrap_or(program.hash));
        Err(LoadError::NotClaimed(match standing.holder(&self.context.node, program) {
            _ if !standing.is_open => return Err(LoadError::space_closed()),
            // It follows to the version that has come meanwhile.
            holder @ Holder::Node(_)
                if self.handle.side_engines.is_deployed.load(Ordering::Relaxed)
                    && self.context.deployed.accepts(&self.handle.space) =>
            {
                return Ok((holder, standing));
            }
            Holder::Node(node) if engine != engine_in(&program.hash) && self.is_requested => {
                format!(
                    "{agent} runs on node {node} with the engine {0}: to start a standby, use \
                     `--engine {0}` and the same program; to start a separate agent, choose \
                     another name (--agent NAME)",
                    engine.name()
                )
            }
            Holder::Node(node) if is_other && self.is_requested => format!(
                "{agent} runs on node {node} with another program: to start a standby, use the \
                 same program on both nodes; to start a separate agent, choose another name \
                 (--agent NAME)"
            ),
            Holder::Free | Holder::FreeWithGap if standing.epoch > 0 && self.is_new => format!(
                "{agent} has run in this space before, and continues where it stopped: to handle \
                 its history again, use `synod rebuild`"
            ),
            holder => return Ok((holder, standing)),
        }))
    }
}

impl Task {
    pub(super) fn new(
        context: &Arc<Context>,
        handle: &AgentHandle,
        tenure: &Tenure,
        requests: mpsc::Receiver<TaskRequest>,
        (engine, loaded): (Engine, Loaded),
    ) -> Self {
        Self {
            context: Arc::clone(context),
            handle: handle.clone(),
            name: tenure.agent.clone(),
            origin: Instant::now(),
            requests,
            deferred: None,
            changes: super::changes::Changes::of(handle),
            older_members: Default::default(),
            engine: Some(engine),
            loaded,
            warnings: Vec::new(),
            loading: None,
            fresh: None,
            unmigrated: None,
            destroyed: 0,
            log_end: None,
            reader: Default::default(),
            steps: Default::default(),
            dropped: Default::default(),
            watches: Default::default(),
            activities: None,
            tending: Default::default(),
        }
    }
}
