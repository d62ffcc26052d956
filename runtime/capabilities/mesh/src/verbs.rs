//! The verbs `synod net add`, `list`, `show`, `ping`, `set`, `key`, `export` and `rm`.

use super::types::{
    GuestRequest, GuestSettings, KeyInfo, KeyRequest, NetworkChange, NetworkInfo, NetworkPeer,
    NetworkRequest, Ports, ReachRequest, Reached,
};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use std::time::Duration;
use synod_api::Code;
use synod_cli::CallError;
use synod_cli::client::{Client, block_on, encode};
use synod_cli::table::{Table, bytes, seconds};
use synod_cli::{Failure, Global, Out, Verb, Verdict, say, units};
use tokio::time::sleep;

const PING_INTERVAL: Duration = Duration::from_secs(1);

pub(super) const NET: Verb = Verb {
    path: &["net"],
    command: || Net::augment_subcommands(Verb::with_subcommands("net")),
    run: |given, global| block_on(Verb::parse::<Net>(given)?.run(global)),
    examples: &[
        (
            "net add",
            &[
                "synod net add office --space home",
                "synod net add office --space home --ip 10.10.10.1/24",
                "synod net add office --route 192.168.5.0/24 --accept",
                "synod net add office --dev vpn0 --port 51820-51829",
            ],
        ),
        ("net list", &["synod net list"]),
        ("net show", &["synod net show office", "synod net show office --check 10.10.10.2"]),
        ("net ping", &["synod net ping alpha", "synod net ping 10.10.10.2 --count 100"]),
        ("net export", &["synod net export office phone | qrencode -t ansiutf8"]),
        ("net key", &["synod net key office", "synod net key office --valid 1d"]),
        (
            "net set",
            &[
                "synod net set office --ip 10.10.10.7",
                "synod net set office --route none --accept no",
            ],
        ),
        ("net rm", &["synod net rm office"]),
    ],
};

/// Run a private network (VPN) between the members of a space
#[derive(Debug, Subcommand)]
enum Net {
    /// Join a private network, or create it
    ///
    /// This host gets a network device and an address at which the other members reach it. Any program can use the
    /// network. Packets are encrypted and travel directly from host to host. The network persists until you run
    /// `synod net rm`.
    Add(Add),
    /// List this node's private networks
    List,
    /// Show a network's members and guests, with addresses, paths, latency, traffic and dropped packets
    Show(Show),
    /// Measure the round-trip time to a member
    Ping(Ping),
    /// Change this host's address, device, port, routes or paths in a network
    Set(Set),
    /// Show or rotate the key that all members share
    ///
    /// The key also rotates automatically. The next key is created halfway through the current key's lifetime, and is
    /// used once all members that are online have it.
    Key(KeyArgs),
    /// Print a WireGuard configuration for a phone or another guest device
    ///
    /// The device needs only a standard WireGuard client, and joins the network through this node. Its private key is
    /// printed once and is not stored.
    Export(Export),
    /// Leave a network, and remove its network device
    Rm(Name),
}

#[derive(Debug, Args)]
struct Add {
    /// Name of the network; use the same name on all members
    name: String,
    /// Space whose members may join [default: see `synod space default`]
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
    /// This host's address; the first member may also set the range, as in 10.10.10.1/24 [default: the lowest free
    /// address]
    #[arg(long, value_name = "A")]
    ip: Option<String>,
    /// Give other members access to a subnet behind this host, such as 192.168.5.0/24; may be repeated
    #[arg(long, value_name = "RANGE")]
    route: Vec<String>,
    /// Use the routes that other members offer with --route
    #[arg(long)]
    accept: bool,
    /// Name of the network device [default: syn- plus the network's name]
    #[arg(long, value_name = "NAME")]
    dev: Option<String>,
    /// UDP port, or a range from which to pick a free port [default: the port of the node's other networks, or any]
    #[arg(long, value_name = "P[-Q]")]
    port: Option<String>,
    /// Never use direct paths: send all packets through the connections between the nodes
    #[arg(long)]
    relay_only: bool,
}

#[derive(Debug, Args)]
struct Show {
    /// Name of the network
    name: String,
    /// Only check whether this member (an address or node name) responds; the exit status is the result
    #[arg(long, value_name = "IP")]
    check: Option<String>,
}

