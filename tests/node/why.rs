//! Tests of `synod why` and `synod agent trace`.

use crate::support::{has_swi, installed, skip};
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};

const PERMISSIONS: &str = include_str!("../../examples/permissions.pl");
const TILL: &str = ":- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated([sum/1, rate/1, p/1]).
on(start) :- watch(p/1), ( sum(_) -> true ; assertz(sum(0)) ).
on(event(_, _, add(N))) :- add(N), broadcast(added).
on(changed(assertz(p(N)))) :- add(N).
on(event(_, _, tax)) :- rate(N), add(N).
on(event(_, _, save(File))) :- open(File, write, S), close(S).
add(N) :- retract(sum(Old)), New is Old + N, assertz(sum(New)).
";

/// Returns the exit status of a verb and what it prints with `--json`.
fn told(world: &World, args: &[&str]) -> (i32, Value) {
    let ran = world.run(args.iter().chain(&["--json"]));
    (ran.code, serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}")))
}

/// Returns a field of all steps of a kind.
fn fields(told: &Value, kind: &str, pointer: &str) -> Vec<String> {
    let steps = told["steps"].as_array().unwrap().iter().filter(|step| step["kind"] == kind);
    steps.filter_map(|step| Some(step.pointer(pointer)?.as_str()?.to_owned())).collect()
}

fn transact(node: &Node, goal: &str) -> u64 {
    node.post("/v1/transact", &json!({ "goal": goal }))["index"].as_u64().unwrap()
}

/// Leaves out what differs between runs: the numbers in lines about the log.
fn without_places(text: &str) -> String {
    let is_kept = |line: &str, c: char| !(line.contains("written at") && c.is_ascii_digit());
    text.split_inclusive('\n').flat_map(|line| line.chars().filter(|c| is_kept(line, *c))).collect()
}

fn check_guide(flags: &[&str]) {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    let program = world.program("permissions.pl", PERMISSIONS);
    world.run_ok(["run", "--detach", &program].iter().chain(flags));
    let events = PERMISSIONS.lines().filter_map(|line| line.strip_prefix("    $ synod broadcast "));
    events.for_each(|event| drop(world.run_ok(["broadcast", "--wait", event.trim_matches('\'')])));
    let guide = without_places(include_str!("../../docs/guides/why.md"));
    for (goal, status) in [("may(ann, read, doc7)", 0), ("may(bob, read, doc7)", 1)] {
        let ran = world.run(["why", goal]);
        let shown = format!("$ synod why '{goal}'\n{}```", without_places(&ran.stdout));
        assert!(ran.code == status && guide.contains(&shown), "{}{}", ran.stdout, ran.stderr);
    }
    assert_eq!(world.run(["why", "within(ann, G), G > 1"]).code, 2);
    let at = fields(&told(&world, &["why", "grant(_, _, _)"]).1, "fact", "/written/event/at");
    let (_, traced) = told(&world, &["agent", "trace", "permissions", &at[0]]);
    assert_eq!(fields(&traced, "write", "/goal"), ["assertz(grant(staff,read,doc7))"]);
    assert!(!traced.to_string().contains("has changed"), "{traced}");
    assert!(!traced.to_string().contains("differ"), "{traced}");
}

#[test]
fn a_granted_and_a_denied_access_are_explained_as_in_the_guide() {
    check_guide(&[]);
}

#[test]
fn swi_prolog_explains_them_alike() {
    if !installed("swipl") {
        return skip("why::swi_prolog_explains_them_alike", "`swipl` is not installed");
    }
    check_guide(&["--engine", "swi"]);
}

