//! The invariants that bind an engine: its program's, and those of the space about facts that the program declares.

use super::replica::Replica;
use crate::invariant::{Checker, relation, undecided};
use crate::terms::errors::Ball;
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_core::invariant::{Definition, checked, is_of, stored};
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::{Draft, Savepoint, View};
use synod_json::Relation;
use synod_term::Term;

#[derive(Debug, Default)]
pub(super) struct Invariants {
    /// The program's own, as facts without an owner.
    pub(super) own: Vec<Bytes>,
    /// The typed declarations among these.
    pub(super) relations: Vec<Relation>,
    /// Whether what follows has all changes of these, and of those in the replica.
    pub(super) is_current: bool,
    /// A newer Synod may declare one that this one cannot check.
    all: Vec<(Definition, Result<Checker, String>)>,
    /// All predicates that they read.
    pub(super) read: BTreeSet<Indicator>,
    /// Those that the space guards.
    guarded: BTreeSet<Indicator>,
}

/// Returns the invariants of the space that concern a program, except for those of one agent. A rebuild finds none, as its
/// facts have other names.
pub(super) fn of_space(replica: &Replica, except: Option<&str>) -> Vec<Definition> {
    let is_declared = |of: &Indicator| replica.predicates().any(|it| it == of);
    let concerns = |it: &Definition| it.predicates.iter().any(is_declared);
    let facts = stored(&replica.kb).map(|(_, fact)| fact.bytes);
    let facts = facts.filter(|fact| except.is_none_or(|agent| !is_of(fact, agent)));
    facts.filter_map(|fact| Definition::of(&fact)).filter(concerns).collect()
}

impl Invariants {
    /// `replaced` is the agent in whose place the program runs in a replay.
    pub(super) fn renew(&mut self, replica: &Replica, replaced: Option<&str>) {
        let stored = of_space(replica, replaced);
        self.guarded = stored.iter().flat_map(|it| it.predicates.clone()).collect();
        self.all.clear();
        for it in self.own.iter().filter_map(|fact| Definition::of(fact)).chain(stored) {
            if !self.all.iter().any(|(known, _)| *known == it) {
                let mut checker = Checker::new(&it);
                if checker.as_mut().map_or(true, |it| it.skip_types_of(&self.relations)) {
                    self.all.push((it, checker));
                }
            }
        }
        self.read = self.all.iter().flat_map(|(it, _)| it.predicates.clone()).collect();
        self.is_current = true;
    }

    /// Checks a new fact against the program's own columns. That is done at once, so that the error has the place of the write.
    pub(super) fn check_types(&self, of: &Indicator, fact: &[u8]) -> Result<(), Ball> {
        let is_meant = |it: &&Relation| it.arity() == of.arity as usize && it.name() == &*of.name;
        self.relations.iter().find(is_meant).map_or(Ok(()), |it| relation::check_types(it, fact))
    }

    pub(super) fn check(&self, kb: &mut Kb, view: &mut View, since: Savepoint) -> Result<(), Ball> {
        if self.all.is_empty() {
            return Ok(());
        }
        let written = view.written_since(kb, since, &self.read);
        for (of, checker) in &self.all {
            if written.iter().any(|it| of.predicates.contains(&it.predicate)) {
                let unknown = |why: &String| undecided(of.name.clone(), Term::string(&**why));
                checker.as_ref().map_err(unknown)?.check(kb, view, &written)?;
            }
        }
        Ok(())
    }

    /// Tells the space that all writes of a draft were checked, if it has to know.
    pub(super) fn vouch_for(&self, draft: &mut Draft) {
        let mut written = draft.ops.iter().filter_map(|op| op.written());
        let is_guarded = |(name, arity)| self.guarded.contains(&Indicator::new(name, arity));
        if self.is_current && !self.guarded.is_empty() && written.any(is_guarded) {
            draft.ops.push(checked(draft.version));
        }
    }
}
