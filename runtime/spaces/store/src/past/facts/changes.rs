//! The changes of the facts that match a goal.

use super::FactGoal;
use super::ahead::Ahead;
use super::block::{Block, ends_of_new, keys_read};
use super::commands::Log;
use super::index::Index;
use crate::past::filter::written;
use crate::past::opener::{Opener, shown};
use crate::past::{At, Past, PastError, Span};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use synod_api::{LogEffect, LogEntry};
use synod_core::apply::State;
use synod_core::command::{Command, Op, Transaction};
use synod_core::kb::key::{Key, whole};
use synod_core::kb::{End, Indicator};

/// Facts by their clause orders.
type Facts = BTreeMap<i64, Bytes>;

/// The commands that changed a fact that matches a goal, with these changes only.
pub struct FactChanges {
    log: Log,
    goal: FactGoal,
    whole: Key,
    span: Span,
    /// The blocks that may have changed a matching fact, and their transactions.
    blocks: Arc<Vec<usize>>,
    read: Ahead,
    /// How many of them were searched.
    searched: usize,
    /// The matching facts that exist.
    live: Facts,
    /// The clause orders that the predicate gives next.
    ends: (i64, i64),
    found: VecDeque<LogEntry>,
    opener: Opener,
}

impl FactChanges {
    /// Opens the history of the facts that match `goal`. Blocks, and takes long if the log was never asked for facts:
    /// `progress` is called with the index that is reached.
    pub fn open(
        past: &Past,
        span: Span,
        goal: &FactGoal,
        progress: impl FnMut(u64),
    ) -> Result<Self, PastError> {
        let index = Index::open(past, progress)?;
        let last = index.blocks.last().map_or(0, Block::last);
        let span = past.corrected(span);
        if let Some(asked) = span.from.filter(|from| *from > last) {
            return Err(PastError::Ahead { asked, last });
        }
        let FactGoal { predicate, encoded, .. } = goal;
        let opener = past.opener();
        let (live, ends) = matching(index.base.as_ref().map(|(state, _)| state), goal, &opener);
        let base = index.base.map(|(state, entry)| (state.place(), entry));
        base.as_ref().map_or(Ok(()), |(place, _)| span.check_reaches(place))?;
        let (keys, whole) = (keys_read(predicate, &opener.call(encoded)), whole(predicate));
        let all = Arc::new(index.blocks);
        let within = all.iter().take_while(|block| !span.ends_before(&block.before));
        let blocks = within.enumerate().filter(|(_, block)| block.may_have(&keys));
        let blocks = Arc::new(blocks.map(|(nth, _)| nth).collect());
        let read = Ahead::new(past, base, &all, &blocks, predicate)?;
        let log = Log::new(past.clone(), all, base);
        let (searched, found) = (0, VecDeque::new());
        Ok(Self {
            log,
            goal: goal.clone(),
            whole,
            span,
            blocks,
            read,
            searched,
            live,
            ends,
            found,
            opener,
        })
    }

    /// The next entry, or `None` at the end. Blocks.
    pub fn next_entry(&mut self) -> Result<Option<LogEntry>, PastError> {
        while self.found.is_empty() {
            let Some(nth) = self.blocks.get(self.searched) else { return Ok(None) };
            self.search(*nth)?;
            self.searched += 1;
        }
        Ok(self.found.pop_front())
    }

    /// Adds the entries of a block.
    fn search(&mut self, nth: usize) -> Result<(), PastError> {
        let commands = self.read.next_block()?;
        let blocks = Arc::clone(&self.log.blocks);
        let block = &blocks[nth];
        // Of a block that begins before the base, only the rest is there, and the base has the clause orders.
        if self.log.base.is_none_or(|(base, _)| block.before.index >= base.index) {
            let order = |end, next: i64| block.order(self.whole, end).unwrap_or(next);
            self.ends = (order(End::First, self.ends.0), order(End::Last, self.ends.1));
        }
        for (place, command) in commands {
            let effects = match &command {
                Command::Transact(transaction) => self.changes(transaction),
                _ => self.exchanged(place.index)?,
            };
            if !effects.is_empty() && self.span.holds(&place) {
                let entry = self.log.entry(&place, command, effects)?;
                self.found.push_back(entry);
            }
        }
        Ok(())
    }

    /// Applies a transaction to the matching facts, and returns what it changed.
    fn changes(&mut self, transaction: &Transaction) -> Vec<LogEffect> {
        let mut effects = Vec::new();
        for (n, op) in (0..).zip(&transaction.ops) {
            let (what, fact) = match op {
                Op::Assert { end, fact }
                    if Indicator::of(fact).as_ref() == Some(&self.goal.predicate) =>
                {
                    let order = match end {
                        End::First => {
                            self.ends.0 -= 1;
                            self.ends.0 + 1
                        }
                        End::Last => {
                            self.ends.1 += 1;
                            self.ends.1 - 1
                        }
                    };
                    let opened = self.opener.open(fact);
                    let Some(fact) = opened.filter(|fact| self.goal.matches(fact)) else {
                        continue;
                    };
                    self.live.insert(order, fact.clone());
                    ("assert", fact)
                }
                Op::Retract { predicate, order } if *predicate == self.goal.predicate => {
                    let Some(fact) = self.live.remove(order) else { continue };
                    ("retract", fact)
                }
                _ => continue,
            };
            effects.push(self.effect(n, what, &fact));
        }
        effects
    }

    /// Takes the facts that the exchange at an index has brought, and returns how they differ from those before. The command
    /// does not have them, so they are read from the state.
    fn exchanged(&mut self, index: u64) -> Result<Vec<LogEffect>, PastError> {
        let state = self.log.past.state_at(At::Index(index))?;
        let before = std::mem::take(&mut self.live);
        (self.live, self.ends) = matching(Some(&state), &self.goal, &self.opener);
        let gone = only_in(&before, &self.live).map(|fact| ("retract", fact));
        let come = only_in(&self.live, &before).map(|fact| ("assert", fact));
        let all = (0..).zip(gone.chain(come));
        Ok(all.map(|(n, (what, fact))| self.effect(n, what, fact)).collect())
    }

    fn effect(&self, n: u32, what: &str, fact: &[u8]) -> LogEffect {
        let functor = Some(written(&self.goal.predicate));
        LogEffect {
            n,
            what: what.to_owned(),
            functor,
            told: None,
            carries: None,
            term: shown(fact),
        }
    }
}

/// Returns the facts of a state that match a goal, and the clause orders that their predicate gives next.
fn matching(state: Option<&State>, goal: &FactGoal, opener: &Opener) -> (Facts, (i64, i64)) {
    let facts = state.and_then(|state| state.kb().predicate(&goal.predicate));
    let ends = facts.map_or_else(|| ends_of_new(&goal.predicate), |facts| facts.ends());
    let all = facts.into_iter().flat_map(|facts| facts.facts_after(None));
    let opened = all.filter_map(|(order, fact)| Some((order, opener.open(&fact.bytes)?)));
    (opened.filter(|(_, fact)| goal.matches(fact)).collect(), ends)
}

/// Returns the facts that `others` has not, or not as often.
fn only_in<'a>(facts: &'a Facts, others: &'a Facts) -> impl Iterator<Item = &'a Bytes> {
    let mut counts: BTreeMap<&Bytes, usize> = BTreeMap::new();
    others.values().for_each(|fact| *counts.entry(fact).or_default() += 1);
    facts.values().filter(move |fact| match counts.get_mut(*fact) {
        Some(count) if *count > 0 => {
            *count -= 1;
            false
        }
        _ => true,
    })
}
