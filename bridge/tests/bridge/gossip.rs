//! Gossip, with the cases in which gossipsub has lost messages.

use crate::dead::Proxy;
use crate::{Node, defaults, pair, until};
use std::collections::BTreeSet;
use std::time::Duration;
use synod_bridge::limits::{MAX_GOSSIP, MAX_TOPICS};
use synod_bridge::{Config, Event, PublishError, SubscribeError};

async fn gossip(node: &mut Node) -> (String, Vec<u8>) {
    node.until("gossip", |event| match event {
        Event::Gossip { topic, bytes, .. } => Some((topic.to_string(), bytes.into_vec())),
        _ => None,
    })
    .await
}

/// Starts two nodes that receive each other's gossip.
async fn neighbours() -> (Node, Node) {
    let (mut one, mut other) = pair(&defaults, &defaults).await;
    for node in [&one, &other] {
        node.bridge.subscribe("t").await.unwrap();
    }
    flows(&one, &mut other).await;
    flows(&other, &mut one).await;
    (one, other)
}

/// Publishes until the first message arrives, since subscriptions take a while to spread.
async fn flows(from: &Node, to: &mut Node) {
    let (publisher, id) = (from.bridge.clone(), from.id());
    let publishing = tokio::spawn(async move {
        loop {
            publisher.publish("t", b"ready?").unwrap();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    to.until("the first gossip", |event| match event {
        Event::Gossip { from, .. } if from == id => Some(()),
        _ => None,
    })
    .await;
    publishing.abort();
    let _ = publishing.await;
    // Skips the other messages, which tests must not count.
    from.bridge.publish("t", b"begin").unwrap();
    while gossip(to).await.1 != b"begin" {}
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_messages_all_come_with_their_author_and_topic() {
    let (one, mut other) = neighbours().await;
    for _ in 0..3 {
        one.bridge.publish("t", b"same").unwrap();
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    for _ in 0..3 {
        let id = one.id();
        other
            .until("a message", |event| match event {
                Event::Gossip { topic, from, bytes } => {
                    assert_eq!((&*topic, from, &*bytes), ("t", id, &b"same"[..]));
                    Some(())
                }
                _ => None,
            })
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_datagrams_5_ms_apart_all_come() {
    let (one, mut other) = neighbours().await;
    let publisher = one.bridge.clone();
    let publishing = tokio::spawn(async move {
        for n in 0..100u8 {
            publisher.publish("t", &vec![n; 65_507]).unwrap();
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    });
    let mut received = BTreeSet::new();
    while received.len() < 100 {
        let (_, bytes) = gossip(&mut other).await;
        assert!(bytes.len() == 65_507 && bytes.iter().all(|byte| *byte == bytes[0]));
        received.insert(bytes[0]);
    }
    publishing.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn bursts_of_sixty_large_messages_all_come_and_so_does_what_follows() {
    let (one, mut other) = neighbours().await;
    for burst in 0..5u8 {
        for n in 0..60u8 {
            let mut message = vec![burst; 60_000];
            message[0] = n;
            one.bridge.publish("t", &message).unwrap();
        }
        let mut received = BTreeSet::new();
        while received.len() < 60 {
            let (_, bytes) = gossip(&mut other).await;
            assert_eq!((bytes.len(), bytes[1]), (60_000, burst));
            received.insert(bytes[0]);
        }
    }
    one.bridge.publish("t", b"small").unwrap();
    assert_eq!(gossip(&mut other).await.1, b"small");
}

#[tokio::test(flavor = "multi_thread")]
async fn small_messages_travel_together_in_order_and_none_is_lost() {
    let (one, mut other) = neighbours().await;
    let before = one.bridge.stats().gossip_frames_out;
    let publisher = one.bridge.clone();
    let publishing = tokio::spawn(async move {
        for n in 0..50_000u32 {
            let mut message = [0; 100];
            message[..4].copy_from_slice(&n.to_be_bytes());
            while publisher.publish("t", &message).is_err() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
    });
    for n in 0..50_000u32 {
        let (_, bytes) = gossip(&mut other).await;
        assert_eq!((bytes.len(), &bytes[..4]), (100, &n.to_be_bytes()[..]));
    }
    publishing.await.unwrap();
    let frames = one.bridge.stats().gossip_frames_out - before;
    assert!(frames < 5000, "{frames} frames: they do not travel together");
    assert_eq!(other.bridge.stats().gossip_dropped, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_restarts_under_its_identity_is_heard_again_and_hears() {
    let (mut one, other) = (Node::start(&defaults), Node::start(&defaults));
    let proxy = Proxy::to(&other).await;
    let (identity, id) = (other.identity.clone(), other.id());
    one.bridge.connect(proxy.address.clone()).await.unwrap();
    one.until_connected(id).await;
    one.bridge.subscribe("t").await.unwrap();
    let folder = other.folder;
    let back = one.address().await;
    // Its old connection still seems alive when it returns.
    proxy.cut().await;
    other.bridge.close().await;
    let mut again =
        Node::start_as(identity, folder, &move |config| config.peers = vec![back.clone()]);
    again.bridge.subscribe("t").await.unwrap();
    one.until("its restart to be seen", |event| {
        matches!(event, Event::Disconnected { peer } if peer == id).then_some(())
    })
    .await;
    one.until_connected(id).await;
    flows(&again, &mut one).await;
    flows(&one, &mut again).await;
    assert!(one.bridge.stats().restarts >= 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn gossip_reaches_those_beyond_the_neighbours() {
    let nodes: Vec<Node> = (0..4).map(|_| Node::start(&defaults)).collect();
    for pair in nodes.windows(2) {
        pair[0].bridge.connect(pair[1].address().await).await.unwrap();
    }
    for node in &nodes {
        node.bridge.subscribe("t").await.unwrap();
    }
    let mut nodes = nodes;
    let mut last = nodes.pop().unwrap();
    flows(&nodes[0], &mut last).await;
}

/// Uses the most topics with the longest names. Connected peers learn of them one by one, new ones all at once.
#[tokio::test(flavor = "multi_thread")]
async fn every_topic_that_is_allowed_is_heard_whoever_came_first() {
    // Ten times as many beacons, and the usual time for them: on a busy machine they wait behind the subscriptions.
    let soon = |config: &mut Config| {
        config.limits.beacon_interval /= 10;
        config.limits.beacons_missed *= 10;
    };
    let (one, mut other) = pair(&soon, &soon).await;
    let topic = |n: usize| format!("{n:0>255}");
    let all = MAX_TOPICS - 1;
    for node in [&one, &other] {
        let subscribing = (0..all).map(|n| {
            let bridge = node.bridge.clone();
            tokio::spawn(async move { bridge.subscribe(&topic(n)).await })
        });
        for subscribed in subscribing.collect::<Vec<_>>() {
            subscribed.await.unwrap().unwrap();
        }
        assert_eq!(node.bridge.subscribe("more").await, Err(SubscribeError::TooMany));
    }
    // It has no subscriptions, but has to know those of others to publish.
    let late = Node::start(&soon);
    late.bridge.connect(one.address().await).await.unwrap();
    for n in [0, all / 2, all - 1] {
        for from in [&one, &late] {
            let (publisher, topic) = (from.bridge.clone(), topic(n));
            let expected = topic.clone();
            let publishing = tokio::spawn(async move {
                while publisher.publish(&topic, b"heard?").is_ok() {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            });
            let id = from.id();
            other
                .until("gossip", |event| match event {
                    Event::Gossip { topic, from, .. } => {
                        (*topic == *expected && from == id).then_some(())
                    }
                    _ => None,
                })
                .await;
            publishing.abort();
        }
    }
    // The topic for beacons has room beside all others.
    let before = [&one, &other, &late].map(|node| (node, node.bridge.stats().beacons_in));
    for (node, before) in before {
        until("more beacons", async || node.bridge.stats().beacons_in >= before + 4).await;
        assert_eq!((node.bridge.stats().deaf, node.bridge.stats().disconnected), (0, 0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_nobody_subscribes_to_comes_to_nobody() {
    let (one, mut other) = neighbours().await;
    other.bridge.subscribe("u").await.unwrap();
    assert!(other.bridge.unsubscribe("u").await);
    assert!(!other.bridge.unsubscribe("u").await, "it is unsubscribed already");
    one.bridge.publish("u", b"not for you").unwrap();
    one.bridge.publish("v", b"nor this").unwrap();
    tokio::time::sleep(Duration::from_millis(20)).await;
    one.bridge.publish("t", b"but this").unwrap();
    assert_eq!(gossip(&mut other).await, ("t".into(), b"but this".to_vec()));
}

#[tokio::test(flavor = "multi_thread")]
async fn names_sizes_and_the_queue_are_bounded() {
    let node = Node::start(&|config| config.limits.gossip_queue = 100_000);
    assert_eq!(node.bridge.publish("", b"x"), Err(PublishError::Name));
    assert_eq!(node.bridge.publish(&"x".repeat(256), b"x"), Err(PublishError::Name));
    let large = vec![0; MAX_GOSSIP + 1];
    assert_eq!(node.bridge.publish("t", &large), Err(PublishError::TooLarge(large.len())));
    let full = (0..1000).find_map(|_| node.bridge.publish("t", &[0; 30_000]).err());
    assert!(matches!(full, Some(PublishError::Full { .. })), "{full:?}");
    assert_eq!(node.bridge.stats().gossip_queue_full, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_that_does_not_read_loses_gossip_and_nothing_else() {
    let (one, mut other) = pair(&defaults, &|config| config.limits.gossip_inflow = 50_000).await;
    for node in [&one, &other] {
        node.bridge.subscribe("t").await.unwrap();
    }
    flows(&one, &mut other).await;
    for _ in 0..100 {
        one.bridge.publish("t", &[0; 10_000]).unwrap();
    }
    until("it is dropped", async || other.bridge.stats().gossip_dropped > 0).await;
    one.bridge.send(other.id(), synod_bridge::Lane::Normal, b"a message".to_vec()).unwrap();
    other.until("the message", |event| matches!(event, Event::Message { .. }).then_some(())).await;
}

/// Of two connections one is closed, with whatever is on its way.
#[tokio::test(flavor = "multi_thread")]
async fn no_subscription_is_lost_with_a_redundant_connection() {
    for _ in 0..10 {
        let (one, mut other) = (Node::start(&defaults), Node::start(&defaults));
        let (to_one, to_other) = (one.address().await, other.address().await);
        let mut topics = BTreeSet::new();
        let subscribe = async {
            while topics.len() < 200 {
                let topic = format!("t{}", topics.len());
                other.bridge.subscribe(&topic).await.unwrap();
                topics.insert(topic);
                tokio::task::yield_now().await;
            }
        };
        let (a, b, ()) =
            tokio::join!(one.bridge.add(to_other), other.bridge.add(to_one), subscribe);
        assert!(a.is_ok() && b.is_ok());
        // Publishing again at a fixed pace would flood a busy machine, until all frames expire in the router's queue.
        let mut pause = Duration::from_millis(10);
        until("gossip on each topic", async || {
            topics.iter().for_each(|topic| one.bridge.publish(topic, b"x").unwrap());
            while !topics.is_empty()
                && let Ok(event) = tokio::time::timeout(pause, other.events.recv()).await
            {
                if let Event::Gossip { topic, .. } = event.unwrap() {
                    topics.remove(&*topic);
                }
            }
            pause *= 2;
            topics.is_empty()
        })
        .await;
    }
}
