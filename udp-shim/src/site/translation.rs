//! The nftables rules of a box. No I/O.
//!
//! A connection from a device to an alias is translated at both boxes, and has [transit addresses](super::transit) between
//! them:
//!
//! ```text
//! device → alias   │   transit of the device → transit of the far one   │   alias of the device → far device
//! ```
//!
//! A source that has no transit address, or no alias, gets the address of the box. UDP is not translated, since the tunnel's
//! frames carry it. What the box's own programs send to an alias would wait for ARP in vain, so it is led to `lo`, where
//! the node reads it.

use super::range::AddressRange;
use super::transit::{BLOCK_BITS, TRANSIT, is_transit, transit_address};
use std::net::{Ipv4Addr, SocketAddrV4};

/// The mark of what a box sends.
pub const LOUD: u32 = 0x0053_5960;
/// The same, if its own programs are not to hear it.
pub const QUIET: u32 = LOUD + 1;
/// The mark of what is led to `lo`.
pub const TAKEN: u32 = LOUD + 2;
/// What is led to `lo` has this destination, with the low 23 bits of its alias.
const TAKEN_NET: Ipv4Addr = Ipv4Addr::new(127, 128, 0, 0);
const TAKEN_BITS: Ipv4Addr = Ipv4Addr::new(0, 127, 255, 255);
/// Items of each list, at most.
pub const MAX_TRANSLATED: usize = 2048;

/// Each chain. Those that translate come before other programs' rules, such as Docker's `MASQUERADE`. The box's address is
/// the last resort, after the rules of all its tunnels.
const CHAINS: [(&str, &str); 8] = [
    ("arrived", "filter hook prerouting priority -300"),
    ("sent", "route hook output priority -300"),
    ("inward", "nat hook prerouting priority -101"),
    ("own", "nat hook output priority -101"),
    ("passed", "filter hook forward priority -150"),
    ("local", "nat hook input priority 98"),
    ("outward", "nat hook postrouting priority 98"),
    ("hidden", "nat hook postrouting priority 99"),
];

/// What the kernel does for a tunnel of a box.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Translation {
    /// Letters and digits that identify the rules on this host.
    pub tag: String,
    /// The LANs with aliases for which the box forwards.
    pub lans: Vec<Served>,
    /// The device of the private network.
    pub device: Option<String>,
    /// The members whose sites may connect.
    pub peers: Vec<Ipv4Addr>,
    /// The devices here that they may connect to, each with its transit address.
    pub near: Vec<(Ipv4Addr, Ipv4Addr)>,
    /// The port at which the node takes connections to the [servers](Served::servers).
    pub proxy: u16,
}

/// A LAN in a [`Translation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Served {
    /// The name of its interface.
    pub interface: String,
    /// The range of its aliases.
    pub range: AddressRange,
    /// The addresses of that range which belong to devices.
    pub taken: Vec<Ipv4Addr>,
    /// Each alias, with its device's transit address.
    pub far: Vec<(Ipv4Addr, Ipv4Addr)>,
    /// The HTTP servers whose documents have addresses to be translated.
    pub servers: Vec<SocketAddrV4>,
}

