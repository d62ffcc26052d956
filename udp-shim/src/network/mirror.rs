//! The nftables script for mirroring. No I/O.
//!
//! - What this host sends to a tunnel's groups goes its way as if there were no tunnel: the kernel alone decides which
//!   applications receive it, and on which interface. A complete copy goes by `lo` to the capturing socket (`dup`,
//!   `tproxy`), with its original addresses. Copies are not tracked, not routed, and reach no other socket.
//! - It does not leave the host. It is marked, and what has this mark is forwarded to `lo` at the
//!   interface's `egress` hook, and dropped there. If it were dropped earlier, senders that ask for errors
//!   (`IP_RECVERR`) would get one. Unlike ports, a mark also stays on the fragments of a datagram that exceeds the
//!   interface's MTU.
//! - What carries Synod's marks was delivered for other hosts. It is not copied, and does not leave the host either.
//!   The same holds for what stand-ins of other nodes send, which goes by `lo`.
//! - Programs for discovery, such as those that use mDNS, send to a group by every interface, and name the address of that
//!   interface in the datagram. One that uses the interface that the tunnel delivers on is therefore not copied elsewhere, as
//!   hosts on one segment hear one of these datagrams only. At other ports all is copied: rules cannot tell one program
//!   on two interfaces from two programs with the same port.
//! - What leaves by the device of a private network is for its members alone, and is left as it is.
//! - What has a time-to-live of 0 stays on this host by itself, and is not copied.
//! - Unicast replies of applications here to other hosts' sources are captured too, if no network carries them: because
//!   of a firewall, or because the address is an IPv6 link-local one. The rules learn these sources from what is
//!   delivered. Senders of replies get no error: what was copied stays on this host in the same way. With IPv6 its
//!   destination becomes a group that leaves no interface (RFC 4291, 2.7), since there may be no neighbour to send it
//!   to. A peer can claim any IPv6 source, even that of a name server. So only what the tunnel's applications send,
//!   recognized by their ports, counts as a reply.
//! - An IPv6 datagram of more than 65,488 bytes exceeds the MTU of `lo`. Its copy is lost, since no rule sees it
//!   complete.

