//! Tests of tunnels between hosts in separate networks, for applications that do not know of them.

use crate::hosts::{
    GROUP, Hosts, LARGEST, TO, hosts, hosts_on, is_silent, output_of, pattern, receive, two_hosts,
};
use crate::nodes::sites::Sites;
use crate::support::{cannot_run, installed, skip};
use crate::world::{Node, World, wait_for};
use serde_json::json;
use std::net::UdpSocket;
use std::time::Duration;

#[test]
fn requests_cross_and_answers_come_back_by_unicast() {
    let test = "tunnels::requests_cross_and_answers_come_back_by_unicast";
    // The same port on both sides; and the same address, where the source cannot be reached.
    for (capture, at) in [
        ("mirror", "0.0.0.0:5000"),
        ("mirror", "172.21.0.2:5000"),
        ("redirect", "172.21.0.2:5000"),
        ("join", "0.0.0.0:5000"),
    ] {
        let Some(hosts) = hosts(test, 2) else { return };
        let asked = if capture == "mirror" { json!({}) } else { json!({ "capture": capture }) };
        hosts.add_everywhere(&asked);
        assert_eq!(hosts.tunnel(0)["capture"], capture);
        let members = [hosts.member(0), hosts.member(1)];
        let private = [hosts.socket(0, at), hosts.socket(1, at)];
        let mut sources = Vec::new();
        for (n, other) in [(0, 1), (1, 0)] {
            let mut source = None;
            for len in [0, 1, 1471, 1472, 1473, 60_000, LARGEST, 5] {
                private[n].send_to(&pattern(len), TO).unwrap();
                let (bytes, from) = receive(&members[other]);
                assert_eq!(bytes, pattern(len), "{len} bytes by {capture}");
                assert_eq!(*source.get_or_insert(from), from, "a source stays what it is");
                // The sending host receives it once, too. Without redirection it is received by members on the
                // interface that it is sent on.
                if (capture, at) != ("mirror", "172.21.0.2:5000") {
                    assert_eq!(receive(&members[n]).0, pattern(len));
                }
            }
            sources.push(source.unwrap());
        }
        assert!(is_silent(&members[0]) && is_silent(&members[1]), "nothing comes twice");
        // What has a time-to-live of 0 is heard on its own host alone.
        for (ttl, bytes) in [(0, b"stays"), (1, b"moves")] {
            private[0].set_multicast_ttl_v4(ttl).unwrap();
            private[0].send_to(bytes, TO).unwrap();
            if (capture, at) != ("mirror", "172.21.0.2:5000") {
                assert_eq!(receive(&members[0]).0, bytes, "{capture}");
            }
        }
        assert_eq!(receive(&members[1]).0, b"moves", "{capture}");
        // Each answers the other's source. The answer has the same source as the request.
        for round in 0..3 {
            for (n, other) in [(0, 1), (1, 0)] {
                let text = format!("answer {round} of {n}");
                private[n].send_to(text.as_bytes(), sources[other]).unwrap();
                assert_eq!(receive(&private[other]), (text.into_bytes(), sources[n]), "{capture}");
            }
        }
        let is_reached = sources[0] == format!("{}:5000", hosts.sites.ip(0)).parse().unwrap();
        assert_eq!(is_reached, (capture, at) == ("mirror", "0.0.0.0:5000"), "{sources:?}");
        if is_reached {
            // Once the nodes know that the network carries the answers, they have no part in them.
            let captured = || [0, 1].map(|n| hosts.tunnel(n)["captured"]["datagrams"].clone());
            wait_for("answers to go by themselves", || {
                let before = captured();
                for (n, other) in [(0, 1), (1, 0)] {
                    private[n].send_to(TO.ip().octets().as_slice(), sources[other]).unwrap();
                    assert_eq!(receive(&private[other]).1, sources[n]);
                }
                captured() == before
            });
            continue;
        }
        let (stand_ins, sent) = (1, [8 + 1 + 3, 8 + 3]);
        for n in [0, 1] {
            let carried = sent[n];
            let tunnel = hosts.tunnel(n);
            assert_eq!(tunnel["stand_ins"], stand_ins, "{tunnel}");
            assert_eq!(tunnel["captured"]["datagrams"], carried, "{tunnel}");
            assert_eq!(tunnel["received"]["datagrams"], sent[1 - n], "{tunnel}");
            assert!(tunnel["p99_us"].as_u64().is_some(), "{tunnel}");
            let metrics = hosts.places[n].world.metrics();
            for line in [
                "synod_tunnel_up{tunnel=\"t\"} 1",
                &format!("synod_tunnel_captured_datagrams_total{{tunnel=\"t\"}} {carried}"),
                &format!("synod_tunnel_stand_ins{{tunnel=\"t\"}} {stand_ins}"),
                "synod_tunnel_time_seconds{tunnel=\"t\",quantile=\"0.99\"} 0.0",
            ] {
                assert!(metrics.contains(line), "{line}: {metrics}");
            }
        }
    }
}

