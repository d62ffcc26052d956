//! Private networks and the kernels of their hosts: bursts, broadcast, small links, no IPv6, and the settings of a member.

use crate::hosts::{Hosts, is_silent, pattern, receive};
use crate::world::{TIMEOUT, wait_for};
use serde_json::json;
use socket2::SockRef;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

/// Hosts with the addresses 10.10.10.1 and on, which the first one has reached.
fn office(test: &str, count: usize) -> Option<Hosts> {
    let hosts = Hosts::at_home(test, count)?;
    for n in 0..count {
        hosts.take_part(n, json!({"ip": format!("10.10.10.{}/24", n + 1)}));
        hosts.wait_ping(0, &format!("10.10.10.{}", n + 1));
    }
    Some(hosts)
}

fn set(hosts: &Hosts, n: usize, setting: &str) {
    assert!(hosts.sites.inside(n, "sysctl").args(["-qw", setting]).status().unwrap().success());
}

/// Sends data by TCP from the first host to an address of the second, and back.
fn transfer(hosts: &Hosts, ip: &str) {
    let listener = hosts.sites.on(1, || TcpListener::bind((ip, 0)).unwrap());
    let at = listener.local_addr().unwrap();
    let here = hosts.sites.on(0, || TcpStream::connect_timeout(&at, TIMEOUT).unwrap());
    let (there, sent) = (listener.accept().unwrap().0, pattern(100_000));
    for (mut from, mut to) in [(&here, &there), (&there, &here)] {
        from.set_write_timeout(Some(TIMEOUT)).unwrap();
        to.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut arrived = vec![0; sent.len()];
        std::thread::scope(|scope| {
            scope.spawn(|| from.write_all(&sent).unwrap());
            to.read_exact(&mut arrived).unwrap();
        });
        assert!(arrived == sent);
    }
}

#[test]
fn bursts_and_broadcasts_arrive_and_what_does_not_is_counted() {
    let Some(hosts) = office("bursts in a private network", 2) else { return };
    let (from, to) = (hosts.socket(0, "0.0.0.0:0"), hosts.socket(1, "0.0.0.0:7777"));
    SockRef::from(&to).set_recv_buffer_size(1 << 20).unwrap();
    // Only a connected socket numbers its packets so that they can be joined.
    let connected = hosts.socket(0, "0.0.0.0:0");
    connected.connect("10.10.10.2:7777").unwrap();
    for _ in 0..5 {
        (0..200).for_each(|n| assert_eq!(connected.send(&[n; 100]).unwrap(), 100));
        (0..200).for_each(|n| assert_eq!(receive(&to).0, [n; 100]));
    }

    from.set_broadcast(true).unwrap();
    for all in ["10.10.10.255:7777", "255.255.255.255:7777"] {
        from.send_to(b"anybody", all).unwrap();
        let (datagram, source) = receive(&to);
        assert_eq!((&*datagram, source.ip()), (&b"anybody"[..], [10, 10, 10, 1].into()));
        SockRef::from(&from).bind_device(Some(b"syn-office")).unwrap();
    }
    assert!(is_silent(&to));

    let dropped = |reason: &str| hosts.network(0)["drops"][reason].as_u64().unwrap_or(0);
    assert_eq!(hosts.network(1)["drops"]["device_refused"], json!(null));
    let before = dropped("no_member");
    from.send_to(b"nobody", "10.10.10.9:7777").unwrap();
    wait_for("the drop to be counted", || dropped("no_member") == before + 1);
    let shown = hosts.places[0].world.run_ok(["net", "show", "office"]);
    assert!(shown.contains(&format!("{} no_member", before + 1)), "{shown}");
    let metric = r#"synod_network_dropped_packets_total{network="office",reason="no_member"}"#;
    assert!(hosts.places[0].world.metrics().contains(&format!("{metric} {}", before + 1)));
    // What the kernel drops in front of the node counts, too.
    hosts.sites.change(0, "link set syn-office txqueuelen 1");
    wait_for("the device to overflow", || {
        (0..1000).for_each(|_| drop(from.send_to(b"nobody", "10.10.10.9:7777")));
        dropped("device_full") > 0
    });
}

#[test]
fn tcp_crosses_small_links_and_those_that_lose_large_packets() {
    let Some(hosts) = office("a private network over small links", 2) else { return };
    let peer = || hosts.network(0)["peers"][0].clone();
    let is_direct = || peer()["path"].as_str().is_some_and(|path| path != "stream");
    wait_for("a direct path", is_direct);
    hosts.sites.change(0, "link set eth mtu 1280");
    hosts.sites.change(2, "link set r0 mtu 1280");
    transfer(&hosts, "10.10.10.2");
    assert!(is_direct() && peer()["narrow"].is_null(), "{}", peer());

    // On a simulated cable a batch stays one packet, which the router would take for a large one.
    (0..2).for_each(|n| hosts.sites.change(n, "link set eth gso_max_segs 1"));
    let wall = "add table ip wall; add chain ip wall p { type filter hook prerouting priority -500; }; \
                add rule ip wall p ip frag-off & 0x3fff != 0 drop; \
                add rule ip wall p meta l4proto udp ip length > 1280 drop";
    hosts.sites.filter(2, wall);
    transfer(&hosts, "10.10.10.2");
    transfer(&hosts, peer()["ipv6"].as_str().unwrap());
    assert!(is_direct() && peer()["narrow"] == true, "{}", peer());
}

