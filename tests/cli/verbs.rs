//! Tests of what the verbs print, and of their exit statuses.

use super::SHOP;
use super::pty::Terminal;
use crate::world::{Process, RunOutput, World, children, json_lines, wait_for};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

fn lines(text: &str) -> Vec<&str> {
    text.lines().collect()
}

#[test]
fn answers_are_prolog_and_the_status_is_yes_or_no() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    assert!(world.run_ok(["broadcast", "arrived(tea, 7)"]).starts_with("committed at index "));
    world.run_ok(["broadcast", "arrived(\"green tea\", 2)"]);
    assert_eq!(world.run_ok(["query", "stock(tea, X)"]), "X = 7.\n");
    assert_eq!(world.run_ok(["query", "stock(tea, 7)"]), "true.\n");
    let all = world.run_ok(["query", "stock(I, X)"]);
    assert_eq!(lines(&all), ["I = tea, X = 7.", "I = \"green tea\", X = 2."]);
    assert_eq!(world.run_ok(["query", "stock(I, X)", "--limit", "1"]), "I = tea, X = 7.\n");
    let no = world.run(["query", "stock(coffee, X)"]);
    assert_eq!((no.code, no.stdout.as_str(), no.stderr.as_str()), (1, "false.\n", ""));

    let json = json_lines(&world.run_ok(["query", "stock(I, X)", "--json"]));
    assert_eq!((json.len(), &json[1]["bindings"]["I"]), (2, &"green tea".into()));
    let no = world.run(["query", "stock(coffee, X)", "--json"]);
    assert_eq!((no.code, no.stdout.as_str()), (1, ""));
}

#[test]
fn facts_are_read_without_an_agent() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let none = world.run(["facts", "stock(_, _)"]);
    assert_eq!((none.code, none.stdout.as_str(), none.stderr.as_str()), (1, "", ""));
    let none = world.run(["facts", "stok(_, _)"]);
    assert_eq!((none.code, none.stdout.as_str()), (1, ""));
    assert!(none.stderr.contains("no fact of this predicate was ever written"), "{none:?}");
    let goal = world.run(["facts", "stock(_, _), stock(_, _)"]);
    assert!(goal.code == 2 && goal.stderr.contains("by a query"), "{goal:?}");
    world.run_ok(["broadcast", "arrived(tea, 7)"]);
    world.run_ok(["broadcast", "arrived(\"green tea\", 2)"]);
    // The agent has handled both events once this is answered, and its facts are visible to all.
    assert_eq!(world.run_ok(["query", "stock(\"green tea\", 2)"]), "true.\n");
    node.post("/v1/agents/shop/stop", &Value::Null);
    let all = world.run_ok(["facts", "stock(_, _)"]);
    assert_eq!(lines(&all), ["stock(tea,7).", "stock(\"green tea\",2)."]);
    assert_eq!(world.run_ok(["facts", "stock(tea, X)"]), "stock(tea,7).\n");
    assert_eq!(
        world.run_ok(["facts", "stock(I, X)", "--limit", "1", "--local"]),
        "stock(tea,7).\n"
    );
    let none = world.run(["facts", "stock(X, X)"]);
    assert_eq!((none.code, none.stdout.as_str(), none.stderr.as_str()), (1, "", ""));
    let json = world.run_ok(["facts", "stock(tea, X)", "--json"]);
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["args"], serde_json::json!(["tea", 7]));
    let wrong = world.run(["facts", "stock(("]);
    assert_eq!((wrong.code, wrong.stdout.as_str()), (2, ""));
    assert!(wrong.stderr.contains("syntax error"), "{wrong:?}");
    let wrong = world.run(["facts", "stock(_, _)", "--space", "nowhere"]);
    assert!(wrong.code == 2 && wrong.stderr.contains("no space nowhere"), "{wrong:?}");
}

