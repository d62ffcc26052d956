//! Tests of ordered tunnels: the datagrams of several hosts become one sequence of events for the agents on all of
//! them, each exactly once.

use crate::hosts::{Hosts, LARGEST, TO, hosts, hosts_on};
use crate::nodes::sites::Sites;
use crate::nodes::spaces::{share, wait_voters};
use crate::support::{installed, skip};
use crate::world::{Process, SetOnDrop, differing_runs, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::UdpSocket;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How many datagrams a host sends after an event of the test.
const MORE: usize = 300;
/// The interval at which an agent's facts are counted.
const COUNT_INTERVAL: Duration = Duration::from_millis(100);

/// Notes all events in order. Each node has its own instance.
const HEARD: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- agent(each).
:- replicated(heard/5).
on(datagram(bytes(Bs), [group(Group:Port), from(From), _, _, position(Position)])) :-
    this_node(Node), assertz(heard(Node, Position, Group:Port, From, Bs)).
on(datagram(term(Term), [group(Group), from(From), _, _, position(Position)])) :-
    this_node(Node), assertz(heard(Node, Position, Group, From, udp(Term))).
on(event(Position, From, Term)) :-
    this_node(Node), assertz(heard(Node, Position, event, From, Term)).
";

/// An agent without a clause for datagrams.
const DEAF: &str = "
:- use_module(library(synod)).
:- replicated(told/1).
on(event(_, _, Term)) :- assertz(told(Term)).
";

impl Hosts {
    /// Three hosts whose nodes are voters of the space `bank` and run [`HEARD`].
    fn three(test: &str, make: impl FnOnce(usize) -> Result<Sites, String>) -> Option<Self> {
        let hosts = hosts_on(test, 3, make)?;
        share("bank", hosts.nodes());
        wait_voters("bank", 3, hosts.nodes());
        for n in 0..3 {
            let program = hosts.places[n].world.program("heard.pl", HEARD);
            hosts.node(n).run_kept(&program, "heard", json!({"max_time_ms": 60_000}));
        }
        Some(hosts)
    }

    /// Adds a tunnel everywhere that orders into `bank`.
    fn add_ordered(&self, capture: &str) {
        self.add_everywhere(&json!({"ports": ["20005"], "capture": capture, "order": "bank"}));
    }

    /// Returns what the instance on node `of` has noted, in that order, as node `on` has it.
    fn noted(&self, of: usize, on: usize) -> Vec<String> {
        let pattern = format!("heard(n{of}, P, T, F, B)");
        let request = json!({"pattern": pattern, "space": "bank", "limit": 100_000});
        let answer = self.node(on).post("/v1/facts", &request);
        let text =
            |fact: &Value| fact["text"].as_str().unwrap().replacen(&format!("n{of},"), "", 1);
        answer["facts"].as_array().unwrap().iter().map(text).collect()
    }

    /// Counts what the instance on a node has noted. Waits first, since frequent requests would slow the node down.
    fn count_noted(&self, n: usize) -> usize {
        std::thread::sleep(COUNT_INTERVAL);
        self.noted(n, n).len()
    }

    /// Waits until all instances have noted this many events. Returns them, and checks that they are the same
    /// everywhere.
    fn agreed(&self, count: usize) -> Vec<String> {
        for of in 0..3 {
            wait_for("an agent to have handled all", || self.count_noted(of) >= count);
        }
        let first = self.noted(0, 0);
        assert_eq!(first.len(), count);
        for of in 1..3 {
            assert_eq!(self.noted(of, 0), first, "the same, in the same order");
        }
        first
    }
}

/// Sends numbered datagrams.
fn send(socket: &UdpSocket, n: usize, numbers: std::ops::Range<usize>, pause: Duration) {
    for number in numbers {
        socket.send_to(text_of(n, number).as_bytes(), TO).unwrap();
        std::thread::sleep(pause);
    }
}

/// Sends until [`MORE`] datagrams were sent after `is_so` was set. Returns how many were sent in all.
fn send_beyond(socket: &UdpSocket, n: usize, is_so: &AtomicBool, pause: Duration) -> usize {
    let (mut sent, mut behind) = (0, 0);
    while behind < MORE {
        behind += usize::from(is_so.load(Ordering::Relaxed));
        send(socket, n, sent..sent + 1, pause);
        sent += 1;
    }
    sent
}

fn text_of(n: usize, number: usize) -> String {
    format!("from {n} number {number:05}")
}

/// Returns the string at the end of a fact.
fn content(fact: &str) -> &str {
    fact.rsplit('"').nth(1).unwrap_or_else(|| panic!("no string in {fact}"))
}

/// Checks that one host's datagrams are there once and in order. Returns their number.
fn in_order(noted: &[String], n: usize) -> usize {
    let own: Vec<&str> = noted.iter().map(|fact| content(fact)).collect();
    let prefix = format!("from {n} ");
    let own: Vec<&str> = own.into_iter().filter(|text| text.starts_with(&prefix)).collect();
    assert!(own.is_sorted_by(|one, next| one < next), "of host {n}: {own:?}");
    own.len()
}

#[test]
fn agents_on_three_hosts_hear_what_all_send_in_one_order() {
    let test = "ordered::agents_on_three_hosts_hear_what_all_send_in_one_order";
    let Some(mut hosts) = Hosts::three(test, Sites::new) else { return };
    let deaf = hosts.places[0].world.program("deaf.pl", DEAF);
    let options = json!({"max_time_ms": 60_000});
    let deaf = json!({"program": deaf, "name": "deaf", "space": "bank", "options": options});
    hosts.node(0).post("/v1/run", &deaf);
    hosts.add_ordered("redirect");
    let sockets: Vec<UdpSocket> = (0..3).map(|n| hosts.socket(n, "0.0.0.0:0")).collect();
    std::thread::scope(|scope| {
        for (n, socket) in sockets.iter().enumerate() {
            scope.spawn(move || send(socket, n, 0..200, Duration::from_millis(1)));
        }
    });
    let noted = hosts.agreed(600);
    assert_eq!([0, 1, 2].map(|n| in_order(&noted, n)), [200; 3]);
    let mut mixed = noted.clone();
    mixed.sort_by_key(|fact| content(fact).to_owned());
    assert!(noted != mixed, "no host's come all before another's");
    for (n, socket) in sockets.iter().enumerate() {
        let tunnel = hosts.tunnel(n);
        assert_eq!(tunnel["order"]["space"], "bank");
        assert_eq!(tunnel["order"]["datagrams"], 200, "{tunnel}");
        assert_eq!((&tunnel["order"]["waiting"], &tunnel["drops"]), (&json!(0), &json!({})));
        assert_eq!(tunnel["received"]["datagrams"], 400, "they are carried, too: {tunnel}");
        // The source's address is the one that other hosts see.
        let address = tunnel["address"].as_str().unwrap().replace('.', ",");
        let port = socket.local_addr().unwrap().port();
        let source = format!("ip({address}):{port},\"from {n} number 00000\"");
        assert_eq!(noted.iter().filter(|fact| fact.contains(&source)).count(), 1, "{source}");
    }
    let listed = hosts.places[1].world.run_ok(["tunnel", "list"]);
    assert!(listed.contains("bank: 200 ("), "{listed}");
    let metrics = hosts.places[1].world.metrics();
    assert!(
        metrics.contains("synod_tunnel_ordered_datagrams_total{tunnel=\"t\"} 200"),
        "{metrics}"
    );

    // Datagrams of any size and content. A broadcast event that looks like a datagram is not one.
    let letters: String = (0..LARGEST).map(|n| char::from(b'a' + (n % 26) as u8)).collect();
    let all: Vec<u8> = (0..=255).collect();
    sockets[1].send_to(b"", TO).unwrap();
    sockets[1].send_to(letters.as_bytes(), TO).unwrap();
    sockets[1].send_to(&all, TO).unwrap();
    hosts.agreed(603);
    let forged = "datagram(t, n0, ip(239,0,0,2):20005, ip(1,2,3,4):5, bytes(\"x\"))";
    hosts.node(0).post("/v1/broadcast", &json!({"term": forged, "space": "bank"}));
    let noted = hosts.agreed(604);
    hosts.node(0).wait_query("deaf", "told(datagram(_, _, _, _, _))");
    let agent = hosts.node(0).agent("deaf");
    assert!(
        agent["handled"].as_u64() < Some(10),
        "it is not handed what it has no clause for: {agent}"
    );
    assert!(noted[600].ends_with(",[])"), "{}", noted[600]);
    assert_eq!(content(&noted[601]), letters);
    assert!(noted[603].contains(",event,") && noted[603].contains("datagram(t,"), "{}", noted[603]);
    let goal = "heard(n2, _, _:_, _, Bs), length(Bs, 256), maplist(char_code, Bs, Cs)";
    let found = hosts.node(2).query("heard", goal);
    let codes = format!("Cs = {all:?}").replace(", ", ",");
    assert!(found.len() == 1 && found[0].contains(&codes), "{codes} in {found:?}");

    // The log shows them, and so does a replay.
    let world = &hosts.places[0].world;
    let shown = world.run_ok(["log", "show", "--all", "--space", "bank"]);
    let line = "tunnel:t !datagram(t,n1,ip(239,0,0,2):20005,ip(127,";
    assert!(shown.contains(line), "{line} in {shown}");
    let file = world.path().join("bank.log").to_string_lossy().into_owned();
    world.run_ok(["log", "export", &file, "--space", "bank"]);
    world.run_ok(["log", "verify", &file]);
    let replayed =
        world.run_ok(["replay", &file, "-q", "heard(n1, _, _, _, \"from 2 number 00199\")"]);
    assert_eq!(replayed, "true.\n");
    // A replay has no node, so the program contains its name.
    let program = world.program("again.pl", &HEARD.replace("this_node(Node)", "Node = n0"));
    let replayed =
        world.run_ok(["replay", &file, "--agent", &program, "--name", "heard@n0", "--all"]);
    assert!(replayed.contains("  on datagram("), "{replayed}");
    assert_eq!(differing_runs(&replayed), 0, "{replayed}");

    // A node that stops orders what it has captured first.
    send(&sockets[1], 1, 200..400, Duration::ZERO);
    wait_for("all to be captured", || hosts.tunnel(1)["captured"]["datagrams"] == 200 + 3 + 200);
    hosts.take(1).down();
    wait_for("all to be in order", || hosts.count_noted(0) == 604 + 200);
    assert_eq!(in_order(&hosts.noted(0, 0)[603..], 1), 200);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn nothing_is_ordered_twice_when_a_leader_is_killed_and_starts_again() {
    let test = "ordered::nothing_is_ordered_twice_when_a_leader_is_killed_and_starts_again";
    let Some(mut hosts) = Hosts::three(test, Sites::new) else { return };
    hosts.add_ordered("redirect");
    let sockets: Vec<UdpSocket> = (0..3).map(|n| hosts.socket(n, "0.0.0.0:0")).collect();
    let leads = |n: &usize| hosts.node(*n).get("/v1/spaces/members?space=bank")["role"] == "leader";
    let leader = (0..3).find(leads).unwrap();
    let seen_on = (leader + 1) % 3;
    let (pause, is_killed) = (Duration::from_millis(2), AtomicBool::new(false));
    let (before, sent) = std::thread::scope(|scope| {
        let over = SetOnDrop(&is_killed);
        let sending: Vec<_> = sockets
            .iter()
            .enumerate()
            .map(|(n, socket)| {
                let is_killed = &is_killed;
                scope.spawn(move || send_beyond(socket, n, is_killed, pause))
            })
            .collect();
        wait_for("some of them", || hosts.count_noted(seen_on) > 100);
        let before = hosts.noted(seen_on, seen_on);
        hosts.take(leader).kill();
        drop(over);
        let sent = sending.into_iter().map(|sending| sending.join().unwrap());
        (before, sent.collect::<Vec<usize>>())
    });
    hosts.start(leader);
    wait_for("its tunnel", || hosts.tunnel(leader)["capture"] == "redirect");
    std::thread::scope(|scope| {
        for (n, socket) in sockets.iter().enumerate() {
            let sent = sent[n];
            scope.spawn(move || send(socket, n, sent..sent + MORE, pause));
        }
    });
    // Each instance has handled the last datagram of each host, and so all of them.
    let last: Vec<String> = (0..3).map(|n| text_of(n, sent[n] + MORE - 1)).collect();
    let has_all =
        |noted: &[String]| last.iter().all(|last| noted.iter().any(|fact| content(fact) == last));
    for n in 0..3 {
        wait_for("all to be in order and handled", || {
            std::thread::sleep(COUNT_INTERVAL);
            hosts.tunnel(n)["order"]["waiting"] == 0 && has_all(&hosts.noted(n, n))
        });
    }
    let noted = hosts.agreed(hosts.noted(0, 0).len());
    assert_eq!(noted[..before.len()], before, "what was there before is there, where it was");
    let once: BTreeSet<&str> = noted.iter().map(|fact| content(fact)).collect();
    assert_eq!(once.len(), noted.len(), "none is there twice");
    for (n, &sent) in sent.iter().enumerate() {
        let (own, tunnel) = (in_order(&noted, n), hosts.tunnel(n));
        if n == leader {
            // What its host sent while the node was dead is not captured.
            assert!((MORE..=sent).contains(&own), "{own} of {} of the killed one", sent);
            assert_eq!(tunnel["order"]["datagrams"], MORE, "{tunnel}");
        } else {
            assert_eq!(own, sent + MORE, "of one that went on: {tunnel}");
            assert_eq!(tunnel["order"]["datagrams"], own, "{tunnel}");
        }
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn nothing_is_missing_when_the_connection_to_the_leader_is_replaced() {
    let test = "ordered::nothing_is_missing_when_the_connection_to_the_leader_is_replaced";
    let Some(hosts) = Hosts::three(test, Sites::new) else { return };
    hosts.add_ordered("redirect");
    let leads = |n: &usize| hosts.node(*n).get("/v1/spaces/members?space=bank")["role"] == "leader";
    let leader = (0..3).find(leads).unwrap();
    let follower = (leader + 1) % 3;
    let (socket, is_over) = (hosts.socket(follower, "0.0.0.0:0"), AtomicBool::new(false));
    let ordered = || hosts.tunnel(follower)["order"]["datagrams"].as_u64().unwrap();
    let sent = std::thread::scope(|scope| {
        let over = SetOnDrop(&is_over);
        let pause = Duration::from_millis(1);
        let (socket, is_over) = (&socket, &is_over);
        let sending = scope.spawn(move || send_beyond(socket, follower, is_over, pause));
        for _ in 0..5 {
            let before = ordered();
            wait_for("further datagrams in the log", || ordered() > before + 100);
            let disconnect = ["peer", "disconnect", &format!("n{leader}")];
            wait_for("a connection to close", || {
                hosts.places[follower].world.run(disconnect).code == 0
            });
        }
        drop(over);
        sending.join().unwrap()
    });
    wait_for("an outcome for all", || {
        let tunnel = hosts.tunnel(follower);
        tunnel["captured"]["datagrams"] == sent && tunnel["order"]["waiting"] == 0
    });
    assert_eq!(ordered(), sent as u64, "{}", hosts.tunnel(follower));
    assert_eq!(in_order(&hosts.agreed(sent), follower), sent);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn without_a_quorum_it_is_said_and_counted_and_goes_on_with_one() {
    let test = "ordered::without_a_quorum_it_is_said_and_counted_and_goes_on_with_one";
    let Some(mut hosts) = Hosts::three(test, Sites::new) else { return };
    hosts.add_ordered("redirect");
    let socket = hosts.socket(0, "0.0.0.0:0");
    send(&socket, 0, 0..10, Duration::ZERO);
    hosts.agreed(10);
    for n in [1, 2] {
        hosts.take(n).kill();
    }
    send(&socket, 0, 10..20, Duration::ZERO);
    // The outcome of what a leader had in its log when it lost its followers is unknown.
    let given_up = || {
        let drops = hosts.tunnel(0)["drops"].clone();
        drops["order_late"].as_u64().unwrap_or(0) + drops["order_unknown"].as_u64().unwrap_or(0)
    };
    wait_for("all to be given up", || given_up() == 10);
    let warned = || hosts.node(0).get("/v1/status")["warnings"].to_string();
    let warning = "not ordered into the space bank: no quorum of the space's voters can be reached";
    wait_for("a warning", || warned().contains(warning));
    assert_eq!(hosts.tunnel(0)["captured"]["datagrams"], 20, "they are carried nevertheless");
    for n in [1, 2] {
        hosts.start(n);
    }
    // It continues as soon as there is a leader.
    wait_for("a leader", || hosts.node(0).get("/v1/spaces/members?space=bank")["leader"].is_u64());
    send(&socket, 0, 20..30, Duration::ZERO);
    for n in 0..3 {
        wait_for("the last of them", || {
            hosts.noted(n, n).iter().any(|f| content(f) == text_of(0, 29))
        });
    }
    let noted = hosts.agreed(hosts.noted(0, 0).len());
    assert!((20..=30).contains(&in_order(&noted, 0)), "{noted:#?}");
    assert_eq!(hosts.tunnel(0)["order"]["datagrams"], 20);
    let warned = || hosts.node(0).get("/v1/status")["warnings"].to_string();
    wait_for("no warning", || !warned().contains(warning));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_all_of_one_segment_hear_is_ordered_once() {
    let test = "ordered::what_all_of_one_segment_hear_is_ordered_once";
    let Some(hosts) = Hosts::three(test, Sites::lan) else { return };
    hosts.add_ordered("join");
    let sockets: Vec<UdpSocket> = (0..3).map(|n| hosts.socket(n, "0.0.0.0:0")).collect();
    std::thread::scope(|scope| {
        for (n, socket) in sockets.iter().enumerate() {
            scope.spawn(move || send(socket, n, 0..100, Duration::from_millis(1)));
        }
    });
    let noted = hosts.agreed(300);
    assert_eq!([0, 1, 2].map(|n| in_order(&noted, n)), [100; 3]);
    for n in 0..3 {
        let tunnel = hosts.tunnel(n);
        assert_eq!(tunnel["drops"]["other_host"], 200, "each hears the others: {tunnel}");
        assert_eq!(tunnel["order"]["datagrams"], 100, "{tunnel}");
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_stock_swi_prolog_broadcasts_is_a_term_on_all_nodes() {
    let test = "ordered::what_stock_swi_prolog_broadcasts_is_a_term_on_all_nodes";
    if !installed("swipl") {
        return skip(test, "swipl is not installed (Debian's swi-prolog-nox)");
    }
    let Some(hosts) = Hosts::three(test, Sites::new) else { return };
    hosts.add_ordered("redirect");
    let goal = r#"use_module(library(udp_broadcast)),
        udp_broadcast_initialize(ip(239,0,0,2), [method(multicast), scope(s)]),
        broadcast(udp(s, price('caf\xe9\', "a \"b\" \\ \xff\", 'it''s\n\t', f(X,Y,X,Y), 1.5, [1,2|Z], [])))"#;
    let mut command = hosts.sites.inside(1, "swipl");
    command.args(["-q", "-g", goal, "-t", "halt"]);
    assert_eq!(Process::start(command, true).wait(), 0);
    hosts.agreed(1);
    let goal = r#"heard(N, I-0, ip(239,0,0,2):20005, ip(127,_,_,_):_,
        udp(price('caf\xe9\', "a \"b\" \\ \xff\", 'it''s\n\t', f(X,Y,X,Y), 1.5, [1,2|Z], []))),
        X \== Y, var(X), var(Z), integer(I)"#;
    for n in 0..3 {
        assert_eq!(hosts.node(n).query("heard", goal).len(), 3);
    }
}

#[test]
fn a_space_that_is_not_there_is_refused_and_one_that_is_left_is_told_of() {
    let test = "ordered::a_space_that_is_not_there_is_refused_and_one_that_is_left_is_told_of";
    let Some(hosts) = hosts(test, 2) else { return };
    let order = |n: usize| {
        let world = &hosts.places[n].world;
        let add = ["tunnel", "add", "t", "--group", "239.0.0.2", "--port", "20005"];
        world.run(add.into_iter().chain(["--order", "bank", "--open"]))
    };
    let refused = order(1);
    assert_eq!(refused.code, 2, "{refused:?}");
    assert!(refused.stderr.contains("--order bank: this node has no space bank"), "{refused:?}");
    hosts.node(0).post("/v1/spaces", &json!({"name": "bank"}));
    let join = json!({"ticket": hosts.node(0).ticket("bank"), "observe": true});
    hosts.node(1).post("/v1/spaces/join", &join);
    let refused = order(1);
    assert!(refused.code == 2 && refused.stderr.contains("only observes the space"), "{refused:?}");
    hosts.node(1).post("/v1/spaces/bank/leave", &json!({}));
    hosts.node(1).join(&hosts.node(0).ticket("bank"));
    let added = order(1);
    assert!(added.stdout.contains("captures by mirror, and orders into bank"), "{added:?}");
    let socket = hosts.socket(1, "0.0.0.0:0");
    let ordered = || hosts.tunnel(1)["order"].clone();
    socket.send_to(b"one", TO).unwrap();
    wait_for("it to be in order", || ordered()["datagrams"] == 1);

    hosts.node(1).post("/v1/spaces/bank/leave", &json!({}));
    let warned = || hosts.node(1).get("/v1/status")["warnings"].to_string();
    let warning = "tunnel t: its datagrams are carried, but not ordered into the space bank";
    wait_for("a warning", || warned().contains(warning));
    assert!(hosts.places[1].world.run(["doctor"]).stdout.contains(warning));
    socket.send_to(b"two", TO).unwrap();
    wait_for("it to be counted", || hosts.tunnel(1)["drops"]["order_late"] == 1);
    assert_eq!(hosts.tunnel(1)["captured"]["datagrams"], 2, "it is carried nevertheless");

    // After joining again it continues with a new session.
    hosts.node(1).join(&hosts.node(0).ticket("bank"));
    wait_for("no warning", || !warned().contains(warning));
    socket.send_to(b"three", TO).unwrap();
    wait_for("it to be in order", || ordered()["datagrams"] == 2);
    let label = json!({"label": "tunnel:t", "space": "bank"});
    let (status, answer) = hosts.node(1).ask("POST", "/v1/session", &label).unwrap();
    assert_eq!((status, &answer["code"]), (400, &json!("name")), "{answer}");
}
