//! Flags that may be repeated, and whose values must not replace one another in silence.

use crate::say;
use std::collections::BTreeMap;

/// Collects the `NAME=VALUE` pairs of a flag. The last value of a name counts. The notice does not quote the values, which
/// may be secret.
pub fn by_name<T: PartialEq>(flag: &str, pairs: Vec<(String, T)>) -> BTreeMap<String, T> {
    let mut all = BTreeMap::new();
    for (name, value) in pairs {
        if all.get(&name).is_some_and(|known| *known != value) {
            say(format_args!("synod: {flag} gives {name} two values, of which the last counts"));
        }
        all.insert(name, value);
    }
    all
}
