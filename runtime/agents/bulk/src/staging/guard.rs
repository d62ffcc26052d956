//! Checks the facts of an import against the invariants, as an engine does: on a replica of what these read.

use super::batches::MAX_FACTS;
use super::replica;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_api::json::text_of;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::Effect;
use synod_core::invariant::{Definition, STORED, stored};
use synod_core::kb::{End, Fact, Indicator, Kb, Position, catch_damage, key};
use synod_core::transaction::{View, Written};
use synod_prolog::invariant::Checker;
use synod_space::Space;
use synod_term::Term;

/// How often a transaction is shortened to find an end at which the invariants hold.
const MAX_CUTS: usize = 16;
/// The most facts that are added to a replica.
const MAX_ADDED: usize = 4_000_000;

/// A fact of a file.
#[derive(Clone)]
pub(crate) struct Row {
    pub(crate) line: u64,
    pub(crate) predicate: Indicator,
    pub(crate) fact: Bytes,
    /// Whether the space has the fact already, so that the row writes nothing.
    pub(crate) is_present: bool,
}

/// A fact of a space, as programs see it.
pub(crate) struct Old {
    pub(crate) predicate: Indicator,
    pub(crate) order: i64,
    pub(crate) fact: Bytes,
}

#[derive(Default)]
pub(crate) struct Guard {
    /// The invariants that concern the import, by their clause order.
    checkers: BTreeMap<i64, Checker>,
    /// The predicates that they read, and their facts.
    predicates: BTreeSet<Indicator>,
    kb: Kb,
    added: usize,
    /// The number of the import's predicates when the invariants were chosen.
    covered: usize,
    /// The index of the replica.
    pub(crate) version: u64,
    /// The keys that the last check has read.
    pub(crate) reads: BTreeSet<u64>,
}

impl Guard {
    pub(crate) fn is_needed(&self) -> bool {
        !self.checkers.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.added >= MAX_ADDED
    }

    /// Catches up with the space, for an import of these predicates.
    pub(crate) async fn renew(
        mut self,
        space: &Space,
        written: &BTreeSet<Indicator>,
    ) -> Result<Self, ErrorBody> {
        if self.is_needed() && !self.is_full() && self.covered == written.len() {
            let space = space.clone();
            if let Some(guard) = blocking(move || self.follow(&space).map(|()| self)).await? {
                return Ok(guard);
            }
        }
        Self::default().cover(space, written).await
    }

