//! A network device for a private network: packets of this host for its members, read and written by the node.
//!
//! The device, its addresses and its routes are gone as soon as nobody has its file open. So a killed node leaves nothing
//! in the kernel, and no state file is needed.

use super::links::{self, Devices};
use super::netlink;
use super::prefix::Prefix;
use super::programs::run;
use super::rules::Step;
use crate::interface::Interfaces;
use crate::sys;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::thread;

/// Bytes of a device's name, at most (`IFNAMSIZ` without the zero byte).
pub const MAX_DEVICE_NAME: usize = 15;
/// Bytes of a packet, at most. IPv6 needs as many, and they fit through nearly every path with WireGuard's headers.
pub const DEVICE_MTU: u32 = 1_280;
/// What the domains of private networks end with.
const DOMAIN: &str = ".synod";
/// It exists while systemd-resolved runs.
const RESOLVED: &str = "/run/systemd/resolve";
/// Addresses of a device, at most.
const MAX_ADDRESSES: usize = 256;

/// Who answers for the names of a network's members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolver {
    /// Its address, which the device leads to.
    pub address: Ipv4Addr,
    /// What the names end with: `office.synod`.
    pub domain: String,
}

/// The device of a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceSpec {
    /// Its name: see [`is_device_name`].
    pub name: String,
    /// The addresses of this host in the network, with the network's range.
    pub addresses: Vec<Prefix>,
    /// The resolver that systemd-resolved is to ask for the names of its domain, and for no others.
    pub resolver: Option<Resolver>,
}

/// A device that is open.
#[derive(Debug)]
pub struct OpenDevice {
    /// Packets, each behind a `virtio_net_hdr`.
    pub file: OwnedFd,
    /// Whether the kernel takes many datagrams of UDP as one, which it does since Linux 6.2.
    pub joins_udp: bool,
}

impl DeviceSpec {
    /// Why nobody may ask for such a device.
    pub(super) fn problem(&self) -> Option<String> {
        if !is_device_name(&self.name) {
            return Some(format!(
                "{:?} is not a valid name for a private network's device",
                self.name
            ));
        }
        if self.addresses.len() > MAX_ADDRESSES {
            return Some(format!("a device has {MAX_ADDRESSES} addresses at most"));
        }
        if let Some(Resolver { address, domain }) = &self.resolver {
            let is_plain = domain.bytes().all(|byte| {
                byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'.')
            });
            let is_inside = self.addresses.iter().any(|range| range.contains((*address).into()));
            if !domain.ends_with(DOMAIN) || !is_plain || !is_inside {
                return Some(format!(
                    "{domain:?} at {address} is not a domain of a private network"
                ));
            }
        }
        let foreign = self.addresses.iter().find(|prefix| !prefix.is_private());
        foreign.map(|prefix| format!("{prefix} has addresses that are not for private use"))
    }

    /// Creates the device with its addresses, but for those of IPv6 on a host without that. Needs `CAP_NET_ADMIN`.
    ///
    /// # Errors
    /// If one of its ranges overlaps with a route of this host.
    pub fn open(&self) -> io::Result<OpenDevice> {
        if let Some(why) = self.problem() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let taken = netlink::routed()?;
        for prefix in &self.addresses {
            if let Some(other) = taken.iter().find(|other| other.overlaps(prefix)) {
                let text = format!(
                    "{prefix} overlaps with {other}, to which this host already has a route"
                );
                return Err(io::Error::new(io::ErrorKind::AddrInUse, text));
            }
        }
        let device = open_tun(&self.name)?;
        let index = Interfaces::index_of(&self.name)?;
        links::set_up(index, DEVICE_MTU)?;
        for address in &self.addresses {
            match netlink::add_address(index, *address) {
                Err(e) if address.address.is_ipv6() && is_without_ipv6(&e) => {}
                added => added?,
            }
        }
        if let Some(resolver) = self.resolver.clone().filter(|_| Path::new(RESOLVED).exists()) {
            let name = self.name.clone();
            // It may take long to answer, and nobody has to wait for names.
            thread::Builder::new().spawn(move || tell_resolved(&name, &resolver))?;
        }
        Ok(device)
    }
}

