//! What the owner of this node has decided about an agent: whether it is kept, whose program it runs, and what that may do.

use super::{AgentHandle, Context};
use crate::agent::status::State;
use std::borrow::Cow;
use std::sync::atomic::Ordering::Relaxed;
use synod_agent_core::placement::{Host, Origin};
use synod_api::hex::fixed;
use synod_api::{AgentOptions, Version};
use synod_programs::definition::Definition;
use synod_programs::deployment::Seen;
use synod_space::Space;

impl Context {
    /// Returns this node as the host of an agent. It has a folder for each version that it has accepted.
    pub fn host<'a>(&'a self, space: &Space, agent: &str, seen: &'a Seen) -> Host<'a> {
        let (known, folder) = (self.agent(agent), self.folders.deployed(agent));
        let is_accepted =
            |it: &&Version| fixed::<32>(&it.hash).is_some() && folder.join(&it.hash).is_dir();
        let versions = seen.deployment.pending().into_iter().chain(seen.deployment.current());
        let is_granted = |it: &Definition| it.options.has_grants() && !self.is_of_deployment(it);
        Host {
            node: &self.node,
            trust: self.deployed.trust(space),
            has_grants: known.as_ref().is_some_and(|it| is_granted(&it.definition)),
            accepted: versions.filter(is_accepted).map(|it| it.hash.as_str()).collect(),
            wants_file: known.is_some_and(|it| it.side_engines.wants_file.load(Relaxed)),
        }
    }

    /// Whether an agent is started again after a failure, and the node is not ready without it.
    pub fn is_kept(&self, agent: &str) -> bool {
        self.transient_agents.lock().contains_key(agent) || self.folders.has_autostart(agent)
    }

    /// Whether an agent is here only because it is deployed.
    pub fn is_of_deployment(&self, definition: &Definition) -> bool {
        definition.program.starts_with(self.folders.deployed(&definition.name))
    }

    /// Whether such an agent waits for its turn to start.
    pub fn is_queued_version(&self, agent: &AgentHandle) -> bool {
        agent.status.state() == State::Queued && self.is_of_deployment(&agent.definition)
    }

    /// Whether another member has placed an agent here.
    pub fn is_placed(&self, definition: &Definition) -> bool {
        definition.program.starts_with(self.folders.placed(&definition.name))
    }

    /// Whether a program of an agent has come by a deployment.
    pub fn is_from_space(&self, agent: &AgentHandle, program: [u8; 32]) -> bool {
        self.is_of_deployment(&agent.definition)
            || self.deployed.path(&agent.definition.name, program).is_some()
    }

    /// Whether the program that an agent has loaded has come by a deployment.
    pub fn has_version(&self, agent: &AgentHandle) -> bool {
        agent.side_engines.program().is_some_and(|it| self.is_from_space(agent, it))
    }

    /// Returns how this node has come by an agent and a program of it.
    pub fn origin(&self, agent: &AgentHandle, program: [u8; 32]) -> Origin {
        match self.is_from_space(agent, program) {
            _ if self.is_of_deployment(&agent.definition) => Origin::Space,
            true => Origin::Version,
            false => Origin::File,
        }
    }

    /// Returns the options of an agent with a program. A deployed one has the permissions of the node, too.
    pub fn options_with<'a>(
        &self,
        agent: &'a AgentHandle,
        program: [u8; 32],
    ) -> Cow<'a, AgentOptions> {
        let (mut options, of_node) =
            (Cow::Borrowed(&agent.definition.options), &self.deployed.accept.options);
        if of_node.has_grants()
            && self.is_from_space(agent, program)
            && self.deployed.trust(&agent.space).lends_grants()
        {
            options.to_mut().add_grants(of_node);
        }
        options
    }

    /// The same for the program that the agent has.
    pub fn options_of<'a>(&self, agent: &'a AgentHandle) -> Cow<'a, AgentOptions> {
        self.options_with(agent, agent.side_engines.program().unwrap_or_default())
    }
}
