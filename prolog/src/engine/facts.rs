//! The program's calls and writes of facts: a view over the replica, and the enumerations that calls have begun.

mod uses;

pub(super) use uses::Calls;

use super::earlier_reads::EarlierReads;
use super::enumerations::{Enumeration, Enumerations, FIRST_PAGE_FACTS, Source};
use super::exit;
use super::invariants::Invariants;
use super::journal::Journal;
use super::mirror::Mirror;
use super::replica::Replica;
use super::subjects::Named;
use super::tables::Tables;
use super::tables::purity::Purity;
use super::watched::Watched;
use crate::frame::{Changes, ForkedWrite, Reading, StoredFact};
use crate::terms::arguments::{decoded, encoded};
use crate::terms::errors::{self, Ball};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::apply::Effect;
use synod_core::kb::{End, Indicator, Kb, Range};
use synod_core::transaction::{Draft, Found, Savepoint, View};
use synod_term::Term;
use synod_term::spelling::normal;

/// The most keys of one predicate that a live goal is known to have read. Beyond that, any write to it concerns the goal.
const MAX_LIVE_KEYS: usize = 1 << 15;

/// Some facts of an enumeration.
#[derive(Debug, Default)]
pub(crate) struct Page {
    pub(crate) facts: Vec<Found>,
    /// The number of the enumeration; none after the last fact.
    pub(crate) more: Option<u64>,
    /// Whether the machine needs the clause orders, to retract single facts.
    pub(crate) are_handles: bool,
}

/// A fact to retract.
#[derive(Debug)]
pub(super) struct ToRetract {
    pub(super) indicator: Indicator,
    pub(super) found: Found,
    pub(super) more: Option<u64>,
}

/// What the running goal sees.
pub(crate) struct Facts {
    pub(crate) replica: Replica,
    pub(crate) copies: Box<dyn Mirror>,
    pub(crate) tables: Tables,
    pub(super) watched: Watched,
    pub(super) invariants: Invariants,
    view: View,
    pub(super) journal: Journal,
    pub(super) enumerations: Enumerations,
    /// Whether the node has further changes that did not fit into its last frame.
    pub(super) is_behind: bool,
    /// The feature level of the space.
    pub(super) level: u32,
    /// The time of the running goal, once it has asked.
    pub(super) time: Option<u64>,
    /// What the running goal has retracted in committed transactions. Enumerations that began earlier still return it.
    retracted: BTreeMap<Indicator, BTreeSet<i64>>,
    /// Replaces the replica and the view while `as_of/2` runs.
    past: Option<Box<(Kb, View)>>,
    /// What a live goal has read by earlier views, as in a transaction. `None` for other goals.
    pub(super) earlier_reads: Option<EarlierReads>,
    has_copies: bool,
    pub(super) calls: Option<Calls>,
    pub(super) named: Named,
}

impl Facts {
    pub(super) fn new(replica: Replica, tables: Tables) -> Self {
        let view = View::new(replica.version());
        let (copies, watched) = (Box::new(()), Watched::default());
        let (enumerations, retracted) = (Enumerations::default(), BTreeMap::new());
        Self {
            replica,
            copies,
            tables,
            watched,
            view,
            journal: Journal::default(),
            enumerations,
            invariants: Invariants::default(),
            is_behind: false,
            level: 0,
            time: None,
            retracted,
            past: None,
            earlier_reads: None,
            has_copies: true,
            calls: None,
            named: Named::default(),
        }
    }

    /// Forgets everything, and starts with a new view.
    pub(super) fn begin(&mut self) {
        self.time = None;
        self.enumerations.clear();
        self.retracted.clear();
        let is_live = self.earlier_reads.take().is_some();
        self.renew_view();
        self.earlier_reads = is_live.then(EarlierReads::default);
        self.track_live_keys();
    }

    /// Precedes each goal and each handler, also those that share a view.
    pub(super) fn begin_run(&mut self) {
        self.tables.begin_run(&mut self.view);
        self.named = Named::default();
    }

