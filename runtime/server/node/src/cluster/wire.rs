//! What replicas say to each other. A stream carries a [`Question`] as JSON, and then an [`Answer`], or null for a stranger.

use serde::{Deserialize, Serialize};
use std::io;
use synod_bridge::PeerId;
use synod_net::{Net, receive_json, send_json};

pub(super) const STREAM: &str = "synod/cluster/1";

#[derive(Serialize, Deserialize)]
pub(super) struct Question {
    pub(super) proof: [u8; 32],
    /// The asker's name, if it wants to be admitted.
    pub(super) joiner: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Answer {
    pub(super) proof: [u8; 32],
    pub(super) node: String,
    pub(super) terms: String,
    pub(super) space: Option<[u8; 32]>,
    pub(super) founder: Option<String>,
    /// Whether a person waits there for a new, empty space.
    #[serde(default)]
    pub(super) is_asked: bool,
    pub(super) ticket: Option<Result<String, String>>,
}

/// Known to the replicas of one cluster.
pub(super) struct Key([u8; 32]);

impl Key {
    pub(super) fn new(secret: &[u8; 32], space: &str) -> Self {
        Self(blake3::keyed_hash(secret, space.as_bytes()).into())
    }

    /// The connection proves who both are, so nobody else can use this. A `Hash` is compared in constant time.
    pub(super) fn proof(&self, from: PeerId, to: PeerId) -> blake3::Hash {
        blake3::keyed_hash(&self.0, &[from.to_bytes(), to.to_bytes()].concat())
    }

    pub(super) async fn ask(&self, net: &Net, peer: PeerId, joins: bool) -> io::Result<Answer> {
        net.settled(peer).await;
        let bridge = net.bridge().ok_or(io::ErrorKind::NetworkDown)?;
        let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
        let joiner = joins.then(|| net.node().to_owned());
        send_json(&mut stream, &Question { proof: self.proof(net.me(), peer).into(), joiner })
            .await?;
        match receive_json::<Option<Answer>>(&mut stream).await {
            Ok(Some(answer)) if self.proof(peer, net.me()) == answer.proof => Ok(answer),
            Ok(_) => Err(io::Error::other("it has another --cluster or --cluster-secret")),
            Err(e) => {
                Err(io::Error::other(format!("no answer ({e}): does it run with --cluster?")))
            }
        }
    }
}
