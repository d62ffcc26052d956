//! Tests of mirroring tunnels: datagrams from other hosts arrive as on one network segment.

use crate::hosts::{Hosts, TO, hosts, is_silent, output_of, pattern, receive, two_hosts};
use crate::world::{SYNOD, wait_for};
use serde_json::json;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

#[test]
fn a_mirrored_tunnel_delivers_on_the_card_from_the_source_itself() {
    let test = "mirrored::a_mirrored_tunnel_delivers_on_the_card_from_the_source_itself";
    let Some(hosts) = hosts(test, 2) else { return };
    // Java programs listen like this: on one interface only. The socket exists before the tunnel.
    let member = |n: usize| {
        let member = hosts.member(n);
        let options = socket2::SockRef::from(&member);
        options.set_multicast_all_v4(false).unwrap();
        member
    };
    let members = [member(0), member(1)];
    hosts.add_everywhere(&json!({"capture": "mirror", "lo": true}));
    let asks = hosts.socket(0, "0.0.0.0:0");
    let from =
        |n: usize, port| SocketAddr::from((hosts.sites.ip(n).parse::<Ipv4Addr>().unwrap(), port));
    let port = asks.local_addr().unwrap().port();
    for what in [&b"well?"[..], &pattern(60_000)] {
        asks.send_to(what, TO).unwrap();
        for member in &members {
            assert_eq!(receive(member), (what.to_vec(), from(0, port)));
        }
    }
    // The answer takes the normal network path, without the nodes.
    members[1].send_to(b"yes", from(0, port)).unwrap();
    assert_eq!(receive(&asks), (b"yes".to_vec(), from(1, TO.port())));
    assert!(members.iter().all(is_silent), "nobody hears anything twice");
    let tunnel = hosts.tunnel(1);
    assert_eq!(
        (&tunnel["stand_ins"], &tunnel["capture"]),
        (&json!(0), &json!("mirror")),
        "{tunnel}"
    );
    assert_eq!(tunnel["drops"], json!({}), "{tunnel}");

    // A source on loopback has no address that others can reach, so it gets a stand-in.
    let lo = hosts.socket(0, "127.0.0.1:0");
    socket2::SockRef::from(&lo).set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
    let other = hosts.member(1);
    lo.send_to(b"here", TO).unwrap();
    let (bytes, source) = receive(&other);
    assert_eq!((&bytes[..], source.ip().is_loopback()), (&b"here"[..], true));
    other.send_to(b"there", source).unwrap();
    assert_eq!(receive(&lo).0, b"there");
}

#[test]
fn what_is_sent_by_any_card_is_heard_once() {
    let test = "mirrored::what_is_sent_by_any_card_is_heard_once";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "mirror"}));
    let (member, everywhere, elsewhere) =
        (hosts.member(1), hosts.socket(0, "0.0.0.0:0"), hosts.socket(0, "0.0.0.0:0"));
    let send = |socket: &UdpSocket, card: &str, what: &str| {
        let ip = card.parse().unwrap();
        socket2::SockRef::from(socket).set_multicast_if_v4(&ip).unwrap();
        socket.send_to(what.as_bytes(), TO).unwrap();
    };
    let (segment, other) = (hosts.sites.ip(0), "172.21.0.2");
    send(&everywhere, &segment, "at the segment");
    send(&everywhere, other, "elsewhere as well");
    send(&elsewhere, other, "elsewhere alone");
    send(&everywhere, &segment, "at the segment again");
    // They come from different addresses, so in any order.
    let mut heard: Vec<_> =
        (0..4).map(|_| String::from_utf8(receive(&member).0).unwrap()).collect();
    heard.sort();
    assert_eq!(
        heard,
        ["at the segment", "at the segment again", "elsewhere alone", "elsewhere as well"]
    );
    assert!(is_silent(&member));
}

