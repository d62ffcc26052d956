//! The nftables script for mirroring. No I/O.
//!
//! - What this host sends to a tunnel's groups goes its way as if there were no tunnel: the kernel alone decides which
//!   applications receive it, and on which interface. A complete copy goes by `lo` to the capturing socket (`dup`,
//!   `tproxy`), with its original addresses. Copies are not tracked, not routed, and reach no other socket.
//! - Broadcast at the tunnel's ports is copied in the same way. The copy of one to a subnet is addressed to
//!   [`SUBNET_BROADCAST`].
//! - What is sent by `lo` is meant for this host, and is copied only if the group's route leads there, or on request.
//! - What carries Synod's marks was delivered for other hosts. It is not copied, and is dropped at the interfaces'
//!   `egress` hook. It is not delivered either while the same flow arrives by a network, as between hosts of one segment.
//! - The kernel sends nothing from a stand-in's address by an interface. So such a datagram is sent from [another
//!   address](disguised), and a rule sets the right one. What an application sends to a stand-in by an interface, as those
//!   do that are tied to it, is led to `lo`. Stand-ins that send by `lo` are not copied.
//! - Programs for discovery, such as those that use mDNS, send to a group by every interface, and name the address of that
//!   interface in the datagram. One that uses the interface that the tunnel delivers on is therefore not copied elsewhere, as
//!   hosts on one segment hear one of these datagrams only. At other ports all is copied: rules cannot tell one program
//!   on two interfaces from two programs with the same port.
//! - What leaves by the device of a private network is for its members alone, and is left as it is.
//! - What has a time-to-live of 0 stays on this host by itself, and is not copied.
//! - Unicast replies of applications here to other hosts' sources are captured too, if no network carries them: because
//!   of a firewall, or because the address is an IPv6 link-local one. The rules learn these sources from what is
//!   delivered. Senders of replies get no error: what was copied is marked, forwarded to `lo` at the `egress` hook,
//!   and dropped there. Unlike ports, a mark also stays on the fragments of a datagram. With IPv6 its
//!   destination becomes a group that leaves no interface (RFC 4291, 2.7), since there may be no neighbour to send it
//!   to. A peer can claim any IPv6 source, even that of a name server. So only what the tunnel's applications send,
//!   recognized by their ports, counts as a reply.
//! - An IPv6 datagram of more than 65,488 bytes exceeds the MTU of `lo`. Its copy is lost, since no rule sees it
//!   complete.

use super::gso::{own_marks, set_ports_rule};
use super::rules::{DEVICE_GROUP, DEVICE_PREFIX, MARK, VIRTUAL, delete_table, untracked};
use crate::tunnel::segment::BEACON_TIMEOUT;
use crate::tunnel::{Family, Groups, Ports, SUBNET_BROADCAST, is_virtual};
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

/// What the rules have made of a packet. The upper half of its mark says so as a whole: single bits are also set in the
/// marks of VPNs and routing policies, whose packets would be dropped.
#[derive(Clone, Copy)]
enum Stage {
    /// It stays on this host.
    Local = 0x5359,
    Copy = 0x535a,
    /// It was forwarded to `lo` to be dropped.
    Dropped = 0x535b,
}

/// The statement that takes the stage off a packet.
const NO_STAGE: &str = "meta mark set meta mark and 0xffff";

impl Stage {
    /// The expression that matches packets at this stage.
    fn test(self) -> String {
        format!("meta mark and 0xffff0000 == {:#x}0000", self as u16)
    }

    /// The statement that puts a packet at this stage.
    fn set(self) -> String {
        format!("{NO_STAGE} or {:#x}0000", self as u16)
    }
}

/// The priorities of the chains that copy. They follow other programs' rules, so that what these drop is not copied.
const ANSWERED: i32 = 9_999;
const MIRRORED: i32 = 10_000;
/// The packet priority of a copy that has arrived on `lo`.
const COPY_PRIORITY: &str = "535a:1";

