//! Tests of changes on hosts while a tunnel runs: interfaces flap, addresses change, rules and routes are removed,
//! sources are silent for long, and datagrams contain anything.

use crate::hosts::{GROUP, TO, hosts, is_silent, output_of, receive};
use crate::support::installed;
use crate::world::{Process, SYNOD, wait_for};
use serde_json::json;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;
use synod_sim::rng::Rng;

/// Sends until the datagram is received, since datagrams are lost while a path is interrupted. Returns its source.
fn send_until_received(from: &UdpSocket, by: &UdpSocket, text: &str) -> SocketAddr {
    by.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    let mut source = None;
    wait_for(text, || {
        from.send_to(text.as_bytes(), TO).unwrap();
        let mut buffer = [0; 99];
        while let Ok((len, from)) = by.recv_from(&mut buffer) {
            if &buffer[..len] == text.as_bytes() {
                source = Some(from);
            }
        }
        source.is_some()
    });
    by.set_read_timeout(Some(crate::world::TIMEOUT)).unwrap();
    source.unwrap()
}

#[test]
fn cards_flap_and_a_source_stays_what_it_is() {
    let test = "hazards::cards_flap_and_a_source_stays_what_it_is";
    for capture in ["redirect", "join"] {
        let Some(hosts) = hosts(test, 2) else { return };
        hosts.add_everywhere(&json!({ "capture": capture }));
        let member = hosts.member(1);
        let private = hosts.socket(0, "0.0.0.0:5000");
        let source = send_until_received(&private, &member, "before");
        for round in 0..2 {
            for n in [0, 1] {
                hosts.sites.change(n, "link set eth down");
                hosts.sites.change(n, "link set eth up");
                // A network manager adds the route again.
                hosts.sites.change(n, &format!("route add default via 10.78.{n}.1"));
            }
            let text = format!("after {round}");
            assert_eq!(send_until_received(&private, &member, &text), source, "{capture}");
        }
    }
}

#[test]
fn a_tunnel_that_takes_mirror_is_opened_when_a_card_is_up() {
    let test = "hazards::a_tunnel_that_takes_mirror_is_opened_when_a_card_is_up";
    let requests = [
        json!({"capture": "mirror"}),
        json!({"ports": ["20000-20999"]}),
        json!({"groups": [GROUP, "ff02::fb"]}),
    ];
    for request in requests {
        let Some(mut hosts) = hosts(test, 2) else { return };
        hosts.add_everywhere(&request);
        hosts.take(0).down();
        for card in ["eth", "same", "end"] {
            hosts.sites.change(0, &format!("link set {card} down"));
        }
        hosts.start(0);
        let tunnel = hosts.tunnel(0);
        assert_eq!(tunnel["capture"], "none", "{tunnel}");
        assert!(
            tunnel["remarks"][0].as_str().unwrap().contains("no network interface"),
            "{tunnel}"
        );
        hosts.sites.change(0, "link set eth up");
        hosts.sites.change(0, "route add default via 10.78.0.1");
        wait_for("the tunnel to be opened", || hosts.tunnel(0)["capture"] == "mirror");
        for (from, to) in [(0, 1), (1, 0)] {
            send_until_received(&hosts.socket(from, "0.0.0.0:0"), &hosts.member(to), "up");
        }
    }
}

#[test]
fn a_host_gets_another_address_and_is_heard_as_the_same() {
    let test = "hazards::a_host_gets_another_address_and_is_heard_as_the_same";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "redirect"}));
    let members = [hosts.member(0), hosts.member(1)];
    let private = hosts.socket(0, "0.0.0.0:5000");
    let source = send_until_received(&private, &members[1], "before");
    hosts.sites.change(0, "addr del 10.78.0.2/24 dev eth");
    hosts.sites.change(0, "addr add 10.78.0.77/24 dev eth");
    hosts.sites.change(0, "route add default via 10.78.0.1");
    // Its own host always receives it.
    private.send_to(b"meanwhile", TO).unwrap();
    while receive(&members[0]).0 != b"meanwhile" {}
    assert_eq!(send_until_received(&private, &members[1], "after"), source);
    // It is answered, and receives the other host, as soon as that one knows the new path.
    private.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    wait_for("an answer", || {
        members[1].send_to(b"answer", source).unwrap();
        private.recv_from(&mut [0; 99]).is_ok()
    });
    let other = hosts.socket(1, "0.0.0.0:0");
    send_until_received(&other, &members[0], "of the other");
}

