//! The time in which a node is new to the network.

use std::time::Duration;

/// How long a node that has just come to the network takes to meet its peers and to hear of the others. Until then, their
/// silence is no answer.
pub const ARRIVAL_TIME: Duration = Duration::from_millis(2500);