    /// `None` if the replica has to be made anew.
    fn follow(&mut self, space: &Space) -> Option<()> {
        let found = space.subjects().changes_after(space.feed(), self.version, usize::MAX, 0)?;
        for (_, effect) in found.changes.iter().flat_map(|change| &change.effects) {
            match effect {
                Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. }
                    if &*predicate.name == STORED =>
                {
                    return None;
                }
                Effect::Asserted { predicate, order, fact }
                    if self.predicates.contains(predicate) =>
                {
                    let fact = Fact { id: Position::default(), bytes: fact.clone() };
                    self.kb.place(predicate, *order, fact);
                    self.added += 1;
                }
                Effect::Retracted { predicate, order, .. } => {
                    drop(self.kb.retract(predicate, *order))
                }
                _ => {}
            }
        }
        self.version = self.version.max(found.to);
        Some(())
    }

    /// Adds the invariants about further predicates, and the facts that it lacks for them.
    pub(crate) async fn cover(
        mut self,
        space: &Space,
        written: &BTreeSet<Indicator>,
    ) -> Result<Self, ErrorBody> {
        if std::mem::replace(&mut self.covered, written.len()) == written.len() {
            return Ok(self);
        }
        let (written, known) = (written.clone(), self.predicates.clone());
        let look = space.read_state(move |state| {
            let all =
                stored(state.kb()).filter_map(|(n, it)| Some((n, Definition::of(&it.bytes)?)));
            let all: Vec<_> = all.filter(|(_, it)| !it.predicates.is_disjoint(&written)).collect();
            let new: BTreeSet<_> = all.iter().flat_map(|(_, it)| &it.predicates - &known).collect();
            let facts = new.into_iter().map(|of| (state.kb().predicate(&of).cloned(), of));
            (all, facts.collect::<Vec<_>>(), state.index())
        });
        let (invariants, facts, version) = look.await.ok_or_else(stopping)?;
        self.version = version;
        for (order, it) in invariants {
            let checker = Checker::new(&it).map_err(|why| {
                error(
                    Code::Refused,
                    format!("the invariant {} cannot be checked: {why}", it.label()),
                )
            })?;
            self.checkers.insert(order, checker);
            self.predicates.extend(it.predicates);
        }
        space.subjects().check_readable(&self.predicates).map_err(|why| why.body())?;
        let space = space.clone();
        blocking(move || {
            for (facts, of) in facts.into_iter().filter_map(|(facts, of)| Some((facts?, of))) {
                replica::add(&mut self.kb, &space, &of, &of, facts);
            }
            self
        })
        .await
    }

    /// Returns how many of the rows can be committed together: the last ones may need others that follow, unless the import
    /// ends with them. If it `keeps` them, later checks see them as if they were committed.
    pub(crate) async fn admit(
        mut self,
        rows: &[Row],
        is_end: bool,
        keeps: bool,
    ) -> Result<(Self, usize), ErrorBody> {
        if !self.is_needed() {
            return Ok((self, rows.len()));
        }
        let rows = rows.to_vec();
        blocking(move || {
            let Err((first, why)) = self.try_all(&rows, keeps) else {
                return Ok((self, rows.len()));
            };
            let mut len = if is_end { 0 } else { first };
            for _ in 0..MAX_CUTS {
                match self.try_all(&rows[..len], keeps) {
                    Ok(()) if len == 0 => break,
                    Ok(()) => return Ok((self, len)),
                    Err((culprit, _)) => len = culprit,
                }
            }
            let how = match why.parts().flat_map(Term::parts).next().and_then(Term::predicate) {
                Some(("unique", 1)) => "correct the facts, or use --update or --replace",
                _ if column_in(&why).is_some() => {
                    "correct the facts, or use --into to read cells by their declared types"
                }
                _ => "correct the facts, or put facts before those that depend on them",
            };
            let (line, why) = (rows[first].line, violation(&why));
            Err(error(Code::Refused, format!("line {line}: {why}: {how}")))
        })
        .await?
    }

    /// Checks the result of one step that retracts and asserts any number of facts. Blocks.
    pub(crate) fn admit_whole(&mut self, old: &[Old], rows: &[Row]) -> Result<(), ErrorBody> {
        let (mut written, mut lines) = (Vec::new(), Vec::new());
        for row in rows.iter().filter(|it| self.predicates.contains(&it.predicate)).cloned() {
            let new = Fact { id: Position::default(), bytes: row.fact.clone() };
            self.kb.assert(&row.predicate, End::Last, new);
            written.push(Written { predicate: row.predicate, fact: row.fact, is_added: true });
            lines.push(row.line);
        }
        for it in old.iter().filter(|it| self.predicates.contains(&it.predicate)) {
            self.kb.retract(&it.predicate, it.order);
            written.push(Written {
                predicate: it.predicate.clone(),
                fact: it.fact.clone(),
                is_added: false,
            });
        }
        let mut reads = BTreeSet::new();
        // The steps of one check are bounded.
        for (n, part) in written.chunks(MAX_FACTS).enumerate() {
            self.find_culprit(part).map_err(|(place, why)| {
                let cause = match lines.get(n * MAX_FACTS + place) {
                    Some(line) => format!("line {line}"),
                    None => format!("without {:.200}", text_of(&part[place].fact)),
                };
                error(Code::Refused, format!("{cause}: {}", violation(&why)))
            })?;
            reads.append(&mut self.reads);
        }
        self.reads = reads;
        Ok(())
    }

    /// Fails with the place of the first row that has a part in a violation, and the error.
    fn try_all(&mut self, rows: &[Row], keeps: bool) -> Result<(), (usize, Term)> {
        let (mut written, mut places) = (Vec::new(), Vec::new());
        for (place, Row { predicate, fact, is_present, .. }) in rows.iter().cloned().enumerate() {
            if !is_present && self.predicates.contains(&predicate) {
                // In a view they would lack the indexes that scans lead to.
                let new = Fact { id: Position::default(), bytes: fact.clone() };
                places.push((place, self.kb.assert(&predicate, End::Last, new)));
                written.push(Written { predicate, fact, is_added: true });
            }
        }
        let checked = self.find_culprit(&written).map_err(|(n, why)| (places[n].0, why));
        if keeps && checked.is_ok() {
            self.added += written.len();
        } else {
            for (it, (_, order)) in written.iter().zip(places).rev() {
                self.kb.retract(&it.predicate, order);
            }
        }
        checked
    }

    /// Fails with the place of the first write that has a part in a violation, and the error.
    fn find_culprit(&mut self, written: &[Written]) -> Result<(), (usize, Term)> {
        self.check(written).map_err(|mut why| {
            let (mut from, mut to) = (0, written.len());
            while to - from > 1 {
                let middle = from.midpoint(to);
                match self.check(&written[from..middle]) {
                    Ok(()) => from = middle,
                    Err(earlier) => (to, why) = (middle, earlier),
                }
            }
            (from, why)
        })
    }

    fn check(&mut self, written: &[Written]) -> Result<(), Term> {
        let mut view = View::default();
        self.checkers.values().try_for_each(|it| it.check(&mut self.kb, &mut view, written))?;
        // Thousands of facts read too many keys to name them, and sealed facts have other keys.
        self.reads = view.readings().iter().map(|it| key::whole(&it.predicate).0).collect();
        Ok(())
    }
}

/// Returns the text of a check's error, with the name of the column whose value is wrong.
fn violation(error: &Term) -> String {
    let column = column_in(error).map(|name| format!("{name}: "));
    format!(
        "{}{:.1000}",
        column.unwrap_or_default(),
        error.parts().next().unwrap_or(error).to_string()
    )
}

fn column_in(error: &Term) -> Option<&Term> {
    error.parts().nth(1).filter(|it| it.predicate() == Some(("column", 2)))?.parts().nth(1)
}

/// Does long work on stored facts.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ErrorBody> {
    let done = tokio::task::spawn_blocking(|| catch_damage(work)).await.map_err(|_| stopping())?;
    done.map_err(|damage| error(Code::Rebuilding, damage.to_string()))
}
