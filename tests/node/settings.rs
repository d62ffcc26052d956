//! Settings of a node: from a file, and those for operators.

use crate::world::{Process, World, json_lines, wait_for};

#[test]
fn flags_come_from_a_file_unless_they_are_given_otherwise() {
    let world = World::new();
    let text = "\u{feff}node = 'filed'\r\nlog_json = true\r\nrelay = false\r\ndata = 'ignored'\r\n\
                private = 'key'\r\nlisten = ['127.0.0.1:0']\r\nmin-free = 1000\r\n";
    let file = world.program("synod.toml", text);
    world.run_ok(["peer", "key", world.path().join("key").to_str().unwrap()]);
    let mut node = Process::start(world.command(["up", "--node=given", "--config", &file]), true);
    let line = &json_lines(&node.until("listening on /ip4/127.0.0.1/tcp/"))[0];
    assert!(line["level"] == "INFO" && line["message"].is_string(), "{line}");
    wait_for("the node", || world.run(["status"]).stdout.contains("given"));
    assert!(world.data.join("access.json").exists() && !world.path().join("ignored").exists());
}

#[test]
fn a_wrong_setting_is_named() {
    let world = World::new();
    world.program("short", "secret");
    let cluster = "cluster = 'c'\ncluster-secret = 'short'\ncluster-peer = '127.0.0.1:1'\nlisten = '127.0.0.1:0'\n";
    for (text, why) in [
        ("\nnode = alpha", "line 2"),
        ("no-mdsn = true", "did you mean no-mdns?"),
        ("relay = 'no'", "relay: give true or false"),
        ("[cluster]\nname = 'c'", "no sections"),
        ("election-timeout = '1ms'", "400ms to 5s"),
        ("cluster = 'c'", "--cluster-secret"),
        (cluster, "list all"),
        (&format!("{cluster}cluster-voters = 1"), "at least 16 bytes"),
    ] {
        let ran = world.run(["up", "--config", &world.program("synod.toml", text)]);
        assert!(ran.code == 2 && ran.stderr.contains(why), "{text}: {ran:?}");
    }
}

#[test]
fn the_kernel_is_told_to_end_engines_before_their_node() {
    let world = World::new();
    let node = world.up_with("a", ":- use_module(library(synod)).\non(event(_, _, _)).\n");
    let score = |of: String| std::fs::read_to_string(format!("/proc/{of}/oom_score_adj")).unwrap();
    assert_eq!(score(node.agent("a")["pid"].to_string()), "1000\n");
    assert_eq!(score(node.pid().to_string()), score("self".to_owned()));
}
