//! The thread of a network, which carries packets between its device and its socket.

use super::device::Device;
use super::offload::{HEADER_BYTES, Header, Joiner, MAX_PACKET, split};
use super::plane::{Drops, Key, Output, Plane, Reason, is_data};
use super::socket::Batch;
use bytes::BytesMut;
use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use synod_capability::lock;
use tokio::sync::mpsc::Sender;

/// How often sessions are looked after.
const TICK: Duration = Duration::from_millis(250);
/// Packets of the device, or batches of the socket, that are handled before the other side has its turn.
const MAX_TURN: usize = 32;

/// Datagrams that wait to be taken over.
const MAX_WAITING: usize = 4096;

/// The networks of a node. Where they share a port, the kernel gives what comes from one host to one of their sockets,
/// whichever network it is for, and that one hands over what is not for it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Siblings(Arc<Mutex<Vec<Weak<Shared>>>>);

impl Siblings {
    fn add(&self, shared: &Arc<Shared>) {
        let mut all = lock(&self.0);
        all.retain(|one| one.strong_count() > 0);
        all.push(Arc::downgrade(shared));
    }

    fn hand_over(&self, by: &Arc<Shared>, from: SocketAddr, datagram: &[u8]) {
        let (datagram, drops) = (datagram.to_vec(), by.drops.clone());
        let stray = Arc::new(Stray { from, datagram, drops, is_taken: AtomicBool::new(false) });
        let all = lock(&self.0);
        let others = all.iter().filter_map(Weak::upgrade);
        let others = others.filter(|one| one.port == by.port && !Arc::ptr_eq(one, by));
        others.for_each(|one| one.take_over(HandedOver::Stray(Arc::clone(&stray))));
    }
}

/// A datagram that others have received for a network.
enum HandedOver {
    Streamed(Vec<u8>),
    Stray(Arc<Stray>),
}

/// A datagram that is not for the network at whose socket it has arrived. That one counts it, if no other takes it.
struct Stray {
    from: SocketAddr,
    datagram: Vec<u8>,
    drops: Drops,
    is_taken: AtomicBool,
}

impl Drop for Stray {
    fn drop(&mut self) {
        if !*self.is_taken.get_mut() && is_data(&self.datagram) {
            self.drops.add(Reason::Unreadable, 1);
        }
    }
}

/// A network that runs. Dropping it closes the device, and waits for that.
#[derive(Debug)]
pub(crate) struct Worker {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    plane: Mutex<Plane>,
    /// Written to have the thread look at `is_over`, and after changes of the peers.
    wake: OwnedFd,
    is_over: AtomicBool,
    /// What others have received for this network: by streams, and at the port that it shares with other networks.
    handed_over: Mutex<Vec<HandedOver>>,
    port: u16,
    drops: Drops,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("is_over", &self.is_over).finish_non_exhaustive()
    }
}

impl Shared {
    fn plane(&self) -> MutexGuard<'_, Plane> {
        lock(&self.plane)
    }

    fn take_over(&self, datagram: HandedOver) {
        let mut waiting = lock(&self.handed_over);
        if waiting.len() < MAX_WAITING {
            waiting.push(datagram);
        } else if matches!(datagram, HandedOver::Streamed(_)) {
            self.drops.add(Reason::ReceiveFull, 1);
        }
        drop(waiting);
        self.wake();
    }

    fn wake(&self) {
        // It fails only if the thread is woken already.
        if let Err(e) = rustix::io::write(&self.wake, &1u64.to_ne_bytes()) {
            tracing::trace!("a private network is awake: {e}");
        }
    }
}

impl Worker {
    /// Starts the thread.
    pub(crate) fn start(
        plane: Plane,
        device: Device,
        (batch, port): (Batch, u16),
        streams: Sender<Outgoing>,
        siblings: Siblings,
    ) -> io::Result<Self> {
        let wake = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
        let (drops, handed_over) = (plane.drops(), Mutex::default());
        let streams = Streams { queue: streams, drops: drops.clone() };
        let (plane, is_over) = (Mutex::new(plane), AtomicBool::new(false));
        let shared = Arc::new(Shared { plane, wake, is_over, handed_over, port, drops });
        siblings.add(&shared);
        let mut carrier = Carrier {
            shared: Arc::clone(&shared),
            joiner: Joiner::new(device.joins_udp),
            device,
            batch,
            streams,
            siblings,
            received: vec![0; HEADER_BYTES + MAX_PACKET],
            buffer: Vec::new(),
        };
        let thread = thread::Builder::new().name("private-net".to_owned());
        let thread = thread.spawn(move || carrier.run())?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Whether the device was removed by somebody else.
    pub(crate) fn has_ended(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Hands over a datagram that has come by a stream.
    pub(crate) fn deliver(&self, datagram: Vec<u8>) {
        self.shared.take_over(HandedOver::Streamed(datagram));
    }

    pub(crate) fn drops(&self) -> &Drops {
        &self.shared.drops
    }

    /// Reads the sessions with the peers.
    pub(crate) fn plane(&self) -> MutexGuard<'_, Plane> {
        self.shared.plane()
    }

    /// Changes them, and has the consequences sent.
    pub(crate) fn change(&self, with: impl FnOnce(&mut Plane)) {
        with(&mut self.shared.plane());
        self.shared.wake();
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Release);
        self.shared.wake();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread of a private network has panicked");
        }
    }
}

struct Carrier {
    shared: Arc<Shared>,
    device: Device,
    joiner: Joiner,
    batch: Batch,
    streams: Streams,
    siblings: Siblings,
    received: Vec<u8>,
    buffer: Vec<u8>,
}