    fn track_live_keys(&mut self) {
        if self.earlier_reads.is_some() {
            self.view.track_keys(MAX_LIVE_KEYS);
        }
    }

    /// Starts a new view at the replica's version. Enumerations continue with the facts of their own.
    pub(super) fn renew_view(&mut self) {
        if let Some(mut earlier) = self.earlier_reads.take() {
            earlier.add(self.view.version(), self.readings());
            // No view will know how far these are read.
            let whole = |of| self.reading(of, Vec::new(), Vec::new());
            earlier.add(self.view.version(), self.enumerations.open_ranges().map(whole).collect());
            self.earlier_reads = Some(earlier);
        }
        self.enumerations.detach();
        self.journal.end_view();
        self.view = View::new(self.replica.version());
        self.copies.begin_view(&self.replica.kb, &mut self.view);
        self.tables.begin_view();
        self.track_live_keys();
    }

    /// Applies changes to the replica and its copies.
    pub(super) fn apply(&mut self, changes: &Changes) {
        let invariants = self.replica.invariants();
        self.enumerations.detach();
        self.tables.note_reads(&mut self.view);
        if let Some(base) = &changes.base {
            // A base does not say which facts are new in it.
            self.tables.clear(&mut self.view);
            self.enumerations.end_era(&self.replica.kb);
            self.copies.note_reads(&mut self.view);
            match self.replica.rebase(base.as_ref()) {
                Ok(changed) => changed.iter().for_each(|of| self.copies.drop_predicate(of)),
                Err(why) => exit::fail(exit::SETUP, &format!("the facts cannot be read: {why}")),
            }
        }
        let (copies, enumerations) = (&mut self.copies, &mut self.enumerations);
        let tables = &mut self.tables;
        let written = |effect: &Effect, kb: &Kb| match effect {
            Effect::Asserted { predicate, order, fact } => {
                let end = kb.predicate(predicate).map_or(Some(End::Last), |known| {
                    let (below, above) = known.ends();
                    match *order {
                        order if order >= above => Some(End::Last),
                        order if order <= below => Some(End::First),
                        _ => None,
                    }
                });
                copies.replica_adds(predicate, end, fact);
                tables.committed(kb, predicate, fact);
            }
            Effect::Retracted { predicate, order, fact } => {
                let stored = || Some(kb.predicate(predicate)?.fact(*order)?.bytes);
                let Some(fact) = Some(fact.clone()).filter(|it| !it.is_empty()).or_else(stored)
                else {
                    return;
                };
                copies.replica_removes(predicate, &fact);
                tables.committed(kb, predicate, &fact);
                enumerations.loses(kb, predicate, Found { order: *order, fact });
            }
            Effect::Emitted { .. } | Effect::Noted { .. } => {}
        };
        if let Err(error) = self.replica.apply(changes, written) {
            exit::fail(exit::SETUP, &format!("malformed changes: {error}"));
        }
        self.invariants.is_current &= invariants == self.replica.invariants();
        (self.is_behind, self.level) = (changes.more, changes.level);
    }

    /// Takes the updates that the machine has to make to its copies before it receives a reply.
    pub(crate) fn take_updates(&mut self) -> Option<Term> {
        let present = self.past.is_none().then_some((&mut self.replica.kb, &mut self.view));
        self.copies.updates(present)
    }

    /// Returns the first facts that match a goal.
    pub(crate) fn find(&mut self, goal: Term, are_handles: bool) -> Result<Page, Ball> {
        let first = match &goal {
            Term::Compound(_, args) => args.first().filter(|first| !matches!(first, Term::Var(_))),
            _ => None,
        };
        let first = first.cloned();
        let enumeration = self.enumerate(goal, are_handles)?;
        let indicator = enumeration.predicate();
        if let Some(first) = first.filter(|_| self.has_copies)
            && self.past.is_none()
            && !self.view.has_written(indicator)
            // A table would not learn which keys a call of a copy reads.
            && !self.tables.may_read(indicator)
        {
            self.copies.looked_up(indicator, self.replica.kb.predicate(indicator), &first);
        }
        Ok(self.page(enumeration))
    }

