//! JSON as programs for SWI-Prolog write it.

use crate::error::MAX_DEPTH;
use synod_term::{Reserved, Term};

/// Returns a JSON term with objects for its dicts, and arrays for its lists. That needs spellings: without them `[]` may be
/// a text. What is no JSON stays as it is.
pub fn from_dicts(json: &Term) -> Term {
    convert(json, 2 * MAX_DEPTH + 2)
}

fn convert(json: &Term, levels: usize) -> Term {
    let Some(below) = levels.checked_sub(1) else { return json.clone() };
    let all = |items: &[Term]| Term::List(items.iter().map(|it| convert(it, below)).collect());
    let member = |key: Term, value: &Term| Term::structure("=", [key, convert(value, below)]);
    if let Some(Reserved::Dict(_, pairs)) = json.reserved() {
        let name = |key: &Term| {
            if let Term::Integer(n) = key { Term::atom(n.to_string()) } else { key.clone() }
        };
        let members = pairs.into_iter().map(|(key, value)| member(name(key), value));
        return Term::structure("object", [Term::List(members.collect())]);
    }
    match json {
        // A list of members is a mistake, whose error says what was meant.
        Term::List(items) if items.first().and_then(Term::functor) != Some(("=", 2)) => {
            Term::structure("array", [all(items)])
        }
        Term::Compound(name, args) => match (&**name, &args[..]) {
            ("array" | "object", [Term::List(items)]) => Term::structure(&**name, [all(items)]),
            ("=", [key, value]) => member(key.clone(), value),
            _ => json.clone(),
        },
        _ => json.clone(),
    }
}
