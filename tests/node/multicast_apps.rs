//! Tests of existing multicast protocols between hosts that are connected only by a tunnel.

use crate::hosts::{Hosts, hosts, pattern, receive};
use crate::support::{installed, skip};
use crate::world::{Process, TIMEOUT, wait_for};
use serde_json::json;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::process::Command;

/// Whether Python has a module.
fn has_module(module: &str) -> bool {
    let has = Command::new("python3").args(["-c", &format!("import {module}")]).output();
    has.is_ok_and(|output| output.status.success())
}

/// Returns hosts with a tunnel for this group and port.
fn hosts_for(test: &str, count: usize, group: &str, ports: &str, ttl: u8) -> Option<Hosts> {
    let hosts = hosts(test, count)?;
    hosts.add_everywhere(&json!({"groups": [group], "ports": [ports], "ttl": ttl}));
    Some(hosts)
}

/// Starts a Python program on a host.
fn python(hosts: &Hosts, n: usize, text: &str) -> Process {
    python_with(hosts, n, text, "")
}

fn python_with(hosts: &Hosts, n: usize, text: &str, argument: &str) -> Process {
    let file = hosts.places[n].world.program("app.py", text);
    let mut command = hosts.sites.inside(n, "python3");
    command.args(["-u", &file, argument]);
    Process::start(command, true)
}

/// Offers a service.
const MDNS_OFFERS: &str = r#"
import socket, time
from zeroconf import ServiceInfo, Zeroconf, InterfaceChoice
z = Zeroconf(interfaces=["10.78.0.2"])
z.register_service(ServiceInfo("_synod._tcp.local.", "first._synod._tcp.local.", port=4001,
    addresses=[socket.inet_aton("10.78.0.2")], server="first.local.", properties={"a": "b"}))
print("offered")
time.sleep(1000)
"#;

/// Looks for the service while another program uses the port.
const MDNS_LOOKS: &str = r#"
import socket, time
from zeroconf import Zeroconf
other = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
other.bind(("0.0.0.0", 5353))
z = Zeroconf(interfaces=["10.78.1.2"])
while True:
    found = z.get_service_info("_synod._tcp.local.", "first._synod._tcp.local.", 1000)
    if found: break
print("found", found.port, found.server, found.properties)
"#;

#[test]
#[ignore = "needs python-zeroconf; tests/long/stock runs it"]
fn mdns_finds_a_service_of_another_host() {
    let test = "multicast_apps::mdns_finds_a_service_of_another_host";
    if !has_module("zeroconf") {
        return skip(test, "Python has no module zeroconf (Debian's python3-zeroconf)");
    }
    let Some(hosts) = hosts_for(test, 2, "224.0.0.251", "5353", 255) else { return };
    let mut offers = python(&hosts, 0, MDNS_OFFERS);
    offers.until("offered");
    let mut looks = python(&hosts, 1, MDNS_LOOKS);
    let found = looks.until("found");
    assert!(found.contains("4001 first.local.") && found.contains("b'a'"), "{found}");
    assert_eq!(looks.wait(), 0);
}

#[test]
fn an_answer_of_mdns_names_its_host_and_not_the_one_that_asks() {
    let test = "multicast_apps::an_answer_of_mdns_names_its_host_and_not_the_one_that_asks";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"groups": ["224.0.0.251"], "ports": ["5353"], "lo": true}));
    let group: SocketAddrV4 = "224.0.0.251:5353".parse().unwrap();
    let responder = hosts.sites.on(0, || member(group));
    // From `lo`, so that it has a stand-in as behind NAT.
    let asker = hosts.socket(1, "127.0.0.1:0");
    asker.send_to(b"question", group).unwrap();
    let (_, stand_in) = receive(&responder);
    let head = b"\0\0\x84\0\0\0\0\x01\0\0\0\0\x02ha\x05local\0\0\x01\0\x01\0\0\0\x0a\0\x04";
    responder.send_to(&[&head[..], &[127, 0, 0, 1]].concat(), stand_in).unwrap();
    let (answer, from) = receive(&asker);
    let SocketAddr::V4(from) = from else { panic!("{from}") };
    assert_eq!(answer, [&head[..], &from.ip().octets()].concat());
    assert_ne!(from.ip().octets(), [127, 0, 0, 1]);
    // An answer comes from the port of mDNS, although a program here has that.
    let other = hosts.socket(1, "127.0.0.1:5353");
    other.send_to(&answer, group).unwrap();
    let (heard, from) = receive(&responder);
    assert_eq!((heard, from.ip().is_loopback(), from.port()), (answer, true, 5353));
}