    /// The same for a goal that is not called in the machine, which needs no copy for it.
    pub(super) fn find_here(&mut self, goal: Term) -> Result<Page, Ball> {
        let enumeration = self.enumerate(goal, false)?;
        Ok(self.page(enumeration))
    }

    /// Returns the first `page` facts in a range that match a goal.
    pub(super) fn find_range(
        &mut self,
        goal: Term,
        range: Range,
        descends: bool,
        page: usize,
    ) -> Result<Page, Ball> {
        let enumeration = self.enumerate_range(goal, range, descends, page)?;
        Ok(self.page(enumeration))
    }

    /// Retracts the first `max` of them.
    pub(super) fn retract_range(
        &mut self,
        goal: Term,
        range: Range,
        max: usize,
    ) -> Result<(), Ball> {
        let enumeration = self.enumerate_range(goal, range, false, max)?;
        self.retract_each(enumeration, max)
    }

    fn enumerate_range(
        &mut self,
        goal: Term,
        range: Range,
        descends: bool,
        page: usize,
    ) -> Result<Enumeration, Ball> {
        let (bytes, (kb, view)) = (encoded(&goal)?, self.seen());
        let cursor = view.open_range(kb, &bytes, range, descends).map_err(errors::unwritable)?;
        self.note_call(&bytes);
        let mut new = Enumeration::new(Source::Range(cursor), goal, page);
        new.is_inner = self.is_inner(&new);
        Ok(new)
    }

    /// Returns the number of facts that match a goal.
    pub(super) fn count(&mut self, goal: Term) -> Result<usize, Ball> {
        let (bytes, (kb, view)) = (encoded(&goal)?, self.seen());
        if let Some(count) = view.count(kb, &bytes) {
            self.note_call(&bytes);
            return Ok(count);
        }
        let (mut all, (kb, view)) = (self.enumerate(goal, false)?, self.seen());
        Ok(std::iter::from_fn(|| all.next(kb, view)).count())
    }

    /// Returns where the fact is from that has given this answer. None if the run has asserted it.
    /// `last` is the clause order of the call's answer before, which tells equal facts apart.
    pub(super) fn origin(
        &mut self,
        answer: Term,
        has_bound: bool,
        last: &mut Option<i64>,
    ) -> Option<StoredFact> {
        // A ground call gets the same answer from a fact with variables.
        let (bytes, takes_any) = (answer.encode().ok()?, !has_bound && answer.is_ground());
        let (of, mut all) = (Indicator::of(&bytes)?, self.enumerate(answer, false).ok()?);
        let all = std::iter::from_fn(|| all.next(&self.replica.kb, &mut self.view));
        let mut later =
            all.filter(|it| Some(it.order) > *last).map(|it| (it.order, it.fact == bytes, it.fact));
        let first = later.next()?;
        let is_meant = first.1 || takes_any && !synod_term::shape::is_ground(&first.2);
        let (order, is_as_stored, _) =
            if is_meant { first } else { later.find(|it| it.1).unwrap_or(first) };
        *last = Some(order);
        let id = self.replica.kb.predicate(&of)?.fact(order)?.id;
        (!self.view.has_added(&of, order)).then_some(StoredFact {
            index: id.index,
            n: id.n,
            is_as_stored,
        })
    }

    /// Returns further facts of an enumeration.
    pub(super) fn more(&mut self, number: u64) -> Result<Page, Ball> {
        let enumeration = self.enumerations.take(number)?;
        Ok(self.page(enumeration))
    }

    /// Retracts the first fact that matches.
    pub(super) fn retract_first(&mut self, goal: Term) -> Result<Option<ToRetract>, Ball> {
        let enumeration = self.enumerate(goal, false)?;
        let Some(next) = self.next_match(enumeration) else { return Ok(None) };
        // A new enumeration finds no retracted fact, so this one is there.
        self.retract(&next.indicator, next.found.order, Some(&next.found.fact))?;
        Ok(Some(next))
    }

