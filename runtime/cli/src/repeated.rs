//! Flags that may be repeated, and whose values must not replace one another in silence.

use crate::Failure;
use std::collections::BTreeMap;

/// Collects the `NAME=VALUE` pairs of a flag. The error does not quote the values, which may be secret.
pub fn by_name<T: PartialEq>(
    flag: &str,
    pairs: Vec<(String, T)>,
) -> Result<BTreeMap<String, T>, Failure> {
    let mut all = BTreeMap::new();
    for (name, value) in pairs {
        if all.get(&name).is_some_and(|known| *known != value) {
            return Err(Failure::error(format!("{flag} gives {name} two values: remove one")));
        }
        all.insert(name, value);
    }
    Ok(all)
}
