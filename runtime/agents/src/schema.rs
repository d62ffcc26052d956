//! The columns of a space's predicates, for those who show or import facts.

use crate::stopping;
use std::collections::BTreeMap;
use synod_api::{ColumnInfo, ErrorBody, RelationInfo};
use synod_core::kb::{Indicator, Kb};
use synod_json::{Column, Relation};
use synod_prolog::invariant::relation::{in_space, predicate};
use synod_space::Space;

/// Returns the newest declaration of each predicate that has columns, with its agent. The older ones bind writers as well.
pub fn of(kb: &Kb) -> BTreeMap<Indicator, (String, Relation)> {
    in_space(kb).into_iter().map(|it| (predicate(&it.1), it)).collect()
}

/// Returns the same for clients.
pub async fn list(space: &Space) -> Result<Vec<RelationInfo>, ErrorBody> {
    let all = space.read_state(|state| of(state.kb())).await.ok_or_else(stopping)?;
    Ok(all.into_values().map(info).collect())
}

fn info((agent, relation): (String, Relation)) -> RelationInfo {
    let columns = &relation.record.columns;
    let column = |it: &Column| ColumnInfo {
        name: it.name.clone(),
        kind: it.kind.to_string(),
        schema: it.schema(),
    };
    let names = |set: &Vec<usize>| set.iter().map(|n| columns[*n].name.clone()).collect();
    RelationInfo {
        name: relation.name().to_owned(),
        agent,
        declaration: relation.to_string(),
        columns: columns.iter().map(column).collect(),
        unique: relation.unique.iter().map(names).collect(),
    }
}
