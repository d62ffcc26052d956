//! Leads the frames of a link to UDP or to the stream, as its [`Way`] says.

use super::{Link, Queue, Waiting};
use crate::udp::{Udp, UdpPath};
use crate::way::Way;
use parking_lot::MutexGuard;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;
use synod_net::Net;

impl Link {
    /// Sets whether UDP is tried.
    pub(crate) fn set_udp(&self, udp: Option<&Udp>, net: &Arc<Net>) {
        let mut waiting = self.queue.waiting.lock();
        if udp.is_some() != waiting.path.is_some() {
            waiting.path = udp.map(|udp| udp.path_to(net, &self.place));
        }
    }

    pub(crate) fn path(&self) -> Option<UdpPath> {
        self.queue.waiting.lock().path.clone()
    }

    pub(crate) fn is_by_udp(&self) -> bool {
        self.queue.waiting.lock().way.is_udp()
    }

    /// Asks the peer whether UDP works. To be called twice a second.
    pub(crate) fn tick(&self) {
        let mut waiting = self.queue.waiting.lock();
        waiting.way.tick(Instant::now());
        waiting.path.iter().for_each(UdpPath::ask);
        self.pass_on(waiting);
    }

    pub(crate) fn note_answer(&self) {
        let has_no_stream = self.queue.closed().is_some();
        let mut waiting = self.queue.waiting.lock();
        waiting.way.answer(has_no_stream, Instant::now());
        self.pass_on(waiting);
    }

    pub(crate) fn note_marked(&self) {
        let mut waiting = self.queue.waiting.lock();
        waiting.way.confirm(Instant::now());
        self.pass_on(waiting);
    }

    /// Sends the waiting frames by UDP, or wakes the task of the stream.
    pub(super) fn pass_on(&self, mut waiting: MutexGuard<'_, Waiting>) {
        if waiting.way.is_udp() {
            if let Some(room) = waiting.path.as_ref().and_then(UdpPath::room) {
                while let Some(frame) = self.queue.pop_from(&mut waiting)
                    && let Some(path) = &waiting.path
                {
                    path.send(frame.bytes, frame.datagrams, room, &self.queue.dropped);
                    self.latency.add(frame.at.elapsed(), frame.datagrams);
                }
                return;
            }
            waiting.way = Way::Stream;
        }
        self.queue.is_used.fetch_or(!waiting.frames.is_empty(), Ordering::Relaxed);
        drop(waiting);
        self.queue.changed.notify_one();
    }
}

impl Queue {
    /// Keeps frames back until the peer has answered again. Its stream has ended, so its node may be restarting.
    pub(super) fn doubt_udp(&self) {
        let mut waiting = self.waiting.lock();
        waiting.way = Way::Stream;
        waiting.path.iter().for_each(UdpPath::ask);
    }
}