#[test]
fn a_peer_that_is_lost_is_named_until_it_is_back() {
    let test = "tunnels::a_peer_that_is_lost_is_named_until_it_is_back";
    let Some(mut hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({}));
    let is_named = |hosts: &Hosts| hosts.tunnel(0).to_string().contains("has been gone");
    hosts.take(1).kill_with_monitor();
    wait_for("it to be named", || is_named(&hosts));
    hosts.start(1);
    wait_for("it to be back", || !is_named(&hosts));
    hosts.remove(1);
    wait_for("it to have left", || hosts.tunnel(0)["peers"] == json!([]));
    assert!(!is_named(&hosts));
}

#[test]
fn the_kernel_is_as_it_was_after_a_stop_and_after_a_kill() {
    let test = "tunnels::the_kernel_is_as_it_was_after_a_stop_and_after_a_kill";
    let Some(mut hosts) = hosts(test, 1) else { return };
    let before = hosts.sites.kernel(0);
    hosts.add(0, json!({}));
    assert_ne!(hosts.sites.kernel(0), before);
    hosts.remove(0);
    assert_eq!(hosts.sites.kernel(0), before);
    assert_eq!(hosts.node(0).get("/v1/tunnels"), json!([]));

    hosts.add(0, json!({}));
    hosts.take(0).down();
    assert_eq!(hosts.sites.kernel(0), before);

    // The tunnel starts with its node. If the monitor is killed as well, the changes remain.
    hosts.start(0);
    assert_eq!(hosts.tunnel(0)["capture"], "mirror");
    hosts.take(0).kill_with_monitor();
    let left = hosts.sites.kernel(0);
    assert_ne!(left, before);
    let data = &hosts.places[0].world.data;
    let inside =
        |arguments: &[&str]| output_of(hosts.sites.inside(0, crate::world::SYNOD), arguments, data);
    let (is_well, text) = inside(&["doctor"]);
    assert!(!is_well && text.contains("bad  network: a node was killed"), "{text}");
    // From another namespace the changes cannot be undone, and are not forgotten.
    for _ in 0..2 {
        let elsewhere = std::process::Command::new(crate::world::SYNOD);
        let (is_well, text) = output_of(elsewhere, &["doctor", "--fix-network"], data);
        assert!(!is_well && text.contains("nsenter --net=/"), "{text}");
        assert_eq!(hosts.sites.kernel(0), left);
    }
    let (is_well, text) = inside(&["doctor", "--fix-network"]);
    assert!(is_well && text.starts_with("ok   network: removed"), "{text}");
    assert_eq!(hosts.sites.kernel(0), before);
    let (is_well, text) = inside(&["doctor", "--fix-network"]);
    assert!(is_well && text.contains("no node has left anything"), "{text}");

    // The next start undoes them, too.
    hosts.start(0);
    hosts.take(0).kill_with_monitor();
    hosts.start(0);
    let tables = |hosts: &Hosts| hosts.sites.kernel(0).matches("table ip synod_").count();
    assert_eq!(tables(&hosts), 1);

    // So does a node with another data folder, and `synod doctor` finds them without a folder.
    hosts.take(0).kill_with_monitor();
    let old = std::mem::replace(&mut hosts.places[0].world, World::new());
    let data = &hosts.places[0].world.data;
    let (is_well, text) = output_of(hosts.sites.inside(0, crate::world::SYNOD), &["doctor"], data);
    assert!(!is_well && text.contains("has left synod_"), "{text}");
    hosts.start(0);
    let added = hosts.add(0, json!({}));
    assert!(added["remarks"][0].as_str().unwrap().contains("a killed node had left"), "{added}");
    assert_eq!(tables(&hosts), 1);
    hosts.remove(0);
    assert_eq!(hosts.sites.kernel(0), before);
    drop(old);
}

