//! Tests of `synod dev`. Its links are opened in Chromium by tests/service.

use crate::world::{Process, RunOutput, World, children, is_running, wait_for};
use rustix::process::Signal;
use serde_json::Value;
use std::fs;
use std::net::TcpListener;
use std::process::Command;

const PROGRAM: &str = "\
:- use_module(library(synod)).
:- replicated(got/1).
:- include('rules/rate').
on(event(_, _, X)) :- rate(R), assertz(got(X)), write(heard(X, R)), nl.
";

fn dev(world: &World, args: &[&str]) -> Command {
    let mut command = world.command(["dev"].iter().chain(args));
    command.current_dir(world.path()).env("XDG_STATE_HOME", world.path());
    command
}

fn descendants(pid: u32) -> Vec<u32> {
    children(pid).into_iter().flat_map(|it| descendants(it).into_iter().chain([it])).collect()
}

#[test]
fn each_good_save_runs_and_a_bad_one_changes_nothing() {
    let world = World::on_loopback();
    let path = |name: &str| world.path().join(name);
    world.program("shop.pl", PROGRAM);
    let mut dev = Process::start(dev(&world, &["shop.pl", "--port=0"]), true);
    dev.until("--data .synod/shop");
    let node = World::of_folder(&path(".synod/shop"));
    dev.until("[dev] check failed; no version runs yet");

    fs::create_dir(path("rules")).unwrap();
    world.program("rules/rate.pl", "rate(1).\n");
    assert!(dev.until("version 1 of shop runs").ends_with("tests: none"));
    node.run_ok(["broadcast", "a"]);
    dev.until("heard(a,1)");

    // As vim saves: the old file is moved away, and a new one is written.
    fs::rename(path("rules/rate.pl"), path("rules/rate.pl~")).unwrap();
    world.program("rules/rate.pl", "\nrate(Two).\n");
    dev.until("rate.pl:2:");
    dev.until("[dev] check failed; version 1 keeps running");

    world.program("shop_test.pl", "test(low) :- expect(rate(1)).\n");
    fs::rename(world.program("rules/.new", "rate(2).\n"), path("rules/rate.pl")).unwrap();
    dev.until("FAILED  low");
    dev.until("[dev] test failed; version 1 keeps running");
    world.program("synod.toml", "max-time = \"soon\"\n");
    dev.until("[dev] synod.toml failed; version 1 keeps running");
    node.run_ok(["broadcast", "b"]);
    dev.until("heard(b,1)");

    world.program("synod.toml", "max-time = \"20s\"\n");
    fs::remove_file(path("shop_test.pl")).unwrap();
    dev.until("version 2 of shop runs");
    assert_eq!(node.run_ok(["query", "rate(R), got(a)"]), "R = 2.\n");
    let all = descendants(dev.pid());
    dev.signal(Signal::INT);
    assert_eq!(dev.wait(), 0);
    assert_eq!(node.run(["status"]).code, 2);
    assert_eq!(dev.rest().iter().filter(|line| line.contains("heard(a")).count(), 1);
    wait_for("all processes to end", || !all.iter().any(|pid| is_running(*pid)));
}

#[test]
fn the_node_is_its_own_and_ends_with_the_command() {
    let world = World::on_loopback();
    // The real node, which must hear nothing.
    let real = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = real.local_addr().unwrap();
    // The path is too long for a socket.
    let folder = "my project ".repeat(10);
    fs::create_dir(world.path().join(&folder)).unwrap();
    let program = world.program(
        &format!("{folder}/a.pl"),
        ":- use_module(library(synod)).\n:- replicated(got/1).\n",
    );
    let settings =
        format!("data = {:?}\nweb = '{at}'\npeer = ['{at}']\njwt-secret = 'none'\n", world.data);
    let settings = world.program(&format!("{folder}/synod.toml"), &settings);
    let start = |flags: &[&str]| {
        let mut command = dev(&world, &[&program, "--json", "--port=0"]);
        command.args(flags).env("SYNOD_URL", format!("http://{at}")).env("SYNOD_SPACE", "real");
        command.env("SYNOD_PEER", at.to_string()).env("SYNOD_CONFIG", &settings);
        let mut dev = Process::start(command, true);
        let ready: Value = serde_json::from_str(&dev.until(r#""ready""#)).unwrap();
        (dev, World::of_folder(ready["data"].as_str().unwrap().as_ref()))
    };
    let kill = |dev: Process| {
        let all = descendants(dev.pid());
        dev.signal(Signal::KILL);
        wait_for("all processes to end", || !all.iter().any(|pid| is_running(*pid)));
    };
    let refuses = |flag: &str, why: &str| {
        let ran = RunOutput::from(dev(&world, &[&program, flag]).output().unwrap());
        assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
    };
    refuses(&format!("--port={}", at.port()), "choose another --port");
    refuses("--data=other", "leave out --data");
    refuses("--user=eve=admin", "JSON object");

    let (mut first, node) = start(&[]);
    first.until(r#""deployed""#);
    node.run_ok(["transact", "assertz(got(1))"]);
    refuses("--reset", "another `synod dev`");
    kill(first);
    for (flags, is_kept) in [(&[][..], true), (&["--reset"], false)] {
        let (again, node) = start(flags);
        assert_eq!(node.run(["facts", "got(_)"]).stdout == "got(1).\n", is_kept);
        kill(again);
    }
    real.set_nonblocking(true).unwrap();
    assert!(real.accept().is_err() && !world.data.join("node.json").exists());
    assert_eq!(fs::read(world.path().join(folder).join(".synod/.gitignore")).unwrap(), b"*\n");
}
