//! Detects changes that other programs make to a tunnel's nftables tables. That a table exists says little: a saved
//! ruleset that is loaded doubles its rules, or brings back those of an earlier start.

use super::programs::run;
use super::rules::Step;
use super::{NetworkError, kernel, netlink};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The tables of a tunnel as they were installed.
#[derive(Debug, Default)]
pub(super) struct OwnRules(Mutex<Installed>);

#[derive(Debug, Default)]
struct Installed {
    /// The generation of all rules in which they were last found unchanged.
    generation: Option<u32>,
    /// The rules of each family's table.
    tables: BTreeMap<&'static str, String>,
}

/// What has become of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    Flushed,
    Changed,
}

impl OwnRules {
    /// Notes a table that was just installed.
    pub(super) fn note(&self, family: &'static str, table: &str) -> Result<(), NetworkError> {
        let rules = list(family, table)?;
        self.0.lock().tables.insert(family, rules);
        Ok(())
    }

    /// Compares the tables with what was noted.
    pub(super) fn damage(&self, table: &str) -> Result<Option<Damage>, NetworkError> {
        let generation = netlink::rules_generation();
        let generation = Some(generation.map_err(kernel("asking for changes of rules"))?);
        let mut installed = self.0.lock();
        if installed.generation == generation {
            return Ok(None);
        }
        for (family, noted) in &installed.tables {
            match list(family, table)? {
                rules if rules.is_empty() => return Ok(Some(Damage::Flushed)),
                rules if rules == *noted => {}
                _ => return Ok(Some(Damage::Changed)),
            }
        }
        installed.generation = generation;
        Ok(None)
    }
}

/// Lists a table without what changes by itself: the elements of sets, and the interfaces of hooks. The list is empty
/// if there is no such table.
fn list(family: &str, table: &str) -> Result<String, NetworkError> {
    let list = |options: &str| {
        let step = Step::new("nft", &format!("{options} list table {family} {table}"));
        run(&Step { may_fail: true, ..step })
    };
    let mut listed = list("--stateless --terse")?;
    if listed.is_empty() {
        // An old `nft` does not know that option. It can only redirect, which takes no sets.
        listed = list("--stateless")?;
    }
    Ok(listed.lines().filter(|line| !line.contains(" hook egress ")).collect())
}