#[test]
fn one_node_of_a_host_carries_a_group_and_the_other_is_told_who() {
    let test = "tunnels::one_node_of_a_host_carries_a_group_and_the_other_is_told_who";
    let Some(hosts) = hosts(test, 1) else { return };
    let world = World::new();
    let mut command = hosts.sites.inside(0, crate::world::SYNOD);
    command.args(["up", "--node", "second", "--no-mdns"]).env("SYNOD_DATA", &world.data);
    let second = Node::start(command, &world.data);
    for (first, other) in [("redirect", "join"), ("join", "mirror"), ("mirror", "redirect")] {
        hosts.add(0, json!({ "capture": first }));
        let request = json!({"name": "u", "groups": [GROUP], "ports": ["20006"], "capture": other});
        let (code, refused) = second.ask("POST", "/v1/tunnels", &request).unwrap();
        let refused = refused["message"].as_str().unwrap();
        assert_eq!(code, 400, "{refused}");
        assert!(refused.contains("239.0.0.2:20006") && refused.contains("(synod)"), "{refused}");
        hosts.remove(0);
    }
    let request = json!({"name": "u", "groups": [GROUP], "ports": ["20006"]});
    assert_eq!(second.post("/v1/tunnels", &request)["capture"], "mirror");
}

#[test]
fn a_program_that_joined_by_a_tunnel_goes_on_hearing_without_it() {
    let test = "tunnels::a_program_that_joined_by_a_tunnel_goes_on_hearing_without_it";
    let Some(hosts) = hosts(test, 1) else { return };
    let before = hosts.member(0);
    hosts.add(0, json!({"capture": "redirect"}));
    let during = hosts.member(0);
    let removed = hosts.remove(0);
    assert!(removed["remarks"][0].as_str().unwrap().contains("239.0.0.2"), "{removed}");
    hosts.socket(0, "0.0.0.0:0").send_to(b"after", TO).unwrap();
    for member in [&before, &during] {
        assert_eq!(receive(member).0, b"after");
        assert!(is_silent(member));
    }
    // No socket needs the group any more.
    drop(during);
    hosts.add(0, json!({"capture": "redirect"}));
    let removed = hosts.remove(0);
    assert_eq!(removed, json!({}));
}

#[test]
fn a_host_that_leaves_and_comes_back_is_heard_again_as_the_same() {
    let test = "tunnels::a_host_that_leaves_and_comes_back_is_heard_again_as_the_same";
    let Some(mut hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({}));
    let member = hosts.member(1);
    let private = hosts.socket(0, "0.0.0.0:5000");
    private.send_to(b"before", TO).unwrap();
    let (bytes, source) = receive(&member);
    assert_eq!(bytes, b"before");

    hosts.take(0).kill();
    hosts.start(0);
    hosts.wait_open(0);
    private.send_to(b"after a kill", TO).unwrap();
    assert_eq!(receive(&member), (b"after a kill".to_vec(), source));

    // The other host is disconnected for a while.
    hosts.sites.cable(1, false);
    let captured = hosts.tunnel(0)["captured"]["datagrams"].clone();
    private.send_to(b"while it is out", TO).unwrap();
    wait_for("the datagram to be captured", || {
        hosts.tunnel(0)["captured"]["datagrams"] != captured
    });
    assert!(is_silent(&member));
    hosts.sites.cable(1, true);
    member.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
    wait_for("a datagram after the cable is in again", || {
        private.send_to(b"after the cable", TO).unwrap();
        member.recv_from(&mut [0; 99]).is_ok_and(|(_, from)| from == source)
    });
}

