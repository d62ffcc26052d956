//! The tables of tabled predicates, which stay between goals until a write touches what they have read.
//!
//! ```text
//!  purity ── which predicates ──► fills: what the running ones read ──► kept ◄── commits, own writes, the budget
//!                                   ▲                    ▲                │
//!         completion: tabling by the host             SWI-Prolog's own    └──► the reads of the goal that uses one
//! ```
//!
//! A table of a pure predicate always has the answers for the facts that the goal sees now, so no program can tell
//! whether it was kept. Any other table lasts until the machine drops it, at the end of its goal at the latest.

mod completion;
mod handover;
mod kept;
pub(crate) mod purity;
mod requests;

use super::request::Class;
use bytes::Bytes;
use completion::Completion;
use kept::{FactCall, Kept, Table, UnitId};
use purity::{PureTable, Purity, is_volatile_encoded};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::{Found, Savepoint, View};
use synod_term::Term;

/// The most memory of an engine's kept tables, in bytes.
const MAX_KEPT_BYTES: u64 = 64 << 20;
/// The part of an engine's memory limit that they may take: an eighth.
const MEMORY_SHARE: u64 = 8;
/// The most keys that a table is known to have read. Each further call counts as a read of its whole predicate.
const MAX_KEYS_READ: usize = 1 << 17;

/// The tables of an engine.
#[derive(Debug, Default)]
pub(crate) struct Tables {
    purity: Purity,
    kept: Kept,
    /// The most bytes that stay in [`Self::kept`] when a goal or a handler begins.
    budget: usize,
    /// The tables of pure predicates that are being filled, the innermost last.
    fills: Vec<Fill>,
    completion: Completion,
    /// For each component, the unit whose reads cover the tables that SWI-Prolog still has from earlier fills. `None` if
    /// these could not be kept.
    left_in_machine: BTreeMap<usize, Option<UnitId>>,
    /// The version that `as_of/2` reads, while it runs.
    past: Option<u64>,
    /// How many tables were filled, and how many calls a kept one has answered.
    filled: u64,
    reused: u64,
}

/// What the clauses of a table have read so far.
#[derive(Debug, Default)]
struct Fill {
    /// By the first key that each reads.
    calls: BTreeMap<u64, FactCall>,
    uses: BTreeSet<UnitId>,
    /// Whether the answers may depend on anything else, so that they cannot be kept.
    is_spoiled: bool,
    /// As [`PureTable::depends_on_order`].
    depends_on_order: bool,
    /// The component and the goal, where SWI-Prolog fills the table.
    entry: Option<(usize, Option<Bytes>)>,
}

impl Tables {
    /// Creates the tables of an engine with this limit of its memory, or 0.
    pub(super) fn new(memory_bytes: u64) -> Self {
        let share = Some(memory_bytes / MEMORY_SHARE).filter(|bytes| *bytes > 0);
        let budget = share.map_or(MAX_KEPT_BYTES, |bytes| bytes.min(MAX_KEPT_BYTES)) as usize;
        Self { budget, ..Self::default() }
    }

    /// Keeps the tables of these predicates from now on, and drops those that were kept.
    pub(super) fn set_purity(&mut self, purity: Purity, view: &mut View) {
        self.clear(view);
        self.purity = purity;
    }

    pub(crate) fn purity(&self) -> &Purity {
        &self.purity
    }

    /// Whether a kept table may read a predicate. Each call of it then has to reach [`Self::called`].
    pub(super) fn may_read(&self, predicate: &Indicator) -> bool {
        self.purity.facts.contains(predicate)
    }

    /// Notes a call of facts. A range counts as a call for all facts that match its goal.
    pub(super) fn called(&mut self, kb: &Kb, goal: &[u8]) {
        let Some(fill) = self.fills.last_mut().filter(|it| !it.is_spoiled) else { return };
        let call = FactCall::new(kb, goal).filter(|it| self.purity.facts.contains(&it.predicate));
        let call = match call {
            Some(call) if fill.calls.len() >= MAX_KEYS_READ => {
                let variables = (0..call.predicate.arity).map(Term::Var).collect();
                let whole = Term::compound(&*call.predicate.name, variables).ok();
                let whole = whole.and_then(|it| FactCall::new(kb, &it.encode().ok()?));
                Some(whole.unwrap_or(call))
            }
            call => call,
        };
        let key = call.as_ref().and_then(|it| it.keys().next());
        match key.zip(call) {
            Some((key, call)) => _ = fill.calls.entry(key).or_insert(call),
            None => fill.is_spoiled = true,
        }
    }

    /// Notes the facts that a call has found.
    pub(super) fn found(&mut self, facts: &[Found]) {
        if !self.fills.is_empty() && facts.iter().any(|it| is_volatile_encoded(&it.fact)) {
            self.spoil();
        }
    }

    /// Prevents the tables that are being filled from being kept. The innermost passes that on when it ends.
    pub(super) fn spoil(&mut self) {
        if let Some(fill) = self.fills.last_mut() {
            fill.is_spoiled = true;
        }
    }

    /// Notes a host call. One that no pure predicate makes shows that the text of the program has misled the analysis.
    pub(super) fn requested(&mut self, class: Class) {
        let is_pure = match class {
            Class::Conversion | Class::Read | Class::Table => true,
            Class::Identity
            | Class::Run
            | Class::Savepoint
            | Class::Write
            | Class::Effect
            | Class::Input(_)
            | Class::Question(_)
            | Class::Call(..)
            | Class::Past
            | Class::Newest
            | Class::Exit
            | Class::Control
            | Class::Exclusive => false,
        };
        if !is_pure {
            self.spoil();
        }
    }