#[test]
fn answers_cross_where_firewalls_let_the_nodes_alone_through() {
    let test = "mirrored::answers_cross_where_firewalls_let_the_nodes_alone_through";
    // A firewall between the hosts, and one on a host that allows the group and established connections.
    let between = (
        2,
        "table inet filter { chain forward { type filter hook forward priority 0; meta l4proto udp drop; }; }",
    );
    let there = (
        0,
        "table inet filter { chain input { type filter hook input priority 0; policy drop; iifname lo accept;
             ct state established,related accept; tcp dport 4001 accept; ip daddr 239.0.0.2 accept; }; }",
    );
    for (n, rules) in [between, there] {
        let Some(hosts) = hosts(test, 2) else { return };
        hosts.sites.filter(n, rules);
        hosts.add_everywhere(&json!({"capture": "mirror"}));
        let asks = hosts.socket(0, "0.0.0.0:0");
        let member = hosts.member(1);
        let port = asks.local_addr().unwrap().port();
        let ip = |n: usize| hosts.sites.ip(n).parse::<Ipv4Addr>().unwrap();
        // While the nodes find out, and afterwards.
        let (started, mut turn) = (Instant::now(), 0_u8);
        while started.elapsed() < Duration::from_secs(2) {
            turn = turn.wrapping_add(1);
            asks.send_to(&[turn], TO).unwrap();
            assert_eq!(receive(&member), (vec![turn], SocketAddr::from((ip(0), port))));
            member.send_to(&[turn], (ip(0), port)).unwrap();
            assert_eq!(receive(&asks), (vec![turn], SocketAddr::from((ip(1), TO.port()))));
            // Also by unicast alone.
            asks.send_to(b"on", (ip(1), TO.port())).unwrap();
            assert_eq!(receive(&member).0, b"on");
        }
        assert!(is_silent(&asks) && is_silent(&member));
        wait_for("the way of answers", || hosts.tunnel(1)["peers"][0]["direct"] == false);
        let (_, text) =
            output_of(hosts.sites.inside(1, SYNOD), &["doctor"], &hosts.places[1].world.data);
        assert!(text.contains("UDP does not reach n0"), "{text}");
    }
}

#[test]
fn unicast_takes_the_network_again_when_the_peer_has_stopped_restarted_or_left() {
    let test =
        "mirrored::unicast_takes_the_network_again_when_the_peer_has_stopped_restarted_or_left";
    let Some(mut hosts) = hosts(test, 2) else { return };
    // The applications' port passes, the nodes' test does not.
    let rules = "table inet filter { chain forward { type filter hook forward priority 0;
                     udp dport != 20005 drop; }; }";
    hosts.sites.filter(2, rules);
    hosts.add_everywhere(&json!({"capture": "mirror"}));
    let (asks, member) = (hosts.member(0), hosts.member(1));
    asks.set_multicast_loop_v4(false).unwrap();
    for how in ["stopped", "restarted", "left"] {
        asks.send_to(b"well?", TO).unwrap();
        let source = receive(&member).1;
        let element = format!("{} . {}", source.ip(), source.port());
        let is_captured = |hosts: &Hosts| {
            let sets = hosts.sites.inside(1, "nft").args(["list", "ruleset"]).output().unwrap();
            String::from_utf8_lossy(&sets.stdout).contains(&element)
        };
        assert!(is_captured(&hosts), "{how}");
        match how {
            "left" => drop(hosts.remove(0)),
            _ => drop(hosts.take(0)),
        }
        if how == "restarted" {
            hosts.start(0);
            (0..2).for_each(|n| hosts.wait_open(n));
        }
        wait_for("the source to be forgotten", || !is_captured(&hosts));
        member.send_to(how.as_bytes(), source).unwrap();
        assert_eq!(receive(&asks).0, how.as_bytes());
        if how == "stopped" {
            hosts.start(0);
            (0..2).for_each(|n| hosts.wait_open(n));
        }
    }
}

