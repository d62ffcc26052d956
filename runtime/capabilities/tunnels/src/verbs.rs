//! The verbs `synod tunnel add`, `list` and `rm`, and the list of all.

use super::presets::Preset;
use super::scan_verb::ScanArgs;
use super::types::{
    TunnelAlias, TunnelInfo, TunnelOrder, TunnelPeer, TunnelRequest, TunnelTraffic,
};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use std::net::IpAddr;
use synod_cli::client::{Client, block_on, encode};
use synod_cli::table::{Table, bytes};
use synod_cli::{CallError, Failure, Global, Out, Verb, Verdict, say, units};
use synod_udp_shim::network::Mode;
use synod_udp_shim::tunnel::{GroupsError, groups_of};

pub(super) const TUNNEL: Verb = Verb {
    path: &["tunnel"],
    command: || {
        let about = "Carry multicast groups between nodes";
        Tunnel::augment_subcommands(Verb::with_subcommands("tunnel").about(about))
    },
    run: |given, global| block_on(Verb::parse::<Tunnel>(given)?.run(global)),
    examples: &[
        (
            "tunnel add",
            &[
                "synod tunnel add paxos --group 239.0.0.2 --port 20005",
                "synod tunnel add prices --group 239.0.0.2 --port 20005 --order bank",
                "synod tunnel add mdns --group 224.0.0.251 --port 5353",
                "synod tunnel add home --lan eth0 --preset mdns,ssdp,wol --space home --alias 192.168.1.224/28",
            ],
        ),
        ("tunnel scan", &["synod tunnel scan --lan eth0 --time 1m"]),
        ("tunnel list", &["synod tunnel list"]),
        ("tunnel rm", &["synod tunnel rm paxos"]),
    ],
    summary: "tunnel ...         add, scan, list, rm: multicast, carried between nodes",
};

/// Carry multicast groups between nodes
#[derive(Debug, Subcommand)]
enum Tunnel {
    /// Carry groups and ports to all nodes that have a tunnel of the same name
    ///
    /// Applications need no changes. What one sends to a group on this host is received on the other nodes' hosts, as
    /// if all were on one network segment. If the hosts do not reach each other, each source has a stand-in there,
    /// which takes replies by unicast. With --lan, this holds for every device on a LAN of this host. The tunnel
    /// remains until it is removed.
    Add(Box<Add>),
    /// Listen on a LAN, and print its groups, ports and senders, with the command that carries them
    Scan(ScanArgs),
    /// List the tunnels: peers, traffic, what was dropped and why
    List,
    /// Remove a tunnel, and undo its changes to this host
    Rm(Rm),
}