    /// Retracts the first fact that is equal to this one. Returns false if there is none.
    pub(super) fn retract_equal(&mut self, fact: &[u8]) -> Result<bool, Ball> {
        let (wanted, mut all) = (normal(fact), self.enumerate(decoded(fact)?, false)?);
        let mut found = std::iter::from_fn(|| all.next(&self.replica.kb, &mut self.view));
        let Some(found) = found.find(|it| normal(&it.fact) == wanted) else { return Ok(false) };
        self.retract(all.predicate(), found.order, Some(&found.fact))
    }

    /// Returns the next fact that matches, for [`Facts::retract_found`].
    pub(super) fn next_to_retract(&mut self, number: u64) -> Result<Option<ToRetract>, Ball> {
        let enumeration = self.enumerations.take(number)?;
        Ok(self.next_match(enumeration))
    }

    /// Retracts a fact that was found. Returns false if another transaction has retracted it. What the goal itself has
    /// retracted since the enumeration began still counts as found (ISO/IEC 13211-1, 8.9.3.4).
    pub(super) fn retract_found(
        &mut self,
        indicator: &Indicator,
        order: i64,
        fact: Option<&[u8]>,
    ) -> Result<bool, Ball> {
        let is_own = |facts: &Self| {
            let retracted = facts.retracted.get(indicator);
            facts.view.has_retracted(indicator, order)
                || retracted.is_some_and(|orders| orders.contains(&order))
        };
        Ok(self.retract(indicator, order, fact)? || is_own(self))
    }

    /// Notes what a committed transaction of the running goal has retracted.
    pub(super) fn note_retracted(&mut self, facts: Vec<(Indicator, i64)>) {
        for (indicator, order) in facts {
            self.retracted.entry(indicator).or_default().insert(order);
        }
    }

    /// Retracts all facts that match, or none if they are too many.
    pub(super) fn retract_all(&mut self, goal: Term) -> Result<(), Ball> {
        self.retract_some(goal, usize::MAX)
    }

    /// The same for the first `max` of them.
    pub(super) fn retract_some(&mut self, goal: Term, max: usize) -> Result<(), Ball> {
        let enumeration = self.enumerate(goal, false)?;
        self.retract_each(enumeration, max)
    }

    fn retract_each(&mut self, mut enumeration: Enumeration, max: usize) -> Result<(), Ball> {
        let before = self.savepoint();
        for _ in 0..max {
            let Some(found) = enumeration.next(&self.replica.kb, &mut self.view) else { break };
            let retracted = self.retract(enumeration.predicate(), found.order, Some(&found.fact));
            retracted.inspect_err(|_| self.rollback(before))?;
        }
        Ok(())
    }

    /// Retracts those of them that are chosen by their clause orders. Returns false, and retracts none, if one is not known.
    pub(super) fn retract_chosen(
        &mut self,
        goal: Term,
        is_chosen: impl Fn(i64) -> Option<bool>,
    ) -> Result<bool, Ball> {
        let (mut enumeration, mut chosen) = (self.enumerate(goal, false)?, Vec::new());
        while let Some(found) = enumeration.next(&self.replica.kb, &mut self.view) {
            let Some(is_chosen) = is_chosen(found.order) else { return Ok(false) };
            chosen.extend(is_chosen.then_some(found));
        }
        let before = self.savepoint();
        for found in chosen {
            let retracted = self.retract(enumeration.predicate(), found.order, Some(&found.fact));
            retracted.inspect_err(|_| self.rollback(before))?;
        }
        Ok(true)
    }

