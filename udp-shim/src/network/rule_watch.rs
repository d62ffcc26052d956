//! Detects changes that other programs make to the nftables rules: a firewall that starts after a tunnel may block what
//! the tunnel delivers.

use super::ruleset::Table;
use super::{NetworkError, kernel, netlink};
use parking_lot::Mutex;
use std::io;

/// The state of other programs' rules at the last check.
#[derive(Debug, Default)]
pub(super) struct RuleWatch(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    /// The generation of all rules, Synod's included.
    generation: Option<u32>,
    /// The digests of the other programs' tables, once they have been read.
    digests: Option<Vec<Option<u64>>>,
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
        let digests = Some(others_digests().map_err(kernel("reading the firewall's rules"))?);
        let have_changed = digests != seen.digests;
        *seen = Seen { generation, digests };
        Ok(have_changed)
    }
}

fn others_digests() -> io::Result<Vec<Option<u64>>> {
    Table::all()?.iter().filter(|table| !table.is_synods()).map(Table::digest).collect()
}
