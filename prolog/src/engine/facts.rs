//! The program's calls and writes of facts: a view over the replica, and the enumerations that calls have begun.

use super::earlier_reads::EarlierReads;
use super::exit;
use super::invariants::Invariants;
use super::mirror::Mirror;
use super::replica::Replica;
use super::watched::Watched;
use crate::frame::{Changes, Reading, StoredFact};
use crate::terms::arguments::encoded;
use crate::terms::errors::{self, Ball};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use synod_core::apply::Effect;
use synod_core::kb::{End, Indicator, Kb, Pattern};
use synod_core::transaction::{Cursor, Draft, Found, Savepoint, View};
use synod_term::Term;

/// Facts in the first page of a call. Each further page has four times as many.
const FIRST_PAGE_FACTS: usize = 8;
/// The most facts in a page.
const MAX_PAGE_FACTS: usize = 1024;
/// The most bytes of facts in a page. A page has at least one fact.
const MAX_PAGE_BYTES: usize = 256 << 10;
/// The most enumerations at a time. The machine does not report a cut, so an enumeration stays until its run ends.
/// Beyond this the oldest is dropped, and continuing it is an error.
const MAX_ENUMERATIONS: usize = 1 << 16;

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
    pub(super) watched: Watched,
    pub(super) invariants: Invariants,
    view: View,
    enumerations: BTreeMap<u64, Enumeration>,
    /// The number of the newest enumeration.
    last: u64,
    /// Whether the node has further changes that did not fit into its last frame.
    pub(super) is_behind: bool,
    /// The time of the running goal, once it has asked.
    pub(super) time: Option<u64>,
    /// What the running goal has retracted in committed transactions. Enumerations that began earlier still return it.
    retracted: BTreeMap<Indicator, BTreeSet<i64>>,
    /// Replaces the replica and the view while `as_of/2` runs.
    past: Option<Box<(Kb, View)>>,
    /// What a live goal has read by earlier views, as in a transaction. `None` for other goals.
    pub(super) earlier_reads: Option<EarlierReads>,
}

#[derive(Debug)]
struct Enumeration {
    cursor: Cursor,
    pattern: Pattern,
    /// Facts that were found but not returned yet.
    ready: VecDeque<Found>,
    /// Whether the cursor is at its end.
    is_last: bool,
    /// How many facts the next page may have.
    page: usize,
    are_handles: bool,
}

