//! Asking a member for a sign of life, as `ping` does, over the path that packets take.

use super::info::{micros, named};
use super::networks::{Networks, unknown};
use super::plane::{Key, PeerStats};
use super::running::Running;
use super::types::{ReachRequest, Reached};
use std::net::IpAddr;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error};
use tokio::time::sleep;

/// How long an answer may take.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How often to look for it.
const INTERVAL: Duration = Duration::from_millis(2);

impl Networks {
    /// Has a member answer.
    pub(crate) async fn reach(&self, request: &ReachRequest) -> Result<Reached, ErrorBody> {
        let ReachRequest { to, network } = request;
        let networks = self.open_ones(network.as_deref());
        if let (Some(wanted), true) = (network, networks.is_empty()) {
            return Err(unknown(wanted));
        }
        let own = networks
            .iter()
            .find(|it| is_called(to, it, &it.node, [it.address.address, it.ipv6.address]));
        if let Some(running) = own {
            let (node, address) = (running.node.clone(), running.address.address.to_string());
            return Ok(Reached { node, address, path: None, relay: None, latency_us: 0 });
        }
        let found = networks.iter().find_map(|running| {
            let members = running.members();
            let mut named = members
                .into_iter()
                .filter(|it| is_called(to, running, &it.node, [it.ip(), running.ipv6_of(it.peer)]));
            Some((running, named.next()?))
        });
        let Some((running, member)) = found else {
            let text = format!("no member of a network is called {to}, or has that address");
            return Err(error(Code::NotFound, text));
        };
        let before = stats(running, &member.key).answers;
        running.worker.change(|plane| plane.doubt(member.key));
        let started = Instant::now();
        while started.elapsed() < TIMEOUT {
            sleep(INTERVAL).await;
            let PeerStats { answers, path, latency, .. } = stats(running, &member.key);
            if answers > before {
                let (path, relay) = named(path.map(|(path, _)| path), &running.members());
                return Ok(Reached {
                    address: member.ip().to_string(),
                    node: member.node,
                    path,
                    relay,
                    latency_us: latency.map_or(0, micros),
                });
            }
        }
        let why = match stats(running, &member.key).has_other_key {
            true => "it has a key of the network that this node lacks: see `synod doctor`",
            false if running.config.relay_only => "is its node up, and connected with this one?",
            false => "is its node up, and does a firewall between you let UDP through?",
        };
        let text = format!("{to} does not answer within {} s: {why}", TIMEOUT.as_secs());
        Err(error(Code::Unreachable, text))
    }
}

fn stats(running: &Running, key: &Key) -> PeerStats {
    running.worker.plane().stats().get(key).cloned().unwrap_or_default()
}

fn is_called(to: &str, running: &Running, node: &str, addresses: [IpAddr; 2]) -> bool {
    let in_dns = format!("{node}.{}", running.config.domain());
    to == node
        || to.eq_ignore_ascii_case(&in_dns)
        || to.parse().is_ok_and(|ip: IpAddr| addresses.contains(&ip))
}
