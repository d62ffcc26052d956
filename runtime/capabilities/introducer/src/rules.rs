//! What an introducer accepts, and its limits. Pure.

use crate::wire::{Discover, Register, Status};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use synod_bridge::peer_record::{self, Format};
use synod_bridge::{Multiaddr, PeerId};
use synod_net::peers::is_unprintable;

/// The bytes of a namespace, as the protocol has it.
const MAX_NAMESPACE_BYTES: usize = 255;
/// The bytes of a signed record. The largest RSA key and its signature take half of them.
pub(crate) const MAX_RECORD_BYTES: usize = 2048;
/// The seconds for which a registration is kept if it does not say, and at most: what the protocol recommends.
pub(crate) const DEFAULT_TTL: u64 = 2 * 3600;
pub(crate) const MAX_TTL: u64 = 72 * 3600;
/// The registrations in one answer, and their bytes. The cookie leads to further ones.
const MAX_FOUND: usize = 1000;
pub(crate) const MAX_FOUND_BYTES: usize = 64 << 10;
/// The registrations in a sample, each of which takes a search.
const MAX_SAMPLE: usize = 64;
/// The position in a cookie that asks for a sample. No registration ever has it.
const SAMPLE: u64 = u64::MAX;

/// How many registrations there may be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) peer: i64,
    pub(crate) network: i64,
    pub(crate) all: i64,
}

pub(crate) const LIMITS: Limits = Limits { peer: 32, network: 1024, all: 250_000 };

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("a namespace is text of 1 to {MAX_NAMESPACE_BYTES} bytes, without control characters")]
    Namespace,
    #[error("give a signed peer record of at most {MAX_RECORD_BYTES} bytes, with an address")]
    Record,
    #[error("a peer can only register itself")]
    OtherPeer,
    #[error("a registration lasts 1 to {MAX_TTL} seconds")]
    Ttl,
    #[error("the cookie does not belong to this namespace: ask without it")]
    Cookie,
    #[error("a peer may have {0} registrations: unregister one first")]
    PeerFull(i64),
    #[error("a network may have {0} registrations: try again when some have expired")]
    NetworkFull(i64),
    #[error("the introducer is full, with {0} registrations: try again later, or use another")]
    Full(i64),
    #[error("the introducer is busy: try again later")]
    Busy,
    #[error("the introducer cannot use its database: try again later")]
    Database,
}

impl Refusal {
    /// Returns its label in the metrics, and its status in the protocol.
    pub(crate) fn names(self) -> (&'static str, Status) {
        match self {
            Self::Namespace => ("namespace", Status::InvalidNamespace),
            Self::Record => ("record", Status::InvalidSignedPeerRecord),
            Self::OtherPeer => ("other_peer", Status::NotAuthorized),
            Self::Ttl => ("ttl", Status::InvalidTtl),
            Self::Cookie => ("cookie", Status::InvalidCookie),
            Self::PeerFull(_) => ("peer_full", Status::Unavailable),
            Self::NetworkFull(_) => ("network_full", Status::Unavailable),
            Self::Full(_) => ("full", Status::Unavailable),
            Self::Busy => ("busy", Status::Unavailable),
            Self::Database => ("database", Status::InternalError),
        }
    }
}

impl Limits {
    /// Checks that there is room for a registration beside these others.
    pub(crate) fn check(&self, of_peer: i64, of_network: i64, all: i64) -> Result<(), Refusal> {
        if of_peer >= self.peer {
            Err(Refusal::PeerFull(self.peer))
        } else if of_network >= self.network {
            Err(Refusal::NetworkFull(self.network))
        } else if all >= self.all {
            Err(Refusal::Full(self.all))
        } else {
            Ok(())
        }
    }
}

/// A registration that is well-formed, and signed by its peer.
#[derive(Clone, Debug)]
pub(crate) struct Registration {
    pub(crate) peer: PeerId,
    pub(crate) namespace: String,
    pub(crate) network: String,
    pub(crate) format: Format,
    pub(crate) ttl: u64,
    pub(crate) record: Vec<u8>,
}

