//! How a type makes a term of JSON, and the same JSON of that term again.

use super::dates::{HOW_DATE, HOW_TIME, is_date, read_time, write_time};
use super::values::is_null;
use super::{Column, Record, Type};
use crate::dicts::from_dicts;
use crate::shape::{items, key, member};
use crate::write::to_text;
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// Returns the values that a JSON object has for a name.
pub(crate) fn members_named<'a>(object: &'a Term, name: &'a str) -> impl Iterator<Item = &'a Term> {
    let members = object.parts().flat_map(Term::parts).flat_map(member);
    members.filter(move |it| it.0 == name).map(|it| it.1)
}

impl Type {
    /// Converts a JSON term to a value with its spellings. The error continues the name of the field.
    pub fn read(&self, json: &Term) -> Result<Term, String> {
        match (self, json) {
            (Self::Json, _) | (Self::String, Term::String(_)) => Ok(json.clone()),
            (Self::Optional(_), _) if is_null(json) => Ok(json.clone()),
            (Self::Optional(of), _) => match of.read(json)? {
                value if is_null(&value) => Err(format!(
                    ": {self} cannot tell the text \"null\" from no value: declare optional(string)"
                )),
                value => Ok(value),
            },
            (Self::Term, Term::String(text)) => match read_as_written(text, Dialect::Scryer) {
                Ok(term) if term.is_data() => Ok(term),
                Ok(_) => Err(format!(": expected a term without variables, found {text:.60}")),
                Err(why) => Err(format!(": expected the text of a term: {why}")),
            },
            (Self::Date, Term::String(text)) if is_date(text) => Ok(json.clone()),
            (Self::Date, Term::String(text)) => Err(format!(": {text:.60} is no date: {HOW_DATE}")),
            (Self::Time, Term::String(text)) => read_time(text)
                .map(Term::Float)
                .ok_or_else(|| format!(": {text:.60} is no time: {HOW_TIME}")),
            (_, Term::String(text)) if self.has_atom(text) => Ok(Term::Atom(text.clone())),
            (Self::List(of), Term::Compound(name, args)) if &**name == "array" => {
                let read = |(n, item)| of.read(item).map_err(|why| format!("[{n}]{why}"));
                let items = args.iter().flat_map(Term::parts).enumerate();
                items.map(read).collect::<Result<_, _>>().map(Term::List)
            }
            (Self::Record(record), Term::Compound(name, _)) if &**name == "object" => {
                record.read(json).map_err(|why| format!(".{why}"))
            }
            _ if self.has_constant(json) => Ok(json.clone()),
            _ => Err(format!(": expected {self}, found {:.60}", to_text(json).unwrap_or_default())),
        }
    }

    /// Converts a value to a JSON term, if it has this type. Only with spellings is a list in `json` told from a string.
    pub fn write(&self, value: &Term, has_spellings: bool) -> Option<Term> {
        match (self, value) {
            (Self::Json, _) => Some(if has_spellings { from_dicts(value) } else { value.clone() })
                .filter(|it| to_text(it).is_ok()),
            (Self::Term, _) => value.is_data().then(|| Term::String(format!("{value:#}").into())),
            (Self::Optional(_), _) if is_null(value) => Some(value.clone()),
            (Self::Optional(of), _) => of.write(value, has_spellings),
            (Self::Record(record), _) => record.write(value, has_spellings),
            // Sent back, it would be a string and match nothing.
            (Self::String, Term::Atom(_)) => None,
            (Self::String, _) => Some(Term::String(value.as_text()?.into())),
            (Self::Date, _) => self.check(value).ok().and(Self::String.write(value, false)),
            (Self::Time, Term::Float(seconds)) => write_time(*seconds).map(Term::string),
            (Self::List(of), _) => {
                let all: Option<_> =
                    items(value).ok()?.iter().map(|it| of.write(it, has_spellings)).collect();
                Some(Term::structure("array", [Term::List(all?)]))
            }
            _ if self.has_constant(value) => Some(value.clone()),
            _ => key(value).ok().filter(|it| self.has_atom(it)).map(|it| Term::String(it.into())),
        }
    }
}

impl Column {
    /// Takes its value from a JSON object. The error begins with its name.
    pub fn read(&self, object: &Term) -> Result<Term, String> {
        let (Self { name, kind, .. }, mut given) = (self, members_named(object, &self.name));
        match (given.next(), given.next()) {
            (Some(_), Some(_)) => Err(format!("{name} is given twice")),
            (Some(value), None) => kind.read(value).map_err(|why| format!("{name}{why}")),
            (None, _) => {
                self.when_missing().ok_or_else(|| format!("{name} is missing: expected {kind}"))
            }
        }
    }
}

impl Record {
    /// Converts a JSON object, whose other members are ignored. The error begins with the name of a column.
    pub fn read(&self, object: &Term) -> Result<Term, String> {
        let values = self.columns.iter().map(|it| it.read(object)).collect::<Result<_, _>>()?;
        Ok(Term::Compound(self.name.as_str().into(), values))
    }

    /// Converts a compound to a JSON object, if it has these types.
    pub fn write(&self, value: &Term, has_spellings: bool) -> Option<Term> {
        let pair = |(it, value): (&Column, &Term)| {
            let json = it.kind.write(value, has_spellings)?;
            Some(Term::structure("=", [Term::atom(&*it.name), json]))
        };
        let pairs = self.columns.iter().zip(self.values(value)?).map(pair);
        Some(Term::structure("object", [Term::List(pairs.collect::<Option<_>>()?)]))
    }
}
