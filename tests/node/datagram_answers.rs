//! Agents that send bytes by `datagram_send/2`. `lans/answers.rs` has the answers through tunnels.

use crate::support::{has_swi, in_namespace};
use crate::tunnel_lo::WATCHED_ROUTE;
use crate::world::{TIMEOUT, World, wait_for};
use serde_json::json;
use socket2::SockRef;
use std::net::{Ipv4Addr, UdpSocket};

const GROUP: (Ipv4Addr, u16) = (Ipv4Addr::new(224, 0, 0, 251), 5353);

/// Repeats each datagram to the group and to the sender.
const PARROT: &str = r#"
:- use_module(library(synod)).
:- replicated(heard/1).
on(datagram(bytes("later"), [_, from(From)|_])) :- !, after(0, From).
on(datagram(Data, [group(Group), from(From)|_])) :-
    assertz(heard(From)),
    datagram_send(Group, Data),
    datagram_send(From, Data),
    Data \= bytes("fail").
on(timer(From)) :- datagram_send(From, bytes([0, 255])).
"#;

fn answers(engine: &str) {
    let world = World::new();
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/numbers.pl");
    world.run_ok(["test", "--engine", engine, example]);
    let node = world.up(&[]);
    let options =
        json!({"multicast": ["224.0.0.251:5353"], "max_time_ms": 60_000, "engine": engine});
    let program = world.program("a.pl", PARROT);
    node.run_agent(&program, "a", options);
    let asker = UdpSocket::bind("127.0.0.1:0").unwrap();
    asker.set_read_timeout(Some(TIMEOUT)).unwrap();
    let ask = |bytes: &[u8]| {
        asker.send_to(bytes, GROUP).unwrap();
        let mut answer = vec![0; 1 << 16];
        let (len, from) = asker.recv_from(&mut answer).unwrap();
        (answer[..len].to_vec(), from.port())
    };
    asker.send_to(b"fail", GROUP).unwrap();
    for len in [0, 1, 256, 256, 65_507] {
        let bytes: Vec<u8> = (0..=255).cycle().take(len).collect();
        assert!(ask(&bytes).0 == bytes, "{len}");
    }
    let mdns =
        b"\0\0\x84\0\0\0\0\x01\0\0\0\0\x01a\x05local\0\0\x01\0\x01\0\0\0\x78\0\x04\x0a\0\0\x01";
    assert_eq!(ask(mdns), (mdns.to_vec(), 5353));
    world.run_ok(["replay", "--agent", &program]);
    // An echo would have been handled before this, and an answer of the replay would come first.
    assert_eq!(ask(b"later").0, [0, 255]);
    assert_eq!(node.query("a", "heard(From)").len(), 6);

    for (arguments, error) in [
        ("_, bytes([])", "instantiation_error"),
        ("ip(127,0,0,256):1, bytes([])", "domain_error(udp_address, _)"),
        ("ip(127,0,0,1):1, bytes([1|_])", "instantiation_error"),
        ("ip(127,0,0,1):1, bytes(\"\u{100}\")", "domain_error(bytes, _)"),
        ("ip(127,0,0,1):1, \"text\"", "domain_error(bytes, _)"),
        (&format!("ip(127,0,0,1):1, bytes(\"{}\")", "x".repeat(65_508)), "resource_error(_)"),
    ] {
        let goal = format!("catch((datagram_send({arguments}), false), error({error}, _), true)");
        assert_eq!(node.query("a", &goal).len(), 1, "{error}");
    }
    let stranger = UdpSocket::bind("127.0.0.1:7000").unwrap();
    for to in ["127.0.0.1:7000", "239.0.0.9:7000"] {
        node.query("a", &format!("datagram_send('{to}', bytes([1]))"));
        let refusal = format!("nothing was sent to {to}");
        wait_for("the refusal", || node.log("a").iter().any(|line| line.contains(&refusal)));
    }
    let warnings = node.get("/v1/status")["warnings"].to_string();
    assert!(warnings.contains("a: 2 of its datagrams were not sent"), "{warnings}");
    stranger.set_nonblocking(true).unwrap();
    assert!(stranger.recv(&mut [0]).is_err());
    node.down();
}

#[test]
fn an_agent_answers_with_bytes() {
    let test = "datagram_answers::an_agent_answers_with_bytes";
    in_namespace(test, "ip route add 224.0.0.0/4 dev lo", || answers("scryer"));
}

#[test]
fn an_agent_answers_with_bytes_on_swi() {
    let test = "datagram_answers::an_agent_answers_with_bytes_on_swi";
    if has_swi(test) {
        in_namespace(test, "ip route add 224.0.0.0/4 dev lo", || answers("swi"));
    }
}

#[test]
fn an_agent_that_is_far_behind_answers_each_sender_in_order() {
    let test = "datagram_answers::an_agent_that_is_far_behind_answers_each_sender_in_order";
    in_namespace(test, WATCHED_ROUTE, || {
        let world = World::on_loopback();
        let node = world.up(&[]);
        let text = ":- use_module(library(synod)).
            on(datagram(Message, Details)) :- memberchk(from(From), Details), datagram_send(From, Message).";
        let (program, options) = (world.program("a.pl", text), json!({"max_time_ms": 60_000}));
        node.run_agent(&program, "a", options.clone());
        world.run_ok(["agent", "stop", "a"]);
        world.run_ok(
            "tunnel add t --group 239.0.0.2 --port 20005 --capture lo --order local".split(' '),
        );
        let askers = ["127.0.0.1:0", "127.0.0.2:0"].map(|at| UdpSocket::bind(at).unwrap());
        for n in 0..100 {
            // Runs of one sender, with equal lengths and with different ones.
            let asker = &askers[n / 25 % 2];
            SockRef::from(asker).set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
            asker.send_to(n.to_string().as_bytes(), "239.0.0.2:20005").unwrap();
        }
        wait_for("them to be ordered", || node.get("/v1/tunnels")[0]["order"]["datagrams"] == 100);
        // More than a node keeps of its log in memory.
        for _ in 0..18 {
            node.broadcast(&format!("filler(\"{}\")", "x".repeat(1_000_000)));
        }
        node.run_agent(&program, "a", options);
        for n in 0..100 {
            let (asker, mut answer) = (&askers[n / 25 % 2], [0; 9]);
            asker.set_read_timeout(Some(TIMEOUT)).unwrap();
            let len = asker.recv(&mut answer).unwrap();
            assert_eq!(answer[..len], *n.to_string().as_bytes());
        }
    });
}
