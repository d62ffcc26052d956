//! The checks of `synod doctor` for private networks.

use super::types::{NetworkInfo, NetworkPeer};
use futures_util::future::BoxFuture;
use std::fs::OpenOptions;
use std::path::Path;
use synod_api::Finding;
use synod_capability::Checks;
use synod_cli::{Client, Failure};

/// The file by which network devices are made.
const TUN: &str = "/dev/net/tun";

pub(super) const CHECKS: Checks = Checks { host, node, ..Checks::NONE };

/// Checks a host that has networks whether it can have their devices.
fn host(data: &Path, _is_up: bool) -> Vec<Finding> {
    if !data.join("networks.json").exists() {
        return Vec::new();
    }
    let opened = OpenOptions::new().read(true).write(true).open(TUN);
    let found = |e| format!("{TUN}: {e}: private networks have no device here");
    let how = "load the tun module: sudo modprobe tun; a container needs --device /dev/net/tun"
        .to_owned();
    opened
        .err()
        .map(|e| Finding::new("private network", Finding::BAD, found(e), Some(how)))
        .into_iter()
        .collect()
}

fn node(client: &Client) -> BoxFuture<'_, Result<Vec<Finding>, Failure>> {
    Box::pin(async {
        let networks: Vec<NetworkInfo> = client.get("/v1/networks").await?;
        Ok(networks.iter().flat_map(network).collect())
    })
}

fn is_direct(peer: &NetworkPeer) -> bool {
    peer.path.as_ref().is_some_and(|path| path != "stream")
}

/// What there is to say about a network: itself, and each member that is not reached directly.
fn network(network: &NetworkInfo) -> Vec<Finding> {
    let NetworkInfo { name, address, device, port, peers, remarks, .. } = network;
    let finding = |level: &'static str, found: String, how: Option<String>| {
        Finding::new("private network", level, found, how)
    };
    let direct = peers.iter().filter(|peer| is_direct(peer)).count();
    let about = match network.relay_only {
        true => format!("{name}: {address} on {device}; no direct path is tried (--relay-only)"),
        false => format!(
            "{name}: {address} on {device}, UDP port {port}; {direct} of {} members are reached directly",
            peers.len()
        ),
    };
    let mut all = vec![finding(Finding::OK, about, None)];
    all.extend(remarks.iter().map(|why| finding(Finding::BAD, format!("{name}: {why}"), None)));
    all.extend(peers.iter().filter_map(|peer| {
        let node = &peer.node;
        if peer.other_key {
            let found = format!("{name}: {node} answers with a key that this node lacks");
            let how = "connect this node with any member that has it, as by `synod peer add`: it then asks for the key";
            return Some(finding(Finding::BAD, found, Some(how.to_owned())));
        }
        if network.relay_only || peer.relay_only {
            let found = format!("{name}: {node} is reached only by the connection between the nodes, and was not heard of lately");
            let how = "start its node; `synod peer connections` shows it once it is connected";
            return (!peer.is_reached()).then(|| finding(Finding::BAD, found, Some(how.to_owned())));
        }
        let (level, way) = match peer {
            _ if is_direct(peer) => return None,
            NetworkPeer { path: Some(_), .. } => {
                (Finding::WARN, "is reached by the connection between the nodes, which is slower".to_owned())
            }
            NetworkPeer { relay: Some(relay), .. } => {
                (Finding::WARN, format!("is reached by {relay}, which is slower"))
            }
            _ => (Finding::BAD, "was not heard of lately".to_owned()),
        };
        if peer.silent.is_empty() && !peer.is_reached() {
            let found = format!("{name}: {} {way}, and no address of its host is known", peer.node);
            let how = "start its node; `synod peer connections` shows it once it is connected";
            return Some(finding(level, found, Some(how.to_owned())));
        }
        let found = format!("{name}: {} {way}. No answer at: {}", peer.node, peer.silent.join(", "));
        let how = format!("let UDP port {port} of this host, and the network's UDP port on \
            {node}, through the firewalls between them");
        Some(finding(level, found, Some(how)))
    }));
    all
}

#[cfg(test)]
mod tests {
    use super::network;
    use serde_json::json;

    #[test]
    fn a_member_on_a_stream_is_not_counted_as_direct() {
        let peers = ["192.0.2.1:4000", "stream"].map(|path| {
            json!({"node": "b", "peer": "", "address": "", "ipv6": "", "path": path, "sent": 0, "received": 0})
        });
        let info = json!({
            "name": "office", "space": "home", "address": "", "ipv6": "", "device": "", "port": 1,
            "accepts": false, "open": true, "peers": peers,
        });
        let said = json!(network(&serde_json::from_value(info).unwrap())).to_string();
        assert!(said.contains("1 of 2 members are reached directly"), "{said}");
    }

    #[test]
    fn no_firewall_is_blamed_for_a_missed_key_or_for_a_stream_that_is_wanted() {
        let said = |more: serde_json::Value| {
            let mut peer = json!({
                "node": "b", "peer": "", "address": "", "ipv6": "", "sent": 0, "received": 0, "silent": ["192.0.2.1:1"],
            });
            peer.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            let info = json!({
                "name": "office", "space": "home", "address": "", "ipv6": "", "device": "", "port": 1,
                "accepts": false, "open": true, "peers": [peer],
            });
            json!(network(&serde_json::from_value(info).unwrap())).to_string()
        };
        assert!(said(json!({})).contains("firewall"));
        let key = said(json!({"other_key": true}));
        assert!(key.contains("a key that this node lacks") && !key.contains("firewall"), "{key}");
        assert!(!said(json!({"relay_only": true, "path": "stream"})).contains("firewall"));
    }

    #[test]
    fn no_firewall_is_blamed_for_a_member_to_which_nothing_was_sent() {
        let info = json!({
            "name": "office", "space": "home", "address": "", "ipv6": "", "device": "", "port": 1,
            "accepts": false, "open": true,
            "peers": [{"node": "b", "peer": "", "address": "", "ipv6": "", "sent": 0, "received": 0}],
        });
        let said = json!(network(&serde_json::from_value(info).unwrap())).to_string();
        assert!(said.contains("start its node") && !said.contains("firewall"), "{said}");
    }
}
