//! The keys of a space's subjects, which members and observers need to read what the space says of these. They are in no
//! log: who creates them gives them to all members, and who comes later asks one of them.
//!
//! A stream carries a [`Request`] as JSON, with the keys if they are given, and then the answer: the keys, or nothing.

use super::Net;
use super::roll::{Access, access, proof_for, space_of_observer};
use crate::framing::{read_large, receive_json, send_json, write_large};
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Weak;
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_bridge::{PeerId, Stream};
use synod_core::group::token;
use synod_core::subject::KeyRing;
use synod_space::Space;

/// The stream's protocol.
pub(super) const STREAM: &str = "synod/keys/1";
/// How often to look for spaces whose keys this node lacks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum size of the keys. Each forgotten subject takes about two kilobytes.
const MAX_KEYS_BYTES: usize = 1 << 30;
pub(super) const ACCEPTED: &[u8] = b"accepted";

#[derive(Debug, Serialize, Deserialize)]
struct Request {
    /// Proves that the sender is a member or an observer of the space.
    token: String,
    /// Whether the keys follow.
    gives: bool,
}

/// Gives keys to a peer, or asks it for them.
pub(super) async fn exchange_keys(
    net: &Net,
    space: &Space,
    peer: PeerId,
    keys: Option<&KeyRing>,
) -> io::Result<Vec<u8>> {
    let (from, to) = (net.me.to_bytes(), peer.to_bytes());
    let token = match net.routes.find(&space.id()) {
        Some((_, key)) => token(&key, space.generation(), &from, &to),
        None => proof_for(net, space, peer)?,
    };
    let bridge = net.bridge().ok_or_else(|| io::Error::other("there is no network"))?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    let request = Request { token: hex(&token), gives: keys.is_some() };
    send_json(&mut stream, &request).await?;
    if let Some(keys) = keys {
        write_large(&mut stream, &keys.encode()).await?;
    }
    read_large(&mut stream, MAX_KEYS_BYTES).await
}

/// Asks connected peers for the keys of a space.
async fn fetch_keys(net: &Net, space: &Space) {
    for member in space.membership().members().values() {
        let Ok(peer) = PeerId::from_bytes(&member.peer) else { continue };
        if peer == net.me || !net.is_connected(&member.peer) {
            continue;
        }
        let Ok(keys) = exchange_keys(net, space, peer, None).await else { continue };
        let Ok(keys) = KeyRing::decode(&keys) else { continue };
        match space.install_keys(keys).await {
            Ok(true) => {
                return tracing::info!("{}: got the keys of its subjects", space.name());
            }
            Ok(false) => {}
            Err(e) => tracing::error!("{}: its keys cannot be stored: {e}", space.name()),
        }
    }
}

/// Gets the keys that this node lacks while the network is up.
pub(super) async fn run(net: Weak<Net>) {
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let Some(net) = net.upgrade() else { return };
        for space in net.spaces().into_iter().chain(net.observed_spaces()) {
            if space.subjects().awaits_keys() {
                fetch_keys(&net, &space).await;
            }
        }
    }
}

/// Serves a stream of another member or of an observer.
pub(super) async fn serve(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let request: Request = receive_json(&mut stream).await?;
    let token = fixed(&request.token).ok_or_else(|| io::Error::other("a malformed token"))?;
    let member = net.routes.space_of(peer, &token);
    // A removed member still knows the key of the others.
    let id = peer.to_bytes();
    let member = member.filter(|space| space.admits(&id));
    let answer = match (member, request.gives) {
        (Some(space), true) => {
            let keys = read_large(&mut stream, MAX_KEYS_BYTES).await?;
            let keys = KeyRing::decode(&keys).map_err(io::Error::other)?;
            if space.install_keys(keys).await? { ACCEPTED.to_vec() } else { Vec::new() }
        }
        (Some(space), false) => keys_of(&space),
        (None, false) => match space_of_observer(net, peer, &token) {
            Some(space) if access(net, &space, peer).await == Access::Granted => keys_of(&space),
            _ => return Err(io::Error::other("it is neither a member nor an observer")),
        },
        (None, true) => return Err(io::Error::other("it is no member of a space here")),
    };
    write_large(&mut stream, &answer).await
}

fn keys_of(space: &Space) -> Vec<u8> {
    match space.subjects().has_keys() {
        true => space.subjects().get().keys.encode(),
        false => Vec::new(),
    }
}
