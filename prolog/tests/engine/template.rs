//! Engines that are copies of a template.

use super::node::{Node, Options};
use std::fs::File;
use std::io::Write;
use std::time::{Duration, Instant};
use synod_prolog::frame::*;
use synod_prolog::{Death, Process, Template};

crate::tests! {
    copies_are_engines_of_their_own
    a_copy_ends_as_any_engine
    a_template_that_was_killed_is_started_again
    a_template_does_not_boot_for_a_node_that_has_gone
}

const PROGRAM: &str = "
:- use_module(library(synod)).
:- use_module(library(random)).
:- use_module(library(files)).
drawn(N) :- random_integer(0, 1000000000, N).
secret :- open('/etc/passwd', read, _).
mine(1).
loop :- loop.
";

fn template() -> Template {
    Template::new(std::env::current_exe().unwrap())
}

fn loaded(mut node: Node) -> Node {
    match node.next_frame() {
        FromEngine::Loaded { .. } => node,
        other => panic!("not loaded: {other:?}"),
    }
}

fn copies_are_engines_of_their_own() {
    let template = template();
    let mut first = loaded(Node::copy(&template, PROGRAM, Options::side()));
    let other = PROGRAM.replace("mine(1)", "mine(2)");
    let mut second = loaded(Node::copy(&template, &other, Options::side()));
    assert_eq!(first.query("mine(X)").0, ["X = 1"]);
    assert_eq!(second.query("mine(X)").0, ["X = 2"]);
    let (one, two) = (first.query("drawn(N)").0, second.query("drawn(N)").0);
    assert_ne!(one, two, "each draws numbers of its own");
    assert_eq!(one.len(), 1);
    let (_, end) = first.query("secret");
    assert!(matches!(end, End::Error { .. }), "the sandbox is in force: {end:?}");
    assert!(first.stderr().contains("/etc/passwd"), "{}", first.stderr());
    assert_eq!(second.stderr(), "", "each has a log of its own");
    drop(template);
    assert_eq!(first.query("mine(X)").0, ["X = 1"], "the copies do not need the template");
}

fn a_copy_ends_as_any_engine() {
    let template = template();
    let limits = Limits { time_ms: 1500, memory_bytes: 0, inferences: 0 };
    let mut slow = loaded(Node::copy(&template, PROGRAM, Options { limits, ..Options::side() }));
    slow.ask("loop", GoalKind::Query, 1);
    assert_eq!(slow.next_or_death(), Err(Death::Time));

    let mut killed = loaded(Node::copy(&template, PROGRAM, Options::side()));
    killed.engine.child.kill();
    assert_eq!(killed.next_or_death(), Err(Death::Signal(9)));

    let mut left = loaded(Node::copy(&template, PROGRAM, Options::side()));
    left.engine.socket.shutdown(std::net::Shutdown::Both).unwrap();
    let started = Instant::now();
    assert!(left.engine.child.wait().unwrap().success());
    assert!(started.elapsed() < Duration::from_secs(10));
}

fn a_template_that_was_killed_is_started_again() {
    let own = std::process::id();
    let children = || -> Vec<u32> {
        let list = std::fs::read_to_string(format!("/proc/{own}/task/{own}/children")).unwrap();
        list.split_whitespace().map(|pid| pid.parse().unwrap()).collect()
    };
    // `cargo test` has run other tests in this process.
    let earlier = children();
    let template = template();
    let first = loaded(Node::copy(&template, PROGRAM, Options::side()));
    let parent = |pid: u32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        stat.rsplit(") ").next().unwrap().split(' ').nth(1).unwrap().parse::<u32>().unwrap()
    };
    assert_eq!(parent(first.engine.child.id()), own, "a copy is a child of the node");
    let others = children().into_iter().filter(|pid| !earlier.contains(pid));
    let booted: Vec<u32> = others.filter(|pid| *pid != first.engine.child.id()).collect();
    let [booted] = booted.as_slice() else { panic!("one template: {booted:?}") };
    // SAFETY: takes numbers only; the process is a child that this test has started.
    assert_eq!(unsafe { libc::kill(booted.cast_signed(), libc::SIGKILL) }, 0);
    let null = || File::options().write(true).open("/dev/null").unwrap();
    drop(template.spawn(null().into()).unwrap());
    let mut second = loaded(Node::copy(&template, PROGRAM, Options::side()));
    assert_eq!(second.query("mine(X)").0, ["X = 1"]);
}

fn a_template_does_not_boot_for_a_node_that_has_gone() {
    let start = || {
        let exe = std::env::current_exe().unwrap();
        let mut started =
            synod_prolog::spawn(&exe, ["engine"], std::process::Stdio::null()).unwrap();
        ToEngine::Template.write_to(&mut started.socket).unwrap();
        started
    };
    // Of a process that has ended and was not waited for, too.
    let stat = |process: &Process| {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", process.id())).unwrap();
        let fields = stat.rsplit(") ").next().unwrap().split(' ').map(str::to_owned);
        fields.collect::<Vec<_>>()
    };
    let until_it_ends = |process: &Process| {
        while stat(process)[0] != "Z" {
            std::thread::sleep(Duration::from_millis(5));
        }
        let stat = stat(process);
        stat[11].parse::<u64>().unwrap() + stat[12].parse::<u64>().unwrap()
    };

    let mut booted = start();
    // It answers each request, even one without descriptors by its end, when it has booted.
    booted.socket.write_all(&[1]).unwrap();
    let to_boot = until_it_ends(&booted.child);
    let mut left = start();
    drop(left.socket);
    let until_left = until_it_ends(&left.child);
    assert!(until_left * 2 < to_boot, "{until_left} and {to_boot} ticks of processor time");
    assert!(left.child.wait().unwrap().success() && booted.child.wait().unwrap().success());
}
