//! Proves to a member that is behind that a peer was admitted later.
//!
//! The members' key cannot prove that, since a removed member keeps it and could pose as a new leader. So whoever welcomes a
//! member signs a [`Voucher`] for it, and hands over its own chain. The signer was a member then. So a node that has not applied
//! the admission either knows the signer, or has not applied the signer's admission either, which the next voucher proves.
//!
//! The stream carries the id of a space and then the chain, newest first, both as JSON.

use super::Net;
use crate::framing::{receive_json, send_json};
use crate::signature::is_signed_by;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::hex::{fixed, hex, unhex};
use synod_bridge::{Identity, PeerId, Stream};
use synod_core::level::Level;
use synod_space::Space;
use synod_store::folder::Voucher;

/// The stream's protocol.
pub(super) const STREAM: &str = "synod/vouchers/1";
/// The most vouchers of a chain. A member that has missed more generations of members has to join again.
const MAX_CHAIN: usize = 32;
/// The minimum time between two requests to one peer about one space, and how long one may take.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
const ASK_TIMEOUT: Duration = Duration::from_secs(10);

/// The chains of this node, and what those of connected peers have proven.
pub(super) struct Vouchers {
    identity: Identity,
    own: Mutex<BTreeMap<[u8; 32], Vec<Voucher>>>,
    peers: Mutex<BTreeMap<(PeerId, [u8; 32]), Peer>>,
}

#[derive(Default)]
struct Peer {
    chain: Vec<Link>,
    asked: Option<Instant>,
}

/// A voucher whose signature is right: a member's id, and the signer.
type Link = (u64, Vec<u8>);

fn statement(space: &[u8; 32], member: u64, peer: &[u8]) -> Vec<u8> {
    [b"synod member 1", &space[..], &member.to_be_bytes(), peer].concat()
}

/// Returns the part of a peer's chain in which each voucher is for the signer of the one before.
fn links(space: &[u8; 32], peer: &[u8], chain: &[Voucher]) -> Vec<Link> {
    let mut peer = peer.to_vec();
    let link = |it: &Voucher| {
        let by = unhex(&it.by)?;
        let said = statement(space, it.member, &std::mem::replace(&mut peer, by.clone()));
        is_signed_by(&by, &said, &unhex(&it.signature)?).then_some((it.member, by))
    };
    chain.iter().take(MAX_CHAIN).map_while(link).collect()
}

/// Whether links lead to a present member, through none but those that were admitted after the member `last_id`.
fn lead_to_member(links: &[Link], last_id: u64, is_member: impl Fn(&[u8]) -> bool) -> bool {
    links.iter().take_while(|(member, _)| *member > last_id).any(|(_, by)| is_member(by))
}

impl Vouchers {
    pub(super) fn new(identity: Identity) -> Self {
        Self { identity, own: Mutex::default(), peers: Mutex::default() }
    }

    /// Sets this node's chain for a space.
    pub(super) fn set_own(&self, space: [u8; 32], chain: Vec<Voucher>) {
        self.own.lock().insert(space, chain);
    }

    /// Returns the chain for a member whose admission this node has applied.
    pub(super) fn issue(&self, space: &[u8; 32], member: u64, peer: &[u8]) -> Vec<Voucher> {
        let signature = hex(&self.identity.sign(&statement(space, member, peer)));
        let new = Voucher { member, by: hex(&self.identity.id().to_bytes()), signature };
        [new].into_iter().chain(self.own_of(space)).take(MAX_CHAIN).collect()
    }

    fn own_of(&self, space: &[u8; 32]) -> Vec<Voucher> {
        self.own.lock().get(space).cloned().unwrap_or_default()
    }

    /// Forgets a peer that is no longer connected.
    pub(super) fn forget(&self, peer: PeerId) {
        self.peers.lock().retain(|(known, _), _| *known != peer);
    }