#[derive(Debug, Args)]
pub(crate) struct Add {
    /// The tunnel's name, which is the same on all nodes
    name: String,
    /// A multicast group, or a range of them (230.5.5.0/24); may be repeated
    #[arg(
        long,
        required_unless_present_any = ["broadcast", "preset"],
        env = "SYNOD_GROUP",
        hide_env = true,
        value_name = "G",
        value_delimiter = ',',
        value_parser = range
    )]
    group: Vec<Range>,
    /// A port of each group, several (5004-5007), or any; may be repeated
    #[arg(
        long,
        required_unless_present = "preset",
        env = "SYNOD_PORT",
        hide_env = true,
        value_name = "P[-Q]",
        value_delimiter = ','
    )]
    port: Vec<String>,
    /// The groups and ports of mdns, ssdp, wsd (WS-Discovery), wol (Wake-on-LAN) or swi (SWI-Prolog); may be repeated
    #[arg(long, env = "SYNOD_PRESET", hide_env = true, value_name = "NAME", value_delimiter = ',',
          value_parser = Preset::named)]
    preset: Vec<&'static Preset>,
    /// Serve all devices on this interface, which need no changes; may be repeated. It needs --space or --peer
    #[arg(
        long,
        env = "SYNOD_LAN",
        hide_env = true,
        value_name = "INTERFACE",
        value_delimiter = ','
    )]
    lan: Vec<String>,
    /// Free addresses of the LAN for far devices (192.168.1.200-192.168.1.239), one range for each --lan. Sites that
    /// are routed to each other need none
    #[arg(long, env = "SYNOD_ALIAS", hide_env = true, value_name = "RANGE", value_delimiter = ',')]
    alias: Vec<String>,
    /// A device of the LAN, or a range, that other sites may reach before it has spoken on the tunnel; may be repeated
    #[arg(
        long,
        env = "SYNOD_DEVICE",
        hide_env = true,
        value_name = "ADDRESS",
        value_delimiter = ','
    )]
    device: Vec<String>,
    /// Carry only to the members of this space [default: all that have the tunnel]
    #[arg(long, env = "SYNOD_TUNNEL_SPACE", hide_env = true, value_name = "SPACE")]
    space: Option<String>,
    /// Carry UDP broadcast at these ports, too
    #[arg(long, env = "SYNOD_TUNNEL_BROADCAST", hide_env = true)]
    broadcast: bool,
    /// Also carry what programs send by the interface lo, which otherwise stays on this host
    #[arg(long, env = "SYNOD_TUNNEL_LO", hide_env = true)]
    lo: bool,
    /// mirror, redirect (these need CAP_NET_ADMIN and CAP_NET_RAW), or join [default: the first that is possible]
    #[arg(long, env = "SYNOD_CAPTURE", hide_env = true, value_name = "HOW", default_value = "auto",
          hide_default_value = true, value_parser = capture)]
    capture: String,
    /// How to send: streams (one to each peer), or gossip (peers forward it) [default: gossip to more than 16 peers]
    #[arg(long, env = "SYNOD_CARRY", hide_env = true, value_name = "HOW", default_value = "auto",
          hide_default_value = true, value_parser = ["auto", "streams", "gossip"])]
    carry: String,
    /// The time-to-live of datagrams delivered here; 0 is that of each sender
    #[arg(long, env = "SYNOD_TTL", hide_env = true, value_name = "N", default_value_t = 0)]
    ttl: u8,
    /// How long a source may be silent before its stand-ins are closed [default: 1h]
    #[arg(long, env = "SYNOD_IDLE", hide_env = true, value_name = "TIME", value_parser = units::milliseconds)]
    idle: Option<u64>,
    /// Carry only to this peer, by its id; may be repeated [default: all that have the tunnel]
    #[arg(
        long,
        env = "SYNOD_TUNNEL_PEER",
        hide_env = true,
        value_name = "ID",
        value_delimiter = ','
    )]
    peer: Vec<String>,
    /// Carry TCP to stand-ins, too, at this port, several (9000-9010), or any; may be repeated. Peers reach programs of
    /// this host there
    #[arg(long, env = "SYNOD_TCP", hide_env = true, value_name = "P[-Q]", value_delimiter = ',')]
    tcp: Vec<String>,
    /// Also make each datagram that this host sends an event of this space: at most once, and in the same order for all
    /// of its agents
    #[arg(long, env = "SYNOD_ORDER", hide_env = true, value_name = "SPACE")]
    order: Option<String>,
}

#[derive(Clone, Debug)]
struct Range {
    text: String,
    groups: Vec<IpAddr>,
}

impl Range {
    /// Says which groups it has if its address is not the first of them, as when a host's mask was written out of habit.
    fn remark(&self) -> Option<String> {
        let (address, _) = self.text.split_once('/')?;
        (address.parse().ok().as_ref() != self.groups.first()).then(|| {
            let (text, all) = (&self.text, ranges(&self.groups).join(", "));
            format!("{text} stands for all of {all}; for that group alone, write {address}")
        })
    }
}

fn range(text: &str) -> Result<Range, GroupsError> {
    groups_of(text).map(|groups| Range { text: text.to_owned(), groups })
}

/// Parses the name of a [`Mode`], or `auto`.
fn capture(text: &str) -> Result<String, String> {
    match text {
        "auto" => Ok(text.to_owned()),
        _ => text.parse::<Mode>().map(|mode| mode.to_string()),
    }
}

#[derive(Debug, Args)]
pub(crate) struct Rm {
    /// The tunnel's name
    name: String,
}

impl Tunnel {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::Add(add) => add.run(&client, global).await,
            Self::Scan(scan) => scan.run(&client, global).await,
            Self::List => list(&client, global).await,
            Self::Rm(Rm { name }) => rm(&client, &name, global).await,
        }
    }
}

