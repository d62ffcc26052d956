//! The flags that make a node a replica of a cluster.

use clap::Args;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use synod::node::ClusterConfig;
use synod_bridge::Multiaddr;
use synod_core::group::TARGET_VOTERS;
use synod_core::order::MAX_VOTERS;

#[derive(Clone, Debug, Default, Args)]
pub(super) struct ClusterArgs {
    /// Form the space of this name with replicas that are started alike, or join it
    #[arg(long, env = "SYNOD_CLUSTER", value_name = "SPACE", hide_env = true,
          requires_all = ["cluster_peer", "cluster_secret", "listen"])]
    pub(super) cluster: Option<String>,
    /// All replicas that the cluster begins with, this one too; may be repeated
    #[arg(long, env = "SYNOD_CLUSTER_PEER", value_name = "HOST:PORT", hide_env = true,
          value_delimiter = ',', value_parser = replica, requires = "cluster")]
    cluster_peer: Vec<Multiaddr>,
    /// The file with the secret by which replicas admit each other
    #[arg(
        long,
        env = "SYNOD_CLUSTER_SECRET",
        value_name = "FILE",
        hide_env = true,
        requires = "cluster"
    )]
    cluster_secret: Option<PathBuf>,
    /// How many replicas vote [default: 3]
    #[arg(long, env = "SYNOD_CLUSTER_VOTERS", value_name = "N", hide_env = true, requires = "cluster",
          value_parser = clap::value_parser!(u8).range(1..=MAX_VOTERS as i64))]
    cluster_voters: Option<u8>,
}

impl ClusterArgs {
    pub(super) fn config(&self) -> Option<ClusterConfig> {
        let (space, secret) = self.cluster.clone().zip(self.cluster_secret.clone())?;
        Some(ClusterConfig {
            space,
            voters: self.cluster_voters.map_or(TARGET_VOTERS, usize::from),
            peers: self.cluster_peer.iter().cloned().collect(),
            secret: std::path::absolute(&secret).unwrap_or(secret),
        })
    }

    /// Returns them as arguments for another process.
    pub(super) fn to_args(&self) -> Vec<OsString> {
        let Some(ClusterConfig { space, voters, peers, secret }) = self.config() else {
            return Vec::new();
        };
        let peers = peers.iter().map(|peer| format!("--cluster-peer={peer}"));
        let texts =
            peers.chain([format!("--cluster={space}"), format!("--cluster-voters={voters}")]);
        texts.map(OsString::from).chain(["--cluster-secret".into(), secret.into()]).collect()
    }
}

/// Turns `HOST:PORT` into a multiaddress. Other text stays, for the network to judge.
pub(super) fn address(text: &str) -> Result<String, std::convert::Infallible> {
    let text = text.trim();
    Ok(match (text.parse(), text.split_once(':')) {
        (Ok(SocketAddr::V4(at)), _) => format!("/ip4/{}/tcp/{}", at.ip(), at.port()),
        (Ok(SocketAddr::V6(at)), _) => format!("/ip6/{}/tcp/{}", at.ip(), at.port()),
        (_, Some((host, port)))
            if !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok() =>
        {
            format!("/dns/{host}/tcp/{port}")
        }
        _ => text.to_owned(),
    })
}

fn replica(text: &str) -> Result<Multiaddr, &'static str> {
    let Ok(text) = address(text);
    text.parse().ok().filter(|_| !text.is_empty()).ok_or("give a host and a port, as in alpha:4001")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_and_a_port_are_an_address_of_tcp() {
        for (text, meant) in [
            ("192.0.2.1:7", "/ip4/192.0.2.1/tcp/7"),
            ("[::1]:7", "/ip6/::1/tcp/7"),
            (" a-0.b:7", "/dns/a-0.b/tcp/7"),
            ("/ip6/::1/udp/7/quic-v1", "/ip6/::1/udp/7/quic-v1"),
        ] {
            assert_eq!(replica(text).unwrap().to_string(), meant);
        }
        assert!(
            ["", "alpha", ":7", "alpha:70000", "http://alpha:7"]
                .iter()
                .all(|it| replica(it).is_err())
        );
    }
}