#[test]
fn answers_cross_by_their_own_tunnel_if_a_host_has_several() {
    let test = "mirrored::answers_cross_by_their_own_tunnel_if_a_host_has_several";
    let Some(hosts) = hosts(test, 2) else { return };
    let rules = "table inet filter { chain forward { type filter hook forward priority 0;
                     meta l4proto udp drop; }; }";
    hosts.sites.filter(2, rules);
    hosts.add_everywhere(&json!({"capture": "mirror"}));
    hosts.add(1, json!({"name": "u", "groups": ["239.0.0.3"], "capture": "mirror"}));
    let (asks, member) = (hosts.socket(0, "0.0.0.0:0"), hosts.member(1));
    asks.send_to(b"well?", TO).unwrap();
    member.send_to(b"yes", receive(&member).1).unwrap();
    assert_eq!(receive(&asks).0, b"yes");
}

#[test]
fn answers_cross_from_a_port_of_a_wide_range() {
    let Some(hosts) = hosts("mirrored::answers_cross_from_a_port_of_a_wide_range", 2) else {
        return;
    };
    let rules = "table inet filter { chain forward { type filter hook forward priority 0;
                     meta l4proto udp drop; }; }";
    hosts.sites.filter(2, rules);
    hosts.add_everywhere(&json!({"ports": ["1-65535"]}));
    let (asks, member) = (hosts.socket(0, "0.0.0.0:0"), hosts.member(1));
    asks.send_to(b"well?", TO).unwrap();
    member.send_to(b"yes", receive(&member).1).unwrap();
    assert_eq!(receive(&asks).0, b"yes");
}

#[test]
fn a_tunnel_still_mirrors_after_a_restart_behind_a_firewall_that_admits_only_its_peers() {
    let test = "mirrored::a_tunnel_still_mirrors_after_a_restart_behind_a_firewall_that_admits_only_its_peers";
    let Some(mut hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({}));
    let rules = format!(
        "table inet filter {{ chain input {{ type filter hook input priority 0;
             iifname != lo ip saddr != {} udp dport 20005 drop; }}; }}",
        hosts.sites.ip(0)
    );
    hosts.sites.filter(1, &rules);
    drop(hosts.take(1));
    hosts.start(1);
    (0..2).for_each(|n| hosts.wait_open(n));
    assert_eq!(hosts.tunnel(1)["capture"], "mirror");
    let (asks, member) = (hosts.socket(0, "0.0.0.0:0"), hosts.member(1));
    asks.send_to(b"well?", TO).unwrap();
    assert_eq!(receive(&member).1.ip().to_string(), hosts.sites.ip(0));
}

#[test]
fn a_firewall_that_drops_what_peers_send_is_named_until_it_lets_that_in() {
    let test = "mirrored::a_firewall_that_drops_what_peers_send_is_named_until_it_lets_that_in";
    let Some(hosts) = hosts(test, 2) else { return };
    // It admits the host's own network only.
    let rules = "table inet filter { chain input { type filter hook input priority 0;
                     ip saddr != 10.78.0.0/24 udp dport 20005 drop; }; }";
    hosts.sites.filter(0, rules);
    hosts.add_everywhere(&json!({}));
    let what = format!("drops what comes to {TO} on eth from {}", hosts.sites.ip(1));
    let is_named = || hosts.tunnel(0)["remarks"].to_string().contains(&what);
    wait_for("the remark", is_named);
    let (_, text) =
        output_of(hosts.sites.inside(0, SYNOD), &["doctor"], &hosts.places[0].world.data);
    assert!(text.contains("warn tunnel t: captures by mirror") && text.contains(&what), "{text}");
    hosts.sites.filter(0, "flush chain inet filter input");
    wait_for("the remark to go", || !is_named());
}