    /// Retracts a fact, whose bytes may be given. Returns false if it is gone.
    fn retract(
        &mut self,
        indicator: &Indicator,
        order: i64,
        fact: Option<&[u8]>,
    ) -> Result<bool, Ball> {
        if self.watched.contains(indicator) && self.view.has_added(indicator, order) {
            self.watched.before_retract(
                indicator,
                order,
                self.view.ends(&self.replica.kb, indicator),
            );
        }
        let before = self.savepoint();
        let retracted = self.view.retract(&self.replica.kb, indicator, order);
        let was_there = retracted.map_err(errors::unwritable)?;
        if was_there {
            let (name, arity) = (&indicator.name, indicator.arity);
            self.journal.note(before, || ForkedWrite::Retract {
                name: name.to_string(),
                arity,
                order,
            });
            self.copies.retracted(indicator, fact);
            self.tables.retracted(&self.replica.kb, &mut self.view, indicator, fact, before);
        }
        Ok(was_there)
    }

    /// Adds a fact.
    pub(super) fn add(&mut self, end: End, fact: &[u8]) -> Result<(), Ball> {
        self.named.add_of(&self.replica.subjects, fact);
        let indicator = Indicator::of(fact);
        indicator.iter().try_for_each(|of| self.invariants.check_types(of, fact))?;
        if let Some(indicator) = indicator.as_ref().filter(|of| self.watched.contains(of)) {
            self.watched.before_assert(indicator, self.view.ends(&self.replica.kb, indicator));
        }
        let (before, is_first) = (self.savepoint(), end == End::First);
        self.view.assert(&self.replica.kb, end, fact).map_err(errors::unwritable)?;
        self.journal.note(before, || ForkedWrite::Add { is_first, fact: fact.to_vec() });
        if let Some(indicator) = indicator {
            self.copies.added(&indicator, end, fact);
            self.tables.written(&self.replica.kb, &mut self.view, &indicator, fact);
        }
        Ok(())
    }

    /// Emits an event.
    pub(super) fn emit(&mut self, event: &[u8]) -> Result<(), Ball> {
        let before = self.savepoint();
        self.view.emit(event).map_err(errors::unwritable)?;
        self.journal.note(before, || ForkedWrite::Emit { event: event.to_vec() });
        Ok(())
    }

    /// Writes a note into the log, if the run commits.
    pub(super) fn note(&mut self, note: &Term) -> Result<(), Ball> {
        let (before, note) = (self.savepoint(), encoded(note)?);
        self.view.add_note(note.clone()).map_err(errors::unwritable)?;
        self.journal.note(before, || ForkedWrite::Note { note: note.to_vec() });
        Ok(())
    }

    /// Writes the note of a run, for which a full transaction has room, too.
    pub(super) fn add_run_note(&mut self, note: bytes::Bytes) {
        self.journal.note(self.view.savepoint(), || ForkedWrite::Note { note: note.to_vec() });
        self.view.force_note(note);
    }

    pub(super) fn savepoint(&self) -> Savepoint {
        self.view.savepoint()
    }

    pub(super) fn rollback(&mut self, to: Savepoint) {
        let has_written = self.savepoint() != to;
        self.view.rollback(to);
        self.tables.rolled_back(&mut self.view, has_written);
        self.journal.roll_back(to);
        self.copies.reset_own_writes();
    }

    pub(super) fn is_read_only(&self) -> bool {
        self.view.is_read_only()
    }

    /// Notes in the view what the run has read through copies and kept tables.
    fn note_hidden_reads(&mut self) {
        self.copies.note_reads(&mut self.view);
        self.tables.note_reads(&mut self.view);
    }

    /// Keeps the tables of these predicates from now on, and none from before.
    pub(crate) fn keep_tables(&mut self, purity: Purity) {
        self.tables.set_purity(purity, &mut self.view);
    }

    /// Keeps the tables that a fork has handed over, as far as they can be read.
    pub(super) fn take_over_tables(&mut self, bytes: &[u8]) {
        _ = self.tables.take_over(&self.replica.kb, bytes);
    }

    /// Returns what the run has read.
    pub(super) fn readings(&mut self) -> Vec<Reading> {
        self.note_hidden_reads();
        self.view
            .readings()
            .into_iter()
            .map(|it| self.reading(&it.predicate, it.keys, it.ranges))
            .collect()
    }