#[test]
fn a_host_without_ipv6_takes_part() {
    let Some(hosts) = Hosts::at_home("a private network without IPv6", 2) else { return };
    set(&hosts, 1, "net.ipv6.conf.all.disable_ipv6=1");
    hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    hosts.take_part(1, json!({}));
    hosts.wait_ping(0, "10.10.10.2");
    assert_eq!(hosts.network(1)["ipv6"], "");
    // A program that tries that address first does not have to wait.
    let ipv6 = hosts.network(0)["peers"][0]["ipv6"].as_str().unwrap().parse().unwrap();
    let tried =
        hosts.sites.on(0, || TcpStream::connect_timeout(&SocketAddr::new(ipv6, 9), TIMEOUT));
    assert_eq!(tried.unwrap_err().kind(), ErrorKind::PermissionDenied);
}

#[test]
fn who_has_missed_keys_catches_up_without_a_leader() {
    let Some(mut hosts) = office("missed keys", 3) else { return };
    hosts.places[0].world.run_ok(["space", "voters", "home", "1"]);
    let number = |hosts: &Hosts, n: usize, now: bool| {
        hosts.node(n).post("/v1/networks/office/key", &json!({ "now": now }))["number"].as_u64()
    };
    let missed = number(&hosts, 2, false);
    hosts.take(2).down();
    // After two changes, the others accept none of its keys.
    for _ in 0..2 {
        let before = number(&hosts, 0, true);
        wait_for("the next key", || [0, 1].iter().all(|n| number(&hosts, *n, false) > before));
    }
    hosts.take(0).kill();
    hosts.start(2);
    hosts.wait_ping(2, "10.10.10.2");
    hosts.wait_ping(1, "10.10.10.3");
    assert_eq!(number(&hosts, 2, false), missed, "the space has not told it");
}

#[test]
fn a_member_chooses_its_device_its_port_and_its_paths() {
    let Some(mut hosts) = Hosts::at_home("settings of a private network", 2) else { return };
    let _taken = hosts.socket(0, "0.0.0.0:51820");
    for (flag, value, why) in [
        ("--dev", "eth", "has an interface of that name"),
        ("--dev", "a b", "is not a valid device name"),
        ("--port", "51820", "cannot bind UDP port 51820"),
        ("--port", "9-7", "is not a valid port"),
    ] {
        let ran = hosts.places[0].world.run(["net", "add", "office", flag, value]);
        assert!(ran.code != 0 && ran.stderr.contains(why), "{ran:?}");
    }
    set(&hosts, 0, "net.ipv4.ip_forward=1");
    let add = |hosts: &Hosts, n: usize, flags: &str| {
        hosts.places[n].world.run_ok(["net", "add", "office"].into_iter().chain(flags.split(' ')))
    };
    add(&hosts, 0, "--ip 10.10.10.1/24 --dev my_vpn --port 51820-51829 --route 192.168.77.0/24");
    add(&hosts, 1, "--relay-only --dev vpn0 --accept");
    hosts.wait_ping(0, "10.10.10.2");
    let network = hosts.network(0);
    assert_eq!((&network["device"], &network["port"]), (&json!("my_vpn"), &json!(51821)));
    wait_for("the range's route and rules", || {
        hosts.sites.kernel(1).contains("192.168.77.0/24 dev vpn0")
            && hosts.sites.kernel(0).contains("iifname \"my_vpn\"")
    });
    let guest = hosts.places[1].world.run(["net", "export", "office", "phone"]);
    assert!(guest.stderr.contains("a guest needs a direct path"), "{guest:?}");

    hosts.take(1).down();
    hosts.start(1);
    hosts.wait_ping(1, "10.10.10.1");
    assert_eq!(hosts.network(1)["device"], "vpn0");
    let peer = |n: usize| hosts.network(n)["peers"][0].clone();
    wait_for("the stream", || [0, 1].iter().all(|n| peer(*n)["path"] == "stream"));
    assert_eq!(peer(0)["relay_only"], true);
    hosts.places[1].world.run_ok(["net", "set", "office", "--relay-only", "no", "--port", "4500"]);
    wait_for("a direct path", || peer(0)["path"] == format!("{}:4500", hosts.sites.ip(1)));
}
