//! Rows of JSON lines.

use super::TERM;
use super::cell::{Cell, is_phone_number, number, parse_json, tidied};
use super::columns::{Maker, like};
use super::template::{Kind, is_number};
use super::typed::{is_nested, required};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::Value;
use serde_json::value::RawValue;
use std::fmt;
use synod_api::json;
use synod_json::Type;
use synod_term::Term;

/// Integers up to this size are exact in whatever wrote the JSON: 2^53.
const MAX_EXACT: f64 = 9_007_199_254_740_992.0;

const NO_TERM: &str = "an object needs a column of type json, as in --term 'order(Id, Items:json)'";

/// Returns the event of a line.
pub(super) fn event(line: usize, text: &str, maker: &mut Maker<'_>) -> Result<Term, String> {
    let cells = if maker.target.kinds().all(|kind| *kind == Kind::Line) {
        vec![nested(text)?; maker.target.kinds().count()]
    } else {
        cells(text, maker)?
    };
    maker.event(line, cells)
}

/// The members of an object. A map would keep only the last of those that have one name.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'a> Deserialize<'a> for Members<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'a> Visitor<'a> for Members<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(member) = map.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}

/// Returns the names of an object's members, and their values.
pub(super) fn members(line: &str) -> Result<(Vec<String>, Vec<&RawValue>), String> {
    let Members(object) = serde_json::from_str(line).map_err(|e| {
        let why = e.to_string();
        // There is one line only.
        format!("not a JSON object: {}", why.replace("at line 1 column", "at column"))
    })?;
    Ok(object.into_iter().unzip())
}

fn cells(line: &str, maker: &mut Maker<'_>) -> Result<Vec<Cell>, String> {
    let (target, (names, values)) = (maker.target, members(line)?);
    let places = match maker.members.take() {
        Some((known, places)) if known == names => places,
        _ => target.places_in_object(&names)?,
    };
    let (names, places) = &*maker.members.insert((names, places));
    let value_at = |place: usize| serde_json::from_str::<Value>(values[place].get()).ok();
    let whole = names.iter().position(|name| name == TERM).and_then(value_at);
    let exported = target.exported(whole.as_ref().and_then(Value::as_str));
    let mut places = places.iter().copied();
    let read = |(column, kind): (usize, &Kind)| {
        let place = if *kind == Kind::Line { None } else { places.next() };
        let Some(place) = place else { return nested(line) };
        let Some(place) = place else { return Ok(Cell::Missing) };
        let text = values[place].get();
        match (exported.get(column), kind.known()) {
            (Some(Some(value)), _)
                if value_at(place) == serde_json::from_str(&json::of(value).to_string()).ok() =>
            {
                Ok(Cell::Other(value.clone()))
            }
            (Some(Some(value)), _) => like(cell(text)?, value),
            (_, Some(kind)) => typed(text, kind).map_err(|why| format!("{}: {why}", names[place])),
            (_, None) => untyped(&names[place], text, &mut maker.is_nested[column]),
        }
    };
    target.kinds().enumerate().map(read).collect()
}

fn nested(json: &str) -> Result<Cell, String> {
    parse_json(json).map(Cell::Other)
}

fn typed(json: &str, kind: &Type) -> Result<Cell, String> {
    match required(kind) {
        Type::Json => nested(json),
        _ if is_nested(kind) && json.starts_with(['[', '{']) => Ok(Cell::Text(json.to_owned())),
        // From the text, which has all digits.
        _ => number(json).map_or_else(|| cell(json), |it| Ok(Cell::Number(it, json.to_owned()))),
    }
}

/// Reads a cell without a type. The first of a column decides between the form of the API and that of `json_text/2`, so
/// that a program does not get `[]` in one event and `array([…])` in the next.
fn untyped(name: &str, json: &str, is_nested: &mut Option<bool>) -> Result<Cell, String> {
    if *is_nested == Some(true) {
        return nested(json);
    }
    let plain = cell(json);
    let needs_nesting = plain.is_err() && json.starts_with(['{', '[']);
    match (needs_nesting, *is_nested.get_or_insert(needs_nesting)) {
        (false, _) => plain,
        (true, true) => nested(json),
        (true, false) => Err(format!(
            "`{name}` is nested JSON here, but not in the first line: add :json to its variable in the template"
        )),
    }
}

fn cell(json: &str) -> Result<Cell, String> {
    match serde_json::from_str(json).map_err(|e| e.to_string())? {
        // Other programs write numbers as text, too.
        Value::String(text) if number(&tidied(&text)).is_some() && !is_phone_number(&text) => {
            Ok(Cell::Doubtful(text))
        }
        Value::String(text) => Ok(Cell::Text(text)),
        Value::Null => Ok(Cell::Empty),
        Value::Number(n) => {
            let term = number(&n.to_string())
                .ok_or_else(|| format!("{n} is not a valid Prolog number"))?;
            // With the digits as they were written, for a column of text.
            Ok(Cell::Number(exact(term)?, json.to_owned()))
        }
        value => term(value).map(|term| match is_number(&term) {
            true => Cell::Number(term.clone(), term.to_string()),
            false => Cell::Other(term),
        }),
    }
}

/// Refuses a float that may stand for an integer that the parser has rounded.
fn exact(number: Term) -> Result<Term, String> {
    match number {
        Term::Float(f) if f.abs() >= MAX_EXACT && f.fract() == 0.0 => Err(format!(
            "{f} is too large to be exact in JSON: write it as {{\"number\": \"…\"}}, with all digits"
        )),
        number => Ok(number),
    }
}

/// Converts JSON to a term: the reverse of `synod_api::json`. Text becomes atoms.
fn term(value: Value) -> Result<Term, String> {
    let all = |values: Vec<Value>| values.into_iter().map(term).collect::<Result<Vec<_>, _>>();
    match value {
        Value::Null => Ok(Term::atom("null")),
        Value::Bool(yes) => Ok(Term::atom(if yes { "true" } else { "false" })),
        Value::String(text) => Ok(Term::Atom(text.into())),
        Value::Number(n) => exact(number(&n.to_string()).ok_or("not a valid Prolog number")?),
        Value::Array(items) => Ok(Term::List(all(items)?)),
        Value::Object(mut object) => {
            let mut take = |name: &str| object.remove(name);
            let known = (take("functor"), take("args"), take("list"), take("tail"), take("number"));
            match known {
                // An address with a `number` is not that number.
                _ if !object.is_empty() => Err(NO_TERM.to_owned()),
                (Some(Value::String(name)), Some(Value::Array(args)), None, None, None) => {
                    Term::compound(name, all(args)?).map_err(|e| e.to_string())
                }
                (None, None, Some(Value::Array(items)), Some(tail), None) => {
                    Ok(Term::partial(all(items)?, term(tail)?))
                }
                (None, None, None, None, Some(Value::String(digits))) => {
                    let read = super::cell::parse_term(&digits)?;
                    is_number(&read)
                        .then_some(read)
                        .ok_or_else(|| format!("`{digits}` is not a number"))
                }
                _ => Err(NO_TERM.to_owned()),
            }
        }
    }
}
