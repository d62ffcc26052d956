//! Stores a large term in *parts*, so that a step writes only those that it has changed.
//!
//! The tokens of the term are cut where their content says so, and not at fixed distances. So an item that a list gains or
//! loses moves no cut but the nearest. A part is named by its hash. The list of these names is cut in the same way, until it is
//! short. A term that would not fit into a transaction like this gets long, compressed parts.

use super::tokens::{bytes_of, term_of, tokens_of};
use data_encoding::BASE64_NOPAD;
use std::collections::BTreeMap;
use synod_core::deflate::{deflate, inflate};
use synod_term::{MAX_TERM_BYTES, Term, TermError};

const DEFLATED: &str = "$deflated";
/// The most bytes of distinct parts that are not compressed.
const MAX_PLAIN_BYTES: usize = 1 << 20;
/// The most bytes of tokens in all.
const MAX_BYTES: usize = 64 << 20;
/// The most names that are not cut further, and the most levels of names.
const MAX_NAMES: usize = 8;
const MAX_LEVELS: i64 = 32;
/// The length of a text that may name a blob. Whoever removes unused blobs has to see these.
const BLOB_NAME_BYTES: usize = 64;

/// The parts of a term by their names. Each is a list of its name and its tokens.
pub type Parts = BTreeMap<i64, Term>;

/// Where tokens are cut.
#[derive(Clone, Copy)]
struct Grain {
    /// A cut follows about one in 2 to the power of this many tokens.
    bits: u32,
    /// A token of so many bytes is a part by itself, and no part grows further from four times as many on.
    bytes: usize,
}

const FINE: Grain = Grain { bits: 6, bytes: 512 };
const COARSE: Grain = Grain { bits: 14, bytes: 64 << 10 };
const OF_NAMES: Grain = Grain { bits: 3, bytes: 64 };

impl Grain {
    fn cut(self, tokens: &[Term]) -> Vec<&[Term]> {
        let (mut all, mut first, mut bytes, mut recent) = (Vec::new(), 0, 0, 0_u64);
        for (n, token) in tokens.iter().enumerate() {
            bytes += bytes_of(token);
            // Only the last eight tokens count.
            recent = (recent << 8).wrapping_add(hash_of(token));
            let is_natural =
                n > first && recent.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - self.bits) == 0;
            let is_at_large = tokens[n..].iter().take(2).any(|it| bytes_of(it) >= self.bytes);
            if is_natural || is_at_large || bytes >= 4 * self.bytes || n + 1 == tokens.len() {
                all.push(&tokens[first..=n]);
                (first, bytes) = (n + 1, 0);
            }
        }
        all
    }
}

fn hash_of(token: &Term) -> u64 {
    let mix = |hash: u64, n: u64| (hash ^ n).wrapping_mul(0x0100_0000_01b3).rotate_left(23);
    match token {
        Term::Integer(n) => mix(1, *n as u64),
        Term::Float(n) => mix(2, n.to_bits()),
        Term::Atom(text) | Term::String(text) => text.bytes().take(256).map(u64::from).fold(3, mix),
        _ => 4,
    }
}

/// Returns the parts of a term, and what [`join`] needs beside them.
pub fn split(term: &Term) -> Result<(Term, Parts), TermError> {
    let tokens = tokens_of(term)?;
    if tokens.iter().map(bytes_of).sum::<usize>() > MAX_BYTES {
        return Err(TermError::TooLong);
    }
    let mut parts = Parts::new();
    let mut names = match add_parts(&tokens, FINE, &mut parts)? {
        Some(names) => names,
        None => {
            parts.clear();
            add_parts(&tokens, COARSE, &mut parts)?.unwrap_or_default()
        }
    };
    let mut levels = 1;
    while names.len() > MAX_NAMES {
        (names, levels) =
            (add_parts(&names, OF_NAMES, &mut parts)?.unwrap_or_default(), levels + 1);
    }
    names.insert(0, Term::Integer(levels));
    Ok((Term::List(names), parts))
}

/// Returns the names in order. `None` if fine parts would be too many.
fn add_parts(
    tokens: &[Term],
    grain: Grain,
    parts: &mut Parts,
) -> Result<Option<Vec<Term>>, TermError> {
    let (mut names, mut bytes) = (Vec::new(), 0);
    for some in grain.cut(tokens) {
        let encoded = encoded(some)?;
        let hash = blake3::hash(&encoded).as_bytes().first_chunk().copied().unwrap_or_default();
        let name = i64::from_le_bytes(hash);
        names.push(Term::Integer(name));
        if parts.contains_key(&name) {
            continue;
        }
        let content =
            if grain.bits == COARSE.bits { vec![deflated(some, &encoded)?] } else { some.to_vec() };
        parts.insert(name, Term::List([Term::Integer(name)].into_iter().chain(content).collect()));
        bytes += encoded.len();
        if grain.bits == FINE.bits && bytes > MAX_PLAIN_BYTES {
            return Ok(None);
        }
    }
    Ok(Some(names))
}