impl Add {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let widened: Vec<String> = self.group.iter().filter_map(Range::remark).collect();
        let mut request = TunnelRequest {
            name: self.name,
            groups: self.group.into_iter().flat_map(|range| range.groups).collect(),
            ports: self.port,
            broadcast: self.broadcast,
            lo: self.lo,
            capture: (self.capture != "auto").then_some(self.capture),
            carry: (self.carry != "auto").then_some(self.carry),
            ttl: self.ttl,
            idle_ms: self.idle,
            peers: self.peer,
            order: self.order,
            tcp: self.tcp,
            space: self.space,
            lans: self.lan,
            aliases: self.alias,
            devices: self.device,
        };
        self.preset.iter().for_each(|preset| preset.add_to(&mut request));
        let info: TunnelInfo = client.post("/v1/tunnels", &request).await?;
        let mut out = global.out();
        if out.is_json() {
            out.json(&info)?;
        } else {
            let into =
                info.order.as_ref().map(|order| format!(", and orders into {}", order.space));
            let into = into.unwrap_or_default();
            let lans: Vec<_> =
                info.lans.iter().map(|lan| format!("{} ({})", lan.interface, lan.role)).collect();
            match lans.is_empty() {
                true => out.line(format_args!(
                    "tunnel {} captures by {}{into}",
                    info.name, info.capture
                ))?,
                false => {
                    out.line(format_args!("tunnel {} serves {}{into}", info.name, lans.join(", ")))?
                }
            }
        }
        for remark in widened {
            say(format_args!("synod: tunnel {}: {remark}", info.name));
        }
        remarks(&info);
        let mode = info.capture.parse().ok().filter(|_| !info.groups.is_empty());
        if let Some(caveat) = mode.and_then(caveat) {
            say(format_args!("synod: tunnel {}: {caveat}", info.name));
        }
        Ok(Verdict::Yes)
    }
}

/// What a capture keeps from applications, which no counter shows.
fn caveat(mode: Mode) -> Option<&'static str> {
    match mode {
        Mode::Mirror => None,
        Mode::Redirect => Some(
            "while it redirects, what is sent to other ports of its groups stays on this host; other hosts are heard \
             on lo, and programs that answer there, as Avahi does, need --lo",
        ),
        Mode::Join => Some(
            "senders that switch IP_MULTICAST_LOOP off are not carried: they need --capture mirror",
        ),
    }
}

async fn list(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let tunnels: Vec<TunnelInfo> = client.get("/v1/tunnels").await?;
    let mut out = global.out();
    if out.is_json() {
        tunnels.iter().try_for_each(|tunnel| out.json(tunnel))?;
        return Ok(Verdict::Yes);
    }
    let mut table = Table::new([
        "TUNNEL",
        "CAPTURE",
        "GROUPS",
        "PORTS",
        "PEERS",
        "OUT",
        "IN",
        "ORDERED",
        "DROPPED",
        "STAND-INS",
        "P50",
        "P99",
    ]);
    for tunnel in &tunnels {
        table.highlighted_row(tunnel.capture == "none", row(tunnel));
    }
    table.print(&mut out)?;
    print_lans(&tunnels, &mut out)?;
    // One that is not open has no peers, whoever has it, and its remark says why.
    let open = tunnels.iter().filter(|tunnel| tunnel.capture != "none");
    for tunnel in open.filter(|tunnel| tunnel.peers.is_empty()) {
        say(format_args!(
            "synod: tunnel {}: no peer has it at present: add it on others, and see with `synod peer connections` and \
             `synod doctor` whether they are connected",
            tunnel.name
        ));
    }
    tunnels.iter().for_each(remarks);
    Ok(Verdict::Yes)
}

/// Prints the LANs of the tunnels, and their aliases.
fn print_lans(tunnels: &[TunnelInfo], out: &mut Out) -> Result<(), Failure> {
    let mut lans = Table::new(["TUNNEL", "LAN", "ROLE", "REACHABLE HERE"]);
    let mut aliases = Table::new(["TUNNEL", "ALIAS", "FAR DEVICE", "BEHIND"]);
    for (name, lan) in tunnels.iter().flat_map(|it| it.lans.iter().map(|lan| (&it.name, lan))) {
        let devices: Vec<IpAddr> = lan.devices.iter().copied().map(IpAddr::V4).collect();
        let devices =
            if devices.is_empty() { "none".to_owned() } else { ranges(&devices).join(", ") };
        lans.row([name.clone(), lan.interface.clone(), lan.role.clone(), devices]);
        for TunnelAlias { alias, device, node } in &lan.aliases {
            let node = node.as_deref().unwrap_or("(away)").to_owned();
            aliases.row([name.clone(), alias.to_string(), device.to_string(), node]);
        }
    }
    for table in [lans, aliases].iter().filter(|table| !table.is_empty()) {
        out.line("")?;
        table.print(out)?;
    }
    Ok(())
}

