//! The sender to one peer of a tunnel, and its queue of frames, which is bounded in bytes and in time. If the
//! peer is too slow, or away, the oldest frames are dropped, since applications need the newest datagrams most.

mod by_udp;

use super::reachability::round_trip;
use super::signal::MARKER;
use super::udp::UdpPath;
use super::way::Way;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::histogram::Histogram;
use synod_bridge::PeerId;
use synod_net::{Net, Place};
use synod_udp_shim::tunnel::{FrameWriter, Head};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

/// The stream's protocol.
pub(crate) const STREAM: &str = "synod/tunnel/1";
/// The only byte that a peer sends on the stream: its tunnel is for other nodes only.
pub(crate) const EXCLUDED: u8 = 1;
/// For how long that holds. The peer repeats it on each stream.
const EXCLUDED_TIME: Duration = Duration::from_secs(3);
const MAX_QUEUE_BYTES: usize = 8 << 20;
/// How long a frame may wait.
const MAX_AGE: Duration = Duration::from_secs(2);
/// Waiting frames are written together, in pieces of about this size.
const WRITE_BYTES: usize = 64 << 10;
/// The delay before another stream is opened. It doubles each time, and starts over after a stream that has lasted for
/// some time.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(5);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(250);
const STABLE_TIME: Duration = Duration::from_secs(1);
/// How often a peer that is sent datagrams is asked for an answer, and how long it may take. The verdict has to come
/// before the bridge gives up a silent connection, after about 15 s: the next one may never carry a stream.
const WATCH_INTERVAL: Duration = Duration::from_secs(3);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The sender to a peer. It ends when this is dropped.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) place: Place,
    queue: Arc<Queue>,
    latency: Arc<Histogram>,
    writer: AbortHandle,
}

#[derive(Debug, Default)]
struct Queue {
    waiting: Mutex<Waiting>,
    changed: Notify,
    /// Since when there is no stream; none while there is one.
    closed: Mutex<Option<Instant>>,
    /// Whether frames were queued since the peer was last asked for an answer.
    is_used: AtomicBool,
    /// Whether that answer was late. It outlasts the stream, since the next one opens on a path that loses data, too.
    is_stalled: AtomicBool,
    /// When the peer has last sent [`EXCLUDED`].
    excluded: Mutex<Option<Instant>>,
    /// Dropped datagrams that are not yet counted by the tunnel.
    dropped: Arc<AtomicU64>,
    /// The frame that ends those of the stream when UDP takes over.
    marker: Bytes,
}

#[derive(Debug, Default)]
struct Waiting {
    frames: VecDeque<Queued>,
    bytes: usize,
    way: Way,
    /// Set if both nodes may use UDP.
    path: Option<UdpPath>,
}

/// A waiting frame.
#[derive(Clone, Debug)]
pub(super) struct Queued {
    pub(super) bytes: Bytes,
    pub(super) datagrams: u64,
    /// When its first datagram was captured.
    pub(super) at: Instant,
}

impl Link {
    /// Starts the writing task. Each stream begins with a frame of only `head`, which names the tunnel.
    pub(super) fn start(
        runtime: &Handle,
        net: Weak<Net>,
        place: Place,
        latency: Arc<Histogram>,
        head: &Head<'_>,
    ) -> Self {
        let [first, marker] = [0, MARKER]
            .map(|sequence| Bytes::from(FrameWriter::new(&Head { sequence, ..*head }).into_vec()));
        let queue = Arc::new(Queue {
            closed: Mutex::new(Some(Instant::now())),
            marker,
            ..Queue::default()
        });
        let task = write(net, place.clone(), Arc::clone(&queue), Arc::clone(&latency), first);
        Self { place, queue, latency, writer: runtime.spawn(task).abort_handle() }
    }

    /// Sends a frame, or queues it.
    pub(super) fn send(&self, frame: Queued) {
        let mut waiting = self.queue.waiting.lock();
        waiting.bytes += frame.bytes.len();
        waiting.frames.push_back(frame);
        while waiting.bytes > MAX_QUEUE_BYTES {
            let Some(oldest) = waiting.frames.pop_front() else { break };
            waiting.bytes -= oldest.bytes.len();
            self.queue.dropped.fetch_add(oldest.datagrams, Ordering::Relaxed);
        }
        self.pass_on(waiting);
    }

    pub(super) fn is_open(&self) -> bool {
        self.is_by_udp() || self.queue.closed().is_none()
    }

    /// Whether frames are lost: the peer refuses them, or has had no way for longer than they wait.
    pub(super) fn is_away(&self) -> bool {
        let is_closed = self.queue.closed().is_some_and(|since| since.elapsed() >= MAX_AGE);
        self.is_excluded() || is_closed && !self.is_by_udp()
    }

    /// Whether what is written reaches the peer late, or not at all.
    pub(super) fn is_stalled(&self) -> bool {
        self.queue.is_stalled.load(Ordering::Relaxed) && !self.is_by_udp()
    }

    /// Whether the peer says that its tunnel is for other nodes only.
    pub(super) fn is_excluded(&self) -> bool {
        self.queue.excluded().is_some_and(|at| at.elapsed() < EXCLUDED_TIME)
    }

    /// Returns the number of datagrams that were dropped since the last call.
    pub(super) fn take_dropped(&self) -> u64 {
        self.queue.dropped.swap(0, Ordering::Relaxed)
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.writer.abort();
    }
}

