//! Tests of `synod run`, `up` and `down`.

use super::SHOP;
use crate::support::{installed, skip};
use crate::world::{Process, RunOutput, SYNOD, TIMEOUT, World, ask, is_running, wait_for};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;
use std::os::unix::process::CommandExt;
use std::process::Stdio;
use std::time::Instant;

/// Stops a node that runs in the background.
struct Background<'a>(&'a World);

impl Drop for Background<'_> {
    fn drop(&mut self) {
        self.0.run(["down"]);
    }
}

/// Returns an agent's state, as the API reports it.
fn state(world: &World, name: &str) -> Option<String> {
    let (_, agents) = ask(&world.data, "GET", "/v1/agents", &Value::Null).ok()?;
    let agent = agents.as_array()?.iter().find(|agent| agent["name"] == name)?.clone();
    Some(agent["state"].as_str()?.to_owned())
}

#[test]
fn alone_it_is_the_node_until_ctrl_c() {
    let world = World::new();
    let program = world.program("shop.pl", SHOP);
    let mut command = world.command(["run", &program]);
    // A terminal sends signals to the whole process group.
    command.process_group(0);
    let mut run = Process::start(command, false);
    assert_eq!(run.line(), "open");
    world.run_ok(["broadcast", "arrived(tea, 7)"]);
    assert_eq!(run.line(), "arrived(cli,tea,7)");
    let group = Pid::from_raw(i32::try_from(run.pid()).unwrap()).unwrap();
    kill_process_group(group, Signal::INT).unwrap();
    assert_eq!(run.wait(), 0);
    assert!(!world.data.join("control.sock").exists());
    // The log was closed in order.
    assert!(world.run_ok(["log", "verify"]).contains("whole"));
    assert!(world.run_ok(["log", "verify", "local"]).contains("whole"));
    let mut run = Process::start(world.command(["run", &program]), false);
    assert_eq!(run.line(), "open");
    assert_eq!(world.run_ok(["query", "stock(tea, X)"]), "X = 7.\n");
    run.signal(Signal::TERM);
    assert_eq!(run.wait(), 0);
}

#[test]
fn what_was_detached_meanwhile_outlives_ctrl_c() {
    let world = World::new();
    let program = world.program("shop.pl", SHOP);
    let other = world.program("other.pl", "on(start) :- true.\n");
    let run = |said: &str| {
        let mut run = Process::start(world.command(["run", &program]), true);
        run.until("open");
        if !said.is_empty() {
            world.run_ok(["run", &other, "--detach"]);
        }
        run.signal(Signal::INT);
        if !said.is_empty() {
            run.until(said);
        }
        assert_eq!(run.wait(), 0);
    };
    run("continues in the background with other");
    wait_for("the other agent", || {
        world.run_ok(["agent", "list"]).contains("other  local  running")
    });
    world.run_ok(["down"]);
    // Now it only runs because this node was started.
    run("");
    assert_eq!(world.run(["status"]).code, 2);
}

#[test]
fn output_goes_to_stdout_and_the_log_to_stderr() {
    let world = World::new();
    let program = world.program(
        "talker.pl",
        ":- use_module(library(synod)).\non(start) :- write(said), nl.\non(event(_, _, fail)) :- fail.\n\
         on(event(_, _, halt)) :- halt.\n",
    );
    for is_beside in [false, true] {
        let _node = is_beside.then(|| world.up(&[]));
        let name = if is_beside { "second" } else { "first" };
        let mut command = world.command(["run", &program, "--agent", name]);
        let running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        wait_for("the agent", || state(&world, name).as_deref() == Some("running"));
        world.run_ok(["broadcast", "fail"]);
        wait_for("the handler", || {
            world.run(["agent", "logs", name]).stdout.contains("did not succeed")
        });
        world.run_ok(["broadcast", "halt"]);
        // `synod run` ends when the program halts.
        let ran = RunOutput::from(running.wait_with_output().unwrap());
        assert_eq!((ran.code, ran.stdout.as_str()), (0, "said\n"), "{ran:?}");
        assert!(ran.stderr.contains("did not succeed") && ran.stderr.contains("halt"), "{ran:?}");
        assert!(ran.stderr.lines().all(|line| line.starts_with('[')), "{ran:?}");
    }
}