#[test]
fn a_host_that_is_reached_is_heard_and_answered_at_its_new_address() {
    let test = "hazards::a_host_that_is_reached_is_heard_and_answered_at_its_new_address";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "mirror"}));
    let member = hosts.member(1);
    let private = hosts.socket(0, "0.0.0.0:5000");
    assert_eq!(send_until_received(&private, &member, "before").to_string(), "10.78.0.2:5000");
    hosts.sites.change(0, "addr del 10.78.0.2/24 dev eth");
    hosts.sites.change(0, "addr add 10.78.0.77/24 dev eth");
    hosts.sites.change(0, "route add default via 10.78.0.1");
    // Until the nodes have a new path, it may come from a stand-in.
    let new: SocketAddr = "10.78.0.77:5000".parse().unwrap();
    wait_for("its new address", || send_until_received(&private, &member, "after") == new);
    member.send_to(b"answer", new).unwrap();
    assert_eq!(receive(&private).0, b"answer");
}

#[test]
fn a_host_that_loses_an_address_gives_up_only_the_connections_from_it() {
    let test = "hazards::a_host_that_loses_an_address_gives_up_only_the_connections_from_it";
    let Some(mut hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "redirect", "carry": "streams"}));
    hosts.take(0).down();
    hosts.start_on(0, "/ip4/0.0.0.0/tcp/4001");
    hosts.wait_open(0);
    let (member, private) = (hosts.member(1), hosts.socket(0, "0.0.0.0:5000"));
    send_until_received(&private, &member, "before");
    let given_up =
        || hosts.places[0].world.run_ok(["peer", "log", "--no-follow"]).contains("lost an address");
    let has = |ip: &str| hosts.node(0).get("/v1/peers/id")["listening"].to_string().contains(ip);
    let age = || hosts.node(0).get("/v1/peers/connections")[0]["seconds"].as_f64().unwrap();

    hosts.sites.change(0, "addr add 192.168.9.9/24 dev eth");
    wait_for("another address", || has("192.168.9.9"));
    hosts.sites.change(0, "addr del 192.168.9.9/24 dev eth");
    wait_for("its loss", || !has("192.168.9.9"));
    let then = age();
    wait_for("the connection to outlast its probe", || age() > then + 5.0);
    assert!(!given_up());

    hosts.sites.change(0, "addr del 10.78.0.2/24 dev eth");
    hosts.sites.change(0, "addr add 10.78.0.77/24 dev eth");
    hosts.sites.change(0, "route add default via 10.78.0.1");
    send_until_received(&private, &member, "after");
    assert!(given_up());
}

#[test]
fn what_others_take_out_of_the_kernel_is_there_again() {
    let test = "hazards::what_others_take_out_of_the_kernel_is_there_again";
    for capture in ["mirror", "redirect"] {
        let Some(hosts) = hosts(test, 2) else { return };
        hosts.add_everywhere(&json!({ "capture": capture }));
        let member = hosts.member(1);
        let private = hosts.socket(0, "0.0.0.0:5000");
        let source = send_until_received(&private, &member, "before");
        let mut before = String::new();
        // That has a chain of its own for a moment.
        wait_for("the test of the firewall to end", || {
            before = hosts.sites.kernel(0);
            !before.contains("chain arrived")
        });
        if capture == "redirect" {
            hosts.sites.change(0, &format!("route del {GROUP}"));
        }
        let flushed = hosts.sites.inside(0, "nft").args(["flush", "ruleset"]).status();
        assert!(flushed.unwrap().success());
        assert_ne!(hosts.sites.kernel(0), before);
        wait_for("the rules and the route", || hosts.sites.kernel(0) == before);
        assert_eq!(send_until_received(&private, &member, "after"), source);
        hosts.remove(0);
        assert!(!hosts.sites.kernel(0).contains("synod"));
    }
}

