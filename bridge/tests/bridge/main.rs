//! Tests of the public API, with nodes on the loopback interface.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests")]

mod dead;
mod gossip;
mod guests;
mod hostile;
mod lanes;
mod overlays;
mod peers;
mod relays;
mod spellings;
mod streams;

use std::time::Duration;
use synod_bridge::{Bridge, Config, Event, Events, Identity, Multiaddr, PeerId};
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Node {
    pub(crate) bridge: Bridge,
    pub(crate) events: Events,
    pub(crate) identity: Identity,
    pub(crate) folder: TempDir,
}

/// A change to the default configuration.
pub(crate) type Change<'a> = &'a dyn Fn(&mut Config);

impl Node {
    pub(crate) fn start(change: Change<'_>) -> Self {
        Self::start_as(Identity::generate(), tempfile::tempdir().unwrap(), change)
    }

    pub(crate) fn start_as(identity: Identity, folder: TempDir, change: Change<'_>) -> Self {
        let mut config = Config::new(identity.clone(), folder.path().into());
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
        // The node makes no connections by itself.
        config.limits.peers = 0;
        change(&mut config);
        let (bridge, events) = synod_bridge::start(config).unwrap();
        Self { bridge, events, identity, folder }
    }

    pub(crate) fn id(&self) -> PeerId {
        self.bridge.id()
    }

    pub(crate) async fn address(&self) -> Multiaddr {
        self.bridge.listening().await[0].clone().with_p2p(self.id()).unwrap()
    }

    /// Waits for an event for which `pick` returns a value, and ignores all others.
    pub(crate) async fn until<T>(
        &mut self,
        what: &str,
        mut pick: impl FnMut(Event) -> Option<T>,
    ) -> T {
        let found = async {
            loop {
                let event = self.events.recv().await.expect("the bridge has ended");
                if let Some(found) = pick(event) {
                    return found;
                }
            }
        };
        let found = tokio::time::timeout(TIMEOUT, found).await;
        found.unwrap_or_else(|_| panic!("{what} did not come; {:#?}", self.bridge.stats()))
    }

    pub(crate) async fn until_connected(&mut self, with: PeerId) {
        self.until("the connection", |event| match event {
            Event::Connected { peer, .. } if peer == with => Some(()),
            _ => None,
        })
        .await;
    }

    pub(crate) async fn until_disconnected(&mut self, from: PeerId) {
        self.until("the end of the connection", |event| match event {
            Event::Disconnected { peer } if peer == from => Some(()),
            _ => None,
        })
        .await;
    }
}

pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting)
        .await
        .unwrap_or_else(|_| panic!("{what}: it never held"));
}

/// Starts two nodes and connects them.
pub(crate) async fn pair(one: Change<'_>, other: Change<'_>) -> (Node, Node) {
    let (mut one, mut other) = (Node::start(one), Node::start(other));
    one.bridge.connect(other.address().await).await.unwrap();
    one.until_connected(other.id()).await;
    other.until_connected(one.id()).await;
    (one, other)
}

pub(crate) fn defaults(_: &mut Config) {}
