//! The messages that wait for capacity on a path. The oldest are dropped first, since applications need the newest most.

use std::collections::VecDeque;
use std::time::{Duration, Instant};
use synod_capability::{Message, Priority};

const MAX_BYTES: usize = 8 << 20;
const MAX_URGENT: usize = 256;
/// How long the messages of a burst may wait.
const MAX_AGE: Duration = Duration::from_secs(2);
/// How long messages may wait once the path has proved too slow. A longer queue would deliver no more, only later.
const OVERLOADED_AGE: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Backlog {
    urgent: VecDeque<Message>,
    waiting: VecDeque<(Instant, Message)>,
    bytes: usize,
    /// When a message was last dropped.
    overloaded: Option<Instant>,
}

impl Backlog {
    pub(super) fn push(&mut self, message: Message, now: Instant) {
        if message.priority == Priority::Urgent && self.urgent.len() < MAX_URGENT {
            return self.urgent.push_back(message);
        }
        self.bytes += message.bytes.len();
        self.waiting.push_back((now, message));
        while self.bytes > MAX_BYTES {
            self.drop_oldest();
        }
    }

    pub(super) fn expire(&mut self, now: Instant) {
        self.overloaded.take_if(|at| now - *at >= MAX_AGE);
        let max_age = if self.overloaded.is_some() { OVERLOADED_AGE } else { MAX_AGE };
        while self.waiting.front().is_some_and(|(at, _)| now - *at >= max_age) {
            self.drop_oldest();
            self.overloaded = Some(now);
        }
    }

    /// The length of the message that [`Self::pop`] would return.
    pub(super) fn next_len(&self) -> Option<usize> {
        let next = self.urgent.front().or(self.waiting.front().map(|(_, message)| message));
        next.map(|message| message.bytes.len())
    }

    pub(super) fn pop(&mut self) -> Option<Message> {
        self.urgent.pop_front().or_else(|| self.pop_waiting())
    }

    fn pop_waiting(&mut self) -> Option<Message> {
        let (_, message) = self.waiting.pop_front()?;
        self.bytes -= message.bytes.len();
        Some(message)
    }

    fn drop_oldest(&mut self) {
        let Some(message) = self.pop_waiting() else { return };
        match message.priority == Priority::Kept && self.urgent.len() < MAX_URGENT {
            true => self.urgent.push_back(message),
            false => message.discard(),
        }
    }
}

impl Drop for Backlog {
    fn drop(&mut self) {
        self.waiting.drain(..).for_each(|(_, message)| message.discard());
    }
}
