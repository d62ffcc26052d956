//! Ties between subjects and answers of `once_outside/2`. An answer is stored while its run goes on, so the run may name
//! a subject when it is too late to seal the answer by that subject's key. Such an answer has a key of its own, and the fact
//! `$tied(Answer, Subject)` has that key destroyed together with the subject's.

use super::ring::{KeyId, KeyRing};
use synod_term::Term;

/// The functor of `$tied(Answer, Subject)`. Both are numbers that only the keys of the space connect with terms.
pub const TIED: &str = "$tied";

/// A fact of [`TIED`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tie {
    /// A digest of the answer's agent and key.
    pub answer: KeyId,
    /// The [first key](KeyRing::first_id_of) of the subject.
    pub subject: KeyId,
}

impl Tie {
    /// Returns the fact.
    pub fn fact(self) -> Term {
        Term::structure(TIED, [Term::integer(self.answer.0), Term::integer(self.subject.0)])
    }

    /// Reads an encoded fact.
    pub fn decode(fact: &[u8]) -> Option<Self> {
        let fact = Term::decode(fact).ok().filter(|it| it.functor() == Some((TIED, 2)))?;
        let mut ids = fact.parts().map(|it| match it {
            Term::Integer(n) => u64::try_from(*n).ok().map(KeyId),
            Term::Big(n) => u64::try_from(n).ok().map(KeyId),
            _ => None,
        });
        Some(Self { answer: ids.next()??, subject: ids.next()?? })
    }
}

impl KeyRing {
    /// Returns the number of the first key that a subject has had. Forgetting does not change it.
    pub fn first_id_of(&self, subject: &[u8]) -> KeyId {
        self.only([]).id_of(subject)
    }

    /// Returns the own key of the answer with this number in its ties. No tie can name another kind of key, whoever writes it.
    pub fn id_of_answer(&self, answer: KeyId) -> KeyId {
        let subject = Term::structure(TIED, [Term::integer(answer.0)]);
        self.id_of(&subject.encode().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::term;
    use super::*;

    #[test]
    fn a_tie_outlasts_its_keys_and_names_only_that_of_an_answer() {
        let mut keys = KeyRing::new([1; 32]);
        let erika = keys.id_of(&term("erika"));
        let tie = Tie { answer: KeyId(u64::MAX), subject: keys.first_id_of(&term("erika")) };
        assert_eq!(Tie::decode(&tie.fact().encode().unwrap()), Some(tie));
        assert_ne!(keys.id_of_answer(erika), erika);
        let own = keys.id_of_answer(tie.answer);
        assert!(keys.destroy(erika) && keys.destroy(own));
        assert_eq!(keys.first_id_of(&term("erika")), tie.subject);
        assert_ne!(keys.id_of_answer(tie.answer), own);
    }
}
