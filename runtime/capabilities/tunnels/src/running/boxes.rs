//! The peers of a tunnel that serves LANs, as its tasks use them. It has no stand-ins, and never gossips.

use super::{Shared, State};
use crate::link::{Link, Queued};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;
use synod_net::{Net, Place};
use synod_udp_shim::tunnel::{Carried, Frame, FrameWriter, MAX_FRAME_BYTES, NOTICE, Reason};

/// A peer that takes part.
pub(crate) struct Peer {
    /// Its virtual address.
    pub(crate) address: Ipv4Addr,
    pub(crate) place: Place,
    pub(crate) is_open: bool,
}

impl Shared {
    pub(crate) fn net(&self) -> Option<Arc<Net>> {
        self.net.upgrade()
    }

    pub(crate) fn peers(&self) -> Vec<Peer> {
        let peer = |(address, link): (&Ipv4Addr, &Link)| Peer {
            address: *address,
            place: link.place.clone(),
            is_open: link.is_open() && !link.is_excluded(),
        };
        self.lock().links.iter().map(peer).collect()
    }

    pub(crate) fn count_drops(&self, reason: Reason, datagrams: u64) {
        self.lock().tunnel.count_drops(reason, datagrams);
    }

    /// The datagrams of a frame that its peer may send, and has not sent before, each after its number.
    pub(crate) fn accept<'a>(&self, id: &[u8], frame: &Frame<'a>) -> Vec<(u64, Carried<'a>)> {
        let (mut state, now) = (self.lock(), self.now());
        let all = (0..).zip(&frame.datagrams).filter(|_| !*self.is_closed.borrow());
        all.filter(|(nth, one)| state.tunnel.accept(now, id, &frame.head, *nth, one))
            .map(|(nth, one)| (frame.head.sequence.saturating_add(nth), *one))
            .collect()
    }

    /// Sends datagrams of devices to all peers but those with some virtual addresses, and orders them.
    pub(crate) fn send_to_all<'a>(
        &self,
        at: Instant,
        but: &[Ipv4Addr],
        datagrams: impl Iterator<Item = Carried<'a>>,
    ) {
        let mut state = self.lock();
        let State { tunnel, links, ipv6, .. } = &mut *state;
        let send = |frame: Option<(FrameWriter, bool)>| {
            let Some((writer, is_ipv6)) = frame else { return };
            let frame =
                Queued { datagrams: writer.len() as u64, bytes: writer.into_vec().into(), at };
            let wanted = links.iter().filter(|(address, link)| {
                !but.contains(address) && (!is_ipv6 || ipv6.contains(&link.place.peer))
            });
            wanted.for_each(|(_, link)| link.send(frame.clone()));
        };
        let (mut frame, mut ordered) = (None::<(FrameWriter, bool)>, Vec::new());
        for carried in datagrams {
            let number = tunnel.number(&carried);
            send(frame.take_if(|(it, _)| {
                it.is_full() || !it.has_room(number, &carried, MAX_FRAME_BYTES)
            }));
            let new = || (FrameWriter::new(&self.head(tunnel, number)), carried.to.is_ipv6());
            frame.get_or_insert_with(new).0.push(&carried);
            if self.ordering.is_some() {
                ordered.push((carried.source, carried));
            }
        }
        send(frame);
        drop(state);
        if let Some(ordering) = &self.ordering {
            ordering.offer(ordered);
        }
    }

    /// Sends a datagram to the peer with a virtual address.
    pub(crate) fn send_to_one(&self, at: Instant, peer: Ipv4Addr, carried: &Carried<'_>) {
        let mut state = self.lock();
        let State { tunnel, links, .. } = &mut *state;
        let datagrams = u64::from(carried.to != NOTICE);
        let Some(link) = links.get(&peer) else {
            return tunnel.count_drops(Reason::Queue, datagrams);
        };
        let number = tunnel.number(carried);
        let mut writer = FrameWriter::new(&self.head(tunnel, number));
        writer.push(carried);
        link.send(Queued { bytes: writer.into_vec().into(), datagrams, at });
    }

    /// Sends this box's notice to another.
    pub(crate) fn send_notice(&self, at: Instant, peer: Ipv4Addr, bytes: &[u8]) {
        let source = (self.lock().tunnel.address(), 1).into();
        // The datagrams that follow depend on it, so it goes twice where it may be lost.
        let is_by_udp = self.lock().links.get(&peer).is_some_and(Link::is_by_udp);
        for _ in 0..=u8::from(is_by_udp) {
            self.send_to_one(at, peer, &Carried { source, to: NOTICE, bytes, ttl: 1 });
        }
    }
}
