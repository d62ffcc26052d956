//! Exchanging the facts of two predicates.

use super::{BULK_FACTS, Fact, Indicator, Kb, Predicate};
use bytes::Bytes;
use synod_term::shape;

impl Kb {
    /// Gives the facts of two predicates of the same arity to each other. They keep their ids and their order. This takes
    /// time in proportion to their number.
    pub fn exchange(&mut self, one: &Indicator, other: &Indicator) {
        let ends = [one, other].map(|of| self.define(of).ends());
        let ends = (ends[0].0.min(ends[1].0), ends[0].1.max(ends[1].1));
        let (of_one, of_other) = (self.take_all(one), self.take_all(other));
        for (to, facts) in [(one, of_other), (other, of_one)] {
            let renamed = facts.facts_after(None).map(|(order, fact)| {
                let bytes = shape::renamed(&fact.bytes, &to.name).map_or(fact.bytes, Bytes::from);
                (order, Fact { id: fact.id, bytes })
            });
            let mut renamed = renamed.peekable();
            while renamed.peek().is_some() {
                self.insert_all(to, renamed.by_ref().take(BULK_FACTS).collect());
            }
            // No clause order is used again, whichever of the two had it.
            self.set_ends(to, ends);
        }
    }

    /// Removes all facts of a predicate, which keeps its declared keys.
    fn take_all(&mut self, indicator: &Indicator) -> Predicate {
        let is_unindexed = self.is_unindexed;
        let predicate = self.define(indicator);
        let mut empty = Predicate::new(indicator, is_unindexed);
        for &argument in predicate.declared() {
            empty.declare(argument);
        }
        let old = std::mem::replace(predicate, empty);
        if !self.is_undigested {
            for (order, fact) in old.facts_after(None) {
                self.digest.remove(super::fact_hash(old.whole, order, &fact));
            }
        }
        old
    }
}

#[cfg(test)]
mod tests {
    use super::super::{End, Position};
    use super::*;
    use synod_term::Term;
    use synod_term::text::{Dialect, read};

    fn add(kb: &mut Kb, text: &str, end: End, index: u64) {
        let bytes: Bytes = read(text, Dialect::Scryer).unwrap().encode().unwrap().into();
        let indicator = Indicator::of(&bytes).unwrap();
        kb.assert(&indicator, end, Fact { id: Position { index, n: 0 }, bytes });
    }

    fn facts(kb: &Kb, name: &str, arity: u32) -> Vec<String> {
        let predicate = kb.predicate(&Indicator::new(name, arity)).unwrap();
        let text = |(_, fact): (i64, Fact)| Term::decode(&fact.bytes).unwrap().to_string();
        predicate.facts_after(None).map(text).collect()
    }

    #[test]
    fn facts_take_each_others_place_in_their_order() {
        for is_unindexed in [false, true] {
            let mut kb = if is_unindexed { Kb::unindexed() } else { Kb::new() };
            add(&mut kb, "account(alice, f(X, \"text\", X))", End::Last, 1);
            add(&mut kb, "account(bert, [1,2|T])", End::First, 2);
            add(&mut kb, "'new:account'(carl, 3)", End::Last, 3);
            add(&mut kb, "done", End::Last, 4);
            let before = kb.digest();
            let (one, other) = (Indicator::new("account", 2), Indicator::new("new:account", 2));
            kb.declare_key(&one, 2);
            kb.exchange(&one, &other);
            assert_eq!(facts(&kb, "account", 2), ["account(carl,3)"]);
            let moved = facts(&kb, "new:account", 2);
            assert!(moved[0].contains("bert") && moved[1].contains("alice"), "{moved:?}");
            assert_eq!(kb.predicate(&one).unwrap().ends(), kb.predicate(&other).unwrap().ends());
            assert_eq!(kb.predicate(&one).unwrap().declared(), [2]);
            // The digest is that of the facts, however they came there.
            let known = kb.digest();
            kb.defer_digest(true);
            assert_eq!(kb.digest(), known);
            kb.defer_digest(false);
            kb.exchange(&Indicator::new("done", 0), &Indicator::new("undone", 0));
            assert_eq!(facts(&kb, "undone", 0), ["undone"]);
            kb.exchange(&Indicator::new("done", 0), &Indicator::new("undone", 0));
            kb.exchange(&one, &other);
            assert_eq!(kb.digest(), before);
        }
    }
}
