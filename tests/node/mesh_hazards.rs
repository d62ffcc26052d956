//! What networks and hosts do to private networks: routers that translate addresses, keys that change under load, hosts that
//! sleep, and members that cannot hear each other.

use crate::hosts::{Hosts, receive};
use crate::mesh::ip_of;
use crate::support::{installed, skip};
use crate::world::{kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::io::ErrorKind;
use std::net::UdpSocket;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Puts the first two hosts behind routers that translate addresses, and let in only answers. Each does so by itself.
fn translate(hosts: &Hosts, how: &str) {
    for n in [0, 1] {
        let (ip, public) = (hosts.sites.ip(n), format!("198.51.100.{}", n + 1));
        hosts.sites.change(3, &format!("route add {public}/32 via {ip}"));
        let rules = format!(
            "add table ip nat; add chain ip nat out {{ type nat hook postrouting priority srcnat; }}; \
             add rule ip nat out oifname eth meta l4proto udp ip saddr {ip} snat to {public}{how}; \
             add table ip wall; add chain ip wall in {{ type filter hook input priority 0; }}; \
             add rule ip wall in iifname eth meta l4proto udp ct state new drop"
        );
        hosts.sites.filter(n, &rules);
    }
}

/// What a host says of another one.
fn peer(hosts: &Hosts, n: usize, of: &str) -> Value {
    let network = hosts.network(n);
    let peers = network["peers"].as_array().unwrap();
    peers.iter().find(|peer| peer["node"] == of).cloned().unwrap_or_default()
}

#[test]
fn two_hosts_behind_routers_find_a_way_through_them() {
    let Some(hosts) = Hosts::at_home("routers that translate addresses", 3) else { return };
    translate(&hosts, "");
    let addresses: Vec<String> = (0..3).map(|n| hosts.take_part(n, json!({}))).collect();
    hosts.wait_ping(0, ip_of(&addresses[1]));
    wait_for("a direct path between them", || {
        let [a, b] = [(0, "n1"), (1, "n0")].map(|(n, of)| peer(&hosts, n, of)["path"].clone());
        let is_direct =
            |path: &Value| path.as_str().is_some_and(|it| it.starts_with("198.51.100."));
        is_direct(&a) && is_direct(&b)
    });
    assert!(hosts.pings(1, ip_of(&addresses[0])));
}

#[test]
fn routers_that_use_another_port_for_each_destination_leave_a_relay() {
    let Some(hosts) = Hosts::at_home("symmetric routers", 3) else { return };
    translate(&hosts, ":1024-65535 fully-random");
    let addresses: Vec<String> = (0..3).map(|n| hosts.take_part(n, json!({}))).collect();
    wait_for("a relay", || {
        hosts.pings(0, ip_of(&addresses[1])) && peer(&hosts, 0, "n1")["relay"] == "n2"
    });
    hosts.wait_ping(1, ip_of(&addresses[0]));
}

/// Sends numbered datagrams to a host, which returns them, until `is_over`. Returns how many were sent, and how many came back.
fn echoed(to: &UdpSocket, from: &UdpSocket, is_over: &AtomicBool) -> (u64, u64) {
    let at = to.local_addr().unwrap();
    from.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
    let has_ended = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            to.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
            let mut buffer = [0; 8];
            while !has_ended.load(Ordering::Relaxed) {
                if let Ok((len, source)) = to.recv_from(&mut buffer) {
                    to.send_to(&buffer[..len], source).unwrap();
                }
            }
        });
        let (mut sent, mut received) = (0_u64, 0_u64);
        while !is_over.load(Ordering::Relaxed) {
            from.send_to(&sent.to_be_bytes(), at).unwrap();
            let mut buffer = [0; 8];
            match from.recv_from(&mut buffer) {
                Ok(_) => received += u64::from(u64::from_be_bytes(buffer) == sent),
                Err(e) => assert!(matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)),
            }
            sent += 1;
        }
        has_ended.store(true, Ordering::Relaxed);
        (sent, received)
    })
}

