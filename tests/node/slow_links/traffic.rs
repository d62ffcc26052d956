//! The kinds of bulk traffic, each from host 0 to host 1. They are prepared while the link is still fast.

use super::Voters as _;
use crate::hosts::{Hosts, TO, pattern};
use crate::mesh::ip_of;
use crate::world::{Process, wait_for};
use serde_json::json;
use std::net::{SocketAddr, UdpSocket};
use std::thread;
use std::time::Duration;

/// Returns when the bytes have arrived.
pub(super) type Transfer<'a> = Box<dyn FnOnce() + Send + 'a>;
/// Prepares a transfer of about so many bytes.
type Prepare = fn(&Hosts, usize) -> Transfer<'_>;

pub(super) const KINDS: [(&str, Prepare); 7] = [
    ("file", file),
    ("answers", answers),
    ("entries", entries),
    ("snapshot", snapshot),
    ("gossip", gossip),
    ("tunnel", tunnel),
    ("network", network),
];

/// The size of a fact, an event or an answer.
const TERM_BYTES: usize = 50_000;
/// Floods have four times the rate of the link.
const FLOOD_TIME_PER_BYTE: Duration = Duration::from_micros(1);

fn large_term(n: usize) -> String {
    format!("large({n}, \"{}\")", "x".repeat(TERM_BYTES))
}

fn import(hosts: &Hosts, space: &str, bytes: usize) {
    let facts: String = (0..bytes / TERM_BYTES).map(|n| large_term(n) + ".\n").collect();
    let file = hosts.places[0].world.program("facts.pl", &facts);
    hosts.synod(0, &format!("import {file} --space {space}"));
}

fn file(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    let [from, to] = [0, 1].map(|n| hosts.places[n].world.path().join("large"));
    std::fs::write(&from, pattern(bytes)).unwrap();
    hosts.synod(0, &format!("file share {} --space home", from.display()));
    Box::new(move || {
        hosts.synod(1, &format!("file get large --out {}", to.display()));
        assert!(std::fs::read(to).unwrap() == std::fs::read(from).unwrap());
    })
}

fn answers(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    let program = format!(
        ":- use_module(library(synod)).\n:- use_module(library(between)).\n:- exported(texts/2).\n{}.\n\
         texts(Count, Text) :- between(1, Count, _), large(0, Text).\n",
        large_term(0)
    );
    let program = hosts.places[0].world.program("texts.pl", &program);
    hosts.synod(0, &format!("run --detach {program} --space home"));
    wait_for("the agent", || {
        hosts.places[1].world.run(["call", "texts", "texts(1,_)", "--space", "home"]).code == 0
    });
    Box::new(move || {
        let call = format!("call texts texts({},Text) --space home", bytes / TERM_BYTES);
        assert!(hosts.synod(1, &call).len() >= bytes);
    })
}

/// Makes a further space with facts, in which only host 0 votes.
fn fill_space(hosts: &Hosts, space: &str, bytes: usize) {
    hosts.synod(0, &format!("space create {space}"));
    hosts.synod(0, &format!("space voters {space} 1"));
    import(hosts, space, bytes);
}

fn catch_up<'a>(hosts: &'a Hosts, space: &'a str) -> Transfer<'a> {
    Box::new(move || {
        hosts.join(space);
        let facts = |n| hosts.node(n).space(space)["facts"].clone();
        wait_for("the facts", || facts(1) == facts(0));
    })
}

fn entries(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    fill_space(hosts, "whole", bytes);
    catch_up(hosts, "whole")
}

fn snapshot(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    fill_space(hosts, "cut", bytes);
    hosts.synod(0, "space retain cut 1MiB");
    wait_for("the log to be cut", || {
        hosts.node(0).post("/v1/broadcast?space=cut", &json!({"term": large_term(0)}));
        hosts.node(0).space("cut")["first"] != 1
    });
    catch_up(hosts, "cut")
}

/// Sends pieces of this size faster than the link carries them, until the receiver is done.
fn flood(piece: usize, send: impl Fn(), receive: impl FnOnce() + Send) {
    thread::scope(|scope| {
        let receiver = scope.spawn(receive);
        while !receiver.is_finished() {
            send();
            thread::sleep(FLOOD_TIME_PER_BYTE * piece as u32);
        }
    });
}

fn gossip(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    let mut subscriber =
        Process::start(hosts.places[1].world.command(["subscribe", "news"]), false);
    let message = json!({"topic": "news", "term": large_term(0)});
    Box::new(move || {
        let publish = || drop(hosts.node(0).post("/v1/publish", &message));
        // Twice as much, so that the long test outlasts the beacons that a peer may miss.
        flood(TERM_BYTES, publish, || {
            (0..2 * bytes / TERM_BYTES).for_each(|_| drop(subscriber.line()));
        });
    })
}

fn datagrams(hosts: &Hosts, receiver: UdpSocket, to: SocketAddr, bytes: usize) -> Transfer<'_> {
    const SIZE: usize = 1000;
    let sender = hosts.socket(0, "0.0.0.0:0");
    Box::new(move || {
        let receive = || {
            (0..bytes / SIZE)
                .for_each(|_| assert_eq!(receiver.recv(&mut [0; SIZE]).unwrap(), SIZE));
        };
        flood(SIZE, || drop(sender.send_to(&[7; SIZE], to)), receive);
    })
}

fn tunnel(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    (0..2).for_each(|n| drop(hosts.add(n, json!({"carry": "streams", "space": "home"}))));
    wait_for("the tunnel", || (0..2).all(|n| hosts.tunnel(n)["peers"][0]["open"] == true));
    datagrams(hosts, hosts.member(1), TO.into(), bytes)
}

pub(super) fn tunnel_by_udp(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    (0..2).for_each(|n| drop(hosts.add(n, json!({}))));
    wait_for("UDP", || hosts.tunnel(0)["peers"][0]["by_udp"] == true);
    datagrams(hosts, hosts.member(1), TO.into(), bytes)
}

/// It uses a stream unless the router passes its UDP.
pub(super) fn network(hosts: &Hosts, bytes: usize) -> Transfer<'_> {
    let [_, address] = [0, 1].map(|n| hosts.take_part(n, json!({})));
    hosts.wait_ping(0, ip_of(&address));
    let receiver = hosts.socket(1, &format!("{}:0", ip_of(&address)));
    let to = receiver.local_addr().unwrap();
    datagrams(hosts, receiver, to, bytes)
}
