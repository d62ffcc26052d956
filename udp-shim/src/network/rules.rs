//! The rules for redirecting, as the commands that install and remove them. No I/O.
//!
//! All rules are in a table (nftables) or in chains (iptables) of Synod's own, which are named after the tunnel.
//! Nothing else is changed, except for one jump to each chain.
//!
//! - What carries [`REDIRECT_MARK`] is not tracked. A datagram that is sent again has the addresses of the redirected one, so
//!   conntrack would redirect it again, whatever the rules say about marks.
//! - What other nodes' virtual addresses send to the tunnel's groups is not tracked either. It comes from stand-ins,
//!   whose sockets so need no mark, and no privilege. No such flow is tracked from before, since flows to the groups
//!   are deleted after the rules are installed. If an application uses such an address itself, this host receives its
//!   datagrams, and no tunnel carries them.
//! - What these addresses send to single hosts is untracked as well, since other programs' rules would change its
//!   source. What they send to other groups is tracked: those may belong to another node, whose applications have just
//!   such an address.
//! - What an application sends by `lo` of its own choice is untracked too, and so stays on this host.
//! - What carries the mark leaves by `lo` only, unless this host sends it to the tunnel's groups. The socket that sends again can use any source address, and whoever
//!   holds it can choose an interface for each datagram (`IP_PKTINFO`), although the socket is bound to `lo`. The mark
//!   cannot be removed.
//! - What leaves by the device of a private network is for its members alone. It is untracked, and so not redirected,
//!   even if the same flow was redirected on another interface.
//! - Each group and port is redirected to a port of its own. So the socket identifies the destination, and two flows of
//!   one source never share a tuple, where the kernel would change a source port.
//! - What is redirected keeps its source, whatever other programs' rules do: Docker's change the source of what comes
//!   from its bridge's address and does not go to the bridge.

use crate::tunnel::Ports;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddrV4};

/// The range of virtual addresses.
pub(super) const VIRTUAL: &str = "127.64.0.0/10";
/// The range of IPv4 multicast groups.
const GROUPS: &str = "224.0.0.0/4";
/// The mark of datagrams that a mirroring tunnel sends for others. Its rules do not capture them.
pub(super) const MARK: u32 = 0x0053_594e;
/// The mark of datagrams that a redirecting tunnel sends again. It is another, since its rules confine it to `lo`, and
/// mirroring tunnels of the same host deliver elsewhere.
pub const REDIRECT_MARK: u32 = MARK + 1;
/// What the names of private networks' devices begin with, unless their user says otherwise. Those of 0.2.0 have no other
/// mark.
pub const DEVICE_PREFIX: &str = "syn-";
/// The group of interfaces that these devices are in, by which rules recognize them whatever their names.
pub(super) const DEVICE_GROUP: u32 = MARK;
/// The longest name of a table: that of an iptables chain.
pub(super) const MAX_TABLE_BYTES: usize = 28;

/// A destination that is redirected.
#[derive(Clone, Copy, Debug)]
pub(super) struct Redirected {
    pub(super) to: SocketAddrV4,
    /// The port of 127.0.0.1 that receives its datagrams.
    pub(super) port: u16,
    /// Whether these include what applications send by `lo` of their own choice.
    pub(super) has_lo: bool,
}

/// The program that changes the kernel's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// `iptables`, of the legacy or the nft variant.
    Iptables,
    /// `nft`.
    Nft,
}

/// A command with its standard input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) program: &'static str,
    pub(super) arguments: Vec<String>,
    pub(super) input: String,
    /// Whether to ignore failure, as when removing what may not exist.
    pub(super) may_fail: bool,
}

impl Step {
    pub(super) fn new(program: &'static str, line: &str) -> Self {
        let arguments = line.split(' ').map(str::to_owned).collect();
        Self { program, arguments, input: String::new(), may_fail: false }
    }
}

impl Tool {
    /// The name of the program.
    pub fn program(self) -> &'static str {
        match self {
            Self::Iptables => "iptables",
            Self::Nft => "nft",
        }
    }

    /// Lists all tables or chains.
    pub(super) fn list(self) -> Vec<Step> {
        match self {
            Self::Nft => vec![Step::new("nft", "list tables")],
            Self::Iptables => ["-t nat -S", "-t raw -S"].map(|line| iptables(line, false)).to_vec(),
        }
    }

    /// The names of the tables or chains in that list.
    pub(super) fn tables(self, listed: &str) -> impl Iterator<Item = &str> {
        let prefix = match self {
            Self::Nft => "table ip ",
            Self::Iptables => "-N ",
        };
        listed.lines().filter_map(move |line| line.trim().strip_prefix(prefix))
    }

    /// Removes the rules. It is no error if there are none.
    pub(super) fn remove(self, table: &str) -> Vec<Step> {
        match self {
            Self::Nft => remove_tables(table, &[]),
            Self::Iptables => remove_iptables(table),
        }
    }
}

