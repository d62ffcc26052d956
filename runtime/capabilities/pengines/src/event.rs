//! The events of a pengine, as Prolog text and as JSON.

use serde_json::{Map, Value, json};
use synod_term::text::{self, WriteOptions};
use synod_term::{Reserved, Term};

/// The most pengines that a client is told it may have; it takes note of the number only.
const SLAVE_LIMIT: u64 = 3;
/// Integers beyond this are strings in JSON, as SWI-Prolog writes them.
const MAX_JSON_INTEGER: u64 = 1 << 31;

/// An answer: the template, and the variables of the goal by name.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Answer {
    pub(crate) template: Term,
    pub(crate) bindings: Vec<(String, Term)>,
}

/// What a pengine tells its client.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Event {
    Success {
        answers: Vec<Answer>,
        names: Vec<String>,
        seconds: f64,
        more: bool,
    },
    Failure {
        seconds: f64,
    },
    Error(Term),
    Output(String),
    /// The goal was stopped, and the pengine waits for another one.
    Stopped,
    /// The pengine has ended, with its last event if there is one.
    Destroyed(Option<Box<Self>>),
}

/// The form in which a client wants events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Prolog,
    Json,
}

impl Format {
    pub(crate) fn named(name: Option<&str>) -> Self {
        match name {
            Some(name) if name.starts_with("json") => Self::Json,
            _ => Self::Prolog,
        }
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::Prolog => "text/x-prolog; charset=UTF-8",
            Self::Json => "application/json; charset=UTF-8",
        }
    }

    /// Returns the reply to the creation of a pengine, with its first event if it was asked something.
    pub(crate) fn created(self, id: &str, event: Option<&Event>) -> String {
        match self {
            Self::Prolog => {
                let limit = Term::structure("slave_limit", [Term::integer(SLAVE_LIMIT)]);
                let answer = event.map(|event| Term::structure("answer", [term_of(id, event)]));
                let options = std::iter::once(limit).chain(answer).collect();
                line(&Term::structure("create", [Term::atom(id), Term::list(options)]))
            }
            Self::Json => {
                let mut created =
                    json!({ "event": "create", "id": id, "slave_limit": SLAVE_LIMIT });
                if let Some(event) = event {
                    created["answer"] = json_of(id, event);
                }
                created.to_string()
            }
        }
    }

    /// Returns an event as a reply.
    pub(crate) fn event(self, id: &str, event: &Event) -> String {
        match self {
            Self::Prolog => line(&term_of(id, event)),
            Self::Json => json_of(id, event).to_string(),
        }
    }
}

/// Returns the error for a pengine that does not exist, or no more.
pub(crate) fn unknown(id: &str) -> Event {
    let formal = Term::structure("existence_error", [Term::atom("pengine"), Term::atom(id)]);
    Event::Error(Term::structure("error", [formal, Term::Var(0)]))
}

/// A term as a client reads it, with a full stop and a line break.
fn line(term: &Term) -> String {
    let mut out = String::new();
    text::write(term, &mut out, WriteOptions::SWI);
    out.push_str(" .\n");
    out
}

fn term_of(id: &str, event: &Event) -> Term {
    let id_term = Term::atom(id);
    match event {
        Event::Success { answers, names, seconds, more } => {
            let answers = answers.iter().map(|answer| answer.template.clone()).collect();
            let names = names.iter().map(|name| Term::atom(&**name)).collect();
            let more = Term::atom(if *more { "true" } else { "false" });
            let time = Term::Float(*seconds);
            // Not `Term::list`, which makes a string of single characters.
            let args = [id_term, Term::List(answers), Term::List(names), time, more];
            Term::structure("success", args)
        }
        Event::Failure { seconds } => Term::structure("failure", [id_term, Term::Float(*seconds)]),
        Event::Error(error) => Term::structure("error", [id_term, error.clone()]),
        Event::Output(text) => Term::structure("output", [id_term, Term::string(&**text)]),
        Event::Stopped => Term::structure("stop", [id_term]),
        Event::Destroyed(None) => Term::structure("destroy", [id_term]),
        Event::Destroyed(Some(last)) => Term::structure("destroy", [id_term, term_of(id, last)]),
    }
}

