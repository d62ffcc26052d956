//! Networks on top of the bridge. The loopback interface stands for their device.

use crate::relays::relayed;
use crate::{Node, until};
use synod_bridge::{Carried, Config, PeerId};

fn hide(config: &mut Config) {
    config.is_hidden = |ip| ip.is_loopback();
}

fn lead_to(node: &Node, member: PeerId, carried: Carried) {
    node.bridge.set_overlay("office", move |peer, _| (peer == member).then_some(carried));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_is_not_dialed_through_itself_unless_that_is_asked_for() {
    let [gateway, behind, on_site] = [(); 3].map(|()| Node::start(&|_| {}));
    let address = gateway.address().await;
    let away = Node::start(&hide);
    let told = Node::start(&|config| {
        hide(config);
        config.peers = vec![address.clone()];
    });
    for node in [&away, &on_site, &told] {
        lead_to(node, gateway.id(), Carried::Behind);
    }
    let why = away.bridge.connect(address.clone()).await.unwrap_err().to_string();
    assert!(why.contains("through the private network"), "{why}");
    assert_eq!(away.bridge.connect(behind.address().await).await, Ok(behind.id()));

    lead_to(&away, gateway.id(), Carried::Own);
    for node in [&away, &on_site, &told] {
        assert_eq!(node.bridge.connect(address.clone()).await, Ok(gateway.id()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_in_an_overlay_does_not_replace_a_relayed_one() {
    let (relay, node) = (Node::start(&|_| {}), Node::start(&hide));
    let member = Node::start(&|config| config.listen.clear());
    lead_to(&node, member.id(), Carried::Own);
    member.bridge.use_relays(vec![relay.address().await]).await;
    assert_eq!(node.bridge.connect(relayed(&member).await).await, Ok(member.id()));

    // Without the id, a peer that is connected is dialed all the same.
    drop(member.bridge.connect(node.bridge.listening().await[0].clone()).await);
    until("the refusal", async || {
        let (_, entries) = node.bridge.journal().read();
        entries.iter().any(|it| it.reason.contains("through the private network"))
    })
    .await;
    let all = node.bridge.connections().into_iter().filter(|it| it.peer == member.id());
    assert_eq!(all.map(|it| it.relay.is_some()).collect::<Vec<_>>(), [true]);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_connection_is_made_with_an_alias() {
    let far = Node::start(&|_| {});
    let node = Node::start(&|_| {});
    lead_to(&node, far.id(), Carried::Alias);
    let why = node.bridge.connect(far.address().await).await.unwrap_err().to_string();
    assert!(why.contains("or the tunnel"), "{why}");

    drop(far.bridge.connect(node.address().await).await);
    until("the refusal", async || {
        let (_, entries) = node.bridge.journal().read();
        entries.iter().any(|it| it.reason.contains("or the tunnel"))
    })
    .await;
    assert!(node.bridge.connections().is_empty());
}
