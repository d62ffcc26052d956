//! How a tunnel's frames are sent to its peers: to each by itself, [by UDP or a stream](super::way), or by gossip, which
//! goes to a few peers that forward it.

use std::str::FromStr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use synod_bridge::limits::MAX_GOSSIP;
use synod_bridge::{Bridge, PublishError};
use synod_udp_shim::tunnel::{MAX_FRAME_BYTES, MAX_SINGLE_BYTES};

// Gossip can carry the largest datagram, and streams all that gossip can.
const _: () = assert!(MAX_SINGLE_BYTES <= MAX_GOSSIP && MAX_GOSSIP <= MAX_FRAME_BYTES);

/// With `auto`, gossip begins above the first number of peers, and ends at the second.
const MAX_STREAMED: usize = 16;
const STREAMED_AGAIN: usize = 12;
/// How long frames are still sent over streams after subscribing to the topic. The gossip mesh has to form, and a node
/// that subscribes again is admitted to it after 10 s (gossipsub's back-off).
const SETTLING_TIME: Duration = Duration::from_secs(15);
/// The prefixes of a tunnel's topics, for frames with IPv4 and with IPv6. Builds without IPv6 do not subscribe to the
/// second one.
const PREFIXES: [&str; 2] = ["synod/tunnel/1/", "synod/tunnel/2/"];
/// An item in the list of a node's tunnels that says that it accepts frames with IPv6. It is not a valid tunnel name.
pub(crate) const IPV6: &str = "/ipv6";
/// Another such item: the node accepts frames with a time-to-live. Without it, a node of 0.5.0 sends none.
pub(crate) const TTL: &str = "/ttl";
/// And another: the node knows frames by UDP.
pub(crate) const UDP: &str = "/udp";

/// The `carry` option of a tunnel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Transport {
    /// UDP or streams to few peers, gossip to many.
    #[default]
    Auto,
    Streams,
    Gossip,
}

impl FromStr for Transport {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(Self::Auto),
            "streams" => Ok(Self::Streams),
            "gossip" => Ok(Self::Gossip),
            _ => Err(format!(
                "{text:?} is not a valid value for --carry: use auto, streams or gossip"
            )),
        }
    }
}

impl Transport {
    /// Whether to send by gossip to this number of peers, given whether gossip is in use.
    fn uses_gossip(self, is_used: bool, peers: usize) -> bool {
        match self {
            Self::Auto if is_used => peers > STREAMED_AGAIN,
            Self::Auto => peers > MAX_STREAMED,
            Self::Streams => false,
            Self::Gossip => true,
        }
    }
}

/// The transports that frames take at the moment: one, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ways {
    pub(super) streams: bool,
    pub(super) gossip: bool,
}

impl Ways {
    /// The maximum length of a frame.
    pub(super) fn max_frame_bytes(self) -> usize {
        if self.gossip { MAX_GOSSIP } else { MAX_FRAME_BYTES }
    }
}

/// The name of the tunnel that a topic belongs to.
pub(crate) fn tunnel_of_topic(topic: &str) -> Option<&str> {
    PREFIXES.iter().find_map(|prefix| topic.strip_prefix(prefix))
}

/// A tunnel's gossip topic, and another one for IPv6 if the tunnel carries it. All nodes with the tunnel subscribe,
/// however they send their own frames.
pub(super) struct Topic {
    names: Vec<String>,
    transport: Transport,
    bridge: Option<Bridge>,
    /// Whether gossip is the choice for the number of peers.
    is_chosen: AtomicBool,
    /// Whether it is, and its mesh has had the time to form.
    is_used: AtomicBool,
    subscribed: OnceLock<Instant>,
}

impl Topic {
    pub(super) fn new(
        tunnel: &str,
        has_ipv6: bool,
        transport: Transport,
        bridge: Option<&Bridge>,
    ) -> Self {
        let names = PREFIXES.iter().take(1 + usize::from(has_ipv6));
        Self {
            names: names.map(|prefix| format!("{prefix}{tunnel}")).collect(),
            transport,
            bridge: bridge.cloned(),
            is_chosen: AtomicBool::new(false),
            is_used: AtomicBool::new(false),
            subscribed: OnceLock::new(),
        }
    }

