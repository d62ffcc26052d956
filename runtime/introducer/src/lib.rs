//! An introducer by libp2p's rendezvous protocol, with its registrations in SQLite.

use std::sync::Arc;
use synod_capability::{Capability, Checks, Part};

struct Empty;
impl synod_net::Service for Empty {}
impl Part for Empty {}

/// For the node's list of capabilities.
pub const CAPABILITY: Capability =
    Capability { part: |_, _| Arc::new(Empty), flags: &[], verbs: &[], checks: Checks::NONE };