    /// Whether a peer is a member as far as this node has applied the log, or has proven a later admission.
    fn holds(&self, space: &Space, peer: PeerId) -> bool {
        let membership = space.membership();
        let is_member = |peer: &[u8]| membership.of_peer(peer).is_some();
        // Earlier releases have admitted members without vouchers.
        is_member(&peer.to_bytes()) || membership.level() < Level::FIFTH || {
            let peers = self.peers.lock();
            let known = peers.get(&(peer, space.id()));
            known.is_some_and(|it| lead_to_member(&it.chain, membership.last_id(), is_member))
        }
    }

    fn begin_asking(&self, space: &Space, peer: PeerId) -> bool {
        let mut peers = self.peers.lock();
        let asked = &mut peers.entry((peer, space.id())).or_default().asked;
        let is_due = asked.is_none_or(|at| at.elapsed() >= ASK_INTERVAL);
        *asked = is_due.then(Instant::now).or(*asked);
        is_due
    }
}

/// Whether a peer with the members' key may speak as a member. If that is not known, it is asked for its chain, and has to
/// speak again.
pub(super) fn is_vouched(net: &Arc<Net>, space: &Space, peer: PeerId) -> bool {
    let holds = net.vouchers.holds(space, peer);
    if !holds && net.vouchers.begin_asking(space, peer) {
        let (runtime, net, space) = (&net.runtime, Arc::clone(net), space.clone());
        runtime.spawn(async move { verify(&net, &space, peer).await });
    }
    holds
}

/// The same, but it waits for the chain.
pub(super) async fn verify(net: &Net, space: &Space, peer: PeerId) -> bool {
    if net.vouchers.holds(space, peer) {
        return true;
    }
    let asked = tokio::time::timeout(ASK_TIMEOUT, ask(net, space, peer)).await;
    match asked.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(chain) => {
            let chain = links(&space.id(), &peer.to_bytes(), &chain);
            net.vouchers.peers.lock().entry((peer, space.id())).or_default().chain = chain;
        }
        Err(e) => tracing::debug!("{peer} has shown no vouchers for {}: {e}", space.name()),
    }
    net.vouchers.holds(space, peer)
}

async fn ask(net: &Net, space: &Space, peer: PeerId) -> io::Result<Vec<Voucher>> {
    let bridge = net.bridge().ok_or(io::ErrorKind::NetworkDown)?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    send_json(&mut stream, &hex(&space.id())).await?;
    receive_json(&mut stream).await
}

/// Shows this node's chain. It tells no more than the directory does.
pub(super) async fn serve(net: &Net, mut stream: Stream) -> io::Result<()> {
    let space: String = receive_json(&mut stream).await?;
    let chain = fixed(&space).map(|id| net.vouchers.own_of(&id)).unwrap_or_default();
    send_json(&mut stream, &chain).await
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPACE: [u8; 32] = [1; 32];

    fn node() -> (Vouchers, Vec<u8>) {
        let identity = Identity::generate();
        let peer = identity.id().to_bytes();
        (Vouchers::new(identity), peer)
    }

    #[test]
    fn a_later_member_is_believed_and_a_removed_one_under_no_identity() {
        let [(founder, first), (gone, second), (_, third), (_, alias)] = [(); 4].map(|()| node());
        gone.set_own(SPACE, founder.issue(&SPACE, 2, &second));
        let believes = |last_id, peer: &[u8], chain: &[Voucher]| {
            lead_to_member(&links(&SPACE, peer, chain), last_id, |it| it == first)
        };
        let of_third = gone.issue(&SPACE, 3, &third);
        assert!(believes(1, &third, &of_third), "by a node that knows only the founder");
        assert!(!believes(1, &alias, &of_third), "it is for one peer");
        // This node has applied the admission of the second member, and its removal.
        assert!(!believes(2, &second, &gone.own_of(&SPACE)));
        assert!(!believes(2, &alias, &gone.issue(&SPACE, 9, &alias)));
        let mut raised = gone.own_of(&SPACE);
        raised[0].member = 9;
        assert!(!believes(2, &second, &raised));
        assert!(links(&[2; 32], &third, &of_third).is_empty());
    }
}
