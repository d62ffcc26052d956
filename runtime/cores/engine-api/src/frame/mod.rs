//! The protocol between the node and an engine: CBOR items over a socket pair, each behind its length in four bytes,
//! big-endian. The engine sends requests and the node replies, except for [`ToEngine::Group`], [`ToEngine::Stop`] and
//! [`ToEngine::Shutdown`].
//!
//! ```text
//! engine of an agent                      side engine
//!   <- Start                                <- Start
//!   -> Wants                                -> Wants
//!   -> Pull  <- Changes (until no more)     -> Pull  <- Changes (until no more)
//!   -> Loaded | NotLoaded                   -> Loaded | NotLoaded
//!   -> Next                                 <- Group
//!   <- Triggers                             -> Pull  <- Changes (until the goals' version)
//!   -> Propose <- Outcome                   -> Propose <- Outcome (transactions with writes)
//!      | Effects (no reply)                 -> Answers (end = More: wait for More or Stop)
//!                                              | Group (if it had several members)
//!   -> Next …                               <- Group …
//! ```
//!
//! Goals reach a side engine in groups, whose members run one after the other.
//!
//! **A group of one** has the engine to itself. Its answers are streamed as [`FromEngine::Answers`], and it may call
//! other agents and systems, wait for its client, and take all of its time.
//!
//! **Several members** are all transactions or all reads. Transactions share one `Propose`, and each sees the writes of
//! those before it. The only reply is [`FromEngine::Group`]. Until then nothing leaves the engine but questions that can
//! be asked again, so every member can be run again. One that is about to act outside gets [`MemberResult::Alone`].
//!
//! A single member with a slice is treated as one of several, since other goals wait for its engine.
//!
//! While a handler or a goal runs, the engine may also send `Pull`, `Ask`, `Call`, `CallMore` and, without a reply,
//! `CallClose`. Before `Next` it may send `Renew` once, to be replaced before the next batch; before `Answers`, to get no further goal.
//! `Shutdown` as the reply to `Next` ends the process with status 0.
//!
//! Terms, changes and drafts are byte strings here. `synod_core` defines their contents.

mod ask;
mod costs;
mod datagram;
mod effect;
mod explanation;
mod forked;
mod from_engine;
mod heard;
mod passes;
mod problem;
mod shared;
mod to_engine;
mod trigger;
mod wire;

pub use ask::Ask;
pub use costs::{Arrival, Cost, Scan, Spent, Timed};
pub use effect::Effect;
pub use explanation::{
    Explanation, Finding, Place, Port, ProofReader, Step, StepKind, StoredFact, Verdict,
};
pub use forked::{ForkedMember, ForkedWrite};
pub use from_engine::{
    Answer, Binding, Called, Declaration, End, Export, Failed, FromEngine, Loaded, MemberResult,
    Mode, Reading, Reads, Renewal, Run, Wanted,
};
pub use heard::{Cause, Heard, is_ordered_datagram};
pub use passes::{KnownPasses, LeadingCall, Pass, Passes};
pub use problem::{Problem, ProblemKind, Severity};
pub use shared::{Changes, GoalText, Level, Position, SourceFile};
pub use to_engine::{
    Alias, CallResult, Caller, GoalContext, GoalKind, Limits, Member, Outcome, Predicate, Role,
    Sandbox, SealedFacts, Start, Swi, ToEngine,
};
pub use trigger::{PAST_CALL, PastWrite, Source, Trigger, What, trigger_term};

use std::io::{self, Read, Write};
use synod_term::cbor::{self, Reader, Writer};
use wire::Wire;

/// The version of the protocol, which [`Start`] carries: a hash (FNV-1a) of its declarations, so that no change can go
/// unnoticed. Frames are never stored, and pass only between processes of one binary.
pub const VERSION: u64 = {
    let mut rest = concat!(
        include_str!("ask.rs"),
        include_str!("effect.rs"),
        include_str!("explanation.rs"),
        include_str!("forked.rs"),
        include_str!("from_engine.rs"),
        include_str!("heard.rs"),
        include_str!("passes.rs"),
        include_str!("problem.rs"),
        include_str!("shared.rs"),
        include_str!("to_engine.rs"),
        include_str!("trigger.rs"),
        include_str!("wire.rs"),
    )
    .as_bytes();
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    while let [byte, others @ ..] = rest {
        (hash, rest) = ((hash ^ *byte as u64).wrapping_mul(0x100_0000_01b3), others);
    }
    hash
};

