//! Flags that capabilities add to the verbs that start a node.

use std::collections::BTreeMap;

/// A flag.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    /// Its name, without the dashes.
    pub name: &'static str,
    /// Its environment variable.
    pub env: &'static str,
    /// What its value is called; none for a switch.
    pub value: Option<&'static str>,
    /// Its value if it is given without one.
    pub missing: Option<&'static str>,
    /// Whether it takes several values. Otherwise the last one counts.
    pub is_repeatable: bool,
    /// Its help.
    pub about: &'static str,
    /// The heading under which the help lists it, such as `Network`.
    pub heading: &'static str,
    /// Whether `-h` shows it. `--help` shows all flags.
    pub is_common: bool,
}

/// The values of the flags that were given, by their names. A switch has an empty one.
pub type Settings = BTreeMap<&'static str, Vec<String>>;
