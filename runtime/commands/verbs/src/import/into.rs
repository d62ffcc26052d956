//! `--into`: the declaration that the rows of a file have to fit, and the key of an update.

use crate::rows::{Declared, places_of};
use crate::schema::{Schema, predicate};
use clap::Args;
use std::collections::HashMap;
use synod_cli::Failure;
use synod_json::Relation;
use synod_term::Term;

/// The most unique values that are compared here. The node finds the duplicates among further ones.
const MAX_REMEMBERED: usize = 16_000_000;

#[derive(Debug, Args)]
pub(super) struct IntoArgs {
    /// Predicate whose declared columns are matched with the header, or with the keys of JSON
    #[arg(long, value_name = "NAME", conflicts_with = "shape")]
    pub(super) into: Option<String>,
    /// With --into: take a column of the file for a declared one, as in 'Item no.=id'
    #[arg(long, value_name = "NAME=COLUMN", requires = "into")]
    rename: Vec<String>,
    /// With --into: leave out columns of the file; '*' stands for all that are not declared
    #[arg(long, value_name = "NAMES", requires = "into", value_delimiter = ',')]
    ignore: Vec<String>,
}

/// A declaration, and how a file is matched with it.
#[derive(Clone)]
pub(super) struct Destination {
    pub(super) relation: Relation,
    pub(super) declared: Declared,
    /// The line of each value that has to be unique, by its hash.
    lines: HashMap<[u8; 16], usize>,
}

impl IntoArgs {
    /// `by` has the names of an update's key, which may be none.
    pub(super) fn find(
        &self,
        schema: &Schema,
        by: Option<&[String]>,
    ) -> Result<Option<Destination>, Failure> {
        let Some(name) = &self.into else { return Ok(None) };
        let relation = schema.find(name)?.cloned().ok_or_else(|| {
            let only = match &*schema.names().join(", ") {
                "" => String::new(),
                names => format!(", only {names:.400}"),
            };
            Failure::error(format!(
                "no program of the space declares {name} with columns{only}: deploy that program first, or say --term {name}"
            ))
        })?;
        let mut declared = Declared::new(relation.record.clone());
        let pair = |it: &String| {
            let found = it
                .rsplit_once('=')
                .and_then(|(from, to)| Some((from.to_owned(), declared.column(to)?)));
            let all = declared.names(|_| true);
            found.ok_or_else(|| {
                Failure::error(format!("--rename {it}: write NAME=COLUMN, with one of {all}"))
            })
        };
        declared.renamed = self.rename.iter().map(pair).collect::<Result<_, _>>()?;
        declared.ignored.clone_from(&self.ignore);
        declared.key = by.map(|by| key(by, Some(&relation), &[])).transpose()?;
        Ok(Some(Destination { relation, declared, lines: HashMap::new() }))
    }
}

/// Returns the arguments by which an update finds facts, from 0. Without a declaration they have the names of a table.
pub(super) fn key(
    by: &[String],
    relation: Option<&Relation>,
    of_table: &[String],
) -> Result<Vec<usize>, Failure> {
    if by.is_empty() {
        let why =
            "--update needs a key: declare one with `+ unique(id)`, or name its columns with --by";
        return relation
            .and_then(|it| it.unique.first().cloned())
            .ok_or_else(|| Failure::error(why));
    }
    let names: Vec<&str> = match relation {
        Some(it) => it.record.columns.iter().map(|it| &*it.name).collect(),
        None => of_table.iter().map(String::as_str).collect(),
    };
    let place = |name: &String| match (&places_of(name, &names)[..], name.parse::<usize>()) {
        ([place], _) => Ok(*place),
        (_, Ok(n @ 1..)) => Ok(n - 1),
        _ => {
            let or: String =
                names.iter().filter(|it| !it.is_empty()).map(|it| format!(", or {it}")).collect();
            Err(Failure::error(format!("--by {name}: give the number of an argument{or}")))
        }
    };
    by.iter().map(place).collect()
}

impl Destination {
    /// Checks a fact, which may come from a Prolog file, and spells it as its types say.
    pub(super) fn admit(&mut self, line: usize, fact: &mut Term) -> Result<(), String> {
        let Relation { record, unique, .. } = &self.relation;
        record.spell(fact);
        let values = record
            .values(fact)
            .ok_or_else(|| format!("this is not a fact of {}", predicate(&self.relation)))?;
        let is_kept = |n: usize| self.declared.key.is_some() && matches!(values[n], Term::Var(_));
        for (n, column) in record.columns.iter().enumerate().filter(|it| !is_kept(it.0)) {
            column.kind.check(&values[n]).map_err(|mut wrong| {
                wrong.path.insert_str(0, &column.name);
                wrong.to_string()
            })?;
        }
        for (set, columns) in unique.iter().enumerate() {
            if self.lines.len() >= MAX_REMEMBERED || columns.iter().copied().any(is_kept) {
                continue;
            }
            let Some(mut key) = self.relation.unique_key(columns, fact) else { continue };
            key.extend(set.to_le_bytes());
            let hash = blake3::hash(&key);
            if let Some(earlier) =
                self.lines.insert(std::array::from_fn(|n| hash.as_bytes()[n]), line)
            {
                let pair = |&n: &usize| {
                    format!("{}={:.60}", record.columns[n].name, values[n].to_string())
                };
                let pairs = columns.iter().map(pair).collect::<Vec<_>>().join(", ");
                return Err(format!("{pairs} has to be unique, and is also in line {earlier}"));
            }
        }
        Ok(())
    }
}