#[test]
fn hosts_of_one_segment_hear_each_datagram_once() {
    let test = "tunnels::hosts_of_one_segment_hear_each_datagram_once";
    let alike =
        [["join"; 2], ["redirect"; 2], ["mirror"; 2], ["mirror", "join"], ["mirror", "redirect"]];
    let alike = alike.map(|captures| (captures, [json!([GROUP]), json!([GROUP])]));
    // Beacons go to the lowest group.
    let unlike = (["join"; 2], [json!([GROUP, "239.0.0.1"]), json!([GROUP])]);
    for (captures, groups) in alike.into_iter().chain([unlike]) {
        let Some(hosts) = hosts_on(test, 2, Sites::lan) else { return };
        let add =
            |n: usize| drop(hosts.add(n, json!({ "capture": captures[n], "groups": groups[n] })));
        [0, 1].into_iter().for_each(add);
        [0, 1].into_iter().for_each(|n| hosts.wait_open(n));
        let members = [hosts.member(0), hosts.member(1)];
        let private = [hosts.socket(0, "0.0.0.0:0"), hosts.socket(1, "0.0.0.0:0")];
        // They receive the datagrams directly, which the nodes find out. One that redirects is sent them all the same.
        let again = captures.map(|capture| if capture == "redirect" { 10 } else { 0 });
        wait_for("the nodes to hear each other's beacons", || {
            (0..2).all(|n| hosts.tunnel(n)["peers"][0]["near"] == true)
        });
        for n in 0..20_u8 {
            private[usize::from(n % 2)].send_to(&[n], TO).unwrap();
            for member in &members {
                assert_eq!(receive(member).0, [n], "{captures:?}");
            }
        }
        for n in [0, 1] {
            let drops = || hosts.tunnel(n)["drops"]["duplicate"].as_u64().unwrap_or(0);
            wait_for("what came twice to be dropped", || drops() == again[n]);
            assert_eq!(hosts.tunnel(n)["received"]["datagrams"], 0, "{captures:?}");
        }
        assert!(members.iter().all(is_silent), "{captures:?}: somebody hears it twice");
        if captures == ["mirror"; 2] {
            // What is sent by another interface is not on the segment.
            hosts.socket(0, "172.21.0.2:0").send_to(b"elsewhere", TO).unwrap();
            assert_eq!(receive(&members[1]).0, b"elsewhere");
        }
    }
}

#[test]
fn ports_that_stand_ins_have_or_that_peers_lack_are_named() {
    let test = "tunnels::ports_that_stand_ins_have_or_that_peers_lack_are_named";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "redirect"}));
    hosts.socket(1, "0.0.0.0:20005").send_to(b"hello", TO).unwrap();
    let remarks = || hosts.tunnel(0)["remarks"].to_string();
    wait_for("the stand-in", || remarks().contains("stand-ins have port 20005"));
    assert!(!remarks().contains("carries"), "{}", remarks());
    hosts.remove(1);
    hosts.add(1, json!({"ports": ["6000"]}));
    wait_for("the difference", || {
        remarks().contains("n1 carries port 6000, this node 20005-20006")
    });
}

#[test]
fn a_peer_with_more_sources_than_stand_ins_is_reported() {
    let test = "tunnels::a_peer_with_more_sources_than_stand_ins_is_reported";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "redirect"}));
    let sources: Vec<_> = (0..600).map(|_| hosts.socket(1, "0.0.0.0:0")).collect();
    wait_for("the remark", || {
        for source in &sources {
            source.send_to(b"again", TO).unwrap();
        }
        hosts.tunnel(0)["remarks"].to_string().contains("a peer has room for 256")
    });
}

