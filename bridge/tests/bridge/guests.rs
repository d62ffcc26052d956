//! Peers that are no nodes, and the ways by which they come.

use crate::{Node, defaults, pair, until};
use libp2p::futures::{AsyncReadExt as _, AsyncWriteExt as _};
use std::sync::Arc;
use synod_bridge::book::split_peer_id;
use synod_bridge::raw::{Host, Key, StreamProtocol};
use synod_bridge::{Config, Event, Identity, Lane, PrivateKey};

const ECHO: StreamProtocol = StreamProtocol::new("/x/echo");

fn by_websocket(config: &mut Config) {
    config.listen = vec!["/ip4/127.0.0.1/tcp/0/ws".parse().unwrap()];
}

/// Starts a host that listens only through a node.
async fn behind(node: &Node) -> (Host, tokio::sync::mpsc::Receiver<synod_bridge::raw::Incoming>) {
    let relays = Arc::new([(node.id(), split_peer_id(&node.address().await).0)]);
    Host::start(&Key::generate(), &[], relays).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_of_a_private_network_speak_by_websocket_and_by_name() {
    let key = PrivateKey::generate();
    let private = move |config: &mut Config| {
        by_websocket(config);
        config.private = Some(key);
    };
    let (one, mut other) = pair(&private, &private).await;
    one.bridge.send(other.id(), Lane::Normal, vec![7; 3 << 20]).unwrap();
    let size = other.until("the message", |event| match event {
        Event::Message { bytes, .. } => Some(bytes.len()),
        _ => None,
    });
    assert_eq!(size.await, 3 << 20);
    let named = other.address().await.to_string().replace("/ip4/127.0.0.1/", "/dns4/localhost/");
    assert_eq!(Node::start(&private).bridge.connect(named.parse().unwrap()).await, Ok(other.id()));
    assert!(Node::start(&defaults).bridge.connect(other.address().await).await.is_err());
}

#[test]
fn a_secure_websocket_without_a_certificate_is_refused_in_words() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = Config::new(Identity::generate(), folder.path().into());
    config.listen = vec!["/ip4/127.0.0.1/tcp/0/wss".parse().unwrap()];
    assert!(synod_bridge::start(config).unwrap_err().to_string().contains("--listen-cert"));
}

#[tokio::test(flavor = "multi_thread")]
async fn guests_reach_each_other_through_a_relay_and_stay_out_of_the_address_book() {
    let node = Node::start(&|config| {
        by_websocket(config);
        config.relay = true;
    });
    let ((one, _), (other, mut incoming)) = (behind(&node).await, behind(&node).await);
    until("a reservation", async || !other.addresses().await.is_empty()).await;
    assert!(other.accept(ECHO));
    one.connect(other.id(), Vec::new()).await.unwrap();
    let mut there = one.open(other.id(), ECHO).await.unwrap();
    let mut here = incoming.recv().await.unwrap();
    assert_eq!((here.peer, here.protocol), (one.id(), ECHO));
    // More than a circuit carries without the option.
    let (sent, mut read) = (vec![1; 1 << 20], Vec::new());
    let send = async {
        there.write_all(&sent).await?;
        there.close().await
    };
    tokio::try_join!(send, here.stream.read_to_end(&mut read)).unwrap();
    assert_eq!(read, sent);
    other.refuse(ECHO.as_ref());
    assert_eq!(one.open(other.id(), ECHO).await.unwrap_err(), "protocol not supported");

    let named =
        async || node.bridge.guests().await.iter().filter(|it| it.program.is_some()).count();
    until("both to say who they are", async || named().await == 2).await;
    assert!(node.bridge.connections().is_empty());
    assert!(node.bridge.address_book().await.peers.is_empty());
    drop((one, there));
    until("one to be missed", async || named().await == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_is_not_relayed_by_any_node() {
    let node = Node::start(&by_websocket);
    let (guest, _) = behind(&node).await;
    until("the node to say why", async || {
        let all = node.bridge.guests().await;
        all.iter().any(|it| it.problem.as_ref().is_some_and(|why| why.contains("--relay")))
    })
    .await;
    assert!(guest.addresses().await.is_empty());
}
