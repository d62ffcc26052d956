//! The messages of a lane that wait to be written.
//!
//! A message waits for all earlier ones of its stream, which on a slow link can take minutes. So the normal lane has several
//! *tracks*, each a stream, and messages whose order does not matter to each other belong to different *flows*. Track 0 opens
//! with the connection, the others when a flow needs them.

use crate::frame::{HEADER_BYTES, Header, Kind};
use crate::limits::MAX_TRACKS;
use libp2p::PeerId;
use parking_lot::Mutex;
use std::collections::VecDeque;

/// Queued messages are put together into one write until it has this size.
const WRITE_BYTES: usize = 64 << 10;

/// Why a message was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// The peer is not connected.
    #[error("{0} is not connected")]
    NotConnected(PeerId),
    /// The queue is full.
    #[error("the queue to {peer} is full: {free} bytes are free")]
    Full {
        /// The peer.
        peer: PeerId,
        /// The free bytes.
        free: usize,
    },
    /// The message is too large for the lane.
    #[error("a message of {length} bytes exceeds the lane's limit of {max}: open a stream for it")]
    TooLarge {
        /// Its length.
        length: usize,
        /// The maximum.
        max: usize,
    },
}

#[derive(Debug)]
pub(crate) struct SendQueue {
    queue: Mutex<Queue>,
    max: usize,
}

#[derive(Debug, Default)]
struct Queue {
    tracks: [Track; MAX_TRACKS],
    /// The first flow of each track that is in use.
    flows: Vec<u64>,
    /// The last track whose stream has been requested.
    requested: usize,
    bytes: usize,
    is_closed: bool,
}

#[derive(Debug, Default)]
struct Track {
    frames: VecDeque<(Kind, Vec<u8>)>,
    /// Whether track 0 has taken its place.
    is_given_up: bool,
}

impl SendQueue {
    pub(crate) fn new(max: usize) -> Self {
        Self { queue: Mutex::default(), max }
    }

    /// Returns the track of a flow, which never changes, and whether the track is new.
    pub(crate) fn track_of(&self, flow: u64) -> (usize, bool) {
        let flows = &mut self.queue.lock().flows;
        match flows.iter().position(|known| *known == flow) {
            Some(track) => (track, false),
            None if flows.len() == MAX_TRACKS => (flow as usize % MAX_TRACKS, false),
            None => {
                flows.push(flow);
                (flows.len() - 1, true)
            }
        }
    }

    /// Returns a track that needs a stream, once.
    pub(crate) fn next_new_track(&self) -> Option<usize> {
        let mut queue = self.queue.lock();
        (queue.requested + 1 < queue.flows.len()).then(|| {
            queue.requested += 1;
            queue.requested
        })
    }

    /// Leaves the messages of a track that has got no stream to track 0.
    pub(crate) fn give_up(&self, track: usize) {
        let tracks = &mut self.queue.lock().tracks;
        tracks[track].is_given_up = true;
        let frames = std::mem::take(&mut tracks[track].frames);
        tracks[0].frames.extend(frames);
    }

    pub(crate) fn push(
        &self,
        peer: PeerId,
        track: usize,
        kind: Kind,
        bytes: Vec<u8>,
    ) -> Result<(), SendError> {
        let mut queue = self.queue.lock();
        if queue.is_closed {
            return Err(SendError::NotConnected(peer));
        }
        let size = bytes.len() + HEADER_BYTES;
        // An empty queue accepts any message, however low the limit.
        if queue.bytes > 0 && queue.bytes + size > self.max {
            let free = self.max.saturating_sub(queue.bytes + HEADER_BYTES);
            return Err(SendError::Full { peer, free });
        }
        queue.bytes += size;
        let track = if queue.tracks[track].is_given_up { 0 } else { track };
        queue.tracks[track].frames.push_back((kind, bytes));
        Ok(())
    }

    pub(crate) fn free(&self) -> usize {
        self.max.saturating_sub(self.queue.lock().bytes + HEADER_BYTES)
    }

    /// Moves queued messages into a buffer for one write. Returns how many.
    pub(crate) fn fill(&self, track: usize, buffer: &mut Vec<u8>) -> u64 {
        let mut queue = self.queue.lock();
        let mut taken = 0;
        while buffer.len() < WRITE_BYTES {
            let Some((kind, bytes)) = queue.tracks[track].frames.pop_front() else {
                break;
            };
            queue.bytes -= bytes.len() + HEADER_BYTES;
            buffer.extend_from_slice(&Header { kind, length: bytes.len() }.encode());
            buffer.extend_from_slice(&bytes);
            taken += 1;
        }
        taken
    }

    pub(crate) fn close(&self) -> u64 {
        let mut queue = self.queue.lock();
        queue.is_closed = true;
        queue.bytes = 0;
        std::mem::take(&mut queue.tracks).iter().map(|track| track.frames.len() as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_refuses_until_some_of_it_is_written() {
        let out = SendQueue::new(300 << 10);
        let peer = PeerId::random();
        let mut sent = 0;
        while out.push(peer, 0, Kind::Message, vec![0; 50 << 10]).is_ok() {
            sent += 1;
        }
        assert_eq!(sent, 5);
        let full = out.push(peer, 0, Kind::Message, vec![0; 50 << 10]);
        assert_eq!(full, Err(SendError::Full { peer, free: out.free() }));
        let mut buffer = Vec::new();
        assert_eq!(out.fill(0, &mut buffer), 2);
        assert_eq!(buffer.len(), 2 * ((50 << 10) + HEADER_BYTES));
        assert_eq!(out.push(peer, 0, Kind::Message, vec![0; 50 << 10]), Ok(()));
    }

    #[test]
    fn an_empty_queue_takes_any_message() {
        let out = SendQueue::new(10);
        assert_eq!(out.push(PeerId::random(), 0, Kind::Message, vec![0; 100]), Ok(()));
    }

    #[test]
    fn a_closed_queue_takes_nothing() {
        let out = SendQueue::new(100);
        let peer = PeerId::random();
        assert_eq!(out.push(peer, 0, Kind::Message, vec![1]), Ok(()));
        assert_eq!(out.close(), 1);
        let closed = out.push(peer, 0, Kind::Message, vec![1]);
        assert_eq!(closed, Err(SendError::NotConnected(peer)));
    }

    #[test]
    fn flows_keep_their_tracks_and_their_order() {
        let (out, peer) = (SendQueue::new(100), PeerId::random());
        let tracks = || (100..120).map(|flow| out.track_of(flow).0).collect::<Vec<_>>();
        assert_eq!(tracks(), tracks());
        assert!(tracks().into_iter().take(MAX_TRACKS).eq(0..MAX_TRACKS));
        assert!(std::iter::from_fn(|| out.next_new_track()).eq(1..MAX_TRACKS));
        let mut buffer = Vec::new();
        out.push(peer, 1, Kind::Message, vec![7]).unwrap();
        assert_eq!(out.fill(0, &mut buffer), 0);
        out.give_up(1);
        out.push(peer, 1, Kind::Message, vec![8]).unwrap();
        assert_eq!((out.fill(0, &mut buffer), buffer[HEADER_BYTES]), (2, 7));
    }
}
