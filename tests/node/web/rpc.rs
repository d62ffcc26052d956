//! Tests of typed exports.

use super::Door;
use crate::support::{has_programs, has_swi};
use serde_json::json;

const PROGRAM: &str = r#"
:- use_module(library(synod)).
:- replicated([kept/8, count/1, ticket/1]).
:- exported(put(+s:string, +a:atom, +n:number, +b:boolean, +j:json, +ls:list(string), +la:list(atom), +o:oneof([x,y])), [writes]).
:- exported(kept(-s:string, -a:atom, -n:number, -b:boolean, -j:json, -ls:list(string), -la:list(atom), -o:oneof([x,y]))).
:- exported([bump(+by:integer, -n:integer), wrong(-n:integer), deny/0, take(-n:integer)], [writes]).
:- exported(slow(+by:integer, -n:integer), [writes, inferences(100000)]).
:- exported([count(-n:integer), sneak/0, who(-kind:atom), open_end(-n:integer)]).
put(S, A, N, B, J, LS, LA, O) :- retractall(kept(_,_,_,_,_,_,_,_)), assertz(kept(S, A, N, B, J, LS, LA, O)).
bump(By, N) :- ( retract(count(M)) -> true ; M = 0 ), N is M + By, assertz(count(N)).
slow(By, N) :- bump(By, N).
take(N) :- retract(count(N)).
wrong(many) :- bump(100, _).
deny :- bump(100, _), refuse("Not now.").
sneak :- transaction(bump(100, _)).
who(Kind) :- caller(Who), functor(Who, Kind, _).
open_end(_).
:- exported(above(+least:integer, -n:integer)).
above(Least, N) :- count(N), N > Least.
"#;

impl Door {
    /// Returns the status and the text of the answer.
    pub(super) fn rpc(&self, token: &str, route: &str, key: &str, body: &str) -> (u16, String) {
        let lines =
            [&*format!("Authorization: Bearer {token}"), &*format!("Idempotency-Key: {key}")];
        let (status, _, text) = self.send(
            &format!("POST /v1/rpc/{route}"),
            &lines[..2 - usize::from(key.is_empty())],
            body,
        );
        (status, text)
    }
}

