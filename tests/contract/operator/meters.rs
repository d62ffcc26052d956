//! Devices that multicast readings to the listed replicas, each of which orders them through a tunnel of its own.

use super::operations::Operation;
use super::replicas::{LISTED, Replicas, name};
use super::round::Round;
use super::shop::SHOP;
use super::violation::{Checked, Rule, eventually};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::UdpSocket;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The time between two readings.
const PACE: Duration = Duration::from_millis(100);
const GROUP: &str = "239.0.0.2";
const PROGRAM: &str = ":- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated(reading/2).
on(datagram(term(reading(N)), Details)) :- memberchk(node(Node), Details), assertz(reading(Node, N)).
";

/// The readings that tunnels have got since the present operation began, as their facts.
pub(super) type Sent = Mutex<Vec<String>>;

pub(super) fn open(round: &mut Round<'_>) -> Checked {
    let path = round.replicas.files.program("meters.pl", PROGRAM);
    round.must(0, &["deploy", &path, "--engine", &round.engine.clone()]).map(drop)
}

fn has_tunnel(replicas: &Replicas, n: usize) -> bool {
    replicas.ask(n, "/v1/tunnels", &Value::Null).is_ok_and(|it| it[0]["capture"] == "lo")
}

/// Sends readings to the replicas that run with their tunnels, until `is_over` is set.
pub(super) fn keep_busy(replicas: &Replicas, sent: &Sent, is_over: &AtomicBool) {
    let (socket, mut checked) = (UdpSocket::bind("127.0.0.1:0").unwrap(), BTreeMap::new());
    for number in (0..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
        let n = number % LISTED;
        let pid = replicas.while_running(n, |pid| pid);
        if pid.is_some() && checked.get(&n) != Some(&pid) && has_tunnel(replicas, n) {
            checked.insert(n, pid);
        }
        replicas.while_running(n, |pid| {
            if checked.get(&n) == Some(&Some(pid)) {
                let (mut sent, text) =
                    (sent.lock().unwrap(), format!("%-prolog-\nsend(reading({number}))"));
                socket.send_to(text.as_bytes(), (GROUP, replicas.port(n))).unwrap();
                sent.push(format!("reading({},{number})", name(n)));
            }
        });
        std::thread::sleep(PACE);
    }
}

/// Adds the tunnels that are missing: they are in no backup.
pub(super) fn before(round: &mut Round<'_>) -> Checked {
    for n in (0..LISTED).filter(|n| !has_tunnel(round.replicas, *n)).collect::<Vec<_>>() {
        let (name, port) = (name(n), round.replicas.port(n).to_string());
        // A restored replica has its tunnel, switched off.
        if round.replicas.synod(n, &["tunnel", "list"]).stderr.contains("switched off") {
            round.must(n, &["tunnel", "change", &name, "--on"])?;
            continue;
        }
        round.must(
            n,
            &[
                "tunnel",
                "add",
                &name,
                "--group",
                GROUP,
                "--port",
                &port,
                "--capture",
                "lo",
                "--order",
                SHOP,
            ],
        )?;
    }
    Ok(())
}

/// No reading is there twice. After an orderly operation, each is there, or a replica has counted it.
pub(super) fn after(round: &mut Round<'_>, operation: Operation, sent: &Sent) -> Checked {
    use Operation::{RestoreCluster, RestoreReplica, Scale, Wipe};
    let mut sent = std::mem::take(&mut *sent.lock().unwrap());
    if matches!(operation, Wipe | Scale | RestoreReplica | RestoreCluster) {
        sent.clear();
    }
    eventually(|| {
        let request = json!({"pattern": "reading(_, _)", "space": SHOP, "limit": 100_000});
        let answer = round.replicas.ask(0, "/v1/facts", &request)?;
        let all = answer["facts"].as_array().unwrap();
        let once: BTreeSet<&str> = all.iter().map(|it| it["text"].as_str().unwrap()).collect();
        let missing: Vec<_> = sent.iter().filter(|it| !once.contains(it.as_str())).collect();
        let counted = (0..LISTED).map(|n| counted(&round.replicas.log(n))).sum::<usize>();
        Rule::Datagrams.demand(once.len() == all.len() && missing.len() <= counted, || {
            format!(
                "{} are there twice; {counted} are counted of {missing:?}",
                all.len() - once.len()
            )
        })
    })
}

/// The datagrams that a node's log says are lost.
fn counted(log: &str) -> usize {
    let count = |line: &str| {
        line.split_once(" captured datagrams may be")?.0.rsplit(' ').next()?.parse::<usize>().ok()
    };
    log.lines().filter_map(count).sum()
}
