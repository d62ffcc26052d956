//! What clients send: options at the creation of a pengine, and events to it.

use serde::Deserialize;
use serde_json::Value;
use synod_term::Term;
use synod_term::text::{self, Dialect, PieceKind, Pieces};

/// The body of `/pengine/create`. Options that have no meaning here are ignored, as SWI-Prolog does.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Create {
    /// The goal.
    pub(crate) ask: Option<String>,
    /// What is returned of each answer.
    pub(crate) template: Option<String>,
    /// Answers at once.
    pub(crate) chunk: Option<u64>,
    /// Clauses for the pengine.
    pub(crate) src_text: Option<String>,
    /// The agent.
    pub(crate) application: Option<String>,
    /// Whether the pengine ends with its first goal.
    #[serde(default, deserialize_with = "boolean")]
    pub(crate) destroy: Option<bool>,
    /// The form of the replies.
    pub(crate) format: Option<String>,
}

/// Clients send `true`, or `"true"`.
fn boolean<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<bool>, D::Error> {
    Ok(match Value::deserialize(from)? {
        Value::Bool(value) => Some(value),
        Value::String(text) => Some(text == "true"),
        _ => None,
    })
}

/// An event for a pengine: the body of `/pengine/send`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Sent {
    Ask(Asked),
    Next(Option<u64>),
    Stop,
    Destroy,
    /// Something that agents have no use for, such as `input(Term)`.
    Other(String),
}

/// A goal for a pengine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Asked {
    pub(crate) goal: String,
    pub(crate) template: Option<String>,
    pub(crate) chunk: Option<u64>,
}

impl Sent {
    /// Reads the text of an event.
    pub(crate) fn read(text: &str) -> Result<Self, String> {
        let text = text.trim().strip_suffix('.').unwrap_or(text).trim();
        // The text of the goal stays as it is: only its engine knows its operators.
        if let Some(inner) = text.strip_prefix("ask(").and_then(|rest| rest.strip_suffix(')')) {
            return asked(inner).map(Self::Ask);
        }
        let event = text::read(text, Dialect::Swi).map_err(|e| format!("the event: {e}"))?;
        Ok(match &event {
            Term::Atom(name) if &**name == "next" => Self::Next(None),
            Term::Atom(name) if &**name == "stop" => Self::Stop,
            Term::Atom(name) if &**name == "destroy" => Self::Destroy,
            Term::Compound(name, args) if &**name == "next" => match args.first() {
                Some(Term::Integer(n)) => Self::Next(u64::try_from(*n).ok()),
                _ => Self::Next(None),
            },
            _ => Self::Other(event.to_string()),
        })
    }
}

/// Reads `Goal, Options` from `ask(Goal, Options)`.
fn asked(inner: &str) -> Result<Asked, String> {
    let at = last_comma(inner).ok_or("ask/2 needs a goal and options")?;
    let (goal, options) = (inner[..at].trim(), inner[at + 1..].trim());
    let read =
        text::read_as_written(options, Dialect::Swi).map_err(|e| format!("the options: {e}"))?;
    let mut asked = Asked { goal: goal.to_owned(), template: None, chunk: None };
    let Term::List(options_read) = &read else { return Ok(asked) };
    for option in options_read {
        match option {
            Term::Compound(name, args) if &**name == "chunk" => {
                asked.chunk = match args.first() {
                    Some(Term::Integer(n)) => u64::try_from(*n).ok(),
                    _ => None,
                };
            }
            Term::Compound(name, _) if &**name == "template" => {
                asked.template = argument_text(options, "template(").map(str::to_owned);
            }
            _ => {}
        }
    }
    Ok(asked)
}

/// Returns the signs outside of quotes and comments, each with its place and the number of brackets that are open
/// behind it.
fn signs(text: &str) -> impl Iterator<Item = (usize, &str, i64)> {
    let (mut end, mut depth) = (0, 0);
    Pieces::new(text).filter_map(move |(kind, piece)| {
        end += piece.len();
        match piece {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
        (kind == PieceKind::Other).then_some((end - piece.len(), piece, depth))
    })
}

/// Returns the place of the last comma outside of brackets, quotes and comments.
fn last_comma(text: &str) -> Option<usize> {
    let commas = signs(text).filter(|&(_, sign, depth)| sign == "," && depth == 0);
    commas.last().map(|(at, ..)| at)
}

/// Returns the text between a name with its bracket and the one that closes it.
fn argument_text<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let inner = &text[text.find(name)? + name.len()..];
    let (end, ..) = signs(inner).find(|&(.., depth)| depth < 0)?;
    Some(inner[..end].trim())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn events_are_read_as_clients_write_them() {
        let read = |text: &str| Sent::read(text).unwrap();
        assert_eq!(read("next."), Sent::Next(None));
        assert_eq!(read("next(400) .\n"), Sent::Next(Some(400)));
        assert_eq!([read("stop."), read("destroy.")], [Sent::Stop, Sent::Destroy]);
        assert_eq!(read("input(yes)."), Sent::Other("input(yes)".to_owned()));
        let ask = |goal: &str, template: Option<&str>, chunk| {
            let template = template.map(str::to_owned);
            Sent::Ask(Asked { goal: goal.to_owned(), template, chunk })
        };
        assert_eq!(read("ask(member(X, [a,'b,)']), [])."), ask("member(X, [a,'b,)'])", None, None));
        assert_eq!(
            read("ask((p(X),q(Y)),[template(v(X,Y)),chunk(10)])"),
            ask("(p(X),q(Y))", Some("v(X,Y)"), Some(10))
        );
        assert!(Sent::read("ask(").is_err() && Sent::read("ask(p)").is_err());
    }

    #[test]
    fn comments_codes_and_escapes_hide_no_options() {
        for goal in ["p % it's\n, q", "p /* ( */", "X = 0'a", "X = 0'(", r"X = '\x1\'"] {
            let (goal, template) = (format!("({goal})"), Some("v(')', X)".to_owned()));
            let read = Sent::read(&format!("ask({goal}, [template(v(')', X)), chunk(2)])."));
            assert_eq!(read, Ok(Sent::Ask(Asked { goal, template, chunk: Some(2) })));
        }
    }

    #[test]
    fn options_may_be_texts() {
        let read = |text: &str| serde_json::from_str::<Create>(text).unwrap().destroy;
        assert_eq!(read(r#"{"destroy": false, "ask": "p"}"#), Some(false));
        assert_eq!(read(r#"{"destroy": "false", "alias": "x"}"#), Some(false));
        assert_eq!(read("{}"), None);
    }

    proptest! {
        #[test]
        fn no_text_is_too_much(text: String, inner in "[a-z(),'\\[\\]\"]{0,30}") {
            drop(Sent::read(&text));
            drop(Sent::read(&format!("ask({inner}).")));
        }
    }
}
