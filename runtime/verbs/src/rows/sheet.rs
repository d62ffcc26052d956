//! Values as the cells of a table that is read again as the same values.

use super::cell::{guarded, quoted, text_of};
use super::decimal::{Decimal, respelled};
use super::template::{Kind, is_number};
use synod_term::Term;

/// How a table is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Style {
    /// Whether numbers have a decimal comma, and semicolons separate the cells.
    pub(crate) has_comma: bool,
    /// Whether `""` differs from `[]`.
    pub(crate) has_spellings: bool,
}

/// A column, whose type is the plainest that all of its values fit.
#[derive(Clone, Debug)]
pub(crate) struct SheetColumn {
    pub(crate) name: String,
    /// `None` while it has no value.
    kind: Option<Kind>,
    /// Whether a reader would not find the type by itself.
    is_named: bool,
}

impl SheetColumn {
    pub(crate) fn new(name: String) -> Self {
        Self { name, kind: None, is_named: false }
    }

    pub(crate) fn is_used(&self) -> bool {
        self.kind.is_some()
    }

    fn kind(&self) -> Kind {
        self.kind.unwrap_or(Kind::Auto)
    }
}

impl Style {
    fn separator(self) -> u8 {
        if self.has_comma { b';' } else { b',' }
    }

    /// Widens the types of the columns for a row.
    pub(crate) fn fit(self, columns: &mut [SheetColumn], row: &[Option<Term>]) {
        // A reader passes over a row of empty cells.
        let mut is_blank = row.iter().flatten().all(|it| text_of(it).trim().is_empty());
        // Without separators, nothing tells a reader what the point of `1.234` means.
        let is_alone = row.iter().flatten().count() == 1;
        for (column, value) in columns.iter_mut().zip(row) {
            let Some(value) = value else { continue };
            let kind = match value {
                _ if std::mem::take(&mut is_blank) => Kind::Term,
                Term::Integer(_) | Term::Big(_) | Term::Float(_) => Kind::Number,
                Term::Atom(_) => Kind::Atom,
                Term::String(_) => Kind::String,
                empty if *empty == Term::EMPTY && !self.has_spellings => Kind::String,
                _ => Kind::Term,
            };
            let kind = if column.kind.is_none_or(|it| it == kind) { kind } else { Kind::Term };
            column.kind = Some(kind);
            column.is_named = column.is_named
                || matches!(kind, Kind::String | Kind::Term)
                || is_alone && matches!(value, Term::Float(_))
                || !is_evident(value, &column.name);
        }
    }

    pub(crate) fn write_header<'a>(
        self,
        columns: impl Iterator<Item = &'a SheetColumn>,
        out: &mut String,
    ) {
        let name = |it: &SheetColumn| match it.is_named {
            true => format!("{}:{}", it.name, it.kind().name()),
            false => it.name.clone(),
        };
        self.write(columns.map(name), out);
    }

    pub(crate) fn write_row<'a>(
        self,
        cells: impl Iterator<Item = (&'a SheetColumn, Option<Term>)>,
        out: &mut String,
    ) {
        let cell = |(column, value): (&SheetColumn, Option<Term>)| {
            value.map(|value| self.cell(column.kind(), &value)).unwrap_or_default()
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

    fn cell(self, kind: Kind, value: &Term) -> String {
        let text = match value {
            Term::Float(_) if self.has_comma => return value.to_string().replace('.', ","),
            Term::Integer(_) | Term::Big(_) | Term::Float(_) => return value.to_string(),
            _ if kind != Kind::Term => text_of(value),
            // `1,5` would be a number.
            _ if value.predicate() == Some((",", 2)) => format!("({value})"),
            _ => guarded(&value.to_string()),
        };
        // Spreadsheets split at any of these, and some keep a number in quotes as text.
        let needs_quotes = text.contains([',', ';', '\t', '|', '"', '\r', '\n'])
            || text.trim() != text
            || text.starts_with(|c: char| c.is_ascii_digit());
        if needs_quotes { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    }
}

/// Whether a number or an atom is read again from a column without a type.
fn is_evident(value: &Term, name: &str) -> bool {
    matches!(value, Term::Integer(_)) || {
        let text = text_of(value);
        let is_like_number = || respelled(&text, Some(Decimal::Point), true) != Ok(None);
        text != name
            && (is_number(value) || !is_like_number())
            && quoted(&text).value(Kind::Auto).as_ref() == Ok(value)
    }
}
