//! Conversion and checks of the arguments of host calls.

use super::errors::{self, Ball};
use bytes::Bytes;
use synod_core::kb::Indicator;
use synod_term::Term;

/// Decodes a term that the node has sent.
pub fn decoded(bytes: &[u8]) -> Result<Term, Ball> {
    Term::decode_spelled(bytes)
        .map_err(|error| errors::system(format!("no term from the node: {error}")))
}

/// Returns the error for a host call that does not exist.
pub fn unknown(name: &str) -> Ball {
    errors::existence("host_call", Term::atom(name))
}

/// Returns the text of an atom, a string or a list of characters.
pub fn chars(term: &Term) -> String {
    term.as_text().unwrap_or_default().into_owned()
}

/// Returns the bytes that a string of the characters 0 to 255 stands for.
pub fn bytes_of(string: &Term) -> Option<Vec<u8>> {
    let text = string.as_text().filter(|_| !matches!(string, Term::Atom(_)))?;
    if text.is_ascii() {
        return Some(text.into_owned().into_bytes());
    }
    let mut bytes = Vec::with_capacity(text.len());
    for char in text.chars() {
        bytes.push(u8::try_from(char).ok()?);
    }
    Some(bytes)
}

/// Returns a number that came from the host, or that the library has checked.
pub fn number(term: &Term) -> Result<u64, Ball> {
    match term {
        Term::Integer(n) => u64::try_from(*n).ok(),
        Term::Big(n) => u64::try_from(n).ok(),
        _ => None,
    }
    .ok_or_else(|| errors::domain("not_less_than_zero", term.clone()))
}

/// Returns an integer that fits 64 bits.
pub fn signed(term: &Term) -> Result<i64, Ball> {
    match term {
        Term::Integer(n) => Ok(*n),
        _ => Err(errors::domain("small_integer", term.clone())),
    }
}

/// Returns a number as an index.
pub fn index(term: &Term) -> Result<usize, Ball> {
    number(term).map(|n| usize::try_from(n).unwrap_or(usize::MAX))
}

/// Returns a number as an arity.
pub fn arity_of(term: &Term) -> Result<u32, Ball> {
    number(term).map(|n| u32::try_from(n).unwrap_or(u32::MAX))
}

/// Whether a term is the atom `true`.
pub fn is_true(term: &Term) -> bool {
    matches!(term, Term::Atom(name) if &**name == "true")
}

/// Encodes a term, or returns an error that names the limit if it has more than `max` bytes.
pub fn encoded_within(term: &Term, max: usize, limit: &str) -> Result<Vec<u8>, Ball> {
    let bytes = term.encode().map_err(errors::unencodable)?;
    if bytes.len() > max { Err(errors::resource(limit)) } else { Ok(bytes) }
}

/// Returns the predicates of a list of `Name/Arity`.
pub fn indicators(names: &Term) -> Vec<(String, u32)> {
    let pair = |term: &Term| match arguments(term) {
        [name, arity] => Some((chars(name), arity_of(arity).ok()?)),
        _ => None,
    };
    items(names).iter().filter_map(pair).collect()
}

/// Adds `first` to the numbers of a term's variables.
pub fn renumber_variables(mut term: Term, first: u32) -> Term {
    let mut pending = vec![&mut term];
    while let Some(term) = pending.pop() {
        match term {
            Term::Var(n) => *n = n.wrapping_add(first),
            Term::List(items) | Term::Compound(_, items) => pending.extend(items),
            Term::Partial(items, tail) => {
                pending.extend(items);
                pending.push(tail);
            }
            _ => {}
        }
    }
    term
}

/// Encodes a fact.
pub fn encoded(fact: &Term) -> Result<Bytes, Ball> {
    fact.encode().map(Bytes::from).map_err(errors::unencodable)
}

/// Returns the arguments of a compound; none for other terms.
pub fn arguments(term: &Term) -> &[Term] {
    if let Term::Compound(_, arguments) = term { arguments } else { &[] }
}

/// Returns the items of a list that is no string; none for other terms.
pub fn items(term: &Term) -> &[Term] {
    if let Term::List(items) = term { items } else { &[] }
}

/// Returns the name and the arguments of a request.
pub fn parts(request: Term) -> Result<(Box<str>, Vec<Term>), Ball> {
    match request {
        Term::Compound(name, arguments) => Ok((name, arguments)),
        Term::Atom(name) => Ok((name, Vec::new())),
        other => Err(errors::system(format!("not a request: {other}"))),
    }
}

/// Takes an argument without a copy.
pub fn take(argument: &mut Term) -> Term {
    std::mem::replace(argument, Term::EMPTY)
}

/// Returns `Name/Arity`.
pub fn indicator((name, arity): (impl Into<Box<str>>, u32)) -> Term {
    Term::structure("/", [Term::atom(name), Term::integer(arity)])
}

/// Returns the predicate of a name and an arity.
pub fn predicate(name: &Term, arity: &Term) -> Result<Indicator, Ball> {
    Ok(Indicator::new(&chars(name), arity_of(arity)?))
}

/// Returns the declared keys in a list of `N` and `ordered(N)`.
pub fn keys_of(list: &Term) -> Result<Vec<u32>, Ball> {
    let key = |key| match arguments(key) {
        [ordered] => Ok(synod_core::kb::ORDERED + arity_of(ordered)?),
        _ => arity_of(key),
    };
    items(list).iter().map(key).collect()
}
