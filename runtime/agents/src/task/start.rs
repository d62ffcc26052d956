//! Begins an agent's task: loads the program, and claims the agent or stands by.

use super::Task;
use super::failures::Failures;
use super::shared_program::SharedProgram;
use super::standby::{self, Holder};
use crate::agent::claim::claim_after;
use crate::agent::request::TaskRequest;
use crate::agent::triggers::{Scan, Watches};
use crate::context::AgentHandle;
use crate::engine::Engine;
use crate::load::beginning;
use crate::load::declare_subjects_of;
use crate::load::load_agent;
use crate::program::definition::{Definition, too_long};
use crate::program::{LoadError, Loaded};
use crate::{Agents, StartReason};
use std::sync::Arc;
use synod_api::Problem;
use synod_core::command::{MAX_NAME_BYTES, Mode};
use synod_core::kb::Position;
use synod_space::Space;
use tokio::sync::mpsc;

/// How an agent is to start.
#[derive(Clone, Copy)]
struct Wish {
    /// Whether somebody has asked for it. Otherwise it starts with the node.
    is_requested: bool,
    /// Whether it is to begin in the past, as only an agent can that the space does not know.
    is_new: bool,
    /// The last program here that was the agent's.
    last_shared: Option<[u8; 32]>,
}

impl Agents {
    pub(crate) async fn start(
        &self,
        definition: &Arc<Definition>,
        space: &Space,
        handle: &AgentHandle,
        requests: mpsc::Receiver<TaskRequest>,
        (reason, keep, begins_at): (StartReason, bool, Option<Position>),
    ) -> Result<Vec<Problem>, LoadError> {
        let (is_requested, permit) = match reason {
            StartReason::Requested => (true, None),
            StartReason::Autostart(permit) => (false, Some(permit)),
        };
        handle.status.set_next_index(match begins_at {
            Some(first) => first.index,
            None => beginning::cursor_index(&self.context.node, &definition.name, space).await,
        });
        let is_new = begins_at.is_some() && definition.options.rebuild.is_none();
        let mut shared_program = SharedProgram::read(&self.context, space, &definition.name);
        let wish = Wish { is_requested, is_new, last_shared: shared_program.get() };
        let (engine, loaded, agent) = tokio::select! {
            loaded = self.load_first(handle, wish) => loaded?,
            () = self.context.wait_for_stop() => {
                return Err(LoadError::Died("was given up".to_owned()));
            }
        };
        // The next agent may load its program.
        drop(permit);
        let is_autostart = self.context.folders.has_autostart(&definition.name);
        let mut refused: Option<(u64, LoadError)> = None;
        let was_mended = loaded.letters && has_other_program(space, &agent, loaded.program).await;
        let twin = beginning::warning_of_twin(space, definition, &loaded).await;
        let (epoch, cursor, is_standby) = loop {
            let epoch = match self.holder_for(space, &agent, &loaded, wish).await? {
                Holder::Node { node, .. } => {
                    // The answer to the request says so, and does not wait for the task.
                    if is_requested {
                        handle.status.set_standby(&node, engine.pid);
                    }
                    break (0, Position::default(), true);
                }
                Holder::Free { outdated: Some(_), .. } | Holder::Free { has_gap: true, .. }
                    if !is_requested =>
                {
                    break (0, Position::default(), true);
                }
                Holder::Free { epoch, .. } => epoch,
            };
            // A claim may be refused because of another node's claim that is not applied here yet.
            match refused.take_if(|(before, _)| *before == epoch) {
                // It takes over once there is a quorum.
                Some(_) if is_autostart => break (0, Position::default(), true),
                Some((_, why)) => return Err(why),
                None => {}
            }
            let node = &self.context.node;
            match claim_after(space, node, &agent, &loaded, epoch).await {
                Ok((epoch, cursor)) => break (epoch, cursor, false),
                Err(why) => refused = Some((epoch, why)),
            }
        };
        // Who is asked to stand by has the holder's program.
        if !is_standby || is_requested {
            shared_program.set(loaded.program).await;
        }
        let warnings = loaded.warnings.iter().cloned().chain(twin).collect();
        handle.status.doubts().is_resumed = !is_requested;
        let (cursor, seq) = match begins_at {
            Some(to) if !is_standby => {
                beginning::rewind(space, &agent, epoch, (cursor, to)).await?;
                handle.status.begin_catch_up(to.index);
                handle.status.doubts().begins_at = Some(to.index);
                (to, 1)
            }
            _ => (cursor, 0),
        };
        let mut task = Task {
            context: Arc::clone(&self.context),
            definition: Arc::clone(definition),
            space: space.clone(),
            handle: handle.clone(),
            requests,
            failures: Failures::new(&definition.options, loaded.letters),
            watches: Watches::default(),
            watched_goals: Default::default(),
            cursor_due: None,
            timers: Default::default(),
            due: Default::default(),
            scan: Scan::new(&agent, cursor),
            agent,
            epoch,
            is_standby,
            claimed: loaded,
            shared_program,
            seq,
            cursor,
            is_started: false,
            batch: None,
            batches: 0,
            suspects: Default::default(),
            retries: Default::default(),
            retrying: None,
            next_engine: None,
            deferred: Default::default(),
            engine_deaths: 0,
            start_deaths: 0,
            has_progressed: false,
            is_used: false,
            skips_engine: false,
        };
        task.show_program();
        if !is_standby {
            handle.status.set_running(engine.pid);
            if was_mended || task.claimed.letters && task.has_other_files().await {
                task.begin_with_letters().await;
            } else if task.claimed.letters {
                task.note_files().await;
            }
        }
        // Done before the task can be stopped, which undoes it.
        if keep && let Err(why) = self.context.folders.enable_autostart(definition) {
            tracing::error!("{} will not start with the node: {why}", definition.name);
        }
        let (context, name) = (Arc::clone(&self.context), definition.name.clone());
        tokio::spawn(async move {
            task.run(engine).await;
            // The clients of its live goals learn so that it has ended.
            if !context.is_stopping() {
                context.live.solve_again(&name);
            }
        });
        self.context.live.solve_again(&definition.name);
        Ok(warnings)
    }