/// Answers searches by unicast, as devices do.
const SSDP_DEVICE: &str = r#"
import socket, struct
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("", 1900))
s.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton("239.255.255.250") + socket.inet_aton("0.0.0.0"))
print("listening")
while True:
    text, asker = s.recvfrom(65535)
    if text.startswith(b"M-SEARCH"):
        s.sendto(b"HTTP/1.1 200 OK\r\nCACHE-CONTROL: max-age=1800\r\nEXT:\r\nLOCATION: http://10.78.0.2:80/d.xml\r\n"
                 b"SERVER: synod test\r\nST: upnp:rootdevice\r\nUSN: uuid:1234::upnp:rootdevice\r\n\r\n", asker)
        print("asked by", asker[0])
"#;

const SSDP_SEARCH: &str = r#"
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.settimeout(1)
while True:
    s.sendto(b'M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: "ssdp:discover"\r\nMX: 1\r\nST: ssdp:all\r\n\r\n', ("239.255.255.250", 1900))
    try:
        text, device = s.recvfrom(65535)
        break
    except TimeoutError:
        pass
print("found", text.split(b"\r\n")[3].decode(), "at", device[0])
"#;

#[test]
fn ssdp_searches_are_answered_by_unicast() {
    let test = "multicast_apps::ssdp_searches_are_answered_by_unicast";
    if !installed("python3") {
        return skip(test, "python3 is not installed");
    }
    let Some(hosts) = hosts_for(test, 2, "239.255.255.250", "1900", 0) else { return };
    let mut device = python(&hosts, 0, SSDP_DEVICE);
    device.until("listening");
    let mut search = python(&hosts, 1, SSDP_SEARCH);
    let found = search.until("found");
    assert_eq!(found, "found LOCATION: http://10.78.0.2:80/d.xml at 10.78.0.2");
    device.until("asked by 10.78.1.2");
}

fn member(group: SocketAddrV4) -> UdpSocket {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None).unwrap();
    socket.set_reuse_address(true).unwrap();
    socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, group.port()).into()).unwrap();
    socket.join_multicast_v4(group.ip(), &Ipv4Addr::UNSPECIFIED).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.into()
}

/// Writes data and reports data of the other participant. The data go by unicast to the address that the other one
/// announces.
const DDS: &str = r#"
import sys, time
from dataclasses import dataclass
from cyclonedds.domain import DomainParticipant
from cyclonedds.idl import IdlStruct
from cyclonedds.pub import DataWriter
from cyclonedds.sub import DataReader
from cyclonedds.topic import Topic

@dataclass
class Said(IdlStruct):
    by: str

me = sys.argv[1]
participant = DomainParticipant(0)
topic = Topic(participant, "said", Said)
writer, reader = DataWriter(participant, topic), DataReader(participant, topic)
heard = False
while True:
    writer.write(Said(me))
    time.sleep(0.05)
    # What is written last is all that is kept, and that may be one's own.
    for said in reader.take(9):
        if said.by != me and not heard:
            heard = True
            print("heard", said.by)
    time.sleep(0.01 * (1 + int(me)))
"#;

#[test]
#[ignore = "needs Cyclone DDS; tests/long/stock runs it"]
fn participants_of_dds_discover_each_other_and_exchange_data() {
    let test = "multicast_apps::participants_of_dds_discover_each_other_and_exchange_data";
    if !has_module("cyclonedds") {
        return skip(test, "Python has no module cyclonedds (PyPI's cyclonedds)");
    }
    let Some(hosts) = hosts_for(test, 2, "239.255.0.1", "7400-7401", 0) else { return };
    let mut all = [0, 1].map(|n| python_with(&hosts, n, DDS, &n.to_string()));
    for (n, one) in all.iter_mut().enumerate() {
        one.until(&format!("heard {}", 1 - n));
    }
}

#[test]
fn a_run_of_rtp_comes_whole_and_in_order() {
    let test = "multicast_apps::a_run_of_rtp_comes_whole_and_in_order";
    let to: SocketAddrV4 = "239.1.2.3:5004".parse().unwrap();
    let Some(hosts) = hosts_for(test, 2, "239.1.2.3", "5004-5005", 0) else { return };
    let member = hosts.sites.on(1, || member(to));
    rustix::net::sockopt::set_socket_recv_buffer_size_force(&member, 16 << 20).unwrap();
    let sender = hosts.socket(0, "0.0.0.0:0");
    sender.set_multicast_ttl_v4(32).unwrap();
    let packet = |sequence: u16| {
        let mut packet = pattern(1400);
        // Version 2, payload type 96, sequence number, a timestamp at 90 kHz, and the source (RFC 3550).
        packet[..2].copy_from_slice(&[0x80, 96]);
        packet[2..4].copy_from_slice(&sequence.to_be_bytes());
        packet[4..8].copy_from_slice(&(u32::from(sequence) * 3000).to_be_bytes());
        packet[8..12].copy_from_slice(&7_u32.to_be_bytes());
        packet
    };
    // As in a video stream: some packets a frame, and sequence numbers that wrap around.
    let numbers = || (0..3000_u16).map(|n| n.wrapping_add(u16::MAX - 1000));
    for (n, sequence) in numbers().enumerate() {
        sender.send_to(&packet(sequence), to).unwrap();
        if n % 20 == 19 {
            std::thread::sleep(std::time::Duration::from_millis(2));
        }
    }
    let mut source = None;
    for sequence in numbers() {
        let (bytes, from) = receive(&member);
        assert_eq!(bytes, packet(sequence), "{sequence}");
        assert_eq!(*source.get_or_insert(from), from);
    }
    assert_eq!(hosts.tunnel(1)["drops"], json!({}));
}

