//! An agent's mailbox, as its task shares it with those who send.

use parking_lot::{Mutex, MutexGuard};
use std::sync::atomic::{AtomicU64, Ordering};
use synod_agent_core::Mailbox as Queue;
use synod_prolog::frame::Trigger;
use tokio::sync::Notify;

/// The triggers of an agent that do not come from the log.
#[derive(Debug, Default)]
pub struct Mailbox {
    queue: Mutex<Queue>,
    run: Mutex<Run>,
    arrived: Notify,
    has_room: Notify,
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

impl Mailbox {
    /// Adds a trigger. Returns false if there is no room: then it is dropped.
    pub fn put(&self, trigger: Trigger) -> bool {
        let is_taken = self.lock().put(trigger);
        self.arrived.notify_one();
        is_taken
    }

    /// Adds a trigger as soon as it leaves half of the room to those that cannot wait.
    pub async fn put_when_room(&self, trigger: Trigger) {
        loop {
            let has_room = self.has_room.notified();
            {
                let mut queue = self.lock();
                if queue.has_spare_room(&trigger) {
                    queue.put(trigger);
                    return self.arrived.notify_one();
                }
            }
            has_room.await;
        }
    }

    /// Has those who wait for room look again.
    pub fn tell_of_room(&self) {
        self.has_room.notify_waiters();
    }

    /// Adds a trigger that the agent has asked for in a run. Returns false if it has begun anew since.
    pub fn put_asked(&self, run: u64, trigger: Trigger) -> bool {
        let current = self.lock_run();
        (current.0 == run).then(|| self.put(trigger)).is_some()
    }

    /// Returns the number of the agent's present run.
    pub fn run(&self) -> u64 {
        self.lock_run().0
    }

    /// Ends the triggers that the agent has asked for: it stands by, or begins anew.
    pub fn restart(&self) {
        *self.lock_run() = Run::default();
        self.lock().restart();
    }

    /// Waits until a trigger has been added since the last call.
    pub async fn arrived(&self) {
        self.arrived.notified().await;
    }

    /// Locks the queue of triggers.
    pub fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock()
    }

    fn lock_run(&self) -> MutexGuard<'_, Run> {
        self.run.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_agent_core::MAILBOX_BYTES;

    fn timer(bytes: usize) -> Trigger {
        Trigger::Timer { term: vec![0; bytes] }
    }

    #[test]
    fn a_trigger_that_can_wait_is_not_dropped_and_leaves_room() {
        let mailbox = Mailbox::default();
        mailbox.put(timer(MAILBOX_BYTES / 2));
        let mut waiting = std::pin::pin!(mailbox.put_when_room(timer(1)));
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        assert!(mailbox.put(timer(2)));
        assert_eq!(mailbox.lock().take().len(), 2);
        mailbox.tell_of_room();
        assert!(waiting.as_mut().poll(&mut context).is_ready());
        assert_eq!(mailbox.lock().take(), [timer(1)]);
        assert_eq!(mailbox.lock().dropped(), 0);
    }

    #[test]
    fn what_was_asked_for_before_a_restart_does_not_come_after_it() {
        let (mailbox, trigger) = (Mailbox::default(), || Trigger::Capability { term: vec![1] });
        let before = mailbox.run();
        assert!(mailbox.put_asked(before, trigger()));
        mailbox.restart();
        assert!(!mailbox.put_asked(before, trigger()));
        assert!(mailbox.lock().take().is_empty());
        assert!(mailbox.put_asked(mailbox.run(), trigger()));
    }
}
