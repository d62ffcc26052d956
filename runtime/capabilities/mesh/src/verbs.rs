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
    command: || {
        let about = "A private network between the members of a space";
        Net::augment_subcommands(Verb::with_subcommands("net").about(about))
    },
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
    summary: "net ...            add, show, ping, rm: a private network of a space",
};

/// A private network between the members of a space
#[derive(Debug, Subcommand)]
enum Net {
    /// Take part in a network, or begin one
    ///
    /// This host gets a network device with an address by which the other members reach it, and all programs can use it.
    /// Packets are encrypted, and go straight from host to host. The network remains until it is removed.
    Add(Add),
    /// List the networks of this node
    List,
    /// Show a network's members, with their addresses, paths, latency and traffic, its guests, and what was dropped
    Show(Show),
    /// Measure how long a packet to a member takes, there and back
    Ping(Ping),
    /// Change this host's address, device or port, its ranges, or which paths it uses
    Set(Set),
    /// Show the key that all members share, or have another one made
    ///
    /// It changes by itself: at half of its time the next one is made, and used when all members that are there have it.
    Key(KeyArgs),
    /// Print a configuration for a phone, or any device with a stock client of WireGuard
    ///
    /// The device takes part by this node. Its secret key is printed once, and stored nowhere.
    Export(Export),
    /// Leave a network, and remove its device
    Rm(Name),
}

#[derive(Debug, Args)]
struct Add {
    /// The network's name, which is the same on all members
    name: String,
    /// The space whose members take part [default: see synod space default]
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
    /// This host's address; the first member may say the range, too: 10.10.10.1/24 [default: the lowest free one]
    #[arg(long, env = "SYNOD_IP", value_name = "A", hide_env = true)]
    ip: Option<String>,
    /// Let the others reach a range behind this host, such as 192.168.5.0/24; may be repeated
    #[arg(long, env = "SYNOD_ROUTE", value_name = "RANGE", hide_env = true)]
    route: Vec<String>,
    /// Use the ranges behind the others
    #[arg(long, env = "SYNOD_ACCEPT_ROUTES", hide_env = true, value_parser = units::switch())]
    accept: bool,
    /// The name of the network device [default: syn- and the network's name]
    #[arg(long, env = "SYNOD_DEV", value_name = "NAME", hide_env = true)]
    dev: Option<String>,
    /// The port of UDP, or a range of which a free one is taken [default: that of the node's other networks, or any]
    #[arg(long, env = "SYNOD_NET_PORT", value_name = "P[-Q]", hide_env = true)]
    port: Option<String>,
    /// Try and accept no direct path: packets travel in the connections between the nodes
    #[arg(long, env = "SYNOD_RELAY_ONLY", hide_env = true, value_parser = units::switch())]
    relay_only: bool,
}

#[derive(Debug, Args)]
struct Show {
    /// The network's name
    name: String,
    /// Only say whether this member answers, by the exit status: an address, or a node's name
    #[arg(long, env = "SYNOD_CHECK", value_name = "IP", hide_env = true)]
    check: Option<String>,
}

#[derive(Debug, Args)]
struct Ping {
    /// A node's name, or its address in a network
    to: String,
    /// How often, once a second
    #[arg(long, env = "SYNOD_COUNT", value_name = "N", hide_env = true, default_value_t = 4)]
    count: u64,
}

#[derive(Debug, Args)]
struct Set {
    /// The network's name
    name: String,
    /// The new address
    #[arg(long, env = "SYNOD_IP", value_name = "A", hide_env = true)]
    ip: Option<String>,
    /// The ranges behind this host that the others may reach from now on, or none; may be repeated
    #[arg(long, env = "SYNOD_ROUTE", value_name = "RANGE", hide_env = true)]
    route: Vec<String>,
    /// Whether to use the ranges behind the others: yes or no
    #[arg(long, env = "SYNOD_ACCEPT_ROUTES", value_name = "YES", hide_env = true, value_parser = ["yes", "no"])]
    accept: Option<String>,
    /// The new name of the network device
    #[arg(long, env = "SYNOD_DEV", value_name = "NAME", hide_env = true)]
    dev: Option<String>,
    /// The new port of UDP, or a range of which a free one is taken
    #[arg(long, env = "SYNOD_NET_PORT", value_name = "P[-Q]", hide_env = true)]
    port: Option<String>,
    /// Whether to try and accept no direct path: yes or no
    #[arg(long, env = "SYNOD_RELAY_ONLY", value_name = "YES", hide_env = true, value_parser = ["yes", "no"])]
    relay_only: Option<String>,
}

#[derive(Debug, Args)]
struct KeyArgs {
    /// The network's name
    name: String,
    /// How long each key is used from now on, as in 7d
    #[arg(long, env = "SYNOD_VALID", value_name = "TIME", hide_env = true, value_parser = units::milliseconds_with_unit)]
    valid: Option<u64>,
    /// Make another key now
    #[arg(long, env = "SYNOD_NOW", hide_env = true, value_parser = units::switch())]
    now: bool,
}

#[derive(Debug, Args)]
struct Export {
    /// The network's name
    name: String,
    /// The device's name, such as phone
    guest: String,
    /// Where the device reaches this host: an address or a name, with a port if a router changes that [default: the first
    /// address on which the node listens]
    #[arg(long, env = "SYNOD_AT", value_name = "HOST", hide_env = true)]
    at: Option<String>,
    /// Remove the device from the network
    #[arg(long, env = "SYNOD_REMOVE", hide_env = true, value_parser = units::switch())]
    remove: bool,
}

#[derive(Debug, Args)]
struct Name {
    /// The network's name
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
            "synod: its successor takes over when all members that are there have it"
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
