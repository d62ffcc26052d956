//! The channel into a thread.
//!
//! It differs from `std::sync::mpsc` in how the receiver is woken. There, the sender holds a lock meanwhile, which the
//! receiver takes first. On another processor the receiver is awake at once, finds the lock taken and sleeps again, so
//! that a message costs two more context switches. Here, the sender releases its lock before it wakes the receiver, and
//! wakes it only if it sleeps.

use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{RecvError, RecvTimeoutError, SendError, TryRecvError};
use std::time::{Duration, Instant};

/// A yield that takes longer has let another thread work. A processor that is busy wakes a sleeper quickly.
const MAX_IDLE_YIELD: Duration = Duration::from_micros(20);

/// Creates a channel. It is unbounded: the senders have to limit what they send.
pub(super) fn mailbox<T>() -> (Sender<T>, Receiver<T>) {
    let inner = Inner { queue: VecDeque::new(), senders: 1, is_asleep: false, is_closed: false };
    let shared = Arc::new(Shared { inner: Mutex::new(inner), wake: Condvar::new() });
    let receiver = Receiver { shared: Arc::clone(&shared), taken: VecDeque::new() };
    (Sender { shared }, receiver)
}

struct Shared<T> {
    inner: Mutex<Inner<T>>,
    wake: Condvar,
}

struct Inner<T> {
    queue: VecDeque<T>,
    senders: usize,
    /// Whether the receiver sleeps, or is about to.
    is_asleep: bool,
    /// Whether the receiver was dropped.
    is_closed: bool,
}

impl<T> Shared<T> {
    fn lock(&self) -> MutexGuard<'_, Inner<T>> {
        self.inner.lock()
    }

    fn sleep(&self, timeout: Option<Duration>) {
        // A timeout beyond the range of the clock is none.
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        let mut inner = self.lock();
        while inner.queue.is_empty()
            && inner.senders > 0
            && deadline.is_none_or(|at| Instant::now() < at)
        {
            inner.is_asleep = true;
            match deadline {
                Some(at) => _ = self.wake.wait_until(&mut inner, at),
                None => self.wake.wait(&mut inner),
            }
            inner.is_asleep = false;
        }
    }

    /// Releases the lock, then wakes the receiver if it sleeps.
    fn unlock_and_wake(&self, mut inner: MutexGuard<'_, Inner<T>>) {
        let is_asleep = std::mem::take(&mut inner.is_asleep);
        drop(inner);
        if is_asleep {
            self.wake.notify_one();
        }
    }
}

/// The sending half.
pub(super) struct Sender<T> {
    shared: Arc<Shared<T>>,
}

impl<T> Sender<T> {
    /// Sends a message. Returns it if the receiver was dropped.
    pub(super) fn send(&self, message: T) -> Result<(), SendError<T>> {
        let mut inner = self.shared.lock();
        if inner.is_closed {
            return Err(SendError(message));
        }
        inner.queue.push_back(message);
        self.shared.unlock_and_wake(inner);
        Ok(())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.shared.lock().senders += 1;
        Self { shared: Arc::clone(&self.shared) }
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        let mut inner = self.shared.lock();
        inner.senders -= 1;
        if inner.senders == 0 {
            self.shared.unlock_and_wake(inner);
        }
    }
}

/// The receiving half.
pub(super) struct Receiver<T> {
    shared: Arc<Shared<T>>,
    /// Messages that were taken from the queue together, and not returned yet.
    taken: VecDeque<T>,
}

impl<T> Receiver<T> {
    /// Waits for the next message. Fails if there is none and all senders were dropped.
    pub(super) fn recv(&mut self) -> Result<T, RecvError> {
        self.wait(None).map_err(|_| RecvError)
    }

    /// Returns a way to wait for a message while others use the receiver.
    pub(super) fn watch(&self) -> Watch<T> {
        Watch { shared: Arc::clone(&self.shared) }
    }

    /// Whether all messages have been received.
    pub(super) fn is_empty(&self) -> bool {
        self.taken.is_empty() && self.shared.lock().queue.is_empty()
    }

    /// Waits for the next message, but not longer than the timeout.
    pub(super) fn recv_timeout(&mut self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        self.wait(Some(timeout))
    }

    /// Returns the next message if there is one.
    pub(super) fn try_recv(&mut self) -> Result<T, TryRecvError> {
        if let Some(message) = self.taken.pop_front() {
            return Ok(message);
        }
        let mut inner = self.shared.lock();
        std::mem::swap(&mut self.taken, &mut inner.queue);
        let has_senders = inner.senders > 0;
        drop(inner);
        self.taken.pop_front().ok_or(match has_senders {
            true => TryRecvError::Empty,
            false => TryRecvError::Disconnected,
        })
    }

    /// Passes each queued message to `handle`, and keeps those that it returns, in their order.
    pub(super) fn filter_queued(&mut self, handle: impl FnMut(T) -> Option<T>) {
        self.taken.append(&mut self.shared.lock().queue);
        self.taken = std::mem::take(&mut self.taken).into_iter().filter_map(handle).collect();
    }