#[test]
fn facts_are_all_printed_however_many_they_are() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    for from in (0..24_000).step_by(4000) {
        let fill = format!("forall(between({from}, {}, N), assertz(stock(N, 1)))", from + 3999);
        world.run_ok(["transact", &fill]);
    }
    world.run_ok(["transact", "assertz(stock(last, 2))"]);
    let mut expected: Vec<String> = (0..24_000).map(|n| format!("stock({n},1).")).collect();
    expected.push("stock(last,2).".to_owned());
    let all = world.run(["facts", "stock/2", "--local"]);
    assert_eq!((all.code, all.stderr.as_str()), (0, ""));
    assert!(lines(&all.stdout) == expected, "{} lines", all.stdout.lines().count());
    let some = world.run_ok(["facts", "stock/2", "--limit", "12345"]);
    assert!(lines(&some) == expected[..12_345], "{} lines", some.lines().count());
    // No index finds it.
    assert_eq!(world.run_ok(["facts", "stock(_, 2)"]), "stock(last,2).\n");
    assert_eq!(world.run(["facts", "stock(_, 3)"]).code, 1);
}

#[test]
fn a_query_sees_what_became_of_the_events_before_it() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    for n in 1..=20 {
        world.run_ok(["broadcast", "arrived(tea, 1)"]);
        assert_eq!(world.run_ok(["query", "stock(tea, X)"]), format!("X = {n}.\n"));
    }
    let list: Value = serde_json::from_str(&world.run_ok(["agent", "list", "--json"])).unwrap();
    assert_eq!(list["lag"], 0);
}

#[test]
fn what_a_goal_prints_is_printed_before_its_answer() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    assert_eq!(world.run_ok(["query", "write(hello), nl"]), "hello\ntrue.\n");
    assert_eq!(world.run_ok(["query", "write(hello)"]), "hello\ntrue.\n");
    let json = world.run(["query", "write(hello), nl", "--json"]);
    assert_eq!((json.stdout.lines().count(), json.stderr.as_str()), (1, "hello\n"));
}

#[test]
fn an_answer_may_be_nested_deeper_than_json_is_read() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    let term = format!("{}a{}", "f(".repeat(1000), ")".repeat(1000));
    let goal = format!("X = {term}");
    assert_eq!(world.run_ok(["query", &goal]), format!("{goal}.\n"));
    let json: Value = serde_json::from_str(&world.run_ok(["query", &goal, "--json"])).unwrap();
    assert_eq!(json["bindings"]["X"]["text"], term);
}

#[test]
fn a_transaction_is_done_wholly_or_not_at_all() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    node.broadcast("arrived(tea, 7)");
    node.wait_query("shop", "stock(tea, 7)");
    assert_eq!(world.run_ok(["transact", "sell(tea, 3)"]), "true.\n");
    assert_eq!(world.run_ok(["query", "stock(tea, X)"]), "X = 4.\n");
    let no = world.run(["transact", "sell(tea, 5)"]);
    assert_eq!((no.code, no.stdout.as_str()), (1, "false.\n"));
    let error = world.run(["transact", "sell(tea, 1), throw(oops)"]);
    assert_eq!((error.code, error.stderr.as_str()), (2, "synod: the goal threw oops\n"));
    assert_eq!(world.run_ok(["query", "stock(tea, X)"]), "X = 4.\n");
}

#[test]
fn a_syntax_error_is_told_by_its_place() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    for (verb, goal, line, column) in
        [("query", "foo((", 1, 5), ("transact", "foo((", 1, 5), ("broadcast", "f(a\n, b", 2, 4)]
    {
        let ran = world.run([verb, goal]);
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
        let message = lines(&ran.stderr);
        let place = format!("synod: line {line}, column {column}: syntax error: ");
        assert!(message[0].starts_with(&place), "{ran:?}");
        // The line of the error, and a mark below its place.
        assert_eq!(message[1], format!("  {}", goal.lines().last().unwrap()));
        assert_eq!(message[2], format!("  {}^", " ".repeat(column - 1)));
    }
}

#[test]
fn of_a_long_goal_that_is_wrong_the_place_is_shown() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    let goal = format!("X = \"{}\", Y = = 1, Z = \"{}\"", "a".repeat(50_000), "b".repeat(50_000));
    let ran = world.run(["query", &goal]);
    assert_eq!(ran.code, 2);
    assert!(ran.stderr.len() < 600 && ran.stderr.contains("Y = = 1"), "{}", ran.stderr.len());
}