/// The value of the UDP checksum field if replies to a datagram's source are to be captured.
pub(super) const CAPTURE_REPLIES: u16 = 1;
/// A value of that field that says nothing about replies.
pub(super) const NO_MESSAGE: u16 = 2;
/// The UDP lengths of datagrams that only make the rules forget or learn their source. They are invalid, so no
/// application receives these. The rules for IPv6 read them, since the kernel fills in the checksum there.
pub(super) const FORGET_LENGTH: u16 = 1;
pub(super) const LEARN_LENGTH: u16 = 2;
/// The UDP length of a datagram that the rules refuse if they keep what is delivered from leaving by its interface.
pub(super) const ASK_LENGTH: u16 = 3;
/// The same, if what stand-ins send to its group is to be delivered on that interface.
pub(super) const ASK_STAND_IN_LENGTH: u16 = 4;
/// The [disguised] virtual addresses. No host has them (RFC 1112, section 4).
const DISGUISED: &str = "255.64.0.0/10";
/// A group that leaves no interface.
const NOWHERE: &str = "ff11::5359";

/// Sources whose replies are captured, at most.
const MAX_SOURCES: usize = 65_535;

/// The largest range of ports that is assumed to belong to the tunnel's applications. A larger one also contains ports
/// that the kernel assigns to others.
const MAX_RANGE: usize = 256;
/// What counts of a larger range: not the ports of the system's services, nor those that the kernel assigns.
const REGISTERED: (u16, u16) = (1024, 32_767);

/// The ports of SSDP, WS-Discovery, mDNS and LLMNR.
const DISCOVERY: &str = "{ 1900, 3702, 5353, 5355 }";

/// Interfaces of one chain; the kernel allows 256.
const MAX_DEVICES: usize = 128;

/// The interfaces that a script is for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ScriptInterfaces {
    /// The names of all but `lo`.
    pub(super) all: Vec<String>,
    /// The one that the tunnel delivers on, if it has been found.
    pub(super) segment: Option<String>,
    /// The groups whose route leads to `lo`.
    pub(super) on_lo: Vec<IpAddr>,
}

/// What the script is made from.
#[derive(Debug)]
pub(super) struct Mirror {
    /// The node's virtual address.
    pub(super) own: Ipv4Addr,
    pub(super) to: Groups,
    /// For each family, the port that receives copies, and the port that sends batches.
    pub(super) ports: Vec<(Family, (u16, u16))>,
    /// How long after its last datagram a source's replies are captured.
    pub(super) idle: Duration,
}

