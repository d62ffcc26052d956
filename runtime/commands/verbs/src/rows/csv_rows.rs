//! Rows of CSV as people and spreadsheets save it.

use super::TERM;
use super::cell::{Cell, cell, has_thousands, quoted, text_of, unguarded};
use super::columns::{Places, Target, like};
use super::decimal::{Decimal, respelled};
use super::declared::Declared;
use super::template::{Kind, is_number, typed};
use super::typed::required;
use csv::{ReaderBuilder, StringRecord};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use synod_json::Type;

/// The separators that programs use, in the order in which they are tried.
pub(super) const SEPARATORS: [u8; 4] = *b",;\t|";
/// The header may follow titles and the like; it is among this many rows.
pub(super) const MAX_ABOVE: usize = 20;

/// Where the columns are.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub(super) separator: u8,
    header: StringRecord,
    /// How many rows there are up to the header, with it.
    pub(super) above: usize,
    /// The number of cells in the header.
    width: usize,
    /// The cell of each column.
    places: Places,
    /// The cells without a name, which must be empty.
    unnamed: Vec<usize>,
    /// Whether all of the header stands in quotes. Then `""` is an empty cell, and not an empty text.
    quotes_all: bool,
    /// The cell with the whole event, as exports have it.
    whole: Option<usize>,
    numbers: Option<Numbers>,
}

/// How numbers are read where they may have other forms than that of JSON.
#[derive(Clone, Copy, Debug)]
struct Numbers {
    decimal: Option<Decimal>,
    is_point_likely: bool,
}

impl Layout {
    /// Finds the header, and by it the separator.
    pub(super) fn find(text: &str, target: Target<'_>) -> Result<Self, String> {
        Self::find_by(text, target, |cell| cell)
    }

    /// The same, where the name of a column is a part of its cell.
    pub(super) fn find_by(
        text: &str,
        target: Target<'_>,
        name: fn(&str) -> &str,
    ) -> Result<Self, String> {
        for separator in SEPARATORS {
            for (above, row) in (1..=MAX_ABOVE).zip(records(text, separator)) {
                let Ok(row) = row else { break };
                if let Some(places) = target.places(row.iter().map(name)) {
                    let (width, whole) =
                        (width(&row), row.iter().position(|name| name.trim() == TERM));
                    let layout = Self::in_order(text, separator, above - 1, Some(row), width)?;
                    return Self { places, whole, ..layout }.checked(text);
                }
            }
        }
        let names = target.names().join(", ");
        // The separator that makes most cells is most likely the right one.
        let first = |separator: &u8| records(text, *separator).next().and_then(Result::ok);
        let header = SEPARATORS.iter().filter_map(first).max_by_key(StringRecord::len);
        Err(match header {
            Some(header) => {
                let found: Vec<&str> = header.iter().map(str::trim).collect();
                format!(
                    "no header names each of these columns once: {names}; the first row is: {}",
                    found.join(", ")
                )
            }
            None => "the file is empty".to_owned(),
        })
    }

    /// Takes the first of the rows that name most columns of a declaration for the header. The error has its line.
    pub(super) fn of_declared(text: &str, declared: &Declared) -> Result<Self, (usize, String)> {
        let rows = SEPARATORS.into_iter().flat_map(|separator| {
            let rows = records(text, separator).take(MAX_ABOVE).flatten().enumerate();
            rows.map(move |(above, row)| (separator, above, row))
        });
        let named = |row: &StringRecord| {
            row.iter().filter_map(|it| declared.column(typed(it).0)).collect::<BTreeSet<_>>().len()
        };
        let best = rows.min_by_key(|(_, above, row)| (Reverse(named(row)), *above));
        let (separator, above, row) = best.filter(|(.., row)| named(row) > 0).ok_or_else(|| {
            let names = declared.names(|_| true);
            (1, format!("no header names any of the columns {names}: say --rename NAME=COLUMN, or --no-header"))
        })?;
        let (line, width) = (line_of(text, row.position()), width(&row));
        let names = || row.iter().take(width).map(|it| typed(it).0).enumerate();
        let places =
            declared.places(names().filter(|it| !it.1.is_empty())).map_err(|why| (line, why))?;
        let unnamed =
            names().filter(|it| it.1.is_empty() && !declared.ignores("")).map(|it| it.0).collect();
        Self::in_order(text, separator, above, Some(row), width)
            .and_then(|layout| Self { places, unnamed, ..layout }.checked(text))
            .map_err(|why| (line, why))
    }

    /// Returns the layout whose columns are the first cells, below so many rows and a header.
    pub(super) fn in_order(
        text: &str,
        separator: u8,
        above: usize,
        header: Option<StringRecord>,
        width: usize,
    ) -> Result<Self, String> {
        let quotes = header.as_ref().map(|it| check_quotes(text, it, separator)).transpose();
        let quotes = quotes.map_err(|why| format!("in the header, {why}"))?;
        let (above, header) = (above + usize::from(header.is_some()), header.unwrap_or_default());
        Ok(Self {
            separator,
            header,
            above,
            width,
            places: (0..width).map(Some).collect(),
            unnamed: Vec::new(),
            quotes_all: quotes.is_some_and(|all| all.iter().all(Option::is_some)),
            whole: None,
            numbers: None,
        })
    }

