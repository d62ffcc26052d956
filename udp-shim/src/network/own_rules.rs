//! Detects changes that other programs make to a tunnel's nftables tables. That a table exists says little: a saved
//! ruleset that is loaded doubles its rules, or brings back those of an earlier start.

use super::ruleset::Table;
use super::{NetworkError, kernel, netlink};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// How often a table is read while other programs keep changing rules.
const MAX_READS: usize = 100;

/// The tables of a tunnel as they were installed.
#[derive(Debug, Default)]
pub(super) struct OwnRules(Mutex<Installed>);

#[derive(Debug, Default)]
struct Installed {
    /// The generation of all rules in which they were last found unchanged.
    generation: Option<u32>,
    /// The digest of each table.
    tables: BTreeMap<Table, Option<u64>>,
}

/// What has become of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    Flushed,
    Changed,
}

impl OwnRules {
    /// Notes a table that was just installed.
    pub(super) fn note(&self, family: &str, name: &str) -> Result<(), NetworkError> {
        let table = Table::new(family, name);
        let digest = digest(&table)?;
        self.0.lock().tables.insert(table, digest);
        Ok(())
    }

    /// Compares the tables with what was noted.
    pub(super) fn damage(&self) -> Result<Option<Damage>, NetworkError> {
        let generation = Some(generation()?);
        let mut installed = self.0.lock();
        if installed.generation == generation {
            return Ok(None);
        }
        for (table, noted) in &installed.tables {
            match digest(table)? {
                None => return Ok(Some(Damage::Flushed)),
                digest if digest == *noted => {}
                Some(_) => return Ok(Some(Damage::Changed)),
            }
        }
        installed.generation = generation;
        Ok(None)
    }
}

fn generation() -> Result<u32, NetworkError> {
    netlink::rules_generation().map_err(kernel("asking for changes of rules"))
}

/// Reads the digest of a table at a time when no rules change.
fn digest(table: &Table) -> Result<Option<u64>, NetworkError> {
    for _ in 0..MAX_READS {
        let before = generation()?;
        let digest = table.digest().map_err(kernel("reading the tunnel's rules"))?;
        if generation()? == before {
            return Ok(digest);
        }
    }
    Err(NetworkError::Cannot(format!(
        "the tunnel's firewall rules cannot be checked: other programs changed rules during each \
         of {MAX_READS} attempts"
    )))
}