fn row(tunnel: &TunnelInfo) -> [String; 12] {
    let peer = |peer: &TunnelPeer| match peer.open {
        true => peer.node.clone(),
        false if peer.refuses => format!("{} (refuses)", peer.node),
        false => format!("{} (away)", peer.node),
    };
    let way = if tunnel.by_gossip { " by gossip" } else { "" };
    let all = |texts: Vec<String>| match texts.is_empty() {
        true => "-".to_owned(),
        false => texts.join(", "),
    };
    let drops = tunnel.drops.iter().map(|(reason, n)| format!("{n} {}", reason.replace('_', " ")));
    let traffic = |of: TunnelTraffic| format!("{} ({})", of.datagrams, bytes(of.bytes));
    let ordered = tunnel.order.as_ref().map_or_else(
        || "-".to_owned(),
        |order| {
            let TunnelOrder { space, datagrams, waiting, .. } = order;
            let waiting = if *waiting > 0 { format!(", {waiting} wait") } else { String::new() };
            format!("{space}: {datagrams} ({}){waiting}", bytes(order.bytes))
        },
    );
    let time = |us: Option<u64>| us.map_or_else(|| "-".to_owned(), |us| format!("{us} us"));
    [
        tunnel.name.clone(),
        tunnel.capture.clone(),
        all(ranges(&tunnel.groups)
            .into_iter()
            .chain(tunnel.broadcast.then(|| "broadcast".to_owned()))
            .collect()),
        match tunnel.tcp.is_empty() {
            true => tunnel.ports.join(", "),
            false => format!("{}; TCP {}", tunnel.ports.join(", "), tunnel.tcp.join(", ")),
        },
        format!("{}{way}", all(tunnel.peers.iter().map(peer).collect())),
        traffic(tunnel.captured),
        traffic(tunnel.received),
        ordered,
        all(drops.collect()),
        tunnel.stand_ins.to_string(),
        time(tunnel.p50_us),
        time(tunnel.p99_us),
    ]
}

/// Formats groups, consecutive ones as a range.
fn ranges(groups: &[IpAddr]) -> Vec<String> {
    let follow = |a: &IpAddr, b: &IpAddr| match (a, b) {
        (IpAddr::V4(a), IpAddr::V4(b)) => u32::from(*a).checked_add(1) == Some(u32::from(*b)),
        (IpAddr::V6(a), IpAddr::V6(b)) => u128::from(*a).checked_add(1) == Some(u128::from(*b)),
        _ => false,
    };
    let range = |range: &[IpAddr]| match range {
        [first, _, .., last] => format!("{first}-{last}"),
        few => few.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
    };
    groups.chunk_by(follow).map(range).collect()
}

fn remarks(tunnel: &TunnelInfo) {
    for remark in &tunnel.remarks {
        say(format_args!("synod: tunnel {}: {remark}", tunnel.name));
    }
}

async fn rm(client: &Client, name: &str, global: &Global) -> Result<Verdict, Failure> {
    let path = format!("/v1/tunnels/{}/remove", encode(name));
    let removed = client.post::<Value>(&path, &json!({})).await.map_err(CallError::or_no)?;
    let remarks = removed["remarks"].as_array().into_iter().flatten().filter_map(Value::as_str);
    remarks.for_each(|remark| say(format_args!("synod: tunnel {name}: {remark}")));
    let mut out = global.out();
    if out.is_json() {
        out.json(&json!({ "removed": name }))?;
    }
    Ok(Verdict::Yes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_that_begins_before_its_address_is_spelled_out() {
        let remark = |text| range(text).unwrap().remark();
        assert_eq!(
            remark("239.3.3.3/24").unwrap(),
            "239.3.3.3/24 stands for all of 239.3.3.0-239.3.3.255; for that group alone, write 239.3.3.3"
        );
        assert!(remark("ff05::5/120").unwrap().contains("ff05::-ff05::ff"));
        for plain in ["239.3.3.3", "239.3.3.3/32", "239.3.3.0/24", "ff05:0::/120"] {
            assert_eq!(remark(plain), None, "{plain}");
        }
    }
}
