//! The flags that make a node a replica of a cluster.

use clap::Args;
use std::ffi::OsString;
use std::path::PathBuf;
use synod_bridge::{Multiaddr, parse_address};
use synod_core::group::TARGET_VOTERS;
use synod_core::order::MAX_VOTERS;
use synod_node::ClusterConfig;

#[derive(Clone, Debug, Default, Args)]
pub(super) struct ClusterArgs {
    /// Form or join a cluster that replicates this space
    ///
    /// Start all replicas with the same --cluster flags. Needs --cluster-peer, --cluster-secret and --listen.
    /// A new cluster waits until you run `synod space create SPACE` on one replica.
    #[arg(long, env = "SYNOD_CLUSTER", value_name = "SPACE", hide_env = true,
          requires_all = ["cluster_peer", "cluster_secret", "listen"])]
    #[arg(help_heading = "Cluster", hide_short_help = true)]
    pub(super) cluster: Option<String>,
    /// Addresses of all initial replicas, including this one; may be repeated
    #[arg(long, env = "SYNOD_CLUSTER_PEER", value_name = "HOST:PORT", hide_env = true,
          value_delimiter = ',', value_parser = replica, requires = "cluster")]
    #[arg(help_heading = "Cluster", hide_short_help = true)]
    cluster_peer: Vec<Multiaddr>,
    /// File with the shared secret that admits a replica to the cluster
    #[arg(
        long,
        env = "SYNOD_CLUSTER_SECRET",
        value_name = "FILE",
        hide_env = true,
        requires = "cluster"
    )]
    #[arg(help_heading = "Cluster", hide_short_help = true)]
    cluster_secret: Option<PathBuf>,
    /// Number of replicas that vote, from 1 to 7 [default: 3]
    #[arg(long, env = "SYNOD_CLUSTER_VOTERS", value_name = "N", hide_env = true, requires = "cluster",
          value_parser = clap::value_parser!(u8).range(1..=MAX_VOTERS as i64))]
    #[arg(help_heading = "Cluster", hide_short_help = true)]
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

fn replica(text: &str) -> Result<Multiaddr, String> {
    if text.trim().is_empty() {
        return Err("give a host and a port, as in alpha:4001".to_owned());
    }
    parse_address(text).map_err(|why| why.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_has_a_host_and_a_port() {
        assert_eq!(replica(" a-0.b:7").unwrap().to_string(), "/dns/a-0.b/tcp/7");
        assert!(
            ["", "alpha", ":7", "alpha:70000", "http://alpha:7"]
                .iter()
                .all(|it| replica(it).is_err())
        );
    }
}
