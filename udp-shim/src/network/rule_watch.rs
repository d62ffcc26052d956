//! Detects changes that other programs make to the nftables rules: a firewall that starts after a tunnel may block what
//! the tunnel delivers.

use super::programs::run;
use super::rules::Step;
use super::state::is_synod_table;
use super::{NetworkError, kernel, netlink};
use parking_lot::Mutex;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The state of other programs' rules at the last check.
#[derive(Debug, Default)]
pub(super) struct RuleWatch(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    /// The generation of all rules, Synod's included.
    generation: Option<u32>,
    /// A hash of the other programs' rules.
    hash: u64,
}

impl RuleWatch {
    /// Whether the rules have changed since the last call. They are read only if the generation has changed, since
    /// there may be many.
    pub(super) fn have_changed(&self) -> Result<bool, NetworkError> {
        let generation = netlink::rules_generation();
        let generation = Some(generation.map_err(kernel("asking for changes of rules"))?);
        let mut seen = self.0.lock();
        if seen.generation == generation {
            return Ok(false);
        }
        // Without counters and the elements of sets.
        let hash = hash(&run(&Step::new("nft", "--stateless --terse list ruleset"))?);
        let have_changed = hash != seen.hash;
        *seen = Seen { generation, hash };
        Ok(have_changed)
    }
}

/// Hashes the tables that are not Synod's.
fn hash(shown: &str) -> u64 {
    let (mut hasher, mut is_other) = (DefaultHasher::new(), true);
    for line in shown.lines() {
        if let Some(table) = line.strip_prefix("table ") {
            is_other = !table.split(' ').nth(1).is_some_and(is_synod_table);
        }
        if is_other {
            line.hash(&mut hasher);
        }
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_others_tables_count() {
        let other_rules = "table inet filter {\n\tchain input {\n\t}\n}\n";
        let own = "table ip synod_1 {\n\tchain gone {\n\t}\n}\n";
        assert_eq!(hash(&format!("{own}{other_rules}")), hash(other_rules));
        assert_eq!(hash(&format!("{other_rules}{own}")), hash(other_rules));
        assert_ne!(hash(&other_rules.replace("input", "output")), hash(other_rules));
    }
}