#[test]
fn what_is_the_agents_own_no_goal_sets() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    for goal in ["watch(stock/2)", "after(1, t)", "every(1, t)", "cancel(t)", "subscribe(a)"] {
        for verb in ["query", "transact"] {
            let ran = world.run([verb, goal]);
            assert!(ran.code == 2 && ran.stderr.contains("permission_error"), "{goal}: {ran:?}");
        }
    }
}

#[test]
fn answers_are_printed_as_they_come_and_a_closed_pipe_is_no_error() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    let mut command = world.command(["query", "count(X)"]);
    let mut query = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut answers = BufReader::new(query.stdout.take().unwrap()).lines();
    for n in 0..20 {
        assert_eq!(answers.next().unwrap().unwrap(), format!("X = {n}."));
    }
    drop(answers);
    assert_eq!(query.wait().unwrap().code(), Some(0));
}

#[test]
fn errors_are_one_line_that_says_what_to_do() {
    let world = World::new();
    let no_node = format!(
        "synod: no node runs on {0}; start one with: synod up --data {0}\n",
        world.data.display()
    );
    for verb in [&["query", "true"][..], &["status"], &["down"], &["agent", "list"]] {
        let ran = world.run(verb);
        assert_eq!((ran.code, ran.stderr.as_str(), ran.stdout.as_str()), (2, no_node.as_str(), ""));
    }
    let node = world.up(&[]);
    for (args, expected) in [
        (&["query"][..], "<GOAL>"),
        (&["query", "true"], "synod run FILE"),
        (&["query", "true", "--limit", "x"], "--limit"),
        (&["query", "true", "--space", "mars"], "local"),
        (&["run", "x.pl", "--max-time", "soon"], "500ms"),
        (&["fly"], "fly"),
        (&["--data"], "--data"),
        (&["outcome", "12"], "12-1"),
        (&["outcome", ""], "it is empty: give a transaction's id, as in 12-1"),
        (&["module", "get", ""], "it is empty: give the module's name"),
        (&["agent", "stop", ""], "it is empty: give the agent's name, as `synod agent list`"),
    ] {
        let ran = world.run(args);
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{args:?} {ran:?}");
        assert!(ran.stderr.starts_with("synod: ") && ran.stderr.contains(expected), "{ran:?}");
        assert_eq!(ran.stderr.lines().count(), 1, "{ran:?}");
    }
    // What is not found is exit status 1.
    for args in [
        &["agent", "stop", "x"][..],
        &["query", "true", "--agent", "x"],
        &["transact", "true", "--agent", "x"],
        &["agent", "letters", "x"],
        &["agent", "logs", "x"],
        &["module", "get", "x"],
        &["outcome", "99-1"],
    ] {
        let ran = world.run(args);
        assert_eq!((ran.code, ran.stdout.as_str()), (1, ""), "{args:?} {ran:?}");
        assert_eq!(ran.stderr.lines().count(), 1, "{ran:?}");
    }
    drop(node);
}

#[test]
fn settings_come_from_the_environment_too() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    let query = |name: &str, value: &str| {
        let output = world.command(["query", "member(X, [1, 2])"]).env(name, value).output();
        RunOutput::from(output.unwrap())
    };
    assert_eq!(query("SYNOD_LIMIT", "1").stdout, "X = 1.\nX = 2.\n");
    assert_eq!(query("SYNOD_AGENT", "shop").stdout, "X = 1.\nX = 2.\n");
    assert!(query("SYNOD_AGENT", "nobody").stderr.contains("nobody"));
    for (value, is_json) in [("true", true), ("1", true), ("0", false), ("no", false), ("", false)]
    {
        assert_eq!(query("SYNOD_JSON", value).stdout.starts_with('{'), is_json, "{value}");
    }
    assert!(query("SYNOD_DATA", "/nowhere").stderr.contains("/nowhere"));
}