impl Mirror {
    /// The whole script: a table for each family, which copies to a port of this host, and one of the same name for the
    /// interfaces' egress. The IPv4 table always exists.
    pub(super) fn script(&self, table: &str, interfaces: &ScriptInterfaces) -> String {
        let mut script = delete_table("ip", table);
        let _ = writeln!(script, "table ip {table} {{");
        if let Some((to, (port, batches))) = self.destination(Family::V4) {
            let own = self.own;
            script.push_str(&self.sets(Family::V4, interfaces));
            script.push_str("set stand_ins { type ifname; }\n");
            let set_ports = set_ports_rule("ip", batches, &self.to);
            let rules = [asked(port), stand_in_rules(port), set_ports, untracked(MARK, own, &to)];
            script.push_str(&notrack_chain(&rules.concat()));
            let delivered = format!("meta mark {MARK} {}", sent_by(port));
            let learn = format!(
                "{delivered} udp checksum 0 delete @sources {{ ip saddr . udp sport }}\n\
                 {delivered} udp checksum {CAPTURE_REPLIES} udp checksum set 0 add @sources {{ ip saddr . udp sport }}"
            );
            let kept = Stage::Local.set();
            let learn = format!(
                "{learn}\nip daddr {VIRTUAL} oifname != \"lo\" meta l4proto udp meta mark and 0xffff0000 != {:#x}0000 \
                 dup to 127.0.0.1 device \"lo\" {kept}",
                Stage::Local as u16
            );
            script.push_str(&self.reply_chains("ip", &learn, ("127.0.0.1", &kept)));
            let others = format!("ip saddr {VIRTUAL} ip saddr != {own} accept\nip ttl 0 accept\n");
            script.push_str(&self.mirror_chains(Family::V4, &others, "127.0.0.1"));
            script.push_str(&capture_chain("ip", &to, &format!("127.0.0.1:{port}")));
        }
        script.push_str(&drop_chain());
        script.push_str("}\n");
        if let Some((to, (port, batches))) = self.destination(Family::V6) {
            script.push_str(&delete_table("ip6", table));
            let _ = writeln!(script, "table ip6 {table} {{");
            script.push_str(&self.sets(Family::V6, interfaces));
            let set_ports = set_ports_rule("ip6", batches, &self.to);
            let rules = format!("{}{set_ports}meta mark {MARK} notrack accept\n", asked(port));
            script.push_str(&notrack_chain(&rules));
            let delivered = format!("{} {}", own_marks(), sent_by(port));
            let learn = format!(
                "{delivered} udp length {FORGET_LENGTH} delete @sources {{ ip6 saddr . udp sport }}\n\
                 {delivered} udp length != {FORGET_LENGTH} add @sources {{ ip6 saddr . udp sport }}"
            );
            let nowhere = format!("ip6 daddr set {NOWHERE} {NO_STAGE}");
            script.push_str(&self.reply_chains("ip6", &learn, ("::1", &nowhere)));
            script.push_str(&self.mirror_chains(Family::V6, "ip6 hoplimit 0 accept\n", "::1"));
            script.push_str(&capture_chain("ip6", &to, &format!("[::1]:{port}")));
            script.push_str(&drop_chain());
            script.push_str("}\n");
        }
        script.push_str(&egress_table(table, &interfaces.all));
        script
    }

    /// Moves the tunnel's segment to another interface, and forgets who has used the one before.
    pub(super) fn segment_script(&self, table: &str, segment: Option<&str>) -> String {
        let mut script = String::new();
        for (family, _) in &self.ports {
            let table = format!("{} {table}", ip_of(*family));
            let _ = writeln!(script, "flush set {table} segment\nflush set {table} at_segment");
            if *family == Family::V4 {
                let _ = writeln!(script, "flush set {table} stand_ins");
            }
            if let Some(name) = segment {
                let _ = writeln!(script, "add element {table} segment {{ \"{name}\" }}");
            }
        }
        script
    }

    /// Sets the groups whose route leads to `lo`.
    pub(super) fn on_lo_script(&self, table: &str, groups: &[IpAddr]) -> String {
        let mut script = String::new();
        for (family, _) in &self.ports {
            let set = format!("{} {table} on_lo", ip_of(*family));
            let _ = writeln!(script, "flush set {set}");
            if let Some(groups) = listed(*family, groups) {
                let _ = writeln!(script, "add element {set} {groups}");
            }
        }
        script
    }

    /// The sets of sources whose replies are captured, of the ports of applications that have sent to a group, of the
    /// interface that the tunnel delivers on, of the groups and ports that applications have sent to and from there, of the
    /// groups that are routed to `lo`, and of the flows that arrive by a network.
    fn sets(&self, family: Family, interfaces: &ScriptInterfaces) -> String {
        let address = if family == Family::V6 { "ipv6_addr" } else { "ipv4_addr" };
        let on_lo = listed(family, &interfaces.on_lo).map(|all| format!(" elements = {all};"));
        let (on_lo, lately) = (on_lo.unwrap_or_default(), BEACON_TIMEOUT.as_secs());
        let segment =
            interfaces.segment.iter().map(|name| format!(" elements = {{ \"{name}\" }};"));
        let segment = segment.collect::<String>();
        let rest = format!(
            "flags dynamic,timeout; timeout {}s; size {MAX_SOURCES}",
            self.idle.as_secs().max(1)
        );
        format!(
            "set sources {{ type {address} . inet_service; {rest}; }}\n\
             set speakers {{ type inet_service; {rest}; }}\n\
             set segment {{ type ifname;{segment} }}\n\
             set at_segment {{ type {address} . inet_service . inet_service; {rest}; }}\n\
             set on_lo {{ type {address};{on_lo} }}\n\
             set heard {{ type {address} . inet_service . {address} . inet_service; \
             flags dynamic,timeout; timeout {lately}s; size {MAX_SOURCES}; }}\n"
        )
    }

