//! Relays, through which peers reach nodes that they cannot dial.

use crate::{Change, Node, TIMEOUT, until};
use synod_bridge::{
    Config, Connection, Event, Identity, Lane, Multiaddr, PrivateKey, SEEDS_FILE, is_relayed,
};
use tempfile::TempDir;

/// Returns the address at which a node can be reached through a relay.
pub(crate) async fn relayed(node: &Node) -> Multiaddr {
    let mut found = None;
    until("the relay to listen for it", async || {
        found = node.bridge.listening().await.first().cloned();
        found.is_some()
    })
    .await;
    found.unwrap()
}

/// Checks that a new node reaches a hidden one through its relay, and then directly.
async fn reaches(hidden: &mut Node, relayed: Multiaddr, change: Change<'_>) {
    let guest = Node::start(change);
    assert_eq!(guest.bridge.connect(relayed).await, Ok(hidden.id()));
    guest.bridge.send(hidden.id(), Lane::Normal, b"hello".to_vec()).unwrap();
    let id = guest.id();
    hidden
        .until("the message", |event| match event {
            Event::Message { peer, bytes, .. } => (peer == id && &*bytes == b"hello").then_some(()),
            _ => None,
        })
        .await;
    let is_direct = |conn: &Connection| !conn.address.to_string().contains("circuit");
    until("a direct connection", async || guest.bridge.connections().iter().any(is_direct)).await;
}

fn name(folder: &TempDir, relay: &str) {
    let seeds = format!("{{\"peers\": [], \"signallers\": [\"{relay}\"]}}");
    std::fs::write(folder.path().join(SEEDS_FILE), seeds).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relay_of_a_private_network_listens_for_a_node_and_does_so_again_after_a_restart() {
    let key = PrivateKey::generate();
    let private = move |config: &mut Config| config.private = Some(key);
    let relay = Node::start(&private);
    let address = relay.address().await;
    let folder = tempfile::tempdir().unwrap();
    // Named by DNS, as users do.
    name(&folder, &address.to_string().replace("/ip4/127.0.0.1/", "/dns4/localhost/"));
    let mut hidden = Node::start_as(Identity::generate(), folder, &move |config| {
        private(config);
        config.listen.clear();
    });
    let through_relay = relayed(&hidden).await;
    reaches(&mut hidden, through_relay.clone(), &private).await;

    let (identity, folder) = (relay.identity.clone(), relay.folder);
    relay.bridge.close().await;
    until("the relay to be missed", async || hidden.bridge.listening().await.is_empty()).await;
    let port = synod_bridge::book::split_peer_id(&address).0;
    let _again = Node::start_as(identity, folder, &move |config| {
        private(config);
        config.listen = vec![port.clone()];
    });
    assert_eq!(relayed(&hidden).await, through_relay);
    reaches(&mut hidden, through_relay, &private).await;
}

#[test]
fn a_relay_without_an_id_is_refused_in_words() {
    let folder = tempfile::tempdir().unwrap();
    name(&folder, "/ip4/192.0.2.7/tcp/4001");
    let config = Config::new(Identity::generate(), folder.path().into());
    let error = synod_bridge::start(config).unwrap_err().to_string();
    assert!(error.contains("192.0.2.7") && error.contains("/p2p/ID"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_is_reached_past_addresses_that_are_silent_or_of_another() {
    let [node, peer, other] = [(); 3].map(|()| Node::start(&|_| {}));
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = format!("/ip4/127.0.0.1/tcp/{}", silent.local_addr().unwrap().port());
    let place = |address| synod_bridge::book::split_peer_id(&address).0;
    let closed = ["/ip4/127.0.0.1/tcp/1", "/ip4/127.0.0.1/tcp/2"].map(|it| it.parse().unwrap());
    let why = node.bridge.reach(peer.id(), closed.into()).await.unwrap_err();
    assert!(why.matches("refused").count() == 1 && !why.contains("/ip4"), "{why}");
    let all = [silent.parse().unwrap(), other.address().await, peer.address().await];
    assert_eq!(node.bridge.reach(peer.id(), all.map(place).into()).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relay_is_used_and_dropped_while_a_node_runs() {
    let relay = Node::start(&|_| {});
    let mut hidden = Node::start(&|config| config.listen.clear());
    hidden.bridge.use_relays(vec![relay.address().await]).await;
    let through_relay = relayed(&hidden).await;
    reaches(&mut hidden, through_relay, &|_| {}).await;
    hidden.bridge.use_relays(Vec::new()).await;
    until("the relay to be dropped", async || hidden.bridge.listeners().await.is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relayed_connection_outlives_a_change_of_addresses() {
    let relay = Node::start(&|_| {});
    // Neither listens, so their connection stays relayed.
    let [mut hidden, peer] = [(); 2].map(|()| Node::start(&|config| config.listen.clear()));
    hidden.bridge.use_relays(vec![relay.address().await]).await;
    assert_eq!(peer.bridge.connect(relayed(&hidden).await).await, Ok(hidden.id()));
    hidden.until_connected(peer.id()).await;
    let inbound = hidden.bridge.connections().into_iter().find(|it| it.peer == peer.id()).unwrap();
    assert!(inbound.address.to_string().contains("/p2p-circuit/p2p/"), "{inbound:?}");

    hidden.bridge.use_relays(Vec::new()).await;
    until("its last address to go", async || hidden.bridge.listening().await.is_empty()).await;
    let opened = tokio::time::timeout(TIMEOUT, hidden.bridge.open(peer.id(), "call")).await;
    opened.expect("the connection is stuck").unwrap();
    assert!(hidden.bridge.disconnect(peer.id()).await);
    hidden.until_disconnected(peer.id()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relayed_connection_gives_way_when_a_direct_one_becomes_possible() {
    let relay = Node::start(&|_| {});
    let [mut hidden, peer] = [(); 2].map(|()| Node::start(&|config| config.listen.clear()));
    hidden.bridge.use_relays(vec![relay.address().await]).await;
    assert_eq!(peer.bridge.connect(relayed(&hidden).await).await, Ok(hidden.id()));
    hidden.until_connected(peer.id()).await;
    let is_direct = |conn: &Connection| conn.peer == hidden.id() && conn.relay.is_none();
    hidden.bridge.listen("/ip4/127.0.0.1/tcp/0".parse().unwrap()).await.unwrap();
    let mut own = None;
    until("it to listen", async || {
        own = hidden.bridge.listening().await.into_iter().find(|it| !is_relayed(it));
        own.is_some()
    })
    .await;
    peer.bridge.add(own.unwrap()).await.unwrap();
    until("a direct connection", async || peer.bridge.connections().iter().any(is_direct)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relay_is_dropped_while_its_answer_is_on_the_way() {
    let relay = Node::start(&|_| {});
    let hidden = Node::start(&|config| config.listen.clear());
    let address = relay.address().await;
    assert_eq!(hidden.bridge.connect(address.clone()).await, Ok(relay.id()));
    // A relay accepts thirty requests in a burst.
    for step in 0..25 {
        hidden.bridge.use_relays(vec![address.clone()]).await;
        // It chooses the moment, and waits for nothing.
        std::thread::sleep(std::time::Duration::from_micros(100 * step));
        hidden.bridge.use_relays(Vec::new()).await;
    }
    hidden.bridge.use_relays(vec![address]).await;
    let peer = Node::start(&|config| config.listen.clear());
    assert_eq!(peer.bridge.connect(relayed(&hidden).await).await, Ok(hidden.id()));
}
