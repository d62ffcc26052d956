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

    /// Waits for the next message for a short time, without sleeping: polls, and yields to threads that have work.
    pub(super) fn poll(&mut self, timeout: Duration) -> Option<T> {
        let started = Instant::now();
        loop {
            match self.try_recv() {
                Ok(message) => return Some(message),
                Err(TryRecvError::Empty) if started.elapsed() < timeout => std::thread::yield_now(),
                Err(_) => return None,
            }
        }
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
        if let Some(message) = self.taken.pop_front() {
            return Ok(message);
        }
        // A timeout beyond the range of the clock is none.
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        let mut inner = self.shared.lock();
        loop {
            std::mem::swap(&mut self.taken, &mut inner.queue);
            if let Some(message) = self.taken.pop_front() {
                return Ok(message);
            }
            if inner.senders == 0 {
                return Err(RecvTimeoutError::Disconnected);
            }
            let left = deadline.map(|at| at.saturating_duration_since(Instant::now()));
            if left.is_some_and(|left| left.is_zero()) {
                return Err(RecvTimeoutError::Timeout);
            }
            inner.is_asleep = true;
            match left {
                Some(left) => _ = self.shared.wake.wait_for(&mut inner, left),
                None => self.shared.wake.wait(&mut inner),
            }
            inner.is_asleep = false;
        }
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
        assert_eq!(receiver.poll(timeout), None);
        sender.send(0).unwrap();
        assert_eq!(receiver.poll(Duration::ZERO), Some(0));
        sender.send(1).unwrap();
        other.send(2).unwrap();
        assert_eq!(receiver.try_recv(), Ok(1));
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
        assert_eq!(receiver.poll(Duration::MAX), None, "nobody is left who could send");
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
