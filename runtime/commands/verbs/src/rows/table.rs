//! Tables of facts. Unlike those of events, they may leave the columns and their types to the header, or have none.

use super::columns::{Maker, Target};
use super::csv_rows::{Layout, MAX_ABOVE, SEPARATORS, records, width};
use super::decimal::Decimal;
use super::declared::Declared;
use super::names::plain;
use super::read::{Form, ReadError, Row};
use super::source::Source;
use super::template::{Kind, typed};
use super::{Assumption, Format, RowStream, Survey, Template, json_objects, json_rows};
use csv::StringRecord;
use std::collections::BTreeSet;
use std::io::Read;
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// What a row is.
#[derive(Clone, Debug)]
pub(crate) enum Shape {
    /// A fact with this name, and all columns in their order.
    Name(String),
    Template(Template),
    /// A fact of a predicate with columns.
    Declared(Declared),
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
    /// Whether it is JSON that has not one object a line.
    is_spread: bool,
    /// What its user should know of how it is read.
    pub(crate) remark: Option<String>,
}

impl Table {
    /// Finds the columns by the beginning of the text.
    pub(crate) fn find(text: &str, hints: Hints<'_>) -> Result<Self, ReadError> {
        let takes_line = matches!(hints.shape, Some(Shape::Template(it)) if has_line(it));
        let is_spread =
            hints.format == Format::Jsonl && !takes_line && json_objects::is_spread(text);
        let (form, mut template) = match hints.format {
            Format::Jsonl if hints.decimal == Some(Decimal::Comma) => {
                return Err(at_top("--decimal-comma is for CSV"));
            }
            Format::Jsonl => (Form::Json, of_json(text, hints.shape, is_spread).map_err(at_top)?),
            Format::Csv => of_csv(text, hints).map(|(layout, it)| (Form::Csv(layout), it))?,
        };
        template.allow_gaps();
        let remark = match (hints.shape, form.titles(text)) {
            _ if !hints.has_header || template.head().is_none() => None,
            (Some(Shape::Name(_)), _) => {
                Some(format!("the columns are {}", Target::Template(&template).names().join(", ")))
            }
            (_, 0) => None,
            (_, titles) => Some(format!("lines skipped above the header: {titles}")),
        };
        Ok(Self { form, template, is_spread, remark })
    }

    /// Returns the name of its facts and those of their arguments, unless each row says them.
    pub(crate) fn head(&self) -> Option<(String, Vec<String>)> {
        self.template.head()
    }

    pub(crate) fn assume(&mut self, all: &[Assumption]) {
        all.iter().for_each(|it| self.template.assume(it.column, &it.kind));
    }

    /// Reads all cells of the columns without a type, if there are such columns. Wrong rows are passed over.
    pub(crate) fn survey(mut self, source: Source<impl Read>) -> Option<Survey> {
        self.template.columns().iter().find(|it| it.kind == Kind::Auto)?;
        let mut survey = Survey::new(&self.template, matches!(self.form, Form::Json));
        (0..self.template.columns().len()).for_each(|n| self.template.assume(n, &survey.kind()));
        let read = self.read(source, |(_, fact)| {
            fact.iter().for_each(|it| survey.add(it));
            true
        });
        read.ok().map(|()| survey)
    }

    /// Passes each row to `take`, as long as that returns true.
    pub(crate) fn read(
        self,
        source: Source<impl Read>,
        mut take: impl FnMut(Row) -> bool,
    ) -> Result<(), ReadError> {
        let has_cells = self.template.functor().is_some() && self.template.declared.is_none();
        let mut take = |(line, fact): Row| match fact {
            // Those of different cells would be the same.
            Ok(fact) if has_cells && !fact.is_data() => {
                take((line, Err("a fact from a table cannot contain variables".to_owned())))
            }
            fact => take((line, fact)),
        };
        if !self.is_spread {
            return RowStream::read_all(source, &self.template, self.form, take);
        }
        let (mut maker, mut count) = (Maker::new(Target::Template(&self.template)), 0_u64);
        json_objects::read(source, |line, object| {
            count += 1;
            // A whole array may be in one line.
            take((
                line,
                json_rows::event(line, object, &mut maker)
                    .map_err(|why| format!("object {count}: {why}")),
            ))
        })
    }
}

