//! Which cell of a row belongs to which column of a template, and what types the cells have.

use super::TERM;
use super::cell::{Cell, parse_term};
use super::template::{Kind, Template, is_number};
use synod_term::Term;

/// What a row is made into.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target<'a> {
    /// An event for each row, from the columns of a template.
    Template(&'a Template),
    /// The event in the column [`TERM`].
    Whole,
}

impl<'a> Target<'a> {
    /// The names of the columns that a row must have.
    pub(super) fn names(self) -> Vec<&'a str> {
        match self {
            Self::Template(template) => {
                let named = template.columns().iter().filter(|c| c.kind != Kind::Line);
                named.map(|c| c.name.as_str()).collect()
            }
            Self::Whole => vec![TERM],
        }
    }

    /// The types of all columns.
    pub(super) fn kinds(self) -> impl Iterator<Item = Kind> {
        let (columns, whole) = match self {
            Self::Template(template) => (template.columns(), None),
            Self::Whole => (&[][..], Some(Kind::Term)),
        };
        columns.iter().map(|column| column.kind).chain(whole)
    }

    /// Returns for each column without a type its value in `whole`, the text of an exported row's event. Cells have no types.
    pub(super) fn exported(self, whole: Option<&str>) -> Vec<Option<Term>> {
        let Self::Template(template) = self else { return Vec::new() };
        let event = whole.and_then(|text| parse_term(text).ok());
        let values = event.as_ref().and_then(|event| template.values(event)).unwrap_or_default();
        let columns = template.columns().iter().zip(values);
        columns.map(|(column, value)| (column.kind == Kind::Auto).then(|| value.clone())).collect()
    }

    /// Returns where each column is in a header: `None` if one is not there, or is there twice.
    pub(super) fn places<'h>(self, header: impl Iterator<Item = &'h str>) -> Option<Vec<usize>> {
        let header: Vec<&str> = header.map(str::trim).collect();
        self.names().into_iter().map(|name| place(name, &header)).collect()
    }
}

/// Gives a cell that was edited since its export the type of the value that it had.
pub(super) fn like(cell: Cell, exported: &Term) -> Result<Cell, String> {
    let kind = match exported {
        Term::Atom(_) => Kind::Atom,
        Term::String(_) => Kind::String,
        empty if *empty == Term::EMPTY && !matches!(cell, Cell::Other(_)) => Kind::String,
        number if is_number(number) => Kind::Number,
        _ => Kind::Term,
    };
    cell.value(kind).map(Cell::Other)
}

/// Returns where a name is in a header, whose names may differ in case, and in what is no letter and no digit.
fn place(name: &str, header: &[&str]) -> Option<usize> {
    if let Some(exact) = header.iter().position(|of| *of == name) {
        return (!header[exact + 1..].contains(&name)).then_some(exact);
    }
    let plain = |name: &str| -> String {
        name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
    };
    let name = plain(name);
    let mut found = header.iter().enumerate().filter(|(_, of)| plain(of) == name);
    match (found.next(), found.next()) {
        (Some((nth, _)), None) => Some(nth),
        _ => None,
    }
}

/// Makes events of rows, and notes whether the cells of a column are numbers, so that no column becomes a mixture.
#[derive(Debug)]
pub(super) struct Maker<'a> {
    pub(super) target: Target<'a>,
    /// For each column of JSON lines without a type: whether its first cell is nested JSON.
    pub(super) is_nested: Vec<Option<bool>>,
    /// For each column without a type: the first cell, its line, and whether it is a number.
    first: Vec<Option<(bool, String, usize)>>,
}

impl<'a> Maker<'a> {
    pub(super) fn new(target: Target<'a>) -> Self {
        let columns = target.kinds().count();
        Self { target, is_nested: vec![None; columns], first: vec![None; columns] }
    }

    /// Returns the event of a row, whose cells are in the order of the columns.
    pub(super) fn event(&mut self, line: usize, cells: Vec<Cell>) -> Result<Term, String> {
        let Target::Template(template) = self.target else {
            let cell = cells.into_iter().next().ok_or("the cell is missing")?;
            return cell.value(Kind::Term);
        };
        let mut values = Vec::with_capacity(cells.len());
        for ((column, cell), first) in template.columns().iter().zip(cells).zip(&mut self.first) {
            let name = &column.name;
            if column.kind == Kind::Auto {
                check_alike(first, &cell, line).map_err(|why| with_types(name, &why))?;
            }
            let value = cell.value(column.kind);
            values.push(value.map_err(|why| match column.kind {
                Kind::Auto => with_types(name, &why),
                _ => format!("{name}: {why}"),
            })?);
        }
        template.fill(&values)
    }
}

fn with_types(name: &str, why: &str) -> String {
    // A name from a header may be no variable.
    let mut letters = name.chars().filter(|c| c.is_alphanumeric() || *c == '_');
    let it: String =
        letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect();
    format!("{name}: {why}; say {it}:atom, {it}:string, {it}:number or {it}:json in the template")
}

/// Checks that a cell is a number if the first one of its column is, and only then.
fn check_alike(
    first: &mut Option<(bool, String, usize)>,
    cell: &Cell,
    line: usize,
) -> Result<(), String> {
    let (is_number, text) = match cell {
        Cell::Number(_, text) => (true, text),
        Cell::Text(text) if !text.is_empty() => (false, text),
        _ => return Ok(()),
    };
    let what = |is_number| if is_number { "a number" } else { "a text" };
    match first {
        None => *first = Some((is_number, text.clone(), line)),
        Some((of, before, at)) if *of != is_number => {
            return Err(format!(
                "`{text}` is {}, and `{before}` in line {at} is {}",
                what(is_number),
                what(*of)
            ));
        }
        Some(_) => {}
    }
    Ok(())
}
