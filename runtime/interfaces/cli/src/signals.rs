//! Signals that ask a process to end.

use crate::Failure;
use crate::global::Verdict;
use crate::out::Out;
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// SIGINT (Ctrl-C), SIGTERM and SIGHUP.
pub struct Signals([Signal; 3]);

impl Signals {
    /// Registers the handlers.
    pub fn new() -> Result<Self, Failure> {
        let listen = || -> io::Result<_> {
            Ok([
                signal(SignalKind::interrupt())?,
                signal(SignalKind::terminate())?,
                signal(SignalKind::hangup())?,
            ])
        };
        Ok(Self(
            listen().map_err(|error| {
                Failure::error(format!("cannot install signal handlers: {error}"))
            })?,
        ))
    }

    /// Discards signals that have arrived.
    pub fn drain(&mut self) {
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        for signal in &mut self.0 {
            while signal.poll_recv(&mut context).is_ready() {}
        }
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        self.next_kind().await;
    }

    /// Waits for the next signal, and returns which it is.
    pub async fn next_kind(&mut self) -> SignalKind {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => SignalKind::interrupt(),
            _ = terminate.recv() => SignalKind::terminate(),
            _ = hangup.recv() => SignalKind::hangup(),
        }
    }
}

/// Runs a verb that goes on printing, until it ends, a signal comes, or nobody reads.
pub async fn until_stopped(
    verb: impl Future<Output = Result<Verdict, Failure>>,
) -> Result<Verdict, Failure> {
    let mut signals = Signals::new()?;
    tokio::select! {
        ended = verb => ended,
        () = signals.next() => Ok(Verdict::Yes),
        () = Out::closed() => Ok(Verdict::Yes),
    }
}
