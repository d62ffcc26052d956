//! `networks.json`: the networks of this node, which it opens again at each start.

use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use synod_api::hex::{fixed, hex};
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_space::Space;
use synod_store::folder::{FolderError, random_key, write_json};
use synod_store::json::read_or_default;
use synod_udp_shim::network::{DEVICE_PREFIX, MAX_DEVICE_NAME, Prefix, is_device_name};

const FILE: &str = "networks.json";

/// A network of this node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Config {
    pub(crate) name: String,
    pub(crate) space: String,
    /// The space's id.
    space_id: String,
    /// This node's secret key.
    secret: String,
    /// This node's address, with the network's range. Empty until it is claimed.
    pub(crate) address: String,
    pub(crate) port: u16,
    /// Those that take part by this node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) guests: Vec<Guest>,
    /// Ranges behind this host that the others may reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ranges: Vec<String>,
    /// Whether this host uses the ranges behind others.
    #[serde(default)]
    pub(crate) accepts: bool,
    /// The name of the device, if the user has chosen it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) dev: Option<String>,
    /// Whether packets travel only in the connections between the nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) relay_only: bool,
}

/// A stock client of WireGuard, which reaches the network by this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Guest {
    pub(crate) name: String,
    /// Its public key.
    pub(crate) key: String,
    pub(crate) address: Ipv4Addr,
}

impl Guest {
    pub(crate) fn public_key(&self) -> Option<[u8; 32]> {
        data_encoding::BASE64.decode(self.key.as_bytes()).ok()?.try_into().ok()
    }
}

impl Config {
    pub(crate) fn new(
        name: &str,
        (space, id): (&str, [u8; 32]),
        port: u16,
    ) -> Result<Self, FolderError> {
        let secret = hex(&random_key()?);
        let (name, space, space_id) = (name.to_owned(), space.to_owned(), hex(&id));
        Ok(Self { name, space, space_id, secret, port, ..Self::default() })
    }

    pub(crate) fn space_id(&self) -> Result<[u8; 32], ErrorBody> {
        fixed(&self.space_id).ok_or_else(|| damaged(&self.name, "its space's id cannot be read"))
    }

    /// The network's space. The error is `not_found` if the node has left it. The name alone does not tell: another space,
    /// with other members, may have it by then.
    pub(crate) fn space_on(&self, host: &dyn Host) -> Result<Space, ErrorBody> {
        let Self { name, space, .. } = self;
        let text = match host.space(space) {
            Ok(found) if found.id() == self.space_id()? => return Ok(found),
            Ok(_) => format!(
                "it belongs to an earlier space {space}, not to the one that this node has: `synod net rm {name}`, and add \
                 it again if it is meant for these members"
            ),
            Err(why) if why.code == Code::NotFound => {
                format!(
                    "this node has left the space {space}: join that again, or `synod net rm {name}`"
                )
            }
            Err(why) => return Err(why),
        };
        Err(error(Code::NotFound, text))
    }

    pub(crate) fn with_guests(&self, guests: Vec<Guest>) -> Self {
        Self { guests, ..self.clone() }
    }

    /// The addresses and ranges that are reached by this node: its guests, and what is behind its host.
    pub(crate) fn routes(&self) -> Vec<Prefix> {
        let guests = self.guests.iter().map(|guest| Prefix::of(guest.address.into()));
        guests.chain(self.ranges()).collect()
    }

    /// The ranges behind this node's host.
    pub(crate) fn ranges(&self) -> Vec<Prefix> {
        self.ranges.iter().filter_map(|range| range.parse().ok()).collect()
    }

    pub(crate) fn secret(&self) -> Result<[u8; 32], ErrorBody> {
        fixed(&self.secret).ok_or_else(|| damaged(&self.name, "its key cannot be read"))
    }

    pub(crate) fn address(&self) -> Result<Prefix, ErrorBody> {
        let address = self.address.parse::<Prefix>();
        let address = address.ok().filter(|it| matches!(it.address, IpAddr::V4(_)));
        address.ok_or_else(|| damaged(&self.name, "its address cannot be read"))
    }

    /// What the names of its members end with.
    pub(crate) fn domain(&self) -> String {
        format!("{}.synod", self.name)
    }