    /// The chains that learn these sources, and copy the replies to them. `rest` is what happens to a reply itself.
    fn reply_chains(&self, ip: &str, learn: &str, (lo, rest): (&str, &str)) -> String {
        let own = |ports: &Ports| match ports.count() {
            ..=MAX_RANGE => Some(*ports),
            _ if ip == "ip6" => None,
            _ => Ports::new(ports.first().max(REGISTERED.0), ports.last().min(REGISTERED.1)).ok(),
        };
        let ranges = self.to.ports().iter().filter_map(own);
        let ranges: Vec<String> = ranges.map(|ports| ports.to_string()).collect();
        let listed = (!ranges.is_empty()).then(|| format!("{{ {} }}", ranges.join(", ")));
        let ports = listed.into_iter().chain(["@speakers".to_owned()]);
        let from = ports.map(|ports| format!("udp sport {ports} jump answers\n"));
        let (is_local, is_copy, copy) =
            (Stage::Local.test(), Stage::Copy.test(), Stage::Copy.set());
        format!(
            "chain answers {{\n\
             {ip} daddr . udp dport @sources update @sources {{ {ip} daddr . udp dport }} \
             {copy} dup to {lo} device \"lo\" {rest} accept\n}}\n\
             chain answered {{ type filter hook output priority {ANSWERED}; policy accept;\n\
             {learn}\n\
             {} accept\n\
             {is_copy} accept\n\
             {is_local} accept\n\
             oifgroup {DEVICE_GROUP} accept\n\
             oifname \"{DEVICE_PREFIX}*\" accept\n{}}}\n",
            own_marks(),
            from.collect::<String>()
        )
    }