/// Redirection of connections to other nodes' virtual addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tcp {
    /// The ports that are redirected.
    pub ports: Vec<Ports>,
    /// The port of 127.0.0.1 to which they are redirected. `SO_ORIGINAL_DST` tells the original destination.
    pub to: u16,
}

impl Tcp {
    /// The script for a chain in an existing table.
    pub(super) fn script(&self, table: &str, own: Ipv4Addr) -> String {
        let ports: Vec<String> = self.ports.iter().map(ToString::to_string).collect();
        format!(
            "table ip {table} {{\n\
             chain connected {{ type nat hook output priority -100; policy accept;\n\
             ip daddr {VIRTUAL} ip daddr != {own} tcp dport {{ {} }} redirect to :{}\n}}\n}}\n",
            ports.join(", "),
            self.to
        )
    }
}

pub(super) fn nft(input: String) -> Step {
    Step { input, ..Step::new("nft", "-f -") }
}

/// Deletes a table. It is created first, since deleting one that does not exist is an error.
pub(super) fn delete_table(family: &str, table: &str) -> String {
    format!("table {family} {table}\ndelete table {family} {table}\n")
}

/// Removes a tunnel's tables, except those of some families.
pub(super) fn remove_tables(table: &str, kept: &[&str]) -> Vec<Step> {
    let families = ["ip", "ip6", "netdev"].into_iter().filter(|family| !kept.contains(family));
    // The kernel may not support the other two families.
    let remove = |family| Step { may_fail: family != "ip", ..nft(delete_table(family, table)) };
    families.map(remove).collect()
}

/// The script for nftables that redirects each destination to a port of 127.0.0.1. It replaces the table if there is one.
/// The priorities are those of `raw` and `dstnat`, for which nft has no names in this hook.
pub(super) fn redirect_script(table: &str, own: Ipv4Addr, redirects: &[Redirected]) -> String {
    let matching = |is_wanted: fn(&&Redirected) -> bool| {
        let pair = |Redirected { to, .. }: &Redirected| format!("{} . {}", to.ip(), to.port());
        let all: Vec<String> = redirects.iter().filter(is_wanted).map(pair).collect();
        (!all.is_empty()).then(|| format!("ip daddr . udp dport {{ {} }}", all.join(", ")))
    };
    let to = matching(|_| true).unwrap_or_default();
    let by_lo = matching(|one| !one.has_lo)
        .map_or_else(String::new, |to| format!("oifname \"lo\" ip saddr != {own} {to} notrack\n"));
    let untracked = untracked(REDIRECT_MARK, own, &to);
    let deleted = delete_table("ip", table);
    let mut script = format!(
        "{deleted}table ip {table} {{\n\
         chain unmarked {{ type filter hook output priority -300; policy accept;\n\
         meta mark {REDIRECT_MARK} {to} fib saddr type local notrack accept\n\
         meta mark {REDIRECT_MARK} oifname != \"lo\" drop\n\
         oifname \"{DEVICE_PREFIX}*\" {to} notrack\n\
         oifgroup {DEVICE_GROUP} {to} notrack\n\
         {by_lo}{untracked}}}\n\
         chain captured {{ type nat hook output priority -100; policy accept;\n\
         meta mark {REDIRECT_MARK} accept\n"
    );
    for Redirected { to, port, .. } in redirects {
        let (group, at) = (to.ip(), to.port());
        let _ = writeln!(script, "ip daddr {group} udp dport {at} redirect to :{port}");
    }
    // Before other programs' `srcnat`: the first rule that changes the source decides.
    script.push_str(
        "}\nchain kept { type nat hook postrouting priority 99; policy accept;\n\
         oifname \"lo\" ct status dnat ct original ip daddr 224.0.0.0/4 snat to ip saddr\n}\n}\n",
    );
    script
}

/// The rules for what is never tracked: what Synod delivers, and what other nodes' stand-ins send to the groups (`to`)
/// and to single hosts.
pub(super) fn untracked(mark: u32, own: Ipv4Addr, to: &str) -> String {
    format!(
        "meta mark {mark} notrack accept\n\
         ip saddr {VIRTUAL} ip saddr != {own} {to} notrack\n\
         ip saddr {VIRTUAL} ip saddr != {own} ip daddr != {GROUPS} meta l4proto udp notrack\n"
    )
}