use super::gso::{own_marks, set_ports_rule};
use super::rules::{DEVICE_PREFIX, MARK, VIRTUAL, delete_table, untracked};
use crate::tunnel::{Family, Groups, Ports};
use std::fmt::Write as _;
use std::net::Ipv4Addr;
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
/// The UDP lengths of datagrams that only make the rules forget or learn their source. They are invalid, so no
/// application receives these. The rules for IPv6 read them, since the kernel fills in the checksum there.
pub(super) const FORGET_LENGTH: u16 = 1;
pub(super) const LEARN_LENGTH: u16 = 2;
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
            script.push_str(&self.sets("ipv4_addr", interfaces));
            let set_ports = set_ports_rule("ip", batches, &self.to);
            script.push_str(&notrack_chain(&(set_ports + &untracked(MARK, own, &to))));
            let delivered = format!("meta mark {MARK} {}", sent_by(port));
            let learn = format!(
                "{delivered} udp checksum 0 delete @sources {{ ip saddr . udp sport }}\n\
                 {delivered} udp checksum {CAPTURE_REPLIES} udp checksum set 0 add @sources {{ ip saddr . udp sport }}"
            );
            let kept = Stage::Local.set();
            script.push_str(&self.reply_chains("ip", &learn, ("127.0.0.1", &kept)));
            let others = format!("ip saddr {VIRTUAL} ip saddr != {own} accept\nip ttl 0 accept\n");
            script.push_str(&mirror_chain("ip", &others, &to, "127.0.0.1"));
            script.push_str(&capture_chain("ip", &to, &format!("127.0.0.1:{port}")));
        }
        script.push_str(&drop_chain());
        script.push_str("}\n");
        if let Some((to, (port, batches))) = self.destination(Family::V6) {
            script.push_str(&delete_table("ip6", table));
            let _ = writeln!(script, "table ip6 {table} {{");
            script.push_str(&self.sets("ipv6_addr", interfaces));
            let set_ports = set_ports_rule("ip6", batches, &self.to);
            script
                .push_str(&notrack_chain(&format!("{set_ports}meta mark {MARK} notrack accept\n")));
            let delivered = format!("{} {}", own_marks(), sent_by(port));
            let learn = format!(
                "{delivered} udp length {FORGET_LENGTH} delete @sources {{ ip6 saddr . udp sport }}\n\
                 {delivered} udp length != {FORGET_LENGTH} add @sources {{ ip6 saddr . udp sport }}"
            );
            let nowhere = format!("ip6 daddr set {NOWHERE} {NO_STAGE}");
            script.push_str(&self.reply_chains("ip6", &learn, ("::1", &nowhere)));
            script.push_str(&mirror_chain("ip6", "ip6 hoplimit 0 accept\n", &to, "::1"));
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
            let table = format!("{} {table}", if *family == Family::V6 { "ip6" } else { "ip" });
            let _ = writeln!(script, "flush set {table} segment\nflush set {table} at_segment");
            if let Some(name) = segment {
                let _ = writeln!(script, "add element {table} segment {{ \"{name}\" }}");
            }
        }
        script
    }

    /// The sets of sources whose replies are captured, of the ports of applications that have sent to a group, of the
    /// interface that the tunnel delivers on, and of the groups and ports that applications have sent to and from there.
    fn sets(&self, address: &str, interfaces: &ScriptInterfaces) -> String {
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
             set at_segment {{ type {address} . inet_service . inet_service; {rest}; }}\n"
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

    /// The expression that matches what is sent to the groups of a family, and the family's ports. None if there are no
    /// groups.
    fn destination(&self, family: Family) -> Option<(String, (u16, u16))> {
        let (_, own_ports) = self.ports.iter().find(|(of, _)| *of == family)?;
        let groups = self.to.ranges().into_iter().filter(|range| range.family() == family);
        let groups: Vec<String> = groups.map(|range| range.to_string()).collect();
        let ports: Vec<String> = self.to.ports().iter().map(ToString::to_string).collect();
        let ip = if family == Family::V6 { "ip6" } else { "ip" };
        let to =
            format!("{ip} daddr {{ {} }} udp dport {{ {} }}", groups.join(", "), ports.join(", "));
        Some((to, *own_ports))
    }
}

/// Matches what one tunnel delivers. All tunnels have the same marks, so the priority of each one's sending sockets is the
/// port that receives its copies.
fn sent_by(port: u16) -> String {
    format!("meta priority 0:{port:x}")
}

/// The chain that runs before conntrack.
fn notrack_chain(rules: &str) -> String {
    format!("chain unmarked {{ type filter hook output priority -300; policy accept;\n{rules}}}\n")
}

