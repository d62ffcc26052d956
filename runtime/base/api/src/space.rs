//! Spaces with several members.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The members of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Members {
    /// The space's name on this node.
    pub space: String,
    /// Its id, in hexadecimal.
    pub id: String,
    /// The role of this node: `leader`, `follower`, `candidate` or `observer`.
    pub role: String,
    /// The term of Raft.
    pub term: u64,
    /// The leader's Raft id, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<u64>,
    /// The last index that this node has applied.
    pub index: u64,
    /// The number of times that the space was recovered by hand.
    pub generation: u64,
    /// The feature level; 0 from a node that knows of none.
    #[serde(default)]
    pub level: u32,
    /// The last recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered: Option<Recovered>,
    /// The generation in which the other members continue without this node, which has to leave and join again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gone_on: Option<u64>,
    /// The members, by Raft id.
    pub members: Vec<MemberInfo>,
    /// The observers, as far as this node knows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub observers: Vec<ObserverInfo>,
    /// What the user should know or do now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
}

/// The recovery of a space by hand.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Recovered {
    /// The index of the command that records it.
    pub index: u64,
    /// The time (RFC 3339).
    pub time: String,
    /// The node that continued alone.
    pub node: String,
    /// The nodes that were dropped.
    pub dropped: Vec<String>,
}

/// A request to continue with a space alone, after most of its voters were lost for good.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecoverSpace {
    /// The confirmation: `recover NAME and lose what others have`.
    pub understood: String,
}

/// The confirmation that a recovery requires.
pub fn recovery_words(space: &str) -> String {
    format!("recover {space} and lose what others have")
}

/// A member of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberInfo {
    /// Its Raft id.
    pub id: u64,
    /// Its node's name.
    pub node: String,
    /// Its peer id.
    pub peer: String,
    /// `voter`, `learner` or `admitted`.
    pub part: String,
    /// Whether it has joined with a restricted ticket.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restricted: bool,
    /// Whether it is the leader, as far as this node knows.
    pub is_leader: bool,
    /// Whether it is the node that answers.
    pub is_here: bool,
    /// Whether the node that answers is connected to it.
    pub is_connected: bool,
    /// The number of entries that it lacks; only the leader knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
}

/// An observer of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ObserverInfo {
    /// Its node's name.
    pub node: String,
    /// Its peer id.
    pub peer: String,
    /// Whether it is the node that answers.
    pub is_here: bool,
    /// Whether the node that answers is connected to it.
    pub is_connected: bool,
    /// Its last known index; 0 if the node that answers does not hear of it.
    pub index: u64,
    /// The number of commands that it lacked then.
    pub lag: u64,
    /// The time since it was last up to date with the voters, in milliseconds; only for the node that answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// Why it cannot follow the space, if so; only for the node that answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
}

/// A request to found a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateSpace {
    /// Its name on this node and in its tickets.
    pub name: String,
    /// Whether to create it even if peers have a space of that name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub separate: bool,
}

/// A request to join a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinSpace {
    /// A ticket for the space.
    pub ticket: String,
    /// Its name on this node. The default is the name in the ticket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether to observe the space without becoming a member.
    #[serde(default)]
    pub observe: bool,
}

/// A request for a ticket.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TicketRequest {
    /// Whether the nodes that it admits never vote, and may not change the membership.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restricted: bool,
    /// The number of nodes that it admits; 100 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uses: Option<u32>,
    /// Its validity in seconds; one day by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<u64>,
}

/// A ticket, which admits everyone who has it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TicketInfo {
    /// The ticket, one word.
    pub ticket: String,
    /// The space.
    pub space: String,
    /// The number of nodes that it admits.
    pub uses: u32,
    /// Its expiry (RFC 3339).
    pub until: String,
}

/// A selection of a member.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MemberRequest {
    /// Its Raft id or its node's name.
    pub member: String,
}

/// The result of leaving a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeftSpace {
    /// The folder with this node's data of the space.
    pub aside: String,
}

/// A request to change the retention of a space, on this node or on all members.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RetainRequest {
    /// `everything`, a size like `64MiB`, or an age like `30d`. `default` removes the setting.
    pub retain: String,
    /// Whether this is the setting of the space, which each member follows unless it has one of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_members: bool,
}

/// The request of `POST /v1/spaces/{name}/voters`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VotersRequest {
    /// How many members vote.
    pub voters: usize,
    /// Whether members get votes only so that their number is odd: with two voters, neither may fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub odd: bool,
}

/// The retention of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Retained {
    /// The space.
    pub space: String,
    /// The retention, as in [`RetainRequest`].
    pub retain: String,
    /// Whether that is the setting of the space, and not what this node keeps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_members: bool,
    /// The members within reach that have a setting of their own, and so do not follow that of the space.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overridden: Vec<OwnRetention>,
    /// The agents that have not handled everything that may be removed. Each will receive a gap event.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind: Vec<AgentBehind>,
}

/// A member's own retention of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OwnRetention {
    /// The member's name.
    pub node: String,
    /// What it keeps.
    pub retain: String,
}

/// An agent that is behind the log of its space.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AgentBehind {
    /// The agent.
    pub agent: String,
    /// The number of commands after its cursor.
    pub lag: u64,
}

/// A space in the list of a node's spaces.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedSpace {
    /// Its state.
    #[serde(flatten)]
    pub info: crate::SpaceInfo,
    /// Whether requests that name no space are for this one.
    #[serde(default)]
    pub default: bool,
}

/// Returns the default space of a node that has stored none, given the names of its spaces: the only one besides `local`,
/// or else `local`.
pub fn implied_default<'a>(names: impl IntoIterator<Item = &'a str>) -> &'a str {
    let mut others = names.into_iter().filter(|&name| name != "local");
    match (others.next(), others.next()) {
        (Some(only), None) => only,
        _ => "local",
    }
}

/// Says what to do about a default space that the node lacks.
pub fn no_default(name: &str) -> String {
    let why = match name {
        "" => "this node cannot read the name of its default space".to_owned(),
        name => format!("this node does not have its default space, {name}"),
    };
    format!("{why}: use --space, or choose one with `synod space default NAME`")
}

/// Says why a replica does not have the space of its cluster.
pub fn lacks_space(name: &str, why: &str) -> String {
    format!("this replica lacks the space {name}: {why}")
}
