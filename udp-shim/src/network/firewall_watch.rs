//! What a firewall blocks of what a mirroring tunnel delivers. The process that has the privileges probes that
//! (`probe.rs`); this keeps its last result, which so can be read without waiting for it.

use super::kernel_config::KernelConfig;
use super::monitor::RemoteProbe;
use super::probe::MAX_SOURCES;
use parking_lot::Mutex;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Knows what a firewall blocks of what a tunnel delivers on a network interface.
#[derive(Debug)]
pub struct FirewallWatch {
    prober: Prober,
    blocked: Mutex<Option<String>>,
}

/// The process that probes.
#[derive(Debug)]
pub(super) enum Prober {
    Here(Arc<Mutex<Option<KernelConfig>>>),
    Monitor(RemoteProbe),
}

impl FirewallWatch {
    pub(super) fn new(prober: Prober) -> Self {
        let watch = Self { prober, blocked: Mutex::default() };
        watch.update(&[]);
        watch
    }

    /// Finds out what is blocked of what comes from these addresses of other hosts. Returns descriptions of repairs and
    /// errors, unless a monitor has logged them. This blocks.
    pub fn update(&self, sources: &[Ipv4Addr]) -> Vec<String> {
        let sources = &sources[..sources.len().min(MAX_SOURCES)];
        let (reports, blocked) = match &self.prober {
            Prober::Here(config) => match &*config.lock() {
                Some(config) => (config.set_sources(sources), config.blocked()),
                None => (Vec::new(), None),
            },
            Prober::Monitor(probe) => (Vec::new(), probe.blocked(sources)),
        };
        *self.blocked.lock() = blocked;
        reports
    }

    pub(super) fn blocked(&self) -> Option<String> {
        self.blocked.lock().clone()
    }
}