/// A discovery that is well-formed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Search {
    /// None for all.
    pub(crate) namespace: Option<String>,
    pub(crate) start: Start,
    pub(crate) limit: usize,
}

/// Where a discovery begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// Behind a position in the order of arrival.
    After(u64),
    /// Anywhere. If all nodes asked for the first ones, all would dial the same few, which are also the likeliest to
    /// be gone. A server that does not know this cookie begins at its first registration, or refuses it.
    Sample,
}

/// Returns the network that a connection counts for: the block of addresses that one site commonly has.
pub(crate) fn network_of(origin: &Multiaddr) -> String {
    match synod_bridge::ip(origin).map(|ip| ip.to_canonical()) {
        Some(IpAddr::V4(ip)) => format!("{}/24", Ipv4Addr::from_bits(ip.to_bits() >> 8 << 8)),
        Some(IpAddr::V6(ip)) => format!("{}/48", Ipv6Addr::from_bits(ip.to_bits() >> 80 << 80)),
        // Names cost nothing, so all that this node has dialed by name are one network.
        None => "other".to_owned(),
    }
}

pub(crate) fn namespace(bytes: Option<Vec<u8>>) -> Result<String, Refusal> {
    let text = String::from_utf8(bytes.unwrap_or_default()).map_err(|_| Refusal::Namespace)?;
    let fits = (1..=MAX_NAMESPACE_BYTES).contains(&text.len());
    if fits && !text.contains(is_unprintable) { Ok(text) } else { Err(Refusal::Namespace) }
}

/// Reads a signed record whose addresses may be shown and handed on.
pub(crate) fn record(bytes: &[u8]) -> Option<peer_record::Record> {
    let record = (bytes.len() <= MAX_RECORD_BYTES).then(|| peer_record::verify(bytes))??;
    let is_unfit = |address: &Multiaddr| address.to_string().contains(is_unprintable);
    (!record.addresses.is_empty() && !record.addresses.iter().any(is_unfit)).then_some(record)
}

pub(crate) fn registration(
    peer: PeerId,
    network: &str,
    request: Register,
) -> Result<Registration, Refusal> {
    let namespace = namespace(request.namespace)?;
    let ttl = request.ttl.filter(|ttl| *ttl > 0).unwrap_or(DEFAULT_TTL);
    if ttl > MAX_TTL {
        return Err(Refusal::Ttl);
    }
    let bytes = request.record.unwrap_or_default();
    let record = record(&bytes).ok_or(Refusal::Record)?;
    if record.peer != peer {
        return Err(Refusal::OtherPeer);
    }
    let (network, format) = (network.to_owned(), record.format);
    Ok(Registration { peer, namespace, network, format, ttl, record: bytes })
}

/// Returns a cookie in the form that rust-libp2p insists on: eight bytes, and the namespace.
pub(crate) fn cookie(start: Start, namespace: Option<&str>) -> Vec<u8> {
    let position = match start {
        Start::After(position) => position,
        Start::Sample => SAMPLE,
    };
    [&position.to_be_bytes(), namespace.unwrap_or_default().as_bytes()].concat()
}

