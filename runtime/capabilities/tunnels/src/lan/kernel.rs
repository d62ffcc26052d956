//! What a box needs privileges for. The monitor does it, or this process if it has none.

use parking_lot::Mutex;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use synod_udp_shim::network::lan::{Port, TapSpec, Translations};
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::site::{Translation, Usage};

/// Opens the sockets of a LAN, and joins groups there. Blocks.
pub(crate) fn open_port(
    monitor: Option<&Monitor>,
    spec: &TapSpec,
    groups: &[IpAddr],
) -> Result<Port, String> {
    let sockets = match monitor {
        Some(monitor) => monitor.open_tap(spec)?,
        None => spec.open().map_err(|e| e.to_string())?,
    };
    Port::new(spec.interface, sockets, groups).map_err(|e| format!("cannot join the groups: {e}"))
}

/// The rules of one tunnel.
pub(super) struct Rules {
    pub(super) tag: String,
    monitor: Option<Arc<Monitor>>,
    /// Those of this process. None once the tunnel is closed, so that a late change installs nothing.
    own: Mutex<Option<Translations>>,
}

impl Rules {
    pub(super) fn new(tag: String, monitor: Option<Arc<Monitor>>) -> Self {
        Self { tag, monitor, own: Mutex::new(Some(Translations::default())) }
    }

    /// Replaces them. Blocks.
    pub(super) fn set(&self, translation: &Translation) -> Result<(), String> {
        match (&mut *self.own.lock(), &self.monitor) {
            (None, _) => Ok(()),
            (_, Some(monitor)) => monitor.translate(translation),
            (Some(own), None) => own.set(translation).map_err(|e| e.to_string()),
        }
    }

    /// What they have counted for each transit address. Blocks.
    pub(super) fn counted(&self) -> Result<Vec<(Ipv4Addr, Usage)>, String> {
        match (&*self.own.lock(), &self.monitor) {
            (None, _) => Ok(Vec::new()),
            (_, Some(monitor)) => monitor.counted(&self.tag),
            (Some(own), None) => own.counted(&self.tag).map_err(|e| e.to_string()),
        }
    }

    /// Removes them for good. Blocks.
    pub(super) fn close(&self) {
        if let (Some(_), Some(monitor)) = (self.own.lock().take(), &self.monitor) {
            monitor.untranslate(&self.tag);
        }
    }
}