#[derive(Debug, Args)]
struct Ping {
    /// Node name, or the member's address in a network
    to: String,
    /// Number of pings to send, one per second
    #[arg(long, value_name = "N", default_value_t = 4)]
    count: u64,
}

#[derive(Debug, Args)]
struct Set {
    /// Name of the network
    name: String,
    /// New address of this host
    #[arg(long, value_name = "A")]
    ip: Option<String>,
    /// Replace the subnets behind this host that other members may reach, or `none`; may be repeated
    #[arg(long, value_name = "RANGE")]
    route: Vec<String>,
    /// Whether to use the routes that other members offer
    #[arg(long, value_name = "YES", value_parser = ["yes", "no"])]
    accept: Option<String>,
    /// New name of the network device
    #[arg(long, value_name = "NAME")]
    dev: Option<String>,
    /// New UDP port, or a range from which to pick a free port
    #[arg(long, value_name = "P[-Q]")]
    port: Option<String>,
    /// Whether to avoid direct paths and send all packets through the connections between the nodes
    #[arg(long, value_name = "YES", value_parser = ["yes", "no"])]
    relay_only: Option<String>,
}

#[derive(Debug, Args)]
struct KeyArgs {
    /// Name of the network
    name: String,
    /// Lifetime of each key from now on, such as 7d
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds_with_unit)]
    valid: Option<u64>,
    /// Rotate the key now
    #[arg(long)]
    now: bool,
}

#[derive(Debug, Args)]
struct Export {
    /// Name of the network
    name: String,
    /// Name of the guest device, such as phone
    guest: String,
    /// Address or host name at which the device reaches this host [default: the node's first listen address]
    ///
    /// Add a port if a router forwards a different one.
    #[arg(long, value_name = "HOST")]
    at: Option<String>,
    /// Remove the guest device from the network
    #[arg(long)]
    remove: bool,
}

#[derive(Debug, Args)]
struct Name {
    /// Name of the network
    name: String,
}

impl Net {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (client, mut out) = (global.client()?, global.out());
        match self {
            Self::Add(Add { name, space, ip, route: routes, accept, dev, port, relay_only }) => {
                let port = port.map(Ports::Range);
                let request =
                    NetworkRequest { name, space, ip, routes, accept, dev, port, relay_only };
                added(&client.post("/v1/networks", &request).await?, &mut out)
            }
            Self::List => list(&client.get::<Vec<NetworkInfo>>("/v1/networks").await?, &mut out),
            Self::Show(Show { name, check: Some(to) }) => {
                let request = ReachRequest { to, network: Some(name) };
                Ok(check(&client, request, &mut out).await?.unwrap_or(Verdict::No))
            }
            Self::Show(Show { name, check: None }) => show(&client, &name, &mut out).await,
            Self::Ping(Ping { to, count }) => ping(&client, &to, count, &mut out).await,
            Self::Set(Set { name, ip, route, accept, dev, port, relay_only }) => {
                let path = format!("/v1/networks/{}/set", encode(&name));
                let routes = match route.as_slice() {
                    [] => None,
                    [none] if none == "none" => Some(Vec::new()),
                    _ => Some(route),
                };
                let [accept, relay_only] =
                    [accept, relay_only].map(|it| it.map(|yes| yes == "yes"));
                let port = port.map(Ports::Range);
                let change = NetworkChange { ip, routes, accept, dev, port, relay_only };
                if change == NetworkChange::default() {
                    let flags = "--ip, --route, --accept, --dev, --port or --relay-only";
                    return Err(Failure::error(format!("say what to change: {flags}")));
                }
                added(&client.post(&path, &change).await.map_err(CallError::or_no)?, &mut out)
            }
            Self::Key(KeyArgs { name, valid, now }) => {
                let path = format!("/v1/networks/{}/key", encode(&name));
                let request = KeyRequest { now, valid_ms: valid };
                let key = client.post(&path, &request).await.map_err(CallError::or_no)?;
                tell_key(&key, &request, &mut out)
            }
            Self::Export(Export { name, guest, at, remove }) => {
                let path = format!("/v1/networks/{}/export", encode(&name));
                let request = GuestRequest { guest, at, remove };
                match client.post::<GuestSettings>(&path, &request).await {
                    Ok(settings) if out.is_json() => out.json(&settings)?,
                    Ok(settings) => out.text(&settings.settings)?,
                    Err(error) => return Err(error.or_no()),
                }
                Ok(Verdict::Yes)
            }
            Self::Rm(Name { name }) => rm(&client, &name, &mut out).await,
        }
    }
}

