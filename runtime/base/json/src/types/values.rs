//! Which terms a type has, and how it spells them.
//!
//! A term has a type whatever its [spelling](synod_term::spelling), so a program's values pass on both engines alike.

use super::dates::{is_date, is_time};
use super::{NULL, Record, Type};
use crate::dicts::from_dicts;
use crate::shape::{items, key};
use crate::write::to_text;
use std::fmt;
use synod_term::Term;

/// A part of a value that lacks its type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The way to that part, such as `.tags[2]`.
    pub path: String,
    /// Its type, as declared.
    pub expected: Term,
    /// The part.
    pub found: Term,
}

impl Mismatch {
    fn below(mut self, step: fmt::Arguments<'_>) -> Self {
        self.path = format!("{step}{}", self.path);
        self
    }

    /// The way to the part in a record, such as `tags[2]`.
    pub fn column(&self) -> &str {
        self.path.strip_prefix('.').unwrap_or(&self.path)
    }

    /// Returns the first argument of its `error/2`.
    pub fn formal(&self) -> Term {
        match self.found.is_ground() {
            true => Term::structure("type_error", [self.expected.clone(), self.found.clone()]),
            false => Term::atom("instantiation_error"),
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let found = format!("{:#}", self.found);
        write!(f, "{}: expected {:#}, found {found:.60}", self.column(), self.expected)
    }
}

pub(super) fn is_null(value: &Term) -> bool {
    matches!(value, Term::Atom(name) if &**name == NULL)
}

impl Type {
    /// Checks that a value has this type.
    pub fn check(&self, value: &Term) -> Result<(), Mismatch> {
        self.check_as(value, false)
    }

    /// Checks that a term of a program's text can have this type once its variables are bound.
    pub fn check_pattern(&self, value: &Term) -> Result<(), Mismatch> {
        self.check_as(value, true)
    }

    fn check_as(&self, value: &Term, is_pattern: bool) -> Result<(), Mismatch> {
        let each = |of: &Self, items: &[Term]| {
            items.iter().enumerate().try_for_each(|(n, it)| {
                of.check_as(it, is_pattern).map_err(|it| it.below(format_args!("[{n}]")))
            })
        };
        let is_open = || is_pattern && !value.is_ground();
        let fits = match (self, value) {
            (_, Term::Var(_)) => is_pattern,
            (Self::String, Term::String(_)) => true,
            (Self::String, Term::List(_) | Term::Partial(..)) => {
                value.as_text().is_some() || is_open()
            }
            (Self::Date, Term::String(_) | Term::List(_) | Term::Partial(..)) => {
                value.as_text().is_some_and(|it| is_date(&it)) || is_open()
            }
            (Self::Time, Term::Float(seconds)) => is_time(*seconds),
            (Self::Optional(_), _) if is_null(value) => true,
            (Self::Optional(of), _) => return of.check_as(value, is_pattern),
            (Self::List(of), Term::Partial(items, _)) if is_open() => return each(of, items),
            (Self::List(of), Term::List(items)) => return each(of, items),
            (Self::List(of), _) => items(value).is_ok_and(|chars| each(of, &chars).is_ok()),
            (Self::Record(record), _) => return record.check_as(value, is_pattern),
            (Self::Term, _) => is_pattern || value.is_data(),
            // An export on SWI-Prolog may answer with dicts.
            (Self::Json, _) if is_pattern => is_open() || to_text(&from_dicts(value)).is_ok(),
            (Self::Json, _) => to_text(value).is_ok(),
            _ => self.has_constant(value) || key(value).is_ok_and(|it| self.has_atom(it)),
        };
        fits.then_some(()).ok_or_else(|| mismatch(self.term(), value))
    }

    pub(super) fn has_atom(&self, name: &str) -> bool {
        match self {
            Self::Atom => true,
            Self::OneOf(names) => names.iter().any(|it| it == name),
            _ => false,
        }
    }

    /// Whether a value of this type is its own JSON term.
    pub(super) fn has_constant(&self, value: &Term) -> bool {
        match (self, value) {
            (Self::Integer | Self::Number, Term::Integer(_) | Term::Big(_))
            | (Self::Number, Term::Float(_)) => true,
            (Self::Boolean, Term::Atom(name)) => matches!(&**name, "true" | "false"),
            _ => false,
        }
    }

    /// Spells the text in a value as a string or as a list, as the type says. What lacks the type stays as it is.
    pub fn spell(&self, value: &mut Term) {
        match (self, &mut *value) {
            (Self::String | Self::Date, Term::List(_)) => {
                if let Some(text) = value.as_text().map(Box::<str>::from) {
                    *value = Term::String(text);
                }
            }
            (Self::List(_), Term::String(_)) => spell_as_list(value),
            (Self::List(of), Term::List(items) | Term::Partial(items, _)) => {
                items.iter_mut().for_each(|it| of.spell(it));
            }
            (Self::Optional(of), _) => of.spell(value),
            (Self::Record(record), _) => record.spell(value),
            (Self::Json, _) => spell_json(value),
            _ => {}
        }
    }
}

fn mismatch(expected: Term, found: &Term) -> Mismatch {
    Mismatch { path: String::new(), expected, found: found.clone() }
}

fn spell_as_list(value: &mut Term) {
    if let Term::String(text) = value {
        *value = Term::List(text.chars().map(|c| Term::atom(c.to_string())).collect());
    }
}

/// In a JSON term, only `array/1` and `object/1` have a list.
fn spell_json(json: &mut Term) {
    let mut pending = vec![json];
    while let Some(part) = pending.pop() {
        match part.functor() {
            Some(("array" | "object", 1)) => {
                for list in part.parts_mut() {
                    spell_as_list(list);
                    pending.extend(list.parts_mut());
                }
            }
            Some(("=", 2)) => pending.extend(part.parts_mut().skip(1)),
            _ => Type::String.spell(part),
        }
    }
}

impl Record {
    /// Returns the arguments of a compound of its name and arity.
    pub fn values<'a>(&self, value: &'a Term) -> Option<&'a [Term]> {
        match value {
            Term::Compound(name, args) if **name == *self.name => {
                (args.len() == self.columns.len()).then_some(args)
            }
            _ => None,
        }
    }

    /// Checks that a compound has its types.
    pub fn check(&self, value: &Term) -> Result<(), Mismatch> {
        self.check_as(value, false)
    }

    /// As [`Type::check_pattern`].
    pub fn check_pattern(&self, value: &Term) -> Result<(), Mismatch> {
        self.check_as(value, true)
    }

    fn check_as(&self, value: &Term, is_pattern: bool) -> Result<(), Mismatch> {
        let values = self.values(value).ok_or_else(|| mismatch(self.term(), value))?;
        self.columns.iter().zip(values).try_for_each(|(column, value)| {
            let checked = column.kind.check_as(value, is_pattern);
            checked.map_err(|it| it.below(format_args!(".{}", column.name)))
        })
    }

    /// As [`Type::spell`].
    pub fn spell(&self, value: &mut Term) {
        if self.values(value).is_some() {
            self.columns.iter().zip(value.parts_mut()).for_each(|(it, value)| it.kind.spell(value));
        }
    }
}
