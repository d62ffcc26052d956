//! The modules that are published in a space.

use crate::engine::EngineKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A module to publish in a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishRequest {
    /// The module's name.
    pub name: String,
    /// Its Prolog text.
    pub text: String,
    /// An engine that checks it, unless it names one itself. The engines of the agents that load it always do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<EngineKind>,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Who publishes it. The node's name is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

/// The result of publishing a module.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Published {
    /// The index from which on it is part of the space.
    pub index: u64,
    /// The number of this version, for `net(NAME@VERSION)`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// BLAKE3 of the text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hash: Option<String>,
    /// What agents use, and this version no longer exports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A version of a module, without its text.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ModuleVersionInfo {
    /// Its number, from 1.
    pub version: u64,
    /// The index at which it was published.
    pub index: u64,
    /// BLAKE3 of the text.
    pub hash: String,
    /// Who has published it, as `USER@NODE`; empty if that is not known.
    pub author: String,
    /// When it was published; empty if that is not known.
    pub at: String,
    /// The length of its text, in bytes.
    pub bytes: u64,
    /// Whether programs that name no version load this one.
    pub current: bool,
}

/// A module of a space, without its text.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ModuleInfo {
    /// Its name.
    pub name: String,
    /// The length of its text, in bytes.
    pub bytes: u64,
}

/// A module of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ModuleText {
    /// Its name.
    pub name: String,
    /// Its Prolog text.
    pub text: String,
}
