//! The limits, and why a text or a term is refused.

use std::fmt;
use synod_term::Term;

/// The maximum nesting of objects and arrays.
pub const MAX_DEPTH: usize = 120;
/// The maximum length of a JSON text, in bytes.
pub const MAX_BYTES: usize = synod_term::MAX_TEXT_BYTES;

/// Why a text or a term is not JSON.
#[derive(Clone, Debug, PartialEq)]
pub enum Error {
    /// What is wrong with the text, and where.
    Syntax(String),
    /// Nested beyond [`MAX_DEPTH`].
    TooDeep,
    /// Longer than [`MAX_BYTES`].
    TooLong,
    /// A variable in the place of a value.
    Unbound,
    /// What was expected, and the part of the term that is in its place.
    Type(&'static str, Term),
}

impl Error {
    pub(crate) fn expected(kind: &'static str, found: &Term) -> Self {
        match found {
            Term::Var(_) => Self::Unbound,
            Term::Partial(_, tail) if matches!(**tail, Term::Var(_)) => Self::Unbound,
            _ => Self::Type(kind, found.clone()),
        }
    }

    /// The first argument of the ISO error term.
    pub fn formal(&self) -> Term {
        match self {
            Self::Syntax(why) => {
                Term::structure("syntax_error", [Term::structure("json", [Term::string(&**why)])])
            }
            Self::TooDeep => Term::structure("resource_error", [Term::atom("json_depth")]),
            Self::TooLong => Term::structure("resource_error", [Term::atom("json_size")]),
            Self::Unbound => Term::atom("instantiation_error"),
            Self::Type(kind, found) => {
                Term::structure("type_error", [Term::atom(*kind), found.clone()])
            }
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax(why) => write!(f, "invalid JSON: {why}"),
            Self::TooDeep => write!(f, "JSON is nested more than {MAX_DEPTH} deep"),
            Self::TooLong => write!(f, "JSON is longer than {} MiB", MAX_BYTES >> 20),
            Self::Unbound => f.write_str("a JSON term contains a variable"),
            Self::Type(kind, found) => {
                write!(f, "in a JSON term: expected {kind}, found {:.200}", found.to_string())
            }
        }
    }
}

impl std::error::Error for Error {}
