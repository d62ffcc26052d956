//! What a space says about where an agent runs, and which program follows from that for a node.

use synod_api::{Deployment, Version};

/// The record of an agent, as one node reads it.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// Its deployed versions, if any.
    pub deployment: &'a Deployment,
    /// The last version of a deployment that was removed, until somebody has run another program.
    pub removed: Option<&'a Version>,
    /// The member that runs it, if the space can have others.
    pub holder: Option<&'a str>,
    /// Whether the deployment has yet to note a switch.
    pub is_unsettled: bool,
    /// Whether it is placed on this node.
    pub is_placed: bool,
}

/// What the other members of a space may do on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trust {
    /// Nothing.
    #[default]
    None,
    /// Start and replace agents that have no permissions.
    Members,
    /// Also replace the programs of those that have.
    Deploys,
}

/// What the owner of a node has decided about an agent.
#[derive(Clone, Debug, Default)]
pub struct Host<'a> {
    /// The node's name.
    pub node: &'a str,
    /// What the members of the agent's space may do here.
    pub trust: Trust,
    /// Whether `synod run` has given the agent permissions.
    pub has_grants: bool,
    /// The hashes of versions that the node has accepted before, such as those that its own administrator has deployed.
    pub accepted: Vec<&'a str>,
    /// Whether the owner has asked for the agent's own file since it was last deployed.
    pub wants_file: bool,
}

/// Where a node takes an agent's program from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source<'a> {
    /// The file that `synod run` has named.
    File,
    /// The space.
    Deployed(&'a Version),
    /// Its copy of the last version. The file may be from before the deployment, and must not come back by itself.
    Removed(&'a Version),
}

/// How a node has come by an agent and the program that it has loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Its owner has started the agent with this program.
    File,
    /// Its owner has started the agent, and a version has replaced the file.
    Version,
    /// Both are from the space.
    Space,
}

impl Host<'_> {
    /// Whether the node runs a version.
    pub fn takes(&self, version: &Version) -> bool {
        let needed = if self.has_grants { Trust::Deploys } else { Trust::Members };
        self.trust >= needed || self.accepted.contains(&version.hash.as_str())
    }
}

impl Trust {
    /// Whether deployed programs get the permissions of the node. Without any trust, they are its own administrator's.
    pub fn lends_grants(self) -> bool {
        self != Self::Members
    }
}

impl<'a> Record<'a> {
    /// Whether the space has a program for the agent.
    pub fn is_deployed(&self) -> bool {
        self.deployment.target(true).is_some()
    }

    /// Returns the version that a node is to have.
    pub fn target(&self, node: &str) -> Option<&'a Version> {
        self.deployment.target(self.holder.is_none_or(|it| it == node))
    }

    /// Returns where the next engine of a node takes its program from.
    pub fn source(&self, host: &Host<'_>) -> Source<'a> {
        let current = self.deployment.current();
        let mut versions = self.target(host.node).into_iter().chain(current);
        match (versions.find(|it| host.takes(it)), self.removed) {
            (Some(version), _) => Source::Deployed(version),
            (None, Some(last)) if current.is_none() && !host.wants_file => Source::Removed(last),
            (None, _) => Source::File,
        }
    }

    /// Whether a node may claim the agent for a program.
    pub fn admits(&self, host: &Host<'_>, program: &str, origin: Origin) -> bool {
        let is_it = |version: &Version| version.hash == program;
        let is_own = || match origin {
            Origin::File => host.wants_file || self.removed.is_none_or(is_it),
            Origin::Version => self.removed.is_some_and(is_it),
            Origin::Space => false,
        };
        self.deployment.pending().is_some_and(is_it)
            || self.deployment.current().map_or_else(is_own, is_it)
    }
}
