//! What the tasks of a box share, and the way of peers' datagrams onto its LANs. [`Site`] decides.

use super::kernel::Rules;
use super::memory::Memory;
use crate::running::Shared;
use parking_lot::{Mutex, MutexGuard};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use synod_bridge::PeerId;
use synod_udp_shim::network::lan::Port;
use synod_udp_shim::site::{
    AddressRange, Delivery, Format, Notice, Number, Site, Slots, Translation, Waiting,
};
use synod_udp_shim::tunnel::{Carried, Frame, NOTICE, Reason, virtual_address};
use tokio::sync::Notify;

/// Datagrams that wait for the kernel's rules, at most.
const MAX_HELD: usize = 1024;
/// How long a datagram waits for the notice that it has overtaken.
const EARLY_TIMEOUT: Duration = Duration::from_secs(3);

/// The item in the record of a node that reads notices with ids, and as a host has routes to transit addresses.
pub(crate) const DEVICES: &str = "/devices";

/// What a peer's record says of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kind {
    pub(super) is_box: bool,
    pub(super) format: Format,
}

/// A datagram that waits for a notice: its peer's virtual address, its number, and when it came.
type Early = (Ipv4Addr, Number, Duration);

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
    Counting,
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
    /// What the kernel has now. Locked while that changes.
    pub(super) installed: tokio::sync::Mutex<Option<Translation>>,
    /// The port of the proxy for HTTP.
    pub(super) proxy: u16,
    /// None once the tunnel is closed, so that no late write brings a removed file back.
    pub(super) memory: Mutex<Option<Memory>>,
    /// Notified when the file may be out of date.
    pub(super) unsaved: Notify,
    pub(super) early: Mutex<Waiting<Early>>,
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
        let mut site = self.site();
        let (mut accepted, mut waited) = (self.shared.accept(&id, frame), Vec::new());
        for (sequence, one) in accepted.extract_if(.., |(_, one)| one.to == NOTICE) {
            match Notice::read(one.bytes) {
                Some(notice) => site.noticed(now, &id, (frame.head.boot, sequence), notice),
                None => self.shared.count_drops(Reason::Malformed, 1),
            }
            waited.extend(self.early.lock().take(|(from, number, _), one| {
                *from == address && !site.is_early(address, *number, one.source.ip())
            }));
        }
        let is_host = !site.has_notice(address) && self.is_box(peer) == Some(false);
        let mut deliveries = Vec::with_capacity(accepted.len());
        let accepted =
            accepted.into_iter().map(|(sequence, one)| ((frame.head.boot, sequence), one));
        for (number, one) in
            waited.iter().map(|((_, number, _), one)| (*number, one.carried())).chain(accepted)
        {
            let one = Carried { ttl: self.ttl.unwrap_or(one.ttl), ..one };
            let result = match !is_host && site.is_early(address, number, one.source.ip()) {
                true => self.early.lock().push((address, number, now), &one),
                false => site.received(now, address, &one, &mut deliveries),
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

    /// Drops the datagrams whose notice has not come.
    pub(super) fn drop_early(&self, now: Duration) {
        let dropped = self.early.lock().take(|(_, _, at), _| *at + EARLY_TIMEOUT <= now).len();
        if dropped > 0 {
            self.shared.count_drops(Reason::Source, dropped as u64);
        }
    }

    fn hold(&self, delivery: Delivery<'static>) {
        let mut held = self.held.lock();
        if held.len() >= MAX_HELD {
            return self.shared.count_drops(Reason::Undelivered, 1);
        }
        held.push(delivery);
        self.woken.notify_one();
    }

    /// Whether a peer serves LANs in this tunnel. None while its record does not name the tunnel.
    pub(super) fn is_box(&self, peer: PeerId) -> Option<bool> {
        self.kind(peer).map(|kind| kind.is_box)
    }

    pub(super) fn kind(&self, peer: PeerId) -> Option<Kind> {
        let Some(record) = self.shared.net()?.nodes().record_of(peer) else {
            // No node of 0.3.0 sends signals.
            return Some(Kind { is_box: self.shared.signals_box(peer)?, format: Format::Ids });
        };
        let (name, has) =
            (self.shared.name(), |item: &str| record.tunnels.iter().any(|it| it == item));
        let format = if has(DEVICES) { Format::Ids } else { Format::Addresses };
        has(name).then(|| Kind { is_box: has(&box_item(name)), format })
    }

    /// Changes the box, and does what follows from that.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Site)) {
        let mut site = self.site();
        change(&mut site);
        self.finish(site);
    }

    /// Whether a range is known to have no address of any LAN.
    pub(crate) fn is_elsewhere(&self, range: AddressRange) -> bool {
        self.site().is_elsewhere(range)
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
            self.unsaved.notify_one();
            self.woken.notify_one();
        }
    }

    /// Sends the box's notice to those of the other boxes whose virtual addresses are wanted.
    pub(super) fn send_notice(&self, site: &Site, is_wanted: impl Fn(Ipv4Addr) -> bool) {
        let notice = site.notice(self.shared.now(), &mut self.slots.lock());
        for peer in
            self.shared.peers().iter().filter(|peer| peer.is_open && is_wanted(peer.address))
        {
            if let Some(Kind { is_box: true, format }) = self.kind(peer.place.peer) {
                self.shared.send_notice(Instant::now(), peer.address, &notice.encode(format));
            }
        }
    }

    /// Notes a trouble, or that it has ended.
    pub(super) fn set_trouble(&self, kind: Trouble, text: Option<String>) {
        let mut troubles = self.troubles.lock();
        match text {
            Some(text) if troubles.get(&kind) != Some(&text) => {
                tracing::warn!("tunnel {}: {text}", self.shared.name());
                troubles.insert(kind, text);
            }
            Some(_) => {}
            None => drop(troubles.remove(&kind)),
        }
    }

    /// Writes its devices and aliases if they have changed. Blocks.
    pub(super) fn save(&self) {
        let Some(memory) = &mut *self.memory.lock() else { return };
        let trouble = memory.save(self.reports()).err();
        self.set_trouble(
            Trouble::Disk,
            trouble.map(|why| format!("aliases may change at the next start: {why}")),
        );
    }

    /// Saves it, and removes its rules. Blocks.
    pub(crate) fn close(&self) {
        self.save();
        self.memory.lock().take();
        self.rules.close();
    }

    fn port(&self, lan: usize) -> Option<Arc<Port>> {
        self.ports[lan].lock().clone()
    }

    pub(super) fn site(&self) -> MutexGuard<'_, Site> {
        self.site.lock()
    }
}
