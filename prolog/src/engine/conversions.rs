//! The host calls of JSON and dates, whose answers depend on nothing but their arguments.

use crate::terms::arguments::indicator;
use crate::terms::errors::Ball;
use synod_calendar::dates;
use synod_json::Error;
use synod_term::Term;

pub(super) fn json_text(json: &Term, text: &Term) -> Result<Term, Ball> {
    converted_json(json, text).map_err(|it| of(("json_text", 2))(it.formal()))
}

pub(super) fn json_get(json: &Term, path: &Term) -> Result<Term, Ball> {
    part_of_json(json, path).map_err(|it| of(("json_get", 3))(it.formal()))
}

pub(super) fn date_parse(text: &Term, format: &Term, zone: &Term) -> Result<Term, Ball> {
    dates::parse(text, format, zone).map_err(of(("date_parse", 4)))
}

pub(super) fn date_format(time: &Term, format: &Term, zone: &Term) -> Result<Term, Ball> {
    dates::format(time, format, zone).map_err(of(("date_format", 4)))
}

pub(super) fn date_add(time: &Term, amount: &Term, zone: &Term) -> Result<Term, Ball> {
    dates::add(time, amount, zone).map_err(of(("date_add", 4)))
}

pub(super) fn date_parts(time: &Term, zone: &Term, parts: &Term) -> Result<Term, Ball> {
    let pair = match time {
        Term::Var(_) => dates::from_parts(zone, parts).map(left),
        _ => dates::parts(time, zone, parts).map(right),
    };
    pair.map_err(of(("date_parts", 3)))
}

/// Returns what makes an error of this predicate.
fn of(predicate: (&'static str, u32)) -> impl FnOnce(Term) -> Ball {
    move |formal| Term::structure("error", [formal, indicator(predicate)])
}

fn converted_json(json: &Term, text: &Term) -> Result<Term, Error> {
    match text {
        text if let Some(text) = text.as_text() => synod_json::from_text(&text).map(left),
        text if text.is_ground() => Err(Error::Type("text", text.clone())),
        _ => synod_json::to_text(json).map(Term::string).map(right),
    }
}

fn part_of_json(json: &Term, path: &Term) -> Result<Term, Error> {
    match synod_json::get(json, path)? {
        // The variables of an answer are new ones.
        Some(value) if !value.is_ground() => Err(Error::Unbound),
        Some(value) => Ok(Term::structure("found", [value])),
        None => Ok(Term::atom("absent")),
    }
}

/// A predicate with two directions gets a pair, in which the side that was given is left open.
fn left(value: Term) -> Term {
    Term::structure("-", [value, Term::Var(0)])
}

fn right(value: Term) -> Term {
    Term::structure("-", [Term::Var(0), value])
}
