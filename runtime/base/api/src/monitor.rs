//! The process that has a node's privileges.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of the process that has a node's privileges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MonitorInfo {
    /// Its process id.
    pub pid: u32,
    /// Why it has ended, if so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<String>,
}
