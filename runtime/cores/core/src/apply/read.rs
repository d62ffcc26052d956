//! Reading the facts that match a goal directly from a state, without an engine.

use super::fact_store::FactStore;
use crate::kb::{Indicator, Kb, Pattern, Plan, Predicate};
use crate::similar::similar;
use crate::subject::{Opened, Subjects};
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::Arc;
use synod_term::{MAX_ARITY, Term, TermError};

/// The maximum number of facts that a read may check. Without a suitable index, this includes facts that do not match.
pub const MAX_SCANNED_FACTS: usize = 16_384;
/// The number of facts that are checked at a time.
const CHUNK: usize = 256;
/// The most facts, and the most bytes, that [`Goal::read_quickly`] checks.
const QUICK_FACTS: usize = 16;
const QUICK_BYTES: usize = 64 << 10;

/// A call of a predicate, whose solutions are read.
#[derive(Clone, Debug)]
pub struct Goal {
    indicator: Indicator,
    encoded: Bytes,
    pattern: Pattern,
    /// Opens the facts, if their predicate is sealed.
    subjects: Option<Arc<Subjects>>,
}

/// The facts that match a goal, in clause order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The facts, encoded.
    pub facts: Vec<Bytes>,
    /// Whether there are more than the limits allowed.
    pub more: bool,
    /// Whether the predicate has ever had a fact, or was declared.
    pub is_known: bool,
    /// If it is not: similar predicates that have facts.
    pub similar: Vec<String>,
    /// The index of the state.
    pub index: u64,
}

/// Why facts were not read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The goal is neither an atom nor a compound.
    #[error("a number, a variable or a list is not a call of a predicate")]
    NotCallable,
    /// The goal cannot be encoded.
    #[error(transparent)]
    Term(#[from] TermError),
    /// The goal is a control construct or a built-in.
    #[error(
        "{0} cannot have facts: only calls of one predicate are answered here; other goals are answered by a query in an \
         agent's program"
    )]
    Control(Indicator),
    /// Too many facts would have to be checked.
    #[error(
        "more than {MAX_SCANNED_FACTS} facts of {0} would have to be checked: give the first \
         argument, or another one, or ask by a query (`synod query`)"
    )]
    Scan(Indicator),
}

/// Control constructs and built-ins of ISO Prolog and its module systems, which have no facts.
const CONTROL: [(&str, u32); 10] = [
    (",", 2),
    (";", 2),
    ("->", 2),
    ("*->", 2),
    ("\\+", 1),
    (":", 2),
    (":-", 1),
    (":-", 2),
    ("!", 0),
    ("=", 2),
];

impl Goal {
    /// Creates a goal from a term. `account/2` stands for all facts of that predicate.
    ///
    /// # Errors
    /// If the term is not a call of a predicate that can have facts.
    pub fn new(term: Term) -> Result<Self, ReadError> {
        let term = all_of(&term).unwrap_or(term);
        let encoded = Bytes::from(term.encode()?);
        let indicator = Indicator::of(&encoded).ok_or(ReadError::NotCallable)?;
        if CONTROL.contains(&(&*indicator.name, indicator.arity)) {
            return Err(ReadError::Control(indicator));
        }
        Ok(Self { indicator, encoded, pattern: Pattern::exact(term), subjects: None })
    }

    /// The predicate that is called.
    pub fn predicate(&self) -> &Indicator {
        &self.indicator
    }

    /// Has the facts opened, if their predicate names subjects.
    #[must_use]
    pub fn opened_by(mut self, subjects: &Arc<Subjects>) -> Self {
        let call = Term::decode(&self.encoded).ok().and_then(|call| subjects.seal_call(&call));
        if let Some(encoded) = call.and_then(|call| call.encode().ok()) {
            self.encoded = encoded.into();
            self.subjects = Some(Arc::clone(subjects));
        }
        self
    }

    /// Returns a stored fact as it was written, if it matches and its subject is not forgotten.
    fn matching(&self, fact: &Bytes) -> Option<Bytes> {
        let opened = self.subjects.as_ref().map_or(Opened::Same, |subjects| subjects.open(fact));
        opened.of(fact).filter(|fact| self.pattern.matches(fact))
    }
}

impl Facts {
    /// Adds a fact, or notes that there are more than fit. `bytes` is the size of those before it.
    fn add(&mut self, fact: Bytes, bytes: &mut usize, max_facts: usize, max_bytes: usize) {
        *bytes += fact.len();
        self.more = (*bytes > max_bytes && !self.facts.is_empty()) || self.facts.len() >= max_facts;
        if !self.more {
            self.facts.push(fact);
        }
    }
}

/// The facts of one moment that may match a goal. They share their bytes with the state, and are compared without it.
#[derive(Debug)]
pub struct Selection {
    goal: Goal,
    candidates: VecDeque<(i64, Bytes)>,
    /// Where further ones are, and after which clause order.
    rest: Option<(Predicate, Plan, i64)>,
    /// What all parts have in common.
    empty: Facts,
}

