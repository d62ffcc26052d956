//! Keeps bulk traffic from delaying the urgent lane.
//!
//! All streams of a connection share the queues below them: those of the muxer, the socket, a relay and the slowest
//! router. A sender that writes as much as it may fills these with seconds of data, and no priority reaches into them.
//! So the bytes wait in their streams instead. The sender puts *marks* between the bytes, the peer answers each with a
//! *receipt*, and only a *window* of bytes may be without a receipt. The window is as large as it can be while receipts
//! come promptly. The urgent lane and the marks are exempt.
//!
//! `window` and `sizing` decide, `muxer` holds the writers back, and `marks` speaks with the peer. A connection whose
//! peer does not know marks has no window.

pub(crate) mod marks;
mod muxer;
mod round_trips;
mod sizing;
#[cfg(test)]
mod tests;
mod window;

pub(crate) use muxer::{PacedMuxer, exempt};

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::task::{Context, Poll, Waker, ready};
use std::time::{Duration, Instant};
use window::{StreamId, Window};

/// What the streams of a connection share with the task of its marks.
#[derive(Debug, Default)]
pub(crate) struct Pacer(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Present while marks are exchanged.
    window: Option<Window>,
    /// The streams that wait for room.
    writers: BTreeMap<StreamId, Waker>,
    marker: Option<Waker>,
    /// The round trip that the peer has reported. A receiver of bulk sends too little to measure often.
    peers_round_trip: Duration,
}

impl State {
    fn wake_writers(&mut self) {
        std::mem::take(&mut self.writers).into_values().for_each(Waker::wake);
    }

    fn wake_marker(&mut self, now: Instant) {
        if self.window.as_ref().is_some_and(|window| window.wants_mark(now))
            && let Some(marker) = self.marker.take()
        {
            marker.wake();
        }
    }
}

impl Pacer {
    /// The longest round trip that either side has measured of late.
    pub(crate) fn round_trip(&self) -> Duration {
        let state = self.0.lock();
        state.window.as_ref().map_or(Duration::ZERO, Window::round_trip).max(state.peers_round_trip)
    }

    fn set_window(&self, window: Option<Window>) {
        let mut state = self.0.lock();
        state.window = window;
        state.wake_writers();
    }

    /// Waits until a stream may write. Returns how many bytes.
    fn poll_room(&self, stream: StreamId, cx: &Context<'_>) -> Poll<usize> {
        let mut state = self.0.lock();
        match state.window.as_mut().map_or(usize::MAX, |it| it.room(stream, Instant::now())) {
            0 => {
                state.writers.insert(stream, cx.waker().clone());
                state.wake_marker(Instant::now());
                Poll::Pending
            }
            room => Poll::Ready(room),
        }
    }

    /// Has a stream write as many bytes as the window allows. An exempt stream has no id.
    fn poll_write(
        &self,
        stream: Option<StreamId>,
        cx: &mut Context<'_>,
        write: impl FnOnce(&mut Context<'_>, usize) -> Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        let room = match stream {
            Some(stream) => ready!(self.poll_room(stream, cx)),
            None => usize::MAX,
        };
        let written = ready!(write(cx, room))?;
        let mut state = self.0.lock();
        if let (Some(window), Some(stream)) = (&mut state.window, stream) {
            window.wrote(stream, written);
        }
        // Only writes lead to marks, so an idle connection needs no timer.
        state.wake_marker(Instant::now());
        Poll::Ready(Ok(written))
    }

    /// Waits until a mark is due. Returns the round trip to report in it.
    fn poll_mark(&self, cx: &Context<'_>) -> Poll<Duration> {
        let mut state = self.0.lock();
        match &state.window {
            Some(window) if window.wants_mark(Instant::now()) => Poll::Ready(window.round_trip()),
            _ => {
                state.marker = Some(cx.waker().clone());
                Poll::Pending
            }
        }
    }

    /// Tells the window of a mark or a receipt.
    fn update(&self, change: impl FnOnce(&mut Window, Instant)) {
        let (mut state, now) = (self.0.lock(), Instant::now());
        if let Some(window) = &mut state.window {
            change(window, now);
        }
        state.wake_writers();
        state.wake_marker(now);
    }
}
