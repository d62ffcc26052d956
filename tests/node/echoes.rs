//! Agents that answer each other's datagrams: without end, and on purpose.

use crate::hosts::TO;
use crate::support::in_namespace;
use crate::world::{Node, World, wait_for};
use serde_json::json;
use std::net::UdpSocket;

const ON_LO: &str = "ip route add 224.0.0.0/4 dev lo";

/// Runs a program with the group. `G` stands for the group in its clauses.
fn run(world: &World, node: &Node, name: &str, clauses: &str) {
    let text = format!(
        ":- use_module(library(synod)).\n{}\n",
        clauses.replace('G', "ip(239,0,0,2):20005")
    );
    let program = world.program(&format!("{name}.pl"), &text);
    node.run_agent(&program, name, json!({"multicast": [TO], "max_time_ms": 60_000}));
}

fn send(bytes: &[u8]) {
    UdpSocket::bind("127.0.0.1:0").unwrap().send_to(bytes, TO).unwrap();
}

fn count(node: &Node, agent: &str, field: &str) -> u64 {
    node.agent(agent)[field].as_u64().unwrap()
}

#[test]
fn the_same_answer_is_cut_at_once_and_a_timer_goes_on_getting_it() {
    in_namespace(
        "echoes::the_same_answer_is_cut_at_once_and_a_timer_goes_on_getting_it",
        ON_LO,
        || {
            let world = World::new();
            let node = world.up(&[]);
            for name in ["one", "two"] {
                run(
                    &world,
                    &node,
                    name,
                    "on(datagram(bytes(_), _)) :- datagram_send(G, bytes(\"seen\")).",
                );
            }
            send(b"hello");
            wait_for("the cut", || ["one", "two"].iter().any(|it| count(&node, it, "echoes") > 0));
            assert!(count(&node, "one", "handled") < 10);
            assert!(
                node.get("/v1/status")["warnings"]
                    .to_string()
                    .contains(" of its datagrams were not sent")
            );

            run(&world, &node, "pong", "on(datagram(term(ping), _)) :- udp_send(G, pong).");
            let ping = ":- replicated(pong/0).\non(start) :- after(0, 50).\n\
            on(timer(N)) :- N > 0, udp_send(G, ping), M is N-1, after(0.001, M).\non(timer(0)).\n\
            on(datagram(term(pong), _)) :- assertz(pong).";
            run(&world, &node, "ping", ping);
            node.wait_query("ping", "count_facts(pong, 50)");
            assert_eq!(count(&node, "pong", "echoes"), 0);
        },
    );
}

#[test]
fn nodes_without_a_connection_cut_an_echo_and_let_a_count_finish() {
    in_namespace(
        "echoes::nodes_without_a_connection_cut_an_echo_and_let_a_count_finish",
        ON_LO,
        || {
            let worlds = [World::new(), World::new()];
            let nodes = worlds.each_ref().map(|it| it.up(&[]));
            let program = ":- replicated(done/0).\n\
            on(datagram(bytes([n|Digits]), _)) :- number_chars(N, Digits),\n\
            ( N =:= 0 -> assertz(done) ; M is N-1, number_chars(M, Next), datagram_send(G, bytes([n|Next])) ).";
            (0..2).for_each(|n| run(&worlds[n], &nodes[n], "counter", program));
            send(b"n200");
            nodes.iter().for_each(|it| drop(it.wait_query("counter", "done")));
            let echoes = |agent| nodes.iter().map(|it| count(it, agent, "echoes")).sum::<u64>();
            assert_eq!(echoes("counter"), 0);

            let parrot = "on(datagram(bytes([s|_]), _)) :- datagram_send(G, bytes(\"seen\")).";
            (0..2).for_each(|n| run(&worlds[n], &nodes[n], "parrot", parrot));
            send(b"start");
            wait_for("the cut", || echoes("parrot") > 0);
            assert!(
                count(&nodes[0], "parrot", "handled") < 1500,
                "it is cut before a window can tell"
            );
        },
    );
}
