//! A secret input reaches no file and no output, whatever the program does with it, unless it asserts it.

use crate::group::{Group, SPACE};
use crate::provider::Provider;
use crate::support::has_swi;
use crate::world::World;
use serde_json::json;
use std::collections::BTreeSet;
use std::process::Command;

/// How a program makes the text `T` of its secret `S`.
const FORMS: [&str; 3] = ["T = S", "atom_string(T, S)", r#"string_concat("Bearer", S, T)"#];
/// Who uses it: the export itself, an agent on its node, or one on another node.
const USERS: [&str; 3] = ["use(N, T)", "near::use(N, T)", "far::use(N, T)"];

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
    ("start_activity(N, http(URL, [bearer(T)]), [])", End::Refused),
    ("start_activity(N, atomic([T]), [])", End::Refused),
    ("start_activity(k(T), true, [])", End::Refused),
    ("start_workflow(N, flow(T))", End::Refused),
    ("start_workflow(N, flow(1)), signal_workflow(N, T)", End::Refused),
    ("atom_length(f(T), _)", End::Thrown),
];

fn program(engine: &str, provider: &Provider, rest: &str) -> String {
    let url = format!("\"http://{}\"", provider.place);
    let uses = USES.iter().enumerate().map(|(n, (goal, _))| {
        format!("use(N, T) :- N mod 100 =:= {n}, {}.\n", goal.replace("URL", &url))
    });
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
    grep.args(["-rhoa", "-D", "skip", "hush[0-9]*x"]).arg(world.path()).arg(&world.data);
    String::from_utf8(grep.output().unwrap().stdout).unwrap().lines().map(str::to_owned).collect()
}

fn only_the_asserted_secret_is_stored(engine: &str) {
    let (group, provider) = (Group::of_three(), Provider::new(|_| "200 OK"));
    let mut app = r#"
        :- replicated(done/1).
        :- exported([login(+n:integer, +key:secret(string), -echo:string)], [writes]).
        on(event(_, _, relay)) :- string_concat("hush", "1x", S), far::verify(S, Length), assertz(done(Length)).
        on(event(_, _, kept(By))) :- string_concat("hush", "2x", S), once_outside(By, By::verify(S, 6)), assertz(done(By)).
        login(0, S, S) :- assertz(done(S)).
        "#
    .to_owned();
    let mut calls = Vec::new();
    for (way, (form, user)) in FORMS.iter().flat_map(|it| USERS.map(|by| (it, by))).enumerate() {
        let first = 100 * (way + 1);
        app += &format!(
            "login(N, S, S) :- N // 100 =:= {}, {form}, {user}, assertz(done(N)).\n",
            way + 1
        );
        calls.extend(USES.iter().enumerate().map(|(n, it)| (first + n, (form, user, it))));
    }
    let callee = ":- exported([use/2, verify(+key:secret(string), -length:integer)]).
                  verify(S, Length) :- string_length(S, Length).";
    for (place, name, text) in [(0, "near", callee), (1, "far", callee), (0, "app", &app)] {
        let world = &group.places[place].world;
        let file = world.program(&format!("{name}.pl"), &program(engine, &provider, text));
        world.run_ok(["run", "--detach", &file, "--allow-http", &provider.place]);
    }
    let node = group.places[0].node();
    // The space keeps the answers of a session.
    let opened = node.post("/v1/session", &json!({"label": "me", "space": SPACE}));
    let login = |n: usize| {
        let once = json!({"session": opened["session"], "seq": n + 1, "acked": n, "proof": opened["proof"]});
        let goal = format!("login({n}, \"hush{n}x\", Echo)");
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
    assert!(provider.calls("/?key=Bearerhush").len() >= USERS.len());
    for event in ["relay", "kept(near)", "kept(far)", "kept(far)"] {
        group.places[0].world.run_ok(["broadcast", "--wait", "--agent", "app", event]);
    }
    for place in &group.places[..2] {
        assert_eq!(found_at(&place.world), ["hush0x".to_owned()].into());
    }
}

#[test]
fn only_the_asserted_secret_is_stored_on_scryer() {
    only_the_asserted_secret_is_stored("scryer");
}

#[test]
fn only_the_asserted_secret_is_stored_on_swi() {
    if has_swi("secrets") {
        only_the_asserted_secret_is_stored("swi");
    }
}

#[test]
fn a_stored_answer_returns_with_its_secret_and_only_to_who_has_that() {
    let (world, provider) = (World::new(), Provider::new(|_| "200 OK"));
    let text = ":- exported(ask(+key:secret(string), -got:term), [writes]).
                ask(S, Got) :- once_outside(k, ( use(0, S), Got = got(S) )).";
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
fn a_password_may_be_a_word_that_the_program_stores() {
    let world = World::new();
    let text = r#":- use_module(library(synod)).
        :- exported(join(+key:secret(optional(string))), [writes]).
        join(_) :- broadcast(mail(null, "Never share your password."))."#;
    let node = world.up_with("app", text);
    for body in [json!({"key": "password"}), json!({})] {
        assert_eq!(node.post("/v1/rpc/app/join", &body)["answers"], json!([{}]));
    }
}
