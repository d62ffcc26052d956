//! Logs for benchmarks, generated without a node as exports.

use super::stream::{assert, encoded};
use bytes::Bytes;
use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_core::apply::{Chain, link};
use synod_core::command::{Command, Op, Origin, Transaction};
use synod_core::export::{Item, Parser, Writer};
use synod_core::kb::Indicator;
use synod_term::Term;

/// The id of the generated space.
const SPACE: [u8; 32] = [7; 32];
/// The time between two commands, as in a busy space.
const INTERVAL_MICROS: u64 = 8;
/// The time of the first command.
const START_MICROS: u64 = 1_700_000_000_000_000;
const CHUNK_BYTES: usize = 1 << 20;

/// The content of the commands.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    /// Each command asserts a new fact.
    Assertz,
    /// Commands assert this number of facts, then each replaces the oldest one.
    Update(u64),
    /// Each command emits an event of this size.
    Event(usize),
}

impl Kind {
    /// Returns the command of an index, which is at least 2.
    fn command(self, index: u64) -> Result<Bytes, Failure> {
        let seq = index - 1;
        let n = seq - 1;
        let fact = |key: u64, value: u64| {
            assert(&Term::structure("item", [Term::integer(key), Term::integer(value)]))
        };
        let ops = match self {
            Self::Assertz => vec![fact(n, n)?],
            Self::Update(keys) if n < keys => vec![fact(n, 0)?],
            // Keys are updated in turn, so the oldest fact is that of the same key.
            Self::Update(keys) => {
                let order = i64::try_from(n - keys).unwrap_or(i64::MAX);
                let retract = Op::Retract { predicate: Indicator::new("item", 2), order };
                vec![retract, fact(n % keys, n / keys)?]
            }
            Self::Event(bytes) => {
                vec![Op::Emit { event: encoded(&Term::string("x".repeat(bytes)))? }]
            }
        };
        let origin = Origin::Session { id: 1, seq, acked: seq - 1 };
        let transaction = Transaction::new(origin, index - 1, Vec::new(), ops);
        Ok(Command::Transact(transaction).encode())
    }
}

/// The size of a generated log.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Written {
    pub(crate) bytes: u64,
    /// The size of the longest command.
    pub(crate) longest: usize,
}

/// Writes an export of `count` commands. Calls `progress` with the number written so far.
pub(crate) fn write(
    path: &Path,
    kind: Kind,
    count: u64,
    mut progress: impl FnMut(u64),
) -> Result<Written, Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("{}: {e}", path.display()));
    let mut file = File::create(path).map_err(failed)?;
    let mut chunk = Vec::new();
    let mut writer = Writer::begin(SPACE, "bench", &Chain::of_space(SPACE), &mut chunk);
    let mut written = Written::default();
    let open = Command::OpenSession { label: "bench".to_owned(), nonce: [1; 16] }.encode();
    writer.envelope(START_MICROS, &open, None, &mut chunk);
    for index in 2..=count {
        let command = kind.command(index)?;
        written.longest = written.longest.max(command.len());
        writer.envelope(START_MICROS + index * INTERVAL_MICROS, &command, None, &mut chunk);
        if chunk.len() >= CHUNK_BYTES {
            written.bytes += chunk.len() as u64;
            file.write_all(&chunk).map_err(failed)?;
            chunk.clear();
            progress(index);
        }
    }
    writer.end(&mut chunk);
    written.bytes += chunk.len() as u64;
    file.write_all(&chunk).map_err(failed)?;
    Ok(written)
}

/// Measures how long it takes to read a file.
pub(crate) fn read(path: &Path) -> Result<Duration, Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("{}: {e}", path.display()));
    let start = Instant::now();
    let mut file = File::open(path).map_err(failed)?;
    let mut chunk = vec![0; CHUNK_BYTES];
    while file.read(&mut chunk).map_err(failed)? > 0 {
        std::hint::black_box(&chunk);
    }
    Ok(start.elapsed())
}

/// Measures how long the hash chain of an export takes on one thread: one BLAKE3 hash for each command, which needs the
/// one before.
pub(crate) fn hash(path: &Path) -> Result<Duration, Failure> {
    let failed = |e: &dyn std::fmt::Display| Failure::error(format!("{}: {e}", path.display()));
    let mut file = File::open(path).map_err(|e| failed(&e))?;
    let (mut parser, mut chain, mut time) = (Parser::new(), SPACE, Duration::ZERO);
    loop {
        let mut chunk = vec![0; CHUNK_BYTES];
        let len = file.read(&mut chunk).map_err(|e| failed(&e))?;
        if len == 0 {
            return Ok(time);
        }
        chunk.truncate(len);
        parser.push(chunk.into());
        let mut envelopes = Vec::new();
        while let Some(item) = parser.next_item().map_err(|e| failed(&e))? {
            if let Item::Envelope(envelope) = item {
                envelopes.push(envelope);
            }
        }
        let start = Instant::now();
        for envelope in &envelopes {
            chain = link(&chain, envelope.index, envelope.time, &envelope.command);
        }
        time += start.elapsed();
        std::hint::black_box(chain);
    }
}