    /// The header's cell for each column.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.places.iter().map(|place| place.and_then(|it| self.header.get(it)).unwrap_or_default())
    }

    /// Has numbers read by a convention, or refused if they depend on one.
    pub(super) fn read_numbers_by(&mut self, decimal: Option<Decimal>) {
        // Programs that write decimal commas put something else between cells, which one column does not show.
        let is_known = self.width > 1 || self.names().any(|name| typed(name).1 != Kind::Auto);
        if self.width == 1 && self.separator == b',' && decimal == Some(Decimal::Comma) {
            self.separator = b';';
        }
        self.numbers =
            Some(Numbers { decimal, is_point_likely: is_known && self.separator == b',' });
    }

    /// Refuses a row above the header that is as full as those below it, as after a sheet was sorted with its header.
    fn checked(self, text: &str) -> Result<Self, String> {
        let is_full = |row: &StringRecord| {
            let has = |place| row.get(place).is_some_and(|cell| !cell.trim().is_empty());
            self.width > 1 && (0..self.width).all(has)
        };
        match records(text, self.separator).take(self.above - 1).flatten().find(is_full) {
            Some(row) => Err(format!(
                "line {} is above the header, and looks like data: move it below the header, or remove it",
                line_of(text, row.position())
            )),
            None => Ok(self),
        }
    }

    /// Returns the text up to the end of the header.
    pub(super) fn head<'t>(&self, text: &'t str) -> &'t str {
        let next = records(text, self.separator).nth(self.above).and_then(Result::ok);
        let end = next.and_then(|row| usize::try_from(row.position()?.byte()).ok());
        end.and_then(|end| text.get(..end)).unwrap_or(text)
    }

    /// Whether a row has the header's names in its places, as where files were joined. One cell alone may be data.
    fn is_header(&self, row: &StringRecord) -> bool {
        let header = &self.header;
        fn cells(row: &StringRecord, width: usize) -> impl Iterator<Item = &str> {
            row.iter().take(width).map(|cell| cell.trim_matches(['\u{feff}', '"', ' ']))
        }
        let last = |row: &'_ StringRecord| row.get(self.width - 1).map(str::len);
        self.width > 1
            && last(row) == last(header)
            && cells(row, self.width).eq(cells(header, self.width))
    }

    /// Returns the line and the cells of all rows below the header.
    pub(super) fn rows<'a>(
        &'a self,
        text: &'a str,
        target: Target<'a>,
    ) -> impl Iterator<Item = (usize, Result<Vec<Cell>, String>)> + 'a {
        let (mut reader, mut record) = (reader(text, self.separator), StringRecord::new());
        reader.records().take(self.above).for_each(drop);
        let has_quotes = text.contains('"');
        std::iter::from_fn(move || {
            loop {
                match reader.read_record(&mut record) {
                    Ok(true) => {}
                    Ok(false) => return None,
                    Err(e) => return Some((line_of(text, e.position()), Err(e.to_string()))),
                }
                if let Some(cells) = self.row(text, has_quotes, &record, target).transpose() {
                    return Some((line_of(text, record.position()), cells));
                }
            }
        })
    }

    /// Returns the cells of a row, unless it is empty.
    fn row(
        &self,
        text: &str,
        has_quotes: bool,
        record: &StringRecord,
        target: Target<'_>,
    ) -> Result<Option<Vec<Cell>>, String> {
        let quotes =
            if has_quotes { check_quotes(text, record, self.separator)? } else { Vec::new() };
        if record.iter().all(|cell| cell.trim().is_empty()) {
            return Ok(None);
        }
        if record.len() < self.width && is_unended(text, record) {
            let why = "the last row has fewer cells than the header, and no line break: is the file cut off?";
            return Err(why.to_owned());
        }
        if self.is_header(record) {
            return Err("this is the header again: remove it".to_owned());
        }
        self.cells(record, &quotes, target).map(Some)
    }

    fn cells(
        &self,
        record: &StringRecord,
        quotes: &[Option<&str>],
        target: Target<'_>,
    ) -> Result<Vec<Cell>, String> {
        if let Some(more) = record.iter().skip(self.width).find(|cell| !cell.trim().is_empty()) {
            return Err(format!(
                "there are more cells than the header has, as `{}`: a cell that contains {} must stand in quotes",
                more.trim(),
                match self.separator {
                    b'\t' => "a tab".to_owned(),
                    separator => format!("`{}`", char::from(separator)),
                }
            ));
        }
        if let Some(n) =
            self.unnamed.iter().find(|n| record.get(**n).is_some_and(|it| !it.trim().is_empty()))
        {
            return Err(format!(
                "cell {} has no name in the header: give it one, or say --ignore ''",
                n + 1
            ));
        }
        let exported = target.exported(self.whole.and_then(|at| record.get(at)).map(unguarded));
        let read =
            self.places.iter().zip(target.kinds()).enumerate().map(|(column, (place, kind))| {
                let Some(place) = place else { return Ok(Cell::Missing) };
                let text = record.get(*place).ok_or("the row has fewer cells than the header")?;
                let value = exported.get(column).and_then(Option::as_ref);
                if let Some(Numbers { decimal, is_point_likely }) = self.numbers
                    && matches!(
                        kind.known().map(required),
                        None | Some(Type::Integer | Type::Number | Type::Term)
                    )
                    && value.is_none_or(is_number)
                    && let Some(plain) = respelled(text, decimal, is_point_likely)
                        .map_err(|why| format!("{}: {why}", target.names()[column]))?
                {
                    return Ok(cell(&plain));
                }
                let cell = match quotes.get(*place).copied().flatten() {
                    Some(_) if self.quotes_all && text.is_empty() => Cell::Empty,
                    // The reader adds what follows the closing quote to the cell.
                    Some(behind) => quoted(text.strip_suffix(behind).unwrap_or(text)),
                    None => cell(text),
                };
                if let Some(value) = value {
                    return if text_of(value) == text {
                        Ok(Cell::Other(value.clone()))
                    } else {
                        like(cell, value)
                    };
                }
                let is_doubtful =
                    self.numbers.is_none() && self.separator == b';' && has_thousands(text);
                if is_doubtful && matches!(cell, Cell::Number(..)) && *kind == Kind::Auto {
                    return Ok(Cell::Doubtful(text.trim().to_owned()));
                }
                Ok(cell)
            });
        read.collect()
    }
}

