//! The arguments of options. Errors are the formal terms of ISO errors.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::borrow::Cow;
use synod_term::Term;

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub(crate) fn domain_error(domain: &str, culprit: &Term) -> Term {
    Term::structure("domain_error", [Term::atom(domain), culprit.clone()])
}

fn type_error(kind: &str, culprit: &Term) -> Term {
    Term::structure("type_error", [Term::atom(kind), culprit.clone()])
}

/// Returns the name and the arguments of a compound or an atom.
pub(crate) fn parts(term: &Term) -> (&str, &[Term]) {
    match term {
        Term::Compound(name, args) => (name, args),
        Term::Atom(name) => (name, &[]),
        _ => ("", &[]),
    }
}

/// Returns the text of a string, an atom or a number.
pub(crate) fn text(term: &Term) -> Result<String, Term> {
    match term {
        Term::Integer(_) | Term::Big(_) | Term::Float(_) => Ok(term.to_string()),
        _ => term.as_text().map(Cow::into_owned).ok_or_else(|| type_error("text", term)),
    }
}

pub(crate) fn items(list: &Term) -> Result<Cow<'_, [Term]>, Term> {
    match list {
        Term::List(items) => Ok(items.into()),
        Term::String(text) => Ok(text.chars().map(|c| Term::atom(c.to_string())).collect()),
        _ => Err(type_error("list", list)),
    }
}

/// Returns a text as UTF-8, or the bytes of `bytes(List)`.
pub(crate) fn content(term: &Term) -> Result<Vec<u8>, Term> {
    let ("bytes", [list]) = parts(term) else { return text(term).map(String::into_bytes) };
    let byte = |item: &Term| match item {
        Term::Integer(n @ 0..=255) => Ok(*n as u8),
        _ => Err(type_error("byte", item)),
    };
    items(list)?.iter().map(byte).collect()
}

fn escaped(term: &Term) -> Result<String, Term> {
    Ok(utf8_percent_encode(&text(term)?, RESERVED).to_string())
}

/// Returns a list of `Name=Value` or `Name-Value` as a query.
pub(crate) fn query(pairs: &Term) -> Result<String, Term> {
    let pair = |pair: &Term| match parts(pair) {
        ("=" | "-", [name, value]) => Ok(format!("{}={}", escaped(name)?, escaped(value)?)),
        _ => Err(type_error("pair", pair)),
    };
    Ok(items(pairs)?.iter().map(pair).collect::<Result<Vec<_>, _>>()?.join("&"))
}

/// Returns a text as one segment of a path.
pub(crate) fn segment(term: &Term) -> Result<String, Term> {
    let escaped = escaped(term)?;
    // These name another resource however they are escaped (RFC 3986, 6.2.2).
    match &*escaped {
        "" | "." | ".." => Err(domain_error("path_segment", term)),
        _ => Ok(escaped),
    }
}
