//! Groups of nodes by name: on the command line and in programs, through restarts and kills.

use crate::world::{Node, Process, World, json_lines, wait_for};
use serde_json::json;

const FOLLOWER: &str = r#"
:- use_module(library(synod)).
:- replicated(there/2).
on(start) :- group_join(chat, "tcp://program:1").
on(group(chat, joined(Node, Address))) :- assertz(there(Node, Address)), group_join(chat, "tcp://program:1").
on(group(chat, left(Node, Address))) :- retract(there(Node, Address)).
on(event(_, _, enough)) :- group_part(chat).
on(event(_, _, regret)) :- group_join(never, ''), fail.
"#;

/// Starts a node that connects with another one, if there is one.
fn up(world: &World, name: &str, peer: Option<&Node>) -> Node {
    let address = peer.map(|peer| peer.get("/v1/peers/id")["listening"][0].clone());
    let peer = address.iter().flat_map(|address| ["--peer", address.as_str().unwrap()]);
    world.up(&["--node", name].into_iter().chain(peer).collect::<Vec<_>>())
}

/// Returns the members of a group, each as its name and address.
fn search(world: &World, group: &str) -> Vec<String> {
    let output = world.command(["group", "search", group, "--json"]).output().unwrap();
    let all = json_lines(&String::from_utf8(output.stdout).unwrap());
    assert_eq!(output.status.code(), Some(i32::from(all.is_empty())));
    let text = |value: &serde_json::Value| value.as_str().unwrap_or("-").to_owned();
    all.iter().map(|it| format!("{} {}", text(&it["node"]), text(&it["address"]))).collect()
}

#[test]
fn members_are_seen_as_they_come_and_go_and_are_members_again_after_a_restart() {
    let [here, there] = [(); 2].map(|()| World::on_loopback());
    let alpha = up(&here, "alpha", None);
    let beta = up(&there, "beta", Some(&alpha));
    let mut watch = Process::start(here.command(["group", "watch", "чат"]), false);
    there.run_ok(["subnet", "join", "чат", "--address", "tcp://10.1.2.4:4000"]);
    assert_eq!(watch.line(), "joined beta tcp://10.1.2.4:4000");
    here.run_ok(["group", "join", "чат"]);
    assert_eq!(watch.line(), "joined alpha");
    wait_for("both to be known there", || search(&there, "чат").len() == 2);
    assert_eq!(search(&there, "чат"), ["beta tcp://10.1.2.4:4000", "alpha -"]);
    assert!(search(&here, "chat").is_empty());
    let listed = json_lines(&here.run_ok(["group", "list", "--json"]));
    assert_eq!(listed, [json!({"group": "чат", "members": 2, "joined": true})]);

    there.run_ok(["group", "join", "чат", "--address", "other"]);
    assert_eq!(
        [watch.line(), watch.line()],
        ["left   beta tcp://10.1.2.4:4000", "joined beta other"]
    );
    beta.down();
    assert_eq!(watch.line(), "left   beta other");
    let beta = there.up(&[]);
    assert_eq!(watch.line(), "joined beta other");
    beta.kill();
    assert_eq!(watch.line(), "left   beta other");
    here.run_ok(["group", "part", "чат"]);
    assert_eq!(watch.line(), "left   alpha");
    alpha.down();
    assert_eq!(watch.wait(), 2);
}

#[test]
fn a_program_joins_and_hears_of_the_other_members() {
    let [here, there] = [(); 2].map(|()| World::on_loopback());
    let alpha = up(&here, "alpha", None);
    let beta_node = up(&there, "beta", Some(&alpha));
    there.run_ok(["group", "join", "chat", "--address", "early"]);
    wait_for("the first member", || search(&here, "chat") == ["beta early"]);
    alpha.run_agent(&here.program("a.pl", FOLLOWER), "a", json!({"max_time_ms": 60_000}));
    let beta = format!(
        "N = stranger('{}',beta), A = early",
        beta_node.get("/v1/peers/id")["peer"].as_str().unwrap()
    );
    assert_eq!(alpha.wait_query("a", "there(N, A)"), [beta.as_str()]);
    let members =
        ["G = chat, N = alpha, A = 'tcp://program:1'".to_owned(), format!("G = chat, {beta}")];
    assert_eq!(alpha.query("a", "group_member(G, member(N, A))"), members);
    assert!(alpha.query("a", "group_member(other, _)").is_empty());
    there.run_ok(["group", "part", "chat"]);
    alpha.wait_query("a", "\\+ there(_, _)");
    wait_for("the program's node", || search(&there, "chat") == ["alpha tcp://program:1"]);
    alpha.broadcast("regret");
    alpha.broadcast("enough");
    wait_for("it to part", || search(&there, "chat").is_empty());
    assert_eq!(alpha.get("/v1/groups"), json!([]), "a handler that fails joins nothing");
}

#[test]
fn a_program_keeps_its_own_predicates_of_the_same_names() {
    let program = "\
        :- use_module(library(synod)).\n\
        :- replicated(group_member/2).\n\
        blob(own, 1).\n\
        group_part(Name) :- blob(Name, _).\n\
        on(event(_, _, add(Who))) :- group_part(Group), assertz(group_member(Group, Who)).\n";
    let world = World::on_loopback();
    let node = world.up_with("old", program);
    node.broadcast("add(ada)");
    assert_eq!(
        node.wait_query("old", "group_member(G, W), blob(G, N)"),
        ["G = own, W = ada, N = 1"]
    );
    assert!(node.log("old").iter().all(|line| !line.contains("blob")), "{:?}", node.log("old"));
}

#[test]
fn what_is_too_much_is_refused_by_name_and_changes_nothing() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    let join = |group: &str, address: &str| {
        let asked = json!({"group": group, "address": address});
        node.ask("POST", "/v1/groups/join", &asked).unwrap().1["message"]
            .as_str()
            .map(str::to_owned)
    };
    assert!(join(&"é".repeat(128), "").unwrap().contains("255 bytes"));
    assert!(join("chat", "a\u{1b}[2J").unwrap().contains("control characters"));
    (0..128).for_each(|n| assert_eq!(join(&n.to_string(), ""), None));
    assert!(join("more", "").unwrap().contains("128 groups"));
    assert_eq!(join("0", "moved"), None);
    assert_eq!(node.get("/v1/groups").as_array().unwrap().len(), 128);
}
