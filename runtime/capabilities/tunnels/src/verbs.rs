//! The verbs `synod tunnel add`, `change`, `list` and `rm`, and the list of all.

use super::device_types::DeviceRule;
use super::devices::verbs::DeviceVerb;
use super::key_verb::{self, KeyArgs};
use super::presets::Preset;
use super::scan_verb::ScanArgs;
use super::types::{
    How, TunnelAlias, TunnelChange, TunnelInfo, TunnelOrder, TunnelPeer, TunnelRequest,
    TunnelTraffic,
};
use clap::builder::Resettable;
use clap::{Arg, Args, Subcommand};
use serde_json::{Value, json};
use std::net::IpAddr;
use synod_cli::client::{Client, block_on, encode};
use synod_cli::table::{Table, bytes};
use synod_cli::{CallError, Failure, Global, Out, Verb, Verdict, say, units};
use synod_udp_shim::network::Mode;
use synod_udp_shim::tunnel::{GroupsError, groups_of};

pub(super) const TUNNEL: Verb = Verb {
    path: &["tunnel"],
    command: || Tunnel::augment_subcommands(Verb::with_subcommands("tunnel")),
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
        (
            "tunnel change",
            &[
                "synod tunnel change home --port 9302",
                "synod tunnel change home --order home --site north",
                "synod tunnel change home --remove --preset wol",
            ],
        ),
        ("tunnel key", &["synod tunnel key paxos"]),
        ("tunnel scan", &["synod tunnel scan --lan eth0 --time 1m"]),
        ("tunnel list", &["synod tunnel list"]),
        ("tunnel devices", &["synod tunnel devices home"]),
        (
            "tunnel allow",
            &[
                "synod tunnel allow home printer.local --port 631/tcp",
                "synod tunnel allow home all --port 80,443",
            ],
        ),
        ("tunnel exclude", &["synod tunnel exclude home 192.168.1.31"]),
        ("tunnel forget", &["synod tunnel forget home 192.168.1.226"]),
        ("tunnel rm", &["synod tunnel rm paxos"]),
    ],
};

/// Carry UDP multicast and broadcast between networks
#[derive(Debug, Subcommand)]
enum Tunnel {
    /// Add a tunnel to other nodes that have a tunnel of the same name
    ///
    /// A tunnel is closed to strangers. With --order it is for the members of that space. Otherwise, unless you give an
    /// option under Access, it gets a new key, and the command for the other hosts is printed.
    ///
    /// Applications need no changes. A datagram sent to one of the groups on this host is received on the other nodes'
    /// hosts, as if all were on one network segment. With --lan, the same holds for every device on a LAN of this host.
    ///
    /// If the hosts cannot reach each other directly, each remote sender is represented by a stand-in: a local socket
    /// that forwards unicast replies. The tunnel persists until you run `synod tunnel rm`.
    Add(Box<Add>),
    /// Change the options of a tunnel on this node
    ///
    /// Groups, ports, peers and devices are added, and the other options that you give are set. Those that you leave
    /// out stay as they are, and so do the rules for devices and the aliases. The tunnel reopens, and captures nothing
    /// for a moment.
    ///
    /// --key, --open, and --space or --peer replace each other, and --order replaces a key by its space. With --remove,
    /// --key and --open close the tunnel as if it were new.
    Change(Box<Change>),
    /// Print the command, with the key, that adds a tunnel on another host
    Key(KeyArgs),
    /// Discover the groups, ports and senders on a LAN, and print the command that tunnels them
    Scan(ScanArgs),
    /// List the tunnels, with their peers, traffic, and dropped datagrams by cause
    List,
    #[command(flatten)]
    Device(DeviceVerb),
    /// Remove a tunnel, and undo its changes to this host
    Rm(Rm),
}