impl Carrier {
    fn run(&mut self) {
        let shared = Arc::clone(&self.shared);
        let mut next_tick = Instant::now();
        while !shared.is_over.load(Ordering::Acquire) {
            let now = Instant::now();
            if now >= next_tick {
                next_tick = now + TICK;
                let Self { joiner, batch, device, streams, .. } = self;
                shared.plane().tick(now, &mut Receiving { joiner, batch, device, streams });
                self.batch.flush();
                self.batch.count_overflow();
            }
            let mut files = [
                PollFd::new(&self.device, PollFlags::IN),
                PollFd::new(&self.batch, PollFlags::IN),
                PollFd::new(&shared.wake, PollFlags::IN),
            ];
            let wait = next_tick.saturating_duration_since(Instant::now());
            let wait = Timespec { tv_sec: 0, tv_nsec: i64::from(wait.subsec_nanos()) };
            if poll(&mut files, Some(&wait)).is_err() {
                // It was interrupted.
                continue;
            }
            if files[0].revents().intersects(PollFlags::ERR | PollFlags::HUP | PollFlags::NVAL) {
                return tracing::error!("a private network's device was removed");
            }
            let [device, socket, woken] = files.map(|it| it.revents().contains(PollFlags::IN));
            if woken {
                // Only the wake-ups count, not their number.
                let mut count = [0; 8];
                next_tick = match rustix::io::read(&shared.wake, &mut count) {
                    Ok(_) => Instant::now(),
                    Err(_) => next_tick,
                };
                self.receive_handed_over();
            }
            if socket {
                self.receive();
            }
            if device {
                self.send();
            }
        }
    }

    /// Sends what the kernel has for peers.
    fn send(&mut self) {
        for _ in 0..MAX_TURN {
            let Ok(len) = self.device.read(&mut self.received) else { break };
            let Some(header) = Header::read(&self.received[..len]) else {
                self.shared.drops.add(Reason::Malformed, 1);
                continue;
            };
            let now = Instant::now();
            let mut plane = self.shared.plane();
            let mut output =
                Sending { batch: &mut self.batch, device: &self.device, streams: &self.streams };
            let packet = &mut self.received[HEADER_BYTES..len];
            let sent = split(&header, packet, &mut self.buffer, |packet| {
                plane.send(packet, now, &mut output);
            });
            if let Err(e) = sent {
                tracing::debug!("a packet of the kernel cannot be split: {e:?}");
                self.shared.drops.add(Reason::Malformed, 1);
            }
        }
        self.batch.flush();
    }

    /// Hands what peers have sent to the kernel.
    fn receive(&mut self) {
        for _ in 0..MAX_TURN {
            let Some((len, stride, from)) = self.batch.receive(&mut self.received) else { break };
            let now = Instant::now();
            let Self { shared, joiner, batch, device, streams, siblings, received, .. } = self;
            let mut plane = shared.plane();
            let mut output = Receiving { joiner, batch, device, streams };
            for datagram in received[..len].chunks(stride) {
                if !plane.receive(BytesMut::from(datagram), from, now, &mut output) {
                    siblings.hand_over(shared, from, datagram);
                }
            }
        }
        let device = &self.device;
        self.joiner.flush(|packet| device.write(packet));
        self.batch.flush();
    }
}

impl Carrier {
    /// Handles what others have received.
    fn receive_handed_over(&mut self) {
        let waiting = std::mem::take(&mut *lock(&self.shared.handed_over));
        let now = Instant::now();
        let Self { shared, joiner, batch, device, streams, .. } = self;
        let mut output = Receiving { joiner, batch, device, streams };
        for one in waiting {
            let mut plane = shared.plane();
            match one {
                HandedOver::Streamed(datagram) => {
                    plane.receive_by_stream(BytesMut::from(datagram.as_slice()), now, &mut output);
                }
                HandedOver::Stray(stray) => {
                    let datagram = BytesMut::from(stray.datagram.as_slice());
                    let is_taken = plane.receive(datagram, stray.from, now, &mut output);
                    stray.is_taken.fetch_or(is_taken, Ordering::Relaxed);
                }
            }
        }
        joiner.flush(|packet| device.write(packet));
        batch.flush();
    }
}

/// The way to the task that sends by streams.
struct Streams {
    queue: Sender<Outgoing>,
    drops: Drops,
}

impl Streams {
    /// If the task is behind, the datagram is lost.
    fn send(&self, to: &Key, datagram: &[u8]) {
        if self.queue.try_send((*to, datagram.to_vec())).is_err() {
            self.drops.add(Reason::StreamFull, 1);
        }
    }
}

/// The output while packets of peers arrive, which are put together.
struct Receiving<'a> {
    joiner: &'a mut Joiner,
    batch: &'a mut Batch,
    device: &'a Device,
    streams: &'a Streams,
}

impl Output for Receiving<'_> {
    fn send_by_stream(&mut self, to: &Key, datagram: &[u8]) {
        self.streams.send(to, datagram);
    }

    fn send(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.batch.add(to, datagram);
    }

    fn attempt(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.batch.attempt(to, datagram);
    }

    fn write(&mut self, packet: &[u8]) {
        let device = self.device;
        self.joiner.add(packet, |packet| device.write(packet));
    }
}

/// The output while packets of the device are sent.
struct Sending<'a> {
    batch: &'a mut Batch,
    device: &'a Device,
    streams: &'a Streams,
}

impl Output for Sending<'_> {
    fn send_by_stream(&mut self, to: &Key, datagram: &[u8]) {
        self.streams.send(to, datagram);
    }

    fn send(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.batch.add(to, datagram);
    }

    fn attempt(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.batch.attempt(to, datagram);
    }

    fn write(&mut self, packet: &[u8]) {
        self.device.write(&[&[0; HEADER_BYTES], packet].concat());
    }
}

/// A datagram for a member.
pub(crate) type Outgoing = (Key, Vec<u8>);