/// `ROTATIONS=N` has the key changed so often.
#[test]
fn no_packet_is_lost_while_the_key_changes() {
    let Some(hosts) = Hosts::at_home("keys that change", 3) else { return };
    let addresses: Vec<String> = (0..3).map(|n| hosts.take_part(n, json!({}))).collect();
    for to in &addresses[1..] {
        hosts.wait_ping(0, ip_of(to));
    }
    let rotations = std::env::var("ROTATIONS").map_or(5, |n| n.parse::<u64>().unwrap());
    let (to, from) = (
        hosts.socket(1, &format!("{}:7777", ip_of(&addresses[1]))),
        hosts.socket(0, &format!("{}:0", ip_of(&addresses[0]))),
    );
    let is_over = AtomicBool::new(false);
    let number = |n: usize| {
        let key = hosts.node(n).post("/v1/networks/office/key", &json!({}));
        key["number"].as_u64().unwrap()
    };
    let (sent, received) = std::thread::scope(|scope| {
        let echoed = scope.spawn(|| echoed(&to, &from, &is_over));
        for n in 0..rotations {
            let before = number(0);
            // Any member may ask for it.
            hosts.node((n % 3) as usize).post("/v1/networks/office/key", &json!({"now": true}));
            wait_for("the next key", || (0..3).all(|n| number(n) > before));
        }
        is_over.store(true, Ordering::Relaxed);
        echoed.join().unwrap()
    });
    assert!(received > 100, "{received}");
    assert_eq!(received, sent, "after {rotations} changes of the key");
}

#[test]
fn a_host_that_slept_goes_on_and_a_host_can_be_in_two_networks() {
    let Some(hosts) = Hosts::at_home("a host that sleeps", 2) else { return };
    let addresses: Vec<String> = (0..2).map(|n| hosts.take_part(n, json!({}))).collect();
    let lab = |n: usize| {
        hosts.take_part(n, json!({"name": "lab", "ip": format!("10.20.0.{}/24", n + 1)}))
    };
    assert_eq!([lab(0), lab(1)], ["10.20.0.1/24", "10.20.0.2/24"]);
    for to in [ip_of(&addresses[1]), "10.20.0.2"] {
        hosts.wait_ping(0, to);
    }
    let ports: Vec<Value> = hosts
        .node(1)
        .get("/v1/networks")
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["port"].clone())
        .collect();
    assert_eq!(ports[0], ports[1], "one port for both");
    kill(hosts.node(1).pid(), Signal::STOP);
    wait_for("the sleep to be noticed", || {
        hosts.pings(0, "10.20.0.2");
        peer(&hosts, 0, "n1")["path"].is_null()
    });
    kill(hosts.node(1).pid(), Signal::CONT);
    for to in [ip_of(&addresses[1]), "10.20.0.2"] {
        hosts.wait_ping(0, to);
    }
    // One network goes, and the other one stays.
    hosts.node(1).post("/v1/networks/lab/remove", &json!({}));
    assert_eq!(hosts.devices(1), ["syn-office"]);
    assert!(hosts.pings(0, ip_of(&addresses[1])));
}

#[test]
fn of_two_claims_of_an_address_in_a_partition_one_counts() {
    let Some(hosts) = Hosts::at_home("claims in a partition", 3) else { return };
    hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    hosts.sites.cable(2, false);
    let claim = |n: usize| {
        let request = json!({"name": "office", "space": "home", "ip": "10.10.10.7"});
        hosts.node(n).ask("POST", "/v1/networks", &request).unwrap()
    };
    let (alone, both) = std::thread::scope(|scope| {
        let alone = scope.spawn(|| claim(2));
        // The majority goes on.
        let both = claim(1);
        hosts.sites.cable(2, true);
        (alone.join().unwrap(), both)
    });
    assert_eq!(both.0, 200, "{}", both.1);
    assert_ne!(alone.0, 200, "{}", alone.1);
    // It may have given up before it heard of the other claim.
    wait_for("a refusal that names who has it", || {
        let (status, answer) = claim(2);
        assert_ne!(status, 200, "{answer}");
        answer["message"].as_str().unwrap().contains("n1's")
    });
    assert_eq!(hosts.take_part(2, json!({})), "10.10.10.2/24");
    hosts.wait_ping(2, "10.10.10.7");
}

