//! Events as rows of tables: CSV, JSON lines, and Prolog terms one a line. `log export --events` writes them and
//! `broadcast --lines` reads them.
//!
//! A [`Template`] says which part of an event is in which column. A cell is data whatever it contains; the only text
//! that is parsed as Prolog is that of a column `term`, and of columns that the template gives the type `term`.

mod cell;
mod columns;
mod csv_rows;
mod decode;
mod json_rows;
mod read;
mod stream;
mod template;
#[cfg(test)]
mod tests;
mod write;

use clap::ValueEnum;
pub(crate) use read::{ReadError, Rows, has_term};
pub(crate) use stream::RowStream;
pub(crate) use template::Template;
pub(crate) use write::{EventRow, RowWriter};

/// The name of the column, or of the member, that holds a whole event as Prolog writes it.
const TERM: &str = "term";

/// A format of tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// A JSON object a line
    Jsonl,
    /// Comma-separated values with a header (RFC 4180)
    Csv,
}