/// A quorum that hosts join late, leave and join again. `paxos_get/2` also sets a value if its own ledger has no
/// acknowledged one, and two concurrent sets can block a key for good. So nobody sets meanwhile, and a new member gets
/// the value once and then listens for changes.
const PAXOS: &str = ":- use_module(library(udp_broadcast)).
:- use_module(library(paxos)).
:- use_module(library(settings)).
:- multifile paxos:paxos_message_hook/3.
:- dynamic here/1, changed/1.
paxos:paxos_message_hook(P, -, udp(paxos, P)) :- !.
paxos:paxos_message_hook(P, TMO, udp(paxos, P, TMO)).
say(T) :- print(T), nl, flush_output.
until(G) :- ( catch(G, _, fail) -> true ; sleep(0.02), until(G) ).
start(N) :-
    set_setting(paxos:response_timeout, 0.5),
    udp_broadcast_initialize(ip(239,0,0,2), [method(multicast), scope(paxos)]),
    listen(demo, name(N), true),
    listen(demo, here(M), assertz(here(M))),
    listen(demo, paxos_changed(count, V), assertz(changed(V))),
    paxos_initialize([node(N)]), say(ready).
quorum(N) :- paxos_property(quorum(Q)), N is popcount(Q).
sets(From, To) :- forall(between(From, To, V), ( paxos_set(count, V) -> true ; say(failed(V)), halt(1) )).
serve(N) :- start(N), thread_get_message(never).
joins(N) :-
    start(N), until(paxos_get(count, V)), say(got(V)), broadcast(udp(paxos, here(N))),
    until((changed(W), W > V)), say(told(W)), thread_get_message(never).
lead(N) :-
    start(N), until(quorum(3)), sets(1, 50), say(three),
    until(here(3)), until(quorum(4)), sets(51, 100), say(four),
    until(here(1)), until(quorum(4)), sets(101, 150), say(again),
    findall(A-F, broadcast_request(udp(paxos, name(A):F, 1)), AFs),
    pairs_keys(AFs, As), msort(As, Sorted), say(answers(Sorted)),
    pairs_values(AFs, Fs), sort(Fs, Different), length(Different, Count), say(sources(Count)),
    thread_get_message(never).
";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_quorum_of_swi_prologs_is_joined_late_and_come_back_to() {
    let test = "multicast_apps::a_quorum_of_swi_prologs_is_joined_late_and_come_back_to";
    if !installed("swipl") {
        return skip(test, "swipl is not installed (Debian's swi-prolog-nox)");
    }
    let Some(mut hosts) = hosts(test, 4) else { return };
    let all_open = |hosts: &Hosts, on: &[usize]| {
        wait_for("the peers of the tunnel", || {
            on.iter().all(|n| {
                let tunnel = hosts.tunnel(*n);
                let peers = tunnel["peers"].as_array().unwrap();
                peers.len() + 1 == on.len() && peers.iter().all(|peer| peer["open"] == true)
            })
        });
    };
    (0..3).for_each(|n| drop(hosts.add(n, json!({}))));
    all_open(&hosts, &[0, 1, 2]);
    let mut serving = [1, 2].map(|n| {
        let mut process = hosts.swipl(n, PAXOS, &format!("serve({n})"));
        process.until("ready");
        process
    });
    let mut lead = hosts.swipl(0, PAXOS, "lead(0)");
    lead.until("three");

    // The fourth host gets its tunnel only now.
    hosts.add(3, json!({}));
    all_open(&hosts, &[0, 1, 2, 3]);
    let mut late = hosts.swipl(3, PAXOS, "joins(3)");
    late.until("got(50)");
    lead.until("four");
    late.until("told(");

    // One leaves with its node, and returns.
    drop(std::mem::replace(&mut serving[0], late));
    hosts.take(1).kill();
    hosts.start(1);
    all_open(&hosts, &[0, 1, 2, 3]);
    let mut back = hosts.swipl(1, PAXOS, "joins(1)");
    back.until("got(100)");
    lead.until("again");
    back.until("told(");
    lead.until("answers([0,1,2,3])");
    lead.until("sources(4)");
}
