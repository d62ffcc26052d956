//! Sentences for the errors that Synod's declarations throw, for any machine.

use crate::lint::places::Culprit;
use crate::terms::arguments::{arguments, chars};
use synod_term::Term;

/// Returns the message for the error of a declaration, and the part that is wrong. `None` for any other term.
pub(crate) fn explained(ball: &Term) -> Option<(String, Culprit)> {
    let (("error", _), [formal, context]) = (ball.predicate()?, arguments(ball)) else {
        return None;
    };
    let (("domain_error" | "type_error", _), [Term::Atom(kind), part]) =
        (formal.predicate()?, arguments(formal))
    else {
        return None;
    };
    let shown = format!("{part:#}");
    let (what, hint) = match (&**kind, context, arguments(context).first().map(chars).as_deref()) {
        ("column" | "annotation" | "predicate" | "webhook", Term::Atom(hint), _) => {
            (&**kind, hint.to_string())
        }
        ("declaration", Term::Atom(hint), _) => ("declaration of", hint.to_string()),
        ("typed_argument", Term::Atom(hint), _) => ("argument", hint.to_string()),
        ("typed_export" | "route_name", Term::Atom(hint), _) => ("export", hint.to_string()),
        ("agent_option", ..) => ("option", "`synod help language` lists those of agent/1".into()),
        ("export_option", ..) => (
            "option",
            "`synod help language` lists those of exported/2, such as to(users) and writes".into(),
        ),
        ("predicate_indicator", _, Some(directive @ ("exported" | "replicated"))) => {
            let name = if matches!(part, Term::Atom(_)) { &shown } else { "name" };
            let mode = if directive == "exported" { "+" } else { "" };
            (
                "declaration of",
                format!(
                    "give the arity, as in {name}/0, or the arguments, as in {name}({mode}id:integer)"
                ),
            )
        }
        _ => return None,
    };
    Some((format!("the {what} {shown:.80} is not valid: {hint}"), Culprit::Term(shown)))
}