pub(super) fn answers(objects: &str) -> (u16, String) {
    (200, format!(r#"{{"answers":[{objects}]}}"#))
}

fn on_both_engines(test: &str, check: impl Fn(&Door, &str)) {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi(test)) {
        let door = Door::open();
        door.node.run_agent(
            &door.world.program("app.pl", PROGRAM),
            "app",
            json!({"engine": engine}),
        );
        println!("on {engine}");
        check(&door, &door.token(&["--role", "write", "--agent", "app"]));
    }
}

#[test]
fn every_value_comes_back_as_it_was_sent() {
    on_both_engines("rpc::every_value", |door, token| {
        for body in [
            r#"{"s":"","a":"","n":1.0,"b":true,"j":null,"ls":["s","m"],"la":["s","m"],"o":"x"}"#,
            r#"{"s":"[]","a":"[]","n":123456789012345678901234567890,"b":false,"j":[],"ls":[],"la":[],"o":"y"}"#,
            r#"{"s":"a\u0000\"'\\\n😀","a":"true","n":-1e-7,"b":true,"j":{"z":"","a":["a","b",{}],"[]":"null"},"ls":[""],"la":["null","","X"],"o":"x"}"#,
            r#"{"s":"s","a":"a b","n":9007199254740993,"b":true,"j":"","ls":["",""],"la":["[]"],"o":"x"}"#,
        ] {
            assert_eq!(door.rpc(token, "app/put", "", body), answers("{}"));
            assert_eq!(door.rpc(token, "app/kept", "", ""), answers(body));
        }
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_is_refused_names_its_field_and_writes_nothing() {
    on_both_engines("rpc::refused", |door, token| {
        for (route, body, status, text) in [
            ("bump", "{}", 400, "by is missing"),
            ("bump", r#"{"by":"1"}"#, 400, "by: expected integer"),
            ("bump", r#"{"by":1,"n":1}"#, 400, "n is an output"),
            ("bump", r#"{"by":1,"by":2}"#, 400, "by is given twice"),
            ("bump", "[1]", 400, "not a JSON object"),
            (
                "put",
                r#"{"s":"","a":"","n":1,"b":true,"j":1,"ls":["a",2]}"#,
                400,
                "ls[1]: expected string",
            ),
            ("bump/live", r#"{"by":1}"#, 400, "bump writes"),
            ("wrong", "", 422, "the output n of wrong"),
            ("open_end", "", 422, "the output n of open_end"),
            ("deny", "", 409, r#""Not now.""#),
            ("sneak", "", 422, "[writes]"),
            ("none", "", 404, "no typed export"),
        ] {
            let said = door.rpc(token, &format!("app/{route}"), "", body);
            assert!(said.0 == status && said.1.contains(text), "{route} {body}: {said:?}");
        }
        assert_eq!(door.rpc(&door.token(&["--role", "ask"]), "app/bump", "", r#"{"by":1}"#).0, 403);
        assert_eq!(
            door.rpc(&door.token(&["--role", "write", "--agent", "bank"]), "app/count", "", "").0,
            404
        );
        assert_eq!(door.rpc(token, "app/count", "", ""), answers(""));
        assert_eq!(
            door.rpc(token, "app/who", "", r#"{"other":1}"#),
            answers(r#"{"kind":"token"}"#)
        );
    });
}

#[test]
fn a_token_is_held_to_the_signature_on_every_route() {
    on_both_engines("rpc::held", |door, token| {
        let ask = |route: &str, goal: &str| {
            let lines = [&*format!("Authorization: Bearer {token}"), "Accept: application/json"];
            let body = json!({"agent": "app", "goal": goal}).to_string();
            door.send(&format!("POST /v1/{route}"), &lines, &body).2
        };
        for (route, goal, text) in [
            ("transact", "bump(1+2, N)", "type_error(integer,1+2)"),
            ("transact", "slow(By, N)", "instantiation_error"),
            ("query", "above(Least, N)", "instantiation_error"),
            ("query", "above(1+1, N)", "type_error(integer,1+1)"),
            ("query", "count(_) ; L = 1+1, above(L, N)", "the input least of above"),
            ("transact", "bump(1, 1)", "the output n of bump"),
            ("transact", "slow(1, 1)", "the output n of slow"),
            ("transact", "take(1)", "the output n of take"),
            ("query", "count(1)", "uninstantiation_error(1)"),
            ("query", "N = 1, above(0, N)", "the output n of above"),
            ("query", "kept(S, S, _, _, _, _, _, _)", "the output a of kept"),
            ("live", "count(1)", "the output n of count"),
        ] {
            let said = ask(route, goal);
            assert!(said.contains(text), "{goal}: {said}");
        }
        assert_eq!(door.rpc(token, "app/count", "", ""), answers(""));
        ask("transact", "bump(3, N)");
        for goal in ["above(1, N)", "above(1, N), N > 2", "above(5, N) ; count(N)"] {
            let said = ask("query", goal);
            assert!(said.contains("N = 3"), "{goal}: {said}");
        }
        assert_eq!(door.node.query("app", "above(1+1, N)"), ["N = 3"], "its owner is not");
    });
}

#[test]
fn copies_of_a_request_commit_once_and_get_one_answer() {
    if !has_programs("rpc::copies", &["curl"]) {
        return;
    }
    on_both_engines("rpc::copies", |door, token| {
        // In groups, alone, and one that fails because its copy has committed.
        for (route, n) in [("app/bump", 1), ("app/slow", 2), ("app/take", 2)] {
            let send = || {
                let request = format!("http://{}/v1/rpc/{route}", door.at);
                let mut curl = std::process::Command::new("curl");
                curl.args([
                    "-s",
                    "--noproxy",
                    "*",
                    &request,
                    "-d",
                    r#"{"by":1}"#,
                    "--oauth2-bearer",
                    token,
                    "-H",
                    &format!("Idempotency-Key: {route}"),
                ]);
                curl.stdout(std::process::Stdio::piped()).spawn().unwrap()
            };
            for copy in [(); 12].map(|()| send()) {
                assert_eq!(
                    String::from_utf8(copy.wait_with_output().unwrap().stdout).unwrap(),
                    answers(&format!(r#"{{"n":{n}}}"#)).1
                );
            }
        }
        assert_eq!(door.rpc(token, "app/bump", "app/bump", r#"{"by":2}"#).0, 400);
        let other = door.token(&["--role", "write"]);
        assert_eq!(door.rpc(&other, "app/bump", "app/bump", r#"{"by":7}"#), answers(r#"{"n":7}"#));
    });
}

#[test]
fn an_aborted_call_has_committed_or_never_does() {
    let door = Door::open();
    door.world.run_ok(["deploy", &door.world.program("app.pl", PROGRAM)]);
    let [token, other] = [(); 2].map(|()| door.token(&["--role", "write"]));
    let bump = |token: &str, key: &str| door.rpc(token, "app/bump", key, r#"{"by": 1}"#);
    let abort = |key: &str| door.rpc(&token, "app/bump/abort", key, "{}").1;
    assert_eq!(bump(&token, "early"), answers(r#"{"n":1}"#));
    for _ in 0..2 {
        assert!(
            abort("early").contains(r#""committed""#) && abort("late").contains(r#""refused""#)
        );
    }
    door.world.run_ok(["deploy", &door.world.program("app.pl", &format!("{PROGRAM}newer."))]);
    assert_eq!(bump(&token, "early"), answers(r#"{"n":1}"#));
    let late = bump(&token, "late");
    assert!(late.0 == 400 && late.1.contains("aborted"), "{late:?}");
    assert_eq!(bump(&other, "late"), answers(r#"{"n":2}"#));
}

#[test]
fn a_wrong_signature_keeps_a_program_from_loading() {
    let door = Door::open();
    for (declared, text) in [
        ("p(+a:text)", "text is not a type"),
        ("p(a:atom)", "+name:Type"),
        ("p/1, [to(users)]", "only typed"),
        ("[p(+a:atom), p(-a:atom)]", "one signature"),
    ] {
        let file = door.world.program(
            "bad.pl",
            &format!(":- use_module(library(synod)).\n:- exported({declared}).\np(a).\n"),
        );
        let ran = door.world.run(["run", "--detach", &file]);
        assert!(
            ran.code == 2 && ran.stderr.contains(text) && ran.stderr.contains("bad.pl:2"),
            "{ran:?}"
        );
    }
}
