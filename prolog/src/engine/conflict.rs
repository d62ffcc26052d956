//! Names the keys of a conflict for people.

use synod_core::command::Op;
use synod_core::kb::Indicator;
use synod_core::kb::key::{self, Keyer};
use synod_core::transaction::View;
use synod_term::{Term, shape};

/// Returns `account/2 key alice` for each key that a call has read, and `account/2` for a whole predicate.
pub(super) fn names(view: &View, ops: &[Op], keys: Vec<String>) -> Vec<String> {
    let name = |key: String| key.parse().map_or(key, |key| name(view, ops, key));
    let mut names: Vec<String> = keys.into_iter().map(name).collect();
    names.sort();
    names.dedup();
    // A fact that is gone is reported by its predicate as well.
    let has_key = |whole: &String| names.iter().any(|it| it.starts_with(&format!("{whole} key ")));
    names.iter().filter(|name| !has_key(name)).cloned().collect()
}

fn name(view: &View, ops: &[Op], key: u64) -> String {
    if key == key::whole(&synod_core::invariant::predicate()).0 {
        return "the invariants".to_owned();
    }
    let retracted = |op: &Op| match op {
        Op::Retract { predicate, .. } if key::whole(predicate).0 == key => {
            Some(predicate.to_string())
        }
        _ => None,
    };
    let read = view.calls_reading(&[key]).first().and_then(|call| name_in(call, key));
    // The node adds no reads but those of the subjects that it seals.
    read.or_else(|| ops.iter().find_map(retracted)).unwrap_or_else(|| "a forgotten subject".into())
}

/// Leaves out the other arguments of the call, which may be secret.
fn name_in(call: &[u8], key: u64) -> Option<String> {
    let predicate = Indicator::of(call)?;
    let value = (1..=predicate.arity).find_map(|n| {
        let argument = shape::argument(call, n as usize)?;
        Keyer::new(&predicate, n).read(argument).iter().find(|read| read.0 == key)?;
        let Ok(Term::Compound(_, args)) = Term::decode_spelled(call) else { return None };
        args.into_iter().nth(n as usize - 1)
    });
    Some(value.map_or_else(|| predicate.to_string(), |value| format!("{predicate} key {value}")))
}
