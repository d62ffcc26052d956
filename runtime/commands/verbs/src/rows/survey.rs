//! Chooses types for the columns of a table whose cells are not all numbers or all texts, where that leaves no doubt.

use super::cell::{Cell, cell, is_phone_number, number, tidied};
use super::template::{Kind, Template, is_number, variable_for};
use super::typed::is_absent;
use std::collections::BTreeSet;
use synod_json::Type;
use synod_term::Term;

/// Texts that are fewer than the numbers of their column may be typing errors or footnotes. They are not if so many of them
/// differ, and one in so many cells has one.
const MIN_DIFFERENT: usize = 3;
const MAX_CELLS_PER_TEXT: u64 = 20;

/// The cells of a column.
#[derive(Clone, Debug, Default)]
struct Tally {
    numbers: u64,
    /// Such as `$100` in CSV, and `"100"` in JSON.
    doubtful: u64,
    texts: u64,
    /// The first different texts.
    examples: BTreeSet<String>,
    /// The first word for an absent value, such as `NA`.
    absent: Option<String>,
    /// Whether a cell has digits that no number keeps, as `01067` has.
    has_codes: bool,
    /// Whether JSON has an array or an object.
    has_others: bool,
}

/// The type that a column gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Assumption {
    pub(super) column: usize,
    pub(super) kind: Type,
    /// For the user.
    pub(crate) remark: String,
}

/// The tallies of the columns without a type.
pub(crate) struct Survey {
    template: Template,
    is_json: bool,
    tallies: Vec<Tally>,
}

impl Survey {
    pub(super) fn new(template: &Template, is_json: bool) -> Self {
        let tallies = vec![Tally::default(); template.columns().len()];
        Self { template: template.clone(), is_json, tallies }
    }

    /// Returns the type by which cells are read as they stand in the file.
    pub(super) fn kind(&self) -> Type {
        if self.is_json { Type::Json } else { Type::Optional(Type::String.into()) }
    }

    /// Adds a row that was read so.
    pub(super) fn add(&mut self, fact: &Term) {
        let values = self.template.values(fact).unwrap_or_default();
        for (tally, value) in self.tallies.iter_mut().zip(values) {
            match value {
                Term::String(text) => tally.add(text, self.is_json),
                Term::Compound(..) => tally.has_others = true,
                other => tally.numbers += u64::from(is_number(other)),
            }
        }
    }

    fn untyped(&self) -> impl Iterator<Item = (usize, &str, &Tally)> {
        let all = self.template.columns().iter().zip(&self.tallies).enumerate();
        all.filter(|(_, it)| it.0.kind == Kind::Auto).map(|(n, it)| (n, &*it.0.name, it.1))
    }

    pub(crate) fn assumptions(&self) -> Vec<Assumption> {
        let assumption = |(column, name, tally): (usize, &str, &Tally)| {
            let (kind, how) = tally.choice(self.is_json)?;
            Some(Assumption { column, kind, remark: format!("{name:.60} {how}") })
        };
        self.untyped().filter_map(assumption).collect()
    }

    /// Returns an option that has the remaining columns read as text, for a table that is read without a template.
    pub(crate) fn advice(&self) -> Option<String> {
        let (name, columns) = self.template.head().filter(|_| self.template.takes_all)?;
        let is_open =
            |it: &Tally| !it.has_others && it.choice(self.is_json).is_none() && it.is_mixed();
        let open: BTreeSet<_> = self.untyped().filter(|it| is_open(it.2)).map(|it| it.0).collect();
        let variables: Vec<_> = columns.iter().map(|it| variable_for(it)).collect();
        if open.is_empty() || BTreeSet::from_iter(&variables).len() < variables.len() {
            return None;
        }
        let typed = |(n, it): (usize, &String)| match open.contains(&n) {
            true => format!("{it}:atom"),
            false => it.clone(),
        };
        let all = variables.iter().enumerate().map(typed).collect::<Vec<_>>().join(", ");
        let template = format!("{}({all})", Term::atom(name)).replace('\'', r"'\''");
        Some(format!("to read such columns as text: --term '{template}'"))
    }
}

impl Tally {
    fn add(&mut self, text: &str, is_json: bool) {
        let is_digits = number(&tidied(text)).is_some() && !is_phone_number(text);
        match if is_json { Cell::Text(String::new()) } else { cell(text) } {
            _ if text.trim().is_empty() => {}
            _ if is_absent(text) => _ = self.absent.get_or_insert_with(|| text.trim().to_owned()),
            Cell::Text(_) if !is_digits => {
                self.texts += 1;
                self.has_codes |= text.bytes().all(|byte| byte.is_ascii_digit());
                if self.examples.len() < MIN_DIFFERENT {
                    self.examples.insert(text.to_owned());
                }
            }
            exact @ Cell::Number(..) if exact.clone().untyped().is_ok() => self.numbers += 1,
            _ => self.doubtful += 1,
        }
    }

    /// Whether it cannot be read without a type.
    fn is_mixed(&self) -> bool {
        self.doubtful > 0 || self.numbers > 0 && (self.texts > 0 || self.absent.is_some())
    }

    fn choice(&self, is_json: bool) -> Option<(Type, String)> {
        let numeric = self.numbers + self.doubtful;
        let are_common = self.examples.len() >= MIN_DIFFERENT
            && self.texts * MAX_CELLS_PER_TEXT >= self.texts + numeric;
        match (self.examples.first(), &self.absent) {
            _ if self.has_others || !self.is_mixed() => None,
            _ if is_json && self.numbers == 0 => {
                Some((Type::Atom, "has digits in quotes, which are read as atoms".to_owned()))
            }
            (Some(text), _) if self.has_codes || self.texts >= numeric || are_common => {
                let how = format!(
                    "has texts such as `{text:.60}`, so its numbers are read as atoms, too"
                );
                Some((Type::Atom, how))
            }
            (None, Some(word)) if self.doubtful == 0 => {
                let how = format!("has numbers, so `{word}` is read as null");
                Some((Type::Optional(Type::Number.into()), how))
            }
            _ => None,
        }
    }
}