    /// Follows a write of the running goal.
    pub(super) fn written(&mut self, kb: &Kb, view: &mut View, of: &Indicator, fact: &[u8]) {
        if self.may_read(of) {
            self.spoil();
            self.kept.note_reads(view);
            self.kept.written(kb, of, fact, true);
        }
    }

    /// Follows the retraction that the running goal has made since a point. The caller may not know the fact.
    pub(super) fn retracted(
        &mut self,
        kb: &Kb,
        view: &mut View,
        of: &Indicator,
        fact: Option<&[u8]>,
        since: Savepoint,
    ) {
        match fact {
            Some(fact) => self.written(kb, view, of, fact),
            None if self.may_read(of) => {
                let all = view.written_since(kb, since, &self.purity.facts);
                all.iter().for_each(|it| self.written(kb, view, of, &it.fact));
            }
            None => {}
        }
    }

    /// Follows a fact that the replica gains or loses. [`Self::note_reads`] has to precede.
    pub(super) fn committed(&mut self, kb: &Kb, of: &Indicator, fact: &[u8]) {
        if self.may_read(of) {
            self.spoil();
            self.kept.written(kb, of, fact, false);
        }
    }

    /// Notes in the view what the tables have read that the goal has used.
    pub(super) fn note_reads(&mut self, view: &mut View) {
        self.kept.note_reads(view);
    }

    /// Follows a rollback, which may have undone no write.
    pub(super) fn rolled_back(&mut self, view: &mut View, has_written: bool) {
        self.abandon_fills();
        if has_written && self.kept.has_private() {
            self.kept.note_reads(view);
            self.kept.drop_private();
        }
    }

    /// Follows the change to a new view.
    pub(super) fn begin_view(&mut self) {
        self.abandon_fills();
        self.kept.begin_view();
    }

    /// Ends what an earlier goal or handler has left: the tables that are not kept, and those beyond the budget.
    pub(super) fn begin_run(&mut self, view: &mut View) {
        self.fills.clear();
        self.completion.clear();
        self.left_in_machine.clear();
        if self.kept.bytes() > self.budget {
            self.kept.note_reads(view);
            self.kept.shrink(self.budget);
        }
    }

    /// Drops all kept tables.
    pub(super) fn clear(&mut self, view: &mut View) {
        self.spoil();
        self.kept.note_reads(view);
        self.kept.clear();
    }

    /// Follows the change to the facts of an older version, or back. Kept tables are of the present.
    pub(super) fn set_past(&mut self, version: Option<u64>) {
        self.abandon_fills();
        self.left_in_machine.clear();
        self.past = version;
    }

    /// Ends the fills that nothing continues, as after the solver has given up. A pure predicate does nothing that
    /// leads here.
    fn abandon_fills(&mut self) {
        self.completion.abandon_from(self.completion.depth().saturating_sub(self.fills.len()));
        self.fills.clear();
    }

    /// Returns the kept answers of a goal.
    fn reuse(&mut self, goal: &[u8]) -> Option<Vec<Term>> {
        let (id, answers) = self.past.is_none().then(|| self.kept.get(goal))??;
        self.reused += 1;
        self.note_use(Some(id));
        Some(answers)
    }

    /// Notes that the innermost fill takes answers from a unit, or from a table that is not kept.
    fn note_use(&mut self, unit: Option<UnitId>) {
        match (self.fills.last_mut(), unit) {
            (Some(fill), Some(id)) => _ = fill.uses.insert(id),
            _ => self.spoil(),
        }
    }

    fn begin_fill(&mut self, table: Option<PureTable>, goal: Option<&[u8]>) {
        self.filled += 1;
        self.fills.push(Fill {
            is_spoiled: table.is_none()
                || self.past.is_some()
                || goal.is_none_or(is_volatile_encoded),
            depends_on_order: table.is_some_and(|it| it.depends_on_order),
            ..Fill::default()
        });
    }

    fn can_keep(&self) -> bool {
        self.fills.last().is_some_and(|it| !it.is_spoiled && self.kept.has_all(&it.uses))
    }

    /// Ends the innermost fill, and keeps its tables if it can.
    fn end_fill(&mut self, tables: Vec<Table>) -> Option<UnitId> {
        let Fill { calls, uses, is_spoiled, .. } = self.fills.pop()?;
        let (calls, uses) = (calls.into_values().collect(), uses.into_iter().collect());
        let unit = if is_spoiled { None } else { self.kept.insert(tables, calls, uses) };
        self.note_use(unit);
        unit
    }

    /// Ends the innermost fill, whose table is completed with that of its caller.
    fn merge_fill(&mut self) {
        let Some(mut inner) = self.fills.pop() else { return };
        let Some(outer) = self.fills.last_mut() else { return };
        // To move the smaller part keeps a deep recursion linear.
        if inner.calls.len() > outer.calls.len() {
            std::mem::swap(&mut inner.calls, &mut outer.calls);
        }
        if inner.uses.len() > outer.uses.len() {
            std::mem::swap(&mut inner.uses, &mut outer.uses);
        }
        outer.calls.extend(inner.calls);
        outer.uses.extend(inner.uses);
        outer.is_spoiled |= inner.is_spoiled;
    }

    /// Ends the fills that an exception has left, so that this many remain.
    fn unwind(&mut self, depth: usize) {
        if self.fills.len() > depth {
            self.fills.truncate(depth);
            self.spoil();
        }
    }
}
