//! The two sites of the manual on a lossy link. The same programs run through restarts and the introducer's death.

use super::places::Places;
use super::sites::{assert_connects, joined, up};
use crate::hosts::{GROUP, is_silent};
use crate::world::{Process, wait_for};
use std::collections::BTreeSet;
use std::net::{SocketAddrV4, UdpSocket};
use std::time::Duration;
use synod_bench::Impairment;

const STREAM: SocketAddrV4 = SocketAddrV4::new(GROUP, 5004);
const DATAGRAMS: u8 = 250;

const RECORDER: &str = "
:- use_module(library(synod)).
:- replicated(seen/2).
on(datagram(bytes([A, B|_]), [group(_:5004)|_])) :- char_code(A, Round), char_code(B, N), assertz(seen(Round, N)).
";

/// A lost message can block a key of stock paxos for ever, so each attempt takes another.
const PAXOS: &str = "
:- use_module(library(udp_broadcast)).
:- use_module(library(paxos)).
:- multifile paxos:paxos_message_hook/3.
paxos:paxos_message_hook(P, -, udp(paxos, P)) :- !.
paxos:paxos_message_hook(P, T, udp(paxos, P, T)).

start(N) :-
    set_setting(paxos:response_timeout, 0.5),
    set_setting(paxos:death_score, 1000000),
    udp_broadcast_initialize(ip(239,0,0,2), [method(multicast), scope(paxos)]),
    paxos_initialize([node(N)]).

serve :- start(0), writeln(ready), flush_output, thread_get_message(never).

lead :-
    start(1), between(1, inf, Key), sleep(0.1),
    paxos_property(quorum(3)),
    read_file_to_string(round, Round, []),
    paxos_set(Key, Round, [retry(1)]),
    paxos:ledger_current(Key, _, _, Holders), Holders == 3,
    format('both have round ~w~n', [Round]), flush_output, fail.
";

struct Programs {
    sender: UdpSocket,
    receiver: UdpSocket,
    paxos: Process,
}

impl Programs {
    fn assert_running(&mut self, places: &Places, round: u8) {
        let Self { sender, receiver, paxos } = self;
        let is_by_udp = |host| places.tunnel(host)["peers"][0]["by_udp"] == true;
        let count = |goal: String| places.node("a2").query("recorder", &goal).len();
        wait_for("the agent", || places.try_synod("a2", "query --agent recorder true").0);
        wait_for("the tunnel and the agent", || {
            sender.send_to(&[0, round], STREAM).unwrap();
            count(format!("seen(0, {round})")) > 0 && is_by_udp("a2") && is_by_udp("b2")
        });
        while !is_silent(receiver) {}
        wait_for("the stream", || sender.send_to(&[0], STREAM).is_ok() && !is_silent(receiver));

        for n in 0..DATAGRAMS {
            sender.send_to(&[&[round, n][..], &[0; 998]].concat(), STREAM).unwrap();
            // The stream's rate.
            std::thread::sleep(Duration::from_millis(1));
        }
        let (mut arrived, mut head) = (BTreeSet::new(), [0; 2]);
        while arrived.len() < usize::from(DATAGRAMS) * 9 / 10 {
            receiver.recv(&mut head).unwrap();
            assert!(head[0] != round || arrived.insert(head[1]), "{head:?} arrives twice");
        }
        // The log misses none of those that the link has lost. The LAN need not deliver the last one last.
        let recorded = || count(format!("seen({round}, N)"));
        wait_for("the recording of all datagrams", || recorded() >= usize::from(DATAGRAMS));
        assert_eq!(recorded(), usize::from(DATAGRAMS));

        places.world("a10").program("round", &round.to_string());
        paxos.until(&format!("both have round {round}"));
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_stream_paxos_and_an_agent_run_through_restarts_and_the_introducers_death() {
    let test = "lans::real_link::a_stream_paxos_and_an_agent_run_through_restarts_and_the_introducers_death";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &["swipl"]) else {
        return;
    };
    places.change_tcp_ports();
    joined(&mut places, "--preset swi --port 5004 --order home");
    let recorder = places.world("a2").program("recorder.pl", RECORDER);
    places.synod("a2", &format!("run --detach --space home {recorder}"));
    let swipl = |host, goal| {
        places.world(host).program("round", "0");
        places.world(host).program("agree.pl", PAXOS);
        places.script(host, &format!("swipl -q -g {goal} -t halt agree.pl"))
    };
    assert_connects(&places);
    let mut far = swipl("b10", "serve");
    far.until("ready");
    let mut paxos = swipl("a10", "lead");
    paxos.until("both have round 0");
    let receiver = places.socket("a10", STREAM.port(), Some(GROUP));
    rustix::net::sockopt::set_socket_recv_buffer_size_force(&receiver, 8 << 20).unwrap();
    let mut programs = Programs { sender: places.socket("b10", 0, None), receiver, paxos };

    let _link = places.impair(Impairment {
        delay: Duration::from_millis(20),
        loss: 0.01,
        bits_per_second: None,
    });
    programs.assert_running(&places, 1);
    places.take("b2").down();
    up(&mut places, "b2");
    programs.assert_running(&places, 2);
    places.take("net").kill();
    programs.assert_running(&places, 3);
    places.take("a2").kill();
    up(&mut places, "a2");
    programs.assert_running(&places, 4);
}
