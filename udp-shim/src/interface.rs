//! The interfaces of this network namespace, as the kernel lists them.

use crate::spec::Interface;
use crate::sys;
use ipnet::Ipv4Net;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// An interface.
#[derive(Clone, Debug)]
pub(crate) struct InterfaceInfo {
    pub(crate) name: Box<str>,
    pub(crate) index: u32,
    /// Its hardware address, if it is one of Ethernet.
    pub(crate) mac: Option<[u8; 6]>,
    pub(crate) is_up: bool,
    pub(crate) has_carrier: bool,
    pub(crate) is_multicast: bool,
    pub(crate) is_loopback: bool,
    addresses: Vec<Ipv4Addr>,
    /// The same addresses, each with its subnet.
    pub(crate) subnets: Vec<Ipv4Net>,
    pub(crate) ipv6: Vec<Ipv6Addr>,
}

impl InterfaceInfo {
    /// The first IPv4 address.
    pub(crate) fn address(&self) -> Option<Ipv4Addr> {
        self.addresses.first().copied()
    }

    /// The broadcast addresses of its subnets. One of two addresses has none (RFC 3021).
    pub(crate) fn broadcasts(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.subnets.iter().filter(|subnet| subnet.prefix_len() < 31).map(Ipv4Net::broadcast)
    }

    pub(crate) fn has_address(&self) -> bool {
        !self.addresses.is_empty() || !self.ipv6.is_empty()
    }
}

/// The interfaces, by name.
#[derive(Clone, Debug)]
pub(crate) struct Interfaces(Vec<InterfaceInfo>);

impl Interfaces {
    pub(crate) fn list() -> io::Result<Self> {
        let mut found = BTreeMap::new();
        let mut addresses = Vec::new();
        for entry in sys::interface_entries()? {
            // An address may have a label (`eth0:1`). Names of interfaces contain no colon.
            let name: Box<str> = entry.name.split(':').next().unwrap_or_default().into();
            if let Some(address) = entry.address {
                addresses.push((name, address, entry.netmask));
            } else if let Some(index) = entry.index {
                let has = |flag: libc::c_int| entry.flags & flag.cast_unsigned() != 0;
                let info = InterfaceInfo {
                    name: name.clone(),
                    index,
                    mac: entry.mac,
                    is_up: has(libc::IFF_UP),
                    has_carrier: has(libc::IFF_LOWER_UP),
                    is_multicast: has(libc::IFF_MULTICAST),
                    is_loopback: has(libc::IFF_LOOPBACK),
                    addresses: Vec::new(),
                    subnets: Vec::new(),
                    ipv6: Vec::new(),
                };
                found.insert(name, info);
            }
        }
        for (name, address, netmask) in addresses {
            match (found.get_mut(&name), address) {
                (Some(info), IpAddr::V4(address)) => {
                    info.addresses.push(address);
                    let mask = netmask.unwrap_or(Ipv4Addr::BROADCAST);
                    info.subnets.extend(Ipv4Net::with_netmask(address, mask));
                }
                (Some(info), IpAddr::V6(address)) => info.ipv6.push(address),
                (None, _) => {}
            }
        }
        Ok(Self(found.into_values().collect()))
    }

    /// The number of an interface.
    pub(crate) fn index_of(name: &str) -> io::Result<u32> {
        // One without a hardware address is not in the list.
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        Ok(rustix::net::netdevice::name_to_index(&socket, name)?)
    }

    /// The name of an interface.
    pub(crate) fn name_of(index: u32) -> io::Result<String> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        Ok(rustix::net::netdevice::index_to_name(&socket, index)?)
    }

    /// The IPv4 addresses of all interfaces.
    pub(crate) fn addresses(&self) -> Vec<Ipv4Addr> {
        self.0.iter().flat_map(|info| info.addresses.iter().copied()).collect()
    }

    /// The broadcast addresses of all interfaces.
    pub(crate) fn broadcasts(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.0.iter().flat_map(InterfaceInfo::broadcasts)
    }

    /// All interfaces except `lo`.
    pub(crate) fn non_loopback(&self) -> impl Iterator<Item = &InterfaceInfo> + Clone {
        self.0.iter().filter(|info| !info.is_loopback)
    }

    /// Finds the interface; `ByRoute` finds none.
    pub(crate) fn find(&self, wanted: &Interface) -> Option<&InterfaceInfo> {
        self.0.iter().find(|info| match wanted {
            Interface::Address(address) => info.addresses.contains(address),
            Interface::ByRoute => false,
            Interface::Name(name) => info.name == *name,
        })
    }
}

impl fmt::Display for Interfaces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, info) in self.0.iter().enumerate() {
            f.write_str(if i == 0 { "" } else { ", " })?;
            f.write_str(&info.name)?;
            for address in &info.addresses {
                write!(f, " {address}")?;
            }
        }
        Ok(())
    }
}
