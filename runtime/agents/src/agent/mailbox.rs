//! An agent's queue of triggers without a position in the log: messages, datagrams, due timers.
//! They are handled at most once: what does not fit is dropped and counted, and the queue ends with the node.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use synod_prolog::frame::Trigger;
use tokio::sync::Notify;

/// Bytes of triggers that may wait, with the overhead of each. Timers have as many of their own, so that what others send
/// does not cost an agent its deadlines.
pub(crate) const MAILBOX_BYTES: usize = 8 << 20;
/// The most bytes of a batch, unless its first trigger alone has more.
const MAX_BATCH_BYTES: usize = 16 << 20;
/// Bytes that a trigger counts besides its content.
const TRIGGER_OVERHEAD: usize = 96;

/// A bounded queue of triggers.
#[derive(Debug, Default)]
pub(crate) struct Mailbox {
    queue: Mutex<Queue>,
    dropped: AtomicU64,
    /// How many had been dropped when that was last told.
    told: AtomicU64,
    arrived: Notify,
    has_room: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    triggers: VecDeque<Trigger>,
    tally: Tally,
    run: Run,
}

/// Tells the time from one start of an agent to its next from all others, also from those of other agents.
#[derive(Debug)]
struct Run(u64);

impl Default for Run {
    fn default() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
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
    pub(crate) fn put(&self, trigger: Trigger) -> bool {
        self.put_into(self.lock(), trigger)
    }

    /// Adds a trigger as soon as it leaves half of the room to those that cannot wait.
    pub(crate) async fn put_when_room(&self, trigger: Trigger) {
        loop {
            let has_room = self.has_room.notified();
            {
                let mut queue = self.lock();
                let used = *queue.tally.bytes_like(&trigger);
                if used == 0 || used + size(&trigger) <= MAILBOX_BYTES / 2 {
                    self.put_into(queue, trigger);
                    return;
                }
            }
            has_room.await;
        }
    }

    /// Adds a trigger that the agent has asked for in a run. Returns false if it has begun anew since.
    pub(crate) fn put_asked(&self, run: u64, trigger: Trigger) -> bool {
        let queue = self.lock();
        let is_current = queue.run.0 == run;
        if is_current {
            self.put_into(queue, trigger);
        }
        is_current
    }

    pub(crate) fn run(&self) -> u64 {
        self.lock().run.0
    }

    /// Ends the triggers that the agent has asked for: it stands by, or begins anew.
    pub(crate) fn restart(&self) {
        self.lock().run = Run::default();
        self.remove(|it| {
            matches!(it, Trigger::Timer { .. } | Trigger::Live { .. } | Trigger::Capability { .. })
        });
    }

    fn put_into(&self, mut queue: MutexGuard<'_, Queue>, trigger: Trigger) -> bool {
        if *queue.tally.bytes_like(&trigger) + size(&trigger) > MAILBOX_BYTES {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return false;
        }
        queue.tally.add(&trigger);
        queue.triggers.push_back(trigger);
        drop(queue);
        self.arrived.notify_one();
        true
    }

    /// Puts triggers that were taken back before all others, also if their room is in use by now.
    pub(crate) fn put_back(&self, triggers: impl DoubleEndedIterator<Item = Trigger>) {
        let mut queue = self.lock();
        for trigger in triggers.rev() {
            queue.tally.add(&trigger);
            queue.triggers.push_front(trigger);
        }
    }

    /// Adds a timer's trigger, unless the same one still waits: so a slow handler is not flooded.
    pub(crate) fn put_timer(&self, term: &[u8]) {
        if !self.has_timer(term) {
            self.put(Trigger::Timer { term: term.to_vec() });
        }
    }

    /// Removes the trigger of a cancelled timer.
    pub(crate) fn remove_timer(&self, term: &[u8]) {
        if self.has_timer(term) {
            self.remove(|trigger| matches!(trigger, Trigger::Timer { term: t } if t == term));
        }
    }

    fn has_timer(&self, term: &[u8]) -> bool {
        self.lock().tally.timers.contains_key(term)
    }

    /// Removes the triggers that are no longer to be handled.
    pub(crate) fn remove(&self, is_it: impl Fn(&Trigger) -> bool) {
        let mut queue = self.lock();
        let Queue { triggers, tally, .. } = &mut *queue;
        triggers.iter().filter(|trigger| is_it(trigger)).for_each(|it| tally.subtract(it));
        triggers.retain(|trigger| !is_it(trigger));
        self.has_room.notify_waiters();
    }

    /// Removes and returns the oldest triggers, `max` at most.
    pub(crate) fn take(&self, max: usize) -> Vec<Trigger> {
        let mut queue = self.lock();
        let mut room = Room::default();
        let len = queue.triggers.iter().take(max).take_while(|next| room.takes(next)).count();
        let taken: Vec<_> = queue.triggers.drain(..len).collect();
        taken.iter().for_each(|trigger| queue.tally.subtract(trigger));
        self.has_room.notify_waiters();
        taken
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().triggers.is_empty()
    }

    /// Waits until a trigger has been added since the last call.
    pub(crate) async fn arrived(&self) {
        self.arrived.notified().await;
    }

