//! Whether a space keeps the [spellings](synod_term::spelling) of what comes from outside.
//!
//! It does once an agent on SWI-Prolog has been claimed in it, from the second level on. Any other space stores and shows
//! normal forms, as the clients of Scryer's programs expect. A claim says so by a declaration, which every level can hold.

use crate::command::{Declaration, Op};
use crate::kb::{Indicator, Kb};
use std::sync::LazyLock;
use synod_term::spelling;

/// The predicate that is declared. It has no facts.
pub static MARK: LazyLock<Indicator> = LazyLock::new(|| Indicator::new("$spellings", 0));

/// What the claim of an agent on SWI-Prolog declares beside its predicates.
pub fn declaration() -> Declaration {
    Declaration { predicate: MARK.clone(), keys: Vec::new() }
}

/// Whether there was such a claim.
pub fn are_wanted(kb: &Kb) -> bool {
    kb.predicate(&MARK).is_some()
}

/// Drops the spellings of writes.
pub fn normalize(ops: &mut [Op]) {
    for op in ops {
        match op {
            Op::Assert { fact: term, .. } | Op::Emit { event: term } | Op::Note { note: term } => {
                spelling::normalize(term)
            }
            Op::Retract { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::kb::{End, Fact, Pattern, Position};

    use crate::samples::spelled;
    use crate::transaction::View;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use synod_term::Term;

    fn calls() -> impl Strategy<Value = Term> {
        let argument = || prop_oneof![4 => spelled(), 1 => Just(Term::Var(2))];
        [argument(), argument()].prop_map(|args| Term::structure("p", args))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn an_index_misses_no_fact_whatever_the_spellings(
            facts in vec(calls(), 100), goals in vec(calls(), 20), has_second_key: bool,
        ) {
            let (of, mut kb, mut view) = (Indicator::new("p", 2), Kb::new(), View::new(0));
            if has_second_key {
                kb.declare_key(&of, 2);
            }
            let stored: Vec<_> = facts.iter().map(|it| it.encode().unwrap()).collect();
            for fact in &stored[..50] {
                kb.assert(&of, End::Last, Fact { id: Position::default(), bytes: fact.clone().into() });
            }
            stored[50..].iter().for_each(|fact| view.assert(&kb, End::Last, fact).unwrap());
            for goal in goals.into_iter().chain(facts.into_iter().step_by(5).map(Term::normalized)) {
                let normal = goal.clone().normalized();
                let keys = |it: &Term| format!("{:?}", kb.plan(&of, &it.encode().unwrap()).reads);
                prop_assert_eq!(keys(&goal), keys(&normal));
                let mut cursor = view.open(&mut kb, &goal.encode().unwrap()).unwrap();
                let found = view.next(&kb, &mut cursor, 1000, usize::MAX).facts;
                let (pattern, exact) = (Pattern::new(goal), Pattern::exact(normal));
                let found = found.iter().map(|it| &*it.fact).filter(|it| pattern.matches(it));
                prop_assert!(found.eq(stored.iter().map(Vec::as_slice).filter(|it| exact.matches(it))));
            }
        }

    }
}
