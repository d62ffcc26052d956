//! Events as lines of JSON or of CSV.

use super::cell::{guarded, text_of};
use super::template::Column;
use super::typed::{is_nested, required};
use super::{Format, TERM, Template};
use csv::{QuoteStyle, Terminator, WriterBuilder};
use serde_json::{Map, Value, json as value};
use synod_api::{LogEffect, LogEntry, json, rfc3339};
use synod_json::{NULL, Type};
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// The columns that each event has, before those of a template.
const COLUMNS: [&str; 6] = ["space", "index", "n", "time", "by", TERM];

/// An event of a log.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct EventRow {
    /// The space's name.
    pub(crate) space: String,
    pub(crate) index: u64,
    /// The number of the event in its command.
    pub(crate) n: u32,
    /// In microseconds since 1970.
    pub(crate) micros: u64,
    /// The agent or the session that emitted it.
    pub(crate) by: String,
    pub(crate) event: Term,
}

impl EventRow {
    /// Returns the events of a command: none if it was refused.
    pub(crate) fn of(space: &str, entry: &LogEntry) -> Result<Vec<Self>, String> {
        let events = entry.effects.iter().filter(|effect| effect.what == "emit");
        let row = |LogEffect { n, term, .. }: &LogEffect| {
            let event = text::read_as_written(term, Dialect::Scryer)
                .map_err(|e| format!("the event at {}.{n}: {}", entry.index, e.what))?;
            Ok(Self {
                space: space.to_owned(),
                index: entry.index,
                n: *n,
                micros: entry.micros,
                by: entry.by.clone(),
                event,
            })
        };
        events.map(row).collect()
    }
}

/// Writes events as rows of text.
#[derive(Debug)]
pub(crate) struct RowWriter {
    format: Format,
    /// Only events that match it are written, with its columns.
    template: Option<Template>,
    text: Vec<u8>,
}

impl RowWriter {
    /// Begins a table.
    pub(crate) fn new(format: Format, template: Option<Template>) -> Result<Self, csv::Error> {
        let mut writer = Self { format, template, text: Vec::new() };
        if format == Format::Csv {
            let columns = writer.template.iter().flat_map(Template::columns);
            let header = COLUMNS.iter().copied().chain(columns.map(|column| column.name.as_str()));
            let header: Vec<&str> = header.collect();
            writer.text = record(writer.text, &header)?;
        }
        Ok(writer)
    }

    /// Adds an event. Returns whether the template admits it.
    pub(crate) fn add(&mut self, row: &EventRow) -> Result<bool, csv::Error> {
        let values = match &self.template {
            None => Vec::new(),
            Some(template) => match template.values(&row.event) {
                Some(values) => template.columns().iter().zip(values).collect(),
                None => return Ok(false),
            },
        };
        let EventRow { space, index, n, micros, by, event } = row;
        let time = rfc3339::format(*micros);
        let term = event.to_string();
        match self.format {
            Format::Csv => {
                let (index, n) = (index.to_string(), n.to_string());
                let mut cells = vec![guarded(space), index, n, time, guarded(by), guarded(&term)];
                cells.extend(values.iter().map(|(column, value)| match is_absent(column, value) {
                    true => String::new(),
                    false if is_time(column) => {
                        Type::Time.write(value, false).map(|it| text_of(&it)).unwrap_or_default()
                    }
                    false => nested(column, value).unwrap_or_else(|| text_of(value)),
                }));
                self.text = record(std::mem::take(&mut self.text), &cells)?;
            }
            Format::Jsonl => {
                let mut members = Map::new();
                let known = [
                    value!(space),
                    value!(index),
                    value!(n),
                    value!(time),
                    value!(by),
                    value!(term),
                ];
                members.extend(COLUMNS.iter().map(|name| (*name).to_owned()).zip(known));
                members.insert("event".to_owned(), json::of(event));
                // A `Value` would lose duplicate keys and the digits of large integers.
                let mut rest = String::new();
                for (column, value) in values {
                    match nested(column, value) {
                        Some(text) => rest += &format!(",{}:{text}", value!(column.name)),
                        None => drop(members.insert(column.name.clone(), json::of(value))),
                    }
                }
                let mut line = Value::Object(members).to_string();
                line.insert_str(line.len() - 1, &rest);
                self.text.extend_from_slice(line.as_bytes());
                self.text.push(b'\n');
            }
        }
        Ok(true)
    }

    /// The number of bytes that were written and not taken.
    pub(crate) fn len(&self) -> usize {
        self.text.len()
    }

    /// Takes what was written, and goes on in another buffer.
    pub(crate) fn take(&mut self, buffer: Vec<u8>) -> Vec<u8> {
        std::mem::replace(&mut self.text, buffer)
    }
}

/// The text of a value in a column of JSON. It is never a formula: only numbers begin with a sign.
fn nested(column: &Column, value: &Term) -> Option<String> {
    let is_json = |it: &&Type| {
        is_nested(it)
            || *required(it) == Type::Boolean
            || is_time(column)
            || is_absent(column, value)
    };
    synod_json::to_text(&column.kind.known().filter(is_json)?.write(value, false)?).ok()
}

fn is_time(column: &Column) -> bool {
    column.kind.known().map(required) == Some(&Type::Time)
}

fn is_absent(column: &Column, value: &Term) -> bool {
    matches!(column.kind.known(), Some(Type::Optional(_))) && value.predicate() == Some((NULL, 0))
}

/// Appends a record, which ends in CRLF.
fn record(text: Vec<u8>, cells: &[impl AsRef<str>]) -> Result<Vec<u8>, csv::Error> {
    let cells = cells.iter().map(AsRef::<str>::as_ref);
    // Spaces around a text are read again only in quotes, and the writer has one style for all cells.
    let has_spaces = cells.clone().any(|cell| cell.trim() != cell);
    let style = if has_spaces { QuoteStyle::NonNumeric } else { QuoteStyle::Necessary };
    let mut writer =
        WriterBuilder::new().terminator(Terminator::CRLF).quote_style(style).from_writer(text);
    writer.write_record(cells)?;
    writer.into_inner().map_err(|e| e.into_error().into())
}