    fn wait(&mut self, timeout: Option<Duration>) -> Result<T, RecvTimeoutError> {
        if self.taken.is_empty() {
            self.shared.sleep(timeout);
        }
        self.try_recv().map_err(|why| match why {
            TryRecvError::Empty => RecvTimeoutError::Timeout,
            TryRecvError::Disconnected => RecvTimeoutError::Disconnected,
        })
    }
}

/// Waits for messages without taking them. Only one thread may wait at a time, and only when the receiver is empty.
pub(super) struct Watch<T> {
    shared: Arc<Shared<T>>,
}

impl<T> Watch<T> {
    /// Waits for a short time without sleeping, unless other threads want the processor. Returns whether a message is there.
    pub(super) fn poll(&self, timeout: Duration) -> bool {
        let started = Instant::now();
        while self.shared.lock().queue.is_empty() {
            let before = started.elapsed();
            std::thread::yield_now();
            if before >= timeout || started.elapsed() - before > MAX_IDLE_YIELD {
                return false;
            }
        }
        true
    }

    /// Sleeps until a message is there, all senders were dropped, or the time is up.
    pub(super) fn sleep(&self, timeout: Option<Duration>) {
        self.shared.sleep(timeout);
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        let unread = {
            let mut inner = self.shared.lock();
            inner.is_closed = true;
            std::mem::take(&mut inner.queue)
        };
        // After the lock was released, because the messages may contain senders of this channel.
        drop(unread);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn things_come_in_the_order_in_which_they_were_sent() {
        let (sender, mut receiver) = mailbox();
        let other = sender.clone();
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Empty));
        let timeout = Duration::from_millis(1);
        assert_eq!(receiver.recv_timeout(timeout), Err(RecvTimeoutError::Timeout));
        assert!(!receiver.watch().poll(timeout) && receiver.is_empty());
        sender.send(0).unwrap();
        receiver.watch().sleep(None);
        assert!(receiver.watch().poll(Duration::ZERO) && !receiver.is_empty());
        assert_eq!(receiver.try_recv(), Ok(0));
        sender.send(1).unwrap();
        other.send(2).unwrap();
        assert_eq!(receiver.try_recv(), Ok(1));
        assert!(!receiver.is_empty());
        sender.send(3).unwrap();
        assert_eq!([receiver.recv().unwrap(), receiver.recv().unwrap()], [2, 3]);
        drop(sender);
        other.send(4).unwrap();
        drop(other);
        assert_eq!(
            receiver.recv(),
            Ok(4),
            "what was sent is received, although the sender is gone"
        );
        assert_eq!(receiver.recv(), Err(RecvError));
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Disconnected));
        assert_eq!(receiver.recv_timeout(timeout), Err(RecvTimeoutError::Disconnected));
        // Nobody is left who could send.
        receiver.watch().sleep(None);
    }

    #[test]
    fn what_is_sifted_out_is_gone_and_the_rest_comes_in_its_order() {
        let (sender, mut receiver) = mailbox();
        (0..3).for_each(|n| sender.send(n).unwrap());
        assert_eq!(receiver.try_recv(), Ok(0));
        (3..6).for_each(|n| sender.send(n).unwrap());
        let mut out = Vec::new();
        receiver.filter_queued(|n| {
            if n % 2 == 0 {
                return Some(n);
            }
            out.push(n);
            None
        });
        assert_eq!(out, [1, 3, 5]);
        assert_eq!([receiver.recv().unwrap(), receiver.recv().unwrap()], [2, 4]);
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Empty));
    }

    #[test]
    fn who_sends_to_nobody_has_it_back_and_what_was_left_is_dropped() {
        let (sender, receiver) = mailbox();
        let message = Arc::new(());
        sender.send(Arc::clone(&message)).unwrap();
        drop(receiver);
        assert_eq!(Arc::strong_count(&message), 1);
        assert!(sender.send(message).is_err());
    }

    #[test]
    fn a_sleeper_wakes_for_each_of_many_senders_and_for_the_last_that_goes() {
        const EACH: u64 = 5_000;
        let (sender, mut receiver) = mailbox();
        let (back, mut answers) = mailbox();
        let senders: Vec<_> = (0..4)
            .map(|_| {
                let sender = sender.clone();
                std::thread::spawn(move || (0..EACH).for_each(|n| sender.send(n).unwrap()))
            })
            .collect();
        drop(sender);
        let receiving = std::thread::spawn(move || {
            let mut sum = 0;
            while let Ok(n) = receiver.recv() {
                sum += n;
                if n % 100 == 0 {
                    back.send(()).unwrap();
                }
            }
            sum
        });
        let mut answered = 0;
        while answers.recv_timeout(Duration::from_secs(60)).is_ok() {
            answered += 1;
        }
        senders.into_iter().for_each(|sender| sender.join().unwrap());
        assert_eq!(receiving.join().unwrap(), 4 * EACH * (EACH - 1) / 2);
        assert_eq!(answered, 4 * EACH / 100);
    }
}
