//! Single commands of a log, found by its blocks, and what they tell of a change.

use super::block::Block;
use crate::past::entry::describe_command;
use crate::past::opener::Opener;
use crate::past::{Past, PastError};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use synod_agent_core::filter::Filter;
use synod_api::hex::hex;
use synod_api::{HandledEvent, Handler, LogEffect, LogEntry, rfc3339};
use synod_core::apply::Chain;
use synod_core::command::{Command, Op, Origin, whole_name};
use synod_core::datagrams::Datagram;
use synod_core::kb::Position;

/// The maximum number of events that an entry names as what it handled. An agent handles up to 256 together.
const MAX_EVENTS: usize = 256;
/// The maximum number of commands that are searched for them.
const MAX_SEARCHED: u64 = 4096;
/// The maximum number of blocks whose commands are kept.
const MAX_READ: usize = 4;

/// The commands of a block, each with its place in the log.
type Commands = Arc<Vec<(Chain, Bytes)>>;

/// Access to single commands by their indexes.
pub(super) struct Log {
    pub(super) past: Past,
    pub(super) blocks: Arc<Vec<Block>>,
    /// The place of the oldest state, if the log does not go back to the beginning, and the entry after it.
    pub(super) base: Option<(Chain, u64)>,
    /// The blocks that were read last.
    read: VecDeque<(usize, Commands)>,
    /// The labels of sessions.
    labels: BTreeMap<u64, Option<String>>,
    /// Who held an agent, by epoch.
    handlers: BTreeMap<u64, Option<(Handler, Arc<Filter>)>>,
    opener: Opener,
}

/// Reads the commands of a block, and checks that they are those that it was made of.
pub(super) fn read_block(
    past: &Past,
    base: Option<(Chain, u64)>,
    block: &Block,
) -> Result<Vec<(Chain, Bytes)>, PastError> {
    let (mut place, entry, skip) = match base {
        Some((base, entry)) if base.index > block.before.index => (base, entry, 0),
        _ => (block.before, block.entry, block.skip),
    };
    let mut commands = past.commands_from(entry, place.index - u64::from(skip))?;
    for _ in 0..skip {
        commands.next_command()?;
    }
    let mut read = Vec::with_capacity(block.count as usize);
    while place.index < block.last() {
        let Some((time, command)) = commands.next_command()? else { break };
        place.follow(time, &command);
        read.push((place, command));
    }
    if place.hash != block.after {
        return Err(PastError::Index);
    }
    Ok(read)
}

impl Log {
    pub(super) fn new(past: Past, blocks: Arc<Vec<Block>>, base: Option<(Chain, u64)>) -> Self {
        let (read, labels, handlers) = (VecDeque::new(), BTreeMap::new(), BTreeMap::new());
        let opener = past.opener();
        Self { past, blocks, base, read, labels, handlers, opener }
    }

    /// Returns the commands of a block.
    pub(super) fn commands(&mut self, nth: usize) -> Result<Commands, PastError> {
        if let Some((_, commands)) = self.read.iter().find(|(of, _)| *of == nth) {
            return Ok(Arc::clone(commands));
        }
        let read = read_block(&self.past, self.base, &self.blocks[nth])?;
        let read = Arc::new(read);
        if self.read.len() >= MAX_READ {
            self.read.pop_front();
        }
        self.read.push_back((nth, Arc::clone(&read)));
        Ok(read)
    }

    /// Returns the block that contains a command.
    pub(super) fn block_of(&self, index: u64) -> Option<usize> {
        let nth = self.blocks.partition_point(|block| block.last() < index);
        let is_there = index > self.base.map_or(0, |(base, _)| base.index);
        (is_there && nth < self.blocks.len()).then_some(nth)
    }

    /// Returns a command, if the log still has it.
    fn command(&mut self, index: u64) -> Result<Option<Command>, PastError> {
        let Some(nth) = self.block_of(index) else { return Ok(None) };
        let commands = self.commands(nth)?;
        let found = commands.iter().find(|(place, _)| place.index == index);
        Ok(found.and_then(|(_, bytes)| Command::decode(bytes).ok()))
    }