/// Whether an address was refused because IPv6 is turned off (`disable_ipv6`), or not in the kernel. Who lacks the
/// privilege gets `EPERM`.
fn is_without_ipv6(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EACCES | libc::EOPNOTSUPP | libc::EAFNOSUPPORT))
}

/// Whether a device may have this name. It is written into rules, and names a folder of the kernel's settings beside `all`
/// and `default`.
pub fn is_device_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    name.len() <= MAX_DEVICE_NAME
        && name.bytes().all(is_plain)
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && !name.ends_with('-')
        && !matches!(name, "all" | "default")
}

/// Creates a device of the kernel's `tun` driver, whose packets come behind a `virtio_net_hdr`.
fn open_tun(name: &str) -> io::Result<OpenDevice> {
    // The library would create the driver's file, and attach to a persistent device of somebody else.
    std::fs::File::options().read(true).write(true).open("/dev/net/tun").map_err(|e| {
        let how =
            "load the tun module with `sudo modprobe tun`; a container needs --device /dev/net/tun";
        io::Error::new(e.kind(), format!("/dev/net/tun: {e}: {how}"))
    })?;
    if Interfaces::index_of(name).is_ok() {
        let text = "this host has an interface of that name: give another one as --dev";
        return Err(io::Error::new(io::ErrorKind::ResourceBusy, text));
    }
    let device = tun_rs::DeviceBuilder::new()
        .name(name)
        .offload(true)
        .inherit_enable_state()
        .build_sync()?;
    device.set_nonblocking(true)?;
    Ok(OpenDevice { file: device.as_fd().try_clone_to_owned()?, joins_udp: device.udp_gso() })
}

/// Whether an interface is the device of a private network.
pub(super) fn is_device(index: u32) -> bool {
    Interfaces::name_of(index).is_ok_and(|name| Devices::list().has(&name))
}

/// Whether an address is one that this host has in a private network.
pub fn is_device_address(address: IpAddr) -> bool {
    let entries = sys::interface_entries().unwrap_or_default();
    entries.iter().any(|it| it.address == Some(address) && Devices::list().has(&it.name))
}

/// Has systemd-resolved ask the network's resolver for names of its domain. It forgets that with the device.
fn tell_resolved(device: &str, Resolver { address, domain }: &Resolver) {
    for line in [format!("dns {device} {address}"), format!("domain {device} ~{domain}")] {
        // Without it names are still answered to those who ask the resolver itself.
        let _ = run(&Step { may_fail: true, ..Step::new("resolvectl", &line) });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prefix(text: &str) -> Prefix {
        text.parse().unwrap()
    }

    #[test]
    fn what_a_node_may_not_ask_for_is_named() {
        let spec = |name: &str, address: &str| DeviceSpec {
            name: name.to_owned(),
            addresses: vec![prefix(address)],
            resolver: None,
        };
        for name in ["syn-office", "vpn0", "my_net"] {
            assert_eq!(spec(name, "10.1.1.1/24").problem(), None);
        }
        for name in ["", "all", "-x", "tun%d", "a b", "syn-", "syn-../x", "syn-aaaaaaaaaaaa"] {
            assert!(
                spec(name, "10.1.1.1/24").problem().unwrap().contains("not a valid name"),
                "{name}"
            );
        }
        assert!(spec("syn-a", "1.1.1.1/24").problem().unwrap().contains("private"));
        let named = |address: [u8; 4], domain: &str| DeviceSpec {
            resolver: Some(Resolver { address: address.into(), domain: domain.to_owned() }),
            ..spec("syn-a", "10.1.1.1/24")
        };
        assert_eq!(named([10, 1, 1, 254], "a.synod").problem(), None);
        for (address, domain) in
            [([8, 8, 8, 8], "a.synod"), ([10, 1, 1, 254], "com"), ([10, 1, 1, 254], "a b.synod")]
        {
            assert!(named(address, domain).problem().unwrap().contains("not a domain"), "{domain}");
        }
    }
}