    /// The name of the device: the one that was chosen, or that of the network, or its beginning and a hash.
    pub(crate) fn device(&self) -> String {
        const HASH: usize = 4;
        if let Some(dev) = &self.dev {
            return dev.clone();
        }
        let room = MAX_DEVICE_NAME - DEVICE_PREFIX.len();
        if self.name.len() <= room {
            return format!("{DEVICE_PREFIX}{}", self.name);
        }
        let hash = hex(&blake3::hash(self.name.as_bytes()).as_bytes()[..HASH / 2]);
        format!("{DEVICE_PREFIX}{}{hash}", &self.name[..room - HASH])
    }
}

/// Reads ranges that a user wants the others to reach.
pub(crate) fn read_ranges(texts: &[String]) -> Result<Vec<String>, ErrorBody> {
    let read = |text: &String| {
        let range = text.parse::<Prefix>().map(Prefix::masked).ok().filter(Prefix::is_route);
        let text = format!(
            "{text:?} is not a range that can be shared: give a private range, as in \
             192.168.5.0/24"
        );
        range.map(|range| range.to_string()).ok_or_else(|| error(Code::Address, text))
    };
    texts.iter().map(read).collect()
}

fn damaged(network: &str, why: &str) -> ErrorBody {
    let text =
        format!("{FILE}: the network {network}: {why}: remove the network, and add it again");
    error(Code::Disk, text)
}

/// Checks a network's name, which is part of the names of its members (RFC 1123).
pub(crate) fn check_name(name: &str) -> Result<(), ErrorBody> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_fine = (1..=63).contains(&name.len())
        && name.bytes().all(is_plain)
        && !name.starts_with('-')
        && !name.ends_with('-');
    if is_fine {
        return Ok(());
    }
    let text =
        "a network's name must have 1 to 63 lowercase letters, digits and hyphens, as in office";
    Err(error(Code::Name, text))
}

/// Checks a name that a user wants for a device.
pub(crate) fn check_device(name: &str) -> Result<(), ErrorBody> {
    if is_device_name(name) {
        return Ok(());
    }
    let text = format!(
        "{name:?} is not a valid device name: use up to {MAX_DEVICE_NAME} letters, digits, \
         hyphens and underscores, with a letter first, as in vpn0"
    );
    Err(error(Code::Name, text))
}

/// Checks that a network's settings go together, and with those of the node's other networks.
pub(crate) fn check_among(config: &Config, all: &[Config]) -> Result<(), ErrorBody> {
    let Config { name, .. } = config;
    let device = config.device();
    if let Some(other) = all.iter().find(|other| other.name != *name && other.device() == device) {
        let text = format!("{device} is the device of {}: give another one as --dev", other.name);
        return Err(error(Code::Exists, text));
    }
    match config.guests.first().filter(|_| config.relay_only) {
        Some(Guest { name: guest, .. }) => {
            let text = format!(
                "a guest needs a direct path, which --relay-only forbids: `synod net export {name} {guest} --remove`, and \
                 export it on another member"
            );
            Err(error(Code::Net, text))
        }
        None => Ok(()),
    }
}

/// The file of a data folder.
#[derive(Debug)]
pub(crate) struct File(PathBuf);

impl File {
    pub(crate) fn of(folder: &Path) -> Self {
        Self(folder.join(FILE))
    }

    pub(crate) fn read(&self) -> Result<Vec<Config>, ErrorBody> {
        read_or_default(&self.0)
            .map_err(|e| error(Code::Disk, format!("{}: {e}", self.0.display())))
    }

    pub(crate) fn write(&self, networks: &[Config]) -> Result<(), ErrorBody> {
        write_json(&self.0, &networks).map(drop).map_err(|e| error(Code::Disk, e.to_string()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

    use super::*;

    #[test]
    fn names_fit_into_those_of_hosts_and_devices() {
        for name in ["office", "a", "a-1"] {
            check_name(name).unwrap();
            assert_eq!(
                Config::new(name, ("s", [0; 32]), 1).unwrap().device(),
                format!("syn-{name}")
            );
        }
        for name in ["", "-a", "a-", "A", "a.b", "ä", &"a".repeat(64)] {
            assert!(check_name(name).is_err(), "{name}");
        }
        let devices = ["frankfurt-production", "frankfurt-test-one"];
        let devices = devices.map(|name| Config::new(name, ("s", [0; 32]), 1).unwrap().device());
        assert!(devices.iter().all(|name| name.len() == 15) && devices[0] != devices[1]);
    }
}
