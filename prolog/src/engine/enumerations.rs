//! The calls of facts that may have further answers.
//!
//! A call sees the facts that there were when it was made, even if a commit changes the replica before it is continued. Few
//! are, so this costs next to nothing until then: facts that the replica loses are noted, and a call passes over newer ones.

use super::scans;
use crate::terms::errors::{self, Ball};
use std::collections::{BTreeMap, VecDeque};
use synod_core::kb::{Indicator, Kb, Pattern};
use synod_core::transaction::{Cursor, Found, RangeCursor, View};
use synod_term::Term;

/// Facts in the first page of a call. Each further page has four times as many.
pub(super) const FIRST_PAGE_FACTS: usize = 8;
/// The most facts in a page.
const MAX_PAGE_FACTS: usize = 1024;
/// The most bytes of facts in a page. A page has at least one fact.
const MAX_PAGE_BYTES: usize = 256 << 10;
/// The most enumerations at a time. The machine does not report a cut, so an enumeration stays until its run ends.
/// Beyond this the one that was used longest ago is dropped, and continuing it is an error.
const MAX_ENUMERATIONS: usize = 1 << 16;
/// The most facts that are found ahead for enumerations whose view ends. Most of these were cut, and need none.
const MAX_COMPLETED_FACTS: usize = 1 << 20;
/// So many lost facts are noted before a copy of their predicate is cheaper.
const MAX_LOST_FACTS: usize = 1 << 16;

#[derive(Debug)]
pub(super) enum Source {
    Clauses(Cursor),
    Range(RangeCursor),
}

#[derive(Debug)]
pub(super) struct Enumeration {
    source: Source,
    pattern: Pattern,
    /// As in [`scans::Count`].
    given: u32,
    /// Facts that were found but not returned yet.
    ready: VecDeque<Found>,
    /// Whether the cursor is at its end.
    is_last: bool,
    /// How many facts the next page may have.
    page: usize,
    pub(super) are_handles: bool,
    /// Whether it has seen writes of its transaction, with which it ends.
    pub(super) is_inner: bool,
    /// Once its view has ended: its era, and how many of the facts lost there it knows.
    era: Option<(u64, usize)>,
}

/// What enumerations need whose views have ended.
#[derive(Debug, Default)]
struct Era {
    /// The facts that the replica has lost, for the predicates that are enumerated.
    lost: BTreeMap<Indicator, Vec<Found>>,
    /// Those predicates at its end. Until then, the replica has them.
    kb: Option<Kb>,
    enumerations: usize,
}

#[derive(Debug, Default)]
pub(super) struct Enumerations {
    open: BTreeMap<u64, Enumeration>,
    /// The number of the newest enumeration, and of the newest whose view has ended.
    last: u64,
    last_detached: u64,
    eras: BTreeMap<u64, Era>,
    era: u64,
}

impl Enumerations {
    pub(super) fn clear(&mut self) {
        self.open.clear();
        self.eras.clear();
    }

    /// To be called before the view ends or the replica changes.
    pub(super) fn detach(&mut self) {
        let first = std::mem::replace(&mut self.last_detached, self.last) + 1;
        for (number, mut it) in self.open.split_off(&first) {
            if it.is_inner {
                continue;
            }
            if it.era.is_none() {
                let era = self.eras.entry(self.era).or_default();
                era.enumerations += 1;
                it.era =
                    Some((self.era, era.lost.entry(it.predicate().clone()).or_default().len()));
            }
            self.open.insert(number, it);
        }
    }

    /// Has those of the running transaction end with its view.
    pub(super) fn end_transaction(&mut self) {
        self.open
            .range_mut(self.last_detached + 1..)
            .for_each(|(_, it)| it.is_inner = it.era.is_none());
    }

    /// Has those that have seen writes of the view find all their facts, so that they outlast it.
    pub(super) fn complete_inner(&mut self, kb: &Kb, view: &mut View) {
        let mut left = MAX_COMPLETED_FACTS;
        let current = self.open.range_mut(self.last_detached + 1..).map(|(_, it)| it);
        for it in current.rev().filter(|it| it.is_inner) {
            it.fill(kb, view, left);
            (it.is_inner, left) = (!it.is_last, left.saturating_sub(it.ready.len()));
        }
    }

    /// To be called before the replica loses a fact.
    pub(super) fn loses(&mut self, kb: &Kb, predicate: &Indicator, fact: Found) {
        match self.eras.get_mut(&self.era).and_then(|era| era.lost.get_mut(predicate)) {
            Some(lost) if lost.len() < MAX_LOST_FACTS => lost.push(fact),
            Some(_) => self.end_era(kb),
            None => {}
        }
    }

    /// To be called before the replica is replaced.
    pub(super) fn end_era(&mut self, kb: &Kb) {
        if let Some(era) = self.eras.get_mut(&self.era) {
            let kept = era.kb.insert(Kb::replica());
            for (of, facts) in era.lost.keys().filter_map(|of| Some((of, kb.predicate(of)?))) {
                *kept.define(of) = facts.clone();
            }
            self.era += 1;
        }
    }