/// Whether the chains for redirecting are complete in what iptables has listed.
pub(super) fn are_chains_complete(chain: &str, listed: &str) -> bool {
    let lines = |what: String| listed.lines().filter(|line| line.contains(&what)).count();
    // Both tables jump to the chain. A chain with any rules is assumed to be complete.
    lines(format!("-A OUTPUT -p udp -j {chain}")) == 2
        && lines(format!("-A {chain} ")) > 2
        && lines(format!("--comment {chain} ")) == 1
}

fn iptables(line: &str, may_fail: bool) -> Step {
    Step { may_fail, ..Step::new("iptables", &format!("-w {line}")) }
}

/// Installs rules that redirect each destination to a port of 127.0.0.1.
pub(super) fn install_iptables(chain: &str, own: Ipv4Addr, redirects: &[Redirected]) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut add = |line: String| steps.push(iptables(&line, false));
    add(format!("-t raw -N {chain}"));
    for Redirected { to, .. } in redirects {
        let to = format!("-d {} --dport {} -m mark --mark {REDIRECT_MARK}", to.ip(), to.port());
        for target in ["NOTRACK", "RETURN"] {
            add(format!("-t raw -A {chain} -p udp {to} -m addrtype --src-type LOCAL -j {target}"));
        }
    }
    add(format!("-t raw -A {chain} ! -o lo -m mark --mark {REDIRECT_MARK} -j DROP"));
    add(format!("-t raw -A {chain} -m mark --mark {REDIRECT_MARK} -j NOTRACK"));
    for Redirected { to, .. } in redirects {
        let to = format!("-d {} --dport {}", to.ip(), to.port());
        add(format!("-t raw -A {chain} -o {DEVICE_PREFIX}+ -p udp {to} -j NOTRACK"));
    }
    add(format!("-t raw -A {chain} -s {own} -j RETURN"));
    for Redirected { to, has_lo, .. } in redirects {
        let (group, at) = (to.ip(), to.port());
        if !has_lo {
            add(format!("-t raw -A {chain} -o lo -p udp -d {group} --dport {at} -j NOTRACK"));
        }
        add(format!("-t raw -A {chain} -p udp -s {VIRTUAL} -d {group} --dport {at} -j NOTRACK"));
    }
    add(format!("-t raw -A {chain} -p udp -s {VIRTUAL} ! -d {GROUPS} -j NOTRACK"));
    add(format!("-t raw -I OUTPUT -p udp -j {chain}"));
    add(format!("-t nat -N {chain}"));
    add(format!("-t nat -A {chain} -m mark --mark {REDIRECT_MARK} -j RETURN"));
    for Redirected { to, port, .. } in redirects {
        let (group, at) = (to.ip(), to.port());
        add(format!(
            "-t nat -A {chain} -p udp -d {group} --dport {at} -j REDIRECT --to-ports {port}"
        ));
    }
    add(format!("-t nat -I OUTPUT -p udp -j {chain}"));
    // A kernel may lack this match, which only devices with names of their user's choice need.
    steps.extend(redirects.iter().map(|Redirected { to, .. }| {
        let to = format!("-d {} --dport {}", to.ip(), to.port());
        let by = format!("-m devgroup --dst-group {DEVICE_GROUP}");
        iptables(&format!("-t raw -A {chain} -p udp {to} {by} -j NOTRACK"), true)
    }));
    steps.push(iptables(&format!("-t nat -I {}", keep_source_rule(chain)), false));
    steps
}

/// The rule that keeps sources. It has the chain's name as a comment. It cannot be in the chain, since a chain cannot
/// be used from both OUTPUT and POSTROUTING.
fn keep_source_rule(chain: &str) -> String {
    format!(
        "POSTROUTING -o lo -p udp -m conntrack --ctstate DNAT --ctorigdst 224.0.0.0/4 -m comment \
         --comment {chain} -j ACCEPT"
    )
}

