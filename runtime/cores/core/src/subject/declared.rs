//! The facts by which a space knows its subjects.

use crate::change::Effect;
use crate::kb::{Indicator, Kb};
use std::collections::BTreeMap;
use synod_term::Term;
use synod_term::spelling::SEALED;

/// The functor of `$subject(Name, Arity, Arguments)`: these arguments of a predicate, or of an event, name subjects.
pub const DECLARED: &str = "$subject";
/// The functor of `$forgotten(Number)`: the key with this number is destroyed.
pub const FORGOTTEN: &str = "$forgotten";
/// The functor of `$keys(Fingerprint)`: the keys that the space uses.
pub const KEYS: &str = "$keys";

/// The terms whose arguments name subjects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Declared(BTreeMap<Indicator, Vec<u32>>);

impl FromIterator<(Indicator, Vec<u32>)> for Declared {
    fn from_iter<T: IntoIterator<Item = (Indicator, Vec<u32>)>>(all: T) -> Self {
        Self(all.into_iter().collect())
    }
}

impl Declared {
    /// Reads the declarations of a knowledge base.
    pub fn of(kb: &Kb) -> Self {
        let mut all = Self::default();
        let facts = kb.predicate(&Indicator::new(DECLARED, 3));
        for (_, fact) in facts.into_iter().flat_map(|facts| facts.facts_after(None)) {
            all.add(&fact.bytes);
        }
        all
    }

    /// Follows an effect. Returns whether it is a new declaration.
    pub fn follow(&mut self, effect: &Effect) -> bool {
        match effect {
            Effect::Asserted { predicate, fact, .. } if &*predicate.name == DECLARED => {
                self.add(fact)
            }
            _ => false,
        }
    }

    /// Returns the fact that declares which arguments of a term name subjects.
    pub fn fact(of: &Indicator, arguments: &[u32]) -> Term {
        let number = |n: u32| Term::Integer(n.into());
        let arguments = Term::list(arguments.iter().copied().map(number).collect());
        Term::structure(DECLARED, [Term::atom(&*of.name), number(of.arity), arguments])
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the arguments of a term that name subjects, counted from 1.
    pub fn arguments(&self, of: &Indicator) -> Option<&[u32]> {
        self.0.get(of).map(Vec::as_slice)
    }

    /// Whether an encoded term names a subject, and nothing in it is sealed.
    pub fn is_unsealed_in(&self, term: &[u8]) -> bool {
        let plain = (!is_sealed(term)).then(|| Term::decode_spelled(term));
        let Some(Ok(term)) = plain else { return false };
        let mut has_subject = false;
        self.each_subject(&term, |_| has_subject = true);
        has_subject
    }

    /// Passes each subject that a term or a part of it names to a function.
    pub fn each_subject(&self, term: &Term, mut with: impl FnMut(&Term)) {
        let mut pending = vec![term];
        while let Some(term) = pending.pop() {
            pending.extend(term.parts());
            let Term::Compound(name, args) = term else { continue };
            let named = self.arguments(&Indicator::new(name, args.len() as u32));
            let named = named.unwrap_or_default().iter().filter_map(|n| args.get(*n as usize - 1));
            named.filter(|arg| arg.is_data()).for_each(&mut with);
        }
    }

    /// All declared terms.
    pub fn all(&self) -> impl Iterator<Item = (&Indicator, &[u32])> {
        self.0.iter().map(|(of, arguments)| (of, arguments.as_slice()))
    }

    /// Adds the arguments of a declaration. They are never taken away, since that would uncover what is written later.
    pub(super) fn add(&mut self, fact: &[u8]) -> bool {
        let Ok(Term::Compound(_, args)) = Term::decode(fact) else { return false };
        let [Term::Atom(name), Term::Integer(arity), Term::List(arguments)] = args.as_slice()
        else {
            return false;
        };
        let Ok(arity) = u32::try_from(*arity) else { return false };
        let number = |term: &Term| match term {
            Term::Integer(n) => u32::try_from(*n).ok().filter(|n| (1..=arity).contains(n)),
            _ => None,
        };
        let known = self.0.entry(Indicator::new(name, arity)).or_default();
        let before = known.len();
        known.extend(arguments.iter().filter_map(number));
        known.sort_unstable();
        known.dedup();
        known.len() > before
    }
}

/// Whether a term may have sealed parts: a cheap test.
pub(crate) fn is_sealed(term: &[u8]) -> bool {
    term.windows(SEALED.len()).any(|part| part == SEALED.as_bytes())
}

/// Returns the number in a fact `$forgotten(Number)` or `$keys(Fingerprint)`.
pub fn number_in(fact: &[u8]) -> Option<u64> {
    let Ok(Term::Compound(_, args)) = Term::decode(fact) else { return None };
    match args.as_slice() {
        [Term::Integer(n)] => u64::try_from(*n).ok(),
        [Term::Big(n)] => u64::try_from(n).ok(),
        _ => None,
    }
}

/// Returns the fact `$forgotten(Number)`, which has a key destroyed.
pub fn forgotten(id: super::KeyId) -> Term {
    Term::structure(FORGOTTEN, [Term::integer(id.0)])
}
