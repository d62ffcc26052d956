//! The types of a typed export's arguments. They decide how JSON becomes a term, and how that becomes the same JSON again.

use crate::dicts::from_dicts;
use crate::shape::{items, key};
use crate::write::to_text;
use serde_json::{Value, json};
use std::fmt;
use synod_term::Term;

/// The deepest nesting of lists in a type.
const MAX_LEVELS: usize = 16;

/// The type of an argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    /// A string on both sides.
    String,
    /// A string that is an atom in Prolog.
    Atom,
    /// An integer of any size.
    Integer,
    /// An integer or a float.
    Number,
    /// `true` or `false`.
    Boolean,
    /// Any value, as the term of `json_text/2`.
    Json,
    /// One of these atoms.
    OneOf(Vec<String>),
    /// An array that is a list in Prolog.
    List(Box<Self>),
}

const PLAIN: [(&str, Type); 6] = [
    ("string", Type::String),
    ("atom", Type::Atom),
    ("integer", Type::Integer),
    ("number", Type::Number),
    ("boolean", Type::Boolean),
    ("json", Type::Json),
];

impl Type {
    pub(crate) fn of(term: &Term, level: usize) -> Option<Self> {
        match (term.predicate()?, term.parts().next()) {
            (("list", 1), Some(of)) if level < MAX_LEVELS => {
                Some(Self::List(Self::of(of, level + 1)?.into()))
            }
            (("oneof", 1), Some(list)) => {
                let names: Option<Vec<_>> =
                    items(list).ok()?.iter().map(|it| key(it).ok().map(str::to_owned)).collect();
                names.filter(|it| !it.is_empty()).map(Self::OneOf)
            }
            ((name, 0), _) => PLAIN.into_iter().find(|it| it.0 == name).map(|it| it.1),
            _ => None,
        }
    }

    /// Converts a JSON term. The error continues the name of the field.
    pub(crate) fn read(&self, json: &Term) -> Result<Term, String> {
        match (self, json) {
            (Self::Json, _) | (Self::String, Term::String(_)) => Ok(json.clone()),
            (_, Term::String(text)) if self.has_atom(text) => Ok(Term::Atom(text.clone())),
            (Self::List(of), Term::Compound(name, args)) if &**name == "array" => {
                let read = |(n, item)| of.read(item).map_err(|why| format!("[{n}]{why}"));
                args.iter()
                    .flat_map(Term::parts)
                    .enumerate()
                    .map(read)
                    .collect::<Result<_, _>>()
                    .map(Term::List)
            }
            _ if self.has_constant(json) => Ok(json.clone()),
            _ => Err(format!(": expected {self}, found {:.60}", to_text(json).unwrap_or_default())),
        }
    }

    /// Converts a value to a JSON term, if it has this type. Only with spellings is a list told from a string.
    pub(crate) fn write(&self, value: &Term, has_spellings: bool) -> Option<Term> {
        match (self, value) {
            (Self::Json, _) => Some(if has_spellings { from_dicts(value) } else { value.clone() })
                .filter(|it| to_text(it).is_ok()),
            // Sent back, it would be a string and match nothing.
            (Self::String, Term::Atom(_)) => None,
            (Self::String, _) => Some(Term::String(value.as_text()?.into())),
            (Self::List(of), _) => {
                let all: Option<_> =
                    items(value).ok()?.iter().map(|it| of.write(it, has_spellings)).collect();
                Some(Term::structure("array", [Term::List(all?)]))
            }
            _ if self.has_constant(value) => Some(value.clone()),
            _ => key(value).ok().filter(|it| self.has_atom(it)).map(|it| Term::String(it.into())),
        }
    }

    fn has_atom(&self, name: &str) -> bool {
        *self == Self::Atom
            || matches!(self, Self::OneOf(names) if names.iter().any(|it| it == name))
    }

    /// Whether a value of this type is its own JSON term.
    fn has_constant(&self, value: &Term) -> bool {
        match (self, value) {
            (Self::Integer | Self::Number, Term::Integer(_) | Term::Big(_))
            | (Self::Number, Term::Float(_)) => true,
            (Self::Boolean, Term::Atom(name)) => matches!(&**name, "true" | "false"),
            _ => false,
        }
    }

    /// Returns its JSON Schema.
    pub fn schema(&self) -> Value {
        match self {
            Self::Atom => json!({"type": "string"}),
            // Generators take 32 bits without a format.
            Self::Integer => json!({"type": "integer", "format": "int64"}),
            Self::Number => json!({"type": "number", "format": "double"}),
            Self::String | Self::Boolean => json!({"type": self.to_string()}),
            Self::Json => json!({}),
            Self::OneOf(names) => json!({"type": "string", "enum": names}),
            Self::List(of) => json!({"type": "array", "items": of.schema()}),
        }
    }

    /// Returns it as it is declared.
    pub(crate) fn term(&self) -> Term {
        match self {
            Self::OneOf(names) => Term::structure(
                "oneof",
                [Term::List(names.iter().map(|it| Term::atom(&**it)).collect())],
            ),
            Self::List(of) => Term::structure("list", [of.term()]),
            _ => Term::atom(PLAIN.iter().find(|it| it.1 == *self).map_or("", |it| it.0)),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.term().fmt(f)
    }
}
