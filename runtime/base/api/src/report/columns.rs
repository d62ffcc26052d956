//! A goal that asks a column for a value of another type has no answer, and no error says why.

use super::sentence::advice;
use crate::RelationInfo;
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// Says so if a goal asks a column of strings for an atom, or one of atoms for a string.
pub fn mismatch(goal: &str, relations: &[RelationInfo]) -> Option<String> {
    let read =
        |text: &str| read_as_written(text.trim_end_matches(['.', ' ']), Dialect::Scryer).ok();
    let whole = read(goal)?;
    let mut open = vec![&whole];
    while let Some(goal) = open.pop() {
        let Some((name, arity)) = goal.predicate() else { continue };
        let Some(relation) =
            relations.iter().find(|it| it.name == name && it.columns.len() == arity)
        else {
            open.extend(goal.parts());
            continue;
        };
        for (column, asked) in relation.columns.iter().zip(goal.parts()) {
            let is_text = matches!(asked, Term::Atom(_) | Term::String(_));
            let kind = read(&column.kind).filter(|_| is_text && *asked != Term::atom("null"));
            if let Some(advice) = kind.and_then(|kind| advice(&kind, asked)) {
                let (column, kind) = (&column.name, &column.kind);
                return Some(format!(
                    "the column {column} of {name}/{arity} has the type {kind}; {advice}"
                ));
            }
        }
    }
    None
}
