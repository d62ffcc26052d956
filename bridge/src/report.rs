//! What a connection's tasks get from the swarm, and what they report to it.

use crate::conn::Conn;
use crate::event::{Deliver, Refusal};
use crate::frame::{BadFrame, Hello};
use crate::lane::LaneError;
use crate::stats::Counters;
use std::sync::Arc;

/// What the handlers of all connections share.
pub(crate) struct Shared {
    pub(crate) hello: Hello,
    pub(crate) deliver: Arc<dyn Deliver>,
    pub(crate) counters: Arc<Counters>,
}

/// A report of a connection's handler to the swarm.
#[derive(Debug)]
pub(crate) enum Report {
    /// The connection is established.
    Established(Arc<Conn>),
    /// Both outbound lanes are set up.
    Ready(Hello),
    /// The peer broke the protocol or has no common version.
    Refused(Refusal),
    /// The peer speaks libp2p, but not Synod's protocol.
    NotSynod,
    /// A lane has ended, so the connection has to.
    Broken(String),
    /// The peer has acknowledged a gossip beacon.
    BeaconAck,
    /// The peer has sent a list of peers.
    Peers(Vec<u8>),
    /// The peer rejects this process, because another one with its identity is connected: the address of that one.
    Duplicate(Vec<u8>),
}

impl From<LaneError> for Report {
    fn from(error: LaneError) -> Self {
        match error {
            LaneError::Ended => Self::Broken("the peer closed a lane".into()),
            LaneError::Io(error) => Self::Broken(error.to_string()),
            LaneError::Frame(BadFrame::Malformed) => Self::Refused(Refusal::Malformed),
            LaneError::Frame(BadFrame::Oversized(length)) => {
                Self::Refused(Refusal::Oversized(length))
            }
        }
    }
}
