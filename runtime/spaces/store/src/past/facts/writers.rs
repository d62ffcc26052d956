//! Who wrote facts, when, and on what occasion. A fact knows the index of its command, so only a few blocks are read.

use super::commands::Log;
use super::index::Index;
use crate::past::calls::calls_in;
use crate::past::opener::Opener;
use crate::past::{Past, PastError, words};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_api::{HandledEvent, LogCall, REBUILD_SUFFIX, Writing, rfc3339};
use synod_core::agenda::result_in;
use synod_core::apply::State;
use synod_core::causes::handlers_of;
use synod_core::command::{Command, Op, Origin, Transaction, whole_name};
use synod_core::kb::Position;
use synod_core::runs::Work;

/// The most commands that are searched for the events of one run: twice what the cursor of an idle agent may lag.
const MAX_SEARCHED: u64 = 16_384;
/// How often the log may be cut while one question reads it.
const MAX_CUTS: usize = 16;
/// Longer texts of events are cut.
const MAX_TEXT_BYTES: usize = 200;

impl Past {
    /// Describes the writes at these positions, except those that the log no longer has. Blocks.
    pub fn writers(
        &self,
        positions: &BTreeSet<Position>,
    ) -> Result<BTreeMap<Position, Writing>, PastError> {
        let positions = Vec::from_iter(positions);
        let describe = |until| {
            let Index { blocks, base } = Index::open_until(self, until, |_| {})?;
            let place = base.as_ref().map(|(state, entry)| (state.place(), *entry));
            let log = Log::new(self.clone(), Arc::new(blocks), place);
            let oldest = base.map(|(state, _)| state);
            let mut writers = Writers { log, oldest, opener: self.opener() };
            let mut found = BTreeMap::new();
            for together in positions.chunk_by(|a, b| a.index == b.index) {
                let Some((time, transaction)) = writers.transaction(together[0].index)? else {
                    continue;
                };
                let calls = calls_in(&transaction.ops, &writers.opener);
                let handlers = handlers_of(&transaction.ops).unwrap_or_default();
                let mut last: Option<(Option<&Work>, Writing)> = None;
                for at in together {
                    let handler = handlers
                        .binary_search_by_key(&at.n, |it| it.0)
                        .ok()
                        .map(|n| &handlers[n].1);
                    let writing = match last.take().filter(|it| it.0 == handler) {
                        Some((_, writing)) => writing,
                        None => writers.describe(time, &transaction.origin, handler)?,
                    };
                    let call = calls.iter().find(|call| call.has(at.n));
                    // Proofs are not for administrators alone.
                    let call = call.map(|call| LogCall { input: None, ..call.clone() });
                    found.insert(**at, Writing { call, ..writing.clone() });
                    last = Some((handler, writing));
                }
            }
            Ok(found)
        };
        let Some(last) = positions.last() else { return Ok(BTreeMap::new()) };
        // The index may be that of another log.
        describe(last.index).or_else(|_: PastError| despite_cuts(|| describe(u64::MAX)))
    }
}

/// Reads again for as long as retention cuts the log under the reader, which it does in several steps.
fn despite_cuts<T>(mut read: impl FnMut() -> Result<T, PastError>) -> Result<T, PastError> {
    for _ in 1..MAX_CUTS {
        match read() {
            Err(PastError::Gone { .. }) => {}
            read => return read,
        }
    }
    read()
}

struct Writers {
    log: Log,
    /// The state at which a log begins that was cut. It knows the sessions from before.
    oldest: Option<State>,
    opener: Opener,
}

impl Writers {
    /// `handler` is the one that has added the fact, if the command says so. Those of 0.4.0 and before do not.
    fn describe(
        &mut self,
        time: u64,
        origin: &Origin,
        handler: Option<&Work>,
    ) -> Result<Writing, PastError> {
        let (time, by) = (rfc3339::format(time), self.name(origin)?);
        let mut writing = Writing { time, by, ..Writing::default() };
        let Origin::Agent { name, from, to, record, letter, .. } = origin else {
            return Ok(writing);
        };
        let all = &record.triggers[..];
        let (handled, others) = match (letter, handler) {
            (Some(at), _) => (vec![*at], all),
            (_, Some(Work::At(at))) => (vec![*at], &all[..0]),
            (_, Some(Work::Nth(n))) => {
                (Vec::new(), all.get(*n as usize..=*n as usize).unwrap_or(all))
            }
            // Its record names the commits that it has repeated.
            _ if name.ends_with(REBUILD_SUFFIX) && !all.is_empty() => (Vec::new(), all),
            _ => (self.triggers(whole_name(name), *from, *to)?, all),
        };
        if let [only] = *handled {
            (writing.event, writing.on) = self.trigger(only)?;
        }
        writing.on = writing.on.or_else(|| match (others, &*handled) {
            ([only], _) => Some(self.text(only)),
            ([], []) => None,
            ([], [only]) => Some(format!("the trigger at {only}")),
            ([], [first, .., last]) => {
                Some(format!("one of {} events, {first} to {last}", handled.len()))
            }
            (many, _) => Some(format!("one of {} timers or messages", many.len())),
        });
        Ok(writing)
    }

