//! A box's part of this host: the sockets on each of its LANs, and the kernel's translation. [`crate::site`] decides.

mod port;
mod tap;

pub use port::{Frames, Port};
pub use tap::TapSpec;

use super::forwarding::Forwarding;
use super::owned_table::OwnedTable;
use super::programs::run;
use super::rules::Step;
use crate::interface::Interfaces;
use crate::site::{LanInterface, Translation, Usage};
use crate::spec::Interface;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::Ipv4Addr;

/// Tunnels with rules, at most.
const MAX_TRANSLATIONS: usize = 64;

/// Describes the interface of a LAN. The error says why it cannot be used now.
pub fn lan_interface(name: &str) -> Result<LanInterface, String> {
    let all = Interfaces::list().map_err(|e| format!("listing the interfaces: {e}"))?;
    let Some(info) = all.find(&Interface::Name(name.into())) else {
        return Err(format!("there is no interface {name}; this host has {all}"));
    };
    let Some(mac) = info.mac else {
        return Err(format!("{name} is not an Ethernet or Wi-Fi interface; this host has {all}"));
    };
    match (info.is_up && info.has_carrier, info.subnets.is_empty()) {
        (false, _) => Err(format!("{name} is down, or has no carrier")),
        (_, true) => {
            Err(format!("{name} has no IPv4 address; if it is a port of a bridge, name the bridge"))
        }
        _ => Ok(LanInterface { index: info.index, mac, subnets: info.subnets.clone() }),
    }
}

/// The rules of a process's boxes. They are gone with it.
#[derive(Debug, Default)]
pub struct Translations(BTreeMap<String, (Forwarding, OwnedTable)>);

impl Translations {
    /// Replaces the rules of a tunnel. Needs `CAP_NET_ADMIN`.
    pub fn set(&mut self, translation: &Translation) -> io::Result<()> {
        if let Some(why) = translation.problem() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let is_full = self.0.len() >= MAX_TRANSLATIONS;
        let (forwarding, table) = match self.0.entry(translation.tag.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if is_full => {
                return Err(io::Error::other(format!(
                    "{MAX_TRANSLATIONS} tunnels are open, which is the limit"
                )));
            }
            Entry::Vacant(new) => {
                new.insert((Forwarding::default(), OwnedTable::create(&translation.table())?))
            }
        };
        let mut apply = |by_nat| {
            table.apply(&[translation.commands(), translation.lead_to_lo(by_nat)].concat())
        };
        if let Err(e) = apply(false).or_else(|_| apply(true)) {
            // The rules from before may let in what is to be kept out now.
            self.remove(&translation.tag);
            return Err(e);
        }
        let lans = translation.lans.iter();
        let ends = lans.filter_map(|lan| Some([&lan.interface, translation.device.as_ref()?]));
        forwarding.set(ends.flatten().cloned().collect())
    }

    /// The forwarding that each tunnel needs.
    pub(super) fn forwardings(&mut self) -> impl Iterator<Item = &mut Forwarding> {
        self.0.values_mut().map(|(forwarding, _)| forwarding)
    }

    /// What the rules of a tunnel have [counted](Translation::counted).
    pub fn counted(&self, tag: &str) -> io::Result<Vec<(Ipv4Addr, Usage)>> {
        if !self.0.contains_key(tag) {
            return Ok(Vec::new());
        }
        // The table's own program would keep each command in its history.
        let nft = |command| {
            run(&Step {
                program: "nft",
                arguments: vec![command],
                input: String::new(),
                may_fail: false,
            })
        };
        Translation { tag: tag.to_owned(), ..Translation::default() }
            .counted(nft)
            .map_err(io::Error::other)
    }

    /// Removes the rules of a tunnel.
    pub fn remove(&mut self, tag: &str) {
        self.0.remove(tag);
    }
}
