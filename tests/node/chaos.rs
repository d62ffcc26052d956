//! Chaos test: nodes are killed, stopped, cut off and starved, and the result is compared with what their clients were
//! told.
//!
//! `CHAOS_SECONDS` sets the duration (30), `CHAOS_SEED` the seed, and `CHAOS_NODES` the number of nodes (3).

mod linear;
mod watch;
mod work;

use crate::nodes::cluster::Cluster;
use crate::nodes::nemesis::Nemesis;
use crate::support;
use crate::world::{SetOnDrop, wait_for};
use serde_json::{Value, json};
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use watch::Watcher;
use work::{CLIENTS_PER_NODE, Client, History};

/// The maximal duration of a fault.
const MAX_FAULT_TIME: Duration = Duration::from_millis(2_500);

const TEST: &str = "chaos::nodes_keep_their_word_whatever_befalls_them";

/// Has all nodes run the program.
fn begin(cluster: &Cluster) {
    for (n, member) in cluster.members.iter().enumerate() {
        let path = member.world.program("work.pl", work::PROGRAM);
        let options = json!({"max_time_ms": 60_000});
        let run = json!({"program": path, "name": "work", "keep": true, "options": options});
        cluster.ask_ok(n, "/v1/run", &run);
    }
    cluster.ask_ok(0, "/v1/transact", &json!({"goal": "begin", "agent": "work"}));
}

/// Waits until all nodes have applied the same, and compares their chains.
fn agree(cluster: &Cluster) -> Vec<String> {
    let all = 0..cluster.members.len();
    wait_for("an answer of every node", || {
        let event = json!({"term": "e(0)"});
        all.clone().all(|n| cluster.ask(n, "/v1/broadcast", &event).is_ok_and(|(s, _)| s == 200))
    });
    let mut agreed = 0;
    wait_for("the same index everywhere", || {
        agreed = cluster.index(0);
        let is_handled = |n: usize| {
            let lag = &cluster.ask_ok(n, "/v1/agents", &Value::Null)[0]["lag"];
            lag == 0
        };
        all.clone().all(|n| cluster.index(n) == agreed) && all.clone().any(is_handled)
    });
    let path = format!("/v1/log/place?at={agreed}");
    let chains: Vec<Value> = all.map(|n| cluster.ask_ok(n, &path, &Value::Null)).collect();
    let differ = chains.iter().any(|chain| *chain != chains[0]);
    if differ { vec![format!("the chains differ: {chains:?}")] } else { Vec::new() }
}

/// Checks that time never goes back in the log.
fn check_times(cluster: &Cluster) -> Vec<String> {
    let (mut wrong, mut before) = (Vec::new(), 0);
    for entry in cluster.log(0) {
        let time = entry["micros"].as_u64().unwrap();
        if time < before {
            wrong.push(format!("time goes back from {before} at {}", entry["index"]));
        }
        before = time;
    }
    wrong
}

#[test]
fn nodes_keep_their_word_whatever_befalls_them() {
    let count: usize = support::setting("CHAOS_NODES", 3);
    let Some(cluster) = Cluster::new(TEST, "chaos", count) else { return };
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
    let seed: u64 = support::setting("CHAOS_SEED", now.as_secs());
    let time = Duration::from_secs(support::setting("CHAOS_SECONDS", 30));
    eprintln!("CHAOS_SEED={seed} CHAOS_NODES={count} CHAOS_SECONDS={}", time.as_secs());
    let history = History::default();
    begin(&cluster);
    let from = cluster.index(0);
    let over = AtomicBool::new(false);
    let mut watchers: Vec<Watcher> = std::thread::scope(|scope| {
        let watch = |n| {
            let (cluster, over) = (&cluster, &over);
            scope.spawn(move || Watcher::new(n, from).watch(cluster, over))
        };
        let watchers: Vec<_> = (0..count).map(watch).collect();
        for name in 0..count * CLIENTS_PER_NODE {
            let (cluster, history, over) = (&cluster, &history, &over);
            scope.spawn(move || Client::new(cluster, name, seed).work(history, over));
        }
        let is_over = SetOnDrop(&over);
        let mut nemesis = Nemesis::new(&cluster, seed, MAX_FAULT_TIME);
        let until = Instant::now() + time;
        while Instant::now() < until {
            let what = nemesis.cause_fault();
            eprintln!("{what}");
            history.note(what);
        }
        drop(is_over);
        watchers.into_iter().map(|watcher| watcher.join().unwrap()).collect()
    });
    history.note("healed".to_owned());
    let mut wrong = agree(&cluster);
    wrong.extend(check_times(&cluster));
    for n in 0..count {
        wrong.extend(history.check(n, |goal| {
            let goal = json!({"goal": goal, "agent": "work"});
            let answer = cluster.ask_ok(n, "/v1/query", &goal);
            answer["answers"][0]["text"].as_str().unwrap_or_default().to_owned()
        }));
    }
    wrong.extend(history.check_register());
    // The last change that all watchers see.
    cluster.ask_ok(0, "/v1/transact", &json!({"goal": "last", "agent": "work"}));
    for watcher in &mut watchers {
        wrong.extend(watcher.until(&cluster, work::LAST));
        eprintln!("{}", watcher.summary());
    }
    wrong.extend(watchers.windows(2).filter_map(|two| two[0].differs(&two[1])));
    eprintln!("{}", history.summary());
    if !wrong.is_empty() {
        let path = std::env::temp_dir().join(format!("synod-chaos-{seed}.txt"));
        std::fs::write(&path, history.text()).unwrap();
        panic!("CHAOS_SEED={seed}; history in {}:\n{}", path.display(), wrong.join("\n"));
    }
}