#[test]
fn a_program_that_cannot_be_loaded_is_told_by_line() {
    let world = World::new();
    let broken = world.program("broken.pl", ":- use_module(library(synod)).\non(start) :- foo(.\n");
    for is_beside in [false, true] {
        let _node = is_beside.then(|| world.up(&[]));
        let ran = world.run(["run", &broken]);
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
        assert!(ran.stderr.starts_with("synod: "), "{ran:?}");
        assert!(ran.stderr.contains("broken.pl:2:"), "{ran:?}");
        assert_eq!(state(&world, "broken"), None);
    }
    let ran = world.run(["run", "/nowhere/x.pl"]);
    assert_eq!(
        (ran.code, ran.stderr.as_str()),
        (2, "synod: /nowhere/x.pl: No such file or directory (os error 2)\n")
    );
}

#[test]
fn beside_a_node_it_shows_the_output_and_ctrl_c_ends_the_agent() {
    let world = World::new();
    let node = world.up(&[]);
    let program = world.program("shop.pl", SHOP);
    let mut run = Process::start(world.command(["run", &program, "--agent", "teashop"]), false);
    assert_eq!(run.line(), "open");
    node.broadcast("arrived(tea, 1)");
    assert!(run.line().starts_with("arrived("));
    run.signal(Signal::INT);
    assert_eq!(run.wait(), 0);
    assert_eq!(state(&world, "teashop").as_deref(), Some("stopped"));
    // A second run does not show the output of the first.
    let mut run = Process::start(world.command(["run", &program, "--agent", "teashop"]), false);
    assert_eq!(run.line(), "open");
    // When the agent is stopped by another command, the run ends.
    world.run_ok(["agent", "stop", "teashop"]);
    assert_eq!(run.wait(), 0);
    assert_eq!(run.rest(), ["open"]);
    node.down();
}

#[test]
fn detached_it_stays_and_comes_back_with_its_node() {
    let world = World::new();
    let _background = Background(&world);
    let program = world.program("shop.pl", SHOP);
    // No node runs yet, so one is started in the background.
    let message = world.run_ok(["run", &program, "--detach"]);
    assert_eq!(message, "agent shop runs in space local\n");
    world.run_ok(["broadcast", "arrived(tea, 2)"]);
    let ran = world.run(["run", &program, "--detach"]);
    assert!(ran.code == 2 && ran.stderr.contains("is already running"), "{ran:?}");
    world.run_ok(["down"]);
    assert_eq!(world.run(["status"]).code, 2);
    world.run_ok(["up", "--detach"]);
    wait_for("the agent", || state(&world, "shop").as_deref() == Some("running"));
    wait_for("the fact", || world.run(["query", "stock(tea, 2)"]).code == 0);
    // A stopped agent does not start with its node.
    world.run_ok(["agent", "stop", "shop"]);
    world.run_ok(["down"]);
    world.run_ok(["up", "--detach"]);
    assert_eq!(state(&world, "shop"), None);
}

#[test]
fn detached_again_while_its_node_is_down_it_runs() {
    let world = World::new();
    let _background = Background(&world);
    let program = world.program("shop.pl", SHOP);
    world.run_ok(["run", &program, "--detach"]);
    world.run_ok(["down"]);
    // Either the command or the node is the first to start it.
    let ran = world.run(["run", &program, "--detach"]);
    assert!(ran.code == 0 || ran.stderr.contains("is already running"), "{ran:?}");
    world.run_ok(["status"]);
    wait_for("the agent", || state(&world, "shop").as_deref() == Some("running"));
}

