//! Whether a node still hears of what a client follows. Otherwise that looks like a time in which nothing happens.

use crate::spaces::Spaces;
use std::sync::{Arc, Weak};
use synod_api::{Code, ErrorBody, GoalRequest, error};
use synod_goals::is_cut_off;
use synod_space::{Feed, Space};
use synod_supervisor::Agents;

/// Where the events of an endless stream come from.
#[derive(Clone)]
pub enum Followed {
    /// The log of the space with this name, as it is open now.
    Log(String, Weak<Feed>),
    /// An agent of the space with this name.
    Agent(String),
    /// Other nodes, of whatever space.
    Peers,
}

impl Followed {
    /// Returns what a stream of a space's commands or changes follows.
    pub fn log(space: &Space) -> Self {
        Self::Log(space.name().to_owned(), Arc::downgrade(space.feed()))
    }

    /// Returns what a stream of an agent's lines follows.
    pub fn agent(agents: &Agents, name: &str) -> Result<Self, ErrorBody> {
        let goal = GoalRequest { agent: Some(name.to_owned()), ..GoalRequest::default() };
        Ok(Self::Agent(agents.goals.space_for_goal(&goal)?.name().to_owned()))
    }

    /// Returns a warning while the node is cut off from what is followed. Fails if nothing can come of it any more.
    pub fn check(&self, spaces: &Spaces) -> Result<Option<ErrorBody>, ErrorBody> {
        let spaces = spaces.all();
        let is_alone = match self {
            Self::Log(name, feed) => {
                let is_same = |space: &&Space| Arc::as_ptr(space.feed()) == feed.as_ptr();
                let closed = || {
                    error(
                        Code::Stopping,
                        format!("the node has left the space {name}, or opened it anew"),
                    )
                };
                is_cut_off(spaces.get(name).filter(is_same).ok_or_else(closed)?)
            }
            Self::Agent(name) => spaces.get(name).is_some_and(is_cut_off),
            Self::Peers => {
                let is_shared =
                    |space: &&Space| space.is_observed() || space.membership().members().len() > 1;
                let mut shared = spaces.values().filter(is_shared).peekable();
                shared.peek().is_some() && shared.all(is_cut_off)
            }
        };
        let text = "the node follows no leader (`synod status` says why): updates may be delayed \
            until it has one";
        Ok(is_alone.then(|| error(Code::NoQuorum, text)))
    }
}
