//! The sockets of a network: that at its port, and spare ones at other ports, for routers that block the first.
//!
//! When a host behind NAT gets another address, its router still leads the port to the old one, and the peer's probes keep
//! that entry alive for ever. A port that the router has never seen gets through.

use super::plane::Drops;
use super::socket::{Batch, bind_any};
use std::collections::HashMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the network's own port is tried alone.
const PATIENCE: Duration = Duration::from_secs(8);
/// How long a spare port is offered, and how long a peer may be silent on it.
const SPARE_TIME: Duration = Duration::from_secs(60);
const MAX_SPARES: usize = 8;
/// Addresses that use one spare port, at most.
const MAX_USERS: usize = 256;
/// Opens this host's router for answers. Peers ignore it.
const OPENER: &[u8] = &[0];

#[derive(Debug)]
pub(crate) struct Sockets {
    main: Batch,
    spares: Vec<Spare>,
    /// Since when a peer has had no direct path.
    blocked: Option<Instant>,
    /// The port and the sender of the datagrams that are being handled.
    arrival: Option<(u16, SocketAddr)>,
}

#[derive(Debug)]
struct Spare {
    batch: Batch,
    opened: Instant,
    /// Who was last heard at this port, and when.
    users: HashMap<SocketAddr, Instant>,
}

impl Sockets {
    pub(crate) fn new(main: Batch) -> Self {
        Self { main, spares: Vec::new(), blocked: None, arrival: None }
    }

    /// Returns the spare port to offer, given whether a peer lacks a direct path. Closes those that nobody uses.
    pub(crate) fn spare_port(
        &mut self,
        is_blocked: bool,
        drops: &Drops,
        now: Instant,
    ) -> Option<u16> {
        let is_fresh = |spare: &Spare| now - spare.opened < SPARE_TIME;
        self.spares.retain_mut(|spare| {
            spare.users.retain(|_, at| now - *at < SPARE_TIME);
            is_fresh(spare) || !spare.users.is_empty()
        });
        self.blocked = is_blocked.then(|| self.blocked.unwrap_or(now));
        let since = self.blocked.filter(|since| now - *since >= PATIENCE)?;
        let is_untried = |spare: &Spare| is_fresh(spare) && spare.opened >= since;
        if !self.spares.last().is_some_and(is_untried) && self.spares.len() < MAX_SPARES {
            let batch = bind_any().and_then(|socket| Batch::new(socket, drops.clone())).ok()?;
            self.spares.push(Spare { batch, opened: now, users: HashMap::new() });
        }
        self.spares.last().map(|spare| spare.batch.port())
    }

    fn all(&mut self) -> impl Iterator<Item = &mut Batch> {
        std::iter::once(&mut self.main).chain(self.spares.iter_mut().map(|spare| &mut spare.batch))
    }

    /// The sockets to wait for, with their ports.
    pub(crate) fn files(&mut self) -> Vec<(u16, Arc<UdpSocket>)> {
        self.all().map(|batch| (batch.port(), batch.socket())).collect()
    }

    /// Receives at a port, as [`Batch::receive`] does. Answers leave from that port.
    pub(crate) fn receive(
        &mut self,
        port: u16,
        into: &mut [u8],
    ) -> Option<(usize, usize, SocketAddr)> {
        let received = self.all().find(|batch| batch.port() == port)?.receive(into);
        self.arrival = received.map(|(.., from)| (port, from));
        received
    }

    /// Notes that the last datagrams were those of a peer, which is reached from their port from now on.
    pub(crate) fn confirm(&mut self, now: Instant) {
        let Some((port, from)) = self.arrival else { return };
        for spare in &mut self.spares {
            spare.users.remove(&from);
            if spare.batch.port() == port && spare.users.len() < MAX_USERS {
                spare.users.insert(from, now);
            }
        }
    }

    fn towards(&mut self, to: SocketAddr) -> &mut Batch {
        let arrival = self.arrival.filter(|(_, from)| *from == to);
        let spare = self.spares.iter_mut().find(|spare| match arrival {
            Some((port, _)) => spare.batch.port() == port,
            None => spare.users.contains_key(&to),
        });
        spare.map_or(&mut self.main, |spare| &mut spare.batch)
    }

    pub(crate) fn add(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.towards(to).add(to, datagram);
    }

    /// Sends a datagram to where a peer may be, and lets the peer's own attempts in at the other ports.
    pub(crate) fn attempt(&mut self, to: SocketAddr, datagram: &[u8]) {
        let port = self.towards(to).port();
        for batch in self.all() {
            batch.attempt(to, if batch.port() == port { datagram } else { OPENER });
        }
    }

    pub(crate) fn flush(&mut self) {
        self.arrival = None;
        self.all().for_each(Batch::flush);
    }

    pub(crate) fn count_overflow(&mut self) {
        self.all().for_each(Batch::count_overflow);
    }
}