    /// Starts an agent's first engine. Returns it, the program, and the agent's name in the space.
    async fn load_first(
        &self,
        handle: &AgentHandle,
        wish: Wish,
    ) -> Result<(Engine, Loaded, String), LoadError> {
        let (definition, space) = (&handle.definition, &handle.space);
        loop {
            let (engine, loaded) = load_agent(&self.context, handle, 0, None).await?;
            let agent = match loaded.mode {
                Mode::One => definition.name.clone(),
                Mode::Each => format!("{}@{}", definition.name, self.context.node),
            };
            if agent.len() > MAX_NAME_BYTES {
                return Err(LoadError::Name(too_long(&agent)));
            }
            let holder = self.holder_for(space, &agent, &loaded, wish).await?;
            if wish.is_new && matches!(holder, Holder::Free { .. }) {
                beginning::check_own_facts(space, &definition.name, &loaded).await?;
            }
            if !declare_subjects_of(&self.context, handle, &loaded).await? {
                return Ok((engine, loaded, agent));
            }
        }
    }

    /// Returns which node runs an agent. The error is why this program cannot start under its name.
    async fn holder_for(
        &self,
        space: &Space,
        agent: &str,
        loaded: &Loaded,
        wish: Wish,
    ) -> Result<Holder, LoadError> {
        match standby::holder(&self.context, space, agent, loaded, wish.last_shared).await {
            None => Err(LoadError::NotClaimed("the space is closed".to_owned())),
            Some(Holder::Node { node, program, .. })
                if program != loaded.program && wish.is_requested =>
            {
                Err(standby::other_program(agent, &node))
            }
            Some(Holder::Free { epoch, .. }) if epoch > 0 && wish.is_new => {
                Err(LoadError::NotClaimed(format!(
                    "{agent} has been here before and goes on where it was: `synod rebuild` has it handle its \
                     history again"
                )))
            }
            Some(holder) => Ok(holder),
        }
    }
}

/// Whether an agent was last claimed with another program.
async fn has_other_program(space: &Space, agent: &str, program: [u8; 32]) -> bool {
    let agent = agent.to_owned();
    let look = space.read_state(move |state| {
        state.agents().get(&agent).is_some_and(|known| known.program != program)
    });
    look.await.unwrap_or(false)
}