#[test]
fn only_the_peers_that_are_named_take_part() {
    let test = "tunnels::only_the_peers_that_are_named_take_part";
    let Some(hosts) = hosts(test, 3) else { return };
    let peer = hosts.node(1).get("/v1/peers/id")["peer"].clone();
    hosts.add(0, json!({"peers": [peer]}));
    hosts.add(1, json!({}));
    hosts.add(2, json!({}));
    hosts.wait_open(1);
    wait_for("one peer to take part, and the other to refuse", || {
        let tunnel = hosts.tunnel(2);
        let peers = tunnel["peers"].as_array().unwrap();
        let is =
            |node: &str, what: &str| peers.iter().any(|it| it["node"] == node && it[what] == true);
        let is_said = tunnel["remarks"].to_string().contains("n0 exchanges nothing with this node");
        is("n1", "open") && is("n0", "refuses") && !is("n0", "open") && is_said
    });
    let members = [hosts.member(0), hosts.member(1), hosts.member(2)];
    let private = hosts.socket(2, "0.0.0.0:0");
    private.send_to(b"of a stranger", TO).unwrap();
    assert_eq!(receive(&members[1]).0, b"of a stranger");
    let friend = hosts.socket(1, "0.0.0.0:0");
    friend.send_to(b"of a friend", TO).unwrap();
    assert_eq!(receive(&members[0]).0, b"of a friend");
    assert!(is_silent(&members[0]));
}

#[test]
fn a_tunnel_that_is_removed_and_added_at_once_is_heard_again() {
    let test = "tunnels::a_tunnel_that_is_removed_and_added_at_once_is_heard_again";
    let Some((hosts, member, private)) = two_hosts(test) else { return };
    for n in 0..100 {
        private.send_to(&[n], TO).unwrap();
        assert_eq!(receive(&member).0, [n]);
    }
    hosts.remove(0);
    drop(hosts.add(0, json!({})));
    hosts.wait_open(0);
    private.send_to(b"anew", TO).unwrap();
    assert_eq!(receive(&member).0, b"anew", "its numbers began anew");
    assert_eq!(hosts.tunnel(1)["drops"], json!({}));
}

#[test]
fn by_gossip_each_datagram_comes_once_too_and_is_answered() {
    let test = "tunnels::by_gossip_each_datagram_comes_once_too_and_is_answered";
    let Some(hosts) = hosts(test, 3) else { return };
    // Nodes that send by streams also receive gossip, and the other way round.
    for (n, carry) in ["gossip", "gossip", "streams"].into_iter().enumerate() {
        drop(hosts.add(n, json!({ "carry": carry })));
    }
    (0..3).for_each(|n| hosts.wait_open(n));
    // It uses streams until the topic's mesh is formed.
    wait_for("the tunnel to carry by gossip", || hosts.tunnel(0)["by_gossip"] == true);
    wait_for("the other, too", || hosts.tunnel(1)["by_gossip"] == true);
    assert_eq!(hosts.tunnel(2)["by_gossip"], false);
    let members = [hosts.member(0), hosts.member(1), hosts.member(2)];
    let private = [0, 1, 2].map(|n| hosts.socket(n, "0.0.0.0:0"));
    for n in 0..3 {
        let others = [0, 1, 2].into_iter().filter(|other| *other != n);
        for len in [0, 1, 1472, 1473, 65_000, LARGEST, 7] {
            private[n].send_to(&pattern(len), TO).unwrap();
            for other in others.clone() {
                let (bytes, source) = receive(&members[other]);
                assert_eq!(bytes, pattern(len), "{len} bytes from {n} to {other}");
                members[other].send_to(b"heard", source).unwrap();
                assert_eq!(receive(&private[n]).0, b"heard");
            }
            assert_eq!(receive(&members[n]).0, pattern(len));
        }
    }
    assert!(members.iter().all(is_silent), "nothing comes twice");
    for n in 0..3 {
        assert_eq!(hosts.tunnel(n)["drops"], json!({}));
    }
    let peer = hosts.node(1).get("/v1/peers/id")["peer"].clone();
    let request = json!({"name": "u", "groups": [GROUP], "ports": ["9"], "carry": "gossip",
                         "peers": [peer]});
    let (status, refused) = hosts.node(0).ask("POST", "/v1/tunnels", &request).unwrap();
    assert_eq!((status, &refused["code"]), (400, &json!("bad_request")), "{refused}");
}