fn remove_iptables(chain: &str) -> Vec<Step> {
    let lines = ["nat", "raw"].into_iter().flat_map(|table| {
        [
            format!("-t {table} -D OUTPUT -p udp -j {chain}"),
            format!("-t {table} -F {chain}"),
            format!("-t {table} -X {chain}"),
        ]
    });
    let kept = std::iter::once(format!("-t nat -D {}", keep_source_rule(chain)));
    kept.chain(lines).map(|line| iptables(&line, true)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Ipv4Addr = Ipv4Addr::new(127, 70, 1, 2);
    const TO: [(&str, u16); 2] = [("239.0.0.2:20005", 4001), ("239.0.0.2:20006", 4002)];

    fn redirects() -> Vec<Redirected> {
        TO.map(|(to, port)| Redirected { to: to.parse().unwrap(), port, has_lo: port == 4002 })
            .into()
    }

    fn lines(steps: &[Step]) -> Vec<String> {
        steps.iter().map(|step| step.arguments.join(" ")).collect()
    }

    #[test]
    fn nft_has_a_table_of_its_own() {
        assert_eq!(
            redirect_script("synod_1", OWN, &redirects()),
            "table ip synod_1\n\
             delete table ip synod_1\n\
             table ip synod_1 {\n\
             chain unmarked { type filter hook output priority -300; policy accept;\n\
             meta mark 5462351 ip daddr . udp dport { 239.0.0.2 . 20005, 239.0.0.2 . 20006 } \
             fib saddr type local notrack accept\n\
             meta mark 5462351 oifname != \"lo\" drop\n\
             oifname \"syn-*\" ip daddr . udp dport { 239.0.0.2 . 20005, 239.0.0.2 . 20006 } notrack\n\
             oifgroup 5462350 ip daddr . udp dport { 239.0.0.2 . 20005, 239.0.0.2 . 20006 } notrack\n\
             oifname \"lo\" ip saddr != 127.70.1.2 ip daddr . udp dport { 239.0.0.2 . 20005 } notrack\n\
             meta mark 5462351 notrack accept\n\
             ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 ip daddr . udp dport \
             { 239.0.0.2 . 20005, 239.0.0.2 . 20006 } notrack\n\
             ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 ip daddr != 224.0.0.0/4 \
             meta l4proto udp notrack\n}\n\
             chain captured { type nat hook output priority -100; policy accept;\n\
             meta mark 5462351 accept\n\
             ip daddr 239.0.0.2 udp dport 20005 redirect to :4001\n\
             ip daddr 239.0.0.2 udp dport 20006 redirect to :4002\n}\n\
             chain kept { type nat hook postrouting priority 99; policy accept;\n\
             oifname \"lo\" ct status dnat ct original ip daddr 224.0.0.0/4 snat to ip saddr\n\
             }\n}\n"
        );
        let out = Tool::Nft.remove("synod_1");
        assert_eq!(out[0].input, "table ip synod_1\ndelete table ip synod_1\n");
    }

    #[test]
    fn connections_to_other_nodes_alone_are_led_away() {
        let tcp =
            Tcp { ports: vec!["80".parse().unwrap(), "8000-8009".parse().unwrap()], to: 4003 };
        assert_eq!(
            tcp.script("synod_1", OWN),
            "table ip synod_1 {\n\
             chain connected { type nat hook output priority -100; policy accept;\n\
             ip daddr 127.64.0.0/10 ip daddr != 127.70.1.2 tcp dport { 80, 8000-8009 } redirect to :4003\n}\n}\n"
        );
    }

    #[test]
    fn the_names_of_tables_and_chains_are_found() {
        let tables =
            |tool: Tool, listed| tool.tables(listed).map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(
            tables(Tool::Nft, "table ip nat\ntable ip synod_1\ntable ip6 synod_2\n"),
            ["nat", "synod_1"]
        );
        let listed = "-P OUTPUT ACCEPT\n-N DOCKER\n-N synod_1\n-A OUTPUT -p udp -j synod_1\n";
        assert_eq!(tables(Tool::Iptables, listed), ["DOCKER", "synod_1"]);
    }

    #[test]
    fn iptables_has_chains_of_its_own_and_takes_out_what_it_put_in() {
        let steps = lines(&install_iptables("synod_1", OWN, &redirects()));
        let nat =
            "-w -t nat -A synod_1 -p udp -d 239.0.0.2 --dport 20006 -j REDIRECT --to-ports 4002";
        assert!(steps.contains(&nat.to_owned()), "{steps:?}");
        // In this order: what is sent again, what the node's own address sends, what stand-ins send.
        let own =
            steps.iter().position(|step| step == "-w -t raw -A synod_1 -s 127.70.1.2 -j RETURN");
        let rest =
            "-w -t raw -A synod_1 -p udp -s 127.64.0.0/10 -d 239.0.0.2 --dport 20005 -j NOTRACK";
        assert!(own < steps.iter().position(|step| step == rest), "{steps:?}");
        assert!(steps.contains(&"-w -t nat -I OUTPUT -p udp -j synod_1".to_owned()));
        let kept = steps.last().unwrap();
        assert!(kept.starts_with("-w -t nat -I POSTROUTING -o lo"), "{kept}");
        let out = lines(&Tool::Iptables.remove("synod_1"));
        assert!(out.contains(&kept.replace(" -I ", " -D ")));
        for table in ["nat", "raw"] {
            // Each jump that is installed is removed before its chain.
            assert!(steps.contains(&format!("-w -t {table} -I OUTPUT -p udp -j synod_1")));
            assert!(out.contains(&format!("-w -t {table} -D OUTPUT -p udp -j synod_1")));
            assert!(out.contains(&format!("-w -t {table} -X synod_1")));
        }
        assert!(out.iter().chain(&steps).all(|line| line.contains("synod_1")));
    }
}
