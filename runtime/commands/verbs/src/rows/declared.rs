//! Matches the names in a file with the columns of a declaration, so that no column is dropped or guessed silently.

use super::names::plain;
use synod_json::Record;
use synod_term::Term;

/// In `ignored`, it stands for all names that the declaration lacks.
const ALL_OTHERS: &str = "*";

/// A predicate with columns, and what its user has said of the names in a file.
#[derive(Clone, Debug)]
pub(crate) struct Declared {
    pub(crate) record: Record,
    /// Names in the file, each with its column.
    pub(crate) renamed: Vec<(String, usize)>,
    pub(crate) ignored: Vec<String>,
    /// For an update: the columns that a row must have. The other ones that it lacks become variables.
    pub(crate) key: Option<Vec<usize>>,
}

/// Whether two names differ at most in case, spaces and punctuation.
fn is_alike(one: &str, other: &str) -> bool {
    one == other || plain(one) == plain(other) && !plain(one).is_empty()
}

impl Declared {
    pub(crate) fn new(record: Record) -> Self {
        Self { record, renamed: Vec::new(), ignored: Vec::new(), key: None }
    }

    /// Returns the column that a name in a file stands for.
    pub(crate) fn column(&self, name: &str) -> Option<usize> {
        let renamed = self.renamed.iter().find(|it| is_alike(&it.0, name));
        let columns = self.record.columns.iter().enumerate();
        let mut alike = columns.filter(|it| is_alike(&it.1.name, name)).map(|it| it.0);
        let found = renamed.map(|it| it.1).or(self.record.position(name));
        found.or_else(|| alike.next().filter(|_| alike.next().is_none()))
    }

    pub(super) fn ignores(&self, name: &str) -> bool {
        let column = self.record.position(name);
        self.ignored.iter().any(|it| match it.as_str() {
            ALL_OTHERS => self.column(name).is_none(),
            // Of `id` and `ID`, one can be ignored.
            it => it == name || column.is_none() && is_alike(it, name),
        })
    }

    /// Returns the value of a column that a file lacks; `None` if it must have the column.
    pub(super) fn when_missing(&self, column: usize) -> Option<Term> {
        match &self.key {
            Some(key) => (!key.contains(&column)).then_some(Term::Var(column as u32)),
            None => self.record.columns[column].when_missing(),
        }
    }

    /// Returns where each column is among some names, which come with their places.
    pub(super) fn places<'a>(
        &self,
        names: impl Iterator<Item = (usize, &'a str)>,
    ) -> Result<Vec<Option<usize>>, String> {
        let Record { name: predicate, columns } = &self.record;
        let (mut places, mut unknown) = (vec![None; columns.len()], Vec::new());
        for (place, name) in names.filter(|it| !self.ignores(it.1)) {
            let Some(n) = self.column(name) else {
                unknown.push(format!("`{name:.60}`"));
                continue;
            };
            if places[n].replace(place).is_some() {
                return Err(format!(
                    "the column {} is there twice, the second time as `{name}`",
                    columns[n].name
                ));
            }
        }
        if !unknown.is_empty() {
            return Err(format!(
                "{predicate} has no column {:.400}; its columns are {}: use --rename NAME=COLUMN, \
                 --ignore NAME, or --ignore '*' for all",
                unknown.join(", "),
                self.names(|_| true)
            ));
        }
        match &*self.names(|n| places[n].is_none() && self.when_missing(n).is_none()) {
            "" => Ok(places),
            names => Err(format!("{predicate} needs the column {names}, which is missing")),
        }
    }

    /// Lists some of the columns.
    pub(crate) fn names(&self, is_wanted: impl Fn(usize) -> bool) -> String {
        let wanted = self.record.columns.iter().enumerate().filter(|it| is_wanted(it.0));
        wanted.map(|it| &*it.1.name).collect::<Vec<_>>().join(", ")
    }
}
