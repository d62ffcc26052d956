//! The writer and the reader of a lane.

use crate::conn::Conn;
use crate::event::{Deliver, Event, Payload};
use crate::frame::{BadFrame, FrameDecoder, HEADER_BYTES, Kind, Lane};
use crate::stats::Counters;
use libp2p::Stream;
use libp2p::futures::{AsyncRead as _, AsyncWrite as _};
use std::io;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

/// The bytes that are read from a lane before other tasks have their turn.
const MAX_READ: usize = 256 << 10;
/// The capacity that an empty write buffer keeps.
const MAX_IDLE_CAPACITY: usize = 128 << 10;

/// Lists of peers that follow the last one sooner are ignored.
const MIN_PEERS_INTERVAL: Duration = Duration::from_millis(500);

/// Why a lane ended.
#[derive(Debug)]
pub(crate) enum LaneError {
    Ended,
    Io(io::Error),
    Frame(BadFrame),
}

impl From<io::Error> for LaneError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Writes the queue of a lane, many messages at a time.
#[derive(Debug)]
pub(crate) struct Writer {
    stream: Stream,
    lane: Lane,
    track: usize,
    buffer: Vec<u8>,
    written: usize,
    is_unflushed: bool,
}

impl Writer {
    pub(crate) fn new(stream: Stream, lane: Lane, track: usize) -> Self {
        Self { stream, lane, track, buffer: Vec::new(), written: 0, is_unflushed: false }
    }

    /// Writes as much as the stream takes. The caller has registered the waker for messages that are queued later.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        conn: &Conn,
        counters: &Counters,
    ) -> Result<(), LaneError> {
        loop {
            if self.written == self.buffer.len() {
                self.buffer.clear();
                self.buffer.shrink_to(MAX_IDLE_CAPACITY);
                self.written = 0;
                let messages = conn.out[self.lane as usize].fill(self.track, &mut self.buffer);
                if self.buffer.is_empty() {
                    break;
                }
                counters.add(&counters.messages_out, messages);
                counters.add(&counters.message_bytes_out, self.buffer.len() as u64);
                conn.traffic.bytes_out.fetch_add(self.buffer.len() as u64, Ordering::Relaxed);
            }
            match Pin::new(&mut self.stream).poll_write(cx, &self.buffer[self.written..])? {
                Poll::Ready(0) => return Err(LaneError::Ended),
                Poll::Ready(written) => {
                    self.written += written;
                    self.is_unflushed = true;
                }
                Poll::Pending => return Ok(()),
            }
        }
        if self.is_unflushed && Pin::new(&mut self.stream).poll_flush(cx)?.is_ready() {
            self.is_unflushed = false;
        }
        Ok(())
    }
}

/// Reads a lane and delivers its messages, as long as the user keeps up.
#[derive(Debug)]
pub(crate) struct Reader {
    stream: Stream,
    lane: Lane,
    decoder: FrameDecoder,
    /// When the last list of peers was accepted.
    peers_at: Option<Instant>,
}

impl Reader {
    pub(crate) fn new(stream: Stream, lane: Lane) -> Self {
        Self { stream, lane, decoder: FrameDecoder::new(lane.max_message()), peers_at: None }
    }

    /// Reads what has arrived. Frames for the node itself go into `reports`.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
        conn: &Conn,
        counters: &Counters,
        deliver: &dyn Deliver,
        reports: &mut LaneReports,
    ) -> Result<(), LaneError> {
        let inflow = &conn.inflow[self.lane as usize];
        let mut total = 0;
        while inflow.has_room(cx.waker()) {
            if total > MAX_READ {
                cx.waker().wake_by_ref();
                break;
            }
            let read = match Pin::new(&mut self.stream).poll_read(cx, buffer)? {
                Poll::Ready(0) => return Err(LaneError::Ended),
                Poll::Ready(read) => read,
                Poll::Pending => break,
            };
            total += read;
            let mut input = &buffer[..read];
            while !input.is_empty() {
                match self.decoder.decode(&mut input).map_err(LaneError::Frame)? {
                    Some((Kind::Message, bytes)) => {
                        let size = bytes.len() + HEADER_BYTES;
                        let bytes = Payload::new(bytes, [Some(inflow.acquire(size)), None]);
                        counters.add(&counters.messages_in, 1);
                        deliver.deliver(Event::Message { peer: conn.peer, lane: self.lane, bytes });
                    }
                    Some((Kind::BeaconAck, _)) => reports.has_beacon_ack = true,
                    Some((Kind::Peers, bytes)) => {
                        let now = Instant::now();
                        if self.peers_at.is_none_or(|last| now - last >= MIN_PEERS_INTERVAL) {
                            self.peers_at = Some(now);
                            reports.peers = Some(bytes);
                        }
                    }
                    Some((Kind::Duplicate, bytes)) => reports.duplicate = Some(bytes),
                    None => {}
                }
            }
        }
        counters.add(&counters.message_bytes_in, total as u64);
        conn.traffic.bytes_in.fetch_add(total as u64, Ordering::Relaxed);
        Ok(())
    }
}

/// What the lanes have to report to the handler. Only the newest of each kind is kept, which bounds it.
#[derive(Debug, Default)]
pub(crate) struct LaneReports {
    /// Whether the peer has acknowledged a beacon.
    pub(crate) has_beacon_ack: bool,
    /// A list of peers.
    pub(crate) peers: Option<Vec<u8>>,
    /// The address of another process that has this node's identity.
    pub(crate) duplicate: Option<Vec<u8>>,
    /// Why a lane ended. The task ends with it.
    pub(crate) error: Option<LaneError>,
}