#[test]
fn gossip_reaches_a_peer_without_a_stream_before_it_has_settled() {
    let test = "tunnels::gossip_reaches_a_peer_without_a_stream_before_it_has_settled";
    let apart = "add table ip apart; add chain ip apart f { type filter hook forward priority 0; }; \
                 add rule ip apart f iifname != r0 oifname != r0 drop";
    let star = |count| Sites::new(count).inspect(|sites| sites.filter(count, apart));
    let Some(hosts) = hosts_on(test, 3, star) else { return };
    let members = [hosts.member(0), hosts.member(1)];
    let private = hosts.socket(2, "0.0.0.0:0");
    (0..3).for_each(|n| drop(hosts.add(n, json!({ "carry": "gossip" }))));
    wait_for("a datagram to pass the host in the middle", || {
        private.send_to(b"early", TO).unwrap();
        !is_silent(&members[1])
    });
    let tunnel = hosts.tunnel(2);
    assert_eq!(tunnel["by_gossip"], false, "it has not settled");
    let mut peers = tunnel["peers"].as_array().unwrap().iter();
    assert!(peers.any(|peer| peer["node"] == "n1" && peer["open"] == false), "{tunnel}");
    // The host in the middle gets each datagram both ways, and delivers it once.
    for bytes in [b"once", b"last"] {
        private.send_to(bytes, TO).unwrap();
        for member in &members {
            let mut heard = std::iter::repeat_with(|| receive(member).0);
            assert_eq!(heard.find(|heard| heard != b"early").unwrap(), bytes);
        }
    }
}

#[test]
fn a_burst_crosses_whole_and_so_do_many_sources() {
    let test = "tunnels::a_burst_crosses_whole_and_so_do_many_sources";
    for capture in ["mirror", "redirect"] {
        let Some(hosts) = hosts(test, 2) else { return };
        hosts.add_everywhere(&json!({ "capture": capture }));
        let member = hosts.member(1);
        let room = rustix::net::sockopt::set_socket_recv_buffer_size_force(&member, 16 << 20);
        if let Err(why) = room {
            return cannot_run(test, &format!("no receive buffer of that size: {why}"));
        }
        let private = hosts.socket(0, "0.0.0.0:0");
        for n in 0..2000_u32 {
            let mut bytes = pattern(1400);
            bytes[..4].copy_from_slice(&n.to_be_bytes());
            private.send_to(&bytes, TO).unwrap();
        }
        for n in 0..2000_u32 {
            let (bytes, _) = receive(&member);
            assert_eq!((bytes.len(), &bytes[..4]), (1400, &n.to_be_bytes()[..]));
        }
        let count = 40;
        let sockets: Vec<UdpSocket> = (0..count).map(|_| hosts.socket(0, "0.0.0.0:0")).collect();
        let mut sources = Vec::new();
        for (n, socket) in sockets.iter().enumerate() {
            socket.send_to(&[n as u8], TO).unwrap();
            let (bytes, source) = receive(&member);
            assert_eq!(bytes, [n as u8]);
            assert!(!sources.contains(&source));
            sources.push(source);
        }
        // Each source is answered separately.
        for (socket, source) in sockets.iter().zip(&sources) {
            member.send_to(source.to_string().as_bytes(), source).unwrap();
            assert_eq!(receive(socket).0, source.to_string().as_bytes());
        }
        let stand_ins = if capture == "redirect" { count + 1 } else { 0 };
        assert_eq!(hosts.tunnel(1)["stand_ins"], stand_ins);
        let drops = [0, 1].map(|n| hosts.tunnel(n)["drops"].clone());
        assert_eq!(drops, [json!({}), json!({})]);
    }
}

