//! Forwarding between the device of a private network and the interfaces of LANs, on a host that is no router.
//!
//! `net.ipv4.ip_forward` would connect all networks of the host with each other, so the switch of each needed interface is
//! turned on instead. That switch still lets a packet from the LAN leave by any interface. So a *guard* is installed first:
//! a table of nftables that passes only the connections of private networks.
//!
//! The guard is also the record that Synod has turned the switch on. Like the switch, the guard outlives a killed process
//! and ends with a reboot. An interface that forwards without a guard is the administrator's, and is left alone.

use super::claim::{Claim, Claimed};
use super::links::{self, Devices};
use super::netlink;
use super::programs::execute;
use super::rules::{DEVICE_GROUP, Step};
use crate::interface::Interfaces;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The name of a guard, before the index of its interface.
const GUARD: &str = "synod_forward_";
/// Stands for the whole host in place of an interface's name.
const HOST: &str = "all";

/// The interfaces that one tunnel or network needs to forward. Dropping this gives them up.
#[derive(Debug, Default)]
pub(super) struct Forwarding {
    names: BTreeSet<String>,
    /// By the indexes of the interfaces that exist. An interface that is created anew has another index.
    needs: BTreeMap<u32, Need>,
}

#[derive(Debug)]
struct Need {
    interface: u32,
    /// Whether the interface is the device of a private network. The node decides what arrives there, and the switch is
    /// gone with the device, so no guard is needed.
    is_device: bool,
    /// Whether the interface has had a guard. A firewall that is reloaded deletes the guard and leaves the switch on.
    is_guarded: bool,
    /// Keeps other tunnels, networks and nodes from turning the switch off.
    claim: Option<Claim>,
}

impl Forwarding {
    /// Makes these interfaces forward, and gives up the others. Needs `CAP_NET_ADMIN`.
    pub(super) fn set(&mut self, names: BTreeSet<String>) -> io::Result<()> {
        self.names = names;
        self.repair()
    }

    /// Follows what other programs have done to the interfaces, the switches and the guards.
    pub(super) fn repair(&mut self) -> io::Result<()> {
        let present = self.names.iter().filter_map(|it| Some((Interfaces::index_of(it).ok()?, it)));
        let present: BTreeMap<u32, &String> = present.collect();
        self.needs.retain(|interface, _| present.contains_key(interface));
        let mut result = Ok(());
        for (interface, name) in present {
            let need = match self.needs.entry(interface) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(Need {
                    interface,
                    is_device: Devices::list().has(name),
                    is_guarded: false,
                    claim: Some(Claim::share_of_table(&guard_of(interface))?),
                }),
            };
            if let Err(e) = need.meet(name) {
                result = Err(io::Error::other(format!(
                    "{name} does not forward packets ({e}): run `sysctl -w \
                     net/ipv4/conf/{name}/forwarding=1`, and keep the setting in /etc/sysctl.d"
                )));
            }
        }
        result
    }
}

impl Need {
    fn meet(&mut self, name: &str) -> io::Result<()> {
        let is_on = forwards(name)?;
        if !self.is_device {
            let has_guard = netlink::has_table(&guard_of(self.interface))?;
            // A host may become a router later, as when Docker starts. The guard would block the containers.
            self.is_guarded = !forwards(HOST)? && (!is_on || has_guard || self.is_guarded);
            if !self.is_guarded && !forwards(name)? {
                return Err(io::Error::other(
                    "this host is a router, and forwarding is disabled for that interface",
                ));
            }
            match (self.is_guarded, has_guard) {
                (true, false) => add_guard(self.interface)?,
                (false, true) => nft(removal(self.interface))?,
                _ => {}
            }
        }
        if is_on { Ok(()) } else { switch(self.interface, name, true) }
    }
}

impl Drop for Need {
    fn drop(&mut self) {
        self.claim = None;
        let guard = guard_of(self.interface);
        if self.is_guarded && Claimed::now().is_ok_and(|claimed| !claimed.has_table(&guard)) {
            // After a failure the guard remains, and `synod doctor` reports the leftover.
            drop(undo(self.interface));
        }
    }
}

/// The interface that a table guards, if the table is a guard.
pub(super) fn guarded_by(table: &str) -> Option<u32> {
    table.strip_prefix(GUARD)?.parse().ok()
}

/// Turns the switch of a guarded interface off, and then removes the guard.
pub(super) fn undo(interface: u32) -> io::Result<()> {
    if let (Ok(name), false) = (Interfaces::name_of(interface), forwards(HOST)?) {
        switch(interface, &name, false)?;
    }
    nft(removal(interface))
}

fn guard_of(interface: u32) -> String {
    format!("{GUARD}{interface}")
}

fn add_guard(interface: u32) -> io::Result<()> {
    // With br_netfilter, the frames that a bridge only switches pass this hook, too.
    nft(format!(
        "{}table ip {} {{
            chain guard {{
                type filter hook forward priority filter;
                iif != {interface} accept
                oifgroup {DEVICE_GROUP} ct state established,related accept
                oifgroup {DEVICE_GROUP} ct status dnat accept
                oif {interface} meta iifkind \"bridge\" accept
                drop
            }}
        }}\n",
        removal(interface),
        guard_of(interface)
    ))
}

/// The commands that remove a guard, also a missing one.
fn removal(interface: u32) -> String {
    format!("add table ip {0}\ndelete table ip {0}\n", guard_of(interface))
}

fn nft(input: String) -> io::Result<()> {
    execute(&Step { input, ..Step::new("nft", "-f -") }).map_err(io::Error::other)
}

fn setting(name: &str) -> String {
    format!("/proc/sys/net/ipv4/conf/{name}/forwarding")
}

fn forwards(name: &str) -> io::Result<bool> {
    Ok(std::fs::read_to_string(setting(name))?.trim() != "0")
}

/// The file is preferred, since the kernel then also stops the card from merging packets (LRO), which could not be
/// forwarded. In most containers the file is read-only.
fn switch(interface: u32, name: &str, is_on: bool) -> io::Result<()> {
    std::fs::write(setting(name), if is_on { "1" } else { "0" })
        .or_else(|_| links::set_forwarding(interface, is_on))
}
