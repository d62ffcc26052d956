//! Tests of where goals may write: the export option `writes`, read-only queries, and a node that stops.

use super::Door;
use crate::world::{World, ask};
use serde_json::json;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::channel;

/// Its right PIN writes nothing, so that whoever can keep a call from writing could try for free.
const LOCK: &str = "
:- use_module(library(synod)).
:- replicated(tried/1).
:- exported([unlock/2, tried(+pin:integer)]).
:- exported(unlock(+pin:integer, -result:atom), [writes]).
unlock(Pin, Result) :- ( Pin =:= 1234 -> Result = open ; assertz(tried(Pin)), Result = wrong, write(sorry) ).
";

#[test]
fn a_predicate_that_writes_is_callable_only_as_a_transaction() {
    let door = Door::open();
    door.node.run_agent(&door.world.program("lock.pl", LOCK), "lock", json!({}));
    let [ask, write, admin] = ["ask", "write", "admin"].map(|role| door.token(&["--role", role]));
    let told = |token: &str, road: &str, agent: &str, goal: &str| {
        door.ask(token, &format!("POST /v1/{road}"), &json!({"goal": goal, "agent": agent}))
            .1
            .to_string()
    };
    let is_refused = |told: String, why: &str| {
        assert!(told.contains(&format!("permission_error(call,{why},")), "{told}")
    };
    let combined =
        ["unlock(1234, R), R == open", "\\+ unlock(1234, _)", "tried(1) ; unlock(1234, R)"];
    for token in [&ask, &write, &admin] {
        for road in
            ["query", "live", "call"].into_iter().filter(|road| *road != "call" || *token != ask)
        {
            for goal in ["unlock(1234, R)", "unlock(1, R)"].iter().chain(&combined) {
                is_refused(told(token, road, "lock", goal), "outside_transaction");
            }
        }
        let lines = [&*format!("Authorization: Bearer {token}"), "Content-Type: application/json"];
        let asked = json!({"ask": "unlock(1234, R)", "application": "lock", "format": "prolog"});
        is_refused(
            door.send("POST /pengine/create", &lines, &asked.to_string()).2.replace('\'', ""),
            "outside_transaction",
        );
    }
    for road in ["query", "transact"] {
        is_refused(told(&admin, road, "bank", "lock::unlock(1234, R)"), "outside_transaction");
    }
    // The transactions of the one are run in groups, and those of the other alone.
    for token in [&write, &door.token(&["--role", "write", "--agent", "lock"])] {
        for goal in combined {
            is_refused(told(token, "transact", "lock", goal), "combined_goals");
        }
        let mut once = door.ask(token, "POST /v1/session", &json!({"label": "me"})).1;
        once["seq"] = json!(1_000_000);
        for pin in [1, 1234] {
            let asked = json!({"goal": format!("unlock({pin}, R)"), "agent": "lock", "once": once});
            // As a stream, which would begin with what the goal has printed.
            let lines = [&*format!("Authorization: Bearer {token}")];
            let (status, _, told) = door.send("POST /v1/transact", &lines, &asked.to_string());
            assert_eq!(status, 409, "{told}");
        }
        assert!(told(token, "transact", "lock", "unlock(7, R)").contains("R = wrong"));
        assert!(told(token, "transact", "lock", "unlock(1234, R)").contains("R = open"));
    }
    assert_eq!(door.node.query("lock", "tried(X)"), ["X = 7", "X = 7"]);
}

