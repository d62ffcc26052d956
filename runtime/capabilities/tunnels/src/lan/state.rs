//! What the tasks of a box share, and the way of peers' datagrams onto its LANs. [`Site`] decides.

use super::kernel::Rules;
use crate::running::Shared;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;
use synod_bridge::PeerId;
use synod_capability::lock;
use synod_udp_shim::network::lan::Port;
use synod_udp_shim::site::{Delivery, Notice, Site, Slots};
use synod_udp_shim::tunnel::{Carried, Frame, NOTICE, Reason, virtual_address};
use tokio::sync::Notify;

/// Datagrams that wait for the kernel's rules, at most.
const MAX_HELD: usize = 1024;

/// The item in a node's record which says that it serves LANs in a tunnel. That is no valid name of a tunnel.
pub(crate) fn box_item(tunnel: &str) -> String {
    format!("+{tunnel}")
}

/// What keeps a box from doing all that it should.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trouble {
    /// The LAN with this number cannot be used, or its range does not fit.
    Interface(usize),
    /// It has a box that is no peer.
    Stranger(usize),
    Rules,
    Disk,
}

/// A tunnel that serves LANs.
pub(crate) struct Lans {
    pub(super) shared: Arc<Shared>,
    pub(super) site: Mutex<Site>,
    pub(super) slots: Arc<Mutex<Slots>>,
    /// One for each LAN, while it can be used.
    pub(super) ports: Vec<Mutex<Option<Arc<Port>>>>,
    pub(super) rules: Rules,
    /// The time-to-live of what is delivered, if it is not that of the sender.
    pub(super) ttl: Option<u8>,
    /// Whether no other site has been reached for some time.
    pub(super) is_cut_off: AtomicBool,
    /// Whether the kernel's rules may be out of date.
    pub(super) is_changed: AtomicBool,
    /// Datagrams with translated addresses. Their receivers connect at once, so the rules for that come first.
    pub(super) held: Mutex<Vec<Delivery<'static>>>,
    /// Notified when there is work for the task that keeps the rules.
    pub(super) woken: Notify,
    pub(super) troubles: Mutex<BTreeMap<Trouble, String>>,
}

impl Lans {
    /// Delivers a peer's frame.
    pub(crate) fn deliver(&self, peer: PeerId, frame: &Frame<'_>) {
        let (id, now) = (peer.to_bytes(), self.shared.now());
        let address = virtual_address(&id);
        let mut deliveries = Vec::with_capacity(frame.datagrams.len());
        let mut site = self.site();
        // A box's sources cannot be told from those of its other LANs, or its other boxes, before its notice has come.
        let mut is_known = site.has_notice(address) || self.is_box(peer) == Some(false);
        for Carried { source, to, ttl, bytes } in self.shared.accept(&id, frame) {
            let result = if to == NOTICE {
                let notice = Notice::read(bytes).ok_or(Reason::Malformed);
                is_known |= notice.is_ok();
                notice.map(|notice| site.noticed(now, &id, notice))
            } else if is_known {
                let datagram = Carried { source, to, ttl: self.ttl.unwrap_or(ttl), bytes };
                site.received(now, address, &datagram, &mut deliveries)
            } else {
                Err(Reason::Source)
            };
            if let Err(reason) = result {
                self.shared.count_drops(reason, 1);
            }
        }
        self.finish(site);
        for one in deliveries.extract_if(.., |one| matches!(one.bytes, Cow::Owned(_))) {
            self.hold(Delivery { bytes: one.bytes.into_owned().into(), ..one });
        }
        self.send(deliveries);
    }

    fn hold(&self, delivery: Delivery<'static>) {
        let mut held = lock(&self.held);
        if held.len() >= MAX_HELD {
            return self.shared.count_drops(Reason::Undelivered, 1);
        }
        held.push(delivery);
        self.woken.notify_one();
    }

    /// Whether a peer serves LANs in this tunnel. None while its record does not name the tunnel.
    pub(super) fn is_box(&self, peer: PeerId) -> Option<bool> {
        let Some(record) = self.shared.net()?.record_of(peer) else {
            return self.shared.signals_box(peer);
        };
        let name = self.shared.name();
        record
            .tunnels
            .iter()
            .any(|item| item == name)
            .then(|| record.tunnels.contains(&box_item(name)))
    }

    /// Sends datagrams on their LANs.
    pub(super) fn send(&self, mut deliveries: Vec<Delivery<'_>>) {
        deliveries.sort_by_key(|one| one.lan);
        for run in deliveries.chunk_by(|one, other| one.lan == other.lan) {
            let failed = self.port(run[0].lan).map_or(run.len() as u64, |port| port.deliver(run));
            if failed > 0 {
                self.shared.count_drops(Reason::Undelivered, failed);
            }
        }
    }

    /// Does what the box has decided: sends its frames, and tells the peers and the kernel of changes.
    pub(super) fn finish(&self, mut site: MutexGuard<'_, Site>) {
        for lan in 0..self.ports.len() {
            for frame in site.take_frames(lan) {
                self.port(lan).inspect(|port| port.send_frame(&frame));
            }
        }
        if site.take_changed() {
            self.send_notice(&site, |_| true);
            self.is_changed.store(true, Ordering::Relaxed);
            self.woken.notify_one();
        }
    }

    /// Sends the box's notice to those of the other boxes whose virtual addresses are wanted.
    pub(super) fn send_notice(&self, site: &Site, is_wanted: impl Fn(Ipv4Addr) -> bool) {
        let notice = site.notice(self.shared.now(), &mut lock(&self.slots)).encode();
        for peer in
            self.shared.peers().iter().filter(|peer| peer.is_open && is_wanted(peer.address))
        {
            if self.is_box(peer.place.peer) == Some(true) {
                self.shared.send_notice(Instant::now(), peer.address, &notice);
            }
        }
    }

    /// Notes a trouble, or that it has ended.
    pub(super) fn set_trouble(&self, kind: Trouble, text: Option<String>) {
        let mut troubles = lock(&self.troubles);
        match text {
            Some(text) if troubles.get(&kind) != Some(&text) => {
                tracing::warn!("tunnel {}: {text}", self.shared.name());
                troubles.insert(kind, text);
            }
            Some(_) => {}
            None => drop(troubles.remove(&kind)),
        }
    }

    /// Removes its rules. Blocks.
    pub(crate) fn close(&self) {
        self.rules.close();
    }

    fn port(&self, lan: usize) -> Option<Arc<Port>> {
        lock(&self.ports[lan]).clone()
    }

    pub(super) fn site(&self) -> MutexGuard<'_, Site> {
        lock(&self.site)
    }
}
