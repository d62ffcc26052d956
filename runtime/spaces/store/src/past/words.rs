//! Datagrams and the facts of workflows, in words for people.

use super::filter::written;
use synod_core::agenda::{WORKFLOW_FACTS, result_in, workflow_in};
use synod_core::datagrams::Datagram;
use synod_core::kb::Indicator;
use synod_term::swi::{self, Swi};
use synod_term::{Term, shape};

fn parts(term: &Term) -> (&str, &[Term]) {
    match term {
        Term::Compound(name, arguments) => (name, arguments),
        Term::Atom(name) => (name, &[]),
        _ => ("", &[]),
    }
}

/// Describes an event of a session, if it is a datagram. Also returns the functor of the term that it carries.
pub(super) fn datagram(session: &str, event: &[u8]) -> Option<(String, Option<String>)> {
    let is_one = Datagram::is_one(session, event);
    let Datagram { from, to, bytes, .. } = is_one.then(|| Datagram::read(session, event))??;
    let term = match swi::read(&bytes) {
        Ok(Swi::Send(term) | Swi::Request { term, .. } | Swi::Reply { term, .. }) => Some(term),
        Err(_) => Term::decode(&bytes).ok().filter(|it| matches!(it, Term::Compound(..))),
    };
    let is_text = |it: &&str| it.chars().all(|c| c.is_whitespace() || !c.is_control());
    let content = match (&term, std::str::from_utf8(&bytes).ok().filter(is_text)) {
        (Some(term), _) => term.to_string(),
        (None, Some(text)) => Term::string(text).to_string(),
        (None, None) => format!("{} bytes: {}", bytes.len(), synod_api::hex::hex(&bytes)),
    };
    let functor = term.as_ref().and_then(Term::predicate);
    let functor = functor.map(|(name, arity)| written(&Indicator::new(name, arity as u32)));
    Some((format!("datagram from {from} to {to}: {content}"), functor))
}

/// Describes the trigger of a handler that is an event or a note, if it belongs to a workflow or an activity.
pub(super) fn trigger(term: &[u8]) -> Option<String> {
    let activity = result_in(term).map(|(_, key, _)| key);
    let text = |term| Term::decode_spelled(term).ok();
    match workflow_in(activity.unwrap_or(term)) {
        Some([_, key, _]) => Some(format!("a step of the workflow {}", text(key)?)),
        None => Some(format!("the result of the activity {}", text(activity?)?)),
    }
}

/// Says what has happened to a workflow for which a fact is added. Most of its facts only repeat what others say.
pub(super) fn workflow(fact: &[u8]) -> Option<String> {
    shape::predicate(fact).filter(|(name, _)| name.starts_with(WORKFLOW_FACTS))?;
    let fact = Term::decode_spelled(fact).ok()?;
    let (key, what) = match parts(&fact).1 {
        [key, _, _, run] => match parts(run.parts().nth(3)?) {
            ("ended", [_, result]) => (key, format!("ends with {result}")),
            _ => return None,
        },
        [slot, _, value] => {
            let [key, slot] = parts(slot).1 else { return None };
            (key, in_slot(parts(slot).0, value)?)
        }
        _ => return None,
    };
    Some(format!("workflow {key}: {what}"))
}

fn in_slot(slot: &str, value: &Term) -> Option<String> {
    Some(match (slot, parts(value)) {
        ("mail", ("m", [_, item])) => return in_slot(slot, item),
        ("mail", ("start", _)) => "is started".to_owned(),
        ("mail", ("signal", [signal, ..])) => format!("is sent the signal {signal}"),
        ("mail", (command @ ("cancel" | "abort" | "resume" | "skip" | "drop"), [])) => {
            format!("is told to {command}")
        }
        ("timeline", ("entry", [_, _, what, outcome])) => step(what, outcome)?,
        ("branch", ("branch", [_, _, wait, place, _])) => {
            let ("place", [_, file, line]) = parts(place) else { return None };
            format!("waits for {} at {}:{line}", awaited(wait)?, parts(file).0)
        }
        _ => return None,
    })
}

fn awaited(wait: &Term) -> Option<String> {
    Some(match parts(wait) {
        ("activity", [work, ..]) => match parts(work) {
            ("http", [url, _]) => format!("the request to {url}"),
            _ => format!("the activity {work}"),
        },
        ("signal", [signal, ..]) => format!("the signal {signal}"),
        ("until", [goal, _]) => format!("the condition {goal}"),
        ("end", [key]) => format!("the end of {key}"),
        ("time", _) => "its time".to_owned(),
        ("join", _) => "its branches".to_owned(),
        _ => return None,
    })
}

fn step(what: &Term, outcome: &Term) -> Option<String> {
    let fault = match parts(outcome) {
        ("error", [why]) if parts(why).0 != "failed" => {
            synod_api::report::in_words(&why.to_string())
        }
        _ => "a failure".to_owned(),
    };
    Some(match (parts(what), parts(outcome)) {
        (("start", _), (_, [goal])) => format!("begins {goal}"),
        (("signal", _), ("ok", [signal])) => format!("wakes at the signal {signal}"),
        (("signal" | "until", _), ("failed", _)) => "times out".to_owned(),
        (("activity", _), ("ok", _)) => "gets its result".to_owned(),
        (("activity", _), ("error", _)) => format!("gets the error {fault}"),
        (("parked", _), _) => format!("is parked after {fault}"),
        (("compensate", _), _) => format!("is given up after {fault}"),
        (("compensation", [goal]), _) => format!("compensates with {goal}"),
        _ => return None,
    })
}
