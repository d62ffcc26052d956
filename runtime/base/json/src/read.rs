//! From JSON text to a term, without `serde_json::Value`, which sorts keys and drops duplicates.

use crate::error::{Error, MAX_BYTES, MAX_DEPTH};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;
use synod_term::{BigInt, Term};

/// Reads one JSON value, with its spellings. A byte order mark before it is ignored.
pub fn from_text(text: &str) -> Result<Term, Error> {
    if text.len() > MAX_BYTES {
        return Err(Error::TooLong);
    }
    let text = synod_term::plain_text::without_mark(text);
    let mut reader = Reader { depth: 0, numbers: Numbers(text), passed: 0 };
    let mut parser = serde_json::Deserializer::from_str(text);
    match reader.deserialize(&mut parser).and_then(|term| parser.end().map(|()| term)) {
        Ok(term) => Ok(term),
        Err(_) if reader.depth > MAX_DEPTH => Err(Error::TooDeep),
        Err(e) => Err(Error::Syntax(e.to_string())),
    }
}

struct Reader<'a> {
    depth: usize,
    numbers: Numbers<'a>,
    /// By how many numbers the parser is ahead of `numbers`, which most texts never need.
    passed: usize,
}

impl Reader<'_> {
    fn enter<E: de::Error>(&mut self) -> Result<(), E> {
        self.depth += 1;
        if self.depth > MAX_DEPTH { Err(E::custom(Error::TooDeep)) } else { Ok(()) }
    }

    fn leave(&mut self, name: &str, items: Vec<Term>) -> Term {
        self.depth -= 1;
        Term::structure(name, [Term::list(items)])
    }
}

impl<'de> DeserializeSeed<'de> for &mut Reader<'_> {
    type Value = Term;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Term, D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Reader<'_> {
    type Value = Term;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Term, E> {
        Ok(Term::atom("null"))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Term, E> {
        Ok(Term::atom(if value { "true" } else { "false" }))
    }

    fn visit_i64<E>(self, n: i64) -> Result<Term, E> {
        self.passed += 1;
        Ok(Term::Integer(n))
    }

    fn visit_u64<E>(self, n: u64) -> Result<Term, E> {
        self.passed += 1;
        Ok(i64::try_from(n).map_or_else(|_| Term::integer(n), Term::Integer))
    }

    fn visit_f64<E: de::Error>(self, x: f64) -> Result<Term, E> {
        // serde_json makes floats of `-0` and of integers beyond 64 bits. Only the text tells them from real floats.
        if x.abs() >= i64::MAX as f64 || (x == 0.0 && x.is_sign_negative()) {
            let written = self.numbers.nth(std::mem::take(&mut self.passed));
            if let Some(Ok(n)) = written.map(str::parse::<BigInt>) {
                return Ok(Term::integer(n));
            }
        } else {
            self.passed += 1;
        }
        Term::float(x).map(|_| Term::Float(x)).map_err(E::custom)
    }

    fn visit_str<E>(self, text: &str) -> Result<Term, E> {
        Ok(Term::String(text.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Term, A::Error> {
        self.enter()?;
        let mut items = Vec::new();
        while let Some(item) = array.next_element_seed(&mut *self)? {
            items.push(item);
        }
        Ok(self.leave("array", items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Term, A::Error> {
        self.enter()?;
        let mut pairs = Vec::new();
        while let Some(key) = object.next_key::<String>()? {
            let value = object.next_value_seed(&mut *self)?;
            pairs.push(Term::structure("=", [Term::Atom(key.into()), value]));
        }
        Ok(self.leave("object", pairs))
    }
}

/// The numbers of a text that the parser has accepted so far, as they are written.
struct Numbers<'a>(&'a str);

impl<'a> Iterator for Numbers<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let (mut is_quoted, mut is_escaped) = (false, false);
        let start = self.0.bytes().position(|byte| {
            is_quoted ^= byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            !is_quoted && matches!(byte, b'-' | b'0'..=b'9')
        })?;
        let from = &self.0[start..];
        self.0 = from.trim_start_matches(|c| matches!(c, '0'..='9' | '-' | '+' | '.' | 'e' | 'E'));
        Some(&from[..from.len() - self.0.len()])
    }
}
