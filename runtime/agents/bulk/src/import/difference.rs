//! What a replacement or an update has to write.

use super::present::{Bag, Print, print};
use crate::staging::{Old, Row};
use bytes::Bytes;
use std::collections::{HashMap, HashSet};
use synod_api::RevisedFacts;
use synod_json::{NULL, Record as RecordType};
use synod_term::spelling::normal;
use synod_term::{Term, shape};

/// Afterwards the predicates have the kept facts, and then the asserted ones.
#[derive(Default)]
pub(super) struct Difference {
    pub(super) kept: Vec<Old>,
    pub(super) retracted: Vec<Old>,
    pub(super) asserted: Vec<Row>,
    /// What users are told. A fact that only moves counts as unchanged.
    pub(super) added: u64,
    pub(super) counts: RevisedFacts,
}

impl Difference {
    /// Gives a predicate exactly these rows, in their order, on which the first answer of a call depends.
    pub(super) fn replace(&mut self, old: Vec<Old>, rows: &[Row]) {
        let (mut new, mut gone, had) = (rows.iter().peekable(), Bag::default(), old.len());
        for it in old {
            if new.next_if(|row| row.fact == it.fact).is_some() {
                self.kept.push(it);
            } else {
                gone.add(&it.fact);
                self.retracted.push(it);
            }
        }
        let added = new.clone().filter(|row| !gone.take(&row.fact)).count();
        self.asserted.extend(new.cloned());
        self.added += added as u64;
        self.counts.unchanged += (rows.len() - added) as u64;
        self.counts.removed += (had + added - rows.len()) as u64;
    }

    /// Has each row take the place of the fact with its key, or be added.
    pub(super) fn update(&mut self, old: Vec<Old>, rows: &[Row], key: &Key) -> Result<(), String> {
        let wrong =
            |row: &Row, why: &str| format!("line {}: {} {why}", row.line, key.shown(&row.fact));
        let mut places = HashMap::with_capacity(rows.len());
        for (place, row) in rows.iter().enumerate() {
            let value = key
                .of(&row.fact)
                .ok_or_else(|| wrong(row, "names no fact: give each row its key"))?;
            if let Some(earlier) = places.insert(value, place) {
                return Err(wrong(row, &format!("is also in line {}", rows[earlier].line)));
            }
        }
        let mut matches: Vec<Option<&Old>> = vec![None; rows.len()];
        for it in &old {
            if let Some(&place) = key.of(&it.fact).and_then(|value| places.get(&value))
                && matches[place].replace(it).is_some()
            {
                return Err(wrong(
                    &rows[place],
                    "matches several facts: update by columns that are unique",
                ));
            }
        }
        let mut changed = HashSet::new();
        for (row, before) in rows.iter().zip(matches) {
            let fact = key.completed(&row.fact, before).map_err(|why| wrong(row, &why))?;
            match before {
                Some(it) if it.fact == fact => {
                    self.counts.unchanged += 1;
                    continue;
                }
                Some(it) => self.counts.updated += u64::from(changed.insert(it.order)),
                None => self.added += 1,
            }
            self.asserted.push(Row { fact, ..row.clone() });
        }
        (self.retracted, self.kept) = old.into_iter().partition(|it| changed.contains(&it.order));
        Ok(())
    }
}

/// The arguments by which an update finds facts.
pub(super) struct Key {
    /// From 1.
    pub(super) arguments: Vec<usize>,
    /// The columns of the predicate, if it is declared with some.
    pub(super) record_type: Option<RecordType>,
    pub(super) keeps_spellings: bool,
}

impl Key {
    /// `None` if a value is absent.
    fn of(&self, fact: &[u8]) -> Option<Print> {
        let is_given = |it: &&[u8]| shape::is_ground(it) && shape::predicate(it) != Some((NULL, 0));
        let values =
            self.arguments.iter().map(|&n| shape::argument(fact, n).filter(is_given).map(normal));
        Some(print(&values.collect::<Option<Vec<_>>>()?.concat()))
    }

    fn name(&self, argument: usize) -> String {
        let column = self.record_type.as_ref().and_then(|it| it.columns.get(argument - 1));
        column.map_or_else(|| format!("Arg{argument}"), |it| it.name.clone())
    }

    fn shown(&self, fact: &[u8]) -> String {
        let pair = |&n: &usize| {
            let value = shape::argument(fact, n).and_then(|it| Term::decode_spelled(it).ok());
            let value = value.filter(Term::is_ground).unwrap_or_else(|| Term::atom(NULL));
            format!("{}={:.60}", self.name(n), value.to_string())
        };
        self.arguments.iter().map(pair).collect::<Vec<_>>().join(", ")
    }

    /// Gives the variable arguments of a row the values from before, or else their defaults.
    fn completed(&self, row: &Bytes, before: Option<&Old>) -> Result<Bytes, String> {
        if shape::is_ground(row) {
            return Ok(row.clone());
        }
        let decoded =
            |fact: &[u8]| Term::decode_spelled(fact).map_err(|e| format!("cannot be read: {e}"));
        let (mut fact, before) = (decoded(row)?, before.map(|it| decoded(&it.fact)).transpose()?);
        for (n, value) in fact.parts_mut().enumerate().filter(|it| matches!(it.1, Term::Var(_))) {
            let known = match &before {
                Some(before) => before.parts().nth(n).cloned(),
                None => self.record_type.as_ref().and_then(|it| it.columns.get(n)?.when_missing()),
            };
            *value = known
                .ok_or_else(|| format!("is new, so it needs the column {}", self.name(n + 1)))?;
        }
        let fact = if self.keeps_spellings { fact } else { fact.normalized() };
        fact.encode().map(Bytes::from).map_err(|e| format!("cannot be stored: {e}"))
    }
}