impl Facts {
    pub(super) fn new(replica: Replica) -> Self {
        let view = View::new(replica.version());
        let (copies, watched) = (Box::new(()), Watched::default());
        let (enumerations, retracted) = (BTreeMap::new(), BTreeMap::new());
        Self {
            replica,
            copies,
            watched,
            view,
            enumerations,
            invariants: Invariants::default(),
            last: 0,
            is_behind: false,
            time: None,
            retracted,
            past: None,
            earlier_reads: None,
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
    }

    /// Starts a new view at the replica's version. Enumerations continue with what they have found.
    pub(super) fn renew_view(&mut self) {
        if let Some(mut earlier) = self.earlier_reads.take() {
            earlier.add(self.view.version(), self.readings());
            self.earlier_reads = Some(earlier);
        }
        self.view = View::new(self.replica.version());
        self.copies.begin_view(&self.replica.kb, &mut self.view);
    }

    /// Applies changes to the replica and its copies.
    pub(super) fn apply(&mut self, changes: &Changes) {
        let copies = &mut self.copies;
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
            }
            Effect::Retracted { predicate, fact, .. } => copies.replica_removes(predicate, fact),
            Effect::Emitted { .. } | Effect::Noted { .. } => {}
        };
        let invariants = self.replica.invariants();
        if let Err(error) = self.replica.apply(changes, written) {
            exit::fail(exit::SETUP, &format!("malformed changes: {error}"));
        }
        self.invariants.is_current &= invariants == self.replica.invariants();
        self.is_behind = changes.more;
    }

    /// Takes the updates that the machine has to make to its copies before it receives a reply.
    pub(crate) fn take_updates(&mut self) -> Option<Term> {
        let present = self.past.is_none().then_some((&mut self.replica.kb, &mut self.view));
        self.copies.updates(present)
    }

    /// Has enumerations read all that they are still to return, because the replica is about to change in the middle of
    /// a goal (logical update view).
    pub(super) fn finish_enumerations(&mut self) {
        let Self { replica, view, enumerations, .. } = self;
        for enumeration in enumerations.values_mut() {
            while !enumeration.is_last {
                enumeration.refill(&replica.kb, view, MAX_PAGE_FACTS);
            }
        }
    }

    /// Returns the first facts that match a goal.
    pub(crate) fn find(&mut self, goal: Term, are_handles: bool) -> Result<Page, Ball> {
        let first = match &goal {
            Term::Compound(_, args) => args.first().filter(|first| !matches!(first, Term::Var(_))),
            _ => None,
        };
        let first = first.cloned();
        let enumeration = self.enumerate(goal, are_handles)?;
        let indicator = enumeration.cursor.predicate();
        if let Some(first) = first
            && self.past.is_none()
            && !self.view.has_written(indicator)
        {
            self.copies.looked_up(indicator, self.replica.kb.predicate(indicator), &first);
        }
        Ok(self.page(enumeration, None))
    }

    /// The same for a goal that is not called in the machine, which needs no copy for it.
    pub(super) fn find_here(&mut self, goal: Term) -> Result<Page, Ball> {
        let enumeration = self.enumerate(goal, false)?;
        Ok(self.page(enumeration, None))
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
        let all = std::iter::from_fn(|| all.next(&self.replica.kb, &self.view));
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
        let Some(enumeration) = self.enumerations.remove(&number) else {
            return Err(unknown_enumeration(number));
        };
        Ok(self.page(enumeration, Some(number)))
    }

    /// Retracts the first fact that matches.
    pub(super) fn retract_first(&mut self, goal: Term) -> Result<Option<ToRetract>, Ball> {
        let enumeration = self.enumerate(goal, false)?;
        let Some(next) = self.next_match(enumeration, None) else { return Ok(None) };
        // A new enumeration finds no retracted fact, so this one is there.
        self.retract(&next.indicator, next.found.order, Some(&next.found.fact))?;
        Ok(Some(next))
    }

    /// Returns the next fact that matches, for [`Facts::retract_found`].
    pub(super) fn next_to_retract(&mut self, number: u64) -> Result<Option<ToRetract>, Ball> {
        let Some(enumeration) = self.enumerations.remove(&number) else {
            return Err(unknown_enumeration(number));
        };
        Ok(self.next_match(enumeration, Some(number)))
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

    /// Retracts all facts that match.
    pub(super) fn retract_all(&mut self, goal: Term) -> Result<(), Ball> {
        self.retract_chosen(goal, |_| Some(true)).map(drop)
    }

    /// Retracts those of them that are chosen by their clause orders. Returns false, and retracts none, if one is not known.
    pub(super) fn retract_chosen(
        &mut self,
        goal: Term,
        is_chosen: impl Fn(i64) -> Option<bool>,
    ) -> Result<bool, Ball> {
        let (mut enumeration, mut chosen) = (self.enumerate(goal, false)?, Vec::new());
        while let Some(found) = enumeration.next(&self.replica.kb, &self.view) {
            let Some(is_chosen) = is_chosen(found.order) else { return Ok(false) };
            chosen.extend(is_chosen.then_some(found));
        }
        for found in chosen {
            self.retract(enumeration.cursor.predicate(), found.order, Some(&found.fact))?;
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
        let retracted = self.view.retract(&self.replica.kb, indicator, order);
        let was_there = retracted.map_err(errors::unwritable)?;
        if was_there {
            self.copies.retracted(indicator, fact);
        }
        Ok(was_there)
    }

    /// Adds a fact.
    pub(super) fn add(&mut self, end: End, fact: &[u8]) -> Result<(), Ball> {
        let indicator = Indicator::of(fact);
        if let Some(indicator) = indicator.as_ref().filter(|of| self.watched.contains(of)) {
            self.watched.before_assert(indicator, self.view.ends(&self.replica.kb, indicator));
        }
        self.view.assert(&self.replica.kb, end, fact).map_err(errors::unwritable)?;
        if let Some(indicator) = indicator {
            self.copies.added(&indicator, end, fact);
        }
        Ok(())
    }

    /// Emits an event.
    pub(super) fn emit(&mut self, event: &[u8]) -> Result<(), Ball> {
        self.view.emit(event).map_err(errors::unwritable)
    }

    /// Writes a note into the log, if the run commits.
    pub(super) fn note(&mut self, note: &Term) -> Result<(), Ball> {
        self.view.add_note(encoded(note)?).map_err(errors::unwritable)
    }

    pub(super) fn savepoint(&self) -> Savepoint {
        self.view.savepoint()
    }

    pub(super) fn rollback(&mut self, to: Savepoint) {
        self.view.rollback(to);
        self.copies.reset_own_writes();
    }

    pub(super) fn is_read_only(&self) -> bool {
        self.view.is_read_only()
    }

    /// Returns what the run has read.
    pub(super) fn readings(&mut self) -> Vec<Reading> {
        self.copies.note_reads(&mut self.view);
        let reading = |of: synod_core::transaction::Reading| {
            let stored = self.replica.alias.stored(&of.predicate);
            // The space has other keys where it has another name.
            let keys = if stored == of.predicate { of.keys } else { Vec::new() };
            Reading { name: stored.name.to_string(), arity: stored.arity, keys }
        };
        self.view.readings().into_iter().map(reading).collect()
    }

    /// Returns what the run read and wrote.
    pub(super) fn finish(&mut self) -> Draft {
        self.copies.note_reads(&mut self.view);
        let mut draft = self.view.finish();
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
    }

    /// Returns to the replica.
    pub(super) fn leave_past(&mut self) {
        self.past = None;
    }

    /// Whether `as_of/2` runs.
    pub(super) fn is_past(&self) -> bool {
        self.past.is_some()
    }

    fn enumerate(&mut self, goal: Term, are_handles: bool) -> Result<Enumeration, Ball> {
        let bytes = goal.encode().map_err(errors::unencodable)?;
        let cursor = match &mut self.past {
            Some(past) => {
                let (kb, view) = &mut **past;
                view.open(kb, &bytes)
            }
            None => self.view.open(&mut self.replica.kb, &bytes),
        };
        Ok(Enumeration {
            cursor: cursor.map_err(errors::unwritable)?,
            pattern: Pattern::new(goal),
            ready: VecDeque::new(),
            is_last: false,
            page: FIRST_PAGE_FACTS,
            are_handles,
        })
    }

    fn page(&mut self, mut enumeration: Enumeration, number: Option<u64>) -> Page {
        let (kb, view) = match &self.past {
            Some(past) => (&past.0, &past.1),
            None => (&self.replica.kb, &self.view),
        };
        let wanted = enumeration.page;
        while enumeration.ready.len() < wanted && !enumeration.is_last {
            enumeration.refill(kb, view, wanted);
        }
        let mut bytes = 0;
        let mut facts = Vec::new();
        while let Some(found) = enumeration.ready.front() {
            bytes += found.fact.len();
            if facts.len() >= wanted || (bytes > MAX_PAGE_BYTES && !facts.is_empty()) {
                break;
            }
            facts.extend(enumeration.ready.pop_front());
        }
        enumeration.page = (wanted * 4).min(MAX_PAGE_FACTS);
        let are_handles = enumeration.are_handles;
        Page { facts, more: self.store(enumeration, number), are_handles }
    }

    fn next_match(
        &mut self,
        mut enumeration: Enumeration,
        number: Option<u64>,
    ) -> Option<ToRetract> {
        let indicator = enumeration.cursor.predicate().clone();
        let found = enumeration.next(&self.replica.kb, &self.view)?;
        // Read ahead before the write, so that the last fact leaves no choice point.
        if enumeration.ready.is_empty() && !enumeration.is_last {
            enumeration.refill(&self.replica.kb, &self.view, FIRST_PAGE_FACTS);
        }
        Some(ToRetract { indicator, found, more: self.store(enumeration, number) })
    }

    /// Keeps an enumeration for further facts, and returns its number; none if it is at its end.
    fn store(&mut self, enumeration: Enumeration, number: Option<u64>) -> Option<u64> {
        if enumeration.is_last && enumeration.ready.is_empty() {
            return None;
        }
        let number = number.unwrap_or_else(|| {
            if self.enumerations.len() >= MAX_ENUMERATIONS {
                self.enumerations.pop_first();
            }
            self.last += 1;
            self.last
        });
        self.enumerations.insert(number, enumeration);
        Some(number)
    }
}

impl Enumeration {
    fn next(&mut self, kb: &Kb, view: &View) -> Option<Found> {
        while self.ready.is_empty() && !self.is_last {
            self.refill(kb, view, FIRST_PAGE_FACTS);
        }
        self.ready.pop_front()
    }

    fn refill(&mut self, kb: &Kb, view: &View, facts: usize) {
        let chunk = view.next(kb, &mut self.cursor, facts, MAX_PAGE_BYTES);
        self.is_last = chunk.is_last;
        let matching = chunk.facts.into_iter().filter(|found| self.pattern.matches(&found.fact));
        self.ready.extend(matching);
    }
}

fn unknown_enumeration(number: u64) -> Ball {
    errors::existence("enumeration", Term::integer(number))
}