/// The chain that copies what is sent to the groups. Copies pass through it too.
fn mirror_chain(ip: &str, others: &str, to: &str, lo: &str) -> String {
    let marks = own_marks();
    let (is_copy, copy, stays) = (Stage::Copy.test(), Stage::Copy.set(), Stage::Local.set());
    let sender = format!("{ip} daddr . udp dport . udp sport");
    format!(
        "chain mirrored {{ type filter hook output priority {MIRRORED}; policy accept;\n\
         {marks} accept\n\
         {is_copy} accept\n\
         oifname \"{DEVICE_PREFIX}*\" accept\n\
         {others}\
         {to} oifname @segment udp dport {DISCOVERY} update @at_segment {{ {sender} }}\n\
         {to} oifname != @segment {sender} @at_segment {stays} accept\n\
         {to} add @speakers {{ udp sport }} {copy} dup to {lo} device \"lo\" \
         {stays}\n}}\n"
    )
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
mod tests {
    use super::*;
    use crate::tunnel::groups_of;

    #[test]
    fn both_tables_are_put_in_at_once() {
        let groups = ["239.0.0.2", "230.5.5.0/24", "ff02::fb"].map(|text| groups_of(text).unwrap());
        let ports = vec!["1044".parse().unwrap(), "20005-20006".parse().unwrap()];
        let to = Groups::new(groups.concat(), ports).unwrap();
        let all = ["eth0", "wlan0"].map(str::to_owned).to_vec();
        let interfaces = ScriptInterfaces { all, segment: Some("eth0".to_owned()) };
        let (own, idle) = (Ipv4Addr::new(127, 70, 1, 2), Duration::from_secs(3600));
        let ports = vec![(Family::V4, (4001, 4003)), (Family::V6, (4002, 4004))];
        assert_eq!(
            Mirror { own, to, ports, idle }.script("synod_1", &interfaces),
            "table ip synod_1\ndelete table ip synod_1\n\
             table ip synod_1 {\n\
             set sources { type ipv4_addr . inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
             set speakers { type inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
             set segment { type ifname; elements = { \"eth0\" }; }\n\
             set at_segment { type ipv4_addr . inet_service . inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
             chain unmarked { type filter hook output priority -300; policy accept;\n\
             meta mark 5462348 udp sport 4003 udp sport set udp dport \
             udp dport set ip dscp map { 0 : 1044, 1 : 20005, 2 : 20006 } ip dscp set 0 \
             meta mark set 5462349 notrack accept\n\
             meta mark 5462350 notrack accept\n\
             ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 \
             ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } notrack\n\
             ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 ip daddr != 224.0.0.0/4 \
             meta l4proto udp notrack\n}\n\
             chain answers {\n\
             ip daddr . udp dport @sources update @sources { ip daddr . udp dport } \
             meta mark set meta mark and 0xffff or 0x535a0000 dup to 127.0.0.1 device \"lo\" \
             meta mark set meta mark and 0xffff or 0x53590000 accept\n}\n\
             chain answered { type filter hook output priority 9999; policy accept;\n\
             meta mark 5462350 meta priority 0:fa1 udp checksum 0 delete @sources { ip saddr . udp sport }\n\
             meta mark 5462350 meta priority 0:fa1 udp checksum 1 udp checksum set 0 add @sources { ip saddr . udp sport }\n\
             meta mark 5462348-5462350 accept\n\
             meta mark and 0xffff0000 == 0x535a0000 accept\n\
             meta mark and 0xffff0000 == 0x53590000 accept\n\
             oifname \"syn-*\" accept\n\
             udp sport { 1044, 20005-20006 } jump answers\n\
             udp sport @speakers jump answers\n}\n\
             chain mirrored { type filter hook output priority 10000; policy accept;\n\
             meta mark 5462348-5462350 accept\n\
             meta mark and 0xffff0000 == 0x535a0000 accept\n\
             oifname \"syn-*\" accept\n\
             ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 accept\n\
             ip ttl 0 accept\n\
             ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } \
             oifname @segment udp dport { 1900, 3702, 5353, 5355 } update @at_segment { ip daddr . udp dport . udp sport }\n\
             ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } \
             oifname != @segment ip daddr . udp dport . udp sport @at_segment \
             meta mark set meta mark and 0xffff or 0x53590000 accept\n\
             ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } \
             add @speakers { udp sport } meta mark set meta mark and 0xffff or 0x535a0000 dup to 127.0.0.1 device \"lo\" \
             meta mark set meta mark and 0xffff or 0x53590000\n}\n\
             chain copied { type filter hook prerouting priority -449; policy accept;\n\
             iif \"lo\" meta mark and 0xffff0000 == 0x535a0000 meta priority set 535a:1\n}\n\
             chain captured { type filter hook prerouting priority 10000; policy accept;\n\
             iif \"lo\" meta priority 535a:1 \
             ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } \
             tproxy to 127.0.0.1:4001 accept\n\
             iif \"lo\" meta priority 535a:1 \
             ip daddr . udp dport @sources tproxy to 127.0.0.1:4001 accept\n\
             iif \"lo\" meta priority 535a:1 \
             ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } drop\n}\n\
             chain gone { type filter hook prerouting priority -450; policy accept;\n\
             iif \"lo\" meta mark and 0xffff0000 == 0x535b0000 drop\n}\n}\n\
             table ip6 synod_1\ndelete table ip6 synod_1\n\
             table ip6 synod_1 {\n\
             set sources { type ipv6_addr . inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
             set speakers { type inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
             set segment { type ifname; elements = { \"eth0\" }; }\n\
             set at_segment { type ipv6_addr . inet_service . inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
             chain unmarked { type filter hook output priority -300; policy accept;\n\
             meta mark 5462348 udp sport 4004 udp sport set udp dport \
             udp dport set ip6 dscp map { 0 : 1044, 1 : 20005, 2 : 20006 } ip6 dscp set 0 \
             meta mark set 5462349 notrack accept\n\
             meta mark 5462350 notrack accept\n}\n\
             chain answers {\n\
             ip6 daddr . udp dport @sources update @sources { ip6 daddr . udp dport } \
             meta mark set meta mark and 0xffff or 0x535a0000 dup to ::1 device \"lo\" \
             ip6 daddr set ff11::5359 meta mark set meta mark and 0xffff accept\n}\n\
             chain answered { type filter hook output priority 9999; policy accept;\n\
             meta mark 5462348-5462350 meta priority 0:fa2 udp length 1 delete @sources { ip6 saddr . udp sport }\n\
             meta mark 5462348-5462350 meta priority 0:fa2 udp length != 1 add @sources { ip6 saddr . udp sport }\n\
             meta mark 5462348-5462350 accept\n\
             meta mark and 0xffff0000 == 0x535a0000 accept\n\
             meta mark and 0xffff0000 == 0x53590000 accept\n\
             oifname \"syn-*\" accept\n\
             udp sport { 1044, 20005-20006 } jump answers\n\
             udp sport @speakers jump answers\n}\n\
             chain mirrored { type filter hook output priority 10000; policy accept;\n\
             meta mark 5462348-5462350 accept\n\
             meta mark and 0xffff0000 == 0x535a0000 accept\n\
             oifname \"syn-*\" accept\n\
             ip6 hoplimit 0 accept\n\
             ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } \
             oifname @segment udp dport { 1900, 3702, 5353, 5355 } update @at_segment { ip6 daddr . udp dport . udp sport }\n\
             ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } \
             oifname != @segment ip6 daddr . udp dport . udp sport @at_segment \
             meta mark set meta mark and 0xffff or 0x53590000 accept\n\
             ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } add @speakers { udp sport } \
             meta mark set meta mark and 0xffff or 0x535a0000 dup to ::1 device \"lo\" \
             meta mark set meta mark and 0xffff or 0x53590000\n}\n\
             chain copied { type filter hook prerouting priority -449; policy accept;\n\
             iif \"lo\" meta mark and 0xffff0000 == 0x535a0000 meta priority set 535a:1\n}\n\
             chain captured { type filter hook prerouting priority 10000; policy accept;\n\
             iif \"lo\" meta priority 535a:1 \
             ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } tproxy to [::1]:4002 accept\n\
             iif \"lo\" meta priority 535a:1 \
             ip6 daddr . udp dport @sources tproxy to [::1]:4002 accept\n\
             iif \"lo\" meta priority 535a:1 \
             ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } drop\n}\n\
             chain gone { type filter hook prerouting priority -450; policy accept;\n\
             iif \"lo\" meta mark and 0xffff0000 == 0x535b0000 drop\n}\n}\n\
             table netdev synod_1\ndelete table netdev synod_1\n\
             table netdev synod_1 {\n\
             chain kept_0 { type filter hook egress devices = { \"eth0\", \"wlan0\" } priority 0; policy accept;\n\
             meta mark 5462350 meta protocol ip6 meta mark set meta mark and 0xffff or 0x535b0000 fwd to \"lo\"\n\
             meta mark 5462348-5462350 drop\nmeta mark and 0xffff0000 == 0x53590000 \
             meta mark set meta mark and 0xffff or 0x535b0000 fwd to \"lo\"\n}\n}\n"
        );
    }

    #[test]
    fn a_host_may_have_any_number_of_cards() {
        let interfaces: Vec<String> = (0..300).map(|n| format!("veth{n}")).collect();
        let script = egress_table("synod_1", &interfaces);
        let counted = script.matches("hook egress").count();
        assert_eq!((counted, script.matches("\"veth").count()), (3, 300));
    }

    #[test]
    fn names_that_would_be_read_as_more_are_found() {
        assert!(["eth0", "enp3s0f1", "br-7f.10", "veth@if5"].into_iter().all(is_valid_name));
        assert!(!["", "a\"b", "a\nb", "a b", "a;b", "a{"].into_iter().any(is_valid_name));
    }
}