#[test]
fn each_fact_has_the_writer_of_its_own_copy() {
    let world = World::on_loopback();
    let node = world.up_with("till", TILL);
    let write = |label, goal| world.run_ok(["transact", "--sender", label, goal]);
    let writers = |args: &[&str]| fields(&told(&world, args).1, "fact", "/written/by");
    write("ann", "assertz(rate(1))");
    write("bob", "assertz(rate(1))");
    let before = told(&world, &["why", "true"]).1["index"].to_string();
    write("cy", "retract(rate(1)), assertz(rate(1))");
    assert_eq!(writers(&["why", "findall(N, rate(N), _)"]), ["bob", "cy"]);
    assert_eq!(writers(&["why", "rate(1)", "--as-of", &before]), ["ann"]);

    write("di", "asserta(rate(_))");
    assert_eq!(writers(&["why", "rate(1), rate(N), N == 1"]), ["di", "bob"]);

    let at = transact(&node, "broadcast(add(1)), broadcast(add(2))");
    node.wait_query("till", "sum(3)");
    let on = fields(&told(&world, &["why", "sum(_)"]).1, "fact", "/written/on");
    assert!(on[0].starts_with("add(2) from ") && on[0].ends_with(&format!(" at {at}.1")), "{on:?}");
    let new = world.program("new.pl", &TILL.replace("Old + N", "Old - N"));
    world.run_ok(["rebuild", "till", &new, "--swap", "--force"]);
    assert_eq!(writers(&["why", "sum(-3)"]), ["till.rebuild"]);
    assert_eq!(writers(&["why", "rate(1)", "--as-of", &before]), ["ann"]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_retention_has_removed_is_not_made_up() {
    let world = World::on_loopback();
    let node = world.up_with("till", TILL);
    let letter = node.broadcast("tax").to_string();
    wait_for("the letter", || node.letters("till").len() == 1);
    let at = transact(&node, "assertz(rate(1))");
    let writer = fields(&told(&world, &["why", "rate(1)"]).1, "fact", "/written/by");
    world.run_ok(["space", "retain", "local", "1MiB"]);
    (0..120).for_each(|_| _ = node.broadcast(&format!("pad(\"{}\")", "x".repeat(40_000))));
    wait_for("the log to be cut", || node.space("local")["first"].as_u64() > Some(at));
    transact(&node, "assertz(rate(2))");
    let proof = world.run_ok(["why", "rate(1), rate(2)"]);
    assert!(
        proof.contains(&format!("written at {at}.0, before this node's log begins")),
        "{proof}"
    );
    assert!(proof.contains(&format!(", by {}\n", writer[0])), "its session is older: {proof}");
    let ran = world.run(["agent", "trace", "till", &letter]);
    assert!(ran.code == 2 && ran.stderr.contains("--as-of now"), "{ran:?}");
    world.run_ok(["agent", "trace", "till", &letter, "--as-of", "now"]);
}

#[test]
fn a_trace_sees_what_its_handler_saw_and_changes_nothing() {
    let world = World::on_loopback();
    let (node, folder) = (world.up(&[]), tempfile::tempdir().unwrap());
    node.run_agent(
        &world.program("till.pl", TILL),
        "till",
        json!({"allow_write": [folder.path()]}),
    );
    node.wait_query("till", "sum(0)");
    let file = folder.path().join("saved");
    let (saved, letter) =
        (node.broadcast(&format!("save('{}')", file.display())), node.broadcast("tax"));
    wait_for("the letter", || node.letters("till").len() == 1);
    let batch = "broadcast(add(1)), assertz(p(10)), broadcast(add(100)), broadcast(add(1000))";
    let at = transact(&node, &format!("{batch}, assertz(rate(5))"));
    node.wait_query("till", "sum(1111)");
    let trace = |at: String| told(&world, &["agent", "trace", "till", &at]);

    let (status, traced) = trace(format!("{at}.2"));
    assert_eq!(fields(&traced, "write", "/goal"), ["retract(sum(11))", "assertz(sum(111))"]);
    assert_eq!(fields(&traced, "effect", "/goal"), ["broadcast(added)"]);
    assert!(status == 0 && !traced.to_string().contains("has changed"), "{traced}");
    let (status, traced) = trace(letter.to_string());
    assert_eq!((status, fields(&traced, "fact", "/port")), (1, vec!["fail".to_owned()]));
    std::fs::remove_file(&file).unwrap();
    assert!(trace(saved.to_string()).0 != 0 && !file.exists());
    assert_eq!(world.run(["agent", "trace", "till", &format!("{at}.9")]).code, 2);
    assert_eq!(node.query("till", "sum(N)"), ["N = 1111"]);
    assert_eq!(world.run_ok(["log", "show", "--all"]).matches("!added").count(), 3);
    assert_eq!(node.letters("till").len(), 1);

    world.program("till.pl", &TILL.replace("Old + N", "Old - N"));
    world.run_ok(["agent", "reload", "till"]);
    let (_, traced) = trace(format!("{at}-0"));
    assert_eq!(fields(&traced, "write", "/goal")[1], "assertz(sum(-1))");
    assert!(traced["notes"].to_string().contains("the program has changed"), "{traced}");
    assert!(traced["notes"].to_string().contains("differ from the log"), "{traced}");
}

#[test]
fn a_trace_takes_what_is_recorded_and_says_what_differs() {
    const DICE: &str = ":- use_module(library(synod)).
        :- agent(record(all)).
        :- replicated(roll/4).
        :- exported(login(+password:secret(string)), [writes]).
        on(event(_, _, roll)) :- roll.
        roll :- new_id(Id), random(X), event_time(T), cup::face(F), assertz(roll(Id, X, T, F)).
        login(_) :- assertz(roll(0, 0, 0, 0)).";
    let world = World::on_loopback();
    let node = world.up_with("cup", "face(X) :- between(1, 6, X).");
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("why")) {
        let file = format!("{engine}.pl");
        let program = format!("{}\n:- agent(engine({engine})).", DICE.replace("roll", engine));
        node.run_agent(&world.program(&file, &program), engine, json!({}));
        let event = node.broadcast(engine).to_string();
        node.wait_query(engine, &format!("{engine}(_, _, _, _)"));
        let call = |goal: &str| {
            node.post("/v1/transact", &json!({"goal": goal, "agent": engine}))["index"].to_string()
        };
        let (called, secret) = (call(engine), call("login(\"hunter2\")"));
        let trace = |at: &str| world.run_ok(["agent", "trace", engine, at]);
        let facts = world.run_ok(["facts", &format!("{engine}/4")]);
        for (at, fact) in [&event, &called].into_iter().zip(facts.lines()) {
            let (traced, with_id) = (trace(at), fact.split(',').next().unwrap());
            assert!(traced.contains(&format!("assertz({with_id},")), "{fact} {traced}");
            assert!(!traced.contains("differ") && !traced.contains("anew"), "{traced}");
        }
        let refused = world.run(["agent", "trace", engine, &secret]);
        assert!(refused.stderr.contains("an input is secret"), "{refused:?}");

        world.program(&file, &program.replace("random(X)", "this_node(X)"));
        world.run_ok(["agent", "reload", engine]);
        let traced = trace(&called);
        for said in [
            "a record: this_node/1",
            "its writes differ from the log, which lacks +",
            "The call succeeds",
        ] {
            assert!(traced.contains(said), "{traced}");
        }
    }
}

#[test]
fn neither_shows_a_forgotten_subject() {
    let world = World::on_loopback();
    let node = world.up_with(
        "town",
        ":- use_module(library(synod)).
         :- replicated([person/1+subject(1), inhabited/0]).
         :- agent(events([came/1+subject(1)])).
         on(event(_, _, came(P))) :- assertz(person(P)), assertz(inhabited).
         on(event(_, _, greet)) :- person(_).",
    );
    let came = node.broadcast("came(erika)").to_string();
    node.wait_query("town", "inhabited");
    let greet = node.broadcast("greet").to_string();
    world.run_ok(["broadcast", "--wait", "greet"]);
    let all = [
        &["why", "inhabited"][..],
        &["why", "person(_)", "--as-of", &greet],
        &["agent", "trace", "town", &came],
        &["agent", "trace", "town", &greet],
    ];
    all.iter().for_each(|args| assert!(world.run_ok(*args).contains("erika"), "{args:?}"));
    world.run_ok(["forget", "erika"]);
    for (args, said) in
        all.iter().zip(["on forgotten", "false.", "is forgotten", "forgotten since"])
    {
        let ran = format!("{:?}", world.run(*args));
        assert!(!ran.contains("erika") && ran.contains(said), "{ran}");
    }
}
