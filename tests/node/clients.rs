//! The clients for other languages, with their own tests, against a node.

use crate::support::{installed, skip};
use crate::world::World;
use serde_json::json;
use std::path::Path;
use std::process::Command;

/// The bank with typed exports.
const TYPED: &str = "clients/typed.pl";

/// Runs tests that find a node with the bank of the examples.
fn test(name: &str, program: &str, args: &[&str]) {
    test_with("clients/bank.pl", name, program, args);
}

fn test_with(bank: &str, name: &str, program: &str, args: &[&str]) {
    if !installed(program) {
        return skip(name, &format!("{program} is not installed"));
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let world = World::on_loopback();
    let secret = format!("--jwt-secret={}", world.program("secret", &"s".repeat(40)));
    let node =
        world.up(&["--web", "127.0.0.1:0", "--jwt-issuer=tests", "--jwt-audience=bank", &secret]);
    let bank = root.join(bank);
    node.run_agent(
        bank.to_str().unwrap(),
        "bank",
        json!({"max_time_ms": 60_000, "allow_read": [root.join("examples")]}),
    );
    // Clients have to take the default from the node: by the list of spaces, it would be this one.
    world.run_ok(["space", "create", "staging"]);
    let url = world.run_ok(["web", "url"]);
    let token = world.run_ok(["web", "token", "--role", "admin"]);
    let output = Command::new(program)
        .args(args)
        .current_dir(root)
        .env("SYNOD_URL", url.trim())
        .env("SYNOD_TOKEN", token.trim())
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .output()
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
}

#[test]
fn the_client_for_python_does_what_it_says() {
    test(
        "Python's client",
        "python3",
        &["-m", "unittest", "discover", "-s", "clients/python/tests"],
    );
    let typed = ["-m", "unittest", "discover", "-s", "clients/python/tests", "-p", "typed*.py"];
    test_with(TYPED, "Python's client", "python3", &typed);
}

#[test]
fn the_client_for_javascript_does_what_it_says() {
    let version = Command::new("node").arg("--version").output();
    let version = version.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    let major =
        version.ok().and_then(|it| it.trim_start_matches('v').split('.').next()?.parse().ok());
    if major.is_some_and(|major: u32| major < 20) {
        return skip("JavaScript's client", "node is older than version 20");
    }
    // Later versions of node take no folder.
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/js/test");
    let files = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = files.filter_map(|path| path.to_str().map(str::to_owned));
    let files: Vec<String> = files.filter(|file| file.ends_with(".test.js")).collect();
    assert!(!files.is_empty());
    let args: Vec<&str> = ["--test"].into_iter().chain(files.iter().map(String::as_str)).collect();
    test("JavaScript's client", "node", &args);
    test_with(
        TYPED,
        "JavaScript's client",
        "node",
        &["--test", "clients/js/test/typed.js", "clients/js/test/users.js"],
    );
}

#[test]
fn the_client_for_swi_prolog_does_what_it_says() {
    let file = "clients/swi/test/test_synod.pl";
    test("SWI-Prolog's client", "swipl", &["-g", "run_tests", "-t", "halt", file]);
    let typed = ["-g", "run_tests", "-t", "halt", "clients/swi/test/typed.pl"];
    test_with(TYPED, "SWI-Prolog's client", "swipl", &typed);
}

#[test]
fn a_write_is_known_by_its_proof_when_the_default_space_has_changed() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    let opened = node.post("/v1/session", &json!({"label": "me"}));
    let (session, proof) = (&opened["session"], opened["proof"].as_str().unwrap());
    let event = |seq: u64| json!({"term": "hello", "once": {"session": session, "seq": seq, "proof": proof}});
    let done = node.post("/v1/broadcast", &event(1));
    assert_eq!(done["outcome"], "committed");
    world.run_ok(["space", "create", "app"]);
    assert_eq!(node.get(&format!("/v1/outcome/{session}-1?proof={proof}")), done);
    assert_eq!(node.post("/v1/broadcast", &event(1)), done);
    // A new event is for the new default, where its client has to open a session.
    let (status, why) = node.ask("POST", "/v1/broadcast", &event(2)).unwrap();
    assert_eq!((status, why["code"].as_str()), (409, Some("refused")));
    assert_eq!(why["reason"], "no_session");
}
