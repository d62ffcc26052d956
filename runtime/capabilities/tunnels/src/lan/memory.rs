//! The aliases of a tunnel on disk. Devices keep addresses in their caches while the node restarts, and an alias that led
//! to another device afterwards would misdirect them.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use synod_store::folder::{make, write_json};
use synod_store::json::read_or_default;
use synod_udp_shim::site::{Alias, Far, LanReport, Site};

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Memory {
    /// By the name of the interface.
    lans: BTreeMap<String, Lan>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Lan {
    site: u64,
    aliases: Vec<Entry>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    alias: Ipv4Addr,
    site: u64,
    device: Ipv4Addr,
    ports: Vec<u16>,
}

/// The file of a tunnel in a data folder.
pub(crate) fn path(root: &Path, tunnel: &str) -> PathBuf {
    root.join("tunnel-aliases").join(format!("{tunnel}.json"))
}

impl Memory {
    /// Reads a file. One that is damaged costs only the aliases.
    pub(super) fn read(path: &Path) -> Self {
        read_or_default(path).unwrap_or_else(|e| {
            tracing::warn!("{}: {e}: far devices get new aliases", path.display());
            Self::default()
        })
    }

    pub(super) fn of(reports: Vec<LanReport>) -> Self {
        let entry = |(Alias { far, address, ports }, _)| Entry {
            alias: address,
            site: far.site,
            device: far.device,
            ports,
        };
        let lan = |it: LanReport| {
            (it.name, Lan { site: it.site, aliases: it.aliases.into_iter().map(entry).collect() })
        };
        Self { lans: reports.into_iter().map(lan).collect() }
    }

    /// Tells a box what is known of the LAN with this number and interface.
    pub(super) fn tell(&self, site: &mut Site, lan: usize, interface: &str) {
        let Some(known) = self.lans.get(interface) else { return };
        let alias = |it: &Entry| Alias {
            far: Far { site: it.site, device: it.device },
            address: it.alias,
            ports: it.ports.clone(),
        };
        site.remember(lan, known.site, known.aliases.iter().map(alias));
    }

    pub(super) fn write(&self, path: &Path) -> Result<(), String> {
        path.parent().map_or(Ok(()), make).map_err(|e| e.to_string())?;
        write_json(path, self).map(drop).map_err(|e| e.to_string())
    }
}
