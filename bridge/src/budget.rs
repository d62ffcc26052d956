//! Bounds on what may be in use at a time.

use libp2p::futures::task::AtomicWaker;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A budget of bytes or items that may be in use at a time.
#[derive(Debug)]
pub(crate) struct Budget {
    used: AtomicUsize,
    max: usize,
    waker: AtomicWaker,
}

impl Budget {
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { used: AtomicUsize::new(0), max, waker: AtomicWaker::new() })
    }

    /// Takes a share for something that is already in memory, even if it exceeds the budget.
    pub(crate) fn acquire(self: &Arc<Self>, amount: usize) -> Permit {
        self.used.fetch_add(amount, Ordering::AcqRel);
        Permit { budget: Arc::clone(self), amount }
    }

    pub(crate) fn try_acquire(self: &Arc<Self>, amount: usize) -> Option<Permit> {
        let permit = self.acquire(amount);
        // If it exceeds the budget, it is dropped here and thereby released.
        (self.used.load(Ordering::Acquire) <= self.max).then_some(permit)
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.used.load(Ordering::Acquire) == 0
    }

    /// Returns whether there is room. If not, wakes the waker once there is.
    pub(crate) fn has_room(&self, waker: &std::task::Waker) -> bool {
        let has_room = || self.used.load(Ordering::Acquire) < self.max;
        has_room() || {
            self.waker.register(waker);
            has_room()
        }
    }
}

/// A share of a [`Budget`], released when dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    budget: Arc<Budget>,
    amount: usize,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let before = self.budget.used.fetch_sub(self.amount, Ordering::AcqRel);
        if before >= self.budget.max {
            self.budget.waker.wake();
        }
    }
}
