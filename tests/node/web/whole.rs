//! Tests that any member stands for its whole space.

use super::cluster::with_replicas;
use super::ending::{begin, expect_status, rest};
use super::rpc::answers;
use crate::world::{World, json_lines, wait_for};
use serde_json::json;
use std::io::BufRead;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(item/1).
:- exported([item(-n:integer), who(-kind:atom)]).
:- exported(add(+n:integer), [writes]).
add(N) :- assertz(item(N)).
who(Kind) :- caller(Who), functor(Who, Kind, _).
on(event(_, _, hang)) :- repeat, fail.
";

#[test]
fn a_token_and_an_agent_of_one_member_serve_at_all() {
    with_replicas(
        "web::whole::a_token_and_an_agent_of_one_member_serve_at_all",
        &[],
        |[a, b, c]| {
            a.world.run_ok(["run", "--detach", &a.world.program("app.pl", PROGRAM)]);
            let (token, asks) = (
                a.token(&["--role", "write", "--space", "s"]),
                c.token(&["--role", "ask", "--space", "s"]),
            );
            assert_eq!(b.rpc(&token, "app/who", "", ""), answers(r#"{"kind":"token"}"#));
            assert_eq!(b.rpc(&a.token(&["--role", "write"]), "app/who", "", "").0, 401);
            assert_eq!(b.rpc(&asks, "app/add", "", r#"{"n":0}"#).0, 403);
            // More than a peer may open streams.
            let mut streams = [(); 80]
                .map(|()| begin(&b, &token, "POST /v1/rpc/app/item/live", "Content-Length: 0"));
            streams.iter_mut().for_each(|it| expect_status(it, 200));
            for door in [&b, &c, &a] {
                assert_eq!(door.rpc(&token, "app/add", "k", r#"{"n":7}"#), answers("{}"));
                assert_eq!(door.rpc(&asks, "app/item", "", ""), answers(r#"{"n":7}"#));
                assert_eq!(
                    door.ask(&asks, "POST /v1/query", &json!({"goal": "item(N), N = 7"})).1["succeeded"],
                    true
                );
                assert_eq!(
                    door.ask(&asks, "GET /v1/agents/app/letters", &json!({})),
                    (200, json!([]))
                );
            }
            assert!(
                streams
                    .iter_mut()
                    .all(|it| it.lines().any(|line| line.unwrap().contains(r#"[{"n":7}]"#)))
            );
            let listed = json_lines(&c.world.run_ok(["web", "list", "--json"]));
            c.world.run_ok(["web", "revoke", listed[0]["id"].as_str().unwrap()]);
            assert_eq!([&a, &b, &c].map(|it| it.rpc(&token, "app/who", "", "").0), [401; 3]);
            drop(streams.map(rest));
        },
    );
}

#[test]
fn the_command_line_goes_on_when_its_first_nodes_hang_or_are_gone() {
    with_replicas(
        "web::whole::the_command_line_goes_on_when_its_first_nodes_hang_or_are_gone",
        &[],
        |[a, b, c]| {
            c.world.run_ok(["run", "--detach", &c.world.program("app.pl", PROGRAM)]);
            let (token, urls) = (
                a.token(&["--role", "write", "--space", "s"]),
                format!("http://127.0.0.1:1,http://{},http://{}", a.at, b.at),
            );
            let run =
                |verb, goal| World::new().run_ok(["--node", &urls, "--token", &token, verb, goal]);
            run("transact", "add(1)");
            crate::world::kill(a.node.pid(), rustix::process::Signal::STOP);
            run("transact", "add(2)");
            a.node.kill();
            assert_eq!(run("query", "item(N)"), "N = 1.\nN = 2.\n");
        },
    );
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn any_member_tells_where_agents_run_and_what_is_wrong() {
    with_replicas(
        "web::whole::any_member_tells_where_agents_run_and_what_is_wrong",
        &[],
        |[a, b, c]| {
            for door in [&a, &b] {
                door.world.run_ok([
                    "run",
                    "--detach",
                    "--max-time",
                    "10m",
                    &door.world.program("app.pl", PROGRAM),
                ]);
            }
            (0..20).for_each(|n| drop(b.node.post("/v1/rpc/app/add", &json!({"n": n}))));
            assert_eq!(b.node.agent("app")["lag"], 0);
            let says = |text: &str| wait_for(text, || c.world.run_ok(["status"]).contains(text));
            wait_for("both copies", || {
                let app = c.node.get("/v1/status?whole=true")["whole"][1]["agents"][0].take();
                (&app["node"], &app["standby"]) == (&json!("n0"), &json!(["n1"]))
            });
            let stands_by = |query| {
                b.node
                    .get(&format!("/v1/agents/app/logs?tail=9{query}"))
                    .to_string()
                    .contains("this node is a standby")
            };
            wait_for("the standby's line", || stands_by(""));
            assert!(!stands_by("&holder=true"));
            b.node.broadcast("hang");
            assert_ne!(b.node.agent("app")["lag"], 0);
            says("app has made no progress");
            b.world.run_ok(["agent", "stop", "app"]);
            a.node.kill();
            says("the member n0 is missing");
            says("the agent app runs nowhere");
            let metrics = c.world.metrics();
            for line in [
                r#"synod_space_member_up{space="s",member="n0"} 0"#,
                r#"synod_space_agent_up{space="s",agent="app"} 0"#,
            ] {
                assert!(metrics.contains(line), "{metrics}");
            }
        },
    );
}

#[test]
fn a_restricted_member_writes_but_changes_no_membership() {
    let [owner, guest] = [(); 2].map(|()| World::on_loopback());
    let _nodes = [owner.up(&["--node", "owner"]), guest.up(&["--node", "guest"])];
    owner.run_ok(["space", "create", "s"]);
    guest.run_ok(["space", "join", owner.run_ok(["space", "ticket", "--restricted"]).trim()]);
    guest.run_ok(["broadcast", "hello"]);
    for (world, line) in [
        (&guest, "remove owner"),
        (&guest, "promote guest"),
        (&guest, "ticket"),
        (&guest, "ticket --revoke"),
        (&owner, "promote guest"),
    ] {
        let ran = world.run(["space"].into_iter().chain(line.split(' ')));
        assert!(ran.code == 2 && ran.stderr.contains("restricted ticket"), "{line}: {ran:?}");
    }
    let (app, module) =
        (guest.program("app.pl", PROGRAM), guest.program("m.pl", ":- module(m, [])."));
    for line in [
        &["deploy", &app][..],
        &["module", "publish", "m", &module],
        &["space", "correct-time", "s"],
        &["forget", "erika"],
    ] {
        let ran = guest.run(line);
        assert!(ran.code == 2 && ran.stderr.contains("restricted ticket"), "{line:?}: {ran:?}");
    }
    let log = owner.run_ok(["log", "show", "--all"]);
    assert!(!log.contains("module") && !log.contains("deployed"), "{log}");
    let forger = ":- use_module(library(synod)).\n:- replicated(['$synod_module'/7, own/1]).";
    let ran = owner.run(["run", "--detach", &owner.program("forger.pl", forger)]);
    assert!(ran.code == 2 && ran.stderr.contains("reserved_predicate"), "{ran:?}");
    guest.run_ok([
        "run",
        "--detach",
        &guest.program("forger.pl", &forger.replace("synod_module", "unknown")),
    ]);
    guest.run_ok(["transact", "assertz(own(1))"]);
    let ran = guest.run(["transact", "assertz('$unknown'(m, 1, a, b, c, 0, text))"]);
    assert!(ran.code == 2 && ran.stderr.contains("restricted ticket"), "{ran:?}");
    guest.run_ok(["import", &guest.program("items.pl", "item(1).")]);
    guest.run_ok(["import", "--replace", &guest.program("items.pl", "item(2).")]);
    guest.run_ok(["agent", "stop", "forger"]);
    guest.run_ok(["space", "leave", "s"]);
    let log = json_lines(&owner.run_ok(["log", "show", "--json"]));
    assert_eq!(log.iter().rfind(|it| it["kind"] == "members").unwrap()["by"], "guest");
}
