//! How a page names a peer.

use serde_json::{Map, Value};
use synod_bridge::book::split_peer_id;
use synod_bridge::{Multiaddr, PeerId};

/// A peer, and where it may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    /// The peer.
    pub(crate) peer: PeerId,
    /// Its addresses, without its id.
    pub(crate) addresses: Vec<Multiaddr>,
}

impl Target {
    /// Reads a peer's id, an address that ends in one, or `/addrs/` and the Ascii85 of `{"peerID": …, "addrs": […]}`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if let Some(encoded) = text.strip_prefix("/addrs/") {
            return Self::of_json(
                &ascii85(encoded).ok_or("what follows /addrs/ is not valid Ascii85")?,
            );
        }
        if !text.starts_with('/') {
            return Ok(Self { peer: peer_id(text)?, addresses: Vec::new() });
        }
        let address = text.parse().map_err(|e| format!("invalid address: {e}"))?;
        let (address, peer) = split_peer_id(&address);
        let peer = peer.ok_or("the address does not end in /p2p/ID")?;
        Ok(Self {
            peer,
            addresses: Some(address).filter(|it| !it.is_empty()).into_iter().collect(),
        })
    }

    fn of_json(json: &[u8]) -> Result<Self, String> {
        let fields: Map<String, Value> = serde_json::from_slice(json)
            .map_err(|e| format!("what follows /addrs/ holds no JSON object: {e}"))?;
        // Go reads keys in any case.
        let field = |name: &str| fields.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
        let peer = field("peerID").and_then(|(_, peer)| peer.as_str());
        let peer = peer_id(peer.ok_or("what follows /addrs/ has no peerID")?)?;
        let all = field("addrs").and_then(|(_, all)| all.as_array()).into_iter().flatten();
        // Other programs have transports of which this one knows nothing.
        let addresses = all.filter_map(|address| address.as_str()?.parse().ok());
        Ok(Self { peer, addresses: addresses.map(|address| split_peer_id(&address).0).collect() })
    }
}

fn peer_id(text: &str) -> Result<PeerId, String> {
    // Base 58 takes a time that grows with the square of the length.
    let peer = Some(text).filter(|text| text.len() <= 128).and_then(|text| text.parse().ok());
    peer.ok_or_else(|| "invalid peer id".to_owned())
}

/// Decodes Ascii85 without the delimiters `<~` and `~>`.
fn ascii85(text: &str) -> Option<Vec<u8>> {
    let (mut bytes, mut group) = (Vec::new(), Vec::new());
    let word = |digits: &[u8]| {
        let padded = digits.iter().copied().chain([84; 5]).take(5);
        u32::try_from(padded.fold(0, |sum: u64, digit| sum * 85 + u64::from(digit))).ok()
    };
    for letter in text.bytes().filter(|letter| !letter.is_ascii_whitespace()) {
        match letter {
            b'z' if group.is_empty() => bytes.extend([0; 4]),
            b'!'..=b'u' => group.push(letter - b'!'),
            _ => return None,
        }
        if group.len() == 5 {
            bytes.extend(word(&group)?.to_be_bytes());
            group.clear();
        }
    }
    match group.len() {
        0 => {}
        1 => return None,
        count => bytes.extend(&word(&group)?.to_be_bytes()[..count - 1]),
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: &str = "QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN";

    #[test]
    fn ascii85_is_that_of_the_original_client() {
        let text = r#"HQmE?ATC@1,!$oFD,=eTE[!%Y@:WnhF!<YL+tmYL1bUR91+k@81bWr\E%`pi?$u"#;
        let json = r#"{"peerID":"QmPeer","addrs":["/ip4/1.2.3.4/tcp/1"]}"#;
        assert_eq!(ascii85(text).unwrap(), json.as_bytes());
        assert_eq!(ascii85("z 5l").unwrap(), b"\0\0\0\0A");
        for wrong in ["!", "!z", "uuuuu", "v", "é"] {
            assert_eq!(ascii85(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_peer_is_named_in_three_ways() {
        let (peer, address) = (PEER.parse().unwrap(), "/ip4/192.0.2.1/tcp/1");
        let there = Ok(Target { peer, addresses: vec![address.parse().unwrap()] });
        assert_eq!(Target::parse(PEER), Ok(Target { peer, addresses: Vec::new() }));
        assert_eq!(Target::parse(&format!("{address}/p2p/{PEER}")), there);
        let json = format!(r#"{{"PeerID":"{PEER}","type":1,"Addrs":["/other/1","{address}"]}}"#);
        assert_eq!(Target::of_json(json.as_bytes()), there);
        for wrong in ["", "QmPeer", address, "/addrs/", "/addrs/v", "/addrs/HbR"] {
            assert!(Target::parse(wrong).is_err(), "{wrong}");
        }
    }
}
