//! `tunnels.json`, the configured tunnels. No copy is kept in memory: each change reads the [`File`] from the [`Store`],
//! and writes all of it back. The caller lets only one change run at a time.

use crate::bound::BoundSpace;
use crate::types::TunnelRequest;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use synod_api::clock::unix_micros;
use synod_api::hex::{fixed, hex};
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_store::folder::write_json;
use synod_store::json::read_or_default;
use synod_udp_shim::network::Mode;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct File {
    /// Increases with each start and each added tunnel.
    pub(super) boot: u64,
    /// Distinguishes this data folder's firewall rules from those of others.
    pub(super) tag: String,
    pub(super) tunnels: Vec<TunnelRequest>,
    /// The names of those that have mirrored without being told to.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) mirrored: BTreeSet<String>,
    /// The names of those that a restore has switched off, since the node of the backup may still run them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) off: BTreeSet<String>,
    /// For each tunnel, the ids of the spaces that its options name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    spaces: BTreeMap<String, BTreeMap<String, String>>,
}

impl File {
    /// Takes the next boot number. It is also derived from the clock, so that it increases even if the file is lost.
    pub(super) fn next_boot(&mut self) {
        self.boot = unix_micros().max(self.boot.saturating_add(1));
    }

    /// Notes how a tunnel captures. Returns whether the file has changed.
    pub(super) fn note_mode(&mut self, request: &TunnelRequest, mode: Option<Mode>) -> bool {
        let is_chosen = request.capture.is_none() && mode == Some(Mode::Mirror);
        is_chosen && self.mirrored.insert(request.name.clone())
    }

    /// Binds a tunnel to the spaces that have the names in these options now. It keeps those that it has, unless `anew`.
    pub(super) fn bind(&mut self, options: &TunnelRequest, host: &dyn Host, anew: bool) {
        let named = options.order.iter().chain(&options.space);
        for space in named.filter_map(|name| host.space(name).ok()) {
            let ids = self.spaces.entry(options.name.clone()).or_default();
            if anew || !ids.contains_key(space.name()) {
                ids.insert(space.name().to_owned(), hex(&space.id()));
            }
        }
    }

    /// Returns the space that an option of a tunnel names.
    pub(super) fn space(&self, tunnel: &str, name: Option<&String>) -> Option<BoundSpace> {
        let name = name?.clone();
        let id = self.spaces.get(tunnel).and_then(|ids| fixed(ids.get(&name)?));
        Some(BoundSpace { name, id })
    }

    /// The tunnels that are not switched off.
    pub(super) fn on(&self) -> Vec<TunnelRequest> {
        self.tunnels.iter().filter(|it| !self.off.contains(&it.name)).cloned().collect()
    }

    /// Removes a tunnel, and returns its options.
    pub(super) fn remove(&mut self, name: &str) -> Option<TunnelRequest> {
        self.mirrored.remove(name);
        self.off.remove(name);
        self.spaces.remove(name);
        self.tunnels.extract_if(.., |it| it.name == name).last()
    }
}

/// The place of the file in a data folder. There, an open tunnel is one without a key, peers or a space, as all releases
/// read it. Those that know no keys refuse a file that has one.
pub(super) struct Store {
    path: PathBuf,
}

impl Store {
    pub(super) fn new(root: &Path) -> Self {
        Self { path: root.join("tunnels.json") }
    }

    /// Whether tunnels are configured and switched on.
    pub(super) fn has_tunnels(&self) -> bool {
        self.read().is_ok_and(|file| !file.on().is_empty())
    }

    pub(super) fn read(&self) -> Result<File, ErrorBody> {
        let mut file: File = read_or_default(&self.path)
            .map_err(|e| error(Code::Disk, format!("{}: {e}", self.path.display())))?;
        file.tunnels.iter_mut().for_each(|it| it.open |= !it.names_access());
        Ok(file)
    }

    pub(super) fn write(&self, file: &File) -> Result<(), ErrorBody> {
        let mut file = file.clone();
        file.tunnels.iter_mut().for_each(|it| it.open = false);
        write_json(&self.path, &file).map(drop).map_err(|e| error(Code::Disk, e.to_string()))
    }
}