#[test]
fn a_firewall_that_drops_one_group_or_the_end_of_a_range_of_ports_is_named() {
    let test = "mirrored::a_firewall_that_drops_one_group_or_the_end_of_a_range_of_ports_is_named";
    for (rule, what) in
        [("ip daddr 239.9.9.9", "239.9.9.9:20005"), ("udp dport 20006", "239.0.0.2:20006")]
    {
        let Some(hosts) = hosts(test, 1) else { return };
        let chain = format!("chain input {{ type filter hook input priority 0; {rule} drop; }};");
        hosts.sites.filter(0, &format!("table inet filter {{ {chain} }}"));
        let added =
            hosts.add(0, json!({"groups": ["239.0.0.2", "239.9.9.9"], "capture": "mirror"}));
        assert!(
            added["remarks"].to_string().contains(&format!("drops what comes to {what}")),
            "{added}"
        );
    }
}

#[test]
fn a_firewall_that_drops_the_beacons_of_join_is_named_until_it_lets_them_in() {
    let test = "mirrored::a_firewall_that_drops_the_beacons_of_join_is_named_until_it_lets_them_in";
    let Some(hosts) = hosts(test, 2) else { return };
    let rules = "table inet filter { chain input { type filter hook input priority 0; udp dport 47083 drop; }; }";
    hosts.sites.filter(0, rules);
    hosts.add_everywhere(&json!({"capture": "join"}));
    let is_named = |n| hosts.tunnel(n)["remarks"].to_string().contains("drops this node's beacons");
    wait_for("the remark", || is_named(0));
    assert!(!is_named(1));
    let deleted = hosts.sites.inside(0, "nft").args(["delete", "table", "inet", "filter"]).status();
    assert!(deleted.unwrap().success());
    wait_for("its end", || !is_named(0));
}

#[test]
fn a_tunnel_that_only_mirror_can_capture_is_refused_with_what_prevents_that() {
    let test = "mirrored::a_tunnel_that_only_mirror_can_capture_is_refused_with_what_prevents_that";
    let Some(hosts) = hosts(test, 1) else { return };
    let rules = "table inet filter { chain input { type filter hook input priority 0;
                     ip daddr 239.0.0.2 drop; }; }";
    hosts.sites.filter(0, rules);
    let mut add = hosts.sites.inside(0, SYNOD);
    add.args(["tunnel", "add", "t", "--group", "239.0.0.2", "--port", "20000-20299"]);
    let added = add.env("SYNOD_DATA", &hosts.places[0].world.data).output().unwrap();
    let said = String::from_utf8_lossy(&added.stderr);
    assert!(!added.status.success() && said.contains("300 pairs"), "{added:?}");
    assert!(
        said.contains("`mirror`, which is unavailable: a firewall of this host drops"),
        "{said}"
    );
}

#[test]
fn a_peer_that_cannot_be_dialed_hears_again_as_soon_as_it_has_connected() {
    let test = "mirrored::a_peer_that_cannot_be_dialed_hears_again_as_soon_as_it_has_connected";
    let Some(mut hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({}));
    let rules = "table inet filter { chain input { type filter hook input priority 0;
                     tcp flags & (syn | ack) == syn drop; }; }";
    hosts.sites.filter(1, rules);
    drop(hosts.take(1));
    wait_for("the peer to be away", || hosts.tunnel(0)["peers"][0]["open"] == false);
    hosts.start(1);
    hosts.wait_open(1);
    let connected = Instant::now();
    hosts.wait_open(0);
    // The dial that gets no answer lasts for ten seconds.
    assert!(connected.elapsed() < Duration::from_secs(4), "{:?}", connected.elapsed());
}

