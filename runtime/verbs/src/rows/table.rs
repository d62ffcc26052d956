//! Tables of facts. Unlike those of events, they may leave the columns and their types to the header, or have none.

use super::columns::Target;
use super::csv_rows::{Layout, MAX_ABOVE, SEPARATORS, records, width};
use super::decimal::Decimal;
use super::read::{Form, ReadError, Row};
use super::source::Source;
use super::template::{Kind, typed};
use super::{Format, RowStream, Template, json_rows};
use csv::StringRecord;
use std::io::Read;
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// What a row is.
#[derive(Clone, Debug)]
pub(crate) enum Shape {
    /// A fact with this name, and all columns in their order.
    Name(String),
    Template(Template),
}

impl Shape {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        match text::read(text, Dialect::Scryer) {
            Ok(Term::Atom(name)) => Ok(Self::Name(name.into())),
            _ => Template::parse(text).map(Self::Template),
        }
    }
}

/// What its reader is told about a table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hints<'a> {
    pub(crate) format: Format,
    pub(crate) shape: Option<&'a Shape>,
    pub(crate) decimal: Option<Decimal>,
    pub(crate) has_header: bool,
}

/// A table whose columns are found.
pub(crate) struct Table {
    form: Form,
    template: Template,
    /// What its user should know of how it is read.
    pub(crate) remark: Option<String>,
}

impl Table {
    /// Finds the columns by the beginning of the text.
    pub(crate) fn find(text: &str, hints: Hints<'_>) -> Result<Self, ReadError> {
        let found = match hints.format {
            Format::Jsonl if hints.decimal == Some(Decimal::Comma) => {
                Err("--decimal-comma is for CSV".to_owned())
            }
            Format::Jsonl => of_json(text, hints.shape).map(|it| (Form::Json, it)),
            Format::Csv => of_csv(text, hints).map(|(layout, it)| (Form::Csv(layout), it)),
        };
        let (form, template) = found.map_err(|why| ReadError { line: 1, why })?;
        let remark = match (hints.shape, form.titles(text)) {
            _ if !hints.has_header => None,
            (Some(Shape::Name(_)), _) => {
                Some(format!("the columns are {}", Target::Template(&template).names().join(", ")))
            }
            (_, 0) => None,
            (_, titles) => Some(format!("lines above the header are no facts: {titles}")),
        };
        Ok(Self { form, template, remark })
    }

    /// Passes each row to `take`, as long as that returns true.
    pub(crate) fn read(
        self,
        source: Source<impl Read>,
        mut take: impl FnMut(Row) -> bool,
    ) -> Result<(), ReadError> {
        let has_cells = self.template.functor().is_some();
        RowStream::read_all(source, &self.template, self.form, |(line, fact)| match fact {
            // Those of different cells would be the same.
            Ok(fact) if has_cells && !fact.is_data() => {
                take((line, Err("a fact from a table has no variables".to_owned())))
            }
            fact => take((line, fact)),
        })
    }
}

const NO_SHAPE: &str = "say what a row is: --term item takes all columns in their order, and \
                        --term 'item(Id, Name:string)' takes columns by their names";

fn of_json(text: &str, shape: Option<&Shape>) -> Result<Template, String> {
    let first = text.trim_start().split(['\n', '\r']).next().unwrap_or_default();
    let name = match shape {
        Some(Shape::Template(template)) => {
            if first.starts_with('[') {
                Form::find(text, Target::Template(template), None).map_err(|e| e.why)?;
            }
            return Ok(template.clone());
        }
        Some(Shape::Name(name)) => Some(name),
        None => None,
    };
    let (names, _) = json_rows::members(first).map_err(|why| {
        format!("{why}; one object a line is wanted, as `jq -c '.[]'` makes them")
    })?;
    match name {
        // As `synod facts --json` prints them.
        None if names == ["text", "args"] || names == [super::TERM] => {
            Ok(Template::whole(&names[0]))
        }
        None => Err(NO_SHAPE.to_owned()),
        Some(name) => Template::of_all(name, names),
    }
}

fn of_csv(text: &str, hints: Hints<'_>) -> Result<(Layout, Template), String> {
    let (mut layout, mut template) = match hints.shape.ok_or(NO_SHAPE)? {
        Shape::Template(template) if hints.has_header => {
            (Layout::find_by(text, Target::Template(template), |it| typed(it).0)?, template.clone())
        }
        shape => in_order(text, shape, hints)?,
    };
    if Target::Template(&template).kinds().any(|kind| kind == Kind::Line) {
        return Err("the type `line` is for JSON lines, not for CSV".to_owned());
    }
    template.default_kinds(layout.names().map(|name| typed(name).1));
    layout.read_numbers_by(hints.decimal);
    Ok((layout, template))
}

/// Takes the cells of the first row for the columns.
fn in_order(text: &str, shape: &Shape, hints: Hints<'_>) -> Result<(Layout, Template), String> {
    let rows = |separator| {
        let is_row = |row: &StringRecord| width(row) > 0 && !row[0].starts_with("sep=");
        records(text, separator).flatten().enumerate().filter(move |(_, row)| is_row(row))
    };
    // A comma also stands in numbers and names, so a semicolon or a tab wins if each row has it. One that the first row lacks is
    // taken as a last resort, so that a title does not pass for the header of one column.
    let fitness = |separator: &u8| {
        let lens: Vec<_> = rows(*separator).take(MAX_ABOVE).map(|(_, row)| row.len()).collect();
        let first = lens.first().copied().unwrap_or(0);
        let is_regular = first > 1 && lens.iter().all(|len| *len == first);
        let is_in_quotes = rows(*separator).next().is_some_and(|(_, row)| row[0].contains(",\""));
        (is_regular && !is_in_quotes && b";\t".contains(separator), first, lens.into_iter().max())
    };
    let may_be = |it: &u8| *it != b',' || hints.has_header || hints.decimal != Some(Decimal::Comma);
    let separator = SEPARATORS.into_iter().rev().filter(may_be).max_by_key(fitness).unwrap_or(b',');
    let (above, first) = rows(separator).next().ok_or("the file is empty")?;
    let name_of = |(n, cell): (usize, &str)| match typed(cell).0 {
        _ if !hints.has_header => Ok(format!("Arg{}", n + 1)),
        name if name.contains(char::is_alphabetic) => Ok(name.to_owned()),
        name => Err(format!(
            "`{name}` is no name for column {}: say --no-header if the first row is data, or name the columns in --term",
            n + 1
        )),
    };
    let len = if hints.has_header { width(&first) } else { first.len() };
    let is_wider = |(_, row): &(usize, StringRecord)| {
        width(row) > len && row.as_slice().contains(char::is_alphabetic)
    };
    if hints.has_header && rows(separator).take(MAX_ABOVE).filter(is_wider).count() > 1 {
        return Err("rows have more cells than this one: if it is a title, remove it or name the columns in --term; \
                    if it is the header, put cells with a separator in quotes".to_owned());
    }
    let template = match shape {
        Shape::Template(template) => template.clone(),
        Shape::Name(name) => {
            let names: Result<_, _> = first.iter().take(len).enumerate().map(name_of).collect();
            Template::of_all(name, names?)?
        }
    };
    let header = hints.has_header.then_some(first);
    Ok((Layout::in_order(text, separator, above, header, template.columns().len())?, template))
}