#[test]
fn down_waits_for_a_node_whose_process_it_cannot_watch() {
    if !installed("strace") {
        return skip("down without pidfd_open", "there is no strace");
    }
    let inject = "inject=pidfd_open:error=ENOSYS";
    let args = ["-f", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=pidfd_open", "-e", inject];
    for _ in 0..8 {
        let world = World::new();
        let _background = Background(&world);
        world.run_ok(["up", "--detach"]);
        let down = world.command_of("strace", args).args([SYNOD, "down"]).output().unwrap();
        assert!(down.status.success(), "{down:?}");
        assert_eq!(world.run(["status"]).code, 2);
    }
}

#[test]
fn a_folder_has_one_node_and_is_free_when_down_returns() {
    let world = World::new();
    let _background = Background(&world);
    let listening = format!("listening on {}\n", world.data.join("control.sock").display());
    let mut pids = Vec::new();
    for _ in 0..5 {
        assert_eq!(world.run_ok(["up", "--detach"]), listening);
        let (_, status) = ask(&world.data, "GET", "/v1/status", &Value::Null).unwrap();
        let pid = u32::try_from(status["pid"].as_u64().unwrap()).unwrap();
        for args in [&["up"][..], &["up", "--detach"]] {
            let ran = world.run(args);
            assert_eq!(ran.code, 2);
            assert!(ran.stderr.contains(&format!("process {pid}")), "{ran:?}");
            assert!(ran.stderr.contains("synod down"), "{ran:?}");
        }
        world.run_ok(["down"]);
        assert!(!is_running(pid));
        pids.push(pid);
    }
    pids.dedup();
    assert_eq!(pids.len(), 5);
}

#[test]
fn a_node_that_was_killed_leaves_a_socket_that_is_in_nobodys_way() {
    let world = World::new();
    world.up(&[]).kill();
    assert!(world.data.join("control.sock").exists());
    let ran = world.run(["status"]);
    assert!(ran.code == 2 && ran.stderr.contains("synod up --data"), "{ran:?}");
    world.up(&[]).down();
    assert!(!world.data.join("control.sock").exists());
}

#[test]
fn what_keeps_a_node_from_its_folder_is_named() {
    let world = World::new();
    let file = world.program("file", "");
    let long = world.path().join("x".repeat(100));
    for (data, expected) in
        [(file.as_str(), "file"), (long.to_str().unwrap(), "choose a shorter --data")]
    {
        for verb in ["up", "status"] {
            let ran = world.run([verb, "--data", data]);
            assert_eq!(ran.code, 2, "{ran:?}");
            assert!(ran.stderr.starts_with("synod: ") && ran.stderr.contains(expected), "{ran:?}");
            assert_eq!(ran.stderr.lines().count(), 1, "{ran:?}");
        }
    }
    assert!(!long.exists());
}

#[test]
fn a_reader_of_the_output_that_goes_ends_the_run() {
    let world = World::new();
    let program = world.program(
        "ticker.pl",
        ":- use_module(library(synod)).\non(start) :- every(0.01, t).\non(timer(t)) :- write(t), nl.\n",
    );
    let mut command = world.command(["run", &program]);
    let mut running = command.stdout(Stdio::piped()).spawn().unwrap();
    wait_for("the agent", || state(&world, "ticker").as_deref() == Some("running"));
    drop(running.stdout.take());
    let started = Instant::now();
    let mut ended = None;
    wait_for("the run to end", || {
        ended = running.try_wait().unwrap();
        ended.is_some()
    });
    assert_eq!(ended.unwrap().code(), Some(0));
    assert!(started.elapsed() < TIMEOUT);
}

#[test]
fn warnings_of_the_program_are_seen_with_their_places() {
    let world = World::new();
    let program = world.program(
        "typo.pl",
        ":- use_module(library(synod)).\n:- use_module(library(lists)).\non(start) :- write(begun), nl.\n\
         p(X) :- apend([], [], _).\nq.\np(1).\n",
    );
    let mut run = Process::start(world.command(["run", &program]), true);
    run.until("begun");
    for text in [
        "typo.pl:4:3: singleton variable X",
        "typo.pl:4:9: unknown procedure apend/3; did you mean append/3?",
        "typo.pl:6:1: clauses of p/1 are not together",
    ] {
        let message =
            || run.seen.iter().any(|line| line.starts_with("[warning] ") && line.contains(text));
        if !message() {
            run.until(text);
        }
    }
    let log = world.run_ok(["agent", "logs", "typo"]);
    assert!(log.contains("typo.pl:4:9: unknown procedure apend/3"), "{log}");
}

#[test]
fn the_examples_are_without_warnings() {
    let world = World::new();
    let node = world.up(&[]);
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    for (name, file) in [
        ("hello", "hello.pl"),
        ("bank", "bank.pl"),
        ("counter", "counter.pl"),
        ("prices", "prices/prices.pl"),
    ] {
        let options = serde_json::json!({"max_time_ms": 60_000});
        node.run_agent(root.join(file).to_str().unwrap(), name, options);
        let log = node.log(name);
        assert!(!log.iter().any(|line| line.starts_with("warning ")), "{name}: {log:?}");
    }
}