    /// The families of its tables, in nftables' terms.
    pub(super) fn table_families(&self) -> impl Iterator<Item = &'static str> + use<> {
        let has_ipv6 = self.ports.iter().any(|(family, _)| *family == Family::V6);
        ["ip", "netdev"].into_iter().chain(has_ipv6.then_some("ip6"))
    }

    /// The expression that matches the copies of a family, and the family's ports. None if the tunnel does not carry it.
    fn destination(&self, family: Family) -> Option<(String, (u16, u16))> {
        let (_, own_ports) = self.ports.iter().find(|(of, _)| *of == family)?;
        let mut groups = self.ranges(family);
        if self.has_broadcast(family) {
            groups.push(format!("{SUBNET_BROADCAST}-{}", Ipv4Addr::BROADCAST));
        }
        Some((self.at_ports(family, &groups), *own_ports))
    }

    fn ranges(&self, family: Family) -> Vec<String> {
        let groups = self.to.ranges().into_iter().filter(|range| range.family() == family);
        groups.map(|range| range.to_string()).collect()
    }

    fn has_broadcast(&self, family: Family) -> bool {
        family == Family::V4 && self.to.has_broadcast()
    }

    fn at_ports(&self, family: Family, groups: &[String]) -> String {
        format!("{} daddr {{ {} }} {}", ip_of(family), groups.join(", "), self.ports_test())
    }

    fn ports_test(&self) -> String {
        let ports: Vec<String> = self.to.ports().iter().map(ToString::to_string).collect();
        format!("udp dport {{ {} }}", ports.join(", "))
    }

    /// The chains that copy what is sent to the groups, that mark the copies, and that keep a flow from being heard twice.
    ///
    /// The original keeps its mark, on which routing policies may depend. A copy is what has no socket.
    fn mirror_chains(&self, family: Family, others: &str, lo: &str) -> String {
        let (ip, marks) = (ip_of(family), own_marks());
        let (is_copy, copy) = (Stage::Copy.test(), Stage::Copy.set());
        let sender = format!("{ip} daddr . udp dport . udp sport");
        let flow = format!("{ip} saddr . udp sport . {ip} daddr . udp dport");
        let (groups, mut all) = (self.ranges(family), Vec::new());
        let (mut copied, mut marked, mut heard) = (String::new(), String::new(), String::new());
        if !groups.is_empty() {
            all.push((self.at_ports(family, &groups), String::new()));
        }
        if self.has_broadcast(family) {
            let of_subnet =
                format!(" ip daddr != {} ip daddr set {SUBNET_BROADCAST}", Ipv4Addr::BROADCAST);
            all.push((format!("{} fib daddr type broadcast", self.ports_test()), of_subnet));
        }
        if !self.to.has_lo() {
            let _ = writeln!(copied, "oifname \"lo\" {ip} daddr != @on_lo accept");
        }
        for (to, then) in all {
            let _ = writeln!(
                copied,
                "{to} oifname @segment udp dport {DISCOVERY} update @at_segment {{ {sender} }}\n\
                 {to} oifname != @segment {sender} @at_segment accept\n\
                 {to} add @speakers {{ udp sport }} dup to {lo} device \"lo\""
            );
            let _ = writeln!(marked, "oifname \"lo\" {to} {copy}{then}");
            let _ = writeln!(heard, "{to} iifname != \"lo\" update @heard {{ {flow} }}");
        }
        format!(
            "chain mirrored {{ type filter hook output priority {MIRRORED}; policy accept;\n\
             {marks} accept\n\
             {is_copy} accept\n\
             oifgroup {DEVICE_GROUP} accept\n\
             oifname \"{DEVICE_PREFIX}*\" accept\n\
             {others}{copied}}}\n\
             chain marked {{ type filter hook output priority -449; policy accept;\n\
             meta skuid >= 0 accept\n\
             {marked}}}\n\
             chain once {{ type filter hook input priority {MIRRORED}; policy accept;\n\
             {marks} udp length {ASK_LENGTH}-{ASK_STAND_IN_LENGTH} drop\n\
             {marks} udp length >= 8 {flow} @heard drop\n\
             {marks} accept\n\
             {heard}}}\n"
        )
    }
}

fn ip_of(family: Family) -> &'static str {
    if family == Family::V6 { "ip6" } else { "ip" }
}

/// The groups of a family as elements of a set, if there are any.
fn listed(family: Family, groups: &[IpAddr]) -> Option<String> {
    let groups = groups.iter().filter(|group| family.has(**group));
    let groups: Vec<String> = groups.map(ToString::to_string).collect();
    (!groups.is_empty()).then(|| format!("{{ {} }}", groups.join(", ")))
}

/// The address from which a source's datagrams are sent on an interface. It is its own, unless it is a stand-in.
pub(super) fn disguised(source: IpAddr) -> IpAddr {
    match source {
        IpAddr::V4(ip) if is_virtual(ip) => Ipv4Addr::from_bits(ip.to_bits() | 0xff00_0000).into(),
        _ => source,
    }
}

/// The rules that answer a tunnel's [question](ASK_STAND_IN_LENGTH), and give stand-ins their addresses back.
fn stand_in_rules(port: u16) -> String {
    format!(
        "meta mark {MARK} {} udp length {ASK_STAND_IN_LENGTH} oifname @stand_ins ip daddr != @on_lo drop\n\
         {} ip saddr {DISGUISED} ip saddr set ip saddr and 127.255.255.255\n",
        sent_by(port),
        own_marks()
    )
}

