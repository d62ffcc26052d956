//! Tests of failing disks: the node ends at once, whatever else it would do first.

use crate::world::{Process, World, ask, is_running, wait_for};
use rustix::process::{Pid, Resource, Rlimit};
use serde_json::Value;
use std::fs;
use std::io::Write;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Command, Stdio};

/// Returns a command that is not killed by SIGXFSZ, so that [`fail_writes`] makes its writes fail.
fn on_mortal_disk(world: &World, args: &[&str]) -> Command {
    let command = world.command(args);
    let mut shell = Command::new("sh");
    shell.args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\""]).arg(command.get_program());
    shell.args(command.get_args()).stdin(Stdio::null());
    shell.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell
}

/// Makes all writes of a process fail, with another error than that of a full disk.
fn fail_writes(pid: u32) {
    let pid = Pid::from_raw(i32::try_from(pid).unwrap());
    let none = Rlimit { current: Some(1), maximum: None };
    rustix::process::prlimit(pid, Resource::Fsize, none).unwrap();
}

#[test]
fn a_node_in_the_background_ends_with_the_disk_that_its_log_is_on() {
    let world = World::new();
    assert!(on_mortal_disk(&world, &["up", "--detach"]).status().unwrap().success());
    world.run_ok(["broadcast", "p(1)"]);
    let (_, status) = ask(&world.data, "GET", "/v1/status", &Value::Null).unwrap();
    let pid = u32::try_from(status["pid"].as_u64().unwrap()).unwrap();
    fail_writes(pid);
    let ran = world.run(["broadcast", "p(2)"]);
    assert!(ran.code == 2 && !ran.stdout.contains("committed"), "{ran:?}");
    wait_for("the node to end", || !is_running(pid));
    let node = world.up(&[]);
    assert!(world.run_ok(["log", "show"]).contains("p(1)"), "what was acknowledged is there");
    node.down();
}

#[test]
fn a_node_whose_last_words_nobody_takes_ends_all_the_same() {
    let world = World::new();
    let mut command = on_mortal_disk(&world, &["up"]);
    let (_unread, stderr) = std::io::pipe().unwrap();
    let path = format!("/proc/self/fd/{}", stderr.as_raw_fd());
    // Opened again, so that only this descriptor is non-blocking.
    let flags = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
    let mut full = fs::OpenOptions::new().write(true).custom_flags(flags).open(path).unwrap();
    command.stderr(Stdio::from(stderr));
    let mut node = Process::with_streams(command);
    node.until("listening on");
    world.run_ok(["broadcast", "p(1)"]);
    while full.write(&[b'x'; 4096]).is_ok() {}
    while full.write(b"x").is_ok() {}
    fail_writes(node.pid());
    let ran = world.run(["broadcast", "p(2)"]);
    assert!(ran.code == 2 && !ran.stdout.contains("committed"), "{ran:?}");
    assert_eq!(node.wait(), 70);
}