#[test]
fn an_outcome_that_nobody_waited_for_can_be_asked_for() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let session = node.post("/v1/session", &serde_json::json!({"label": "me"}))["session"].clone();
    let once = serde_json::json!({"session": session, "seq": 1});
    let event = serde_json::json!({"term": "arrived(tea, 1)", "once": once});
    let index = node.post("/v1/broadcast", &event)["index"].clone();
    let id = format!("{session}-1");
    assert_eq!(world.run_ok(["outcome", &id]), format!("committed at index {index}\n"));
    // A repeated request has the same outcome.
    assert_eq!(node.post("/v1/broadcast", &event)["index"], index);
    let ran = world.run(["outcome", &format!("{session}-2")]);
    assert_eq!(ran.code, 1, "{ran:?}");
}

#[test]
fn a_node_that_dies_meanwhile_leaves_an_id_to_ask_for() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let engines = children(node.pid()).len();
    let mut command = world.command(["transact", "for_ever"]);
    let running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // An engine is started for the goal.
    wait_for("the goal", || children(node.pid()).len() > engines);
    node.kill();
    let ran = RunOutput::from(running.wait_with_output().unwrap());
    assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
    assert!(ran.stderr.starts_with("synod: unknown: "), "{ran:?}");
    let (_, id) = ran.stderr.trim_end().split_once("; ask with: synod outcome ").unwrap();
    assert!(id.ends_with("-1"), "{ran:?}");
    let _node = world.up(&[]);
    let outcome = world.run(["outcome", id]);
    assert!(outcome.code == 1 && outcome.stderr.contains(id), "{outcome:?}");
}

#[test]
fn agents_are_listed_followed_stopped_and_restarted() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let list = world.run_ok(["agent", "list"]);
    let row: Vec<&str> = lines(&list)[1].split_whitespace().collect();
    assert_eq!(row[..3], ["shop", "local", "running"]);
    let mut logs = Process::start(world.command(["agent", "logs", "shop", "-f"]), false);
    assert!(logs.line().ends_with(" output  open"));
    node.broadcast("arrived(tea, 1)");
    assert!(logs.line().ends_with("(cli,tea,1)") || logs.seen[1].contains("arrived("));
    world.run_ok(["agent", "restart", "shop"]);
    logs.until(" output  open");
    let last = world.run_ok(["agent", "logs", "shop", "-n", "1"]);
    assert!(last.ends_with(" output  open\n") && last.lines().count() == 1, "{last}");
    world.run_ok(["agent", "stop", "shop"]);
    // A client that follows the log sees its end.
    assert_eq!(logs.wait(), 0);
    assert!(world.run_ok(["agent", "list"]).contains("stopped"));
    assert_eq!(world.run_ok(["agent", "letters", "shop"]), "");
    let json = world.run_ok(["agent", "list", "--json"]);
    let agent: Value = serde_json::from_str(json.trim()).unwrap();
    assert_eq!(agent["state"], "stopped");
}

#[test]
fn status_shows_the_node_and_its_spaces() {
    let world = World::new();
    let node = world.up(&["--node", "alpha"]);
    let status = world.run_ok(["status"]);
    assert!(status.starts_with("node alpha, version "), "{status}");
    assert!(lines(&status).iter().any(|line| line.starts_with("local  leader")), "{status}");
    let json: Value = serde_json::from_str(&world.run_ok(["status", "--json"])).unwrap();
    assert_eq!((&json["node"], &json["pid"]), (&"alpha".into(), &node.pid().into()));
}

#[test]
fn modules_are_published_listed_and_got() {
    let world = World::new();
    let _node = world.up(&[]);
    assert_eq!(world.run_ok(["module", "list"]), "");
    let file = world.program("m.pl", ":- module(m, [p/1]).\np(1).\n");
    assert!(world.run_ok(["module", "publish", "m", &file]).starts_with("published at index "));
    assert_eq!(lines(&world.run_ok(["module", "list"])), ["MODULE  SIZE", "m       27 B"]);
    assert_eq!(world.run_ok(["module", "get", "m"]), std::fs::read_to_string(file).unwrap());
    // A module that does not load is not published, and its initialization goals are not run.
    for (text, expected) in [
        (":- module(m, [p/1]).\np(2).\np(.\n", "m:3:"),
        (":- module(m, []).\n:- use_module(library(no_such)).\n", "library(no_such)"),
    ] {
        let ran = world.run(["module", "publish", "m", &world.program("wrong.pl", text)]);
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
        assert!(
            ran.stderr.contains(expected) && ran.stderr.contains("nothing is published"),
            "{ran:?}"
        );
    }
    let later = ":- module(later, [q/1]).\n:- use_module(net(not_yet)).\n:- op(700, xfx, ~~>).\n\
                 q(a ~~> b).\n:- initialization(throw(never)).\n";
    world.run_ok(["module", "publish", "later", &world.program("later.pl", later)]);
    assert!(world.run_ok(["module", "get", "m"]).contains("p(1)"));
}