fn at_top(why: impl Into<String>) -> ReadError {
    ReadError { line: 1, why: why.into() }
}

fn has_line(template: &Template) -> bool {
    template.columns().iter().any(|it| it.kind == Kind::Line)
}

const NO_SHAPE: &str = "say what a row is: --into item takes the declared columns of item, \
                        --term item takes all columns in their order, and \
                        --term 'item(Id, Name:string)' takes columns by their names";

fn of_json(text: &str, shape: Option<&Shape>, is_spread: bool) -> Result<Template, String> {
    let first = if is_spread {
        json_objects::first(text)
    } else {
        text.trim_start().split(['\n', '\r']).next()
    };
    let names = first.map(|it| json_rows::members(it).map(|it| it.0));
    // As `synod facts --json` and `--dry-run --json` print them.
    let is_printed = |names: &[String]| {
        names == ["text", "args"] || names == ["text", "args", "columns"] || names == [super::TERM]
    };
    match (shape, names) {
        (Some(Shape::Template(template)), _) => Ok(template.clone()),
        (Some(Shape::Declared(declared)), Some(Ok(names)))
            if is_printed(&names) && names.iter().any(|it| declared.column(it).is_none()) =>
        {
            Ok(Template::whole(&names[0]))
        }
        (Some(Shape::Declared(declared)), _) => Template::of_declared(declared),
        // An empty array fits any template.
        (_, None) => Ok(Template::whole(super::TERM)),
        (_, Some(Err(why))) => Err(format!(
            "{why}; an array of objects, or one object a line, is wanted: `jq .NAME` takes an array out of an object"
        )),
        (Some(Shape::Name(name)), _) if is_spread => Template::of_all(name, all_names(text)),
        (Some(Shape::Name(name)), Some(Ok(names))) => Template::of_all(name, names),
        (None, Some(Ok(names))) if is_printed(&names) => Ok(Template::whole(&names[0])),
        (None, _) => Err(NO_SHAPE.to_owned()),
    }
}

/// Returns the names of the first objects. Some programs leave out the members that have no value.
fn all_names(text: &str) -> Vec<String> {
    const MAX_OBJECTS: usize = 100;
    const MAX_NAMES: usize = 4096;
    let (mut all, mut count) = (Vec::<String>::new(), 0);
    let add = |_, object: &str| {
        let mut names = json_rows::members(object).unwrap_or_default().0;
        let known: BTreeSet<_> = all.iter().map(|it| plain(it)).collect();
        names.retain(|name| !known.contains(&plain(name)));
        all.extend(names);
        count += 1;
        count < MAX_OBJECTS && all.len() < MAX_NAMES
    };
    // The text may end anywhere, and errors are told when the rows are read.
    drop(Source::open(text.as_bytes(), None).and_then(|source| json_objects::read(source, add)));
    all
}

fn of_csv(text: &str, hints: Hints<'_>) -> Result<(Layout, Template), ReadError> {
    let (mut layout, mut template) = match hints.shape.ok_or_else(|| at_top(NO_SHAPE))? {
        Shape::Template(template) if hints.has_header => {
            let layout = Layout::find_by(text, Target::Template(template), |it| typed(it).0);
            (layout.map_err(at_top)?, template.clone())
        }
        Shape::Declared(declared) if hints.has_header => {
            let layout =
                Layout::of_declared(text, declared).map_err(|(line, why)| ReadError { line, why });
            (layout?, Template::of_declared(declared).map_err(at_top)?)
        }
        shape => in_order(text, shape, hints).map_err(at_top)?,
    };
    if has_line(&template) {
        return Err(at_top("the type `line` is for JSON lines, not for CSV"));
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
            "`{name}` is not a valid name for column {}: use --no-header if the first row is \
             data, or name the columns in --term",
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
        Shape::Declared(declared) => Template::of_declared(declared)?,
        Shape::Name(name) => {
            let names: Result<_, _> = first.iter().take(len).enumerate().map(name_of).collect();
            Template::of_all(name, names?)?
        }
    };
    let header = hints.has_header.then_some(first);
    Ok((Layout::in_order(text, separator, above, header, template.columns().len())?, template))
}
