//! The counters of a tunnel: traffic in each direction, and dropped datagrams by reason.

use std::collections::BTreeMap;

/// The reason why a datagram was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// It is for a port of a device that the owner has not opened.
    ClosedPort,
    /// It is from or for a device that the owner has excluded.
    Excluded,
    /// It was received before.
    Duplicate,
    /// A node of this host has sent it.
    Echo,
    /// There are too many sources on this side.
    FlowsFull,
    /// It claims to be from another node than the peer that sent it.
    Forged,
    /// The frame was malformed.
    Malformed,
    /// Its source needs an alias on a LAN, and there is none.
    NoAlias,
    /// It is a reply to an unknown source.
    NoFlow,
    /// It is for a group or a port that the tunnel does not carry.
    NotCarried,
    /// It is for a device that has not spoken on the tunnel, and is not listed.
    NotReachable,
    /// It was heard on a LAN, and its source is no device of that.
    OtherSubnet,
    /// It was sent by another host, whose node captures it.
    OtherHost,
    /// The peer exceeded its rate limit.
    Rate,
    /// Its source address is not valid.
    Source,
    /// There are too many sources on the peers' sides.
    StandInsFull,
    /// It is too old to know whether it was received before.
    Stale,
    /// The kernel did not accept it.
    Undelivered,
    /// The queue to a slow peer was full, or it waited there for too long.
    Queue,
    /// A capturing socket's buffer was full.
    Kernel,
}

impl Reason {
    /// Its name in `tunnel list`.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClosedPort => "closed_port",
            Self::Excluded => "excluded",
            Self::Duplicate => "duplicate",
            Self::Echo => "echo",
            Self::FlowsFull => "sources_full",
            Self::Forged => "forged",
            Self::Kernel => "kernel",
            Self::Malformed => "malformed",
            Self::NoAlias => "no_alias",
            Self::NotReachable => "not_reachable",
            Self::OtherSubnet => "other_subnet",
            Self::NoFlow => "unknown_source",
            Self::NotCarried => "not_carried",
            Self::OtherHost => "other_host",
            Self::Queue => "queue",
            Self::Rate => "rate",
            Self::Source => "source",
            Self::StandInsFull => "stand_ins_full",
            Self::Stale => "stale",
            Self::Undelivered => "undelivered",
        }
    }
}

/// A number of datagrams, and of bytes in them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Datagrams.
    pub datagrams: u64,
    /// Bytes.
    pub bytes: u64,
}

/// The counters of a tunnel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TunnelCounters {
    /// Captured datagrams.
    pub out: Traffic,
    /// Datagrams that were accepted from peers.
    pub received: Traffic,
    /// Dropped datagrams.
    pub drops: BTreeMap<Reason, u64>,
}

impl TunnelCounters {
    /// Counts datagrams that were dropped.
    pub fn count_drops(&mut self, reason: Reason, datagrams: u64) {
        if datagrams > 0 {
            *self.drops.entry(reason).or_default() += datagrams;
        }
    }
}

impl Traffic {
    pub(super) fn add(&mut self, len: usize) {
        self.datagrams += 1;
        self.bytes += len as u64;
    }
}