fn json_of(id: &str, event: &Event) -> Value {
    match event {
        Event::Success { answers, names, seconds, more } => {
            let data: Vec<Value> = answers.iter().map(|answer| row(answer, names)).collect();
            json!({ "event": "success", "id": id, "data": data, "projection": names,
                    "more": more, "time": seconds })
        }
        Event::Failure { seconds } => json!({ "event": "failure", "id": id, "time": seconds }),
        Event::Error(error) => error_json(id, error),
        Event::Output(text) => json!({ "event": "output", "id": id, "data": text }),
        Event::Stopped => json!({ "event": "stop", "id": id }),
        Event::Destroyed(None) => json!({ "event": "destroy", "id": id }),
        Event::Destroyed(Some(last)) => {
            json!({ "event": "destroy", "id": id, "data": json_of(id, last) })
        }
    }
}

/// The variables of an answer, by name.
fn row(Answer { bindings, .. }: &Answer, names: &[String]) -> Value {
    let value = |name: &String| {
        let bound = bindings.iter().find(|(known, _)| known == name);
        (name.clone(), bound.map_or_else(|| json!("_"), |(_, term)| value_of(term)))
    };
    Value::Object(names.iter().map(value).collect::<Map<_, _>>())
}

fn error_json(id: &str, error: &Term) -> Value {
    let message = error.to_string();
    let mut reply = json!({ "event": "error", "id": id, "data": message });
    // error(Formal, Context): the name of Formal is the code, and its arguments help programs.
    if let Term::Compound(name, args) = error
        && &**name == "error"
        && let Some(formal) = args.first()
    {
        match formal {
            Term::Atom(code) => reply["code"] = json!(code),
            Term::Compound(code, args) => {
                reply["code"] = json!(code);
                for (n, arg) in (1..).zip(args) {
                    reply[format!("arg{n}")] = value_of(arg);
                }
            }
            _ => {}
        }
    }
    reply
}

/// A term as SWI-Prolog's JSON has it.
fn value_of(term: &Term) -> Value {
    match term {
        Term::Integer(n) if n.unsigned_abs() < MAX_JSON_INTEGER => json!(n),
        Term::Integer(_) | Term::Big(_) | Term::Rational(_) => json!(term.to_string()),
        Term::Float(f) => json!(f),
        _ if let Some(Reserved::Dict(_, pairs)) = term.reserved() => {
            let name = |key: &Term| key.as_text().map_or_else(|| key.to_string(), String::from);
            pairs.into_iter().map(|(key, value)| (name(key), value_of(value))).collect()
        }
        Term::Atom(text) | Term::String(text) => json!(text),
        Term::List(items) => items.iter().map(value_of).collect(),
        Term::Compound(name, args) => {
            json!({ "functor": name, "args": args.iter().map(value_of).collect::<Vec<_>>() })
        }
        Term::Partial(..) => json!(term.to_string()),
        Term::Var(_) => json!("_"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn success(more: bool) -> Event {
        let alice = Term::structure("v", [Term::atom("alice"), Term::Integer(70)]);
        let bindings = vec![
            ("N".to_owned(), Term::atom("alice")),
            ("X".to_owned(), Term::list(vec![Term::Integer(7), Term::Integer(1 << 40)])),
        ];
        let names = vec!["N".to_owned(), "X".to_owned()];
        Event::Success {
            answers: vec![Answer { template: alice, bindings }],
            names,
            seconds: 0.5,
            more,
        }
    }

    #[test]
    fn events_are_what_swi_prolog_writes() {
        let text = Format::Prolog.event("i1", &success(true));
        assert_eq!(text, "'success'('i1',['v'('alice',70)],['N','X'],0.5,'true') .\n");
        let last = Event::Destroyed(Some(Box::new(Event::Failure { seconds: 0.25 })));
        let text = Format::Prolog.created("i1", Some(&last));
        assert_eq!(
            text,
            "'create'('i1',['slave_limit'(3),'answer'('destroy'('i1','failure'('i1',0.25)))]) .\n"
        );
        let json: Value = serde_json::from_str(&Format::Json.event("i1", &success(false))).unwrap();
        assert_eq!(json["data"][0], json!({ "N": "alice", "X": [7, "1099511627776"] }));
        let json: Value = serde_json::from_str(&Format::Json.event("i1", &unknown("i1"))).unwrap();
        assert_eq!(
            [&json["code"], &json["arg1"], &json["arg2"]],
            ["existence_error", "pengine", "i1"]
        );
    }
}
