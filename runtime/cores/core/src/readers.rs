//! Who has read which facts, and whom a change therefore concerns.
//!
//! The keys are those by which transactions are validated. So whoever would be in conflict with a change is concerned, and
//! a change of what nobody has read costs one look-up.

use crate::apply::{Change, Effect};
use crate::kb::key::{self, Key, KeyHash, Keyer};
use crate::kb::sorting::Sorter;
use crate::kb::{Indicator, Range, Sorting};
use crate::transaction::Reading;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use synod_term::shape;

/// What each of some readers has read.
#[derive(Clone, Debug)]
pub struct Readers<T> {
    predicates: BTreeMap<Indicator, PredicateReaders<T>>,
    readings: BTreeMap<T, Vec<Reading>>,
}

/// The readers of a predicate.
#[derive(Clone, Debug)]
struct PredicateReaders<T> {
    /// Those that have read all facts.
    whole: BTreeSet<T>,
    whole_key: Key,
    by_key: HashMap<u64, BTreeSet<T>, KeyHash>,
    /// The arguments by which facts were looked up, counted from 1.
    arguments: Vec<(usize, Keyer)>,
    /// The ranges of each index, by the key of the first argument if they are within one.
    ranges: BTreeMap<Sorting, (Sorter, RangeReaders<T>)>,
}

type RangeReaders<T> = BTreeMap<Vec<u8>, Vec<(Range, T)>>;

fn group_of(sorting: Sorting, key: &[u8]) -> &[u8] {
    key.get(..size_of::<Key>())
        .filter(|_| matches!(sorting, Sorting::Grouped(_)))
        .unwrap_or_default()
}

impl<T> Default for Readers<T> {
    fn default() -> Self {
        Self { predicates: BTreeMap::new(), readings: BTreeMap::new() }
    }
}

impl<T: Clone + Ord> Readers<T> {
    /// Notes what a reader has read, in the place of what it had read before.
    pub fn set(&mut self, reader: T, readings: Vec<Reading>) {
        self.remove(&reader);
        for Reading { predicate, keys, ranges } in &readings {
            let new = || PredicateReaders::new(predicate);
            let readers = self.predicates.entry(predicate.clone()).or_insert_with(new);
            for range @ Range { sorting, low, .. } in ranges {
                let new = || (Sorter::new(predicate, *sorting), BTreeMap::new());
                let (_, groups) = readers.ranges.entry(*sorting).or_insert_with(new);
                let group = groups.entry(group_of(*sorting, low).to_vec()).or_default();
                group.push((range.clone(), reader.clone()));
            }
            if keys.is_empty() && ranges.is_empty() {
                readers.whole.insert(reader.clone());
            }
            for key in keys {
                match Key(*key).is_declared() {
                    true => readers.note_argument(predicate, *key),
                    false => drop(readers.by_key.entry(*key).or_default().insert(reader.clone())),
                }
            }
        }
        self.readings.insert(reader, readings);
    }

    /// Forgets a reader.
    pub fn remove(&mut self, reader: &T) {
        for Reading { predicate, keys, ranges } in self.readings.remove(reader).unwrap_or_default()
        {
            let Some(readers) = self.predicates.get_mut(&predicate) else { continue };
            readers.whole.remove(reader);
            for key in keys {
                let is_empty = readers.by_key.get_mut(&key).is_some_and(|of| {
                    of.remove(reader);
                    of.is_empty()
                });
                if is_empty {
                    readers.by_key.remove(&key);
                }
            }
            for Range { sorting, low, .. } in ranges {
                let Some((_, groups)) = readers.ranges.get_mut(&sorting) else { continue };
                if let Some((key, mut group)) = groups.remove_entry(group_of(sorting, &low)) {
                    group.retain(|(_, of)| of != reader);
                    groups.extend((!group.is_empty()).then_some((key, group)));
                }
            }
            readers.ranges.retain(|_, (_, groups)| !groups.is_empty());
            if readers.whole.is_empty() && readers.ranges.is_empty() && readers.by_key.is_empty() {
                self.predicates.remove(&predicate);
            }
        }
    }

    /// Returns what a reader has read.
    pub fn readings(&self, reader: &T) -> &[Reading] {
        self.readings.get(reader).map_or(&[], Vec::as_slice)
    }

