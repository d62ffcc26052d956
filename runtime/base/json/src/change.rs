//! What becomes of stored values when their declaration changes, in its columns or in the records within them.
//!
//! Columns are matched by name. Only where their number stays, and none has moved, does a new name take the place of an old one.

use crate::shape::items;
use crate::types::{Column, NULL, Record, Type};
use crate::write::to_text;
use synod_term::Term;

/// How two declarations differ. A column within a record has a path such as `at.lat`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference {
    /// The new columns.
    pub added: Vec<String>,
    /// The columns that are gone.
    pub removed: Vec<String>,
    /// The old and the new path of each column that keeps its values under another name.
    pub renamed: Vec<(String, String)>,
    /// Whether columns have changed places among as many as before, so that old values may have the new type.
    pub is_reordered: bool,
    /// Whether a column has another type.
    pub is_retyped: bool,
}

/// A stored value that a new declaration would take for another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misread {
    /// The way to it, such as `stops[2].lat`.
    pub path: String,
    /// What it reads as so far, in JSON.
    pub before: String,
    /// What it would read as.
    pub after: String,
}

impl Type {
    /// Returns the record that its values are, or are lists of.
    pub fn record(&self) -> Option<&Record> {
        match self {
            Self::Record(record) => Some(record),
            Self::List(of) | Self::Optional(of) => of.record(),
            _ => None,
        }
    }

    fn of_present(&self, value: &Term) -> &Self {
        match self {
            Self::Optional(of) if value.predicate() != Some((NULL, 0)) => of,
            _ => self,
        }
    }

    fn json_text(&self, value: &Term) -> Option<String> {
        to_text(&self.write(value, false)?).ok()
    }
}

impl Record {
    /// Returns a column that `new` has at another place among as many columns, with its place here.
    pub fn moved_in<'a>(&self, new: &'a Self) -> Option<(&'a Column, usize)> {
        let mut columns = new.columns.iter().enumerate();
        columns
            .find_map(|(n, it)| Some((it, self.position(&it.name).filter(|at| *at != n)?)))
            .filter(|_| self.columns.len() == new.columns.len())
    }

    /// Returns for each column of `new` the place of the column whose values it takes.
    pub fn sources_of(&self, new: &Self) -> Vec<Option<usize>> {
        let is_in_place = self.columns.len() == new.columns.len() && self.moved_in(new).is_none();
        let source =
            |(n, it): (usize, &Column)| if is_in_place { Some(n) } else { self.position(&it.name) };
        new.columns.iter().enumerate().map(source).collect()
    }

    /// Compares a value of this record with what it becomes. A value that lacks its new type is left to the check of types.
    pub fn misread(&self, new: &Self, before: &Term, after: &Term) -> Option<Misread> {
        let (before, after) = (self.values(before)?, new.values(after)?);
        let sources = self.sources_of(new);
        let unset = |it: &Column| it.when_missing().and_then(|value| it.kind.json_text(&value));
        let of_new = new.columns.iter().zip(after).zip(&sources).map(|((it, after), source)| {
            let found = match *source {
                Some(n) => misread(&self.columns[n].kind, &it.kind, &before[n], after),
                None => differing(unset(it), Some(it.kind.json_text(after)?)),
            };
            Some((it, found?))
        });
        let gone = self.columns.iter().enumerate().filter(|it| !sources.contains(&Some(it.0)));
        let of_gone =
            gone.map(|(n, it)| Some((it, differing(it.kind.json_text(&before[n]), unset(it))?)));
        let (column, found) = of_new.chain(of_gone).flatten().next()?;
        Some(Misread { path: format!("{}{}", column.name, found.path), ..found })
    }
}

fn differing(before: Option<String>, after: Option<String>) -> Option<Misread> {
    let [before, after] = [before, after].map(|it| it.unwrap_or_else(|| "nothing".to_owned()));
    (before != after).then(|| Misread { path: String::new(), before, after })
}

fn misread(old: &Type, new: &Type, before: &Term, after: &Term) -> Option<Misread> {
    let below = |step: String, it: Misread| Misread { path: step + &it.path, ..it };
    match (old.of_present(before), new.of_present(after)) {
        // As a predicate without columns, it says nothing of what a term means.
        (Type::Term, _) | (_, Type::Term) => None,
        (Type::Record(old), Type::Record(new)) => {
            old.misread(new, before, after).map(|it| below(".".to_owned(), it))
        }
        (Type::List(old), Type::List(new)) => {
            let (before, after) = (items(before).ok()?, items(after).ok()?);
            before.iter().zip(after.iter()).enumerate().find_map(|(n, (before, after))| {
                misread(old, new, before, after).map(|it| below(format!("[{n}]"), it))
            })
        }
        (old, new) => differing(Some(old.json_text(before)?), Some(new.json_text(after)?)),
    }
}

impl Difference {
    /// Compares two declarations.
    pub fn of(old: &Record, new: &Record) -> Self {
        let mut all = Self::default();
        all.add(old, new, ["", ""]);
        all
    }

    fn add(&mut self, old: &Record, new: &Record, [old_path, new_path]: [&str; 2]) {
        let sources = old.sources_of(new);
        self.is_reordered |= old.moved_in(new).is_some();
        for (column, source) in new.columns.iter().zip(&sources) {
            let path = format!("{new_path}{}", column.name);
            let Some(before) = source.map(|n| &old.columns[n]) else {
                self.added.push(path);
                continue;
            };
            let earlier = format!("{old_path}{}", before.name);
            self.is_retyped |= before.kind != column.kind;
            if before.name != column.name {
                self.renamed.push((earlier.clone(), path.clone()));
            }
            if let Some((old, new)) = before.kind.record().zip(column.kind.record()) {
                self.add(old, new, [&(earlier + "."), &(path + ".")]);
            }
        }
        let gone = old.columns.iter().enumerate().filter(|it| !sources.contains(&Some(it.0)));
        self.removed.extend(gone.map(|(_, it)| format!("{old_path}{}", it.name)));
    }
}
