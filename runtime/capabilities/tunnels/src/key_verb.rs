//! The verb `synod tunnel key`, and the command with which another host joins a tunnel that has a key.

use super::types::{How, TunnelChange, TunnelInfo, TunnelRequest};
use clap::Args;
use serde_json::json;
use synod_cli::client::Client;
use synod_cli::{CallError, Failure, Global, Verdict};
use synod_udp_shim::network::Mode;
use synod_udp_shim::tunnel::{Groups, Ports};

#[derive(Debug, Args)]
pub(crate) struct KeyArgs {
    /// Name of the tunnel
    name: String,
}

impl KeyArgs {
    pub(super) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        // The list of tunnels is for all who may read. Only the answers to administrators have the key.
        let options = TunnelRequest { name: self.name, ..TunnelRequest::default() };
        let nothing = TunnelChange { options, how: How::Add, on: false };
        let info: TunnelInfo =
            client.post("/v1/tunnels/change", &nothing).await.map_err(CallError::or_no)?;
        let Some(command) = command(&info) else {
            let who = match (&info.space, info.open) {
                (_, true) => "is open to every node".to_owned(),
                (Some(space), _) => format!("is for members of the space {space}"),
                (None, _) => "is for the nodes that --peer names".to_owned(),
            };
            return Err(Failure::No(format!("the tunnel {} has no key: it {who}", info.name)));
        };
        global.answer(&json!({"name": info.name, "key": info.key, "command": command}), &command)
    }
}

/// The command that adds the same tunnel on another host, if the tunnel has a key.
pub(super) fn command(info: &TunnelInfo) -> Option<String> {
    let key = info.key.as_ref()?;
    let ports: Vec<Ports> = info.ports.iter().flat_map(|it| it.parse()).collect();
    let ranges = Groups::new(info.groups.clone(), ports).map(|it| it.ranges_and_broadcast());
    let groups: Vec<String> = ranges.into_iter().flatten().map(|it| it.to_string()).collect();
    let mut words = vec![format!("synod tunnel add {}", info.name)];
    let lists = [("group", &groups), ("port", &info.ports), ("tcp", &info.tcp)];
    let lists = lists.into_iter().filter(|(_, items)| !items.is_empty());
    words.extend(lists.map(|(flag, items)| format!("--{flag} {}", items.join(","))));
    // Each host chooses among the other captures itself.
    let is_by_lo = info.capture == Mode::Lo.name();
    let switches = [("--broadcast", info.broadcast), ("--lo", info.lo), ("--capture lo", is_by_lo)];
    words.extend(switches.into_iter().filter(|(_, is_on)| *is_on).map(|(it, _)| it.to_owned()));
    words.push(format!("--key {key}"));
    Some(words.join(" "))
}