    /// Describes a command with these of its effects.
    pub(super) fn entry(
        &mut self,
        place: &Chain,
        command: Command,
        effects: Vec<LogEffect>,
    ) -> Result<LogEntry, PastError> {
        let mut entry = LogEntry {
            index: place.index,
            time: rfc3339::format(place.time),
            micros: place.time,
            effects,
            ..LogEntry::default()
        };
        let mut label = None;
        let origin = if let Command::Transact(it) = &command { Some(&it.origin) } else { None };
        match origin {
            None => {}
            Some(origin @ (Origin::Session { .. } | Origin::Sessions(_))) => {
                if let Some(id) = origin.session() {
                    label = self.label(id)?;
                }
            }
            Some(Origin::Agent { name, epoch, from, to, letter, .. }) => {
                let (handler, filter) = self.handler(name, *epoch)?.unzip();
                entry.handler = handler;
                let causes = match &command {
                    Command::Transact(it) => causes_of(&entry, &it.ops),
                    _ => None,
                };
                let after = |at: &Position| Position { n: at.n + 1, ..*at };
                match letter.map(|at| vec![at]).or(causes) {
                    // They may be far apart, with events for other agents between them.
                    Some(known) => {
                        for at in &known[known.len().saturating_sub(MAX_EVENTS)..] {
                            entry.events.extend(self.events(*at, after(at), &Filter::default())?);
                        }
                    }
                    None => entry.events = self.events(*from, *to, &filter.unwrap_or_default())?,
                }
            }
        }
        describe_command(&mut entry, command, label, &self.opener);
        entry.calls.retain(|call| entry.effects.iter().any(|effect| call.has(effect.n)));
        Ok(entry)
    }

    /// The label of a session, whose number is the index at which it was opened.
    pub(super) fn label(&mut self, session: u64) -> Result<Option<String>, PastError> {
        if let Some(label) = self.labels.get(&session) {
            return Ok(label.clone());
        }
        let label = match self.command(session)? {
            Some(Command::OpenSession { label, .. }) => Some(label),
            _ => None,
        };
        self.labels.insert(session, label.clone());
        Ok(label)
    }

    /// The node and the program that ran an agent in an epoch, which is the index of its claim, and the events that it took.
    fn handler(
        &mut self,
        agent: &str,
        epoch: u64,
    ) -> Result<Option<(Handler, Arc<Filter>)>, PastError> {
        if let Some(handler) = self.handlers.get(&epoch) {
            return Ok(handler.clone());
        }
        let handler = match self.command(epoch)? {
            Some(Command::Claim(claim)) if claim.agent == agent => {
                let filter = Arc::new(Filter::of_claim(agent, &claim.declared));
                let (agent, program) = (whole_name(agent).to_owned(), hex(&claim.program));
                Some((Handler { agent, node: claim.node, program }, filter))
            }
            _ => None,
        };
        self.handlers.insert(epoch, handler.clone());
        Ok(handler)
    }

    /// The events that a filter takes from a position up to another one; the last ones if they are many.
    fn events(
        &mut self,
        from: Position,
        to: Position,
        filter: &Filter,
    ) -> Result<Vec<HandledEvent>, PastError> {
        let mut events = VecDeque::new();
        let begin = from.index.max(to.index.saturating_sub(MAX_SEARCHED)).max(1);
        let Some(first) = self.block_of(begin) else { return Ok(Vec::new()) };
        for nth in first..self.blocks.len() {
            if self.blocks[nth].before.index >= to.index {
                break;
            }
            for (place, bytes) in self.commands(nth)?.iter() {
                if !(begin..=to.index).contains(&place.index)
                    || self.blocks[nth].is_void(place.index)
                {
                    continue;
                }
                let Ok(Command::Transact(transaction)) = Command::decode(bytes) else { continue };
                for (n, op) in (0..).zip(&transaction.ops) {
                    let at = Position { index: place.index, n };
                    let Op::Emit { event } = op else { continue };
                    if at < from || at >= to {
                        continue;
                    }
                    let by = match &transaction.origin {
                        Origin::Agent { name, .. } => whole_name(name).to_owned(),
                        origin => {
                            let id = origin.session().unwrap_or_default();
                            self.label(id)?.unwrap_or_else(|| format!("session {id}"))
                        }
                    };
                    if !filter
                        .takes_from(Some(&*by).filter(|it| Datagram::is_one(it, event)), event)
                    {
                        continue;
                    }
                    if events.len() >= MAX_EVENTS {
                        events.pop_front();
                    }
                    let time = rfc3339::format(place.time);
                    events.push_back(HandledEvent {
                        at: at.to_string(),
                        time,
                        by,
                        term: self.opener.shown(event),
                    });
                }
            }
        }
        Ok(events.into())
    }
}

/// Returns the events whose handlers have added the entry's facts, if it has any and the command says which they are.
fn causes_of(entry: &LogEntry, ops: &[Op]) -> Option<Vec<Position>> {
    entry.effects.iter().find(|it| it.what == "assert")?;
    let is_shown = |n: &u32| entry.effects.iter().any(|it| it.n == *n);
    let handlers = synod_core::causes::handlers_of(ops)?;
    let causes = handlers.iter().filter(|(n, _)| is_shown(n)).filter_map(|(_, work)| match work {
        synod_core::runs::Work::At(at) => Some(*at),
        _ => None,
    });
    let mut causes: Vec<_> = causes.collect();
    causes.dedup();
    Some(causes)
}
