//! Predicates that a replica takes from another knowledge base, under their own names or under others.
//!
//! The indexes of a table are sorted by keys, which depend on the predicate's name. So a renamed predicate keeps the keys
//! of its arguments, and the facts of its tables get the new name as they are read.

use super::{Indicator, Kb, Predicate, key};
use bytes::Bytes;
use synod_term::shape;

impl Kb {
    /// Adds a predicate of another knowledge base as `known`, which has the same arity. They share its tables.
    pub fn share(&mut self, known: &Indicator, mut predicate: Predicate) {
        self.is_undigested = true;
        if predicate.indicator != *known {
            predicate.whole = key::whole(known);
            predicate.layers.iter_mut().for_each(|layer| layer.name = Some(known.name.clone()));
            for fact in predicate.loose.values_mut() {
                predicate.loose_bytes -= fact.bytes.len();
                fact.bytes = renamed(std::mem::take(&mut fact.bytes), &known.name);
                predicate.loose_bytes += fact.bytes.len();
            }
        }
        predicate.build_indexes();
        self.predicates.insert(known.clone(), predicate);
    }

    /// Gives a predicate of a replica another name, without copying its tables.
    pub fn rename(&mut self, stored: &Indicator, known: &Indicator) {
        let predicate = self.predicates.remove(stored);
        self.share(known, predicate.unwrap_or_else(|| Predicate::new(stored, false)));
    }

    /// Returns the name from which the keys of a predicate's arguments are computed.
    pub fn keyed_as<'a>(&'a self, known: &'a Indicator) -> &'a Indicator {
        self.predicates.get(known).map_or(known, |it| &it.indicator)
    }
}

pub(super) fn renamed(fact: Bytes, name: &str) -> Bytes {
    shape::renamed(&fact, name).map_or(fact, Bytes::from)
}
