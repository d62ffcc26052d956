//! Why a request had no success.

use crate::arguments::parts;
use std::time::Duration;
use synod_term::Term;

/// Why a request had no success, and whether to repeat it.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// The reason, for the program.
    pub why: Term,
    /// Whether another attempt may end differently.
    pub is_transient: bool,
    /// Whether it is a 409 that does not say if it is final. It may mean that an earlier attempt still runs.
    pub is_open_conflict: bool,
    /// How long the server has asked to wait before that.
    pub retry_after: Option<Duration>,
    /// The status of the response, if there was one.
    pub status: Option<u16>,
}

impl Failure {
    /// A failure that another attempt would repeat.
    pub fn permanent(why: Term) -> Self {
        Self { why, is_transient: false, is_open_conflict: false, retry_after: None, status: None }
    }

    /// `not_allowed(Text)`.
    pub fn not_allowed(text: &str) -> Self {
        Self::permanent(Term::structure("not_allowed", [Term::string(text)]))
    }

    /// Returns the error that `http_request/3` throws for it.
    pub fn thrown(self, url: &Term) -> Term {
        let args = match parts(&self.why) {
            ("not_allowed", [text]) => [
                Term::structure(
                    "permission_error",
                    [Term::atom("access"), Term::atom("url"), url.clone()],
                ),
                Term::structure("synod", [text.clone()]),
            ],
            _ => [Term::structure("http_error", [self.why]), Term::atom("synod")],
        };
        Term::structure("error", args)
    }

    pub(crate) fn transient(why: Term) -> Self {
        Self { is_transient: true, ..Self::permanent(why) }
    }

    pub(crate) fn network(text: String) -> Self {
        Self::transient(Term::structure("network", [Term::string(text)]))
    }
}
