//! Datagrams of agents that were given up, and what `synod status` says of them.

use crate::agent_datagram::AgentDatagram;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// For how long a loss is warned of.
const WARNING_TIME: Duration = Duration::from_secs(3600);

/// Datagrams that were given up for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsent {
    /// How many.
    pub count: usize,
    /// The destination of the first.
    pub to: SocketAddr,
    /// The reason.
    pub why: String,
}

impl Unsent {
    /// Gives up all of these datagrams, if there are any.
    pub fn all(datagrams: &[AgentDatagram], why: impl ToString) -> Option<Self> {
        Some(Self { count: datagrams.len(), to: datagrams.first()?.to, why: why.to_string() })
    }
}

/// How many datagrams were given up, and why the last one was.
#[derive(Debug, Default)]
pub struct UnsentCount {
    count: usize,
    last: Option<(Instant, String)>,
}

impl UnsentCount {
    /// Counts datagrams. Returns whether their reason differs from the last one.
    pub fn add(&mut self, count: usize, why: &str) -> bool {
        self.count += count;
        self.last.replace((Instant::now(), why.to_owned())).is_none_or(|(_, last)| last != why)
    }

    /// The count and the last reason, unless that was long ago.
    pub fn recent(&self) -> Option<(usize, &str)> {
        let (_, why) = self.last.as_ref().filter(|(at, _)| at.elapsed() < WARNING_TIME)?;
        Some((self.count, why))
    }
}
