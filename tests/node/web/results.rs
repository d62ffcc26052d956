//! Tests of callers that wait for a result.

use super::Door;
use super::cluster::with_replicas;
use super::socket::Socket;
use crate::support::has_swi;
use crate::world::{TIMEOUT, World, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;

const PROGRAM: &str = r#"
:- use_module(library(synod)).
:- replicated(begun/2).
:- workflow(job/1).
:- exported(begin(+n:integer, -id:integer), [writes, result(outcome), to(users), to(members)]).
:- exported(outcome(+id:integer, -word:atom), [to(users), to(members)]).
:- exported(finish(+id:integer, +word:atom), [writes]).
begin(0, _) :- refuse(zero).
begin(N, Id) :- N > 0, Id is 10 * N, caller(Who), assertz(begun(Id, Who)), start_workflow(job(Id), job(_)).
job(Word) :- await_signal(Word, []), ( Word == no -> throw(declined) ; true ).
finish(Id, Word) :- signal_workflow(job(Id), Word).
outcome(Id, Word) :-
    caller(Who), ( begun(Id, Who) -> true ; refuse(not_yours) ),
    workflow_status(job(Id), Status), ( Status = error(Why) -> refuse(Why) ; Status = ok(job(Word)) ).
"#;

/// A request whose answer is read later.
struct Waiting(TcpStream);

impl Waiting {
    /// `header` is the value of `Prefer: wait`, and any further lines.
    fn at(door: &Door, token: &str, name: &str, header: &str, inputs: Value) -> Self {
        let (mut socket, at, body) =
            (TcpStream::connect(&door.at).unwrap(), &door.at, inputs.to_string());
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let request = format!(
            "POST /v1/rpc/app/{name} HTTP/1.1\r\nHost: {at}\r\nConnection: close\r\nAuthorization: Bearer {token}\r\n\
             Prefer: wait={header}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        socket.write_all(request.as_bytes()).unwrap();
        Self(socket)
    }

    fn answer(mut self) -> (u16, Value) {
        let mut text = String::new();
        self.0.read_to_string(&mut text).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), serde_json::from_str(body).unwrap())
    }
}

/// Returns a request once its goal has been solved at one of these nodes, and so waits.
fn until_solved(doors: &[&Door], send: impl FnOnce() -> Waiting) -> Waiting {
    let solved =
        || doors.iter().filter_map(|it| it.node.agent("app")["live_solved"].as_u64()).sum::<u64>();
    let (before, waiting) = (solved(), send());
    wait_for("the caller to wait", || solved() > before);
    waiting
}

fn finish(door: &Door, token: &str, id: u64, word: &str) {
    let body = json!({"id": id, "word": word}).to_string();
    wait_for("a signal", || door.rpc(token, "app/finish", &format!("{id}{word}"), &body).0 == 200);
}

fn ended(id: u64, word: &str) -> (u16, Value) {
    (200, json!({"answers": [{"id": id}], "result": {"answers": [{"word": word}]}}))
}

fn pending(id: u64) -> (u16, Value) {
    (202, json!({"answers": [{"id": id}], "pending": {"name": "outcome", "inputs": {"id": id}}}))
}

fn open(engine: &str) -> (Door, String) {
    let world = World::on_loopback();
    let secret = format!("--jwt-secret={}", world.program("key", &"k".repeat(40)));
    let node =
        world.up(&["--web", "127.0.0.1:0", "--jwt-issuer=me", "--jwt-audience=app", &secret]);
    node.run_agent(&world.program("app.pl", PROGRAM), "app", json!({"engine": engine}));
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    let door = Door { world, node, at };
    let token = door.token(&["--role", "write"]);
    (door, token)
}

