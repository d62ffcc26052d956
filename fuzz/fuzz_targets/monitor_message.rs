//! Bytes are refused, or decode to a message that encodes to the same bytes. In a node's requests to its monitor,
//! groups are multicast or may be for broadcast, the address is a node's, and names contain no path.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::net::IpAddr;
use synod_udp_shim::network::monitor::{Message, Request};
use synod_udp_shim::tunnel::is_virtual;

fuzz_target!(|bytes: &[u8]| {
    let Ok(message) = Message::decode(bytes) else { return };
    assert_eq!(message.encode(), bytes);
    match message {
        Message::Request(Request::Open(open)) => {
            assert!(open.groups.groups().iter().all(IpAddr::is_multicast));
            assert!(is_virtual(open.address));
            assert!(!open.name.is_empty() && !open.name.contains(['/', '.', '\0']));
            assert!(open.tag.chars().all(|c| c.is_ascii_alphanumeric()));
        }
        Message::Request(Request::Join(spec)) => {
            let to = spec.group();
            assert!(to.ip().is_multicast() || to.ip().to_bits().trailing_ones() >= 2);
        }
        _ => {}
    }
});