#[test]
fn a_repair_is_logged_with_its_time() {
    let test = "hazards::a_repair_is_logged_with_its_time";
    let Some(mut hosts) = hosts(test, 1) else { return };
    // The log of that node is not read.
    drop(hosts.take(0));
    let data = &hosts.places[0].world.data;
    let mut up = hosts.sites.inside(0, SYNOD);
    up.args(["up", "--no-mdns"]).env("SYNOD_DATA", data);
    let mut node = Process::start(up, true);
    node.until("control.sock");
    let add = ["tunnel", "add", "feed", "--group", "239.0.0.2", "--port", "20005"];
    let (is_added, said) = output_of(hosts.sites.inside(0, SYNOD), &add, data);
    assert!(is_added, "{said}");
    hosts.sites.filter(0, "flush ruleset");
    node.until("another program flushed the rules");
    let line = node.seen.last().unwrap();
    let (time, _) = line.split_once("Z  WARN tunnel feed: ").unwrap_or_else(|| panic!("{line}"));
    assert!(time.starts_with("20") && time.contains('T'), "{line}");
}

#[test]
fn who_was_silent_for_long_is_heard_at_once_and_as_the_same() {
    let test = "hazards::who_was_silent_for_long_is_heard_at_once_and_as_the_same";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"idle_ms": 1000}));
    assert_eq!(hosts.tunnel(0)["idle_ms"], 1000);
    let member = hosts.member(1);
    let private = hosts.socket(0, "172.21.0.2:5000");
    let mut source = None;
    for round in 0..2 {
        // The first datagram is carried.
        private.send_to(b"first", TO).unwrap();
        let (bytes, from) = receive(&member);
        assert_eq!(bytes, b"first");
        assert_eq!(*source.get_or_insert(from), from, "{round}");
        member.send_to(b"answer", from).unwrap();
        assert_eq!(receive(&private).0, b"answer");
        let known = || {
            let of = |n: usize, what: &str| hosts.tunnel(n)[what].as_u64().unwrap();
            [of(0, "sources"), of(0, "stand_ins"), of(1, "sources"), of(1, "stand_ins")]
        };
        assert_eq!(known(), [1, 1, 1, 1]);
        wait_for("all of them to be forgotten", || known() == [0; 4]);
        // A forgotten source cannot be answered.
        let kind = member.send_to(b"too late", from).map_err(|e| e.kind());
        assert!(kind.is_ok() || kind == Err(std::io::ErrorKind::ConnectionRefused), "{kind:?}");
        assert!(is_silent(&private));
    }
    let (code, refused) = hosts
        .node(0)
        .ask(
            "POST",
            "/v1/tunnels",
            &json!({"name": "u", "groups": ["239.0.0.9"], "ports": ["1"], "idle_ms": 10}),
        )
        .unwrap();
    assert_eq!(code, 400, "{refused}");
    assert!(refused["message"].as_str().unwrap().contains("between 1s and"), "{refused}");
}

#[test]
fn a_firewall_that_shuts_the_loopback_is_told_of() {
    let test = "hazards::a_firewall_that_shuts_the_loopback_is_told_of";
    let Some(hosts) = hosts(test, 1) else { return };
    if !installed("iptables") {
        return crate::support::skip(test, "iptables is not installed");
    }
    let doctor =
        || output_of(hosts.sites.inside(0, SYNOD), &["doctor"], &hosts.places[0].world.data).1;
    assert!(!doctor().contains("firewall"));
    let shut = ["-A", "INPUT", "-i", "lo", "-p", "udp", "-j", "DROP"];
    assert!(hosts.sites.inside(0, "iptables").args(shut).status().unwrap().success());
    let text = doctor();
    assert!(text.contains("warn network: a firewall of this host drops"), "{text}");
    let added = hosts.add(0, json!({}));
    assert!(added["remarks"][0].as_str().unwrap().contains("firewall"), "{added}");
}