impl Selection {
    /// Takes the next facts that match, within the limits of [`State::read`](super::State::read). `subjects` are the keys of this moment, so
    /// that a subject which was forgotten since the selection is left out.
    pub fn take(&mut self, subjects: Arc<Subjects>, max_facts: usize, max_bytes: usize) -> Facts {
        self.goal.subjects = self.goal.subjects.take().and(Some(subjects));
        let (mut part, mut bytes) = (self.empty.clone(), 0);
        while let Some((_, candidate)) = self.candidates.front() {
            if let Some(fact) = self.goal.matching(candidate) {
                part.add(fact, &mut bytes, max_facts, max_bytes);
            }
            if part.more {
                break;
            }
            self.candidates.pop_front();
            if self.candidates.is_empty()
                && let Some((predicate, plan, after)) = &mut self.rest
            {
                self.candidates = predicate.find(plan, Some(*after), MAX_SCANNED_FACTS).into();
                *after = self.candidates.back().map_or(*after, |(order, _)| *order);
            }
        }
        part
    }
}

/// Returns the most general call of a predicate that is given as `name/arity`.
fn all_of(indicator: &Term) -> Option<Term> {
    let Term::Compound(slash, args) = indicator else { return None };
    let ("/", [Term::Atom(name), Term::Integer(arity)]) = (&**slash, args.as_slice()) else {
        return None;
    };
    match u32::try_from(*arity).ok()? {
        0 => Some(Term::Atom(name.clone())),
        arity if arity as usize <= MAX_ARITY => {
            Some(Term::Compound(name.clone(), (0..arity).map(Term::Var).collect()))
        }
        _ => None,
    }
}

/// Reads of the facts of a state, whose index is `index`.
impl Goal {
    /// See [`State::read`](super::State::read).
    pub(super) fn read(
        &self,
        facts: &mut FactStore,
        index: u64,
        max_facts: usize,
        max_bytes: usize,
    ) -> Result<Facts, ReadError> {
        let (mut found, lookup) = self.look_up(facts, index);
        let Some((predicate, plan)) = lookup else { return Ok(found) };
        let (mut after, mut checked, mut bytes) = (None, 0, 0);
        loop {
            let chunk = predicate.find(&plan, after, CHUNK);
            for (order, fact) in &chunk {
                after = Some(*order);
                let Some(fact) = self.matching(fact) else { continue };
                found.add(fact, &mut bytes, max_facts, max_bytes);
                if found.more {
                    return Ok(found);
                }
            }
            if chunk.len() < CHUNK {
                return Ok(found);
            }
            checked += chunk.len();
            if checked >= MAX_SCANNED_FACTS {
                return Err(ReadError::Scan(self.indicator.clone()));
            }
        }
    }

    /// As [`Self::read`], if an index that is there leads to a few small facts. So it takes microseconds.
    pub(super) fn read_quickly(
        &self,
        kb: &Kb,
        index: u64,
        max_facts: usize,
        max_bytes: usize,
    ) -> Option<Facts> {
        let predicate = kb.predicate(&self.indicator)?;
        let candidates = predicate.find(&predicate.prepared(&self.encoded)?, None, QUICK_FACTS + 1);
        let size: usize = candidates.iter().map(|(_, fact)| fact.len()).sum();
        if candidates.len() > QUICK_FACTS || size > QUICK_BYTES {
            return None;
        }
        let (mut found, mut bytes) = (Facts { index, is_known: true, ..Facts::default() }, 0);
        for fact in candidates.iter().filter_map(|(_, fact)| self.matching(fact)) {
            found.add(fact, &mut bytes, max_facts, max_bytes);
            if found.more {
                break;
            }
        }
        Some(found)
    }

    /// Selects all facts that may match, however many they are.
    pub(super) fn select(self, facts: &mut FactStore, index: u64) -> Selection {
        let (empty, lookup) = self.look_up(facts, index);
        let found =
            lookup.map(|(it, plan)| it.find(&plan, None, MAX_SCANNED_FACTS)).unwrap_or_default();
        let rest = lookup.zip(found.get(MAX_SCANNED_FACTS - 1));
        let rest = rest.map(|((predicate, plan), (order, _))| (predicate.clone(), plan, *order));
        Selection { goal: self, candidates: found.into(), rest, empty }
    }

    /// Returns a result without facts and, if the predicate is known, how to find them.
    fn look_up<'a>(
        &self,
        facts: &'a mut FactStore,
        index: u64,
    ) -> (Facts, Option<(&'a Predicate, Plan)>) {
        let plan = facts.prepare(&self.indicator, &self.encoded);
        let predicate = facts.kb().predicate(&self.indicator);
        let mut empty = Facts { index, is_known: predicate.is_some(), ..Facts::default() };
        if !empty.is_known {
            let names =
                facts.kb().predicates().map(|(known, _)| (known.name.to_string(), known.arity));
            let Indicator { name, arity } = &self.indicator;
            empty.similar = similar(name, *arity, &names.collect::<Vec<_>>());
        }
        (empty, predicate.map(|predicate| (predicate, plan)))
    }
}