    fn reading(&self, of: &Indicator, keys: Vec<u64>, ranges: Vec<Range>) -> Reading {
        let stored = self.replica.alias.stored(of);
        // The space has other keys where it has another name.
        let (keys, ranges) = if stored == *of { (keys, ranges) } else { Default::default() };
        let ranges = ranges.into_iter().map(Into::into).collect();
        Reading { name: stored.name.to_string(), arity: stored.arity, keys, ranges }
    }

    /// Returns what the run read and wrote.
    pub(super) fn finish(&mut self) -> Draft {
        self.note_hidden_reads();
        let mut draft = self.view.finish();
        self.journal.add_reads_to(&mut draft);
        self.invariants.vouch_for(&mut draft);
        draft
    }

    /// Fails if the writes since a point break one of the known invariants.
    pub(super) fn check(&mut self, since: Savepoint) -> Result<(), Ball> {
        self.invariants.check(&mut self.replica.kb, &mut self.view, since)
    }

    pub(super) fn view(&self) -> &View {
        &self.view
    }

    /// Switches to the facts of an older version.
    pub(super) fn enter_past(&mut self, (kb, version): (Kb, u64)) {
        self.copies.note_reads(&mut self.view);
        self.copies.drop_all();
        self.past = Some(Box::new((kb, View::new(version))));
        self.tables.set_past(Some(version));
    }

    /// Returns to the replica.
    pub(super) fn leave_past(&mut self) {
        self.past = None;
        self.tables.set_past(None);
    }

    /// Whether `as_of/2` runs.
    pub(super) fn is_past(&self) -> bool {
        self.past.is_some()
    }

    /// The index of its facts.
    pub(super) fn past_index(&self) -> Option<u64> {
        self.past.as_deref().map(|(_, view)| view.version())
    }

    /// The facts that calls read: those of the past, or the present ones.
    fn seen(&mut self) -> (&mut Kb, &mut View) {
        match self.past.as_deref_mut() {
            Some((kb, view)) => (kb, view),
            None => (&mut self.replica.kb, &mut self.view),
        }
    }

    fn is_inner(&self, new: &Enumeration) -> bool {
        self.is_past() || !self.view.is_read_only() && self.view.has_written(new.predicate())
    }

    fn enumerate(&mut self, goal: Term, are_handles: bool) -> Result<Enumeration, Ball> {
        let (bytes, (kb, view)) = (goal.encode().map_err(errors::unencodable)?, self.seen());
        let cursor = view.open(kb, &bytes).map_err(errors::unwritable)?;
        self.note_call(&bytes);
        let mut new = Enumeration::new(Source::Clauses(cursor), goal, FIRST_PAGE_FACTS);
        (new.are_handles, new.is_inner) = (are_handles, self.is_inner(&new));
        Ok(new)
    }

    fn fill(&mut self, enumeration: &mut Enumeration, wanted: usize) {
        match self.past.as_deref_mut() {
            Some((kb, view)) => self.enumerations.fill(enumeration, kb, view, wanted),
            None => self.enumerations.fill(enumeration, &self.replica.kb, &mut self.view, wanted),
        }
    }

    fn page(&mut self, mut enumeration: Enumeration) -> Page {
        let wanted = enumeration.turn_page();
        self.fill(&mut enumeration, wanted);
        let (facts, are_handles) = (enumeration.take(wanted), enumeration.are_handles);
        self.tables.found(&facts);
        Page { facts, more: self.enumerations.store(enumeration), are_handles }
    }

    fn next_match(&mut self, mut enumeration: Enumeration) -> Option<ToRetract> {
        // One more, so that the last fact leaves no choice point.
        self.fill(&mut enumeration, 2);
        let (indicator, found) = (enumeration.predicate().clone(), enumeration.take(1).pop());
        let more = self.enumerations.store(enumeration);
        Some(ToRetract { indicator, found: found?, more })
    }
}
