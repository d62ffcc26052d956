//! Which cell of a row belongs to which column of a template, and what types the cells have.

use super::TERM;
use super::cell::{Cell, parse_term};
use super::names::places_of;
use super::template::{Column, Kind, Template, is_number, variable_for};
use super::typed;
use synod_json::Type;
use synod_term::Term;

/// For each column, its cell in a row, if it has one.
pub(super) type Places = Vec<Option<usize>>;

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
    pub(super) fn kinds(self) -> impl Iterator<Item = &'a Kind> {
        let (columns, whole) = match self {
            Self::Template(template) => (template.columns(), None),
            Self::Whole => (&[][..], Some(&Kind::Of(Type::Term))),
        };
        columns.iter().map(|column| &column.kind).chain(whole)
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
    pub(super) fn places<'h>(self, header: impl Iterator<Item = &'h str>) -> Option<Places> {
        let header: Vec<&str> = header.map(str::trim).collect();
        let place = |name| {
            if let [place] = places_of(name, &header)[..] { Some(Some(place)) } else { None }
        };
        self.names().into_iter().map(place).collect()
    }

    /// The same for the members of an object, which may leave out absent values.
    pub(super) fn places_in_object(self, names: &[String]) -> Result<Places, String> {
        let names: Vec<&str> = names.iter().map(|it| it.trim()).collect();
        let lacks = |hint: &str| {
            format!(
                "the object must have each of {} once, but has: {}{hint}",
                self.names().join(", "),
                names.join(", ")
            )
        };
        let Self::Template(template) = self else {
            let hint = "; --term 'order(Id, Items)' takes members, and 'order(X:line)' all";
            return self.places(names.iter().copied()).ok_or_else(|| lacks(hint));
        };
        if let Some(declared) = &template.declared {
            return declared.places(names.iter().copied().enumerate());
        }
        let place = |column: &Column| match places_of(&column.name, &names)[..] {
            [place] => Ok(Some(place)),
            [] if column.may_be_missing() => Ok(None),
            _ => Err(lacks("")),
        };
        let named = template.columns().iter().filter(|it| it.kind != Kind::Line);
        let places: Places = named.map(place).collect::<Result<_, _>>()?;
        match (0..names.len()).find(|n| template.takes_all && !places.contains(&Some(*n))) {
            Some(n) => Err(format!(
                "the object has more members than the first line, such as `{}`: name the wanted \
                 ones in --term, with types such as optional(string)",
                names[n]
            )),
            None => Ok(places),
        }
    }
}

/// Gives a cell that was edited since its export the type of the value that it had.
pub(super) fn like(cell: Cell, exported: &Term) -> Result<Cell, String> {
    let kind = match exported {
        Term::Atom(_) => Type::Atom,
        Term::String(_) => Type::String,
        empty if *empty == Term::EMPTY && !matches!(cell, Cell::Other(_)) => Type::String,
        number if is_number(number) => Type::Number,
        _ => Type::Term,
    };
    typed::value(cell, &kind).map(Cell::Other)
}

/// Makes events of rows, and notes whether the cells of a column are numbers, so that no column becomes a mixture.
#[derive(Debug)]
pub(super) struct Maker<'a> {
    pub(super) target: Target<'a>,
    /// For each column of JSON lines without a type: whether its first cell is nested JSON.
    pub(super) is_nested: Vec<Option<bool>>,
    /// The names of the last object, and its places. Most objects have the same.
    pub(super) members: Option<(Vec<String>, Places)>,
    /// For each column without a type: the first cell, its line, and whether it is a number.
    first: Vec<Option<(bool, String, usize)>>,
}

impl<'a> Maker<'a> {
    pub(super) fn new(target: Target<'a>) -> Self {
        let columns = target.kinds().count();
        Self { target, members: None, is_nested: vec![None; columns], first: vec![None; columns] }
    }

    /// Returns the event of a row, whose cells are in the order of the columns.
    pub(super) fn event(&mut self, line: usize, cells: Vec<Cell>) -> Result<Term, String> {
        let Target::Template(template) = self.target else {
            let cell = cells.into_iter().next().ok_or("the cell is missing")?;
            return typed::value(cell, &Type::Term);
        };
        let mut values = Vec::with_capacity(cells.len());
        for ((column, cell), first) in template.columns().iter().zip(cells).zip(&mut self.first) {
            let name = &column.name;
            values.push(match (gap(column, &cell), column.kind.known()) {
                (Some(value), _) => value.clone(),
                (None, Some(kind)) => match typed::value(cell, kind) {
                    // In an update, a variable would keep the old value.
                    Ok(Term::Var(_)) if template.declared.is_some() => {
                        Err("expected a value, found a variable".to_owned())
                    }
                    value => value,
                }
                .map_err(|why| format!("{name}: {why}"))?,
                (None, None) => check_alike(first, &cell, line)
                    .and_then(|()| cell.untyped())
                    .map_err(|why| with_types(name, &why))?,
            });
        }
        template.fill(values)
    }
}

/// Returns what a column has in place of a cell without a value.
fn gap<'a>(column: &'a Column, cell: &Cell) -> Option<&'a Term> {
    let is_text = matches!(column.kind, Kind::Of(Type::String | Type::Atom));
    match cell {
        Cell::Missing => column.when_missing.as_ref(),
        Cell::Empty => column.when_empty.as_ref(),
        Cell::Text(text) if text.is_empty() && !is_text => column.when_empty.as_ref(),
        _ => None,
    }
}

fn with_types(name: &str, why: &str) -> String {
    let it = variable_for(name);
    format!(
        "{name}: {why}; say {it}:atom, {it}:string, {it}:number, {it}:optional(number) or {it}:json in the template"
    )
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
