//! What the replicas of a cluster are all started with.

use std::collections::BTreeSet;
use std::path::PathBuf;
use synod_bridge::Multiaddr;

/// Whoever answers at a replica's address can try guesses at leisure.
const MIN_SECRET_BYTES: usize = 16;

/// The settings of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// The name of its space.
    pub space: String,
    /// How many replicas vote.
    pub voters: usize,
    /// The replicas that it begins with.
    pub peers: BTreeSet<Multiaddr>,
    /// The file with the secret by which they know each other.
    pub secret: PathBuf,
}

impl ClusterConfig {
    pub(super) fn read_key(&self) -> Result<[u8; 32], String> {
        let wrong = |why: String| {
            let file = self.secret.display();
            format!(
                "--cluster-secret {file}: {why}; make one by `openssl rand -hex 32`, and give it to all replicas"
            )
        };
        let bytes = std::fs::read(&self.secret).map_err(|e| wrong(e.to_string()))?;
        let text = synod_term::plain_text::decode(&bytes);
        let secret = text.as_deref().map_or(&bytes[..], str::as_bytes).trim_ascii();
        if secret.len() < MIN_SECRET_BYTES {
            return Err(wrong(format!("the secret must have at least {MIN_SECRET_BYTES} bytes")));
        }
        Ok(blake3::derive_key("synod cluster secret 1", secret))
    }

    /// What those who found the space have to agree on.
    pub(super) fn terms(&self) -> String {
        let peers: Vec<_> = self.peers.iter().map(Multiaddr::to_string).collect();
        format!("--cluster-voters {} --cluster-peer {}", self.voters, peers.join(","))
    }
}
