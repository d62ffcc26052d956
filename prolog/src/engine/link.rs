//! The engine's end of the socket. It blocks, since the engine does one thing at a time.

use super::exit;
use crate::frame::{Answer, End, Frame, FrameError, FromEngine, ToEngine};
use std::io::{self, Write};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, TryLockError};
use std::time::{Duration, Instant};

/// Frames that follow each other faster than this are sent together.
const GATHER_TIME: Duration = Duration::from_millis(1);
/// Bytes that are not sent yet, at most.
const MAX_WAITING: usize = 32 << 10;

/// The socket to the node.
#[derive(Debug)]
pub(super) struct Link {
    socket: UnixStream,
    outgoing: Outgoing,
    sent_at: Instant,
}

/// Frames on their way to the node. The watchdog sends those that have waited.
#[derive(Clone, Debug)]
pub(super) struct Outgoing(Arc<Mutex<Waiting>>);

#[derive(Debug)]
pub(super) struct Waiting {
    socket: UnixStream,
    bytes: Vec<u8>,
    /// Answers that will share a frame, of the goal with this number, at this version of the facts.
    answers: Vec<Answer>,
    answer_bytes: usize,
    goal: (u64, u64),
}

impl Link {
    pub(super) fn new(socket: UnixStream) -> io::Result<Self> {
        let (bytes, answers) = (Vec::new(), Vec::new());
        let socket_out = socket.try_clone()?;
        let waiting = Waiting { socket: socket_out, bytes, answers, answer_bytes: 0, goal: (0, 0) };
        let outgoing = Outgoing(Arc::new(Mutex::new(waiting)));
        Ok(Self { socket, outgoing, sent_at: Instant::now() })
    }

    pub(super) fn descriptors(&self) -> [RawFd; 2] {
        [self.socket.as_raw_fd(), self.outgoing.lock().socket.as_raw_fd()]
    }

    /// Returns the frames that wait, for the watchdog.
    pub(super) fn outgoing(&self) -> Outgoing {
        self.outgoing.clone()
    }

    /// Sends a frame, after those that wait. The process ends if the node has gone.
    pub(super) fn send(&mut self, frame: &FromEngine) {
        self.put(frame, true);
    }

    /// Sends a frame soon, with others if they follow at once. Only while the watchdog watches.
    pub(super) fn send_soon(&mut self, frame: &FromEngine) {
        let is_late = self.sent_at.elapsed() > GATHER_TIME;
        self.put(frame, is_late);
    }

    /// Sends a frame with the next one.
    pub(super) fn send_later(&mut self, frame: &FromEngine) {
        self.put(frame, false);
    }

    /// Keeps an answer for the next frame about its goal. Only while the watchdog watches, which sends it if the goal
    /// takes its time to find another one.
    pub(super) fn gather(&self, id: u64, at: u64, answer: Answer) {
        let mut waiting = self.outgoing.lock();
        waiting.goal = (id, at);
        let terms = answer.bindings.iter().filter_map(|binding| binding.term.as_ref());
        waiting.answer_bytes += terms.chain(&answer.term).map(Vec::len).sum::<usize>();
        waiting.answers.push(answer);
        if waiting.answer_bytes >= MAX_WAITING {
            let sent = waiting.put_answers().and_then(|()| Ok(waiting.flush()?));
            drop(waiting);
            check(sent);
        }
    }

    /// Takes the answers that were gathered and not sent.
    pub(super) fn take_gathered(&self) -> Vec<Answer> {
        let mut waiting = self.outgoing.lock();
        waiting.answer_bytes = 0;
        std::mem::take(&mut waiting.answers)
    }

    fn put(&mut self, frame: &FromEngine, at_once: bool) {
        let mut waiting = self.outgoing.lock();
        let sent = frame.write_to(&mut waiting.bytes).and_then(|()| {
            if !at_once && waiting.bytes.len() < MAX_WAITING {
                return Ok(());
            }
            self.sent_at = Instant::now();
            Ok(waiting.flush()?)
        });
        drop(waiting);
        check(sent);
    }

    /// Sends all that waits, and keeps the watchdog from sending.
    pub(super) fn lock(&self) -> MutexGuard<'_, Waiting> {
        let mut waiting = self.outgoing.lock();
        let sent = waiting.put_answers().and_then(|()| Ok(waiting.flush()?));
        check(sent);
        waiting
    }

    /// Receives a frame. The process ends if the node has gone or shuts the engine down.
    pub(super) fn receive(&mut self) -> ToEngine {
        match ToEngine::read_from(&mut self.socket) {
            Ok(Some(ToEngine::Shutdown) | None) => exit::success(),
            Ok(Some(frame)) => frame,
            Err(error) => exit::fail(exit::SETUP, &format!("cannot read from the node: {error}")),
        }
    }
}

/// Ends the process if the node has gone.
fn check(sent: Result<(), FrameError>) {
    if let Err(error) = sent {
        exit::fail(exit::SETUP, &format!("cannot write to the node: {error}"));
    }
}

impl Outgoing {
    /// Sends what waits, unless the machine is sending.
    pub(super) fn flush(&self) {
        let Some(mut waiting) = self.try_lock() else { return };
        // An error comes again when the machine sends.
        drop(waiting.put_answers().and_then(|()| Ok(waiting.flush()?)));
    }

    /// Sends a frame after which the machine can send no other, if it is not sending now and `is_due` still holds. Returns
    /// whether it has. The caller then has to end the process.
    pub(super) fn send_last(&self, frame: &FromEngine, is_due: impl FnOnce() -> bool) -> bool {
        let Some(mut waiting) = self.try_lock().filter(|_| is_due()) else { return false };
        // An error means that the node has gone.
        drop(frame.write_to(&mut waiting.bytes).and_then(|()| Ok(waiting.flush()?)));
        std::mem::forget(waiting);
        true
    }

    fn try_lock(&self) -> Option<MutexGuard<'_, Waiting>> {
        match self.0.try_lock() {
            Ok(waiting) => Some(waiting),
            Err(TryLockError::Poisoned(waiting)) => Some(waiting.into_inner()),
            Err(TryLockError::WouldBlock) => None,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiting {
    /// Puts the answers that were gathered behind the other frames.
    fn put_answers(&mut self) -> Result<(), FrameError> {
        if self.answers.is_empty() {
            return Ok(());
        }
        self.answer_bytes = 0;
        let answers = std::mem::take(&mut self.answers);
        let ((id, at), end, output) = (self.goal, End::Running, Vec::new());
        FromEngine::Answers { id, answers, end, output, at }.write_to(&mut self.bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        let sent = self.socket.write_all(&self.bytes);
        self.bytes.clear();
        // One large answer is no reason to keep its room.
        self.bytes.shrink_to(2 * MAX_WAITING);
        sent
    }
}
