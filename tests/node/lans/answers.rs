//! An agent that answers the ordered datagrams of devices and programs at other sites.

use super::MEMBER;
use super::places::Places;
use crate::hosts::{TO, is_silent, receive};
use serde_json::json;

/// Repeats each datagram to the group, and to the sender behind a `!`.
const PARROT: &str = r#"
:- use_module(library(synod)).
:- replicated(heard/1).
on(datagram(bytes(Bs), [group(Group), from(From)|_])) :-
    assertz(heard(Bs)),
    datagram_send(From, bytes([!|Bs])),
    datagram_send(Group, bytes(Bs)).
"#;

#[test]
fn an_agent_answers_the_socket_that_has_asked() {
    let test = "lans::answers::an_agent_answers_the_socket_that_has_asked";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &[]) else { return };
    places.serve(&["a2", "b2"], "--preset swi --order home");
    places.sh("net", "ip route add default dev br0");
    let (node, program) = (places.node("net"), places.world("net").program("a.pl", PARROT));
    node.run_agent(&program, "a", json!({"max_time_ms": 60_000}));

    // Both devices are 192.168.1.10:5000, and the agent's node has no tunnel.
    let devices = ["a10", "b10"].map(|host| (host, places.socket(host, 5000, None)));
    for (host, device) in devices.iter().cycle().take(20) {
        device.send_to(host.as_bytes(), TO).unwrap();
    }
    for (host, device) in devices.iter().cycle().take(20) {
        assert_eq!(receive(device).0, format!("!{host}").as_bytes());
    }
    node.wait_query("a", "count_facts(heard(_), 40)");

    let members = ["a10", "b10"].map(|host| places.socket(host, TO.port(), MEMBER));
    node.query("a", "datagram_send(ip(239,0,0,2):20005, bytes(\"all\"))");
    for member in &members {
        while receive(member).0 != b"all" {}
    }

    places.synod("net", "tunnel add t --space home --preset swi --order home");
    let asker = places.on("net", || std::net::UdpSocket::bind("203.0.113.1:0").unwrap());
    asker.set_read_timeout(Some(crate::world::TIMEOUT)).unwrap();
    asker.send_to(b"host", TO).unwrap();
    assert_eq!(receive(&asker).0, b"!host");
    node.wait_query("a", "count_facts(heard(_), 43)");

    places.synod("net", &format!("rebuild a {program}"));
    assert!(devices.iter().all(|(_, device)| is_silent(device)) && is_silent(&asker));
    assert_eq!(node.query("a", "heard(Bs)").len(), 43);
}
