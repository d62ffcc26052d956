//! Tests of broadcast: through tunnels, and for agents.

use crate::hosts::{TO, hosts, is_silent, receive};
use serde_json::json;

#[test]
fn broadcast_crosses_with_its_time_to_live_and_is_answered() {
    let test = "tunnel_broadcast::broadcast_crosses_with_its_time_to_live_and_is_answered";
    let Some(hosts) = hosts(test, 2) else { return };
    let listener = hosts.member(1);
    let rules = "table ip check { chain input { type filter hook input priority 0;
                     udp dport { 20005, 5000 } udp length > 8 ip ttl != 77 drop; }; }";
    (0..2).for_each(|n| hosts.sites.filter(n, rules));
    listener.set_ttl(77).unwrap();
    // The source has a stand-in with both captures: the other host has its address, too.
    for (capture, at, subnet) in
        [("mirror", "172.21.0.2:5000", "172.21.0.255"), ("join", "0.0.0.0:5000", "10.78.0.255")]
    {
        hosts.add_everywhere(&json!({"groups": [], "broadcast": true, "capture": capture}));
        let asks = hosts.socket(0, at);
        asks.set_broadcast(true).and_then(|()| asks.set_ttl(77)).unwrap();
        for to in ["255.255.255.255", subnet] {
            asks.send_to(to.as_bytes(), (to, TO.port())).unwrap();
            let (bytes, source) = receive(&listener);
            assert_eq!(bytes, to.as_bytes(), "{capture}");
            listener.send_to(b"here", source).unwrap();
            assert_eq!(receive(&asks).0, b"here", "{capture}");
        }
        assert!(is_silent(&listener), "{capture}");
        (0..2).for_each(|n| drop(hosts.remove(n)));
    }
}

const HEARS: &str = ":- use_module(library(synod)).
:- replicated(heard/2).
on(datagram(term(ping(N)), [group(Group), _, _, _, position(_)])) :- assertz(heard(Group, ping(N))), udp_send(Group, pong(N)).
on(datagram(bytes(Bs), [group(Group), _, _, _, position(_)])) :- assertz(heard(Group, Bs)).
";

#[test]
fn agents_hear_and_send_broadcast_and_get_it_as_events() {
    let test = "tunnel_broadcast::agents_hear_and_send_broadcast_and_get_it_as_events";
    let Some(hosts) = hosts(test, 1) else { return };
    let node = hosts.node(0);
    node.post("/v1/spaces", &json!({"name": "bank"}));
    let options = json!({"multicast": ["255.255.255.255:20005"], "max_time_ms": 60_000});
    node.run_kept(&hosts.places[0].world.program("a.pl", HEARS), "a", options);
    hosts.add(0, json!({"groups": [], "broadcast": true, "order": "bank"}));
    let (listener, sender) = (hosts.member(0), hosts.socket(0, "0.0.0.0:0"));
    sender.set_broadcast(true).unwrap();
    for (n, to) in ["255.255.255.255", "10.78.0.255"].into_iter().enumerate() {
        let ping = format!("%-prolog-\nsend(ping({n}))");
        sender.send_to(ping.as_bytes(), (to, TO.port())).unwrap();
        assert_eq!(receive(&listener).0, ping.as_bytes());
        let pong = String::from_utf8(receive(&listener).0).unwrap();
        assert!(pong.contains(&format!("'pong'({n})")), "{pong}");
        node.wait_query("a", &format!("heard(ip(255,255,255,255):20005, ping({n}))"));
    }
    sender.send_to(b"plain", ("10.78.0.255", TO.port())).unwrap();
    node.wait_query("a", "heard(ip(255,255,255,255):_, \"plain\")");
}