impl Queue {
    fn closed(&self) -> MutexGuard<'_, Option<Instant>> {
        self.closed.lock()
    }

    fn excluded(&self) -> MutexGuard<'_, Option<Instant>> {
        self.excluded.lock()
    }

    /// Returns the next frame for the stream.
    fn pop(&self) -> Option<Queued> {
        let mut waiting = self.waiting.lock();
        if waiting.way.take_marker() {
            return Some(Queued { bytes: self.marker.clone(), datagrams: 0, at: Instant::now() });
        }
        if waiting.way == Way::Stream { self.pop_from(&mut waiting) } else { None }
    }

    /// Returns the next frame that is not too old, if one is waiting.
    fn pop_from(&self, waiting: &mut Waiting) -> Option<Queued> {
        while let Some(frame) = waiting.frames.pop_front() {
            waiting.bytes -= frame.bytes.len();
            if frame.at.elapsed() < MAX_AGE {
                return Some(frame);
            }
            self.dropped.fetch_add(frame.datagrams, Ordering::Relaxed);
        }
        None
    }
}

/// Opens a stream, writes to it until it ends, and opens another.
async fn write(
    net: Weak<Net>,
    place: Place,
    queue: Arc<Queue>,
    latency: Arc<Histogram>,
    first: Bytes,
) {
    let mut delay = MIN_RETRY_DELAY;
    loop {
        let started = Instant::now();
        let opened = {
            let Some(net) = net.upgrade() else { return };
            net.settled(place.peer).await;
            net.open_to(&place, STREAM).await
        };
        let ended = match opened {
            Ok(stream) => {
                *queue.closed() = None;
                let ended = tokio::select! {
                    biased;
                    ended = write_to(stream, &queue, &latency, &first) => ended,
                    never = watch(&net, place.peer, &queue) => match never {},
                };
                *queue.closed() = Some(Instant::now());
                queue.doubt_udp();
                ended.err().map(|e| e.to_string())
            }
            Err(e) => Some(e),
        };
        tracing::debug!("no stream to {}: {}", place.node, ended.unwrap_or_default());
        if started.elapsed() >= STABLE_TIME {
            delay = MIN_RETRY_DELAY;
        }
        tokio::time::sleep(delay).await;
        delay = (delay * 2).min(MAX_RETRY_DELAY);
    }
}

/// Finds out whether frames arrive. Writing succeeds as long as buffers have room, but a question on the same
/// connection waits behind what they hold.
async fn watch(net: &Weak<Net>, peer: PeerId, queue: &Queue) -> Infallible {
    loop {
        tokio::time::sleep(WATCH_INTERVAL).await;
        let is_used = queue.is_used.swap(false, Ordering::Relaxed);
        let is_due = is_used || queue.is_stalled.load(Ordering::Relaxed);
        let Some(net) = net.upgrade().filter(|_| is_due) else { continue };
        match tokio::time::timeout(ANSWER_TIMEOUT, round_trip(&net, peer)).await {
            Ok(Ok(())) => queue.is_stalled.store(false, Ordering::Relaxed),
            // Such as too many streams, which says nothing of the path.
            Ok(Err(_)) => {}
            Err(_) => queue.is_stalled.store(true, Ordering::Relaxed),
        }
    }
}

async fn write_to(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    queue: &Queue,
    latency: &Histogram,
    first: &[u8],
) -> io::Result<()> {
    let mut written: Vec<(Instant, u64)> = Vec::new();
    // Frames are written together, since each write wakes the task that sends the connection's packets.
    let mut bytes = Vec::with_capacity(WRITE_BYTES);
    append(&mut bytes, first)?;
    loop {
        let changed = queue.changed.notified();
        loop {
            while bytes.len() < WRITE_BYTES
                && let Some(frame) = queue.pop()
            {
                append(&mut bytes, &frame.bytes)?;
                written.push((frame.at, frame.datagrams));
            }
            if bytes.is_empty() {
                break;
            }
            stream.write_all(&bytes).await?;
            bytes.clear();
            // After each write, since the queue for a slow peer may never be empty.
            for (at, datagrams) in written.drain(..) {
                latency.add(at.elapsed(), datagrams);
            }
        }
        stream.flush().await?;
        // Reading only returns when the peer ends the stream, perhaps with a reason.
        tokio::select! {
            () = changed => {}
            read = stream.read_u8() => {
                if read? != EXCLUDED {
                    return Err(io::Error::other("unexpected data"));
                }
                *queue.excluded() = Some(Instant::now());
                return Err(io::Error::other("its tunnel is for other nodes only"));
            }
        }
    }
}

/// Appends a frame with its length.
fn append(to: &mut Vec<u8>, frame: &[u8]) -> io::Result<()> {
    let len = u32::try_from(frame.len()).map_err(io::Error::other)?;
    to.extend_from_slice(&len.to_be_bytes());
    to.extend_from_slice(frame);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_written_is_counted_while_more_waits() {
        let (queue, latency) = (Queue::default(), crate::latency::latency());
        // These do not grow too old, however slowly the test runs.
        let at = Instant::now() + Duration::from_secs(3600);
        let frame = Queued { bytes: vec![0; WRITE_BYTES].into(), datagrams: 1, at };
        *queue.waiting.lock() =
            Waiting { frames: vec![frame; 4].into(), bytes: 4 * WRITE_BYTES, ..Waiting::default() };
        let (stream, mut slow) = tokio::io::duplex(1024);
        let mut half = vec![0; 2 * WRITE_BYTES];
        tokio::select! {
            ended = write_to(stream, &queue, &latency, b"first") => panic!("{ended:?}"),
            read = slow.read_exact(&mut half) => assert_eq!(read.unwrap(), 2 * WRITE_BYTES),
        }
        assert!(!queue.waiting.lock().frames.is_empty());
        assert!(latency.quantile(0.5).is_some());
    }
}
