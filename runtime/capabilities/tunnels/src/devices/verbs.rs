//! The verbs `synod tunnel devices`, `allow`, `exclude` and `forget`.

use crate::device_types::{DeviceRule, ForgetDevice, TunnelDevice};
use crate::types::TunnelInfo;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use synod_cli::client::{Client, encode};
use synod_cli::table::{Table, bytes, seconds};
use synod_cli::{CallError, Failure, Global, Verdict, say};

#[derive(Debug, Subcommand)]
pub(crate) enum DeviceVerb {
    /// List the devices of all sites, with their names, aliases and traffic
    Devices {
        /// Name of the tunnel [default: all]
        name: Option<String>,
    },
    /// Let other sites reach a device of this LAN, on all ports or only some
    ///
    /// Without a rule, other sites reach only the ports that a device has announced. This replaces the device's rule at
    /// once, also for open connections. A single device becomes reachable even if it has never used the tunnel. The
    /// narrowest rule for a device applies.
    Allow {
        #[command(flatten)]
        which: Which,
        /// Open only this port, such as 631, 80/tcp or 5000-5010/udp; may be repeated [default: all ports]
        #[arg(long, value_name = "PORT", value_delimiter = ',')]
        port: Vec<String>,
    },
    /// Keep a device of this LAN out of the tunnel
    ///
    /// Other sites neither hear nor reach it, and it cannot connect to them. Its open connections stop.
    Exclude(Which),
    /// Remove a device's rule, or free the alias of a remote device
    ///
    /// A device without a rule of its own is removed from the table, and counts as new if it is still there.
    Forget(Which),
}

#[derive(Debug, Args)]
pub(crate) struct Which {
    /// Name of the tunnel
    name: String,
    /// Name, address or MAC address of the device; or a range of addresses, or `all`
    device: String,
}

impl DeviceVerb {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let (Which { name, device }, exclude, ports) = match self {
            Self::Devices { name } => return list(client, name.as_deref(), global).await,
            Self::Forget(which) => return forget(client, which, global).await,
            Self::Allow { which, port } => (which, false, port),
            Self::Exclude(which) => (which, true, Vec::new()),
        };
        let path = format!("/v1/tunnels/{}/rules", encode(&name));
        let rule: DeviceRule = client.post(&path, &DeviceRule { device, exclude, ports }).await?;
        global.out().either(&rule, format_args!("{}: {}", rule.device, access(&rule)))?;
        Ok(Verdict::Yes)
    }
}

fn access(rule: &DeviceRule) -> String {
    match rule.ports.is_empty() {
        _ if rule.exclude => "excluded".to_owned(),
        true => "all ports".to_owned(),
        false => format!("only {}", rule.ports.join(", ")),
    }
}

async fn forget(
    client: &Client,
    Which { name, device }: Which,
    global: &Global,
) -> Result<Verdict, Failure> {
    let (path, request) =
        (format!("/v1/tunnels/{}/forget", encode(&name)), ForgetDevice { device });
    client.post::<Value>(&path, &request).await.map_err(CallError::or_no)?;
    let mut out = global.out();
    if out.is_json() {
        out.json(&json!({ "forgotten": request.device }))?;
    }
    Ok(Verdict::Yes)
}

async fn list(client: &Client, name: Option<&str>, global: &Global) -> Result<Verdict, Failure> {
    let mut tunnels: Vec<TunnelInfo> = client.get("/v1/tunnels").await?;
    tunnels.retain(|it| !it.lans.is_empty() && name.is_none_or(|name| name == it.name));
    if tunnels.is_empty() {
        let name = name.map(|name| format!(" {name}")).unwrap_or_default();
        say(format_args!("synod: no tunnel{name} serves a LAN here: see `synod tunnel list`"));
        return Ok(Verdict::No);
    }
    let mut devices: Vec<TunnelDevice> = client.get("/v1/tunnels/devices").await?;
    devices.retain(|it| name.is_none_or(|name| name == it.tunnel));
    let mut out = global.out();
    if out.is_json() {
        devices.iter().try_for_each(|device| out.json(device))?;
        return Ok(Verdict::Yes);
    }
    let mut table = Table::new([
        "TUNNEL", "SITE", "NAME", "ADDRESS", "MAC", "ALIAS", "STATE", "PORTS", "SENT", "RECEIVED",
        "SILENT",
    ]);
    devices.into_iter().for_each(|device| table.row(row(device)));
    table.print(&mut out)?;
    let mut rules = Table::new(["TUNNEL", "RULE FOR", "ACCESS"]);
    for (name, rule) in tunnels.iter().flat_map(|it| it.rules.iter().map(|rule| (&it.name, rule))) {
        rules.row([name.clone(), rule.device.clone(), access(rule)]);
    }
    if !rules.is_empty() {
        out.line("")?;
        rules.print(&mut out)?;
    }
    Ok(Verdict::Yes)
}

fn row(device: TunnelDevice) -> [String; 11] {
    let there: Vec<_> =
        device.aliases.iter().map(|it| format!("{} at {}", it.alias, it.node)).collect();
    let (site, alias) = match device.alias {
        Some(alias) => (device.node.unwrap_or_default(), alias.to_string()),
        None => ("here".to_owned(), there.join(", ")),
    };
    let ports = match (device.announced_only, device.ports.is_empty()) {
        (false, true) if device.alias.is_none() && device.state != "excluded" => "all".to_owned(),
        _ => device.ports.join(","),
    };
    let cells = [
        device.tunnel,
        site,
        device.name.unwrap_or_default(),
        device.address.map(|it| it.to_string()).unwrap_or_default(),
        device.mac.unwrap_or_default(),
        alias,
        device.state,
        ports,
        bytes(device.sent_bytes),
        bytes(device.received_bytes),
        device.silent_ms.map(|ms| seconds(ms / 1000)).unwrap_or_default(),
    ];
    cells.map(|cell| if cell.is_empty() { "-".to_owned() } else { cell })
}
