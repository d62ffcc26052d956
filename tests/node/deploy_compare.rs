//! `synod deploy --compare`, and the warning of `synod run --from`.

use crate::deploy_plans::on_engines;
use crate::world::{World, json_lines, wait_for};
use serde_json::json;

const PROGRAM: &str = "
:- agent(record(all)).
:- replicated(paid/2+subject(1)).
on(event(_, _, pay(Who, N))) :- pay(Who, N).
pay(Who, N) :- Sum is N + 1, assertz(paid(Who, Sum)).
";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_version_that_differs_is_deployed_only_by_agreement() {
    on_engines(|world, _node, shop| {
        let deploy = |text: &str, flags: &[&str]| {
            world.run([&["deploy", &shop(text), "--compare=1d"], flags].concat())
        };
        let first = deploy(PROGRAM, &[]);
        assert!(first.code == 0 && first.stderr.contains("nothing to compare"), "{first:?}");
        world.run_ok(["broadcast", "--wait", "pay(ann, 10)"]);
        world.run_ok(["transact", "pay(bob, 20)"]);
        let same = deploy(&PROGRAM.replace("N + 1", "1 + N"), &[]);
        assert!(
            same.code == 0 && same.stdout.contains("version 2 of shop is deployed"),
            "{same:?}"
        );
        let other = PROGRAM.replace("N + 1", "N + 2");
        let refused = deploy(&other, &[]);
        assert!(refused.code == 1 && refused.stderr.contains("--yes"), "{refused:?}");
        for line in ["-   assertz(paid(ann,11))", "+   assertz(paid(bob,22))"] {
            assert!(refused.stdout.contains(line), "{refused:?}");
        }
        let [agreed] = &json_lines(&deploy(&other, &["--yes", "--json"]).stdout)[..] else {
            panic!("one object")
        };
        assert!(agreed["version"] == 3 && agreed["is_new"] == true, "{agreed}");
        assert_eq!(agreed["plan"]["comparison"]["differ"], 2);
    });
}

#[test]
fn only_the_period_is_compared_and_what_it_lacks_needs_agreement() {
    let world = World::new();
    let node = world.up(&[]);
    let text = "
:- use_module(library(synod)).
:- replicated(item/1).
:- replicated(seen/1).
on(start) :- watch(item/1).
on(changed(What)) :- assertz(seen(What)).
on(event(_, _, filler)).
add(X) :- assertz(item(X)).
";
    let file = world.program("shop.pl", text);
    world.run_ok(["deploy", &file]);
    world.run_ok(["transact", "add(old)"]);
    world.program("shop.pl", &text.replace("add(X) :-", "add(X) :- X = new,"));
    let tried = world.run(["deploy", &file, "--compare=1d", "--dry-run"]);
    assert!(tried.code == 1 && tried.stderr.contains("record(all)"), "{tried:?}");
    world.program("shop.pl", text);
    node.post("/v1/spaces/local/retain", &json!({"retain": "1MiB"}));
    wait_for("the log to be cut", || {
        node.broadcast(&format!("filler(\"{}\")", "x".repeat(200_000)));
        node.space("local")["first"] != 1
    });
    node.post("/v1/spaces/local/retain", &json!({"retain": "everything"}));
    world.run_ok(["broadcast", "--wait", "filler"]);
    world.run_ok(["transact", "assertz(item(new))"]);
    node.wait_query("shop", "seen(assertz(item(new)))");
    let compare = |ms: u64| {
        let files = json!({"shop.pl": text.replace("seen(What)", "seen(other(What))")});
        let request = json!({"main": "shop.pl", "files": files, "dry_run": true, "compare_ms": ms});
        node.post("/v1/deployments/shop", &request)["plan"]["comparison"].take()
    };
    let day = compare(86_400_000);
    assert!(day["differ"] == 1 && day["skipped"].to_string().contains("log begins"), "{day}");
    let moment = compare(1);
    assert!(moment["runs"] == 0 && moment["skipped"] == json!([]), "{moment}");
}

#[test]
fn a_start_in_the_past_warns_if_it_would_send() {
    on_engines(|world, node, shop| {
        node.broadcast("order(1)");
        for (name, event, warns) in [("a", "order", true), ("b", "refund", false)] {
            let file = shop(&format!("on(event(_, _, {event}(N))) :- once_outside(N, true)."));
            let ran =
                world.run(["run", "--detach", "--from=beginning", "--yes", "--agent", name, &file]);
            let warning = "1 past event as new, and its program calls once_outside/2";
            assert!(ran.code == 0 && ran.stderr.contains(warning) == warns, "{ran:?}");
        }
    });
}
