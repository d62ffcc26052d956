//! Terms of which parts stay encoded, so that a machine can take them without a detour.

use super::arguments::renumber_variables;
use synod_term::Term;

/// A term around encoded parts, each of which has variables of its own.
pub enum Value<'a> {
    /// A term without variables.
    Ground(Term),
    /// A term in its canonical bytes.
    Encoded(&'a [u8]),
    /// A name and its arguments.
    Compound(&'static str, Vec<Self>),
}

impl From<Term> for Value<'_> {
    fn from(term: Term) -> Self {
        Self::Ground(term)
    }
}

impl Value<'_> {
    /// Returns the whole term with its spellings; none if a part is no term.
    pub fn decode(self) -> Option<Term> {
        self.decode_from(&mut 0)
    }

    fn decode_from(self, next_variable: &mut u32) -> Option<Term> {
        match self {
            Self::Ground(term) => Some(term),
            Self::Encoded(bytes) => {
                let (term, first) = (Term::decode_spelled(bytes).ok()?, *next_variable);
                // A term has fewer variables than bytes.
                *next_variable += bytes.len() as u32;
                Some(if first == 0 { term } else { renumber_variables(term, first) })
            }
            Self::Compound(name, parts) => {
                let parts = parts.into_iter().map(|part| part.decode_from(next_variable));
                Term::compound(name, parts.collect::<Option<_>>()?).ok()
            }
        }
    }
}
