//! Keeps a connection with whichever node is at a replica's address. Its IP address and its identity may both change.

use std::collections::BTreeSet;
use std::time::Duration;
use synod_bridge::{Bridge, ConnectError, Lane, Multiaddr, PeerId, Protocol};
use synod_core::apply::Membership;
use tokio::sync::watch;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(1);
/// A name may lead to this node only because it has got the address of another.
const OWN_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) enum Contact {
    /// The first attempt to connect has not ended.
    Untried,
    Own,
    Peer(PeerId),
    Failed(String),
}

/// It ends with the receiver.
pub(super) fn keep(bridge: Bridge, address: Multiaddr) -> watch::Receiver<Contact> {
    let (found, contact) = watch::channel(Contact::Untried);
    tokio::spawn(async move {
        tokio::select! {
            () = found.closed() => {}
            () = dial(&bridge, &address, &found) => {}
        }
    });
    contact
}

pub(super) fn are_distinct(contacts: &[watch::Receiver<Contact>]) -> bool {
    let mut seen = BTreeSet::new();
    contacts.iter().all(|it| match *it.borrow() {
        Contact::Own => seen.insert(None),
        Contact::Peer(peer) => seen.insert(Some(peer)),
        Contact::Untried | Contact::Failed(_) => true,
    })
}

/// Otherwise the identity that a replica has lost would be dialed, and warned of, for ever.
pub(super) async fn forget_removed(bridge: &Bridge, membership: &Membership) {
    for peer in bridge.address_book().await.peers.into_keys() {
        if membership.removed_peer(&peer.to_bytes()).is_some()
            && bridge.free(peer, Lane::Urgent).is_none()
        {
            bridge.remove_peer(peer).await;
        }
    }
}

async fn dial(bridge: &Bridge, address: &Multiaddr, found: &watch::Sender<Contact>) {
    loop {
        match connect(bridge, address).await {
            Ok(peer) => {
                found.send_replace(Contact::Peer(peer));
                while bridge.free(peer, Lane::Urgent).is_some() {
                    sleep(INTERVAL).await;
                }
            }
            Err(ConnectError::Ended) => return,
            Err(e) if e.is_own_address() => {
                found.send_replace(Contact::Own);
                sleep(OWN_INTERVAL).await;
            }
            Err(e) => drop(found.send_replace(Contact::Failed(e.to_string()))),
        }
        sleep(INTERVAL).await;
    }
}

/// The bridge dials the first address of a name, which may be of a family that the replica does not listen on.
async fn connect(bridge: &Bridge, address: &Multiaddr) -> Result<PeerId, ConnectError> {
    let first = bridge.connect(address.clone()).await;
    let ipv4 = address.replace(0, |host| match host {
        Protocol::Dns(name) => Some(Protocol::Dns4(name.to_string().into())),
        _ => None,
    });
    match (first, ipv4) {
        (Err(e), Some(ipv4)) if !e.is_own_address() => bridge.connect(ipv4).await,
        (first, _) => first,
    }
}
