//! A rebuild takes the place of its agent, and back.

use super::difference::pairs;
use super::not_rebuilt;
use crate::context::AgentHandle;
use crate::definition::Definition;
use crate::request::{Release, TaskRequest};
use crate::{Agents, StartReason, stopping};
use std::path::Path;
use std::time::Duration;
use synod_api::{AgentInfo, AgentOptions, ErrorBody, REBUILD_SUFFIX, RunRequest, error};
use synod_core::apply::Outcome;
use synod_core::command::{Command, Exchange};
use synod_core::kb::Indicator;
use synod_space::{Ended, Space, proposal_error, unknown_outcome};
use tokio::time::timeout;

/// The file in a rebuild's folder with the definition of the agent from before.
const PREVIOUS_FILE: &str = "previous.json";
/// How far a rebuild may be behind when it takes the agent's place: the agent pauses for as long as that takes.
const MAX_LAG: u64 = 2000;
/// How long both may take to come to the same index.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// Removes the definition of an agent from before.
pub(super) fn forget_previous(folder: &Path) {
    // There may be none.
    drop(std::fs::remove_file(folder.join(PREVIOUS_FILE)));
}

impl Agents {
    /// Has a rebuild take the place of its agent, with its facts. Returns the agent.
    pub async fn accept_rebuild(&self, name: &str) -> Result<AgentInfo, ErrorBody> {
        let agent = self.rebuildable(name)?;
        let rebuild = self.rebuild_of(name).ok_or_else(|| not_rebuilt(name))?;
        self.swap(&agent, &rebuild).await
    }

    /// Has the program and the facts from before the last exchange take the agent's place again. They handle first what has
    /// come since.
    pub async fn take_rebuild_back(&self, name: &str) -> Result<AgentInfo, ErrorBody> {
        let agent = self.rebuildable(name)?;
        let rebuild = match self.rebuild_of(name) {
            Some(rebuild) => rebuild,
            None => {
                let folder = self.context.folder_of(&format!("{name}{REBUILD_SUFFIX}"));
                let previous = std::fs::read(folder.join(PREVIOUS_FILE)).map_err(|_| {
                    let text = format!("there is no program from before for {name} to go back to");
                    error("not_found", text)
                })?;
                let previous: Definition = serde_json::from_slice(&previous)
                    .map_err(|e| error("damaged", format!("{PREVIOUS_FILE}: {e}")))?;
                let run = self.run_request(&previous);
                let run = RunRequest { keep: true, ..run };
                self.start_for(agent.space.clone(), run, StartReason::Requested).await?;
                self.rebuild_of(name).ok_or_else(stopping)?
            }
        };
        self.catch_up(&rebuild).await?;
        self.swap(&agent, &rebuild).await
    }

    /// Waits until a rebuild has nearly caught up.
    async fn catch_up(&self, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
        loop {
            let wanted = rebuild.space.feed().applied().saturating_sub(MAX_LAG);
            let reached = rebuild.status.wait_until_handled(wanted);
            if timeout(Duration::from_secs(1), reached).await.is_ok() {
                return Ok(());
            }
            if self.context.is_stopping() {
                return Err(stopping());
            }
            if !rebuild.status.is_running() {
                let why = rebuild.status.run_state().why.unwrap_or_default();
                return Err(error("stopped", format!("the rebuild does not run: {why}")));
            }
        }
    }

    async fn swap(
        &self,
        agent: &AgentHandle,
        rebuild: &AgentHandle,
    ) -> Result<AgentInfo, ErrorBody> {
        let (space, name) = (&agent.space, &agent.definition.name);
        let lag = space.feed().applied().saturating_sub(rebuild.status.handled_index());
        if lag > MAX_LAG {
            let text = format!("the rebuild is {lag} commands behind: wait until it has caught up");
            return Err(error("behind", text));
        }
        // Both handle the events up to the same one, so that the new program does nothing again and misses nothing.
        let last = space.feed().applied();
        for handle in [agent, rebuild] {
            let sent = handle.requests.send(TaskRequest::StopAfter(last)).await;
            sent.map_err(|_| error("stopped", format!("{} does not run", handle.definition.name)))?;
        }
        let both = async {
            agent.status.wait_until_handled(last).await;
            rebuild.status.wait_until_handled(last).await;
        };
        let is_there = timeout(STOP_TIMEOUT, both).await.is_ok();
        let (old, new) =
            (self.run_request(&agent.definition), self.run_request(&rebuild.definition));
        self.end(agent, Release::No).await;
        self.end(rebuild, Release::No).await;
        let exchanged = match is_there {
            true => exchange(space, name, &rebuild.definition.name).await,
            false => Err(error("busy", "the events before the exchange take too long: try again")),
        };
        if let Err(why) = exchanged {
            // Both go on as they were.
            for run in [old, new] {
                if let Err(e) = self.start_for(space.clone(), run, StartReason::Requested).await {
                    tracing::error!("an agent was not started after a rebuild was refused: {e}");
                }
            }
            return Err(why);
        }
        self.keep_previous(&agent.definition, &rebuild.definition);
        let program = new.program.clone();
        let run = RunRequest { program, from: None, ..old };
        self.start_for(space.clone(), run, StartReason::Requested).await
    }

    /// Keeps the definition of the agent from before, which no longer starts with the node.
    fn keep_previous(&self, agent: &Definition, rebuild: &Definition) {
        let options = AgentOptions {
            rebuild: rebuild.options.rebuild.clone(),
            multicast: Vec::new(),
            ..agent.options.clone()
        };
        let previous = Definition { program: agent.program.clone(), options, ..rebuild.clone() };
        let folder = self.context.folder_of(&rebuild.name);
        let written = serde_json::to_vec_pretty(&previous).map_err(std::io::Error::from);
        let written = written.and_then(|text| std::fs::write(folder.join(PREVIOUS_FILE), text));
        if let Err(e) = written {
            tracing::error!("there will be no way back from the rebuild of {}: {e}", agent.name);
        }
        if let Err(e) = self.disable_autostart(&rebuild.name) {
            tracing::error!("{e}");
        }
        self.context.unregister(&rebuild.name);
    }
}

/// Exchanges an agent and its rebuild.
async fn exchange(space: &Space, agent: &str, rebuild: &str) -> Result<(), ErrorBody> {
    let names = [agent.to_owned(), rebuild.to_owned()];
    let look = space.read_state(move |state| {
        names.map(|name| {
            let epoch = state.agents().get(&name).map_or(0, |agent| agent.epoch);
            (name, epoch)
        })
    });
    let [one, with] = look.await.ok_or_else(stopping)?;
    let predicates: Vec<(Indicator, Indicator)> = pairs(space, agent).await?;
    let exchange = Exchange { agent: one, with, predicates };
    match space.commit(&Command::Exchange(exchange)).await {
        Some(Ended::Applied(Outcome::Committed(_))) => Ok(()),
        Some(Ended::Applied(Outcome::Refused(_, why))) => Err(error("refused", why.to_string())),
        Some(Ended::NotProposed(why)) => Err(proposal_error(&why)),
        None => Err(unknown_outcome()),
    }
}
