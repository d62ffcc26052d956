//! Error terms: `error(Formal, Context)`, as in ISO/IEC 13211-1, 7.12.2.

use synod_core::transaction::WriteError;
use synod_term::{Term, TermError};

/// A term that the program throws.
pub type Ball = Term;

/// `error(Formal, synod)`.
pub fn error(formal: Term) -> Ball {
    Term::structure("error", [formal, Term::atom("synod")])
}

/// `permission_error(Action, Type, Culprit)`.
pub fn permission(action: &str, kind: &str, culprit: Term) -> Ball {
    let args = [Term::atom(action), Term::atom(kind), culprit];
    error(Term::structure("permission_error", args))
}

/// `existence_error(Type, Culprit)`.
pub fn existence(kind: &str, culprit: Term) -> Ball {
    error(Term::structure("existence_error", [Term::atom(kind), culprit]))
}

/// `resource_error(What)`.
pub fn resource(what: &str) -> Ball {
    error(Term::structure("resource_error", [Term::atom(what)]))
}

/// The error of a goal that has more answers than its export's `answers(N)` allows.
pub fn too_many_answers(most: u64) -> Ball {
    let why = format!(
        "there are more than the {most} answers that the export allows: narrow the request, or ask for a page"
    );
    Term::structure("error", [answer_count(), Term::atom(why)])
}

/// Returns the sentence of such an error.
pub fn why_too_many_answers(ball: &Ball) -> Option<&str> {
    let Term::Compound(name, parts) = ball else { return None };
    match (&**name, &parts[..]) {
        ("error", [formal, Term::Atom(why)]) if *formal == answer_count() => Some(why),
        _ => None,
    }
}

fn answer_count() -> Term {
    Term::structure("resource_error", [Term::atom("answer_count")])
}

/// Returns an error without the value that has caused it, if it is one of those that the system throws.
pub fn without_culprit(ball: &Term) -> Option<Term> {
    let Term::Compound(name, parts) = ball else { return None };
    let ("error", [Term::Compound(class, details), context]) = (&**name, &parts[..]) else {
        return None;
    };
    let kept = match (&**class, &details[..]) {
        ("existence_error", [kind, _]) if *kind == Term::atom("procedure") => return None,
        ("permission_error", [_, kind, _]) if *kind == Term::atom("secret_input") => return None,
        ("type_error" | "domain_error" | "existence_error", [kind, _]) => vec![kind.clone()],
        ("permission_error", [action, kind, _]) => vec![action.clone(), kind.clone()],
        ("syntax_error" | "uninstantiation_error", [_]) => Vec::new(),
        _ => return None,
    };
    let secret = || Term::atom("secret");
    let kept = kept.into_iter().map(|it| if matches!(it, Term::Atom(_)) { it } else { secret() });
    let formal = Term::Compound(class.clone(), kept.chain([secret()]).collect());
    let context = if context.functor() == Some(("/", 2)) { context.clone() } else { secret() };
    Some(Term::structure("error", [formal, context]))
}

/// The error of a predicate that would put a secret input into the log. It has no value of the call.
pub fn stored_secret(by: &str) -> Ball {
    let formal = Term::structure("permission_error", ["store", "secret_input", by].map(Term::atom));
    let hint = "the log would keep it for all readers: use a secret input within its call or in an activity, or give the value to the node and write secret(Name)";
    Term::structure("error", [formal, Term::atom(hint)])
}

/// Returns whether the error of a call says that the agent has no such predicate for its caller. It may have had one.
pub fn is_of_missing_export(ball: &Ball, goal: &[u8]) -> bool {
    let Some((name, arity)) = synod_term::shape::predicate(goal) else { return false };
    let called = Term::structure("/", [Term::atom(name), Term::integer(arity as u64)]);
    let errors = [existence("procedure", called.clone()), permission("call", "remote", called)];
    errors.iter().any(|it| it.parts().next() == ball.parts().next())
}

/// Returns whether the error of a call is the node's, which has not found or reached the agent or got no answer in time.
pub fn is_of_lost_call(ball: &Ball) -> bool {
    let Term::Compound(_, args) = ball else { return false };
    let [Term::Compound(name, what), Term::Atom(by)] = args.as_slice() else { return false };
    let what = if let Some(Term::Atom(what)) = what.first() { &**what } else { "" };
    &**by == "synod"
        && matches!(
            (&**name, what),
            ("existence_error", "agent") | ("resource_error", "call_time") | ("system_error", _)
        )
}

/// Returns whether an error is about one of the limits that [`resource`] is called with in an engine.
pub fn is_limit(ball: &Ball) -> bool {
    const LIMITS: [&str; 6] = [
        "transaction_size",
        "effects",
        "term_size",
        "term_depth",
        "published_term_bytes",
        "sent_term_bytes",
    ];
    let Term::Compound(_, args) = ball else { return false };
    let [Term::Compound(name, what), _] = args.as_slice() else { return false };
    let [Term::Atom(what)] = what.as_slice() else { return false };
    &**name == "resource_error" && LIMITS.contains(&&**what)
}

/// `representation_error(What)`.
pub fn representation(what: &str) -> Ball {
    error(Term::structure("representation_error", [Term::atom(what)]))
}

/// `domain_error(Domain, Culprit)`.
pub fn domain(domain: &str, culprit: Term) -> Ball {
    error(Term::structure("domain_error", [Term::atom(domain), culprit]))
}

/// `system_error(Text)`, for a fault of the engine or the node.
pub fn system(text: impl Into<Box<str>>) -> Ball {
    error(Term::structure("system_error", [Term::string(text)]))
}

/// Returns the error for a term that cannot be encoded.
pub fn unencodable(error: TermError) -> Ball {
    match error {
        TermError::TooDeep => resource("term_depth"),
        TermError::TooLong | TermError::IntegerTooLong | TermError::TooManyArguments => {
            resource("term_size")
        }
        TermError::NotFinite
        | TermError::ZeroDenominator
        | TermError::NoArguments
        | TermError::NotNormal(_) => representation("term"),
    }
}

/// Returns the error for a write that the view refuses.
pub fn unwritable(error: WriteError) -> Ball {
    match error {
        WriteError::TooLarge => resource("transaction_size"),
        WriteError::NotCallable => representation("fact"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_passes_a_limit_is_told_from_what_is_wrong() {
        assert!(is_limit(&unwritable(WriteError::TooLarge)));
        assert!(is_limit(&unencodable(TermError::TooDeep)));
        assert!(is_limit(&resource("effects")));
        assert!(!is_limit(&unwritable(WriteError::NotCallable)));
        assert!(!is_limit(&resource("quorum")));
        assert!(!is_limit(&system("transaction_size")));
    }
}