/// The number of datagrams of each source, and that of sources unless `NODE_TEST_SOURCES` says.
const DATAGRAMS: usize = 10;
const SOURCES: usize = 3_000;

#[test]
fn datagrams_of_any_bytes_from_any_number_of_sources_leave_nothing_behind() {
    let test = "hazards::datagrams_of_any_bytes_from_any_number_of_sources_leave_nothing_behind";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"idle_ms": 1000}));
    let pids = [0, 1].map(|n| hosts.node(n).pid());
    let files = |n: usize| std::fs::read_dir(format!("/proc/{}/fd", pids[n])).unwrap().count();
    let members = [hosts.member(0), hosts.member(1)];
    let mut random = Rng::new(11);
    // The number of open files when it runs.
    let private = hosts.socket(0, "0.0.0.0:0");
    send_until_received(&private, &members[1], "warm");
    let before = [files(0), files(1)];
    let (mut most, mut memory) = ([0; 2], [[0; 2]; 2]);
    for half in &mut memory {
        for source in 0..crate::support::setting("NODE_TEST_SOURCES", SOURCES) / 2 {
            let from = usize::from(random.below(4) == 0);
            let socket = hosts.socket(from, "0.0.0.0:0");
            for _ in 0..DATAGRAMS {
                let len = match random.below(100) {
                    0 => random.below(65_508),
                    n if n < 10 => random.below(3),
                    _ => random.below(1500),
                };
                let bytes: Vec<u8> = (0..len).map(|_| random.number() as u8).collect();
                socket.send_to(&bytes, TO).unwrap();
            }
            // Some datagrams are answered.
            answer(&members, &mut random);
            if source % 500 == 0 {
                for n in [0, 1] {
                    most[n] = most[n].max(files(n));
                    half[n] = half[n].max(resident(pids[n]));
                }
            }
        }
        wait_for("all of them to be forgotten", || {
            [0, 1].iter().all(|n| {
                let tunnel = hosts.tunnel(*n);
                tunnel["stand_ins"] == 0 && tunnel["sources"] == 0
            })
        });
    }
    for n in [0, 1] {
        // Each stand-in has a socket to send and one to receive.
        assert!(most[n] <= before[n] + 2 * 256 + 16, "{most:?} files, {before:?} before");
        wait_for("the files to be closed", || files(n) <= before[n] + 8);
        // The second half needs no more memory than the first.
        let [first, second] = [memory[0][n], memory[1][n]];
        assert!(second <= first + (48 << 20), "{first} bytes, then {second}");
        let tunnel = hosts.tunnel(n);
        assert!(tunnel["received"]["datagrams"].as_u64().unwrap() > 1000, "{tunnel}");
        let drops = tunnel["drops"].as_object().unwrap();
        let of_bounds = ["sources_full", "stand_ins_full", "queue", "kernel", "unknown_source"];
        assert!(drops.keys().all(|reason| of_bounds.contains(&&**reason)), "{tunnel}");
    }
    send_until_received(&private, &members[1], "still");
}

/// Answers some of the received datagrams.
fn answer(members: &[UdpSocket; 2], random: &mut Rng) {
    let mut buffer = vec![0; 70_000];
    for member in members {
        member.set_nonblocking(true).unwrap();
        while let Ok((len, source)) = member.recv_from(&mut buffer) {
            if random.below(8) == 0 {
                let bytes: Vec<u8> = buffer[..len.min(999)].iter().rev().copied().collect();
                // The sender may have ended.
                let _ = member.send_to(&bytes, source);
            }
        }
        member.set_nonblocking(false).unwrap();
    }
}

/// Returns a process's resident memory in bytes.
pub(crate) fn resident(pid: u32) -> usize {
    let text = std::fs::read_to_string(format!("/proc/{pid}/statm")).unwrap();
    text.split(' ').nth(1).unwrap().parse::<usize>().unwrap() * 4096
}
