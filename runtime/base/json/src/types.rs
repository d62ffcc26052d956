//! The types of columns, and of the arguments of typed exports, as programs declare them.

mod convert;
mod dates;
mod json_schema;
#[cfg(test)]
mod tests;
mod values;

pub(crate) use convert::members_named;
pub use values::Mismatch;

use crate::shape::{items, key};
use std::fmt;
use synod_term::Term;

/// The deepest nesting of a type.
const MAX_LEVELS: usize = 16;
/// The value of `optional(Type)` that is absent.
pub const NULL: &str = "null";

const TYPES: &str = "use string, atom, integer, number, boolean, date, time, json, term, oneof(Atoms), list(Type), optional(Type), or a record such as point(x:number, y:number)";

/// The type of a column or an argument.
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
    /// A day, as the string `"2027-01-31"` on both sides.
    Date,
    /// A float of seconds since 1970. In JSON it is a string of RFC 3339.
    Time,
    /// Any value, as the term of `json_text/2`.
    Json,
    /// Any ground term. In JSON it is a string with its Prolog text.
    Term,
    /// One of these atoms.
    OneOf(Vec<String>),
    /// An array that is a list in Prolog.
    List(Box<Self>),
    /// A value, or [`NULL`].
    Optional(Box<Self>),
    /// An object that is a compound in Prolog.
    Record(Record),
}

/// A compound whose arguments have names and types: `point(x:number, y:number)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The name of the compound.
    pub name: String,
    /// Its arguments.
    pub columns: Vec<Column>,
}

/// `name:Type`, or `name:Type = Default`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type.
    pub kind: Type,
    /// Its declared default, spelled as the type says.
    pub default: Option<Term>,
}

const PLAIN: [(&str, Type); 9] = [
    ("string", Type::String),
    ("atom", Type::Atom),
    ("integer", Type::Integer),
    ("number", Type::Number),
    ("boolean", Type::Boolean),
    ("date", Type::Date),
    ("time", Type::Time),
    ("json", Type::Json),
    ("term", Type::Term),
];

/// Returns the error of a wrong declaration, to be thrown.
pub(crate) fn wrong(domain: &str, culprit: &Term, hint: &str) -> Term {
    let formal = Term::structure("domain_error", [Term::atom(domain), culprit.clone()]);
    Term::structure("error", [formal, Term::atom(hint)])
}

/// Returns the two sides of an operator.
pub(crate) fn sides<'a>(term: &'a Term, operator: &str) -> Option<(&'a Term, &'a Term)> {
    match term {
        Term::Compound(name, args) if &**name == operator && args.len() == 2 => {
            Some((&args[0], &args[1]))
        }
        _ => None,
    }
}

/// Splits `Declared = Default`.
pub(crate) fn without_default(term: &Term) -> (&Term, Option<&Term>) {
    sides(term, "=").map_or((term, None), |(declared, default)| (declared, Some(default)))
}

impl Type {
    /// Reads a declared type. The error says what to write.
    pub fn of(term: &Term) -> Result<Self, String> {
        Self::nested(term, 0)
    }

    fn nested(term: &Term, level: usize) -> Result<Self, String> {
        if level > MAX_LEVELS {
            return Err(format!("nest a type at most {MAX_LEVELS} deep"));
        }
        let unknown = || format!("{:.60} is not a type: {TYPES}", term.to_string());
        match (term.predicate().ok_or_else(unknown)?, term.parts().next()) {
            (_, Some(first)) if sides(without_default(first).0, ":").is_some() => {
                Record::nested(term, level + 1).map(Self::Record).map_err(|(_, hint)| hint)
            }
            (("list", 1), Some(of)) => Ok(Self::List(Self::nested(of, level + 1)?.into())),
            (("optional", 1), Some(of)) => Ok(match Self::nested(of, level + 1)? {
                same @ Self::Optional(_) => same,
                of => Self::Optional(of.into()),
            }),
            (("oneof", 1), Some(list)) => {
                let list = items(list).map_err(|_| unknown())?;
                let names: Option<Vec<_>> =
                    list.iter().map(|it| key(it).ok().map(str::to_owned)).collect();
                names.filter(|it| !it.is_empty()).map(Self::OneOf).ok_or_else(unknown)
            }
            ((name, 0), _) => {
                PLAIN.into_iter().find(|it| it.0 == name).map(|it| it.1).ok_or_else(unknown)
            }
            _ => Err(unknown()),
        }
    }

    /// Returns it as it is declared.
    pub fn term(&self) -> Term {
        match self {
            Self::OneOf(names) => Term::structure(
                "oneof",
                [Term::List(names.iter().map(|it| Term::atom(&**it)).collect())],
            ),
            Self::List(of) => Term::structure("list", [of.term()]),
            Self::Optional(of) => Term::structure("optional", [of.term()]),
            Self::Record(record) => record.term(),
            _ => Term::atom(PLAIN.iter().find(|it| it.1 == *self).map_or("", |it| it.0)),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#}", self.term())
    }
}

impl Record {
    /// The error has the part that is wrong, and what to write.
    pub(crate) fn nested(term: &Term, level: usize) -> Result<Self, (&Term, String)> {
        let hint = || "write name:Type for each argument".to_owned();
        let Term::Compound(name, arguments) = term else { return Err((term, hint())) };
        let mut columns: Vec<Column> = Vec::new();
        for argument in arguments {
            let (declared, default) = without_default(argument);
            let Some((Term::Atom(name), kind)) = sides(declared, ":") else {
                return Err((argument, hint()));
            };
            if columns.iter().any(|it| it.name == **name) {
                return Err((argument, "give each argument a name of its own".to_owned()));
            }
            let column = Type::nested(kind, level).and_then(|it| Column::new(name, it, default));
            columns.push(column.map_err(|hint| (argument, hint))?);
        }
        Ok(Self { name: name.to_string(), columns })
    }

    /// Returns the place of a column, from 0.
    pub fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|it| it.name == name)
    }

    /// Returns it as it is declared.
    pub fn term(&self) -> Term {
        Term::Compound(self.name.as_str().into(), self.columns.iter().map(Column::term).collect())
    }
}

impl Column {
    pub(crate) fn new(name: &str, kind: Type, default: Option<&Term>) -> Result<Self, String> {
        let mut default = default.cloned();
        if let Some(value) = &mut default {
            kind.check(value).map_err(|_| format!("give {name} a default of the type {kind}"))?;
            kind.spell(value);
        }
        Ok(Self { name: name.to_owned(), kind, default })
    }

    /// Returns the value that it has when none is given; `None` if one is required.
    pub fn when_missing(&self) -> Option<Term> {
        let null = || matches!(self.kind, Type::Optional(_)).then(|| Term::atom(NULL));
        self.default.clone().or_else(null)
    }

    fn term(&self) -> Term {
        let declared = Term::structure(":", [Term::atom(&*self.name), self.kind.term()]);
        match &self.default {
            Some(default) => Term::structure("=", [declared, default.clone()]),
            None => declared,
        }
    }
}
