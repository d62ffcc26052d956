//! The host calls of JSON and dates, whose answers depend on nothing but their arguments.

use crate::terms::arguments::indicator;
use crate::terms::errors::Ball;
use synod_calendar::dates;
use synod_json::Error;
use synod_term::Term;

/// Answers a request, if it is one of these. Its name is that of the predicate, which an error has as its context.
pub(crate) fn answer(name: &str, args: &[Term]) -> Option<Result<Term, Ball>> {
    let (arity, answer) = match (name, args) {
        ("json_text", [json, text]) => (2, json_text(json, text).map_err(|e| e.formal())),
        ("json_get", [json, path]) => (3, json_get(json, path).map_err(|e| e.formal())),
        ("date_parse", [text, format, zone]) => (4, dates::parse(text, format, zone)),
        ("date_format", [time, format, zone]) => (4, dates::format(time, format, zone)),
        ("date_add", [time, amount, zone]) => (4, dates::add(time, amount, zone)),
        ("date_parts", [Term::Var(_), zone, parts]) => {
            (3, dates::from_parts(zone, parts).map(left))
        }
        ("date_parts", [time, zone, parts]) => (3, dates::parts(time, zone, parts).map(right)),
        _ => return None,
    };
    Some(answer.map_err(|formal| Term::structure("error", [formal, indicator((name, arity))])))
}

fn json_text(json: &Term, text: &Term) -> Result<Term, Error> {
    match text {
        text if let Some(text) = text.as_text() => synod_json::from_text(&text).map(left),
        text if text.is_ground() => Err(Error::Type("text", text.clone())),
        _ => synod_json::to_text(json).map(Term::string).map(right),
    }
}

fn json_get(json: &Term, path: &Term) -> Result<Term, Error> {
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

/// Brings those arguments of a request of SWI-Prolog that the host interprets into the form that it expects.
pub(crate) fn adapt_swi(name: &str, args: &mut [Term]) {
    match (name, args) {
        ("json_text", [json, _]) => *json = synod_json::from_dicts(json),
        ("date_parse" | "date_format" | "date_add" | "date_parts", args) => {
            args.iter_mut().for_each(Term::normalize)
        }
        ("schedule_event", [when, _]) => when.normalize(),
        ("start_activity", [_, Term::Compound(name, args), _]) if &**name == "http" => {
            adapt_swi(name, args)
        }
        ("http", [_, options, ..]) => {
            let bodies = options.parts_mut().filter(|it| it.functor() == Some(("json", 1)));
            bodies.flat_map(Term::parts_mut).for_each(|json| *json = synod_json::from_dicts(json));
        }
        _ => {}
    }
}