/// Sets the interface on which firewalls admit what stand-ins send.
pub(super) fn stand_ins_script(table: &str, interface: Option<&str>) -> String {
    let added =
        interface.map(|name| format!("add element ip {table} stand_ins {{ \"{name}\" }}\n"));
    format!("flush set ip {table} stand_ins\n{}", added.unwrap_or_default())
}

/// Matches what one tunnel delivers. All tunnels have the same marks, so the priority of each one's sending sockets is the
/// port that receives its copies.
fn sent_by(port: u16) -> String {
    format!("meta priority 0:{port:x}")
}

/// The rule that answers [a tunnel's](sent_by) [question](ASK_LENGTH).
fn asked(port: u16) -> String {
    format!("meta mark {MARK} {} udp length {ASK_LENGTH} oifname @segment drop\n", sent_by(port))
}

/// The chain that runs before conntrack.
fn notrack_chain(rules: &str) -> String {
    format!("chain unmarked {{ type filter hook output priority -300; policy accept;\n{rules}}}\n")
}

/// The chain that passes copies to the capturing socket when they arrive on `lo`. If that is closed they are dropped,
/// or applications would receive them as well.
///
/// It follows other programs' rules: a reverse-path filter (`fib`) passes what is on `lo` only while it has no socket. These
/// rules may replace the mark, so a chain before them notes in the priority what is a copy.
fn capture_chain(ip: &str, to: &str, at: &str) -> String {
    let (is_marked, is_copy) = (Stage::Copy.test(), format!("meta priority {COPY_PRIORITY}"));
    let replies = format!("{ip} daddr . udp dport @sources");
    let rule = |kind| format!("iif \"lo\" {is_copy} {kind} tproxy to {at} accept\n");
    format!(
        "chain copied {{ type filter hook prerouting priority -449; policy accept;\n\
         iif \"lo\" {is_marked} meta priority set {COPY_PRIORITY}\n}}\n\
         chain captured {{ type filter hook prerouting priority {MIRRORED}; policy accept;\n{}{}\
         iif \"lo\" {is_copy} {to} drop\n}}\n",
        rule(to),
        rule(&replies)
    )
}

/// The chain that drops what the egress hook has forwarded to `lo`.
fn drop_chain() -> String {
    format!(
        "chain gone {{ type filter hook prerouting priority -450; policy accept;\n\
         iif \"lo\" {} drop\n}}\n",
        Stage::Dropped.test()
    )
}

/// The table for the interfaces' egress. It alone is replaced when the interfaces change.
///
/// A raw socket of IPv6 gets an error for what is dropped here, and would deliver it once more.
pub(super) fn egress_table(table: &str, interfaces: &[String]) -> String {
    let (marks, is_local, dropped) = (own_marks(), Stage::Local.test(), Stage::Dropped.set());
    let mut script = format!("{}table netdev {table} {{\n", delete_table("netdev", table));
    for (n, interfaces) in interfaces.chunks(MAX_DEVICES).enumerate() {
        let interfaces: Vec<String> = interfaces.iter().map(|name| format!("\"{name}\"")).collect();
        let interfaces = interfaces.join(", ");
        let _ = write!(
            script,
            "chain kept_{n} {{ type filter hook egress devices = {{ {interfaces} }} priority 0; policy accept;\n\
             meta mark {MARK} meta protocol ip6 {dropped} fwd to \"lo\"\n\
             {marks} drop\n\
             {is_local} {dropped} fwd to \"lo\"\n}}\n"
        );
    }
    script.push_str("}\n");
    script
}

/// Whether an interface's name can be in a script: it must not contain quotes or line breaks, and common names do not.
pub(super) fn is_valid_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-@:+".contains(&byte);
    !name.is_empty() && name.bytes().all(is_plain)
}

#[cfg(test)]
#[path = "mirror_tests.rs"]
mod tests;
