//! Spellings: terms that SWI-Prolog tells apart, and that have one normal form.
//!
//! | spelled | normal |
//! |---|---|
//! | `[a,b]` | `"ab"` |
//! | `""`, `'[]'` | `[]` |
//! | `rdiv(1,3)` | the rational |
//! | `-0.0` | `0.0` |

use super::{Rational, Term, string_of};

impl Term {
    /// Drops all spellings.
    pub fn normalize(&mut self) {
        let (mut pending, mut next) = (Vec::new(), Some(self));
        while let Some(term) = next {
            term.normalize_top();
            match term {
                Self::List(parts) | Self::Compound(_, parts) => pending.extend(parts),
                Self::Partial(items, tail) => pending.extend(items.iter_mut().chain([&mut **tail])),
                _ => {}
            }
            next = pending.pop();
        }
    }

    /// Drops the spelling of this term, and leaves those of its parts.
    #[inline]
    pub(crate) fn normalize_top(&mut self) {
        match self {
            Self::Atom(name) if &**name == "[]" => *self = Self::EMPTY,
            Self::String(text) if text.is_empty() => *self = Self::EMPTY,
            Self::Float(f) => *f += 0.0,
            Self::List(items) => {
                if let Some(text) = string_of(items) {
                    *self = Self::String(text);
                }
            }
            Self::Compound(name, args) => {
                if let Some(rational) = Rational::of_compound(name, args) {
                    *self = Self::Rational(Box::new(rational));
                }
            }
            _ => {}
        }
    }
}
