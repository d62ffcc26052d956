//! The columns of a space's predicates, for those who show or import facts.

use serde_json::value::RawValue;
use std::collections::BTreeMap;
use synod_api::stopping;
use synod_api::{ColumnInfo, ErrorBody, RelationInfo};
use synod_core::invariant::{Definition, stored};
use synod_core::kb::{Indicator, Kb};
pub use synod_json::Record as RecordType;
use synod_json::{Column, Relation};
use synod_prolog::invariant::relation::{self, in_space, predicate};
use synod_space::Space;
use synod_term::{Term, shape};

/// Returns the newest declaration of each predicate that has columns, with its agent. The older ones bind writers as well.
pub fn of(kb: &Kb) -> BTreeMap<Indicator, (String, Relation)> {
    in_space(kb).into_iter().map(|it| (predicate(&it.1), it)).collect()
}

/// Returns the same for clients.
pub async fn list(space: &Space) -> Result<Vec<RelationInfo>, ErrorBody> {
    let all = space.read_state(|state| of(state.kb())).await.ok_or_else(stopping)?;
    Ok(all.into_values().map(info).collect())
}

/// Returns the columns of one predicate. Each read of facts asks for them, so no other invariant is decoded.
pub fn columns_of(kb: &Kb, of: &Indicator) -> Option<RecordType> {
    let name = Some((&*of.name, of.arity as usize));
    let own = stored(kb)
        .filter(|(_, it)| shape::argument(&it.bytes, 2).and_then(shape::predicate) == name);
    own.filter_map(|(_, it)| relation::of(&Definition::of(&it.bytes)?)).last().map(|it| it.record)
}

/// Returns a fact as a JSON object. A `Value` would lose the order of the columns, and the digits of large integers.
pub fn object_of(record_type: &RecordType, fact: &Term) -> Option<Box<RawValue>> {
    RawValue::from_string(synod_json::to_text(&record_type.write(fact, false)?).ok()?).ok()
}

fn info((agent, relation): (String, Relation)) -> RelationInfo {
    let columns = &relation.record.columns;
    let column = |it: &Column| ColumnInfo {
        name: it.name.clone(),
        kind: it.kind.to_string(),
        schema: it.schema(),
    };
    let names = |set: &Vec<usize>| set.iter().map(|n| columns[*n].name.clone()).collect();
    let reference = |it: &synod_json::Reference| synod_api::ReferenceInfo {
        columns: names(&it.columns),
        target: it.target.clone(),
        target_columns: it.target_columns.clone(),
    };
    RelationInfo {
        name: relation.name().to_owned(),
        agent,
        declaration: relation.to_string(),
        columns: columns.iter().map(column).collect(),
        unique: relation.unique.iter().map(names).collect(),
        references: relation.references.iter().map(reference).collect(),
        keys: names(&relation.keys),
        ordered: relation.ordered.iter().map(|n| names(&vec![*n])).collect(),
    }
}