    /// Returns the transaction at an index and its time, unless it had no effect.
    fn transaction(&mut self, index: u64) -> Result<Option<(u64, Transaction)>, PastError> {
        let block = self.log.block_of(index).filter(|nth| !self.log.blocks[*nth].is_void(index));
        let Some(nth) = block else { return Ok(None) };
        let commands = self.log.commands(nth)?;
        let found = commands.iter().find(|(place, _)| place.index == index);
        Ok(found.and_then(|(place, bytes)| match Command::decode(bytes) {
            Ok(Command::Transact(transaction)) => Some((place.time, transaction)),
            _ => None,
        }))
    }

    fn name(&mut self, origin: &Origin) -> Result<String, PastError> {
        if let Origin::Agent { name, .. } = origin {
            return Ok(whole_name(name).to_owned());
        }
        let id = origin.session().unwrap_or_default();
        let older = || Some(self.oldest.as_ref()?.session(id)?.label.clone());
        Ok(self.log.label(id)?.or_else(older).unwrap_or_else(|| format!("session {id}")))
    }

    /// Returns the positions of what a run has handled, or nothing if a part of that cannot be searched.
    fn triggers(
        &mut self,
        agent: &str,
        from: Position,
        to: Position,
    ) -> Result<Vec<Position>, PastError> {
        let mut found = Vec::new();
        let is_cut = self.log.block_of(from.index.max(1)).is_none();
        if from >= to || is_cut || to.index - from.index > MAX_SEARCHED {
            return Ok(found);
        }
        let agent = agent.strip_suffix(REBUILD_SUFFIX).unwrap_or(agent);
        for index in from.index..=to.index {
            let ops = self.transaction(index)?.map(|(_, it)| it.ops).unwrap_or_default();
            for (n, op) in (0..).zip(&ops) {
                let is_trigger = match op {
                    Op::Emit { .. } => true,
                    Op::Note { note } => result_in(note).is_some_and(|(of, ..)| of == agent),
                    // The log does not say what is watched, but a run ends with a trigger.
                    Op::Assert { .. } | Op::Retract { .. } => to == Position { index, n: n + 1 },
                };
                let at = Position { index, n };
                found.extend((is_trigger && (from..to).contains(&at)).then_some(at));
            }
        }
        Ok(found)
    }

    /// Returns the trigger at a position if it is an event, and what people are told of it.
    fn trigger(
        &mut self,
        at: Position,
    ) -> Result<(Option<HandledEvent>, Option<String>), PastError> {
        let Some((time, transaction)) = self.transaction(at.index)? else {
            return Ok((None, None));
        };
        let (time, by) = (rfc3339::format(time), self.name(&transaction.origin)?);
        let own = |term: &Bytes| words::trigger(&self.opener.open(term)?);
        Ok(match transaction.ops.get(at.n as usize) {
            Some(Op::Emit { event }) => {
                let term = self.text(event);
                let on = match (own(event), words::datagram(&by, event)) {
                    (Some(step), _) => format!("{step}, woken by {by} at {at}"),
                    (_, Some((datagram, _))) => format!("the {} (by {by} at {at})", cut(datagram)),
                    _ => format!("{term} from {by} at {at}"),
                };
                (Some(HandledEvent { at: at.to_string(), time, by, term }), Some(on))
            }
            Some(Op::Note { note }) => (None, own(note).map(|it| format!("{it} at {at}"))),
            _ => (None, None),
        })
    }

    fn text(&self, term: &Bytes) -> String {
        cut(self.opener.shown(term))
    }
}

fn cut(text: String) -> String {
    match text.len() > MAX_TEXT_BYTES {
        true => format!("{}…", &text[..text.floor_char_boundary(MAX_TEXT_BYTES)]),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_outlasts_several_cuts_but_not_endless_ones() {
        let after = |mut cuts: std::ops::Range<u64>| {
            despite_cuts(|| cuts.next().map_or(Ok(()), |first| Err(PastError::Gone { first })))
        };
        assert!(after(0..3).is_ok());
        assert!(matches!(after(0..u64::MAX), Err(PastError::Gone { .. })));
    }
}