#[test]
fn the_last_index_is_remembered_for_queries() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let message = world.run_ok(["broadcast", "arrived(tea, 1)", "--json"]);
    let message: Value = serde_json::from_str(&message).unwrap();
    let id = node.get("/v1/status")["spaces"][0]["id"].as_str().unwrap().to_owned();
    let kept = || std::fs::read_to_string(world.data.join("cli").join(format!("{id}.index")));
    assert_eq!(kept().unwrap(), message["index"].to_string());
    // A damaged file is ignored.
    std::fs::write(world.data.join("cli").join(format!("{id}.index")), "x").unwrap();
    world.run_ok(["query", "true"]);
    assert!(kept().unwrap().parse::<u64>().unwrap() >= message["index"].as_u64().unwrap());
    node.kill();
}

#[test]
fn help_goes_to_stdout() {
    let world = World::new();
    for args in [&["help"][..], &["--help"], &["help", "run"], &["query", "-h"], &["--version"]] {
        let ran = world.run(args);
        assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{args:?}");
        assert!(ran.stdout.contains("synod") || ran.stdout.contains("Usage"), "{ran:?}");
    }
    let ran = world.run::<&str>([]);
    assert_eq!((ran.code, ran.stdout.as_str()), (2, ""));
}

#[test]
fn a_space_is_recovered_by_who_types_what_is_lost_and_only_where_it_must_be() {
    let world = World::on_loopback();
    let node = world.up(&["--node", "alpha"]);
    node.post("/v1/spaces", &serde_json::json!({"name": "bank"}));
    let words = "recover bank and lose what others have";
    let typed = |line: &str| {
        let mut terminal = Terminal::start(world.command(["space", "recover", "bank"]));
        terminal.until("bank goes on with this node alone");
        terminal.until(&format!("Type `{words}`: "));
        terminal.keys(&format!("{line}\r"));
        terminal
    };
    let mut other = typed("yes");
    other.until("the confirmation does not match: bank was not changed");
    assert_eq!(other.wait(), 2);
    // The confirmation alone is not enough while there is a quorum.
    let mut healthy = typed(words);
    healthy.until("a quorum of bank can be reached (1 of 1: alpha)");
    assert_eq!(healthy.wait(), 2);
    assert_eq!(node.get("/v1/spaces/members?space=bank")["generation"], 0);
    let local = world.run(["space", "recover", "local", "--understood", words]);
    assert!(local.code == 2 && local.stderr.contains("local cannot be shared"), "{local:?}");
}

#[test]
fn a_verdict_does_not_depend_on_a_reader() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    let failing = world.program("failing.pl", "test(wrong) :- fail.\n");
    for args in [["test", failing.as_str()], ["transact", "fail"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let status = world.command(args).stdout(writer).status().unwrap();
        assert_eq!(status.code(), Some(1), "{args:?}");
    }
}

#[test]
fn each_test_has_its_own_answers_from_outside() {
    let world = World::new();
    let program = ":- use_module(library(synod)).\n:- replicated(paid/1).\n:- dynamic(gateway/1).\n\
                   on(event(P, _, pay)) :- once_outside(pay(P), gateway(R)), assertz(paid(R)).\n\
                   test(accepted) :- given(gateway(ok)), event(pay), expect(paid(ok)).\n\
                   test(declined) :- given(gateway(no)), event(pay), expect(paid(no)).\n\
                   test(kept) :- once_outside(k, member(X, [1])), once_outside(k, member(Y, _)), expect(X-Y == 1-1).\n";
    let ran = world.run(["test", &world.program("pay.pl", program)]);
    assert!(ran.code == 0 && ran.stdout.contains("3 "), "{ran:?}");
}