    pub(crate) fn bytes(&self) -> usize {
        let tally = &self.lock().tally;
        tally.bytes.max(tally.timer_bytes)
    }

    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Returns the number of dropped triggers if it has grown tenfold since it was last returned, or from none.
    pub(crate) fn dropped_to_tell(&self) -> Option<u64> {
        let dropped = self.dropped();
        let is_news = dropped > self.told.load(Ordering::Relaxed).saturating_mul(10);
        is_news.then(|| self.told.store(dropped, Ordering::Relaxed)).map(|()| dropped)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What a batch of triggers takes of the room in its frame.
#[derive(Debug, Default)]
pub(crate) struct Room(usize);

impl Room {
    /// Whether there is room for a trigger, which takes it. There is for the first one.
    pub(crate) fn takes(&mut self, trigger: &Trigger) -> bool {
        let is_first = self.0 == 0;
        self.0 += size(trigger);
        is_first || self.0 <= MAX_BATCH_BYTES
    }
}

fn size(trigger: &Trigger) -> usize {
    let content = match trigger {
        Trigger::Message { topic, from, term } => topic.len() + from.len() + term.len(),
        Trigger::Live { goal, answer, .. } => goal.len() + answer.len(),
        Trigger::Sent { from, term } => from.len() + term.len(),
        Trigger::Timer { term } => term.len(),
        Trigger::Datagram { group, from, bytes, .. } => group.len() + from.len() + bytes.len(),
        Trigger::OrderedDatagram { group, from, bytes, .. } => {
            group.len() + from.len() + bytes.len()
        }
        Trigger::Udp { scope, from, term } | Trigger::OrderedUdp { scope, from, term, .. } => {
            scope.len() + from.len() + term.len()
        }
        Trigger::Event { from, term, .. } => from.len() + term.len(),
        Trigger::Changed { fact, .. } => fact.len(),
        Trigger::Recorded { term } | Trigger::Capability { term } => term.len(),
        Trigger::Start | Trigger::Engine | Trigger::Gap { .. } => 0,
    };
    TRIGGER_OVERHEAD + content
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timer(bytes: usize) -> Trigger {
        Trigger::Timer { term: vec![0; bytes] }
    }

    #[test]
    fn what_does_not_fit_is_dropped_and_counted() {
        let mailbox = Mailbox::default();
        assert!(mailbox.put(timer(MAILBOX_BYTES - TRIGGER_OVERHEAD)));
        assert!(!mailbox.put(timer(0)));
        assert_eq!(mailbox.dropped(), 1);
        assert_eq!((mailbox.dropped_to_tell(), mailbox.dropped_to_tell()), (Some(1), None));
        assert_eq!(mailbox.take(9).len(), 1);
        assert!(mailbox.put(timer(0)), "room is given back");
    }

    #[test]
    fn a_trigger_that_can_wait_is_not_dropped_and_leaves_room() {
        let mailbox = Mailbox::default();
        mailbox.put(timer(MAILBOX_BYTES / 2));
        let mut waiting = std::pin::pin!(mailbox.put_when_room(timer(1)));
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        assert!(mailbox.put(timer(2)));
        assert_eq!(mailbox.take(9).len(), 2);
        assert!(waiting.as_mut().poll(&mut context).is_ready());
        assert_eq!((mailbox.take(9), mailbox.dropped()), (vec![timer(1)], 0));
    }

    #[test]
    fn what_was_asked_for_before_a_restart_does_not_come_after_it() {
        let (mailbox, trigger) = (Mailbox::default(), || Trigger::Capability { term: vec![1] });
        let before = mailbox.run();
        assert!(mailbox.put_asked(before, trigger()));
        mailbox.restart();
        assert!(!mailbox.put_asked(before, trigger()));
        assert!(mailbox.is_empty());
        assert!(mailbox.put_asked(mailbox.run(), trigger()));
    }

    #[test]
    fn what_is_put_back_keeps_its_turn() {
        let mailbox = Mailbox::default();
        mailbox.put(timer(1));
        mailbox.put(timer(2));
        let taken = mailbox.take(9);
        let large = timer(MAILBOX_BYTES - TRIGGER_OVERHEAD);
        assert!(mailbox.put(large.clone()));
        mailbox.put_back(taken.into_iter());
        assert!(mailbox.take(9) == [timer(1), timer(2), large]);
        assert_eq!(mailbox.bytes(), 0);
    }

    #[test]
    fn a_timer_waits_once() {
        let mailbox = Mailbox::default();
        mailbox.put_timer(b"a");
        mailbox.put_timer(b"a");
        mailbox.put_timer(b"b");
        mailbox.remove_timer(b"a");
        assert_eq!(mailbox.take(9).len(), 1, "one that is cancelled waits no longer");
        assert_eq!(mailbox.bytes(), 0);
    }

    #[test]
    fn a_timer_that_was_put_back_waits_until_its_last_trigger_is_taken() {
        let mailbox = Mailbox::default();
        mailbox.put_timer(b"a");
        let taken = mailbox.take(9);
        mailbox.put_timer(b"a");
        mailbox.put_back(taken.into_iter());
        assert_eq!(mailbox.take(1).len(), 1);
        mailbox.put_timer(b"a");
        assert_eq!(mailbox.take(9).len(), 1);
        assert!(mailbox.lock().tally.timers.is_empty());
    }

    #[test]
    fn a_timer_has_room_beside_a_flood() {
        let mailbox = Mailbox::default();
        let sent = |bytes| Trigger::Sent { from: String::new(), term: vec![0; bytes] };
        assert!(mailbox.put(sent(MAILBOX_BYTES - TRIGGER_OVERHEAD)) && !mailbox.put(sent(0)));
        mailbox.put_timer(b"a");
        assert!(mailbox.has_timer(b"a"));
        mailbox.take(1);
        assert!(mailbox.put(sent(MAILBOX_BYTES - TRIGGER_OVERHEAD)), "and takes none of theirs");
    }
}
