//! An agent's queue of triggers without a position in the log: messages, datagrams, due timers.
//! They are handled at most once: what does not fit is dropped and counted, and the queue ends with the node.

use super::item::{USUAL_BATCH, batch_len, size};
use std::collections::{HashMap, VecDeque};
use synod_engine_api::frame::{Effect, Source, Trigger};

/// Bytes of triggers that may wait, with the overhead of each. Timers have as many of their own, so that what others send
/// does not cost an agent its deadlines.
pub const MAILBOX_BYTES: usize = 8 << 20;

/// A bounded queue of triggers.
#[derive(Debug, Default)]
pub struct Mailbox {
    triggers: VecDeque<Trigger>,
    tally: Tally,
    dropped: u64,
    /// How many had been dropped when that was last told.
    told: u64,
}

/// What is known of the waiting triggers without a look at each.
#[derive(Debug, Default)]
struct Tally {
    bytes: usize,
    timer_bytes: usize,
    /// How often each timer's term waits: more than once only if it was put back.
    timers: HashMap<Vec<u8>, usize>,
}

impl Tally {
    /// The bytes of the triggers with which this one shares its room.
    fn bytes_like(&mut self, trigger: &Trigger) -> &mut usize {
        match trigger {
            Trigger::Timer { .. } => &mut self.timer_bytes,
            _ => &mut self.bytes,
        }
    }

    fn add(&mut self, trigger: &Trigger) {
        *self.bytes_like(trigger) += size(trigger);
        if let Trigger::Timer { term } = trigger {
            *self.timers.entry(term.clone()).or_default() += 1;
        }
    }

    fn subtract(&mut self, trigger: &Trigger) {
        *self.bytes_like(trigger) -= size(trigger);
        if let Trigger::Timer { term } = trigger
            && let Some(count) = self.timers.get_mut(term)
        {
            *count -= 1;
            if *count == 0 {
                self.timers.remove(term);
            }
        }
    }
}

impl Mailbox {
    /// Adds a trigger. Returns false if there is no room: then it is dropped.
    pub fn put(&mut self, trigger: Trigger) -> bool {
        if *self.tally.bytes_like(&trigger) + size(&trigger) > MAILBOX_BYTES {
            self.dropped += 1;
            return false;
        }
        self.tally.add(&trigger);
        self.triggers.push_back(trigger);
        true
    }

    /// Whether a trigger that can wait would leave half of the room to those that cannot.
    pub fn has_spare_room(&mut self, trigger: &Trigger) -> bool {
        let used = *self.tally.bytes_like(trigger);
        used == 0 || used + size(trigger) <= MAILBOX_BYTES / 2
    }

    /// Ends the triggers that the agent has asked for or subscribed to: it stands by, or begins anew.
    pub fn restart(&mut self) {
        self.remove(|it| it.source() == Source::Asked || matches!(it, Trigger::Message { .. }));
    }

    /// Removes the triggers that an effect takes back.
    pub fn cancel(&mut self, effect: &Effect) {
        let may_wait = match effect {
            Effect::Cancel { term } => self.has_timer(term),
            _ => effect.is_cancellation(),
        };
        if may_wait {
            self.remove(|trigger| effect.cancels(trigger));
        }
    }

    /// Puts triggers that were taken back before all others, also if their room is in use by now.
    pub(crate) fn put_back(&mut self, triggers: impl DoubleEndedIterator<Item = Trigger>) {
        for trigger in triggers.rev() {
            self.tally.add(&trigger);
            self.triggers.push_front(trigger);
        }
    }

    /// Adds a timer's trigger, unless the same one still waits: so a slow handler is not flooded.
    pub(crate) fn put_timer(&mut self, term: Vec<u8>) {
        if !self.has_timer(&term) {
            self.put(Trigger::Timer { term });
        }
    }

    fn has_timer(&self, term: &[u8]) -> bool {
        self.tally.timers.contains_key(term)
    }

    pub(crate) fn remove(&mut self, is_it: impl Fn(&Trigger) -> bool) {
        self.triggers.iter().filter(|it| is_it(it)).for_each(|it| self.tally.subtract(it));
        self.triggers.retain(|trigger| !is_it(trigger));
    }

