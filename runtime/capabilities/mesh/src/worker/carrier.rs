//! The loop of a data plane's thread.

use super::output::Outlets;
use super::shared::{HandedOver, Shared};
use super::siblings::Siblings;
use crate::device::Device;
use crate::offload::{HEADER_BYTES, Header, MAX_PACKET, split};
use crate::plane::Reason;
use bytes::BytesMut;
use parking_lot::MutexGuard;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// How often sessions are looked after.
const TICK: Duration = Duration::from_millis(250);
/// Packets of the device, or batches of a socket, that are handled before the other side has its turn.
const MAX_TURN: usize = 32;

pub(super) struct Carrier {
    shared: Arc<Shared>,
    siblings: Siblings,
    received: Vec<u8>,
    buffer: Vec<u8>,
}

impl Carrier {
    pub(super) fn new(shared: Arc<Shared>, siblings: Siblings) -> Self {
        Self { shared, siblings, received: vec![0; HEADER_BYTES + MAX_PACKET], buffer: Vec::new() }
    }

    pub(super) fn run(&mut self) {
        let shared = Arc::clone(&self.shared);
        let device = shared.outlets.lock().interface.as_ref().map(|it| Arc::clone(&it.device));
        let (mut next_tick, mut sockets) = (Instant::now(), Vec::new());
        while !shared.is_over.load(Ordering::Acquire) {
            let now = Instant::now();
            if shared.is_changed.swap(false, Ordering::AcqRel) || now >= next_tick {
                next_tick = now + TICK;
                let mut outlets = shared.outlets.lock();
                shared.plane().tick(now, &mut *outlets);
                self.send_messages(&mut outlets);
                outlets.flush();
                outlets.sockets.count_overflow();
                sockets = outlets.sockets.files();
            }
            let mut files = vec![PollFd::new(&shared.wake, PollFlags::IN)];
            files.extend(sockets.iter().map(|(_, socket)| PollFd::new(socket, PollFlags::IN)));
            files.extend(device.iter().map(|device| PollFd::new(device, PollFlags::IN)));
            let wait = next_tick.saturating_duration_since(Instant::now());
            let wait = Timespec { tv_sec: 0, tv_nsec: i64::from(wait.subsec_nanos()) };
            if poll(&mut files, Some(&wait)).is_err() {
                // It was interrupted.
                continue;
            }
            let is_ready = |file: &PollFd<'_>| file.revents().contains(PollFlags::IN);
            // Only the wake-ups count, not their number.
            if is_ready(&files[0]) && rustix::io::read(&shared.wake, &mut [0; 8]).is_ok() {
                self.handle_wake();
            }
            for ((port, _), _) in sockets.iter().zip(&files[1..]).filter(|(_, it)| is_ready(it)) {
                self.receive(*port);
            }
            let Some((device, file)) = device.as_ref().zip(files.last()) else { continue };
            if file.revents().intersects(PollFlags::ERR | PollFlags::HUP | PollFlags::NVAL) {
                return tracing::error!(
                    "a private network's device was removed: restart the node to create it again"
                );
            }
            if is_ready(file) {
                self.send(device);
            }
        }
    }

    /// Sends what the kernel has for peers.
    fn send(&mut self, device: &Device) {
        let mut outlets = self.shared.outlets.lock();
        for _ in 0..MAX_TURN {
            let Ok(len) = device.read(&mut self.received) else { break };
            let Some(header) = Header::read(&self.received[..len]) else {
                self.shared.drops.add(Reason::Malformed, 1);
                continue;
            };
            let now = Instant::now();
            let mut plane = self.shared.plane();
            let packet = &mut self.received[HEADER_BYTES..len];
            let sent = split(&header, packet, &mut self.buffer, |packet| {
                plane.send(packet, now, &mut *outlets);
            });
            if let Err(e) = sent {
                tracing::debug!("a packet of the kernel cannot be split: {e:?}");
                self.shared.drops.add(Reason::Malformed, 1);
            }
        }
        outlets.flush();
    }

    /// Handles what peers have sent to a port.
    fn receive(&mut self, port: u16) {
        let mut outlets = self.shared.outlets.lock();
        for _ in 0..MAX_TURN {
            let Some((len, stride, from)) = outlets.sockets.receive(port, &mut self.received)
            else {
                break;
            };
            let now = Instant::now();
            let mut plane = self.shared.plane();
            for datagram in self.received[..len].chunks(stride) {
                match plane.receive(BytesMut::from(datagram), from, now, &mut *outlets) {
                    true => outlets.sockets.confirm(now),
                    false => self.siblings.hand_over(&self.shared, from, datagram),
                }
            }
        }
        self.finish(outlets);
    }

    /// Handles what others have received, and what they have left to be sent.
    fn handle_wake(&self) {
        let waiting = std::mem::take(&mut *self.shared.handed_over.lock());
        let (mut outlets, now) = (self.shared.outlets.lock(), Instant::now());
        for one in waiting {
            let mut plane = self.shared.plane();
            match one {
                HandedOver::Streamed(datagram) => {
                    plane.receive_by_stream(
                        BytesMut::from(datagram.as_slice()),
                        now,
                        &mut *outlets,
                    );
                }
                HandedOver::Stray(stray) => {
                    let datagram = BytesMut::from(stray.datagram.as_slice());
                    let is_taken = plane.receive(datagram, stray.from, now, &mut *outlets);
                    stray.is_taken.fetch_or(is_taken, Ordering::Relaxed);
                }
            }
        }
        self.send_messages(&mut outlets);
        self.finish(outlets);
    }

    fn send_messages(&self, outlets: &mut Outlets) {
        let mut plane = self.shared.plane();
        self.shared.post.lock().send_all(&mut plane, Instant::now(), outlets);
    }

    /// Ends a turn of receiving. Messages are delivered without a lock, since their recipient may answer.
    fn finish(&self, mut outlets: MutexGuard<'_, Outlets>) {
        let packets = std::mem::take(&mut outlets.channels);
        let arrived = {
            let mut plane = self.shared.plane();
            self.shared.post.lock().receive(&packets, &mut plane, Instant::now(), &mut *outlets)
        };
        outlets.flush();
        drop(outlets);
        arrived.iter().for_each(|(from, messages)| self.siblings.deliver(from, messages));
    }
}
