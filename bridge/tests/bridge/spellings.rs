//! Addresses as people write them.

use synod_bridge::{PeerId, parse_address, parse_listen_address};

#[test]
fn each_spelling_is_its_multiaddress_with_and_without_an_id() {
    let id = PeerId::random();
    for (text, meant) in [
        ("192.0.2.1:7", "/ip4/192.0.2.1/tcp/7"),
        ("[::1]:7", "/ip6/::1/tcp/7"),
        (" a-0.b:7", "/dns/a-0.b/tcp/7"),
        ("tcp://alpha:7", "/dns/alpha/tcp/7"),
        ("ws://192.0.2.1:7", "/ip4/192.0.2.1/tcp/7/ws"),
        ("WS://alpha:7/", "/dns/alpha/tcp/7/ws"),
        ("ws://[::1]", "/ip6/::1/tcp/80/ws"),
        ("wss://alpha", "/dns/alpha/tcp/443/wss"),
        ("wss://alpha:7/peers", "/dns/alpha/tcp/7/x-parity-wss/%2Fpeers"),
        ("/ip6/::1/udp/7/quic-v1", "/ip6/::1/udp/7/quic-v1"),
    ] {
        assert_eq!(parse_address(text).unwrap().to_string(), meant);
        assert_eq!(parse_listen_address(text).unwrap().to_string(), meant);
        let named = parse_address(&format!("{text}/p2p/{id}")).unwrap();
        assert_eq!(named.to_string(), format!("{meant}/p2p/{id}"));
    }
}

#[test]
fn a_transport_alone_is_an_address_only_to_listen_on() {
    assert_eq!(parse_listen_address("ws").unwrap().to_string(), "/ip4/0.0.0.0/tcp/0/ws");
    for name in ["tcp", "quic", "ws", "wss"] {
        assert!(parse_listen_address(name).is_ok() && parse_address(name).is_err());
    }
}

#[test]
fn what_is_no_address_is_refused_with_the_reason() {
    for (text, why) in [
        ("alpha", "no port"),
        ("[::1]", "no port"),
        (":7", "no host"),
        ("ws://", "no host"),
        ("alpha:70000", "65535"),
        ("::1:7", "brackets"),
        ("[alpha]:7", "IPv6"),
        ("ws://ada@alpha:7", "the host must be"),
        ("alpha:7/ws", "only /p2p/ID"),
        ("http://alpha:7", "http://"),
        ("alpha:7/p2p/nobody", "is not an address"),
    ] {
        let error = parse_address(text).unwrap_err().to_string();
        assert!(error.contains(why) && error.contains("alpha:4001"), "{error}");
    }
}
