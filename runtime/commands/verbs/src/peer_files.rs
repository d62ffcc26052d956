//! `synod peer files`: what a page needs to be a peer of this network.

use clap::Args;
use serde::Serialize;
use serde_json::json;
use std::net::IpAddr;
use std::path::PathBuf;
use synod_api::{MeInfo, NodeRecord};
use synod_bridge::{Identity, Multiaddr, Protocol, host, is_websocket};
use synod_cli::{Client, Failure, Global, Verdict, say};
use synod_store::folder::write_bare_json;

const IDENTITY: &str = ".identity.json";
const PEERS: &str = ".peers.json";

/// Write .identity.json and .peers.json, which a web page or js-libp2p uses to join the network
#[derive(Debug, Args)]
pub(crate) struct Files {
    /// Folder to write both files to; an existing identity is kept
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Host name or address at which browsers reach this node; no other nodes are then listed [default: the node's own
    /// addresses]
    #[arg(long, value_name = "NAME", value_parser = host_of)]
    host: Option<Protocol<'static>>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Peers {
    peers: Vec<String>,
    signallers: Vec<String>,
}

impl Files {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let me: MeInfo = client.get("/v1/peers/id").await?;
        let others: Vec<NodeRecord> = client.get("/v1/peers/directory").await?;
        let peers = peers(&me, &others, self.host.as_ref());
        if peers.peers.is_empty() {
            return Err(Failure::error(
                "no node has an address that browsers can reach: start this one with --listen \
                 /ip4/0.0.0.0/tcp/4002/ws --relay",
            ));
        }
        let (identity_file, peers_file) = (self.out.join(IDENTITY), self.out.join(PEERS));
        std::fs::create_dir_all(&self.out).map_err(|e| Failure::in_file(&self.out, e))?;
        let identity = Identity::of_file(&identity_file).map_err(Failure::of)?;
        write_bare_json(&peers_file, &peers).map_err(Failure::of)?;
        // A web server that runs as another user has to read it.
        let readable = std::os::unix::fs::PermissionsExt::from_mode(0o644);
        std::fs::set_permissions(&peers_file, readable)
            .map_err(|e| Failure::in_file(&peers_file, e))?;
        if peers.signallers.is_empty() {
            say(format_args!(
                "synod: there is no signaller, so tabs do not find each other: that takes a node with --relay"
            ));
        }
        let mut out = global.out();
        if out.is_json() {
            let peer = identity.id().to_string();
            out.json(&json!({ "peer": peer, "identity": identity_file, "peers": peers_file }))?;
        } else {
            out.line(format_args!("{}  {}", identity_file.display(), identity.id()))?;
            out.line(peers_file.display())?;
        }
        Ok(Verdict::Yes)
    }
}

fn host_of(text: &str) -> Result<Protocol<'static>, String> {
    let is_name = |it: char| it.is_ascii_alphanumeric() || matches!(it, '.' | '-' | '_');
    match text.parse::<IpAddr>() {
        Ok(address) => Ok(address.into()),
        Err(_) if !text.is_empty() && text.chars().all(is_name) => {
            Ok(Protocol::Dns(text.to_owned().into()))
        }
        Err(_) => Err("give a name or an address without a port, as in p2p.example.org".to_owned()),
    }
}

fn peers(me: &MeInfo, others: &[NodeRecord], host: Option<&Protocol<'static>>) -> Peers {
    let own = for_browsers(&me.peer, &me.listening, host);
    let others = others.iter().filter(|_| host.is_none());
    let others = others.flat_map(|node| for_browsers(&node.peer, &node.addresses, None));
    let signallers = if me.relay { own.clone() } else { Vec::new() };
    Peers { peers: own.into_iter().chain(others).collect(), signallers }
}

/// Returns those of a node's addresses that a browser can dial, with the node's id.
fn for_browsers(peer: &str, addresses: &[String], name: Option<&Protocol<'static>>) -> Vec<String> {
    let all = addresses.iter().filter_map(|text| text.parse::<Multiaddr>().ok());
    let direct = all.filter(|address| is_websocket(address) && host(address).is_some());
    let named = direct.filter_map(|address| {
        address.replace(0, |own| Some(name.unwrap_or(own).clone().acquire()))
    });
    let mut texts: Vec<_> = named.map(|address| format!("{address}/p2p/{peer}")).collect();
    texts.sort();
    texts.dedup();
    texts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_websockets_are_listed_and_only_a_relay_is_a_signaller() {
        let listening =
            ["/ip4/127.0.0.1/tcp/2/ws", "/ip4/10.0.0.1/tcp/2/ws", "/ip4/10.0.0.1/tcp/1"];
        let listening = listening.map(str::to_owned).to_vec();
        let mut me = MeInfo { peer: "ME".to_owned(), node: String::new(), listening, relay: false };
        let other = json!({ "peer": "OTHER", "node": "", "addresses": ["/ip4/10.0.0.2/tcp/3/wss"],
                            "spaces": [], "agents": [], "tunnels": [], "clock_ahead_ms": 0 });
        let others = [serde_json::from_value(other).unwrap()];
        let Peers { peers: all, signallers } = peers(&me, &others, None);
        let own = ["/ip4/10.0.0.1/tcp/2/ws/p2p/ME", "/ip4/127.0.0.1/tcp/2/ws/p2p/ME"];
        assert_eq!(all, [own[0], own[1], "/ip4/10.0.0.2/tcp/3/wss/p2p/OTHER"]);
        assert!(signallers.is_empty());
        me.relay = true;
        let named = vec!["/dns/p2p.example.org/tcp/2/ws/p2p/ME".to_owned()];
        let host = host_of("p2p.example.org").unwrap();
        assert_eq!(
            peers(&me, &others, Some(&host)),
            Peers { peers: named.clone(), signallers: named }
        );
        assert!(host_of("p2p.example.org:443").is_err());
    }
}
