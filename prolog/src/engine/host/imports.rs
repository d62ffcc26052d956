//! Which predicates an import from another agent brings, on any engine.

use super::{Reply, asking};
use crate::engine::link::Link;
use crate::frame::Ask;
use crate::terms::arguments::{arguments, items};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// The highest arity of an imported predicate.
const MAX_ARITY: i64 = 255;
/// What an import of all exports leaves out: the stand-in of `exported([])`, and the callee's handlers.
const NEVER_IMPORTED: [(&str, i64); 2] = [("true", 0), ("on", 1)];

/// Replies `stub(Name, Arity, NameAtAgent)` for each item of an import list, or else for each export of the agent.
pub(super) fn remote_imports(
    link: &mut Link,
    agent: &Term,
    list: Option<&Term>,
) -> Result<Reply, Ball> {
    let agent = name_in(agent)?.to_owned();
    let exports;
    let wanted = match list {
        Some(Term::List(wanted)) => wanted,
        Some(other) => return Err(wrong("list", other)),
        None => {
            exports = asking::ask(link, Ask::Imports { agent })?;
            items(&exports)
        }
    };
    let mut stubs = Vec::new();
    for item in wanted {
        let (indicator, alias) = match (item.functor(), arguments(item)) {
            // Scryer has no operator `as`, and reads `is` in its place.
            (Some(("as" | "is", _)), [indicator, alias]) => (indicator, Some(name_in(alias)?)),
            _ => (item, None),
        };
        let (name, arity) = predicate_in(indicator)?;
        let stub = Term::structure(
            "stub",
            [Term::atom(alias.unwrap_or(name)), Term::Integer(arity), Term::atom(name)],
        );
        if !stubs.contains(&stub) && (list.is_some() || !NEVER_IMPORTED.contains(&(name, arity))) {
            stubs.push(stub);
        }
    }
    Ok(Reply::Term(Term::list(stubs)))
}

/// Reads `Name/Arity` or `Name//Arity`.
fn predicate_in(indicator: &Term) -> Result<(&str, i64), Ball> {
    let (name, arity, extra) = match (indicator.functor(), arguments(indicator)) {
        (Some(("/", _)), [name, arity]) => (name, arity, 0),
        (Some(("//", _)), [name, arity]) => (name, arity, 2),
        (Some((":", _)), [_, plain]) => return predicate_in(plain),
        _ => return Err(wrong("predicate_indicator", indicator)),
    };
    match *arity {
        Term::Integer(n) if (0..=MAX_ARITY - extra).contains(&n) => Ok((name_in(name)?, n + extra)),
        Term::Integer(_) => Err(errors::domain("arity", arity.clone())),
        _ => Err(wrong("integer", arity)),
    }
}

fn name_in(term: &Term) -> Result<&str, Ball> {
    if let Term::Atom(name) = term { Ok(name) } else { Err(wrong("atom", term)) }
}

fn wrong(kind: &str, culprit: &Term) -> Ball {
    errors::error(match culprit {
        Term::Var(_) => Term::atom("instantiation_error"),
        _ => Term::structure("type_error", [Term::atom(kind), culprit.clone()]),
    })
}