/// Whether a record reaches to the end of the text.
fn is_unended(text: &str, record: &StringRecord) -> bool {
    let start = record.position().and_then(|position| usize::try_from(position.byte()).ok());
    let rest = start.and_then(|start| text.get(start..));
    rest.is_some_and(|rest| !rest.trim_start_matches(['\r', '\n']).contains(['\r', '\n']))
}

/// The number of cells up to the last that is not empty.
pub(super) fn width(row: &StringRecord) -> usize {
    row.len() - row.iter().rev().take_while(|cell| cell.trim().is_empty()).count()
}

pub(super) fn records(
    text: &str,
    separator: u8,
) -> impl Iterator<Item = csv::Result<StringRecord>> {
    reader(text, separator).into_records()
}

fn reader(text: &str, separator: u8) -> csv::Reader<&[u8]> {
    let mut reader = ReaderBuilder::new();
    reader.has_headers(false).flexible(true).delimiter(separator);
    reader.from_reader(text.as_bytes())
}

/// Refuses a cell that begins with a quote and does not end with one. The reader takes all up to the next quote for a
/// part of it, and so the rows that follow.
///
/// Returns for each cell, if it stands in quotes, the spaces behind them.
fn check_quotes<'t>(
    text: &'t str,
    record: &StringRecord,
    separator: u8,
) -> Result<Vec<Option<&'t str>>, String> {
    const HOW: &str =
        "put a cell that contains a quote in quotes, and double that quote, as in \"5\"\" nail\"";
    let start = record.position().and_then(|position| usize::try_from(position.byte()).ok());
    let rest = start.and_then(|start| text.get(start..)).unwrap_or_default();
    let mut rest = rest.trim_start_matches(['\r', '\n']);
    let separator = char::from(separator);
    let mut quotes = Vec::with_capacity(record.len());
    loop {
        let is_quoted = rest.starts_with('"');
        // A quote that stands twice is like one that closes and one that opens.
        while let Some(inside) = rest.strip_prefix('"') {
            let closed = inside.split_once('"');
            rest = closed.ok_or_else(|| format!("a quote is never closed: {HOW}"))?.1;
        }
        let (cell, after) = rest.split_at(rest.find([separator, '\r', '\n']).unwrap_or(rest.len()));
        if is_quoted && !cell.trim().is_empty() {
            return Err(format!("a quote is not closed at the end of its cell: {HOW}"));
        }
        quotes.push(is_quoted.then_some(cell));
        match after.strip_prefix(separator) {
            Some(next) => rest = next,
            None => return Ok(quotes),
        }
    }
}

/// The line in which a record begins. The reader's own place is before empty lines that it skips.
fn line_of(text: &str, position: Option<&csv::Position>) -> usize {
    let Some(position) = position else { return 1 };
    let line = usize::try_from(position.line()).unwrap_or(usize::MAX);
    let rest = usize::try_from(position.byte()).ok().and_then(|byte| text.as_bytes().get(byte..));
    let skipped = rest.unwrap_or_default().iter().take_while(|byte| matches!(byte, b'\r' | b'\n'));
    line + skipped.filter(|byte| **byte == b'\n').count()
}