fn added(network: &NetworkInfo, out: &mut Out) -> Result<Verdict, Failure> {
    if out.is_json() {
        out.json(network)?;
    } else {
        let NetworkInfo { name, address, device, .. } = network;
        out.line(format_args!("this host is {address} in {name}, by the device {device}"))?;
        if !network.routes.is_empty() {
            out.line(format_args!("it shares {}", network.routes.join(", ")))?;
        }
    }
    remarks(network);
    Ok(Verdict::Yes)
}

fn tell_key(key: &KeyInfo, request: &KeyRequest, out: &mut Out) -> Result<Verdict, Failure> {
    if out.is_json() {
        out.json(key)?;
        return Ok(Verdict::Yes);
    }
    let KeyInfo { number, since, until, .. } = key;
    out.line(format_args!("key {number} is used since {since}, until {until} at most"))?;
    if *request != KeyRequest::default() {
        say(format_args!(
            "synod: the next key takes over when all members that are online have it"
        ));
    }
    Ok(Verdict::Yes)
}

fn list(networks: &[NetworkInfo], out: &mut Out) -> Result<Verdict, Failure> {
    if out.is_json() {
        networks.iter().try_for_each(|network| out.json(network))?;
        return Ok(Verdict::Yes);
    }
    let mut table = Table::new(["NETWORK", "SPACE", "ADDRESS", "DEVICE", "MEMBERS"]);
    for network in networks {
        let reached = network.peers.iter().filter(|peer| peer.is_reached()).count();
        table.highlighted_row(
            !network.open,
            [
                network.name.clone(),
                network.space.clone(),
                network.address.clone(),
                network.device.clone(),
                format!("{reached} of {} reached", network.peers.len()),
            ],
        );
    }
    table.print(out)?;
    networks.iter().for_each(remarks);
    Ok(Verdict::Yes)
}

async fn show(client: &Client, name: &str, out: &mut Out) -> Result<Verdict, Failure> {
    let networks: Vec<NetworkInfo> = client.get("/v1/networks").await?;
    let Some(network) = networks.iter().find(|network| network.name == name) else {
        say(format_args!("synod: this node takes part in no network {name}: see synod net list"));
        return Ok(Verdict::No);
    };
    if out.is_json() {
        out.json(network)?;
        return Ok(Verdict::Yes);
    }
    let mut table = Table::new([
        "NODE",
        "ADDRESS",
        "BEHIND IT",
        "IPV6",
        "PATH",
        "LATENCY",
        "SESSION",
        "SENT",
        "RECEIVED",
    ]);
    table.row([
        "(this one)".to_owned(),
        network.address.clone(),
        ranges(&network.routes),
        if network.ipv6.is_empty() { "-".to_owned() } else { network.ipv6.clone() },
        if network.relay_only { "relay only".to_owned() } else { format!("port {}", network.port) },
        "-".to_owned(),
        "-".to_owned(),
        "-".to_owned(),
        "-".to_owned(),
    ]);
    for peer in &network.peers {
        table.highlighted_row(!peer.is_reached(), row(peer, network.relay_only));
    }
    table.print(out)?;
    print_guests(network, out)?;
    print_drops(network, out)?;
    remarks(network);
    Ok(Verdict::Yes)
}

fn print_drops(network: &NetworkInfo, out: &mut Out) -> Result<(), Failure> {
    if network.drops.is_empty() {
        return Ok(());
    }
    let drops = network.drops.iter().map(|(reason, n)| format!("{n} {reason}"));
    out.line("")?;
    out.line(format_args!("packets dropped here: {}", drops.collect::<Vec<_>>().join(", ")))
}

/// Only the node by which a guest takes part knows more of it than its address.
fn print_guests(network: &NetworkInfo, out: &mut Out) -> Result<(), Failure> {
    if network.guests.is_empty() && network.peers.iter().all(|peer| peer.guests.is_empty()) {
        return Ok(());
    }
    let mut table = Table::new(["GUEST", "ADDRESS", "BY", "SESSION", "PUBLIC KEY"]);
    for guest in &network.guests {
        let session = guest.session_seconds.map_or_else(|| "none".to_owned(), seconds);
        let cells = [&*guest.name, &*guest.address, "(this one)", &*session, &*guest.key];
        table.row(cells.map(str::to_owned));
    }
    for peer in &network.peers {
        for address in &peer.guests {
            table.row(["-", address.as_str(), &*peer.node, "-", "-"].map(str::to_owned));
        }
    }
    out.line("")?;
    table.print(out)
}

