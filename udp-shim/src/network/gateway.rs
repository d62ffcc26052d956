//! Ranges beyond the members of a private network: routes to those behind others, and the way into those behind this host.
//!
//! The routes are gone with the device, and the rules are in an [`OwnedTable`], which ends with this process.

use super::device::is_device_name;
use super::forwarding::Forwarding;
use super::links::Devices;
use super::netlink;
use super::owned_table::OwnedTable;
use super::prefix::Prefix;
use super::rules::DEVICE_PREFIX;
use crate::interface::Interfaces;
use crate::site::{BLOCK_BITS, is_transit};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

/// Ranges in each direction, at most.
const MAX_RANGES: usize = 256;

/// What the device of a private network connects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gateway {
    /// The name of the device.
    pub device: String,
    /// Ranges behind other members, to which it leads.
    pub to: Vec<Prefix>,
    /// Ranges behind this host, which members reach under this host's own address there.
    pub behind: Vec<Prefix>,
}

/// The gateways of a process.
#[derive(Debug, Default)]
pub struct Gateways(BTreeMap<String, Rules>);

/// The rules for the ranges behind this host. They are gone when this is dropped.
#[derive(Debug)]
struct Rules {
    behind: Vec<Prefix>,
    forwarding: Forwarding,
    _table: OwnedTable,
}

impl Gateway {
    /// Why nobody may ask for it.
    pub(super) fn problem(&self) -> Option<String> {
        if !is_device_name(&self.device) {
            return Some(format!("{:?} is not the device of a private network", self.device));
        }
        if self.to.len().max(self.behind.len()) > MAX_RANGES {
            return Some(format!("a private network leads to {MAX_RANGES} ranges at most"));
        }
        let is_block = |it: &&Prefix| {
            it.bits == BLOCK_BITS && matches!(it.address, IpAddr::V4(ip) if is_transit(ip))
        };
        let foreign =
            self.to.iter().filter(|it| !is_block(it)).chain(&self.behind).find(|it| !it.is_route());
        foreign.map(|range| format!("{range} is not a private IPv4 range"))
    }

    /// The table and its rules. They hide the members behind this host's address, since hosts of the range know no way to them.
    fn rules(&self) -> (String, [String; 5]) {
        let Self { device, behind, .. } = self;
        let table = match device.starts_with(DEVICE_PREFIX) && !device.contains('_') {
            true => format!("ip synod_{}", device.replace('-', "_")),
            // The dot keeps it apart from those above, and from the tables of tunnels.
            false => format!("ip synod_dev.{device}"),
        };
        let ranges: Vec<_> = behind.iter().map(Prefix::to_string).collect();
        let ranges = ranges.join(", ");
        let fit = "tcp flags syn tcp option maxseg size set rt mtu";
        let commands = [
            format!("add chain {table} hide {{ type nat hook postrouting priority srcnat; }}"),
            format!(
                "add rule {table} hide iifname \"{device}\" ip daddr {{ {ranges} }} masquerade"
            ),
            format!("add chain {table} fit {{ type filter hook forward priority mangle; }}"),
            format!("add rule {table} fit oifname \"{device}\" {fit}"),
            format!("add rule {table} fit iifname \"{device}\" {fit}"),
        ];
        (table, commands)
    }
}

impl Gateways {
    /// Sets what a device connects, in place of what it did. Needs `CAP_NET_ADMIN`.
    ///
    /// # Errors
    /// If something could not be set. The rest is.
    pub fn set(&mut self, gateway: &Gateway) -> io::Result<()> {
        if let Some(why) = gateway.problem() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        if !Devices::list().has(&gateway.device) {
            // It may have been one, until somebody removed it.
            self.0.remove(&gateway.device);
            let text = format!("{:?} is not the device of a private network", gateway.device);
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
        let routed = lead(gateway);
        let ruled = self.rule(gateway);
        routed.and(ruled).and(self.forward(gateway))
    }

    /// The forwarding that each gateway needs.
    pub(super) fn forwardings(&mut self) -> impl Iterator<Item = &mut Forwarding> {
        self.0.values_mut().map(|rules| &mut rules.forwarding)
    }

    fn forward(&mut self, gateway: &Gateway) -> io::Result<()> {
        let Some(rules) = self.0.get_mut(&gateway.device) else { return Ok(()) };
        let mut interfaces = BTreeSet::from([gateway.device.clone()]);
        for range in &gateway.behind {
            interfaces
                .extend(netlink::interfaces_to(*range)?.into_iter().flat_map(Interfaces::name_of));
        }
        rules.forwarding.set(interfaces)
    }

    fn rule(&mut self, gateway: &Gateway) -> io::Result<()> {
        let known = self.0.get(&gateway.device).map(|rules| rules.behind.as_slice());
        if known.unwrap_or_default() == gateway.behind {
            return Ok(());
        }
        self.0.remove(&gateway.device);
        if gateway.behind.is_empty() {
            return Ok(());
        }
        self.0.insert(gateway.device.clone(), install(gateway)?);
        Ok(())
    }
}

/// Sets the device's routes.
fn lead(gateway: &Gateway) -> io::Result<()> {
    let interface = Interfaces::index_of(&gateway.device)?;
    let before = netlink::routes_by(interface)?;
    for range in before.iter().filter(|range| !gateway.to.contains(range)) {
        netlink::remove_range(*range, interface)?;
    }
    let others: Vec<Prefix> =
        netlink::routed()?.into_iter().filter(|range| !before.contains(range)).collect();
    let mut refused = None;
    for range in gateway.to.iter().filter(|range| !before.contains(range)) {
        match others.iter().find(|other| other.overlaps(range)) {
            Some(other) => {
                let text = format!(
                    "{range} overlaps with {other}, to which this host already has a route"
                );
                refused = Some(io::Error::new(io::ErrorKind::AddrInUse, text));
            }
            None => netlink::add_range(*range, interface)?,
        }
    }
    refused.map_or(Ok(()), Err)
}

fn install(gateway: &Gateway) -> io::Result<Rules> {
    let (name, commands) = gateway.rules();
    let mut table = OwnedTable::create(&name)?;
    table.apply(&commands)?;
    Ok(Rules { behind: gateway.behind.clone(), forwarding: Forwarding::default(), _table: table })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_private_ranges_and_own_devices_can_be_asked_for() {
        let gateway = |device: &str, range: &str| Gateway {
            device: device.to_owned(),
            to: vec![],
            behind: vec![range.parse().unwrap()],
        };
        assert_eq!(gateway("syn-a", "192.168.5.0/24").problem(), None);
        for device in ["eth0", "lo"] {
            let refused = Gateways::default().set(&gateway(device, "192.168.5.0/24"));
            assert!(
                refused.unwrap_err().to_string().contains("not the device of a private network")
            );
        }
        for (device, range) in [
            ("syn-a\" x", "192.168.5.0/24"),
            ("syn-a", "0.0.0.0/0"),
            ("syn-a", "8.8.8.0/24"),
            ("syn-a", "fd00::/64"),
            ("syn-a", "192.168.5.1/24"),
        ] {
            assert!(gateway(device, range).problem().is_some(), "{device} {range}");
        }
    }
}