#[derive(Debug, Args)]
pub(crate) struct Add {
    /// Name of the tunnel; use the same name on all nodes
    name: String,
    /// Multicast group to carry, or a range such as 230.5.5.0/24; may be repeated
    #[arg(
        long,
        required_unless_present_any = ["broadcast", "preset"],
        value_name = "G",
        value_delimiter = ',',
        value_parser = range
    )]
    group: Vec<Range>,
    /// Port to carry for each group, a range such as 5004-5007, or `any`; may be repeated
    #[arg(long, required_unless_present = "preset", value_name = "P[-Q]", value_delimiter = ',')]
    port: Vec<String>,
    /// Carry the groups and ports of mdns, ssdp, wsd (WS-Discovery), wol (Wake-on-LAN) or swi (SWI-Prolog); may be
    /// repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = Preset::named)]
    preset: Vec<&'static Preset>,
    /// Serve all devices on this interface's LAN; needs --space or --peer; may be repeated
    ///
    /// The devices need no changes.
    #[arg(long, value_name = "INTERFACE", value_delimiter = ',')]
    #[arg(help_heading = "LAN")]
    lan: Vec<String>,
    /// Unused LAN addresses at which remote devices appear, such as 192.168.1.200-192.168.1.239
    ///
    /// Give one range for each --lan. Sites that have routes to each other need no aliases.
    #[arg(long, value_name = "RANGE", value_delimiter = ',')]
    #[arg(help_heading = "LAN", hide_short_help = true)]
    alias: Vec<String>,
    /// Let other sites reach all ports of this LAN device, or range, even before it has sent anything; may be repeated
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    #[arg(help_heading = "LAN", hide_short_help = true)]
    device: Vec<String>,
    /// Keep this LAN device out of the tunnel: a MAC address, an address, a range, or `all`; may be repeated
    #[arg(long, value_name = "DEVICE", value_delimiter = ',')]
    #[arg(help_heading = "LAN", hide_short_help = true)]
    exclude: Vec<String>,
    /// Let other sites reach only this port of LAN devices, such as 631 or 80/tcp; may be repeated [default: those
    /// that each announces]
    ///
    /// `synod tunnel allow` and `synod tunnel exclude` change the rules later, also for single devices.
    #[arg(long, value_name = "PORT", value_delimiter = ',')]
    #[arg(help_heading = "LAN", hide_short_help = true)]
    allow_port: Vec<String>,
    /// Limit the tunnel to the nodes that have this key, as the first host has printed it [default: a new key]
    #[arg(long, env = "SYNOD_TUNNEL_KEY", hide_env = true, value_name = "KEY")]
    #[arg(help_heading = "Access")]
    key: Option<String>,
    /// Let every node that can connect hear and send the tunnel's datagrams
    #[arg(long)]
    #[arg(help_heading = "Access", hide_short_help = true)]
    open: bool,
    /// Limit the tunnel to the members of this space [default: the space of --order]
    #[arg(long, value_name = "SPACE")]
    #[arg(help_heading = "Access")]
    space: Option<String>,
    /// Also carry UDP broadcasts to the tunnel's ports
    #[arg(long)]
    broadcast: bool,
    /// Also carry datagrams sent on the loopback interface (lo), which otherwise stay on this host
    #[arg(long)]
    #[arg(hide_short_help = true)]
    lo: bool,
    /// How to capture datagrams: mirror, redirect, join or lo [default: the first that works]
    ///
    /// mirror and redirect need CAP_NET_ADMIN and CAP_NET_RAW.
    #[arg(long, value_name = "HOW", default_value = "auto",
          hide_default_value = true, value_parser = capture)]
    #[arg(help_heading = "Capture and delivery", hide_short_help = true)]
    capture: String,
    /// How to send datagrams: streams (one to each peer) or gossip (peers forward them; needs --open) [default: UDP
    /// where it gets through, else streams; with --open, gossip if there are more than 16 peers]
    #[arg(long, value_name = "HOW", default_value = "auto",
          hide_default_value = true, value_parser = ["auto", "streams", "gossip"])]
    #[arg(help_heading = "Capture and delivery", hide_short_help = true)]
    carry: String,
    /// Time-to-live of the datagrams delivered on this host; 0 keeps the sender's value
    #[arg(long, value_name = "N", default_value_t = 0)]
    #[arg(help_heading = "Capture and delivery", hide_short_help = true)]
    ttl: u8,
    /// Close a sender's stand-ins after it has been silent for this long [default: 1h]
    ///
    /// With --lan, a device stays reachable for this long after its last traffic; by default, while it answers ARP.
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds)]
    #[arg(help_heading = "Capture and delivery", hide_short_help = true)]
    idle: Option<u64>,
    /// Limit the tunnel to the peer with this id; may be repeated
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    #[arg(help_heading = "Access")]
    peer: Vec<String>,
    /// Also carry TCP connections to stand-ins on this port, a range such as 9000-9010, or `any`; may be repeated
    ///
    /// Every peer of the tunnel can then reach this host's programs on these ports.
    #[arg(long, value_name = "P[-Q]", value_delimiter = ',')]
    #[arg(hide_short_help = true)]
    tcp: Vec<String>,
    /// Also append each datagram that this host sends to this space, as an event
    ///
    /// Each datagram is appended at most once, and all agents of the space see the same order.
    #[arg(long, value_name = "SPACE")]
    #[arg(hide_short_help = true)]
    order: Option<String>,
    /// Name of this site, which handlers of its datagrams are told [default: the node's name]
    ///
    /// Give all boxes of one LAN the same name.
    #[arg(long, value_name = "NAME")]
    #[arg(hide_short_help = true)]
    site: Option<String>,
}

#[derive(Debug, Args)]
#[command(mut_args = |flag: Arg| flag.required_unless_present(Resettable::Reset))]
struct Change {
    #[command(flatten)]
    options: Add,
    /// Take the given options away
    #[arg(long)]
    remove: bool,
    /// Switch on a tunnel that a restore has switched off
    #[arg(long)]
    on: bool,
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
    /// Name of the tunnel
    name: String,
}

