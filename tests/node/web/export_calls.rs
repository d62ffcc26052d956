//! Tests of the figures and failures of exports.

use super::Door;
use crate::support::has_swi;
use crate::world::{World, wait_for};
use serde_json::{Value, json};

const PROGRAM: &str = ":- use_module(library(synod)).
:- exported([half(+n:integer, -m:integer), a/0, b/0, c/0, d/0], [to(users), to(members)]).
half(0, _) :- refuse(zero).
half(N, M) :- N mod 2 =:= 0, M is N // 2.
bug(X) :- _ is X + 1.
a :- bug(private).
b :- bug(private).
c :- bug(private).
d :- bug(private).
";

fn open() -> Door {
    let world = World::on_loopback();
    let secret = format!("--jwt-secret={}", world.program("key", &"k".repeat(40)));
    let node =
        world.up(&["--web", "127.0.0.1:0", "--jwt-issuer=me", "--jwt-audience=app", &secret]);
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    Door { world, node, at }
}

/// Waits for a failure of an export that has its place.
fn failure(door: &Door, agent: &str, export: &str) -> Value {
    let mut found = None;
    wait_for(&format!("the place in {export}"), || {
        let report = door.node.get(&format!("/v1/calls?agent={agent}"));
        let mut all = report["failures"].as_array().unwrap().iter();
        found = all.find(|it| it["export"] == export && it["place"].is_string()).cloned();
        found.is_some()
    });
    found.unwrap()
}

#[test]
fn each_call_counts_once_and_each_error_has_its_place_however_it_came() {
    let door = open();
    let (token, program) =
        (door.token(&["--role", "write"]), door.world.program("app.pl", PROGRAM));
    door.node.run_agent(
        &door.world.program("peer.pl", ":- use_module(library(synod)).\n"),
        "peer",
        json!({}),
    );
    for app in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("export_calls")) {
        door.node.run_agent(&program, app, json!({"engine": app}));
        let rpc = |name: &str, n: &str| {
            door.rpc(&token, &format!("{app}/{name}"), "", &format!("{{\"n\":{n}}}")).0
        };
        let query = |agent: &str, goal: &str| {
            door.ask(&token, "POST /v1/query", &json!({"agent": agent, "goal": goal}))
        };
        assert_eq!(["2", "3", "0", "true"].map(|n| rpc("half", n)), [200, 200, 409, 400]);
        assert_eq!([rpc("unknown", "1"), rpc("a", "1")], [404, 422]);
        for goal in ["X = 1, half(4, M), M > X", "half(four, M)", "b"] {
            query(app, goal);
        }
        door.node.query(
            "peer",
            &format!("findall(M, {app}::half(8, M), [4]), catch({app}::c, _, true)"),
        );
        assert_eq!(["calls", "call_errors"].map(|it| door.node.agent(app)[it].clone()), [10, 3]);
        assert_eq!(rpc("d/live", "1"), 422);
        for (export, via) in [("a/0", "route"), ("b/0", "goal"), ("c/0", "agent"), ("d/0", "live")]
        {
            let it = failure(&door, app, export);
            assert!(
                it["via"] == via && it["place"].to_string().contains("bug/1 (app.pl:5)"),
                "{it}"
            );
            assert_eq!(it.to_string().contains("private"), via != "agent", "{it}");
        }
        let told = door.ask(&token, "GET /v1/calls", &json!({})).1.to_string();
        assert!(told.contains("app.pl:5") && !told.contains("private"), "{told}");

        door.world.run_ok(["agent", "reload", app]);
        let (metrics, of) =
            (door.world.metrics(), format!(r#"space="local",agent="{app}",export="half/2""#));
        for (outcome, n) in [
            ("ok", 3),
            ("no_answer", 1),
            ("refused", 1),
            ("rejected", 2),
            ("error", 0),
            ("cancelled", 0),
        ] {
            let line = format!("synod_export_calls_total{{{of},outcome=\"{outcome}\"}} {n}\n");
            assert!(metrics.contains(&line), "{line} in {metrics}");
        }
        assert!(
            metrics.contains(&format!("synod_export_call_seconds_bucket{{{of},le=\"+Inf\"}} 5\n"))
        );
        assert!(!metrics.contains("export=\"unknown"));
    }
}

#[test]
fn failures_have_no_secret_inputs_and_no_values_of_the_forgotten() {
    let door = open();
    let more = ":- exported([login(+pin:secret(atom)), join/0], [to(users), writes]).
login(Pin) :- bug(Pin).
join :- broadcast(joined).
";
    door.node.run_agent(&door.world.program("app.pl", &[PROGRAM, more].concat()), "app", json!({}));
    let bob = door.world.run_ok(["web", "jwt", "bob"]).trim().to_owned();
    let shows = |text| door.node.get("/v1/calls").to_string().contains(text);
    assert_eq!(door.world.run(["transact", "login(sesame)"]).code, 2);
    failure(&door, "app", "login/1");
    assert!(!shows("sesame"));
    for (body, status) in [(r#"{"pin":"sesame"}"#, 422), (r#"{"pin":["sesame"]}"#, 400)] {
        assert_eq!((door.rpc(&bob, "app/login", "", body).0, shows("sesame")), (status, false));
    }
    assert_eq!(door.rpc(&bob, "app/join", "", "").0, 200);
    let (_, said) = door.rpc(&bob, "app/a", "", "");
    assert!(
        said.contains(failure(&door, "app", "a/0")["id"].as_str().unwrap()) && shows("private")
    );
    assert_eq!(door.ask(&bob, "GET /v1/calls", &json!({})).0, 403);
    door.world.run(["forget", "bob"]);
    assert!(!shows("private") && shows("type_error(evaluable,_)"));

    let people = ":- use_module(library(synod)).\n:- replicated(person/2+subject(1)).\n";
    door.node.run_agent(&door.world.program("people.pl", people), "people", json!({}));
    assert_eq!((door.rpc(&bob, "app/b", "", "").0, shows("private")), (422, false));
}