/// The first item keeps the list from being a string.
fn encoded(tokens: &[Term]) -> Result<Vec<u8>, TermError> {
    Term::List([Term::Integer(0)].into_iter().chain(tokens.iter().cloned()).collect()).encode()
}

fn deflated(tokens: &[Term], encoded: &[u8]) -> Result<Term, TermError> {
    let text = BASE64_NOPAD.encode(&deflate(encoded, &[]).ok_or(TermError::TooLong)?);
    let is_blob = |it: &&Term| {
        matches!(it, Term::Atom(text) | Term::String(text)
        if text.len() == BLOB_NAME_BYTES && text.bytes().all(|it| it.is_ascii_hexdigit()))
    };
    let blobs = Term::List(tokens.iter().filter(is_blob).cloned().collect());
    Ok(Term::structure(DEFLATED, [Term::integer(encoded.len()), Term::string(text), blobs]))
}

fn inflated(term: &Term) -> Option<Vec<Term>> {
    let Term::Compound(_, args) = term else { return None };
    let [Term::Integer(len), Term::String(text), _] = &args[..] else { return None };
    let len = usize::try_from(*len).ok().filter(|it| *it <= MAX_TERM_BYTES)?;
    let encoded = inflate(&BASE64_NOPAD.decode(text.as_bytes()).ok()?, len, &[])?;
    let Term::List(mut tokens) = Term::decode_spelled(&encoded).ok()? else { return None };
    Some(tokens.split_off(1.min(tokens.len())))
}

/// Whether a part is one of a very large term.
pub fn is_compressed(part: &Term) -> bool {
    part.parts().nth(1).is_some_and(|it| it.predicate() == Some((DEFLATED, 3)))
}

/// Returns the name of a part.
pub fn name_of(part: &Term) -> Option<i64> {
    if let Term::Integer(name) = part.parts().next()? { Some(*name) } else { None }
}

/// The inverse of [`split`]. `None` if a part is missing or damaged.
pub fn join(top: &Term, parts: &Parts) -> Option<Term> {
    let levels = name_of(top).filter(|it| *it <= MAX_LEVELS)?;
    let mut tokens: Vec<Term> = top.parts().skip(1).cloned().collect();
    for _ in 0..levels {
        let mut bytes = 0;
        for name in std::mem::take(&mut tokens) {
            let Term::Integer(name) = name else { return None };
            let (part, first) = (parts.get(&name)?, tokens.len());
            match is_compressed(part) {
                true => tokens.extend(inflated(part.parts().nth(1)?)?),
                false => tokens.extend(part.parts().skip(1).cloned()),
            }
            bytes += tokens[first..].iter().map(bytes_of).sum::<usize>();
            if bytes > MAX_BYTES {
                return None;
            }
        }
    }
    term_of(tokens)
}

/// Returns a term in one compressed piece, for one that is written once.
pub fn compress(term: &Term) -> Result<Term, TermError> {
    let tokens = tokens_of(term)?;
    deflated(&tokens, &encoded(&tokens)?)
}

/// The inverse of [`compress`].
pub fn expand(term: &Term) -> Option<Term> {
    term_of(inflated(term)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    fn rows(numbers: std::ops::Range<i64>) -> Term {
        let row = |n| {
            Term::structure(
                "row",
                [
                    Term::Integer(n),
                    Term::string(format!("user{n}@example.org")),
                    Term::Var(n as u32),
                ],
            )
        };
        Term::List(numbers.map(row).collect())
    }

    #[test]
    fn a_term_comes_back_as_it_was_at_any_size() {
        let text = r#"f((A, B ; catch(-3, [a, b|A], "") -> []), 0, -1, 1.5, 100000000000000000000, [[_], "ab"], B, '')"#;
        for term in [read(text, Dialect::Scryer).unwrap(), Term::Integer(0), rows(0..1000)] {
            let (top, parts) = split(&term).unwrap();
            assert_eq!(join(&top, &parts).unwrap().encode(), term.encode());
            assert_eq!(expand(&compress(&term).unwrap()).unwrap().encode(), term.encode());
        }
        let (top, mut parts) = split(&rows(0..100_000)).unwrap();
        assert!(join(&top, &parts) == Some(rows(0..100_000)) && parts.values().any(is_compressed));
        parts.pop_first();
        assert_eq!(join(&top, &parts), None);
    }

    #[test]
    fn an_item_more_or_less_at_either_end_changes_few_bytes() {
        let old = split(&rows(100..10_000)).unwrap().1;
        for numbers in [99..10_000, 101..10_000, 100..10_001, 100..9_999] {
            let new = split(&rows(numbers)).unwrap().1;
            let added = new.iter().filter(|(name, _)| !old.contains_key(name));
            let bytes: usize = added.map(|(_, it)| it.encode().unwrap().len()).sum();
            assert!(bytes > 0 && bytes < 4000, "{bytes}");
        }
    }

    #[test]
    fn the_names_of_blobs_stay_visible() {
        let name = Term::atom("0123456789abcdef".repeat(4));
        let stored = compress(&Term::structure("file", [name.clone()])).unwrap();
        assert_eq!(stored.parts().nth(2), Some(&Term::List(vec![name])));
    }
}
