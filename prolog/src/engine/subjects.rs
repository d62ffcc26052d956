//! The subjects that the running handler or goal has named: in its trigger, or in a fact that it has looked up, written or retracted.

use std::collections::BTreeMap;
use synod_core::kb::Indicator;
use synod_core::subject::Declared;
use synod_term::{Term, shape, spelling};

/// The most subjects whose keys seal one term. A run that writes thousands of them, each with an activity, must not take
/// quadratic room.
const MAX_SEALING: usize = 64;

/// Encoded subjects.
#[derive(Debug, Default)]
pub(super) struct Named {
    places: BTreeMap<Vec<u8>, usize>,
    in_order: Vec<Vec<u8>>,
    /// Whether those of the trigger are among them.
    has_trigger: bool,
}

impl Named {
    /// Notes the subjects of an encoded fact or call.
    pub(super) fn add_of(&mut self, declared: &Declared, fact: &[u8]) {
        let of = (!declared.is_empty()).then(|| Indicator::of(fact)).flatten();
        let places = of.as_ref().and_then(|it| declared.arguments(it)).unwrap_or_default();
        let subjects = places.iter().filter_map(|n| shape::argument(fact, *n as usize));
        subjects.filter(|it| shape::is_ground(it)).for_each(|it| self.add(it));
    }

    /// Notes the subjects of the run's encoded trigger, once.
    pub(super) fn add_of_trigger(
        &mut self,
        declared: &Declared,
        trigger: impl FnOnce() -> Option<Vec<u8>>,
    ) {
        let is_due = !declared.is_empty() && !std::mem::replace(&mut self.has_trigger, true);
        if let Some(Ok(trigger)) =
            is_due.then(trigger).flatten().map(|it| Term::decode_spelled(&it))
        {
            declared.each_subject(&trigger, |it| it.encode().iter().for_each(|it| self.add(it)));
        }
    }

    fn add(&mut self, subject: &[u8]) {
        let subject = spelling::normal(subject);
        if !self.places.contains_key(&*subject) {
            self.places.insert(subject.to_vec(), self.in_order.len());
            self.in_order.push(subject.into_owned());
        }
    }

    pub(super) fn count(&self) -> usize {
        self.in_order.len()
    }

    /// Returns those that something with this key is about: the ones in the key, or else the last ones.
    pub(super) fn behind(&self, key: &Term) -> Vec<Vec<u8>> {
        let found = self.in_key(key);
        let subjects = if found.is_empty() { &self.in_order } else { &found };
        subjects.iter().rev().take(MAX_SEALING).cloned().collect()
    }

    /// The same among those after the first `known`: the ones in the key, or else the next ones. Also returns whether the key
    /// has any.
    pub(super) fn since(&self, known: usize, key: &Term) -> (Vec<Vec<u8>>, bool) {
        let found = if known < self.count() { self.in_key(key) } else { Vec::new() };
        if found.is_empty() {
            return (self.in_order.iter().skip(known).take(MAX_SEALING).cloned().collect(), false);
        }
        let later = found.into_iter().filter(|it| self.places[it] >= known);
        (later.take(MAX_SEALING).collect(), true)
    }

    fn in_key(&self, key: &Term) -> Vec<Vec<u8>> {
        let (mut open, mut found) = (vec![key], Vec::new());
        while let Some(term) = open.pop().filter(|_| !self.places.is_empty()) {
            open.extend(term.parts());
            let encoded = term.clone().normalized().encode().ok();
            found.extend(encoded.filter(|it| self.places.contains_key(it)));
        }
        found
    }
}

/// Returns the encoded arguments of a key that may be subjects, whether or not the run reads their facts. Numbers are left out: a customer 17 must not take
/// the answer about order 17 along.
pub(super) fn possible_subjects(key: &Term) -> Vec<Vec<u8>> {
    let mut open: Vec<&Term> = key.parts().collect();
    open.extend(open.is_empty().then_some(key));
    let mut found = Vec::new();
    while let Some(term) = open.pop().filter(|_| found.len() < MAX_SEALING) {
        open.extend(term.parts());
        if matches!(term, Term::Atom(_) | Term::String(_) | Term::Compound(..)) {
            found.extend(term.clone().normalized().encode().ok());
        }
    }
    found
}
