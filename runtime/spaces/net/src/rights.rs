//! The agents that a request may reach. A peer's request reaches the agents of the spaces that the peer is a member of.
//! The same holds for every call that is made on its behalf: an agent that solves a peer's goal adds no rights.
//! Nor does one that solves the goal of a client whose token is for one space or agent.

use std::sync::Arc;
use synod_api::Scope;
use synod_bridge::PeerId;
use synod_space::Space;

/// On whose behalf something is done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Rights {
    /// This node's own agents and clients, which reach every agent here.
    #[default]
    Own,
    /// A peer that has proven that it is a member of these spaces.
    Peer {
        /// The peer's id in the network.
        peer: PeerId,
        /// The ids of the spaces.
        spaces: Arc<[[u8; 32]]>,
    },
    /// Those of the rights that concern one space or agent.
    Within(Arc<(Self, Scope)>),
}

impl Rights {
    /// Returns them as far as they are within a scope, if there is one.
    #[must_use]
    pub fn within(self, scope: Option<Scope>) -> Self {
        match scope {
            Some(scope) => Self::Within(Arc::new((self, scope))),
            None => self,
        }
    }

    /// What they are kept to.
    pub fn scope(&self) -> Option<&Scope> {
        match self {
            Self::Within(within) => Some(&within.1),
            Self::Own | Self::Peer { .. } => None,
        }
    }

    /// Whether they include the agent of this name, if it is in a space that they cover.
    pub fn cover_agent(&self, name: &str) -> bool {
        self.scope().is_none_or(|scope| scope.has_agent(name))
    }

    /// Whether they include the agents of a space. They end as soon as the peer or this node is out of the space.
    pub fn cover(&self, space: &Space) -> bool {
        match self {
            Self::Own => true,
            Self::Peer { peer, spaces } => {
                spaces.contains(&space.id()) && space.admits(&peer.to_bytes())
            }
            Self::Within(within) => within.1.space == space.name() && within.0.cover(space),
        }
    }
}
