//! The calls of a rebuild may only read: the agent has made them before. A write is refused and not discarded, since the
//! answers of later calls would lack it. The rebuild's status notes that, since its program may catch the error.

use super::context::Context;
use super::status::Doubts;
use synod_api::REBUILD_SUFFIX;
use synod_core::term::Term;

/// Why a call is refused.
pub(super) const WHY: &str = "the calls of a rebuild may only read, and only on its node: put this one into \
                              once_outside/2, which gives a rebuild the answer that the agent got";

impl Context {
    /// Returns who solves a goal for the rebuild of the agent `of`. By that name the rebuild means itself.
    pub(super) fn callee_of_rebuild(&self, of: &str, callee: String) -> String {
        if callee == of || callee == format!("{of}@{}", self.node) {
            return format!("{of}{REBUILD_SUFFIX}");
        }
        self.doubt(of, |doubts| doubts.called.insert(callee.clone()));
        callee
    }

    /// Notes that a call by the rebuild of the agent `of` is refused, and returns the error.
    pub(super) fn refuse_rebuild(&self, of: &str, callee: &str) -> Term {
        self.doubt(of, |doubts| doubts.refused.insert(callee.to_owned()));
        let formal = Term::structure("permission_error", ["call", "agent", callee].map(Term::atom));
        Term::structure("error", [formal, Term::structure("synod", [Term::string(WHY)])])
    }

    fn doubt(&self, of: &str, note: impl FnOnce(&mut Doubts) -> bool) {
        if let Some(rebuild) = self.agent(&format!("{of}{REBUILD_SUFFIX}")) {
            note(&mut rebuild.status.doubts());
        }
    }
}
