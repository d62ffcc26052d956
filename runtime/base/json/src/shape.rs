//! The outermost level of a JSON term.

use crate::error::Error;
use std::borrow::Cow;
use synod_term::{BigInt, Term};

pub(crate) enum Shape<'a> {
    Constant(&'a str),
    Integer(i64),
    Big(&'a BigInt),
    Float(f64),
    Text(&'a str),
    Array(Cow<'a, [Term]>),
    Object(Cow<'a, [Term]>),
}

pub(crate) fn shape(term: &Term) -> Result<Shape<'_>, Error> {
    Ok(match term {
        Term::Atom(name) if matches!(&**name, "true" | "false" | "null") => Shape::Constant(name),
        Term::Atom(text) | Term::String(text) => Shape::Text(text),
        Term::Integer(n) => Shape::Integer(*n),
        Term::Big(n) => Shape::Big(n),
        Term::Float(x) => Shape::Float(*x),
        Term::List(list) if list.is_empty() => Shape::Text(""),
        Term::List(list) if list.iter().all(|item| member(item).is_ok()) => {
            return Err(Error::expected("object(Pairs)", term));
        }
        Term::List(_) => return Err(Error::expected("array(List)", term)),
        Term::Compound(name, args) => match (&**name, args.as_slice()) {
            ("array", [list]) => Shape::Array(items(list)?),
            ("object", [list]) => Shape::Object(items(list)?),
            _ => return Err(Error::expected("json", term)),
        },
        _ => return Err(Error::expected("json", term)),
    })
}

/// The items of a list. `[a,b]` is the string `"ab"`.
pub(crate) fn items(list: &Term) -> Result<Cow<'_, [Term]>, Error> {
    match list {
        Term::List(items) => Ok(items.into()),
        Term::String(text) => Ok(text.chars().map(|c| Term::atom(c.to_string())).collect()),
        _ => Err(Error::expected("list", list)),
    }
}

/// The two sides of `Key=Value`.
pub(crate) fn member(pair: &Term) -> Result<(&str, &Term), Error> {
    match pair {
        Term::Compound(name, args) if &**name == "=" && args.len() == 2 => {
            Ok((key(&args[0])?, &args[1]))
        }
        _ => Err(Error::expected("Key=Value", pair)),
    }
}

/// The name of an atom. Strings are refused, since the empty one cannot be told from the atom `[]`.
pub(crate) fn key(term: &Term) -> Result<&str, Error> {
    match term.predicate() {
        Some((name, 0)) => Ok(name),
        _ => Err(Error::expected("atom", term)),
    }
}