/// Sends packets by a network's device that no honest host sends, and at last one that is in order.
const ODD_PACKETS: &str = r#"
import random
import socket
import struct
import sys

device, me, other, to, which = sys.argv[1:]
link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)


def checksum(data: bytes) -> int:
    data += b"\0" * (len(data) % 2)
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total > 0xFFFF:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def ip(source: str, protocol: int, body: bytes, fragment: int = 0, options: bytes = b"") -> bytes:
    size = 20 + len(options)
    head = struct.pack("!BBHHHBBH", 0x40 + size // 4, 0, size + len(body), 7, fragment, 64, protocol, 0)
    head += socket.inet_aton(source) + socket.inet_aton(to) + options
    return head[:10] + struct.pack("!H", checksum(head)) + head[12:] + body


def udp(source: str, payload: bytes, wrong: int = 0) -> bytes:
    head = struct.pack("!HHH", 5000, 7777, 8 + len(payload))
    pseudo = socket.inet_aton(source) + socket.inet_aton(to) + struct.pack("!HH", 17, 8 + len(payload))
    return head + struct.pack("!H", checksum(pseudo + head + b"\0\0" + payload) ^ wrong) + payload


def send(packet: bytes) -> None:
    link.sendto(packet, (device, 0x0800))


if which == "honest":
    whole = udp(me, b"in two parts" * 100)
    send(ip(me, 17, whole[800:], fragment=100))
    send(ip(me, 17, whole[:800], fragment=0x2000))
    send(ip(me, 17, udp(me, b"in order")))
    sys.exit()
send(ip(other, 17, udp(other, b"another member's source")))
send(ip(me, 17, udp(me, b"a wrong checksum", 0x1234)))
tcp = struct.pack("!HHIIBBHHH", 5000, 7777, 1, 0, 0xF0, 2, 1024, 0, 0)
for body in (tcp, tcp[:7], tcp + b"\x02\0" * 20, b""):
    send(ip(me, 6, body))
random.seed(7)
for n in range(3000):
    size = random.randrange(1, 1000)
    packet = bytearray(ip(me, random.choice([6, 17, 1, 99]), random.randbytes(size), options=b"\x01" * 4 * (n % 11)))
    for _ in range(n % 4):
        packet[random.randrange(min(len(packet), 40))] = random.randrange(256)
    send(bytes(packet))
"#;

#[test]
fn odd_packets_harm_nobody_and_honest_ones_arrive() {
    let test = "odd packets in a private network";
    if !installed("python3") {
        return skip(test, "python3 is not installed");
    }
    let Some(hosts) = Hosts::at_home(test, 3) else { return };
    let addresses: Vec<String> = (0..3).map(|n| hosts.take_part(n, json!({}))).collect();
    let ip = |n: usize| ip_of(&addresses[n]);
    hosts.wait_ping(0, ip(1));
    let to = hosts.socket(1, &format!("{}:7777", ip(1)));
    for which in ["odd", "honest"] {
        let mut sender = hosts.sites.inside(0, "python3");
        sender.args(["-c", ODD_PACKETS, &hosts.devices(0)[0], ip(0), ip(2), ip(1), which]);
        assert!(sender.status().unwrap().success());
        // The burst may fill the device's queue, which then drops whatever comes.
        hosts.wait_ping(0, ip(1));
    }
    for expected in ["in two parts".repeat(100), "in order".to_owned()] {
        let (datagram, from) = receive(&to);
        assert_eq!(
            (String::from_utf8(datagram).unwrap(), from.ip()),
            (expected, ip(0).parse().unwrap())
        );
    }
    assert!(hosts.pings(0, ip(1)) && hosts.pings(1, ip(0)));
}
