//! Tests of who changed which fact, and when: `synod log show --fact` and `synod diff`.

use super::SHOP;
use crate::world::{World, json_lines};
use serde_json::Value;

#[test]
fn each_change_of_a_fact_is_told_with_its_event() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    for (item, n) in [("tea", 7), ("coffee", 1), ("tea", 2), ("tea", 4)] {
        world.run_ok(["broadcast", "--sender", "ann", &format!("arrived({item}, {n})")]);
        node.wait_query("shop", &format!("stock({item}, N), N >= {n}"));
    }
    node.wait_query("shop", "stock(tea, 13)");
    world.run_ok(["transact", "--sender", "bob", "sell(tea, 3)"]);

    // By an independent way: all that was done, and the facts picked from it.
    let all = json_lines(&world.run_ok(["log", "show", "--json"]));
    let is_tea = |effect: &&Value| effect["term"].as_str().unwrap().starts_with("stock(tea,");
    let picked: Vec<(&Value, Vec<&Value>)> = all
        .iter()
        .map(|entry| {
            let effects = entry["effects"].as_array().into_iter().flatten();
            (&entry["index"], effects.filter(is_tea).collect())
        })
        .filter(|(_, effects): &(_, Vec<&Value>)| !effects.is_empty())
        .collect();
    assert_eq!(picked.len(), 4);
    let show = ["log", "show", "--fact", "stock(tea, _)"];
    let told = world.run_ok([&show[..], &["--json"]].concat());
    let shown = json_lines(&told);
    let found: Vec<(&Value, Vec<&Value>)> = shown
        .iter()
        .map(|e| (&e["index"], e["effects"].as_array().unwrap().iter().collect()))
        .collect();
    assert_eq!(found, picked);

    let lines = world.run_ok(show);
    let lines: Vec<&str> = lines.lines().collect();
    for (line, (done, event)) in lines.iter().zip([
        ("shop +stock(tea,7)", "on arrived(tea,7) from ann at "),
        ("shop -stock(tea,7) +stock(tea,9)", "on arrived(tea,2) from ann at "),
        ("shop -stock(tea,9) +stock(tea,13)", "on arrived(tea,4) from ann at "),
        ("bob -stock(tea,13) +stock(tea,10)", ""),
    ]) {
        assert!(line.contains(done) && line.contains(event), "{lines:?}");
    }
    let handler = &shown[0]["handler"];
    assert_eq!(
        (&handler["agent"], handler["program"].as_str().unwrap().len()),
        (&"shop".into(), 64)
    );
    let event = &shown[1]["events"][0];
    assert_eq!((&event["by"], &event["term"]), (&"ann".into(), &"arrived(tea,2)".into()));

    // The other flags select, too.
    let second = shown[1]["index"].to_string();
    let part = world.run_ok([&show[..], &["--from", &second, "--agent", "shop"]].concat());
    assert_eq!(part.lines().collect::<Vec<_>>(), lines[1..3]);
    let none = world.run(["log", "show", "--fact", "stock(milk, _)"]);
    assert_eq!((none.code, &*none.stdout, &*none.stderr), (1, "", ""));
    for (wrong, expected) in [("stock(", "syntax error"), ("X", "account(alice,_)")] {
        let ran = world.run(["log", "show", "--fact", wrong]);
        assert!(ran.code == 2 && ran.stderr.contains(expected), "{ran:?}");
    }
    node.down();
    assert_eq!(world.run_ok([&show[..], &["--json"]].concat()), told, "without a node as with one");
}

#[test]
fn an_agent_can_give_each_event_an_entry_of_its_own() {
    let world = World::new();
    let waiting = "on(event(_, _, tally(N))) :- assertz(tallied(N)).\n:- replicated(tallied/1).\n";
    let node = world.up_with("shop", &format!("{SHOP}\n{waiting}\n:- agent(batch(1)).\n"));
    let events: String = (0..50).map(|n| format!("tally({n})\n")).collect();
    let file = world.program("events", &events);
    world.run_ok(["broadcast", "--lines", &file]);
    node.wait_query("shop", "tallied(49)");
    let told = json_lines(&world.run_ok(["log", "show", "--fact", "tallied/1", "--json"]));
    assert_eq!(told.len(), 50);
    for (n, entry) in told.iter().enumerate() {
        let events = entry["events"].as_array().unwrap();
        assert_eq!((events.len(), &events[0]["term"]), (1, &format!("tally({n})").into()));
    }
    node.down();
}

#[test]
fn a_diff_tells_what_changed_between_two_moments() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let transact = |goal: &str| assert_eq!(world.run_ok(["transact", goal]), "true.\n");
    let at = || json_lines(&world.run_ok(["log", "show", "--json", "-n", "1"])).remove(0);
    transact("assertz(stock(tea, 7)), assertz(stock(coffee, 1)), assertz(stock(milk, 3))");
    let first = at();
    transact("retract(stock(tea, 7)), assertz(stock(tea, 9)), retract(stock(coffee, 1))");
    transact("retract(stock(milk, 3)), assertz(stock(milk, 3))");
    let second = at();
    transact("retract(stock(tea, 9))");

    let index = |entry: &Value| entry["index"].to_string();
    let time = |entry: &Value| entry["time"].as_str().unwrap().to_owned();
    let diff = |args: &[&str]| world.run([&["diff"], args].concat());
    let expected = "-stock(coffee,1)\n-stock(tea,7)\n+stock(tea,9)\n";
    let check = || {
        for (from, to) in [(index(&first), index(&second)), (time(&first), time(&second))] {
            let changed = diff(&[&from, &to]);
            assert_eq!((changed.code, &*changed.stdout), (0, expected), "{changed:?}");
            assert_eq!(
                diff(&[&from, &to, "stock(tea, _)"]).stdout,
                "-stock(tea,7)\n+stock(tea,9)\n"
            );
            assert_eq!(diff(&[&to, &from, "stock(coffee, _)"]).stdout, "+stock(coffee,1)\n");
            let same = diff(&[&from, &to, "stock(milk, _)"]);
            assert_eq!((same.code, &*same.stdout, &*same.stderr), (1, "", ""), "{same:?}");
        }
        assert_eq!(diff(&[&index(&second), "now"]).stdout, "-stock(tea,9)\n");
        let json = json_lines(&diff(&["0", &index(&first), "stock(tea, _)", "--json"]).stdout);
        assert_eq!(
            json[0],
            serde_json::json!({"what": "assert", "functor": "stock/2", "term": "stock(tea,7)"})
        );
        let late = diff(&["1", "99999"]);
        assert!(
            late.code == 2 && late.stderr.contains("index 99999 does not exist yet"),
            "{late:?}"
        );
        let wrong = diff(&["some day", "now"]);
        assert!(
            wrong.code == 2 && wrong.stderr.contains("neither an index nor a time"),
            "{wrong:?}"
        );
    };
    check();
    node.down();
    check();
}