/// The most bytes of a frame, without its length. A term or a reply with changes has about 1 MiB at most. The rest is
/// for transactions with many writes.
pub const MAX_FRAME: usize = 32 << 20;

/// How often a transaction runs again under one reservation. It does not give up before.
pub const MAX_RESERVED_RUNS: u32 = 5;

/// The size of the length before a frame.
pub const PREFIX: usize = 4;
/// The most bytes of a term in a datagram. Its text may be longer, and is then refused.
pub const MAX_UDP_BYTES: usize = 65_000;
/// The most bytes of a published term, which gossip limits.
pub const MAX_PUBLISHED_BYTES: usize = 80_000;
/// The most bytes of a term that is sent to an agent.
pub const MAX_SENT_BYTES: usize = 1 << 20;

/// Why a frame could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// The socket has failed or was closed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The frame has more than [`MAX_FRAME`] bytes.
    #[error("a frame of {0} bytes; at most {MAX_FRAME} are allowed")]
    TooLarge(usize),
    /// The bytes are not a frame.
    #[error("malformed frame: {0}")]
    Malformed(#[from] cbor::Error),
}

/// A frame of either direction.
pub trait Frame: Sized {
    /// Encodes the frame behind its length. Fails if it has more than [`MAX_FRAME`] bytes.
    fn encode(&self) -> Result<Vec<u8>, FrameError>;

    /// Decodes a frame without its length.
    fn decode(bytes: &[u8]) -> Result<Self, FrameError>;

    /// Writes the frame and its length.
    fn write_to(&self, socket: &mut impl Write) -> Result<(), FrameError> {
        Ok(socket.write_all(&self.encode()?)?)
    }

    /// Reads a frame. Returns `None` if the other side has closed the socket before one.
    fn read_from(socket: &mut impl Read) -> Result<Option<Self>, FrameError> {
        let mut prefix = [0; PREFIX];
        let read = loop {
            match socket.read(&mut prefix) {
                // If the socket has a timeout, any signal ends the call.
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                read => break read?,
            }
        };
        if read == 0 {
            return Ok(None);
        }
        socket.read_exact(&mut prefix[read..])?;
        let mut bytes = vec![0; length(prefix)?];
        socket.read_exact(&mut bytes)?;
        Self::decode(&bytes).map(Some)
    }
}

/// Returns the length in a frame's first four bytes.
pub fn length(prefix: [u8; PREFIX]) -> Result<usize, FrameError> {
    match u32::from_be_bytes(prefix) as usize {
        len if len > MAX_FRAME => Err(FrameError::TooLarge(len)),
        len => Ok(len),
    }
}

impl Frame for ToEngine {
    fn encode(&self) -> Result<Vec<u8>, FrameError> {
        encode(self)
    }

    fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        decode(bytes)
    }
}

impl Frame for FromEngine {
    fn encode(&self) -> Result<Vec<u8>, FrameError> {
        encode(self)
    }

    fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        decode(bytes)
    }
}

impl Frame for Finding {
    fn encode(&self) -> Result<Vec<u8>, FrameError> {
        encode(self)
    }

    fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        decode(bytes)
    }
}

impl Frame for ForkedMember {
    fn encode(&self) -> Result<Vec<u8>, FrameError> {
        encode(self)
    }

    fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        decode(bytes)
    }
}

fn encode(frame: &impl Wire) -> Result<Vec<u8>, FrameError> {
    let mut w = Writer::onto(vec![0; PREFIX]);
    frame.write(&mut w);
    let mut bytes = w.into_vec();
    let len = bytes.len() - PREFIX;
    match u32::try_from(len) {
        Ok(prefix) if len <= MAX_FRAME => {
            bytes[..PREFIX].copy_from_slice(&prefix.to_be_bytes());
            Ok(bytes)
        }
        _ => Err(FrameError::TooLarge(len)),
    }
}

fn decode<F: Wire>(bytes: &[u8]) -> Result<F, FrameError> {
    let mut r = Reader::new(bytes);
    let frame = F::read(&mut r)?;
    r.end()?;
    Ok(frame)
}

#[cfg(test)]
mod tests;
