//! One handler for datagrams in every set-up, and the warning about a handler that nothing can reach.

use crate::hosts::{TO, hosts, receive};
use crate::nodes::spaces::share;
use crate::support::{has_swi, in_namespace};
use crate::world::{Node, TIMEOUT, World, wait_for};
use serde_json::json;
use std::net::{Ipv6Addr, SocketAddr, UdpSocket};

/// Notes where each datagram is from, and answers the sender in kind.
pub(crate) const HEARD: &str = r#"
:- use_module(library(synod)).
:- use_module(library(lists)).
:- agent(record(all)).
:- replicated(heard/4).
on(datagram(Message, Details)) :-
    memberchk(site(Site), Details), memberchk(node(Node), Details), memberchk(from(From), Details),
    ( memberchk(position(_), Details) -> Way = log ; Way = socket ),
    assertz(heard(Message, Site, Node, Way)),
    ( Message = term(Term) -> udp_send(From, got(Term)) ; datagram_send(From, Message) ).
"#;
const TERM: &[u8] = b"%-prolog-\nsend(price(eur,1))";

fn warnings(node: &Node) -> String {
    node.get("/v1/status")["warnings"].to_string()
}

fn in_every_set_up(engine: &str) {
    let world = World::on_loopback();
    let node = world.up(&["--node", "n"]);
    let asker = UdpSocket::bind("127.0.0.1:0").unwrap();
    asker.set_read_timeout(Some(TIMEOUT)).unwrap();
    let program = world.program("a.pl", HEARD);
    let start = |flags: &[&str]| {
        world.run_ok([&["run", "--detach", "--engine", engine, &program], flags].concat())
    };
    let mut expected = String::new();
    let mut ask = |text: &str, origin: &str| {
        asker.send_to(text.as_bytes(), TO).unwrap();
        assert_eq!(receive(&asker).0, text.as_bytes());
        asker.send_to(TERM, TO).unwrap();
        let answer = String::from_utf8(receive(&asker).0).unwrap().replace('\'', "");
        assert!(answer.contains("send(got(price(eur,1)))"), "{answer}");
        expected +=
            &format!("heard(bytes(\"{text}\"),{origin}).\nheard(term(price(eur,1)),{origin}).\n");
        assert_eq!(world.run_ok(["facts", "heard/4"]), expected);
    };
    start(&[]);
    assert!(warnings(&node).contains("a: nothing can reach its handler of datagram/2"));
    world.run_ok(["agent", "stop", "a"]);
    start(&["--multicast", "239.0.0.2:20005"]);
    ask("multicast", "n,n,socket");
    world.run_ok(
        "tunnel add t --group 239.0.0.2 --port 20005 --capture lo --order local".split(' '),
    );
    ask("both", "n,n,log");
    world.run_ok(["agent", "stop", "a"]);
    start(&[]);
    world.run_ok(["tunnel", "change", "t", "--site", "Süd 1"]);
    ask("order", "'Süd 1',n,log");
    assert!(!warnings(&node).contains("nothing can reach"), "{}", warnings(&node));
    world.run_ok(["replay", "--agent", &program]);
    world.run_ok(["rebuild", "a", &program, "--swap"]);
    ask("rebuilt", "'Süd 1',n,log");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn one_handler_hears_each_datagram_once_in_every_set_up() {
    let test = "datagram_forms::one_handler_hears_each_datagram_once_in_every_set_up";
    in_namespace(test, "ip route add 224.0.0.0/4 dev lo", || {
        in_every_set_up("scryer");
        if has_swi(test) {
            in_every_set_up("swi");
        }
    });
}

#[test]
fn a_handler_in_a_withdrawn_form_is_an_error_that_shows_the_new_one() {
    let world = World::new();
    let old = ":- use_module(library(synod)).\non(udp(_, _, _)).\non(datagram(_, _, _, _)).\n";
    for engine in crate::workflows::engines() {
        let ran = world.run(["check", "--engine", engine, &world.program("old.pl", old)]);
        let said = ran.stdout + &ran.stderr;
        assert_ne!(ran.code, 0, "{said}");
        for part in
            ["old.pl:2:1", "on(datagram(term(Term), Details))", "on(datagram(bytes(Bs), Details))"]
        {
            assert!(said.contains(part), "{said}");
        }
    }
}

#[test]
fn a_datagram_that_waits_while_its_clause_is_dropped_becomes_a_letter() {
    let test = "datagram_forms::a_datagram_that_waits_while_its_clause_is_dropped_becomes_a_letter";
    in_namespace(test, "ip route add 224.0.0.0/4 dev lo", || {
        let world = World::on_loopback();
        let node = world.up(&[]);
        world.run_ok(
            "tunnel add t --group 239.0.0.2 --port 20005 --capture lo --order local".split(' '),
        );
        let run = |trigger: &str| {
            let head = ":- use_module(library(synod)).\n:- replicated(got/1).";
            let text = format!("{head}\non({trigger}) :- assertz(got(T)).\n");
            world.run_ok(["run", "--detach", &world.program("a.pl", &text)]);
        };
        let sender = UdpSocket::bind("127.0.0.1:0").unwrap();
        let send = |term: &str| {
            sender.send_to(format!("%-prolog-\nsend({term})").as_bytes(), TO).unwrap();
            wait_for(term, || world.run_ok(["log", "show", "--all"]).contains(term));
        };
        run("datagram(term(T), _)");
        world.run_ok(["agent", "stop", "a"]);
        send("waiting");
        run("event(_, _, T)");
        node.wait_agent("a", |agent| agent["letters"] == 1);
        send("afterwards");
        node.broadcast("last");
        node.wait_query("a", "got(last)");
        world.run_ok(["agent", "stop", "a"]);
        run("datagram(term(T), _)");
        world.run_ok(["agent", "letters", "a", "--retry", "--all"]);
        assert_eq!(world.run_ok(["facts", "got/1"]), "got(last).\ngot(waiting).\n");
    });
}

#[test]
fn a_datagram_of_another_host_has_its_site_by_the_socket_and_by_the_log() {
    let test =
        "datagram_forms::a_datagram_of_another_host_has_its_site_by_the_socket_and_by_the_log";
    let Some(hosts) = hosts(test, 2) else { return };
    share("bank", hosts.nodes());
    let (node, group) = (hosts.node(0), "ff02::99".parse::<Ipv6Addr>().unwrap());
    hosts.add_everywhere(&json!({"groups": [TO.ip(), group], "ports": ["20005"], "space": "bank"}));
    let change =
        |flags: &str| hosts.places[1].world.run_ok(format!("tunnel change t {flags}").split(' '));
    let program = hosts.places[0].world.program("a.pl", HEARD);
    node.run_agent(&program, "a", json!({"multicast": [TO], "max_time_ms": 60_000}));
    // Node 0 learns the options of node 1 by gossip.
    let sender = hosts.socket(1, "0.0.0.0:0");
    let until = |goal: &str| {
        wait_for(goal, || sender.send_to(b"?", TO).is_ok() && !node.query("a", goal).is_empty());
    };
    change("--site far");
    until("heard(_, far, n1, socket)");
    change("--order bank --site ordered");
    until("heard(_, ordered, n1, log)");
    let sender = hosts.socket(1, "[::]:0");
    wait_for("IPv6", || sender.send_to(b"six", SocketAddr::from((group, TO.port()))).is_ok());
    assert_eq!(receive(&sender).0, b"six");
    assert_eq!(node.query("a", "heard(bytes(\"six\"), ordered, n1, log)").len(), 1);
    assert_eq!(node.query("a", "heard(_, ordered, _, socket)"), [""; 0]);
}