#[test]
fn a_user_waits_for_the_result_of_a_call_or_fetches_it_later() {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("results")) {
        let (door, token) = open(engine);
        let [ada, bob] =
            ["ada", "bob"].map(|it| door.world.run_ok(["web", "jwt", it]).trim().to_owned());
        let begin = |n: i64, wait| Waiting::at(&door, &ada, "begin", wait, json!({"n": n}));
        let read = |user, wait| Waiting::at(&door, user, "outcome", wait, json!({"id": 10}));
        assert_eq!(begin(0, "600").answer(), (409, json!({"code": "refused", "message": "zero"})));
        assert_eq!(begin(-1, "600").answer(), (200, json!({"answers": []})));
        assert_eq!(begin(1, "soon").answer().0, 400);
        assert_eq!(begin(1, "1\r\nIdempotency-Key: k").answer(), pending(10));
        assert_eq!(
            read(&ada, "0").answer(),
            (202, json!({"answers": [], "pending": pending(10).1["pending"]}))
        );
        assert_eq!(read(&bob, "600").answer().1["message"], "not_yours");

        let later = until_solved(&[&door], || read(&ada, "600"));
        let repeat = begin(1, "600\r\nIdempotency-Key: k");
        finish(&door, &token, 10, "yes");
        assert_eq!(repeat.answer(), ended(10, "yes"));
        assert_eq!(later.answer(), (200, json!({"answers": [{"word": "yes"}]})));
        assert_eq!(door.node.query("app", "begun(Id, _)"), ["Id = 10"]);

        // A new workflow with that key does not get the result of the old one.
        let again = until_solved(&[&door], || begin(1, "600"));
        finish(&door, &token, 10, "no");
        let declined = json!({"code": "refused", "message": "declined"});
        assert_eq!(
            again.answer(),
            (200, json!({"answers": [{"id": 10}], "result": {"error": declined}}))
        );
        assert_eq!(read(&ada, "600").answer(), (409, declined));
        assert_eq!(
            door.rpc(&ada, "app/begin", "", r#"{"n":2}"#),
            super::rpc::answers(r#"{"id":20}"#)
        );
    }
}

#[test]
fn a_wait_is_documented_and_ends_with_its_token_or_its_node() {
    let (door, token) = open("scryer");
    let document = door.ask(&token, "GET /v1/rpc/app/openapi.json", &json!({})).1;
    let may_wait = |name| {
        document["paths"][format!("/v1/rpc/app/{name}")]["post"]["responses"]["202"].is_object()
    };
    assert_eq!(["begin", "outcome", "finish"].map(may_wait), [true, true, false]);
    let fields = &document["components"]["schemas"]["begin_response"]["properties"];
    assert!(fields["result"].to_string().contains("/outcome_answer"), "{fields}");

    let mut socket = Socket::open(&door, &token);
    socket.send(&json!({"id": 1, "method": "POST", "path": "/v1/rpc/app/begin", "body": {"n": 1}, "wait": 0}));
    assert_eq!(socket.next()["data"], pending(10).1);

    let begin = |token, n| {
        until_solved(&[&door], || Waiting::at(&door, token, "begin", "600", json!({"n": n})))
    };
    let (revoked, list) = (begin(&token, 2), door.world.run_ok(["web", "list"]));
    door.world.run_ok(["web", "revoke", list.lines().last().unwrap().split(' ').next().unwrap()]);
    assert_eq!(revoked.answer(), pending(20));

    let other = door.token(&["--role", "write"]);
    let stopped = begin(&other, 3);
    kill(door.node.pid(), Signal::TERM);
    assert_eq!(stopped.answer(), pending(30));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_wait_at_any_member_outlasts_a_deployment_and_a_failover() {
    let test = "web::results::a_wait_at_any_member_outlasts_a_deployment_and_a_failover";
    with_replicas(test, &["--accept", "none"], |[a, b, bare]| {
        let deploy = |text: &str| a.world.run_ok(["deploy", &a.world.program("app.pl", text)]);
        deploy(PROGRAM);
        let token = a.token(&["--role", "write", "--agent", "app"]);
        for door in [&a, &b] {
            wait_for("the agent", || {
                matches!(
                    door.node.agent_if_any("app")["state"].as_str(),
                    Some("running" | "standby")
                )
            });
        }
        wait_for("a way to the agent", || {
            bare.rpc(&token, "app/outcome", "", r#"{"id":0}"#).0 == 409
        });
        let begin = |door, n| {
            until_solved(&[&a, &b], || Waiting::at(door, &token, "begin", "600", json!({"n": n})))
        };
        let (at_a, at_b, passed_on, stopped) =
            (begin(&a, 1), begin(&b, 1), begin(&bare, 2), begin(&bare, 3));
        wait_for("all calls to commit", || a.node.query("app", "begun(Id, _)").len() == 4);
        deploy(&PROGRAM.replace("ok(job(Word))", "ok(job(Old)), atom_concat(new_, Old, Word)"));
        let (holder, heir, direct) = match a.node.agent("app")["state"] == "running" {
            true => (a, b, at_b),
            false => (b, a, at_a),
        };
        holder.node.kill();
        for (id, waiting) in [(10, direct), (20, passed_on)] {
            finish(&heir, &token, id, "yes");
            assert_eq!(waiting.answer(), ended(id, "new_yes"));
        }
        bare.node.down();
        assert_eq!(stopped.answer(), pending(30));
    });
}

#[test]
fn a_result_that_cannot_work_keeps_a_program_from_loading() {
    let wrong = [
        (
            "a(+id:integer), [writes, result(none)]",
            "bad.pl:3:38: error: result(none) of a/1: there is no typed export none",
        ),
        ("b(+id:integer), [result(r)]", "b/1: add the option writes"),
        ("c/1, [writes, result(r)]", "5:27: error: result(r) of c/1: only a typed export"),
        ("d(+id:integer), [writes, result(a)]", "d/1: a writes"),
        ("e(+id:atom), [writes, result(r)]", "id is atom in e, but integer in r"),
        ("f(+id:integer), [writes, result(r), to(users)]", "add to(users) to r"),
    ];
    let declared = wrong.map(|(it, _)| format!(":- exported({it}).\n")).concat();
    let world = World::new();
    let file = world.program(
        "bad.pl",
        &format!(":- use_module(library(synod)).\n:- exported(r(+id:integer)).\n{declared}a(1). b(1). c(1). d(1). e(1). f(1). r(1).\n"),
    );
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("results")) {
        let ran = world.run(["check", "--engine", engine, &file]);
        let said = format!("{}{}", ran.stdout, ran.stderr);
        assert!(ran.code != 0 && wrong.iter().all(|(_, why)| said.contains(why)), "{ran:?}");
    }
}
