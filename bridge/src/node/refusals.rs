//! Refusals of peers. A refused peer tries again and again, so each refusal is counted, but each reason is logged and
//! reported only once for a peer. The owner calls [`Refusals::disconnect_due`] by [`Refusals::due`].

use super::{DISCONNECT_DELAY, Reporting, Swarm, disconnect};
use crate::address::ip;
use crate::event::{Event, Refusal};
use crate::explain::explain;
use crate::journal::Kind;
use crate::limits::MAX_REFUSALS;
use libp2p::swarm::ConnectionDenied;
use libp2p::{Multiaddr, PeerId, connection_limits};
use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The most refusals that are reported in a minute. Without it, a peer that invents identities could fill the log.
const MAX_PER_MINUTE: u32 = 60;

/// The peer, or else its host, and the name of the reason.
type Key = (Option<PeerId>, Option<IpAddr>, &'static str);

/// The refusals that were reported.
#[derive(Debug, Default)]
struct ReportedRefusals {
    keys: BTreeSet<Key>,
    order: VecDeque<Key>,
    /// When the current minute began, and the number of reports since.
    minute: Option<(Instant, u32)>,
}

impl ReportedRefusals {
    /// Returns whether a refusal is to be reported, and remembers it.
    fn is_new(&mut self, key: Key, now: Instant) -> bool {
        if self.keys.contains(&key) || !self.has_room(now) {
            return false;
        }
        if self.order.len() >= MAX_REFUSALS
            && let Some(oldest) = self.order.pop_front()
        {
            self.keys.remove(&oldest);
        }
        self.order.push_back(key);
        self.keys.insert(key);
        true
    }

    /// Counts a report. Returns whether this minute has room for it.
    fn has_room(&mut self, now: Instant) -> bool {
        let (since, count) = self.minute.get_or_insert((now, 0));
        if now - *since >= Duration::from_secs(60) {
            (*since, *count) = (now, 0);
        }
        *count += 1;
        *count <= MAX_PER_MINUTE
    }
}

pub(super) struct Refusals {
    id: PeerId,
    is_private: bool,
    reporting: Reporting,
    reported: ReportedRefusals,
    /// Refused peers and when to disconnect them.
    disconnects: Vec<(Instant, PeerId)>,
}

impl Refusals {
    pub(super) fn new(id: PeerId, is_private: bool, reporting: Reporting) -> Self {
        Self {
            id,
            is_private,
            reporting,
            reported: ReportedRefusals::default(),
            disconnects: Vec::new(),
        }
    }

    /// Counts another warning that a peer has caused. Returns whether this minute has room for it in the log.
    pub(super) fn may_log(&mut self, now: Instant) -> bool {
        self.reported.has_room(now)
    }

    /// Disconnects a peer once it has had time to read the reason.
    pub(super) fn disconnect_soon(&mut self, peer: PeerId, now: Instant) {
        self.disconnects.push((now + DISCONNECT_DELAY, peer));
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.disconnects.iter().map(|(at, _)| *at).min()
    }

    pub(super) fn disconnect_due(&mut self, swarm: &mut Swarm, now: Instant) {
        for (_, peer) in self.disconnects.extract_if(.., |(at, _)| *at <= now) {
            disconnect(swarm, peer);
        }
    }

    /// Counts a refusal, and logs and reports it if it is new.
    pub(super) fn refuse(
        &mut self,
        peer: Option<PeerId>,
        address: Option<Multiaddr>,
        reason: Refusal,
    ) {
        self.reporting.counters.refuse(reason.name());
        let why = match &reason {
            Refusal::HandshakeFailed(why) if !self.is_private => {
                format!(
                    "no handshake, as when a peer has connected by another address first: {why}"
                )
            }
            _ => reason.to_string(),
        };
        self.reporting.journal.add(Kind::Refused, peer, address.as_ref(), &why);
        // The port of an unauthenticated peer differs each time, so only its host identifies it.
        let host = if peer.is_none() { address.as_ref().and_then(ip) } else { None };
        if !self.reported.is_new((peer, host, reason.name()), Instant::now()) {
            return;
        }
        let who = peer.map_or_else(|| "an unidentified peer".to_owned(), |peer| peer.to_string());
        let at = address.as_ref().map(|address| format!(" at {address}")).unwrap_or_default();
        if matches!(reason, Refusal::HandshakeFailed(_)) && !self.is_private {
            // Without a network key, this is mostly a peer that has dialed several addresses and connected by another.
            return tracing::debug!("refused {who}{at}: {reason}");
        }
        tracing::warn!("refused {who}{at}: {reason}");
        self.reporting.deliver.deliver(Event::Refused { peer, address, reason });
    }

    /// Disconnects a peer that broke the protocol. If it does so repeatedly, it is blocked for a while.
    pub(super) fn handle_violation(
        &mut self,
        swarm: &mut Swarm,
        peer: PeerId,
        address: Multiaddr,
        reason: Refusal,
    ) {
        self.refuse(Some(peer), Some(address), reason);
        let gate = &mut swarm.behaviour_mut().links.gate;
        if gate.record_violation(peer, Instant::now()) {
            tracing::warn!("{peer} broke the protocol repeatedly and is blocked for a while");
        }
        disconnect(swarm, peer);
    }

    /// Logs and reports that two running processes have the same identity.
    pub(super) fn report_same_identity(&mut self, peer: PeerId, address: Option<Multiaddr>) {
        self.reporting.counters.refuse("same_identity");
        self.reporting.journal.add(
            Kind::Refused,
            Some(peer),
            address.as_ref(),
            "two processes have this identity",
        );
        let host = address.as_ref().and_then(ip);
        if !self.reported.is_new((Some(peer), host, "same_identity"), Instant::now()) {
            return;
        }
        let at = address.as_ref().map(|address| format!(" at {address}")).unwrap_or_default();
        let whose = if peer == self.id { "this node's identity" } else { "one identity" };
        tracing::error!(
            "another process{at} has {whose}, {peer}: a data folder was copied; \
             stop one of them, and start it on a data folder of its own"
        );
        self.reporting.deliver.deliver(Event::DuplicateIdentity { peer, address });
    }
}

pub(super) fn refusal_of(cause: ConnectionDenied) -> Refusal {
    match cause.downcast::<Refusal>() {
        Ok(refusal) => refusal,
        Err(cause) if cause.downcast_ref::<connection_limits::Exceeded>().is_some() => {
            Refusal::TooMany
        }
        Err(cause) => Refusal::HandshakeFailed(explain(&cause)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_told_once_a_peer_and_a_crowd_of_names_is_bounded() {
        let (mut refusals, now) = (ReportedRefusals::default(), Instant::now());
        let peer = PeerId::random();
        assert!(refusals.is_new((Some(peer), None, "garbage"), now));
        assert!(!refusals.is_new((Some(peer), None, "garbage"), now));
        assert!(refusals.is_new((Some(peer), None, "version"), now));
        let mut reported = 0;
        for _ in 0..5000 {
            reported += u32::from(refusals.is_new((Some(PeerId::random()), None, "garbage"), now));
        }
        assert_eq!(reported, MAX_PER_MINUTE - 2);
        assert!(refusals.keys.len() <= MAX_REFUSALS);
        let later = now + Duration::from_secs(61);
        assert!(refusals.is_new((Some(PeerId::random()), None, "garbage"), later));
    }
}