impl Tunnel {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::Add(add) => add.run(&client, global, None, false).await,
            Self::Change(change) => {
                let how = if change.remove { How::Remove } else { How::Add };
                change.options.run(&client, global, Some(how), change.on).await
            }
            Self::Key(key) => key.run(&client, global).await,
            Self::Scan(scan) => scan.run(&client, global).await,
            Self::List => list(&client, global).await,
            Self::Device(verb) => verb.run(&client, global).await,
            Self::Rm(Rm { name }) => rm(&client, &name, global).await,
        }
    }
}

impl Add {
    pub(super) fn request(self) -> TunnelRequest {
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
            key: self.key,
            open: self.open,
            peers: self.peer,
            order: self.order,
            site: self.site,
            tcp: self.tcp,
            space: self.space,
            lans: self.lan,
            aliases: self.alias,
            devices: self.device,
            rules: rules(self.exclude, self.allow_port),
        };
        self.preset.iter().for_each(|preset| preset.add_to(&mut request));
        request
    }

    /// Adds the tunnel, or changes it in some way.
    async fn run(
        self,
        client: &Client,
        global: &Global,
        how: Option<How>,
        on: bool,
    ) -> Result<Verdict, Failure> {
        let widened: Vec<String> = self.group.iter().filter_map(Range::remark).collect();
        let options = self.request();
        let may_get_key = match how {
            None => options.key.is_none(),
            Some(how) => how == How::Remove && options.names_access(),
        };
        let info: TunnelInfo = match how {
            None => client.post("/v1/tunnels", &options).await?,
            Some(_)
                if !on
                    && options
                        == TunnelRequest { name: options.name.clone(), ..Default::default() } =>
            {
                return Err(Failure::error(
                    "give the options to change; to return one to its default, give its present value with --remove",
                ));
            }
            Some(how) => {
                client.post("/v1/tunnels/change", &TunnelChange { options, how, on }).await?
            }
        };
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
                true if info.capture == "none" => {}
                true => out.line(format_args!(
                    "tunnel {} captures by {}{into}",
                    info.name, info.capture
                ))?,
                false => {
                    out.line(format_args!("tunnel {} serves {}{into}", info.name, lans.join(", ")))?
                }
            }
            // After a change, the other hosts have the tunnel already.
            let command = match how {
                None => key_verb::command(&info),
                Some(_) => info
                    .key
                    .as_ref()
                    .map(|key| format!("synod tunnel change {} --key {key}", info.name)),
            };
            if let Some(command) = command.filter(|_| may_get_key) {
                out.line(format_args!("run this on each other host, and keep its key secret:"))?;
                out.line(format_args!("  {command}"))?;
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

/// The rules that `--exclude` and `--allow-port` stand for.
fn rules(excluded: Vec<String>, ports: Vec<String>) -> Vec<DeviceRule> {
    let excluded =
        excluded.into_iter().map(|device| DeviceRule { device, exclude: true, ports: Vec::new() });
    let limit = DeviceRule { device: "all".to_owned(), exclude: false, ports };
    excluded.chain(Some(limit).filter(|limit| !limit.ports.is_empty())).collect()
}

/// What a capture keeps from applications, which no counter shows.
fn caveat(mode: Mode) -> Option<&'static str> {
    match mode {
        Mode::Lo | Mode::Mirror => None,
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
            "synod: tunnel {}: no peer has it at present: add it on other nodes, with its key if it has one, and see with \
             `synod peer connections` and `synod doctor` whether they are connected",
            tunnel.name
        ));
    }
    tunnels.iter().for_each(remarks);
    Ok(Verdict::Yes)
}

/// Prints the LANs of the tunnels, and their aliases.
fn print_lans(tunnels: &[TunnelInfo], out: &mut Out) -> Result<(), Failure> {
    let mut lans = Table::new(["TUNNEL", "LAN", "ROLE", "REACHABLE HERE"]);
    let mut aliases = Table::new(["TUNNEL", "ALIAS", "FAR DEVICE", "BEHIND", "NAME"]);
    for (name, lan) in tunnels.iter().flat_map(|it| it.lans.iter().map(|lan| (&it.name, lan))) {
        let devices: Vec<IpAddr> = lan.devices.iter().copied().map(IpAddr::V4).collect();
        let devices =
            if devices.is_empty() { "none".to_owned() } else { ranges(&devices).join(", ") };
        lans.row([name.clone(), lan.interface.clone(), lan.role.clone(), devices]);
        for TunnelAlias { alias, device, node, name: called } in &lan.aliases {
            let node = node.as_deref().unwrap_or("(away)").to_owned();
            let device = if device.is_unspecified() { "-".to_owned() } else { device.to_string() };
            let called = called.as_deref().unwrap_or("-").to_owned();
            aliases.row([name.clone(), alias.to_string(), device, node, called]);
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
        true if peer.by_udp && !tunnel.by_gossip => format!("{} (udp)", peer.node),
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

pub(super) fn remarks(tunnel: &TunnelInfo) {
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
