//! Events as rows of tables: CSV, JSON lines, and Prolog terms one a line. `log export --events` writes them and
//! `broadcast --lines` reads them. `facts --csv` and `import` do the same with facts.
//!
//! A [`Template`] says which part of an event is in which column. A cell is data whatever it contains; the only text
//! that is parsed as Prolog is that of a column `term`, and of columns whose type is `term`, a list or a record.

mod cell;
mod clauses;
mod columns;
mod csv_rows;
mod decimal;
mod declared;
#[cfg(test)]
mod declared_tests;
mod decode;
#[cfg(test)]
mod fact_tests;
mod json_objects;
mod json_rows;
mod names;
mod read;
mod sheet;
mod source;
mod stream;
mod survey;
mod table;
mod template;
#[cfg(test)]
mod tests;
mod typed;
mod write;

use clap::ValueEnum;
pub(crate) use clauses::read_clauses;
pub(crate) use decimal::Decimal;
pub(crate) use declared::Declared;
pub(crate) use decode::encoding;
pub(crate) use names::places_of;
pub(crate) use read::{ReadError, Row, Rows, has_term};
pub(crate) use sheet::{SheetColumn, Style};
pub(crate) use source::Source;
pub(crate) use stream::RowStream;
pub(crate) use survey::{Assumption, Survey};
pub(crate) use table::{Hints, Shape, Table};
pub(crate) use template::Template;
pub(crate) use write::{EventRow, RowWriter};

/// The name of the column, or of the member, that holds a whole event as Prolog writes it.
const TERM: &str = "term";

/// A format of tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// One JSON object per line
    Jsonl,
    /// Comma-separated values with a header (RFC 4180)
    Csv,
}
