//! From a term to JSON text.

use crate::error::{Error, MAX_BYTES, MAX_DEPTH};
use crate::shape::{Shape, member, shape};
use serde::Serialize;
use synod_term::Term;

/// Writes a JSON term on one line, without spaces.
pub fn to_text(json: &Term) -> Result<String, Error> {
    let mut out = Vec::new();
    write(json, 0, &mut out)?;
    text_of(out)
}

/// Does the same for the object with these members.
pub(crate) fn object_to_text<'a, E>(
    members: impl Iterator<Item = Result<(&'a str, Term), E>>,
    unwritable: impl Fn(Error) -> E,
) -> Result<String, E> {
    let mut out = Vec::with_capacity(64);
    out.push(b'{');
    for (n, member) in members.enumerate() {
        let (key, value) = member?;
        write_member(n, (key, &value), 0, &mut out).map_err(&unwritable)?;
    }
    out.push(b'}');
    check_length(&out).and_then(|()| text_of(out)).map_err(unwritable)
}

fn text_of(out: Vec<u8>) -> Result<String, Error> {
    String::from_utf8(out).map_err(|e| Error::Syntax(e.to_string()))
}

fn write(json: &Term, depth: usize, out: &mut Vec<u8>) -> Result<(), Error> {
    match shape(json)? {
        Shape::Constant(name) => out.extend(name.bytes()),
        Shape::Integer(n) => scalar(n, out)?,
        Shape::Big(n) => out.extend(n.to_string().bytes()),
        Shape::Float(x) => scalar(x, out)?,
        Shape::Text(text) => scalar(text, out)?,
        Shape::Array(_) | Shape::Object(_) if depth == MAX_DEPTH => return Err(Error::TooDeep),
        Shape::Array(items) => {
            out.push(b'[');
            for (n, item) in items.iter().enumerate() {
                out.extend((n > 0).then_some(b','));
                write(item, depth + 1, out)?;
            }
            out.push(b']');
        }
        Shape::Object(pairs) => {
            out.push(b'{');
            for (n, pair) in pairs.iter().enumerate() {
                write_member(n, member(pair)?, depth, out)?;
            }
            out.push(b'}');
        }
    }
    check_length(out)
}

/// Writes member number `n` of an object at a depth.
fn write_member(
    n: usize,
    (key, value): (&str, &Term),
    depth: usize,
    out: &mut Vec<u8>,
) -> Result<(), Error> {
    out.extend((n > 0).then_some(b','));
    scalar(key, out)?;
    out.push(b':');
    write(value, depth + 1, out)
}

fn check_length(out: &[u8]) -> Result<(), Error> {
    if out.len() > MAX_BYTES { Err(Error::TooLong) } else { Ok(()) }
}

fn scalar(value: impl Serialize, out: &mut Vec<u8>) -> Result<(), Error> {
    serde_json::to_writer(out, &value).map_err(|e| Error::Syntax(e.to_string()))
}
