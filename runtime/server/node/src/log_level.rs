//! The level of this process's log, which can change while the node runs.

use std::sync::OnceLock;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::{Registry, reload};

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

static FILTER: OnceLock<reload::Handle<Targets, Registry>> = OnceLock::new();

/// Reads the name of a level. The error lists the names.
pub fn parse(name: &str) -> Result<LevelFilter, String> {
    let is_known = LEVELS.contains(&name.to_ascii_lowercase().as_str());
    let level = name.parse().ok().filter(|_| is_known);
    level.ok_or_else(|| format!("the levels are {}", LEVELS.join(", ")))
}

/// Returns the filter for the one log of this process.
pub fn filter(level: LevelFilter) -> reload::Layer<Targets, Registry> {
    let (filter, handle) = reload::Layer::new(targets(level));
    FILTER.get_or_init(|| handle);
    filter
}

/// Changes the level, if this process has a log.
pub fn set(level: LevelFilter) {
    if let Some(filter) = FILTER.get() {
        // A reload fails only if the log is gone.
        drop(filter.reload(targets(level)));
    }
}

fn targets(level: LevelFilter) -> Targets {
    // Kademlia warns of an empty routing table, which is normal in a new network, and gossipsub of each guest that asks
    // for a place in a mesh. The swarm names each host of the gateway.
    let libp2p = if level > LevelFilter::INFO { level } else { level.min(LevelFilter::ERROR) };
    let quiet = ["libp2p_kad", "libp2p_gossipsub", "libp2p_swarm"].map(|name| (name, libp2p));
    Targets::new().with_default(level).with_targets(quiet)
}