#[test]
fn a_query_that_ends_badly_keeps_only_its_transactions_and_a_read_only_one_has_none() {
    let Door { world, node, .. } = Door::open();
    for (end, code) in [("fail", 1), ("throw(no)", 2)] {
        let ran = world.run(["query", &format!("grab(bob), {end}")]);
        assert!(ran.code == code && !ran.stderr.contains("committed"), "{ran:?}");
        let goal = format!("transaction(grab(bob)), {end}");
        let ran = world.run(["query", &goal]);
        assert!(ran.code == code && ran.stderr.contains("had committed stays"), "{ran:?}");
        assert!(!world.run(["transact", &goal]).stderr.contains("committed"));
    }
    for goal in ["grab(bob)", "grab_whole(bob)", "bank::grab(bob)", "broadcast(set(bob, 2))"] {
        let ran = world.run(["query", "--read-only", goal]);
        assert!(ran.code == 2 && ran.stderr.contains("modify,read_only"), "{ran:?}");
    }
    assert_eq!(node.query("bank", "account(bob, X)"), ["X = 1", "X = 1"]);
}

#[test]
fn an_unbound_variable_is_refused_however_its_event_is_sent() {
    let world = World::new();
    let _node = world.up(&[]);
    let file = world.program("events.pl", "open(ann).\nopen(Bob).\n");
    for term in ["open(Bob)", "-"] {
        let input = std::fs::File::open(&file).unwrap();
        let ran = world.command(["broadcast", term]).stdin(input).output().unwrap();
        assert!(
            !ran.status.success() && String::from_utf8_lossy(&ran.stderr).contains("a variable"),
            "{ran:?}"
        );
    }
}

#[test]
fn a_transaction_that_a_shutdown_overtakes_is_told_so() {
    let Door { world, node, .. } = Door::open();
    // It shows that it has begun, and writes when the space is closed.
    let goal =
        r#"bank::grab(bob), repeat, catch(outcome("1-1", _), E, true), nonvar(E), !, grab(late)"#;
    let data = world.data.clone();
    let asked =
        std::thread::spawn(move || ask(&data, "POST", "/v1/transact", &json!({"goal": goal})));
    node.wait_query("bank", "account(bob, 1)");
    node.down();
    let (status, why) = asked.join().unwrap().unwrap();
    assert!(status == 503 && why["code"] == "stopping", "{why}");
}

#[test]
fn a_delayed_copy_of_a_transaction_that_has_failed_does_not_commit() {
    let door = Door::open();
    let (relay, (sender, held)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let (urls, node) =
        (format!("http://{},http://{}", relay.local_addr().unwrap(), door.at), door.at.clone());
    // It keeps the transaction for later, and breaks its connection.
    std::thread::spawn(move || {
        for mut client in relay.incoming().flatten() {
            let (mut far, sender) = (TcpStream::connect(&node).unwrap(), sender.clone());
            let (mut from, mut to) = (far.try_clone().unwrap(), client.try_clone().unwrap());
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
            std::thread::spawn(move || {
                let (mut buffer, mut kept) = ([0; 4096], Vec::new());
                while let Ok(len @ 1..) = client.read(&mut buffer) {
                    if kept.is_empty() && !buffer.starts_with(b"POST /v1/transact") {
                        far.write_all(&buffer[..len]).unwrap();
                        continue;
                    }
                    kept.extend(&buffer[..len]);
                    if kept.ends_with(b"}") {
                        client.shutdown(std::net::Shutdown::Both).unwrap();
                        return sender.send(kept).unwrap();
                    }
                }
            });
        }
    });
    let goal = "account(bob, _), assertz(account(late, 1))";
    let mut transact = door.world.command(["--node", &urls, "transact", goal]);
    let ran = transact.env("SYNOD_TOKEN", door.token(&["--role", "admin"])).output().unwrap();
    assert_eq!(ran.status.code(), Some(1), "{ran:?}");
    door.world.run_ok(["broadcast", "--wait", "set(bob, 5)"]);
    let mut late = TcpStream::connect(&door.at).unwrap();
    late.write_all(&held.recv().unwrap()).unwrap();
    let mut said = String::new();
    while !said.contains("aborted") && !said.contains("succeeded") {
        let mut buffer = [0; 4096];
        let len = late.read(&mut buffer).unwrap();
        assert!(len > 0, "{said}");
        said += &String::from_utf8_lossy(&buffer[..len]);
    }
    assert_eq!(door.node.query("bank", "account(late, _)"), [""; 0], "{said}");
}
