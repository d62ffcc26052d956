//! Which tokens a route is for.

use axum::http::Method;
use clap::ValueEnum;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The role of a token. Each may do what those before it may.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    ValueEnum,
    JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Read facts, the log and the status.
    Read,
    /// Also run read-only goals, limited to what programs export.
    Ask,
    /// Also send events, transactions and messages, and retry dead letters.
    Write,
    /// Do everything that the node's own user can.
    Admin,
}

impl Role {
    /// For a route that tokens for one space may use, too. Its handler takes `JsonInSpace`, `QueryInSpace` or `AgentName`,
    /// which keep the request there, or narrows its answer.
    pub fn in_space(self) -> Access {
        Access::Token(self, Reach::Space)
    }

    /// For a route that tokens for one space or one agent may use, too. It must tell only what the agent exports.
    pub fn in_agent(self) -> Access {
        Access::Token(self, Reach::Agent)
    }

    /// Its name in requests.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Ask => "ask",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }
}

/// How much a token is for. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reach {
    /// One agent.
    Agent,
    /// One space.
    Space,
    /// The whole node.
    Node,
}

/// Who may use a route over the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everybody: a page, which asks for a token itself.
    Open,
    /// Everybody, without a token: the route verifies the signature of each request.
    Signed,
    /// The holders of tokens with at least this role and reach.
    Token(Role, Reach),
}

impl From<Role> for Access {
    fn from(role: Role) -> Self {
        Self::Token(role, Reach::Node)
    }
}

/// A method, or all others, and who may use it.
pub(super) type Rule = (Option<Method>, Access);

/// Finds who may use a request. It matches paths with the library that routes them.
#[derive(Debug)]
pub struct AccessTable(matchit::Router<Vec<Rule>>);

impl AccessTable {
    pub(super) fn new(rules: BTreeMap<&str, Vec<Rule>>) -> Self {
        let mut paths = matchit::Router::new();
        for (path, rules) in rules {
            // The router has accepted the same paths.
            drop(paths.insert(path, rules));
        }
        Self(paths)
    }

    /// What is not declared is for administrators.
    pub fn of(&self, method: &Method, path: &str) -> Access {
        let method = if method == Method::HEAD { &Method::GET } else { method };
        let rules = self.0.at(path).map_or(&[][..], |found| found.value);
        let rule = |wanted: Option<&Method>| rules.iter().find(|(of, _)| of.as_ref() == wanted);
        rule(Some(method)).or_else(|| rule(None)).map_or(Role::Admin.into(), |(_, access)| *access)
    }
}