#[test]
fn a_tunnel_that_one_side_has_removed_carries_nothing_there() {
    let test = "tunnels::a_tunnel_that_one_side_has_removed_carries_nothing_there";
    let Some((hosts, member, private)) = two_hosts(test) else { return };
    private.send_to(b"before", TO).unwrap();
    assert_eq!(receive(&member).0, b"before");
    hosts.remove(1);
    wait_for("the peer to be gone", || {
        private.send_to(b"after", TO).unwrap();
        hosts.tunnel(0)["peers"] == json!([])
    });
    assert!(is_silent(&member));
    // It works again after it is added.
    hosts.add(1, json!({}));
    hosts.wait_open(0);
    hosts.wait_open(1);
    private.send_to(b"again", TO).unwrap();
    assert_eq!(receive(&member).0, b"again");
}

/// A SWI-Prolog program that takes part in a quorum and answers requests.
///
/// The others learn the value from notifications. `paxos_get/2` of a key without a value here *sets* it, and two
/// concurrent sets can block a key for good. A round that too few answer in time also blocks its key. The default
/// timeout of 20 ms is too short for a busy machine.
const PAXOS: &str = ":- use_module(library(udp_broadcast)).
:- use_module(library(paxos)).
:- use_module(library(settings)).
:- multifile paxos:paxos_message_hook/3.
paxos:paxos_message_hook(P, -, udp(paxos, P)) :- !.
paxos:paxos_message_hook(P, TMO, udp(paxos, P, TMO)).
say(T) :- print(T), nl, flush_output.
start(N) :-
    set_setting(paxos:response_timeout, 0.5),
    udp_broadcast_initialize(ip(239,0,0,2), [method(multicast), scope(paxos)]),
    listen(demo, name(N), true),
    listen(demo, hello(From), say(hello(From))),
    paxos_initialize([node(N)]), say(ready).
until(G) :- ( catch(G, _, fail) -> true ; sleep(0.02), until(G) ).
quorum(N) :- paxos_property(quorum(Q)), N is popcount(Q).
serve(N) :-
    start(N), thread_self(Me),
    paxos_on_change(count, V, ( V == 300 -> thread_send_message(Me, last) ; true )),
    thread_get_message(last), paxos_get(count, 300), say(agreed), thread_get_message(never).
lead(N) :-
    start(N), until(quorum(3)), say(quorum),
    forall(between(1, 300, V), ( paxos_set(count, V) -> true ; say(failed(V)), halt(1) )),
    say(set),
    until((paxos_get(count, V), V == 300)), say(agreed),
    findall(A-F, broadcast_request(udp(paxos, name(A):F, 1)), AFs),
    findall(A, member(A-_, AFs), As), msort(As, Sorted), say(answers(Sorted)),
    forall(member(_-F, AFs), broadcast(udp(paxos, hello(N):F))),
    thread_get_message(never).
";

#[test]
fn stock_swi_prologs_on_three_hosts_form_one_quorum() {
    let test = "tunnels::stock_swi_prologs_on_three_hosts_form_one_quorum";
    if !installed("swipl") {
        return skip(test, "swipl is not installed (Debian's swi-prolog-nox)");
    }
    let Some(hosts) = hosts(test, 3) else { return };
    hosts.add_everywhere(&json!({}));
    let mut others = [1, 2].map(|n| {
        let mut process = hosts.swipl(n, PAXOS, &format!("serve({n})"));
        process.until("ready");
        process
    });
    let mut first = hosts.swipl(0, PAXOS, "lead(3)");
    for step in ["quorum", "set", "agreed"] {
        first.until(step);
    }
    // All nodes answer, including the sender, and unicast to their sources arrives.
    first.until("answers([1,2,3])");
    for process in &mut others {
        process.until("agreed");
        process.until("hello(3)");
    }
    for n in 0..3 {
        let tunnel = hosts.tunnel(n);
        assert_eq!(tunnel["stand_ins"], 0, "they have their own addresses: {tunnel}");
        assert_eq!(tunnel["drops"], json!({}), "{tunnel}");
    }
}
