//! The names of files in the folder of a space, other than its log and snapshots.

/// Exists once the space has had a log.
pub const BEGUN: &str = "begun";
/// Exists if the log has lost entries that this node had acknowledged.
pub const SHORTENED: &str = "shortened";
/// How far the log has been synced, if the space has had other members.
pub const SYNCED: &str = "synced";
/// Exists once there is a [`SYNCED`], whose loss is then told from a folder that never had one.
pub const HAS_SYNCED: &str = "has-synced";
/// Tells this folder from a copy of it.
pub const ORIGIN: &str = "origin";
/// Exists if this folder is a copy, and another node is the member.
pub const RESTORED: &str = "restored.json";
/// Exists if a recovery has left another history of the space on another node.
pub const TWO_HISTORIES: &str = "two-histories";
/// Exists if the log of a sole voter has lost acknowledged commands, and has gone on without them.
pub const LOST_END: &str = "lost-end";
/// Exists while peers have yet to say that they have no space of this name. It has a text if one has.
pub const UNCONFIRMED: &str = "unconfirmed";
/// Why a replica of a cluster serves the space, or that its peers have had another one.
pub const CLUSTER: &str = "cluster";
/// The retention, as users write it. Without this file, everything is kept.
pub const RETENTION: &str = "retention";
/// The number of voters up to which this node promotes learners. Without this file, it is the usual one.
pub const VOTERS: &str = "voters";
/// What a person has set for the space on this node.
pub const SETTINGS: [&str; 2] = [RETENTION, VOTERS];
/// The keys of the space's subjects. Whoever has them can read what the log says about these.
pub const SUBJECT_KEYS: &str = "subjects.keys";
