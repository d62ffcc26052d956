//! The kind of a problem that a loader has reported. Both loaders name the same problems by the same functors.

use crate::frame::ProblemKind;
use synod_term::Term;

/// What a directive has thrown arrives as text of the machine. These are the machines' words for a refusal of the sandbox.
const REFUSALS: [&str; 4] =
    ["permission_error(open,", "No permission to open", "socket_", "Socket error"];

/// `text` is the message that was made of `what`.
pub(crate) fn kind_of(what: &Term, text: &str) -> ProblemKind {
    match what.predicate() {
        Some(("unknown", 2..)) => ProblemKind::UnknownProcedure,
        Some(("missing_export", 1..)) => ProblemKind::NoClauses,
        Some(("undeclared" | "lost", 1..)) => ProblemKind::NotReplicated,
        Some(("no_trigger" | "used_handler", _)) => ProblemKind::NeverCalled,
        Some(("as_in_swi", 1)) => ProblemKind::Note,
        _ if REFUSALS.iter().any(|words| text.contains(words)) => ProblemKind::Forbidden,
        _ => ProblemKind::Other,
    }
}