#[test]
fn a_path_that_drops_large_packets_is_named_until_it_carries_them() {
    let test = "mirrored::a_path_that_drops_large_packets_is_named_until_it_carries_them";
    let Some(hosts) = hosts(test, 2) else { return };
    // UDP would get through in smaller packets.
    hosts.add_everywhere(&json!({ "carry": "streams" }));
    let (member, sender) = (hosts.member(1), hosts.socket(0, "0.0.0.0:0"));
    let rules = "table inet filter { chain forward { type filter hook forward priority 0;
                     meta length > 1300 drop; }; }";
    hosts.sites.filter(2, rules);
    let is_named = || {
        let remarks = hosts.tunnel(0)["remarks"].to_string();
        remarks.contains("what is sent to n1 arrives seconds late or not at all")
    };
    // One datagram is not enough: the connection may be replaced before the tunnel has noticed, and the next one works.
    wait_for("the remark", || {
        sender.send_to(&pattern(1400), TO).unwrap();
        is_named()
    });
    assert!(is_silent(&member));
    // The next connection may stall before it has carried the peer's record.
    hosts.sites.filter(2, &rules.replace("1300", "200"));
    wait_for("the peer to be given up", || hosts.tunnel(0)["peers"] == json!([]));
    assert!(is_named());
    hosts.sites.filter(2, "flush ruleset");
    wait_for("the remark to go", || !is_named());
}

#[test]
fn a_connection_by_another_network_than_that_of_the_applications_is_named() {
    let test = "mirrored::a_connection_by_another_network_than_that_of_the_applications_is_named";
    let Some((hosts, member, sender)) = two_hosts(test) else { return };
    hosts.sites.change(1, "addr add 172.21.0.3/24 dev same");
    let listen = ["peer", "listen", "/ip4/172.21.0.3/tcp/4002"];
    assert!(output_of(hosts.sites.inside(1, SYNOD), &listen, &hosts.places[1].world.data).0);
    let remarks = || hosts.tunnel(0)["remarks"].to_string();
    let elsewhere = hosts.socket(0, "172.21.0.2:0");
    elsewhere.send_to(b"by the other card", TO).unwrap();
    assert!(receive(&member).1.ip().is_loopback());
    wait_for("the remark", || {
        remarks().contains("n1 is connected at 10.78.1.2, not on the interface")
    });
    assert!(remarks().contains("reaches it at 172.21.0.3"), "{}", remarks());
    // The connection suits this application.
    sender.send_to(b"by the first", TO).unwrap();
    receive(&member);
    assert!(!remarks().contains("is connected at"), "{}", remarks());
}

#[test]
fn a_source_is_itself_whichever_address_of_its_card_the_nodes_are_connected_at() {
    let test =
        "mirrored::a_source_is_itself_whichever_address_of_its_card_the_nodes_are_connected_at";
    let Some((hosts, member, _)) = two_hosts(test) else { return };
    hosts.sites.change(0, "addr add 10.78.0.50/24 dev eth");
    let listen = ["peer", "listen", "/ip4/10.78.0.50/tcp/4002"];
    assert!(output_of(hosts.sites.inside(0, SYNOD), &listen, &hosts.places[0].world.data).0);
    let sender = hosts.socket(0, "10.78.0.50:0");
    wait_for("the source's own address", || {
        sender.send_to(b"second", TO).unwrap();
        receive(&member).1 == sender.local_addr().unwrap()
    });
}

#[test]
fn adding_a_tunnel_says_what_its_capture_keeps_from_applications() {
    let test = "mirrored::adding_a_tunnel_says_what_its_capture_keeps_from_applications";
    let Some(hosts) = hosts(test, 1) else { return };
    for (capture, what) in [("redirect", "other ports"), ("join", "IP_MULTICAST_LOOP")] {
        let mut add = hosts.sites.inside(0, SYNOD);
        add.args(["tunnel", "add", "t", "--group", "239.0.0.2", "--port", "20005"]);
        add.args(["--capture", capture]).env("SYNOD_DATA", &hosts.places[0].world.data);
        let added = add.output().unwrap();
        assert!(String::from_utf8_lossy(&added.stderr).contains(what), "{added:?}");
        hosts.remove(0);
    }
}
