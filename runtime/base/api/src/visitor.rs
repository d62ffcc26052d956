//! Clients that may not do everything.

use serde::{Deserialize, Serialize};

/// A client that may not do everything, such as one with a token. It may call what a program exports.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Visitor {
    /// Its name.
    pub name: String,
    /// What vouches for that name.
    pub credential: Credential,
    /// Whether its goals may change something.
    pub may_write: bool,
    /// What it is kept to, if anything.
    pub scope: Option<Scope>,
}

impl Visitor {
    /// Whether it is an administrator who acts as the user of that name.
    pub fn is_acted(&self) -> bool {
        matches!(self.credential, Credential::Acted(_))
    }

    /// The agent that it is kept to.
    pub fn agent(&self) -> Option<&str> {
        self.scope.as_ref()?.agent.as_deref()
    }

    /// Returns the node's name for a goal of its own. One that is kept to a space can so go on with no other's.
    pub fn own_step(&self, name: &str) -> String {
        self.scope.as_ref().map_or_else(|| name.to_owned(), |_| format!("{}-{name}", self.name))
    }
}

/// One space, or one agent of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope {
    /// The name of the space on this node.
    pub space: String,
    /// The agent.
    pub agent: Option<String>,
}

impl Scope {
    /// Whether it includes the agent of its space that has this name, which may be that of an instance: `NAME@NODE`.
    pub fn has_agent(&self, name: &str) -> bool {
        self.agent.as_deref().is_none_or(|own| own == name || name.split('@').next() == Some(own))
    }
}

/// What a visitor has shown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Credential {
    /// A token of Synod's.
    Token,
    /// Nothing: an administrator acts as this user, with these claims as JSON.
    Acted(String),
    /// A JWT with these claims, as JSON.
    User(String),
    /// That it is a member of the space, with this role.
    Member(String),
    /// The signature of a webhook, with the delivery's claims as JSON. The node that runs the call verifies it, and takes no
    /// other node's word for it.
    #[serde(skip)]
    Webhook(String),
}