fn ranges(routes: &[String]) -> String {
    if routes.is_empty() { "-".to_owned() } else { routes.join(" ") }
}

fn row(peer: &NetworkPeer, relay_only: bool) -> [String; 9] {
    let or_none = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    [
        peer.node.clone(),
        peer.address.clone(),
        ranges(&peer.routes),
        peer.ipv6.clone(),
        path_of(peer, relay_only),
        or_none(peer.latency_us.map(milliseconds)),
        or_none(peer.session_seconds.map(seconds)),
        bytes(peer.sent),
        bytes(peer.received),
    ]
}

fn path_of(peer: &NetworkPeer, relay_only: bool) -> String {
    let NetworkPeer { path, relay, path_seconds, silent, .. } = peer;
    let since = path_seconds.map_or_else(String::new, |s| format!(" for {}", seconds(s)));
    let since = if peer.narrow { format!("{since}, narrow") } else { since };
    let silent = match silent.as_slice() {
        _ if peer.other_key => "it has a key that this node lacks".to_owned(),
        [] if relay_only || peer.relay_only => "its node is not connected".to_owned(),
        [] => "no address of its host is known".to_owned(),
        silent => format!("no answer at {}", silent.join(", ")),
    };
    match (path, relay) {
        // The connection between the nodes may go through a relay.
        (Some(path), _) if path == "stream" => format!("{path}{since}"),
        (Some(path), _) => format!("direct, {path}{since}"),
        (None, Some(relay)) => format!("by {relay}{since}: {silent}"),
        (None, None) => format!("none: {silent}"),
    }
}

fn milliseconds(us: u64) -> String {
    format!("{}.{:02} ms", us / 1000, us % 1000 / 10)
}

/// Says whether a member answers. `None` if there is no such member.
async fn check(
    client: &Client,
    request: ReachRequest,
    out: &mut Out,
) -> Result<Option<Verdict>, Failure> {
    match client.post::<Reached>("/v1/networks/reach", &request).await {
        Ok(reached) => {
            told(&reached, out)?;
            Ok(Some(Verdict::Yes))
        }
        Err(CallError::ErrorReply(error)) if error.code == Code::Unreachable => {
            say(format_args!("synod: {}", error.message));
            Ok(Some(Verdict::No))
        }
        Err(CallError::ErrorReply(error)) if error.code == Code::NotFound => {
            say(format_args!("synod: {}", error.message));
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

async fn ping(client: &Client, to: &str, count: u64, out: &mut Out) -> Result<Verdict, Failure> {
    let mut verdict = Verdict::No;
    for n in 0..count {
        if n > 0 {
            sleep(PING_INTERVAL).await;
        }
        let request = ReachRequest { to: to.to_owned(), network: None };
        match check(client, request, out).await? {
            Some(Verdict::Yes) => verdict = Verdict::Yes,
            Some(_) => {}
            None => break,
        }
    }
    Ok(verdict)
}

fn told(reached: &Reached, out: &mut Out) -> Result<(), Failure> {
    if out.is_json() {
        return out.json(reached);
    }
    let Reached { node, address, path, relay, latency_us } = reached;
    let way = match (path, relay) {
        (Some(path), _) => format!("at {path}"),
        (None, Some(relay)) => format!("by {relay}"),
        (None, None) => return out.line(format_args!("{node} ({address}) is this host")),
    };
    out.line(format_args!("{node} ({address}) {way}: {}", milliseconds(*latency_us)))
}

async fn rm(client: &Client, name: &str, out: &mut Out) -> Result<Verdict, Failure> {
    let path = format!("/v1/networks/{}/remove", encode(name));
    let removed = client.post::<Value>(&path, &json!({})).await.map_err(CallError::or_no)?;
    let remarks = removed["remarks"].as_array().into_iter().flatten().filter_map(Value::as_str);
    remarks.for_each(|remark| say(format_args!("synod: network {name}: {remark}")));
    if out.is_json() {
        out.json(&json!({ "removed": name }))?;
    }
    Ok(Verdict::Yes)
}

fn remarks(network: &NetworkInfo) {
    for remark in &network.remarks {
        say(format_args!("synod: network {}: {remark}", network.name));
    }
}
