//! The error terms that programs are thrown.

use synod_space::{Reading, Space};
use synod_term::Term;

/// Returns `error(Formal, synod)`.
pub fn error_term(formal: Term) -> Term {
    Term::structure("error", [formal, Term::atom("synod")])
}

/// Returns an existence error (ISO 7.12.2).
pub fn existence_error(kind: &str, culprit: Term) -> Term {
    error_term(Term::structure("existence_error", [Term::atom(kind), culprit]))
}

/// Returns `error(permission_error(call, Kind, Agent), synod(Why))`.
pub fn refused_call(kind: &str, agent: &str, why: &str) -> Term {
    let formal = Term::structure("permission_error", ["call", kind, agent].map(Term::atom));
    Term::structure("error", [formal, Term::structure("synod", [Term::string(why)])])
}

/// Returns `resource_error(Resource)` as an error term.
pub fn limit_error(resource: &str) -> Term {
    error_term(Term::structure("resource_error", [Term::atom(resource)]))
}

/// Returns `system_error(Why)` as an error term.
pub fn system_error(why: String) -> Term {
    error_term(Term::structure("system_error", [Term::string(why)]))
}

/// Returns `error(resource_error(space), synod(Why))`, encoded.
pub fn resource_error(why: &str) -> Vec<u8> {
    resource_error_term(why).encode().unwrap_or_default()
}

/// Returns `error(resource_error(space), synod(Why))`.
pub fn resource_error_term(why: &str) -> Term {
    let formal = Term::structure("resource_error", [Term::atom("space")]);
    let context = Term::structure("synod", [Term::string(why)]);
    Term::structure("error", [formal, context])
}

/// Returns the error for a space whose newest state cannot be read here.
pub fn not_newest(space: &Space) -> Term {
    if let Err(why) = space.check_reads(Reading::Newest) {
        return resource_error_term(&why.to_string());
    }
    let formal = Term::structure("resource_error", [Term::atom("quorum")]);
    let why = "no quorum of the space's voters can be reached: `synod space members` shows who is missing";
    Term::structure("error", [formal, Term::structure("synod", [Term::string(why)])])
}

/// Whether an encoded ball is `error(resource_error(Resource), synod(_))`.
pub fn is_of_space(ball: &[u8], resource: &str) -> bool {
    let Ok(Term::Compound(name, args)) = &Term::decode(ball) else { return false };
    let [formal, context] = &args[..] else { return false };
    &**name == "error"
        && *formal == Term::structure("resource_error", [Term::atom(resource)])
        && context.predicate() == Some(("synod", 1))
}

/// Returns the error for a goal that is not solved outside, and has no answer from before.
pub fn no_outside(key: &[u8]) -> Term {
    existence_error("answer", Term::decode(key).unwrap_or(Term::EMPTY))
}

/// Whether a letter's handler threw [`no_outside`]. The log has only the text of the ball.
pub fn is_no_outside(reason: &str) -> bool {
    reason.contains("existence_error(answer,")
}

/// The same for any `error(_, _)`.
pub fn is_error(reason: &str) -> bool {
    reason.contains("error(")
}