    /// Calls `found` with those that a change concerns, once for each key by which it does. For a range that is the key of
    /// the whole predicate.
    pub fn find(&self, change: &Change, mut found: impl FnMut(&T, Key)) {
        for (_, effect) in &change.effects {
            let (Effect::Asserted { predicate, fact, .. }
            | Effect::Retracted { predicate, fact, .. }) = effect
            else {
                continue;
            };
            let Some(readers) = self.predicates.get(predicate) else { continue };
            readers.whole.iter().for_each(|it| found(it, readers.whole_key));
            for (sorting, (sorter, groups)) in &readers.ranges {
                let Some(key) = sorter.key(fact) else { continue };
                let group = groups.get(group_of(*sorting, &key)).into_iter().flatten();
                group
                    .filter(|it| it.0.contains(&key))
                    .for_each(|it| found(&it.1, readers.whole_key));
            }
            for (argument, keyer) in &readers.arguments {
                let Some(argument) = shape::argument(fact, *argument) else { continue };
                for key in keyer.written(argument).iter() {
                    readers.by_key.get(&key.0).into_iter().flatten().for_each(|it| found(it, key));
                }
            }
        }
    }
}

impl<T> PredicateReaders<T> {
    fn new(predicate: &Indicator) -> Self {
        let arguments = vec![(1, Keyer::new(predicate, 1))];
        Self {
            whole: BTreeSet::new(),
            whole_key: key::whole(predicate),
            by_key: HashMap::default(),
            arguments,
            ranges: BTreeMap::new(),
        }
    }

    /// Notes that facts were looked up by an argument that a program has declared, whose own key this is.
    fn note_argument(&mut self, predicate: &Indicator, declared: u64) {
        let is_it = |keyer: &Keyer| keyer.declared().0 == declared;
        if self.arguments.iter().any(|(_, keyer)| is_it(keyer)) {
            return;
        }
        let keyers = (2..=predicate.arity).map(|n| (n as usize, Keyer::new(predicate, n)));
        self.arguments.extend(keyers.filter(|(_, keyer)| is_it(keyer)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kb::Kb;
    use crate::transaction::View;
    use synod_term::Term;

    fn fact(args: [i64; 2]) -> Vec<u8> {
        Term::structure("p", args.map(Term::Integer)).encode().unwrap()
    }

    fn change(fact: Vec<u8>) -> Change {
        let predicate = Indicator::new("p", 2);
        let effect = Effect::Retracted { predicate, order: 0, fact: fact.into() };
        Change {
            index: 1,
            by: String::new(),
            is_by_agent: false,
            effects: vec![(0, effect)],
            time: 0,
        }
    }

    #[test]
    fn a_change_concerns_those_who_would_be_in_conflict_with_it() {
        let mut kb = Kb::default();
        let predicate = Indicator::new("p", 2);
        kb.define(&predicate);
        kb.declare_key(&predicate, 2);
        let (one, any) = (Term::Integer(1), Term::Var(0));
        let goals = [
            ("first", Term::structure("p", [one.clone(), any.clone()])),
            ("second", Term::structure("p", [any.clone(), one])),
            ("all", Term::structure("p", [any.clone(), Term::Var(1)])),
            ("other", Term::structure("q", [any])),
        ];
        let mut readers = Readers::default();
        for (name, goal) in &goals {
            let mut view = View::new(0);
            view.open(&mut kb, &goal.encode().unwrap()).unwrap();
            readers.set(*name, view.readings());
        }
        let concerned = |readers: &Readers<&'static str>, args| {
            let mut found = BTreeSet::new();
            readers.find(&change(fact(args)), |reader, _| _ = found.insert(*reader));
            found.into_iter().collect::<Vec<_>>()
        };
        assert_eq!(concerned(&readers, [1, 2]), ["all", "first"]);
        assert_eq!(concerned(&readers, [2, 1]), ["all", "second"]);
        assert_eq!(concerned(&readers, [2, 2]), ["all"]);
        assert!(
            readers.readings(&"all")[0].keys.is_empty()
                && !readers.readings(&"first")[0].keys.is_empty()
        );
        // Each reads anew, and may have read something else.
        readers.set("all", Vec::new());
        readers.remove(&"first");
        assert_eq!(concerned(&readers, [1, 1]), ["second"]);
        for (name, _) in &goals {
            readers.remove(name);
        }
        assert!(readers.predicates.is_empty() && readers.readings.is_empty());
    }
}