impl Translation {
    /// Why nobody may ask for it.
    pub fn problem(&self) -> Option<String> {
        let is_plain = |name: &String| {
            !name.is_empty()
                && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"._-@+".contains(&it))
        };
        let mut names = self.lans.iter().map(|lan| &lan.interface).chain(&self.device);
        let mut pairs = self.lans.iter().flat_map(|lan| &lan.far).chain(&self.near);
        if self.tag.is_empty() || !self.tag.bytes().all(|it| it.is_ascii_alphanumeric()) {
            Some(format!("{:?} is nothing that rules of ours are called by", self.tag))
        } else if let Some(name) = names.find(|name| !is_plain(name)) {
            Some(format!(
                "an interface is called {name:?}, which no rule can name: give it another name"
            ))
        } else {
            pairs
                .find(|(_, it)| !is_transit(*it))
                .map(|(_, it)| format!("{it} is no transit address"))
        }
    }

    /// The family and the name of its table.
    pub fn table(&self) -> String {
        format!("ip synod_lan_{}", self.tag)
    }

    /// The commands that replace what the table has.
    pub fn commands(&self) -> Vec<String> {
        let table = self.table();
        let chains = CHAINS
            .iter()
            .map(|(name, kind)| format!("add chain {table} {name} {{ type {kind}; }}"));
        let rules = self.rules().into_iter().map(|rule| format!("add rule {table} {rule}"));
        chains.chain([format!("flush table {table}")]).chain(rules).collect()
    }

    /// Each rule, behind the name of its chain. One with an empty set is left out.
    fn rules(&self) -> Vec<String> {
        let mut rules = vec![
            format!("arrived meta mark {{ {QUIET}, {TAKEN} }} drop"),
            format!("sent meta mark {{ {LOUD}, {QUIET} }} notrack accept"),
        ];
        for lan in &self.lans {
            let taken = set(lan.taken.iter()).map(|taken| format!(" ip daddr != {taken}"));
            let aliases = format!("ip daddr {}{}", lan.range, taken.unwrap_or_default());
            let arrived = format!(
                "arrived iifname \"{}\" {aliases} meta l4proto udp fib daddr type != {{ local, broadcast }}",
                lan.interface
            );
            rules.extend([
                // With br_netfilter a bridge comes here before the tap has its copy. Its datagram ends in `passed`.
                format!("{arrived} meta iifkind \"bridge\" notrack accept"),
                format!("{arrived} drop"),
                format!(
                    "sent {aliases} meta l4proto udp fib daddr type != {{ local, broadcast }} notrack meta mark set {TAKEN} \
                     ip daddr set ip daddr & {TAKEN_BITS} | {TAKEN_NET}"
                ),
                // Nothing leads to an alias that is not translated.
                format!("passed {aliases} drop"),
            ]);
        }
        let Some(device) = &self.device else { return rules };
        let (from, to) =
            (format!("iifname \"{device}\""), format!("oifname \"{device}\" ip daddr {TRANSIT}"));
        for Served { interface, far, servers, .. } in &self.lans {
            let servers = set(servers.iter().map(|it| format!("{} . {}", it.ip(), it.port())));
            for chain in [format!("inward iifname \"{interface}\""), "own".to_owned()] {
                rules.extend(servers.iter().map(|it| {
                    format!("{chain} ip daddr . tcp dport {it} redirect to :{}", self.proxy)
                }));
                rules.extend(
                    map(far.iter().copied()).map(|it| format!("{chain} dnat to ip daddr map {it}")),
                );
            }
            if let Some(back) = map(far.iter().map(|(alias, transit)| (*transit, *alias))) {
                rules.push(format!(
                    "outward {from} oifname \"{interface}\" snat to ip saddr map {back}"
                ));
                rules.push(format!("local {from} snat to ip saddr map {back}"));
            }
        }
        let blocks =
            self.peers.iter().map(|it| format!("{it}, {}/{BLOCK_BITS}", transit_address(*it, 0)));
        if let Some((peers, near)) =
            set(blocks).zip(map(self.near.iter().map(|(device, transit)| (*transit, *device))))
        {
            rules.push(format!(
                "inward {from} ip saddr {peers} meta l4proto != udp dnat to ip daddr map {near}"
            ));
        }
        rules.extend(
            map(self.near.iter().copied())
                .map(|near| format!("outward {to} snat to ip saddr map {near}")),
        );
        let fit = "tcp flags syn tcp option maxseg size set rt mtu";
        rules.extend([
            format!("passed {from} ip daddr {TRANSIT} drop"),
            format!("passed {from} {fit}"),
            format!("passed {to} {fit}"),
            format!("hidden {to} masquerade"),
            format!("hidden {from} ct original ip daddr {TRANSIT} masquerade"),
        ]);
        rules
    }
}

/// The alias of a range that a datagram was sent to, which has been led to this address.
pub(super) fn alias_of_taken(range: AddressRange, taken: Ipv4Addr) -> Option<Ipv4Addr> {
    Some(range.first() & !TAKEN_BITS | taken & TAKEN_BITS).filter(|alias| range.contains(*alias))
}

fn set(items: impl Iterator<Item = impl ToString>) -> Option<String> {
    let items: Vec<String> = items.map(|item| item.to_string()).collect();
    (!items.is_empty()).then(|| format!("{{ {} }}", items.join(", ")))
}

/// Of pairs with the same key, the last counts: a peer may name a slot twice, and `nft` would refuse all.
fn map(pairs: impl Iterator<Item = (Ipv4Addr, Ipv4Addr)>) -> Option<String> {
    let pairs: std::collections::BTreeMap<_, _> = pairs.collect();
    set(pairs.iter().map(|(key, value)| format!("{key} : {value}")))
}
