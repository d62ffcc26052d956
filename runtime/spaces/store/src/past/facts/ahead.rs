//! Reads the transactions of several blocks on other threads, ahead of the one that searches them.

use super::block::Block;
use super::commands::read_block;
use crate::past::{Past, PastError};
use std::num::NonZero;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use synod_core::apply::Chain;
use synod_core::command::{Command, Op};
use synod_core::kb::Indicator;

/// The maximum number of threads.
const MAX_THREADS: usize = 4;
/// The maximum number of blocks that each thread has ready.
const READY: usize = 4;

/// The transactions and exchanges of a block that write to the predicate, unless they had no effect.
pub(super) type Written = Vec<(Chain, Command)>;

/// The transactions of the blocks, in the order of the blocks.
pub(super) struct Ahead {
    /// One for each thread. They take turns.
    threads: Vec<Receiver<Result<Written, PastError>>>,
    next: usize,
}

impl Ahead {
    /// Starts to read these blocks. They end when this is dropped.
    pub(super) fn new(
        past: &Past,
        base: Option<(Chain, u64)>,
        blocks: &Arc<Vec<Block>>,
        wanted: &Arc<Vec<usize>>,
        predicate: &Indicator,
    ) -> Result<Self, PastError> {
        let processors = thread::available_parallelism().map_or(1, NonZero::get);
        let count = processors.min(MAX_THREADS).min(wanted.len());
        let mut threads = Vec::new();
        for first in 0..count {
            let (sender, receiver) = sync_channel(READY);
            let (past, predicate) = (past.clone(), predicate.clone());
            let (blocks, wanted) = (Arc::clone(blocks), Arc::clone(wanted));
            let work = move || {
                let own = wanted.iter().skip(first).step_by(count);
                let own = own.filter_map(|nth| blocks.get(*nth));
                read(&past, base, own, &predicate, &sender);
            };
            let thread = thread::Builder::new().name("facts-read".to_owned());
            thread.spawn(work).map_err(PastError::Thread)?;
            threads.push(receiver);
        }
        Ok(Self { threads, next: 0 })
    }

    /// Returns the transactions of the next block. Must be called once for each.
    pub(super) fn next_block(&mut self) -> Result<Written, PastError> {
        let turn = self.next % self.threads.len().max(1);
        self.next += 1;
        let read = self.threads.get(turn).and_then(|thread| thread.recv().ok());
        // A thread ends early only if it has panicked.
        read.unwrap_or(Err(PastError::Index))
    }
}

fn read<'a>(
    past: &Past,
    base: Option<(Chain, u64)>,
    blocks: impl Iterator<Item = &'a Block>,
    predicate: &Indicator,
    to: &SyncSender<Result<Written, PastError>>,
) {
    for block in blocks {
        let written = read_block(past, base, block).map(|commands| {
            let commands = commands.iter().filter(|(place, _)| !block.is_void(place.index));
            let decoded =
                commands.filter_map(|(place, bytes)| Some((*place, Command::decode(bytes).ok()?)));
            decoded.filter(|(_, command)| writes_to(command, predicate)).collect()
        });
        let is_over = written.is_err();
        if to.send(written).is_err() || is_over {
            return;
        }
    }
}

fn writes_to(command: &Command, predicate: &Indicator) -> bool {
    match command {
        Command::Transact(transaction) => transaction.ops.iter().any(|op| match op {
            Op::Assert { fact, .. } => Indicator::of(fact).as_ref() == Some(predicate),
            Op::Retract { predicate: of, .. } => of == predicate,
            Op::Emit { .. } | Op::Note { .. } => false,
        }),
        Command::Exchange(exchange) => {
            exchange.predicates.iter().any(|(one, other)| one == predicate || other == predicate)
        }
        _ => false,
    }
}
