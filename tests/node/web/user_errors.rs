//! Tests of what users and operators learn when an export throws.

use super::Door;
use super::ending::{begin, expect_status};
use crate::support::has_swi;
use crate::world::{World, wait_for};
use serde_json::{Value, json};
use std::io::BufRead;

const PROGRAM: &str = r#":- use_module(library(synod)).
:- replicated(pay/2).
:- exported([total(-n:integer), first(-n:integer), deny/0, own/0, late/0], [to(users), to(members)]).
:- exported(raise(+by:integer), [to(users), writes]).
total(N) :- findall(P, pay(_, P), All), add(All, N).
add([], 0).
add([P|Ps], N) :- add(Ps, M), N is M + P.
raise(By) :- assertz(pay(new, By)), total(_).
first(N) :- pay(_, N).
deny :- refuse("Not now.").
own :- throw(sold_out(tea)).
late.
late :- total(_).
:- exported([login(+by:secret(integer)), join/0], [to(users), writes]).
login(Pin) :- atom_length(pin(Pin), _).
join :- broadcast(joined).
:- exported(few(+of:integer, -n:integer), [to(users), answers(2)]).
few(Of, N) :- ( N = 1 ; N = 2 ; N = 3 ), N =< Of.
"#;

/// Returns the id that a user was given in place of an error.
fn id_in(said: &str) -> String {
    assert!(!said.contains("secret") && !said.contains("type_error"), "{said}");
    let error: Value = serde_json::from_str(said).unwrap();
    assert_eq!(error["code"], "threw", "{said}");
    error["id"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_user_gets_an_id_and_the_log_gets_the_error_with_its_place() {
    let world = World::on_loopback();
    let secret = format!("--jwt-secret={}", world.program("key", &"k".repeat(40)));
    let node =
        world.up(&["--web", "127.0.0.1:0", "--jwt-issuer=me", "--jwt-audience=app", &secret]);
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    let door = Door { world, node, at };
    let bob = door.world.run_ok(["web", "jwt", "bob"]).trim().to_owned();
    let program = door.world.program("app.pl", PROGRAM);
    let logged = |agent: &str, id: &str| {
        let log = door.node.log(agent);
        let lines: Vec<_> = log.iter().filter(|it| it.contains(id)).collect();
        assert_eq!(lines.len(), 1, "{log:?}");
        lines[0].to_owned()
    };
    let thrown = |agent: &str, export: &str| {
        let (status, said) = door.rpc(&bob, &format!("{agent}/{export}"), "key", r#"{"by":1}"#);
        assert_eq!(status, 422, "{said}");
        logged(agent, &id_in(&said))
    };
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("user_errors"))
    {
        door.node.run_agent(&program, engine, json!({"engine": engine}));
        door.node.query(engine, "transaction(retractall(pay(_, _)))");

        let route = format!("POST /v1/rpc/{engine}/total/live");
        let mut live = begin(&door, &bob, &route, "Content-Length: 0");
        expect_status(&mut live, 200);
        door.node.query(engine, "assertz(pay(ada, secret))");
        let event = (&mut live).lines().map(Result::unwrap).find(|it| it.contains("threw"));
        let id = id_in(event.unwrap().trim_start_matches("data:"));
        assert!(logged(engine, &id).contains("add/2 (app.pl:7), from total/1 (app.pl:5)"));
        let solved = || door.node.agent(engine)["live_solved"].as_u64();
        let before = solved().unwrap();
        wait_for("two more runs", || solved() >= Some(before + 2));
        let log = door.world.run_ok(["agent", "logs", engine]);
        assert_eq!(log.matches("total, called by").count(), 1, "{log}");
        drop(live);

        for (export, place) in [
            ("total", "add/2 (app.pl:7), from total/1 (app.pl:5)"),
            ("raise", "from raise/1 (app.pl:8)"),
            ("late", "from late/0 (app.pl:13)"),
            // Its output has the wrong type, so no clause throws.
            ("first", "in first (app.pl:9)"),
        ] {
            let line = thrown(engine, export);
            assert!(["secret", "bob", place].iter().all(|it| line.contains(it)), "{line}");
        }
        assert_eq!(door.node.query(engine, "pay(Who, _)"), ["Who = ada"]);
        let few = |of| door.rpc(&bob, &format!("{engine}/few"), "", &format!(r#"{{"of":{of}}}"#)).1;
        let cut = few(3);
        assert!(cut.contains("too_large") && cut.contains("more than the 2 answers"), "{cut}");
        assert_eq!(few(2), r#"{"answers":[{"n":1},{"n":2}]}"#);
        let token = door.token(&["--role", "ask"]);
        for (by, export, status, text) in [
            (&bob, "deny", 409, "Not now."),
            (&bob, "own", 422, "sold_out(tea)"),
            (&token, "total", 422, "secret"),
        ] {
            let said = door.rpc(by, &format!("{engine}/{export}"), "", "");
            assert!(said.0 == status && said.1.contains(text), "{said:?}");
        }
    }

    assert_eq!(door.rpc(&bob, "scryer/join", "", "").0, 200);
    let line = thrown("scryer", "login");
    assert!(
        line.contains("bob") && line.contains("type_error") && !line.contains("pin("),
        "{line}"
    );
    door.world.run(["forget", "bob"]);
    assert!(!door.world.run_ok(["agent", "logs", "scryer"]).contains("login, called by"));

    let people = ":- use_module(library(synod)).\n:- replicated(person/2+subject(1)).\n";
    door.node.run_agent(&door.world.program("people.pl", people), "people", json!({}));
    let line = thrown("scryer", "total");
    assert!(line.contains("type_error(evaluable,_)") && line.contains("app.pl:7"), "{line}");
    assert!(!line.contains("secret") && !line.contains("bob"), "{line}");
}

#[test]
fn a_refusal_and_a_broken_constraint_are_no_errors() {
    let program = r#":- use_module(library(synod)).
        :- replicated(member(email:string) + unique(email)).
        :- replicated(loan(by:string) + references(by, member(email))).
        :- exported([join(+email:string), borrow(+email:string), deny/0], [to(users), to(members), writes]).
        join(Email) :- assertz(member(Email)).
        borrow(Email) :- assertz(loan(Email)).
        deny :- refuse(on_loan(1))."#;
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("refusals")) {
        let world = World::on_loopback();
        let secret = format!("--jwt-secret={}", world.program("key", &"k".repeat(40)));
        let node =
            world.up(&["--web", "127.0.0.1:0", "--jwt-issuer=me", "--jwt-audience=app", &secret]);
        node.run_agent(&world.program("club.pl", program), "club", json!({"engine": engine}));
        let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
        let door = Door { world, node, at };
        let bob = door.world.run_ok(["web", "jwt", "bob"]).trim().to_owned();
        assert_eq!(door.rpc(&bob, "club/join", "", r#"{"email":"hush"}"#).0, 200);
        for (route, body, data) in [
            (
                "club/join",
                r#"{"email":"hush"}"#,
                json!({"constraint": "unique", "relation": "member", "columns": ["email"]}),
            ),
            (
                "club/borrow",
                r#"{"email":"hush2"}"#,
                json!({"constraint": "references", "relation": "loan", "columns": ["by"]}),
            ),
        ] {
            let (status, said) = door.rpc(&bob, route, "", body);
            assert!(status == 409 && !said.contains("hush"), "{said}");
            assert_eq!(serde_json::from_str::<Value>(&said).unwrap()["data"], data);
        }

        let ran = door.world.run(["transact", "deny"]);
        assert_eq!((ran.code, &*ran.stdout), (1, "refused: on_loan(1)\n"), "{ran:?}");
        let ran = door.world.run(["transact", "--json", "write(first), deny"]);
        let said: Value = serde_json::from_str(&ran.stdout).unwrap();
        assert_eq!(
            (ran.code, &said["status"], &said["text"]),
            (1, &json!("refused"), &json!("on_loan(1)"))
        );
    }
}
