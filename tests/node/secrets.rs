//! A secret input reaches no file and no output, whatever the program does with it, unless it asserts it.

use crate::group::{Group, SPACE};
use crate::provider::Provider;
use crate::support::has_swi;
use crate::world::World;
use serde_json::json;
use std::collections::BTreeSet;
use std::process::Command;

/// How a program makes the text `T` of its secret `S`.
const FORMS: [&str; 3] =
    ["T = S", "atom_string(T, S)", r#"sub_string(S, 1, _, 0, U), string_concat("Bearer", U, T)"#];
/// Who uses it: the export itself, an agent on its node, or one on another node.
const USERS: [&str; 3] = ["", "near::", "far::"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Done,
    Refused,
    Thrown,
}

const USES: [(&str, End); 14] = [
    ("http_request(URL, _, [bearer(T)])", End::Done),
    ("http_request(URL, _, [query([key=T])])", End::Done),
    ("once_outside(N, http_request(URL, _, [bearer(T)]))", End::Done),
    ("once_outside(k(N, T), true)", End::Done),
    ("once_outside(N, _ = [f(T)])", End::Done),
    ("broadcast(seen([T]))", End::Refused),
    ("send(app, T)", End::Refused),
    ("schedule_event(after(0), seen(T))", End::Refused),
    ("start_activity(N, http(URL, [bearer(T)]), [])", End::Done),
    ("start_activity(N, nonvar([T]), [])", End::Done),
    ("start_activity(k(T), true, [])", End::Refused),
    ("start_workflow(N, flow(T))", End::Refused),
    ("start_workflow(N, flow(1)), signal_workflow(N, T)", End::Refused),
    ("atom_length(f(T), _)", End::Thrown),
];

/// Each use is a predicate of its own, since a call is refused for what its clauses do.
fn program(engine: &str, provider: &Provider, rest: &str) -> String {
    let url = format!("\"http://{}\"", provider.place);
    let uses = USES.iter().enumerate();
    let uses = uses
        .map(|(n, (goal, _))| format!("use{n}(N, T) :- {}, N = N.\n", goal.replace("URL", &url)));
    format!(
        ":- use_module(library(synod)).
         :- use_module(library(swi)).
         :- agent([engine({engine}), record(all), letters(errors)]).
         :- workflow(flow/1).
         flow(_) :- await_signal(_).
         {}{rest}",
        uses.collect::<String>()
    )
}

/// Returns the markers in the files of a folder, and in all that its node prints and exports.
fn found_at(world: &World) -> BTreeSet<String> {
    let path = |name: &str| world.path().join(name).display().to_string();
    world.run_ok(["log", "export", &path("export")]);
    world.run_ok(["backup", &path("backup")]);
    let shown = ["log show --all --inputs", "log show --json", "pending"].map(str::to_owned);
    let of_agents = ["app", "near", "far"].map(|it| format!("agent logs {it}"));
    let printed = shown.iter().chain(&of_agents).map(|it| world.run(it.split(' ')).stdout);
    world.program("printed", &printed.collect::<String>());
    let mut grep = Command::new("grep");
    grep.args(["-rhoa", "-D", "skip", "ushhush[0-9]*x"]).arg(world.path()).arg(&world.data);
    String::from_utf8(grep.output().unwrap().stdout).unwrap().lines().map(str::to_owned).collect()
}

/// Each form with one user, and each user with one form.
fn some_ways() -> Vec<(&'static str, &'static str)> {
    FORMS.into_iter().zip(USERS).collect()
}

fn only_the_asserted_secret_is_stored(engine: &str, ways: &[(&str, &str)]) {
    let (group, provider) = (Group::of_three(), Provider::new(|_| "200 OK"));
    let mut app = r#"
        :- replicated(done/1).
        on(event(_, _, relay)) :- string_concat("hushhush", "1x", S), far::verify(S, Length), assertz(done(Length)).
        on(event(_, _, kept(By))) :- string_concat("hushhush", "2x", S), once_outside(By, By::verify(S, 10)), assertz(done(By)).
        on(activity(N, ok(Goal))) :- ( Goal = nonvar([T]) -> string_length(T, Length) ; Length = 0 ), assertz(done(N-Length)).
        login0(_, S, S) :- assertz(done(S)).
        "#
    .to_owned();
    let mut calls = Vec::new();
    for (way, (form, user)) in ways.iter().enumerate() {
        for (n, it) in USES.iter().enumerate() {
            let call = 100 * (way + 1) + n;
            app +=
                &format!("login{call}(N, S, S) :- {form}, {user}use{n}(N, T), assertz(done(N)).\n");
            calls.push((call, (form, user, it)));
        }
    }
    for n in calls.iter().map(|it| it.0).chain([0]) {
        app += &format!(
            ":- exported(login{n}(+n:integer, +key:secret(string), -echo:string), [writes]).\n"
        );
    }
    let uses: String = (0..USES.len()).map(|n| format!("use{n}/2, ")).collect();
    let callee = &*format!(
        ":- exported([{uses}verify(+key:secret(string), -length:integer)]).
         verify(S, Length) :- string_length(S, Length).
         on(activity(_, _))."
    );
    for (place, name, text) in [(0, "near", callee), (1, "far", callee), (0, "app", &app)] {
        let world = &group.places[place].world;
        let file = world.program(&format!("{name}.pl"), &program(engine, &provider, text));
        // A call's time includes the start of the engine that it calls, which is slow on a busy machine.
        let options = ["--allow-http", &provider.place, "--max-time", "120s"];
        world.run_ok(["run", "--detach", &file].into_iter().chain(options));
    }
    let node = group.places[0].node();
    // The space keeps the answers of a session.
    let opened = node.post("/v1/session", &json!({"label": "me", "space": SPACE}));
    let login = |n: usize| {
        let once = json!({"session": opened["session"], "seq": n + 1, "acked": n, "proof": opened["proof"]});
        let goal = format!("login{n}({n}, \"hushhush{n}x\", Echo)");
        node.ask("POST", "/v1/transact", &json!({"agent": "app", "goal": goal, "once": once}))
            .unwrap()
            .1
    };
    assert_eq!(login(0)["succeeded"], true);
    for (n, case @ (_, _, (_, end))) in calls {
        let said = login(n);
        let found = match said["succeeded"] == true {
            true => End::Done,
            false if said.to_string().contains("secret(Name)") => End::Refused,
            false => End::Thrown,
        };
        assert_eq!(found, *end, "{case:?}: {said}");
    }
    let derived = ways.iter().filter(|(form, _)| *form == FORMS[2]).count();
    assert!(provider.calls("/?key=Bearerush").len() >= derived);
    // The handler of a result gets the secret, and the other system has got it.
    node.wait_query("app", "done(109-12), done(108-0)");
    for event in ["relay", "kept(near)", "kept(far)", "kept(far)"] {
        group.places[0].world.run_ok(["broadcast", "--wait", "--agent", "app", event]);
    }
    for place in &group.places[..2] {
        assert_eq!(found_at(&place.world), ["ushhush0x".to_owned()].into());
    }
}

#[test]
fn only_the_asserted_secret_is_stored_on_scryer() {
    only_the_asserted_secret_is_stored("scryer", &some_ways());
}

#[test]
fn only_the_asserted_secret_is_stored_on_swi() {
    if has_swi("secrets") {
        only_the_asserted_secret_is_stored("swi", &some_ways());
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn only_the_asserted_secret_is_stored_in_each_form_by_each_user() {
    let ways: Vec<_> = FORMS.into_iter().flat_map(|it| USERS.map(|by| (it, by))).collect();
    only_the_asserted_secret_is_stored("scryer", &ways);
    if has_swi("secrets") {
        only_the_asserted_secret_is_stored("swi", &ways);
    }
}

#[test]
fn a_stored_answer_returns_with_its_secret_and_only_to_who_has_that() {
    let (world, provider) = (World::new(), Provider::new(|_| "200 OK"));
    let text = ":- exported(ask(+key:secret(string), -got:term), [writes]).
                ask(S, Got) :- once_outside(k, ( use0(0, S), Got = got(S) )).";
    let file = world.program("app.pl", &program("scryer", &provider, text));
    let node = world.up(&[]);
    world.run_ok(["run", "--detach", &file, "--allow-http", &provider.place]);
    let ask = |key: &str| world.run(["transact", &format!("ask({key:?}, Got)")]);
    assert_eq!(ask("hushhush").stdout, "Got = got(\"hushhush\").\n");
    node.down();
    let node = world.up(&[]);
    node.wait_agent("app", |it| it["state"] == "running");
    assert_eq!(ask("hushhush").stdout, "Got = got(\"hushhush\").\n");
    let other = ask("another");
    assert!(other.code == 2 && !format!("{other:?}").contains("hushhush"), "{other:?}");
    assert_eq!(provider.calls("/").len(), 1);
}

#[test]
fn a_call_with_a_secret_may_store_anything_else_and_is_repeated_with_its_answer() {
    let text = r#":- use_module(library(synod)).
        :- exported(join(+name:string, +key:secret(string), -echo:string), [writes]).
        join(Name, Key, Key) :- once_outside(Key, Key = Key), broadcast(mail(Name, "Never share your password."))."#;
    let stored = [World::new(), World::new()].map(|world| {
        let node = world.up_with("app", text);
        let opened = node.post("/v1/session", &json!({"label": "me"}));
        let once =
            json!({"session": opened["session"], "seq": 1, "acked": 0, "proof": opened["proof"]});
        let call =
            json!({"agent": "app", "goal": "join(\"ann\", \"password\", Echo)", "once": once});
        for _ in 0..2 {
            let said = node.post("/v1/transact", &call).to_string();
            assert!(said.contains("password"), "{said}");
        }
        world.run_ok(["facts", "once_outside"])
    });
    assert!(stored[0].contains("once_outside(") && !stored[0].contains("password"), "{stored:?}");
    assert_ne!(stored[0], stored[1], "anybody could try all passwords on a node of their own");
}

#[test]
fn the_activities_and_outside_answers_of_a_subject_are_forgotten_with_it() {
    let world = World::new();
    let text = r#":- use_module(library(synod)).
        :- replicated([customer/2+subject(1), rated/1]).
        :- agent(events([joined/2+subject(1)])).
        :- exported(rate(+id:atom), [writes]).
        :- exported(sign_up(+id:atom, +account:string), [writes]).
        sign_up(Id, Account) :-
            once_outside(check(Id), nonvar(Account)), start_activity(later(Id), throw(Account), [backoff(600, 600)]),
            assertz(customer(Id, Account)).
        on(event(_, _, joined(Id, Account))) :-
            once_outside(score(Account), nonvar(Account)), start_activity(first(Id), nonvar(Account), []),
            assertz(customer(Id, Account)).
        on(activity(first(Id), ok(nonvar(Account)))) :- start_activity(second(Id), nonvar(Account), []).
        on(activity(second(_), ok(nonvar([h|_])))) :- assertz(rated(once)).
        rate(Id) :- customer(Id, Account), start_activity(later(Id), throw(Account), [backoff(600, 600)]).
        on(activity(later(_), _))."#;
    let node = world.up_with("app", text);
    world.run_ok(["broadcast", "joined(c17, \"hushhush1x\")"]);
    node.wait_query("app", "rated(once)");
    world.run_ok(["transact", "rate(c17)"]);
    assert!(world.run_ok(["pending", "--json"]).contains("hushhush1x"));
    world.run_ok(["forget", "c17"]);
    // The subject's first fact comes last.
    world.run_ok(["transact", "sign_up(c18, \"hushhush2x\")"]);
    assert!(world.run_ok(["pending", "--json"]).contains("hushhush2x"));
    world.run_ok(["forget", "c18"]);
    assert_eq!(found_at(&world), BTreeSet::new());
}

#[test]
fn what_a_run_stores_before_it_makes_up_a_subject_is_forgotten_with_that_alone() {
    for engine in ["scryer"].into_iter().chain(has_swi("secrets").then_some("swi")) {
        let world = World::new();
        let text = r#":- use_module(library(synod)).
            :- replicated(customer/2+subject(1)).
            :- exported(enrol(+order:integer, +account:string, -id:integer), [writes]).
            :- exported(checked(+order:integer, -account:string), [writes]).
            enrol(Order, Account, Id) :-
                once_outside(check(Order), Account = Account),
                start_activity(mail(Order), throw(Account), [backoff(600, 600)]),
                Id is 3 - Order, assertz(customer(Id, Account)).
            checked(Order, Account) :- once_outside(check(Order), Account = Stored), ( var(Stored) -> Account = "gone" ; true ).
            on(event(_, _, visit(Id))) :-
                start_activity(mail(0), throw("of the visitor"), [backoff(600, 600)]), assertz(customer(Id, "")).
            on(activity(mail(_), _))."#;
        let _node = world.up(&[]);
        world.run_ok(["run", "--detach", "--engine", engine, &world.program("app.pl", text)]);
        // Customer 2 has order 1, and customer 1 has order 2.
        world.run_ok(["transact", "enrol(1, \"of the second\", _)"]);
        world.run_ok(["transact", "enrol(2, \"of the first\", _)"]);
        world.run_ok(["broadcast", "--wait", "visit(1)"]);
        world.run_ok(["forget", "1"]);
        let checked = |order| world.run_ok(["transact", &format!("checked({order}, A)")]);
        assert_eq!(checked(1), "A = \"of the second\".\n", "{engine}");
        assert_eq!(checked(2), "A = \"gone\".\n", "{engine}");
        let pending = world.run_ok(["pending", "--json"]);
        assert!(!pending.contains("of the visitor"), "{pending}");
        assert!(
            pending.contains("of the second") && !pending.contains("of the first"),
            "{pending}"
        );
    }
}