    /// Chooses the transport for this number of peers.
    pub(super) fn set_peers(&self, peers: usize) {
        let has_settled = self.subscribed.get().is_some_and(|at| at.elapsed() >= SETTLING_TIME);
        let is_chosen = self.transport.uses_gossip(self.is_chosen.load(Ordering::Relaxed), peers);
        self.is_chosen.store(is_chosen, Ordering::Relaxed);
        self.is_used.store(is_chosen && has_settled, Ordering::Relaxed);
    }

    /// Whether frames are currently sent by gossip alone.
    pub(super) fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Relaxed)
    }

    /// How to send. While the mesh forms, gossip is still the only way to a peer that has no stream. The other peers
    /// drop the second copy.
    pub(super) fn ways(&self, is_any_away: bool) -> Ways {
        let is_used = self.is_used();
        let is_needed = is_any_away && self.is_chosen.load(Ordering::Relaxed);
        Ways { streams: !is_used, gossip: is_used || is_needed }
    }

    pub(super) fn publish(&self, is_ipv6: bool, frame: &[u8]) -> Result<(), PublishError> {
        let topic = self.names.get(usize::from(is_ipv6));
        let (Some(bridge), Some(topic)) = (&self.bridge, topic) else { return Ok(()) };
        bridge.publish(topic, frame)
    }

    /// Subscribes, unless it has already.
    pub(super) async fn subscribe(&self) {
        let Some(bridge) = &self.bridge else { return };
        if self.subscribed.get().is_none() {
            for name in &self.names {
                if let Err(e) = bridge.subscribe(name).await {
                    return tracing::debug!("no subscription to {name}: {e}");
                }
            }
            let _ = self.subscribed.set(Instant::now());
        }
    }

    pub(super) async fn unsubscribe(&self) {
        if let Some(bridge) = &self.bridge {
            for name in &self.names {
                bridge.unsubscribe(name).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_have_streams_and_many_have_gossip_and_it_does_not_go_to_and_fro() {
        let (mut is_used, mut all) = (false, Vec::new());
        for peers in [0, 1, 16, 17, 16, 13, 12, 13, 16, 17, 255] {
            is_used = Transport::Auto.uses_gossip(is_used, peers);
            all.push(is_used);
        }
        let (streams, gossip) = (false, true);
        assert_eq!(
            all,
            [
                streams, streams, streams, gossip, gossip, gossip, streams, streams, streams,
                gossip, gossip
            ]
        );
        for peers in [0, 255] {
            assert!(!Transport::Streams.uses_gossip(true, peers));
            assert!(Transport::Gossip.uses_gossip(false, peers));
        }
    }

    #[test]
    fn gossip_that_has_not_settled_is_added_for_peers_that_are_away() {
        for (transport, peers, gossip) in [
            (Transport::Gossip, 2, true),
            (Transport::Auto, 17, true),
            (Transport::Auto, 16, false),
            (Transport::Streams, 17, false),
        ] {
            let topic = Topic::new("prices", false, transport, None);
            topic.set_peers(peers);
            assert_eq!(topic.ways(true), Ways { streams: true, gossip }, "{transport:?} {peers}");
            assert_eq!(topic.ways(false), Ways { streams: true, gossip: false });
        }
    }

    #[test]
    fn a_topic_is_its_tunnels_and_no_other() {
        let topic = |has_ipv6| Topic::new("prices", has_ipv6, Transport::Auto, None);
        assert!(topic(true).names.iter().all(|name| tunnel_of_topic(name) == Some("prices")));
        assert_eq!(topic(true).names[..1], topic(false).names);
        assert_eq!(tunnel_of_topic("synod/directory/1"), None);
        assert!("by pigeon".parse::<Transport>().unwrap_err().contains("use auto"));
    }
}
