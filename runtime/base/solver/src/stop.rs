//! The two ways in which a goal neither succeeds nor fails.

use synod_term::Term;

/// The solver cannot tell what the engine would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Beyond;

/// Why a built-in predicate has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The engine would throw this ball. In the dialect of Scryer the ball is exact, since `catch/3` shows it to programs.
    /// Checks report only the formal term of an error, so in other dialects the context may be a variable.
    Throw(Box<Term>),
    /// The solver cannot tell what the engine would do.
    Beyond,
}

impl Stop {
    /// Throws `error(Formal, Name/Arity)`.
    pub(crate) fn error(formal: Term, name: &str, arity: u32) -> Self {
        let context = Term::structure("/", [Term::atom(name), Term::integer(arity)]);
        Self::Throw(Box::new(Term::structure("error", [formal, context])))
    }
}

impl From<Beyond> for Stop {
    fn from(_: Beyond) -> Self {
        Self::Beyond
    }
}

impl From<Stop> for Beyond {
    /// The machine throws the ball itself, when it runs the goal again.
    fn from(_: Stop) -> Self {
        Self
    }
}

impl From<Term> for Beyond {
    /// The same for the ball of a host call.
    fn from(_: Term) -> Self {
        Self
    }
}
