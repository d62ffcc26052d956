//! Conversion and checks of the arguments of host calls.

use super::errors::{self, Ball};
pub(super) use crate::frame::renumber_variables;
use synod_term::Term;

pub(super) fn decoded(bytes: &[u8]) -> Result<Term, Ball> {
    Term::decode(bytes).map_err(|error| errors::system(format!("no term from the node: {error}")))
}

pub(super) fn unknown(name: &str) -> Ball {
    errors::existence("host_call", Term::atom(name))
}

/// Returns whether a request contains `...` outside of quotes. The machine writes this where a cyclic term repeats
/// itself, but it is also an atom.
pub(super) fn may_be_cyclic(request: &[u8]) -> bool {
    if !request.windows(3).any(|part| part == b"...") {
        return false;
    }
    let mut at = 0;
    while at < request.len() {
        match request[at] {
            quote @ (b'\'' | b'"') => {
                at += 1;
                while at < request.len() && request[at] != quote {
                    at += if request[at] == b'\\' { 2 } else { 1 };
                }
            }
            b'.' if request[at..].starts_with(b"...") => return true,
            _ => {}
        }
        at += 1;
    }
    false
}

pub(super) fn unreadable(error: &synod_term::text::SyntaxError) -> Ball {
    use synod_term::text::Fault;
    match error.what {
        Fault::TooLong | Fault::IntegerTooLong => errors::resource("term_size"),
        Fault::TooDeep => errors::resource("term_depth"),
        _ => errors::system(format!("a request cannot be read: {error}")),
    }
}

/// Returns the text of an atom or a string.
pub(super) fn chars(term: &Term) -> String {
    match term {
        Term::Atom(text) | Term::String(text) => text.to_string(),
        _ => String::new(),
    }
}

/// Returns a number that came from the host, or that the library has checked.
pub(super) fn number(term: &Term) -> Result<u64, Ball> {
    match term {
        Term::Integer(n) => u64::try_from(*n).ok(),
        Term::Big(n) => u64::try_from(n).ok(),
        _ => None,
    }
    .ok_or_else(|| errors::domain("not_less_than_zero", term.clone()))
}

pub(super) fn signed(term: &Term) -> Result<i64, Ball> {
    match term {
        Term::Integer(n) => Ok(*n),
        _ => Err(errors::domain("small_integer", term.clone())),
    }
}

pub(super) fn index(term: &Term) -> Result<usize, Ball> {
    number(term).map(|n| usize::try_from(n).unwrap_or(usize::MAX))
}

pub(super) fn arity_of(term: &Term) -> Result<u32, Ball> {
    number(term).map(|n| u32::try_from(n).unwrap_or(u32::MAX))
}

pub(super) fn is_true(term: &Term) -> bool {
    matches!(term, Term::Atom(name) if &**name == "true")
}

/// Encodes a term, or returns an error that names the limit if it has more than `max` bytes.
pub(super) fn encoded_within(term: &Term, max: usize, limit: &str) -> Result<Vec<u8>, Ball> {
    let bytes = term.encode().map_err(errors::unencodable)?;
    if bytes.len() > max { Err(errors::resource(limit)) } else { Ok(bytes) }
}

/// Returns the predicates of a list of `Name/Arity`.
pub(super) fn indicators(names: &Term) -> Vec<(String, u32)> {
    let Term::List(names) = names else { return Vec::new() };
    let pair = |term: &Term| match term {
        Term::Compound(_, args) => match args.as_slice() {
            [name, arity] => Some((chars(name), arity_of(arity).ok()?)),
            _ => None,
        },
        _ => None,
    };
    names.iter().filter_map(pair).collect()
}