    /// Takes one out, to continue it.
    pub(super) fn take(&mut self, number: u64) -> Result<Enumeration, Ball> {
        self.open
            .remove(&number)
            .ok_or_else(|| errors::existence("enumeration", Term::integer(number)))
    }

    /// Has an enumeration find so many facts, if it can.
    pub(super) fn fill(&self, it: &mut Enumeration, kb: &Kb, view: &mut View, wanted: usize) {
        let Some((number, era, known)) =
            it.era.and_then(|(n, known)| Some((n, self.eras.get(&n)?, known)))
        else {
            return it.fill(kb, view, wanted);
        };
        let lost = era.lost.get(it.predicate()).map_or(&[][..], |lost| lost);
        for fact in &lost[known..] {
            match &mut it.source {
                Source::Clauses(cursor) => cursor.keep(fact),
                Source::Range(cursor) => cursor.keep(fact),
            }
        }
        it.era = Some((number, lost.len()));
        it.fill(era.kb.as_ref().unwrap_or(kb), &mut View::default(), wanted);
    }

    /// Keeps an enumeration for further facts, and returns its new number; none if it is at its end.
    pub(super) fn store(&mut self, it: Enumeration) -> Option<u64> {
        if it.is_last && it.ready.is_empty() {
            self.end(&it);
            return None;
        }
        if self.open.len() >= MAX_ENUMERATIONS
            && let Some((_, oldest)) = self.open.pop_first()
        {
            self.end(&oldest);
        }
        self.last += 1;
        self.open.insert(self.last, it);
        Some(self.last)
    }

    fn end(&mut self, it: &Enumeration) {
        if let Some((number, _)) = it.era
            && let Some(era) = self.eras.get_mut(&number)
        {
            era.enumerations -= 1;
            if era.enumerations == 0 {
                self.eras.remove(&number);
            }
        }
    }

    /// The predicates of the ranges that may be read further.
    pub(super) fn open_ranges(&self) -> impl Iterator<Item = &Indicator> {
        self.open
            .values()
            .filter(|it| matches!(it.source, Source::Range(_)))
            .map(Enumeration::predicate)
    }
}

impl Enumeration {
    pub(super) fn new(source: Source, goal: Term, page: usize) -> Self {
        let given = scans::given_in(&goal);
        let (pattern, page) = (Pattern::new(goal), page.clamp(1, MAX_PAGE_FACTS));
        Self {
            source,
            pattern,
            given,
            ready: VecDeque::new(),
            is_last: false,
            page,
            are_handles: false,
            is_inner: false,
            era: None,
        }
    }

    pub(super) fn predicate(&self) -> &Indicator {
        match &self.source {
            Source::Clauses(cursor) => cursor.predicate(),
            Source::Range(cursor) => cursor.predicate(),
        }
    }

    /// Returns how many facts the next page may have.
    pub(super) fn turn_page(&mut self) -> usize {
        let next = (self.page * 4).min(MAX_PAGE_FACTS);
        std::mem::replace(&mut self.page, next)
    }

    /// Takes a page of the facts that were found.
    pub(super) fn take(&mut self, wanted: usize) -> Vec<Found> {
        let mut bytes = 0;
        let fitting = self.ready.iter().take(wanted).take_while(|found| {
            let is_first = bytes == 0;
            bytes += found.fact.len();
            is_first || bytes <= MAX_PAGE_BYTES
        });
        let len = fitting.count();
        self.ready.drain(..len).collect()
    }

    /// Returns the next fact of one that was not stored.
    pub(super) fn next(&mut self, kb: &Kb, view: &mut View) -> Option<Found> {
        if self.ready.is_empty() {
            let wanted = self.turn_page();
            self.fill(kb, view, wanted);
        }
        self.ready.pop_front()
    }

    fn fill(&mut self, kb: &Kb, view: &mut View, wanted: usize) {
        while self.ready.len() < wanted && !self.is_last {
            let (lacks_key, chunk) = match &mut self.source {
                Source::Clauses(cursor) => {
                    let mut chunk =
                        view.next(kb, cursor, wanted.max(FIRST_PAGE_FACTS), MAX_PAGE_BYTES);
                    chunk.facts.retain(|found| self.pattern.matches(&found.fact));
                    (cursor.lacks_key(), chunk)
                }
                Source::Range(cursor) => {
                    let chunk =
                        view.next_in_range(kb, cursor, &self.pattern, wanted - self.ready.len());
                    (false, chunk)
                }
            };
            let (scanned, matched) = (chunk.examined as u64, chunk.facts.len() as u64);
            scans::note(self.predicate(), self.given, scans::Sums { scanned, matched, lacks_key });
            self.is_last = chunk.is_last;
            self.ready.extend(chunk.facts);
        }
    }
}
