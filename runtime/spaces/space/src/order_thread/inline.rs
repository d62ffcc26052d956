//! Small steps of the order thread that other threads do in its place.
//!
//! A write passes the sequencer several times on each node, and only one of these passes needs the disk. So while the order
//! thread is idle, the thread that brings a small input also handles it, and wakes the order thread only for a sync.

use super::{OrderInput, OrderThread, Seat};
use crate::fatal::exit_on_panic;
use crate::mailbox::Sender;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::SendError;
use synod_core::member::{Input, Step};

/// The maximum size of a frame or command that its bringer handles, in bytes. With more, two threads are faster than one.
const MAX_BYTES: usize = 4 << 10;

/// The way of frames and proposals to the sequencer.
#[derive(Clone)]
pub(crate) struct Entrance {
    pub(crate) mailbox: Sender<OrderInput>,
    pub(super) seat: Arc<Seat>,
}

impl Entrance {
    pub(crate) fn new(mailbox: Sender<OrderInput>) -> Self {
        Self { mailbox, seat: Arc::default() }
    }

    /// Handles an input at once, or queues it. Returns it if the space is closed. It never waits for a sync.
    #[expect(clippy::result_large_err, reason = "as that of a channel, it returns the input")]
    pub(crate) fn enter(&self, input: OrderInput) -> Result<(), SendError<OrderInput>> {
        let mut seat = self.seat.try_lock();
        let idle = seat.as_mut().and_then(|it| it.as_mut()).filter(|it| it.takes_inline(&input));
        let Some(thread) = idle else {
            drop(seat);
            return self.mailbox.send(input);
        };
        let mut is_needed = false;
        exit_on_panic("order", || is_needed = thread.step_inline(input));
        drop(seat);
        if is_needed {
            drop(self.mailbox.send(OrderInput::Wake));
        }
        Ok(())
    }
}

impl OrderThread {
    fn takes_inline(&self, input: &OrderInput) -> bool {
        let shared = &self.driver.shared;
        let bytes = match input {
            OrderInput::Member(Input::Frame { bytes, .. }) => bytes,
            // Where others are pending, more are likely to follow, and are better put into one batch.
            OrderInput::Member(Input::Propose(command, _)) if shared.pending.get().0 == 1 => {
                command
            }
            _ => return false,
        };
        bytes.len() <= MAX_BYTES
            && self.left == Step::Idle
            && self.stop.is_none()
            && !shared.is_on_probation.load(Ordering::Relaxed)
            && self.driver.inputs.is_empty()
    }

    /// Returns whether the order thread has to wake: for a sync, or for a timeout before its alarm.
    fn step_inline(&mut self, input: OrderInput) -> bool {
        self.handle(input);
        self.sequencer.flush(&mut self.driver);
        self.left = self.sequencer.step(&mut self.driver);
        self.left != Step::Idle
            || self.timeout().is_some_and(|at| self.alarm.is_none_or(|alarm| at < alarm))
    }
}