pub(crate) fn search(request: Discover) -> Result<Search, Refusal> {
    let asked = request.namespace.filter(|bytes| !bytes.is_empty());
    let namespace = asked.map(|bytes| namespace(Some(bytes))).transpose()?;
    let start = match request.cookie.filter(|bytes| !bytes.is_empty()) {
        None => Start::After(0),
        Some(cookie) => {
            let (position, of) = cookie.split_first_chunk().ok_or(Refusal::Cookie)?;
            if of != namespace.as_deref().unwrap_or_default().as_bytes() {
                return Err(Refusal::Cookie);
            }
            match u64::from_be_bytes(*position) {
                SAMPLE => Start::Sample,
                position => Start::After(position),
            }
        }
    };
    let max = if start == Start::Sample { MAX_SAMPLE } else { MAX_FOUND };
    let limit = request.limit.filter(|limit| *limit > 0).and_then(|it| usize::try_from(it).ok());
    Ok(Search { namespace, start, limit: limit.unwrap_or(max).min(max) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_bridge::Identity;

    fn request(by: &Identity, namespace: &[u8], addresses: &[&str]) -> Register {
        let addresses = addresses.iter().map(|it| it.parse().unwrap()).collect();
        let record = peer_record::sign(by, addresses, Format::Rust);
        Register { namespace: Some(namespace.to_vec()), record, ttl: None }
    }

    const AT: &str = "/ip4/192.0.2.1/tcp/1";

    #[test]
    fn what_is_wrong_with_a_registration_is_named() {
        let me = Identity::generate();
        let check = |request| registration(me.id(), "n", request).err();
        for name in ["chat", "чат 聊天 دردشة 👩\u{200d}💻", &"x".repeat(255)] {
            assert_eq!(check(request(&me, name.as_bytes(), &[AT])), None, "{name}");
        }
        let long = "я".repeat(128);
        let names = ["", "a\u{1b}[2J", "a\n", "\u{9b}", "a\u{202e}b", &long].map(str::as_bytes);
        for name in names.into_iter().chain([&b"\xff"[..]]) {
            assert_eq!(check(request(&me, name, &[AT])), Some(Refusal::Namespace), "{name:?}");
        }
        for addresses in [&[][..], &[AT; 200], &["/dns4/a\u{1b}b/tcp/1"]] {
            assert_eq!(check(request(&me, b"a", addresses)), Some(Refusal::Record));
        }
        assert_eq!(check(request(&Identity::generate(), b"a", &[AT])), Some(Refusal::OtherPeer));
        let for_ever = Register { ttl: Some(u64::MAX), ..request(&me, b"a", &[AT]) };
        assert_eq!(check(for_ever), Some(Refusal::Ttl));
    }

    #[test]
    fn a_network_is_a_block_of_addresses_and_a_relayed_peer_counts_for_its_relay() {
        let relay = PeerId::random();
        for (origin, network) in [
            ("/ip4/192.0.2.77/tcp/1", "192.0.2.0/24"),
            ("/ip6/::ffff:192.0.2.9/tcp/1", "192.0.2.0/24"),
            ("/ip6/2001:db8:1:ff::9/udp/1/quic-v1", "2001:db8:1::/48"),
            (&format!("/ip4/198.51.100.7/tcp/1/p2p/{relay}/p2p-circuit"), "198.51.100.0/24"),
            ("/dns4/example.org/tcp/1/ws", "other"),
        ] {
            assert_eq!(network_of(&origin.parse().unwrap()), network);
        }
    }

    proptest! {
        #[test]
        fn a_changed_record_is_refused_or_says_the_same(at: prop::sample::Index, by in 1..=255u8) {
            let me = Identity::generate();
            let mut bytes = request(&me, b"a", &[AT]).record.unwrap();
            let at = at.index(bytes.len());
            bytes[at] ^= by;
            if let Some(record) = record(&bytes) {
                prop_assert_eq!((record.peer, record.addresses), (me.id(), vec![AT.parse().unwrap()]));
            }
        }

        #[test]
        fn any_discovery_is_refused_or_bounded(
            namespace: Option<Vec<u8>>, limit: Option<u64>, cookie: Option<Vec<u8>>,
        ) {
            if let Ok(search) = search(Discover { namespace, limit, cookie }) {
                prop_assert!((1..=MAX_FOUND).contains(&search.limit));
            }
        }

        #[test]
        fn a_cookie_holds_for_its_namespace_only(position in 0..SAMPLE, name in "[a-zа-я]{1,9}") {
            let cookie = Some(cookie(Start::After(position), Some(&name)));
            let of = |namespace| search(Discover { namespace, limit: None, cookie: cookie.clone() });
            prop_assert_eq!(of(Some(name.into_bytes())).unwrap().start, Start::After(position));
            prop_assert_eq!(of(None), Err(Refusal::Cookie));
        }
    }
}
