//! Congestion control for the packets that hosts send through a private network. Pure: the time is an argument.
//!
//! TCP slows down by itself, and is left alone. Other protocols may not, and would cost a space on the same link its
//! leader. So their packets share a [window](super::window), as the messages of a channel do. They travel unchanged: now and
//! then a question follows one of them, and the peer answers with the number that has arrived.

use super::backlog::Backlog;
use super::window::Window;
use super::wire::{self, Ack, Packet};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use synod_capability::Message;

/// A peer that leaves all questions unanswered for this long is not waited for, until it answers: earlier releases never do.
const SILENCE: Duration = Duration::from_millis(1500);

/// Both directions between this node and a peer.
#[derive(Debug)]
pub(crate) struct Pacer {
    backlog: Backlog,
    window: Window,
    /// Since when a question has had no answer, nor any later one.
    unanswered: Option<Instant>,
    /// The number of packets that have arrived. It wraps around.
    received: u32,
    dropped: Arc<AtomicU64>,
}

/// Leave to send a packet.
#[derive(Debug)]
pub(crate) struct Paced {
    /// A packet for the channel that has to follow it.
    pub(crate) question: Option<Vec<u8>>,
}

impl Default for Pacer {
    fn default() -> Self {
        let (backlog, unanswered, received, dropped) = Default::default();
        Self { backlog, window: Window::new(0), unanswered, received, dropped }
    }
}

impl Pacer {
    /// Whether a packet of a channel is for [`Self::receive`].
    pub(crate) fn is_own(packet: &[u8]) -> bool {
        wire::is_of_pacer(packet)
    }

    /// Forgets what was measured, since the path has changed.
    pub(crate) fn restart(&mut self) {
        self.window = Window::new(self.window.next());
    }

    /// Returns leave to send a packet now, or keeps a copy for [`Self::pop`].
    pub(crate) fn push(&mut self, packet: &[u8], now: Instant) -> Option<Paced> {
        if self.backlog.next_len().is_none() && self.has_room(now) {
            return Some(self.send(now));
        }
        let drops = Some((Arc::clone(&self.dropped), 1));
        self.backlog.push(
            Message { bytes: Bytes::copy_from_slice(packet), drops, ..Message::default() },
            now,
        );
        None
    }

    /// Returns a waiting packet that may be sent now.
    pub(crate) fn pop(&mut self, now: Instant) -> Option<(Bytes, Paced)> {
        self.backlog.expire(now);
        let message = self.has_room(now).then(|| self.backlog.pop())??;
        Some((message.bytes, self.send(now)))
    }

    /// Returns the number of packets that were dropped since the last call.
    pub(crate) fn take_dropped(&mut self) -> usize {
        self.dropped.swap(0, Ordering::Relaxed) as usize
    }

    /// Counts a paced packet of the peer.
    pub(crate) fn count(&mut self) {
        self.received = self.received.wrapping_add(1);
    }

    /// Handles a question or an answer of the peer. Returns the answer to a question.
    pub(crate) fn receive(&mut self, packet: &[u8], now: Instant) -> Option<Vec<u8>> {
        match Packet::read(packet)? {
            Packet::Count(number) => {
                return Some(
                    Ack { number, received: self.received, capacity: u32::MAX }.encode_counted(),
                );
            }
            Packet::Counted(_) if self.is_silent(now) => self.restart(),
            Packet::Counted(ack) => self.window.acknowledge(ack, now),
            Packet::Data { .. } | Packet::Ack(_) => return None,
        }
        self.unanswered = None;
        None
    }

    fn is_silent(&self, now: Instant) -> bool {
        self.unanswered.is_some_and(|since| now - since >= SILENCE)
    }

    fn has_room(&self, now: Instant) -> bool {
        !self.window.is_full() || self.window.is_overdue(now) || self.is_silent(now)
    }

    fn send(&mut self, now: Instant) -> Paced {
        let (number, asks) = self.window.send(now);
        self.unanswered = self.unanswered.or(asks.then_some(now));
        Paced { question: asks.then(|| wire::count(number)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    const MS: Duration = Duration::from_millis(1);

    /// Offers ten packets in each millisecond of 20 s to a link that carries one, and queues 200. Returns how many have
    /// arrived, were dropped by the sender, and have found the link's queue full in the second half.
    fn flood(is_answered: bool) -> [usize; 3] {
        let (mut sender, mut receiver, start) =
            (Pacer::default(), Pacer::default(), Instant::now());
        let (mut link, mut arrived, mut overflown) = (VecDeque::new(), 0, 0);
        for ms in 0..20_000 {
            let now = start + MS * ms;
            let mut sent: Vec<_> = (0..10).filter_map(|_| sender.push(&[0; 1000], now)).collect();
            sent.extend(std::iter::from_fn(|| sender.pop(now)).map(|it| it.1));
            for paced in sent {
                match link.len() < 200 {
                    true => link.push_back(paced.question),
                    false => overflown += usize::from(ms >= 10_000),
                }
            }
            let Some(question) = link.pop_front() else { continue };
            receiver.count();
            arrived += 1;
            let answer = question.filter(|_| is_answered).and_then(|it| receiver.receive(&it, now));
            answer.iter().for_each(|it| assert_eq!(sender.receive(it, now + MS), None));
        }
        [arrived, sender.take_dropped(), overflown]
    }

    #[test]
    fn a_flood_is_dropped_by_its_sender_and_still_uses_the_link() {
        let [arrived, dropped, overflown] = flood(true);
        assert!(
            arrived > 18_000 && dropped > 170_000 && overflown == 0,
            "{arrived} {dropped} {overflown}"
        );
    }

    #[test]
    fn a_peer_that_never_answers_gets_all() {
        let [arrived, _, overflown] = flood(false);
        assert!(arrived > 18_000 && overflown == 90_000, "{arrived} {overflown}");
    }
}
