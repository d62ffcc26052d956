//! Values as the cells of a table that is read again as the same values.

use super::cell::{Cell, guarded, quoted, text_of};
use super::decimal::{Decimal, respelled};
use super::template::is_number;
use super::typed::{self, is_nested, required};
use synod_json::{Column, NULL, Type};
use synod_term::Term;

/// How a table is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Style {
    /// Whether numbers have a decimal comma, and semicolons separate the cells.
    pub(crate) has_comma: bool,
    /// Whether `""` differs from `[]`.
    pub(crate) has_spellings: bool,
}

/// A column, whose type is the declared one, or else the plainest that all of its values fit.
#[derive(Clone, Debug)]
pub(crate) struct SheetColumn {
    pub(crate) name: String,
    /// `None` while it has no value.
    kind: Option<Type>,
    is_declared: bool,
    /// Whether a reader would not find the type by itself.
    is_named: bool,
}

impl SheetColumn {
    pub(crate) fn new(name: String) -> Self {
        Self { name, kind: None, is_declared: false, is_named: false }
    }

    pub(crate) fn declared(column: &Column) -> Self {
        Self {
            kind: Some(column.kind.clone()),
            is_declared: true,
            ..Self::new(column.name.clone())
        }
    }

    pub(crate) fn is_used(&self) -> bool {
        self.kind.is_some()
    }

    fn kind(&self) -> &Type {
        self.kind.as_ref().unwrap_or(&Type::Term)
    }
}

impl Style {
    fn separator(self) -> u8 {
        if self.has_comma { b';' } else { b',' }
    }

    /// Widens the types of the columns for a row.
    pub(crate) fn fit(self, columns: &mut [SheetColumn], row: &[Option<Term>]) {
        if columns.iter().any(|it| it.is_declared) {
            return self.fit_declared(columns, row);
        }
        // A reader passes over a row of empty cells.
        let mut is_blank = row.iter().flatten().all(|it| text_of(it).trim().is_empty());
        // Without separators, nothing tells a reader what the point of `1.234` means.
        let is_alone = row.iter().flatten().count() == 1;
        for (column, value) in columns.iter_mut().zip(row) {
            let Some(value) = value else { continue };
            let kind = match value {
                _ if std::mem::take(&mut is_blank) => Type::Term,
                Term::Integer(_) | Term::Big(_) | Term::Float(_) => Type::Number,
                Term::Atom(_) => Type::Atom,
                Term::String(_) => Type::String,
                empty if *empty == Term::EMPTY && !self.has_spellings => Type::String,
                _ => Type::Term,
            };
            let kind =
                if column.kind.as_ref().is_none_or(|it| *it == kind) { kind } else { Type::Term };
            column.is_named = column.is_named
                || matches!(kind, Type::String | Type::Term)
                || is_alone && matches!(value, Term::Float(_))
                || !is_evident(value, &column.name);
            column.kind = Some(kind);
        }
    }

    /// Makes Prolog text of a declared column whose usual cells would not be read again as the same values.
    fn fit_declared(self, columns: &mut [SheetColumn], row: &[Option<Term>]) {
        let cells = || {
            let all = columns.iter().zip(row.iter().flatten());
            all.map(|(it, value)| {
                (&it.name, self.cell(it.kind(), value).trim_matches('"').trim().to_owned())
            })
        };
        // A reader passes over a row of empty cells, and refuses a second header.
        let mut is_lost = cells().all(|it| it.1.is_empty()) || cells().all(|it| *it.0 == it.1);
        for (column, value) in columns.iter_mut().zip(row.iter().flatten()) {
            let kind = column.kind();
            // JSON has no atoms.
            let read_again = || typed::value(Cell::Text(json_of(kind, value)?), kind).ok();
            // The text of a time has only microseconds.
            let is_rounded = |kind: &Type| {
                let json = kind.write(value, false);
                json.and_then(|it| kind.read(&it).ok()).as_ref() != Some(value)
            };
            if std::mem::take(&mut is_lost)
                || is_nested(kind) && read_again().as_ref() != Some(value)
                || *required(kind) == Type::Time && is_rounded(kind)
            {
                (column.kind, column.is_named) = (Some(Type::Term), true);
            }
            column.is_named |= row.len() == 1 && matches!(value, Term::Float(_));
        }
    }

    pub(crate) fn write_header<'a>(
        self,
        columns: impl Iterator<Item = &'a SheetColumn>,
        out: &mut String,
    ) {
        let name = |it: &SheetColumn| match it.is_named {
            true => in_quotes(format!("{}:{}", it.name, it.kind())),
            false => in_quotes(guarded(&it.name)),
        };
        self.write(columns.map(name), out);
    }

    pub(crate) fn write_row<'a>(
        self,
        cells: impl Iterator<Item = (&'a SheetColumn, Option<Term>)>,
        out: &mut String,
    ) {
        let cell = |(column, value): (&SheetColumn, Option<Term>)| {
            let text = value.map(|value| self.cell(column.kind(), &value));
            // Only a declared column has absent values, from which an empty text has to differ.
            text.filter(|text| column.is_declared || text != "\"\"").unwrap_or_default()
        };
        self.write(cells.map(cell), out);
    }

    fn write(self, cells: impl Iterator<Item = String>, out: &mut String) {
        for (n, cell) in cells.enumerate() {
            out.extend((n > 0).then(|| char::from(self.separator())));
            out.push_str(&cell);
        }
        out.push_str("\r\n");
    }

    fn cell(self, kind: &Type, value: &Term) -> String {
        let text = match value {
            Term::Atom(name) if &**name == NULL && matches!(kind, Type::Optional(_)) => {
                return String::new();
            }
            _ if is_nested(kind) => json_of(kind, value).unwrap_or_default(),
            _ if *required(kind) == Type::Time => {
                kind.write(value, false).map(|it| text_of(&it)).unwrap_or_default()
            }
            // The atom `[]` is stored as the empty list is.
            Term::List(_) if matches!(required(kind), Type::Atom | Type::OneOf(_)) => {
                "[]".to_owned()
            }
            Term::Float(_) if self.has_comma => return value.to_string().replace('.', ","),
            Term::Integer(_) | Term::Big(_) | Term::Float(_) => return value.to_string(),
            _ if *required(kind) != Type::Term => text_of(value),
            // `1,5` would be a number.
            _ if value.predicate() == Some((",", 2)) => format!("({value})"),
            _ => guarded(&value.to_string()),
        };
        in_quotes(text)
    }
}

fn json_of(kind: &Type, value: &Term) -> Option<String> {
    synod_json::to_text(&kind.write(value, false)?).ok()
}

/// Puts a text in quotes if it needs them.
fn in_quotes(text: String) -> String {
    // Spreadsheets split at any of these, and some keep a number in quotes as text. An empty cell is no value.
    let needs_quotes = text.contains([',', ';', '\t', '|', '"', '\r', '\n'])
        || text.trim() != text
        || text.chars().next().is_none_or(|c| c.is_ascii_digit());
    if needs_quotes { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

/// Whether a number or an atom is read again from a column without a type.
fn is_evident(value: &Term, name: &str) -> bool {
    matches!(value, Term::Integer(_)) || {
        let text = text_of(value);
        let is_like_number = || respelled(&text, Some(Decimal::Point), true) != Ok(None);
        text != name
            && (is_number(value) || !is_like_number())
            && quoted(&text).untyped().as_ref() == Ok(value)
    }
}