    /// Removes and returns the oldest triggers, as many as fit into a batch.
    pub fn take(&mut self) -> Vec<Trigger> {
        self.take_first(batch_len(self.triggers.iter(), USUAL_BATCH))
    }

    fn take_first(&mut self, len: usize) -> Vec<Trigger> {
        self.triggers.drain(..len).inspect(|trigger| self.tally.subtract(trigger)).collect()
    }

    /// How much of [`MAILBOX_BYTES`] is used.
    pub fn bytes(&self) -> usize {
        self.tally.bytes.max(self.tally.timer_bytes)
    }

    /// How many triggers have found no room.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Returns the number of dropped triggers if it has grown tenfold since it was last returned, or from none.
    pub(crate) fn dropped_to_tell(&mut self) -> Option<u64> {
        let is_news = self.dropped > self.told.saturating_mul(10);
        is_news.then_some(self.dropped).inspect(|dropped| self.told = *dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::super::item::TRIGGER_OVERHEAD;
    use super::*;

    fn timer(bytes: usize) -> Trigger {
        Trigger::Timer { term: vec![0; bytes] }
    }

    #[test]
    fn what_does_not_fit_is_dropped_and_counted() {
        let mut mailbox = Mailbox::default();
        assert!(mailbox.put(timer(MAILBOX_BYTES - TRIGGER_OVERHEAD)));
        assert!(!mailbox.put(timer(0)));
        assert_eq!(mailbox.dropped(), 1);
        assert_eq!((mailbox.dropped_to_tell(), mailbox.dropped_to_tell()), (Some(1), None));
        assert_eq!(mailbox.take().len(), 1);
        assert!(mailbox.put(timer(0)), "room is given back");
    }

    #[test]
    fn what_is_put_back_keeps_its_turn() {
        let mut mailbox = Mailbox::default();
        mailbox.put(timer(1));
        mailbox.put(timer(2));
        let taken = mailbox.take();
        let large = timer(MAILBOX_BYTES - TRIGGER_OVERHEAD);
        assert!(mailbox.put(large.clone()));
        mailbox.put_back(taken.into_iter());
        assert!(mailbox.take() == [timer(1), timer(2), large]);
        assert_eq!(mailbox.bytes(), 0);
    }

    #[test]
    fn a_timer_waits_once() {
        let mut mailbox = Mailbox::default();
        mailbox.put_timer(b"a".to_vec());
        mailbox.put_timer(b"a".to_vec());
        mailbox.put_timer(b"b".to_vec());
        mailbox.cancel(&Effect::Cancel { term: b"a".to_vec() });
        assert_eq!(mailbox.take().len(), 1, "one that is cancelled waits no longer");
        assert_eq!(mailbox.bytes(), 0);
    }

    #[test]
    fn a_timer_that_was_put_back_waits_until_its_last_trigger_is_taken() {
        let mut mailbox = Mailbox::default();
        mailbox.put_timer(b"a".to_vec());
        let taken = mailbox.take();
        mailbox.put_timer(b"a".to_vec());
        mailbox.put_back(taken.into_iter());
        assert_eq!(mailbox.take_first(1).len(), 1);
        mailbox.put_timer(b"a".to_vec());
        assert_eq!(mailbox.take().len(), 1);
        assert!(mailbox.tally.timers.is_empty());
    }

    #[test]
    fn a_timer_has_room_beside_a_flood() {
        let mut mailbox = Mailbox::default();
        let sent = |bytes| Trigger::Sent { from: String::new(), term: vec![0; bytes] };
        assert!(mailbox.put(sent(MAILBOX_BYTES - TRIGGER_OVERHEAD)) && !mailbox.put(sent(0)));
        mailbox.put_timer(b"a".to_vec());
        assert!(mailbox.has_timer(b"a"));
        mailbox.take_first(1);
        assert!(mailbox.put(sent(MAILBOX_BYTES - TRIGGER_OVERHEAD)), "and takes none of theirs");
    }
}
