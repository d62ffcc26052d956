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

use super::access::OpenPorts;
use super::devices::Usage;
use super::range::AddressRange;
use super::transit::{BLOCK_BITS, TRANSIT, is_transit, transit_address};
use std::collections::BTreeMap;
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
const CHAINS: [(&str, &str); 10] = [
    ("arrived", "filter hook prerouting priority -300"),
    ("sent", "route hook output priority -300"),
    ("guarded", "filter hook prerouting priority -150"),
    ("inward", "nat hook prerouting priority -101"),
    ("own", "nat hook output priority -101"),
    ("passed", "filter hook forward priority -150"),
    ("local", "nat hook input priority 98"),
    ("outward", "nat hook postrouting priority 98"),
    ("hidden", "nat hook postrouting priority 99"),
    ("left", "filter hook postrouting priority 200"),
];

/// The sets in which the kernel counts the bytes of each transit address, and the field of a packet that has the address.
/// They outlast changes of the rules.
const COUNTERS: [(&str, &str); 2] = [("sources", "ip saddr"), ("destinations", "ip daddr")];
/// Addresses in each of these sets, at most.
const MAX_COUNTED: usize = 2 * MAX_TRANSLATED;

/// Devices that other sites reach only at some ports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Limit {
    /// Their transit addresses.
    pub devices: Vec<Ipv4Addr>,
    /// The ports.
    pub open: OpenPorts,
    /// Further ports of TCP, each of one of these devices.
    pub own_tcp: Vec<SocketAddrV4>,
    /// The same for UDP.
    pub own_udp: Vec<SocketAddrV4>,
}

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
    /// The members that may connect themselves, also by UDP.
    pub visitors: Vec<Ipv4Addr>,
    /// The devices here that they may connect to, each with its transit address.
    pub near: Vec<(Ipv4Addr, Ipv4Addr)>,
    /// The limits of some of these devices.
    pub limits: Vec<Limit>,
    /// The addresses here that have no connections with other sites, in either direction.
    pub excluded: Vec<AddressRange>,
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
            Some(format!("{:?} is not a valid tag for Synod's firewall rules", self.tag))
        } else if let Some(name) = names.find(|name| !is_plain(name)) {
            Some(format!(
                "an interface is called {name:?}, which cannot be used in a firewall rule: rename \
                 the interface"
            ))
        } else {
            pairs
                .find(|(_, it)| !is_transit(*it))
                .map(|(_, it)| format!("{it} is no transit address"))
        }
    }

    /// The commands, after [`Self::commands`], that lead the marked datagrams of the box's programs to `lo`. Recent kernels let
    /// no rule of a user namespace rewrite a packet. NAT does the same there, at the cost of tracking the flows.
    pub fn lead_to_lo(&self, by_nat: bool) -> Vec<String> {
        let (table, taken) = (self.table(), format!("meta mark {TAKEN}"));
        let to = format!("ip daddr & {TAKEN_BITS} | {TAKEN_NET}");
        match by_nat {
            false => vec![format!("add rule {table} sent {taken} notrack ip daddr set {to}")],
            // In a zone of their own, flows that began before these rules count as new.
            true => vec![
                format!("add rule {table} sent {taken} ct zone set {}", TAKEN as u16),
                format!("insert rule {table} own {taken} dnat to {to}"),
            ],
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
        let sets = COUNTERS.map(|(name, _)| {
            format!("add set {table} {name} {{ type ipv4_addr; size {MAX_COUNTED}; flags dynamic,timeout; timeout 1m; }}")
        });
        chains.chain(sets).chain([format!("flush table {table}")]).chain(rules).collect()
    }

    /// Reads the bytes that the kernel has counted for each transit address. `nft` runs a command, and returns its output.
    /// The count of an address begins anew after a minute of silence.
    pub fn counted<E>(
        &self,
        nft: impl Fn(String) -> Result<String, E>,
    ) -> Result<Vec<(Ipv4Addr, Usage)>, E> {
        let mut all = BTreeMap::<Ipv4Addr, Usage>::new();
        for (n, (name, _)) in COUNTERS.iter().enumerate() {
            let listed = nft(format!("list set {} {name}", self.table()))?;
            for element in listed.split(['{', ',', '}']) {
                let mut words = element.split_whitespace();
                let address = words.next().and_then(|it| it.parse().ok());
                let bytes =
                    words.skip_while(|it| *it != "bytes").nth(1).and_then(|it| it.parse().ok());
                if let Some((address, bytes)) = address.zip(bytes) {
                    let usage = all.entry(address).or_default();
                    *(if n == 0 { &mut usage.sent } else { &mut usage.received }) = bytes;
                }
            }
        }
        Ok(all.into_iter().take(MAX_COUNTED).collect())
    }

    /// The owner's rules. They see each packet, and so also end the connections from before they were made.
    fn guards(&self, from: &str) -> Vec<String> {
        let mut rules = Vec::new();
        if let Some(excluded) = set(self.excluded.iter()) {
            rules.push(format!(
                "guarded ct original ip daddr {TRANSIT} ct reply ip saddr {excluded} drop"
            ));
            let aliases = set(self.lans.iter().flat_map(|lan| &lan.far).map(|(alias, _)| alias));
            rules.extend(aliases.map(|it| {
                format!("guarded ct original ip daddr {it} ct original ip saddr {excluded} drop")
            }));
        }
        for Limit { devices, open, own_tcp, own_udp } in &self.limits {
            let Some(devices) = set(devices.iter()) else { continue };
            let inward = format!("guarded {from} ct direction original ip daddr {devices}");
            rules.push(format!("{inward} meta l4proto != {{ icmp, tcp, udp }} drop"));
            for (protocol, ports, own) in [("tcp", &open.tcp, own_tcp), ("udp", &open.udp, own_udp)]
            {
                let ports = set(ports.iter().map(|it| match it.count() {
                    1 => it.first().to_string(),
                    _ => format!("{}-{}", it.first(), it.last()),
                }));
                let others = ports.map(|it| format!(" th dport != {it}")).unwrap_or_default();
                let own = set(own.iter().map(|it| format!("{} . {}", it.ip(), it.port())));
                let own = own.map(|it| format!(" ip daddr . th dport != {it}")).unwrap_or_default();
                rules.push(format!("{inward} meta l4proto {protocol}{others}{own} drop"));
            }
        }
        rules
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
                    "sent {aliases} meta l4proto udp fib daddr type != {{ local, broadcast }} meta mark set {TAKEN}"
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
        if let Some(near) = map(self.near.iter().map(|(device, transit)| (*transit, *device))) {
            let sites = set(blocks).map(|blocks| format!("{blocks} meta l4proto != udp"));
            for sources in sites.into_iter().chain(set(self.visitors.iter())) {
                rules.push(format!("inward {from} ip saddr {sources} dnat to ip daddr map {near}"));
            }
        }
        rules.extend(self.guards(&from));
        // On the device of the private network, both ends of a connection have their transit addresses.
        for chain in [format!("guarded {from}"), format!("left oifname \"{device}\"")] {
            rules.extend(COUNTERS.map(|(name, field)| {
                format!("{chain} {field} {TRANSIT} update @{name} {{ {field} counter }}")
            }));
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
    let pairs: BTreeMap<_, _> = pairs.collect();
    set(pairs.iter().map(|(key, value)| format!("{key} : {value}")))
}
