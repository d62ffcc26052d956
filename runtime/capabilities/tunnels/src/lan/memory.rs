//! The devices and the aliases of a tunnel on disk. People save addresses, and these have to lead to the same devices after
//! a restart. The file has no clock times and no counters, so it is written only when something has really changed.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use synod_store::folder::{make, write_json};
use synod_store::json::read_or_default;
use synod_udp_shim::site::{
    Alias, Announced, Device, DeviceId, Far, FarDevice, LanReport, Site, Usage, mac_text, read_mac,
};

const HOUR: Duration = Duration::from_secs(3600);

/// The fields with defaults are missing in the files of earlier releases, which ignore them.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Contents {
    /// By the name of the interface.
    lans: BTreeMap<String, Lan>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Lan {
    site: u64,
    aliases: Vec<StoredAlias>,
    #[serde(default)]
    devices: Vec<StoredDevice>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredAlias {
    alias: Ipv4Addr,
    site: u64,
    device: Ipv4Addr,
    ports: Vec<u16>,
    #[serde(default)]
    id: Option<StoredId>,
    #[serde(default)]
    name: String,
    #[serde(default)]
    descriptions: Vec<u32>,
    #[serde(default)]
    is_offer: bool,
    #[serde(default)]
    absent_hours: u32,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredDevice {
    id: StoredId,
    address: Option<Ipv4Addr>,
    name: String,
    has_spoken: bool,
    is_awake: bool,
    ruled_as: Option<Ipv4Addr>,
    callbacks: Vec<u16>,
    #[serde(default)]
    announced_tcp: Vec<u16>,
    #[serde(default)]
    announced_udp: Vec<u16>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredId {
    mac: String,
    number: u16,
}

impl StoredId {
    fn of(DeviceId { mac, number }: DeviceId) -> Self {
        Self { mac: mac_text(mac), number }
    }

    fn read(&self) -> Option<DeviceId> {
        Some(DeviceId { mac: read_mac(&self.mac)?, number: self.number })
    }
}

impl StoredAlias {
    fn of(FarDevice { alias, name, absence, .. }: FarDevice) -> Self {
        let Alias { far: Far { site, device }, address, ports, descriptions, id, is_offer } = alias;
        let (id, absent_hours) =
            (id.map(StoredId::of), (absence.as_secs() / HOUR.as_secs()) as u32);
        Self { alias: address, site, device, ports, id, name, descriptions, is_offer, absent_hours }
    }

    fn read(&self) -> FarDevice {
        let alias = Alias {
            far: Far { site: self.site, device: self.device },
            address: self.alias,
            ports: self.ports.clone(),
            descriptions: self.descriptions.clone(),
            id: self.id.as_ref().and_then(StoredId::read),
            is_offer: self.is_offer,
        };
        FarDevice {
            alias,
            name: self.name.clone(),
            absence: HOUR * self.absent_hours,
            usage: Usage::default(),
        }
    }
}

impl StoredDevice {
    fn of(device: Device) -> Self {
        let Device { id, address, name, has_spoken, is_awake, ruled_as, callbacks, announced } =
            device;
        let (id, Announced { tcp: announced_tcp, udp: announced_udp }) =
            (StoredId::of(id), announced);
        Self {
            id,
            address,
            name,
            has_spoken,
            is_awake,
            ruled_as,
            callbacks,
            announced_tcp,
            announced_udp,
        }
    }

    fn read(&self) -> Option<Device> {
        let Self { address, has_spoken, is_awake, ruled_as, .. } = *self;
        let (id, name, callbacks) = (self.id.read()?, self.name.clone(), self.callbacks.clone());
        let announced =
            Announced { tcp: self.announced_tcp.clone(), udp: self.announced_udp.clone() };
        Some(Device { id, address, name, has_spoken, is_awake, ruled_as, callbacks, announced })
    }
}

/// The file of a tunnel in a data folder.
pub(crate) fn path(root: &Path, tunnel: &str) -> PathBuf {
    root.join("tunnel-aliases").join(format!("{tunnel}.json"))
}

/// A tunnel's file, and what it holds.
pub(super) struct Memory {
    path: PathBuf,
    saved: Contents,
}

impl Memory {
    /// Reads a file. One that is damaged does not keep the tunnel from opening.
    pub(super) fn read(path: PathBuf) -> Self {
        let saved = read_or_default(&path).unwrap_or_else(|e| {
            tracing::warn!(
                "{}: {e}: devices are discovered again, and get new aliases",
                path.display()
            );
            Contents::default()
        });
        Self { path, saved }
    }

    /// Tells a box what is known of the LAN with this number and interface.
    pub(super) fn tell(&self, site: &mut Site, lan: usize, interface: &str) {
        let Some(known) = self.saved.lans.get(interface) else { return };
        let near = known.devices.iter().filter_map(StoredDevice::read).collect();
        site.remember(lan, known.site, near, known.aliases.iter().map(StoredAlias::read).collect());
    }

    /// Writes the file if it is out of date. Blocks.
    pub(super) fn save(&mut self, reports: Vec<LanReport>) -> Result<(), String> {
        let lan = |LanReport { name, site, aliases, table, .. }| {
            let aliases = aliases.into_iter().map(|it| StoredAlias::of(it.device)).collect();
            let devices =
                table.into_iter().filter_map(|it| it.device).map(StoredDevice::of).collect();
            (name, Lan { site, aliases, devices })
        };
        let contents = Contents { lans: reports.into_iter().map(lan).collect() };
        if contents != self.saved {
            self.path.parent().map_or(Ok(()), make).map_err(|e| e.to_string())?;
            write_json(&self.path, &contents).map_err(|e| e.to_string())?;
            self.saved = contents;
        }
        Ok(())
    }
}
