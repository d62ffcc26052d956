//! Calls to a payment provider are made once, under one key, and at a rate that it accepts.

use crate::group::Group;
use crate::provider::{Call, Provider};
use crate::support::has_swi;
use crate::world::{Node, World, json_lines, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

const SHOP: &str = r#"
:- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated([ended/2, paid/1, open/0]).
call_out(Key, Options) :- Key =.. Path, start_activity(Key, http("http://PLACE", [method(post), path(Path)]), Options).
on(event(_, _, do(Key, Options))) :- call_out(Key, Options).
on(event(_, _, many(Name, N, Options))) :- forall(between(1, N, I), ( Key =.. [Name, I], call_out(Key, Options) )).
on(event(_, _, pay(Key))) :- ( ended(Key, _) -> true ; call_out(Key, []) ).
on(event(_, _, wait(Key))) :- once_outside(Key, http_request("http://PLACE/wait", _, [timeout(60)])), assertz(paid(Key)).
on(event(_, _, bare(Key))) :- http_request("http://PLACE/bare", _, [timeout(60)]), assertz(paid(Key)).
on(event(_, _, relayed(I))) :- call_out(third(I), []).
on(event(_, schedule, later(I))) :- call_out(fourth(I), []).
on(event(_, _, passed(I))) :- call_out(sixth(I), []).
on(activity(first(I), _)) :- !,
    call_out(second(I), []), broadcast(relayed(I)), schedule_event(after(0), later(I)),
    start_activity(step(I), ( call_out(fifth(I), []), broadcast(passed(I)) ), []).
count :- ( retract(paid(count(N))) -> true ; N = 0 ), M is N + 1, assertz(paid(count(M))).
call_and_count :- \+ paid(count(none)), http_request("http://PLACE/counted", _, []), count.
drift :- count_facts(paid(_), N), http_request("http://PLACE/drift", _, [json(N)]), assertz(paid(drift)).
mark :- assertz(paid(marked)).
on(activity(again, _)) :- \+ paid(again), !, assertz(paid(again)), call_out(again, []).
on(activity(guarded, _)) :- \+ open, !, throw(closed).
on(activity(Key, ok(Value))) :- ( Value = response(Status, _, _) -> true ; Status = Value ), assertz(ended(Key, Status)).
on(activity(Key, error(Why))) :- ( Why = response(Status, _, _) -> true ; Status = Why ), assertz(ended(Key, Status)).
"#;

fn accept(_: &[Call]) -> &'static str {
    "200 OK"
}

fn open_shop(world: &World, provider: &Provider, first_line: &str, flags: &[&str]) -> String {
    let text = format!("{first_line}{}", SHOP.replace("PLACE", &provider.place));
    let program = world.program("shop.pl", &text);
    let run = ["run", "--detach", &program, "--allow-http", &provider.place, "--max-time", "60s"];
    world.run_ok(run.iter().chain(flags));
    program
}

fn wait_ended(node: &Node, key: &str, count: usize) {
    node.wait_query("shop", &format!("findall(x, ended({key}, 200), Xs), length(Xs, {count})"));
}

fn pending(world: &World) -> Vec<Value> {
    json_lines(&world.run_ok(["pending", "--json"]))
}

#[test]
fn an_activity_is_not_repeated_before_its_result_is_handled() {
    let (world, provider, slow) = (World::new(), Provider::new(accept), Provider::new(accept));
    let node = world.up(&[]);
    let stall = format!(
        ":- use_module(library(synod)).\non(event(_, _, stall)) :- http_request('http://{}', _, []).",
        slow.place
    );
    let program = open_shop(&world, &provider, &stall, &["--allow-http", &slow.place]);
    provider.hold(true);
    slow.hold(true);
    // The second click is before the result in the log, and is handled when the result is there.
    for event in ["pay(a)", "stall", "pay(a)"] {
        node.broadcast(event);
    }
    wait_for("both calls", || provider.keys("/a") + slow.keys("/") == 2);
    provider.hold(false);
    wait_for("the result", || world.run_ok(["log", "show", "--json"]).contains("$result"));
    let waiting = pending(&world);
    slow.hold(false);
    for event in ["do(again, [])", "pay(guarded)"] {
        node.broadcast(event);
    }
    wait_ended(&node, "again", 1);
    node.wait_agent("shop", |it| it["letters"] == 1);
    world.run_ok(["broadcast", "--wait", "pay(guarded)"]);
    world.run_ok(["transact", "assertz(open)"]);
    world.run_ok(["agent", "letters", "shop", "--retry", "--all"]);
    wait_for("the end", || pending(&world).is_empty());
    assert_eq!(["/a", "/again", "/guarded"].map(|it| provider.keys(it)), [3, 2, 1]);
    assert!(waiting[0]["result_at"].is_string(), "{waiting:?}");
    let replayed = world.run(["replay", "--agent", &program]).stdout;
    assert!(!replayed.contains("$handled") && !replayed.contains("$origin"), "{replayed}");
}

#[test]
fn an_orderly_stop_finishes_the_calls_under_way_and_begins_no_other() {
    let (world, provider) = (World::new(), Provider::new(accept));
    let node = world.up(&[]);
    open_shop(&world, &provider, "", &[]);
    for (round, event) in ["wait", "bare"].into_iter().enumerate() {
        provider.hold(true);
        node.broadcast(&format!("many(charge{round}, 4, [concurrency(2)])"));
        node.broadcast(&format!("{event}({round})"));
        wait_for("three calls", || provider.calls("/").len() == 5 * round + 3);
        std::thread::scope(|scope| {
            if round == 0 {
                scope.spawn(|| world.run_ok(["agent", "stop", "shop"]));
                wait_for("the stop", || {
                    node.log("shop")
                        .concat()
                        .contains("before stopping, for calls to other systems")
                });
            } else {
                crate::world::kill(node.pid(), Signal::TERM);
                wait_for("the stop", || node.get("/v1/ready")["ready"] == false);
            }
            provider.hold(false);
        });
        if round == 0 {
            assert_eq!(provider.calls("/").len(), 3);
            open_shop(&world, &provider, "", &[]);
            wait_ended(&node, "charge0(_)", 4);
        }
    }
    wait_for("the end of the node", || !crate::world::is_running(node.pid()));
    assert_eq!(provider.calls("/").len(), 8);
    let node = world.up(&[]);
    node.wait_agent("shop", |it| it["state"] == "running");
    wait_ended(&node, "_", 8);
    node.wait_query("shop", "paid(0), paid(1)");
    assert_eq!(provider.calls("/").len(), 10, "{:?}", provider.calls("/"));
}

#[test]
fn a_move_finishes_the_attempts_of_its_agent() {
    let group = Group::of_three();
    let [alpha, beta] = [0, 1].map(|n| &group.places[n]);
    let program = alpha.world.program("shop.pl", SHOP);
    alpha.world.run_ok(["run", "--detach", &program, "--max-time", "60s"]);
    let work = "(assertz(paid(begun)), repeat, linearizable(open), !)";
    alpha.world.run_ok(["transact", &format!("start_activity(slow, {work}, [commit(each)])")]);
    alpha.node().wait_query("shop", "paid(begun)");
    std::thread::scope(|scope| {
        scope.spawn(|| alpha.world.run_ok(["agent", "move", "shop", "beta"]));
        wait_for("the stop", || {
            alpha
                .node()
                .log("shop")
                .concat()
                .contains("before stopping, for calls to other systems")
        });
        alpha.world.run_ok(["transact", "assertz(open)"]);
    });
    beta.node().wait_query("shop", "ended(slow, _)");
    assert_eq!((group.holder("shop"), beta.node().query("shop", "paid(_)").len()), (1, 1));
}

#[test]
fn what_follows_from_pending_work_keeps_its_keys_after_a_restore() {
    let (world, restored, provider) = (World::new(), World::new(), Provider::new(accept));
    let node = world.up(&[]);
    open_shop(&world, &provider, "", &[]);
    provider.hold(true);
    world.run_ok(["broadcast", "--wait", "many(first, 10, [])"]);
    let backup = world.path().join("backup").display().to_string();
    world.run_ok(["backup", &backup]);
    provider.hold(false);
    restored.run_ok(["restore", &backup, "--agents", "all"]);
    for node in [node, restored.up(&[])] {
        node.wait_agent("shop", |it| it["state"] == "running");
        node.broadcast("do(new, [])");
        wait_ended(&node, "_", 51);
    }
    let paths = ["/first", "/second", "/third", "/fourth", "/fifth", "/sixth", "/new"];
    assert_eq!(paths.map(|it| provider.keys(it)), [10, 10, 10, 10, 10, 10, 2]);
}

#[test]
fn a_declared_schedule_has_other_keys_in_another_space() {
    let provider = Provider::new(accept);
    let declared = r#":- use_module(library(synod)).
        :- schedule(cron("* * * * * *"), restock).
        on(event(_, schedule, restock)) :- call_out(restock, [])."#;
    let worlds = [(); 2].map(|()| World::new());
    let nodes = worlds.each_ref().map(|it| it.up(&[]));
    worlds.iter().for_each(|it| drop(open_shop(it, &provider, declared, &[])));
    for node in &nodes {
        node.wait_query("shop", "ended(restock, _), findall(x, ended(_, _), [_, _, _|_])");
    }
    let keys: Vec<_> = provider.calls("/restock").into_iter().map(|it| it.key).collect();
    assert_eq!(BTreeSet::from_iter(&keys).len(), keys.len(), "{keys:?}");
}

#[test]
fn statuses_are_retried_as_the_provider_or_the_program_says() {
    let provider = Provider::new(|calls| {
        let path = &calls.last().unwrap().path;
        let count = calls.iter().filter(|it| it.path == *path).count();
        match &**path {
            "/running" if matches!(count, 2 | 3) => "409 Conflict",
            _ if count > 1 => "200 OK",
            "/in_use" => "409 Conflict\r\nRetry-After: 0",
            "/conflict" | "/listed" => "409 Conflict",
            "/limited" => "403 Forbidden\r\nRetry-After: 0",
            "/again" => "400 Bad Request\r\nStripe-Should-Retry: true",
            "/final" => "500 Error\r\nStripe-Should-Retry: false",
            "/running" => "504 Timeout",
            _ => "503 Unavailable",
        }
    });
    let world = World::new();
    let node = world.up(&[]);
    open_shop(&world, &provider, "", &[]);
    for key in ["in_use", "conflict", "listed", "unlisted", "limited", "again", "final", "running"]
    {
        let listed = if key.ends_with("listed") { ", retry_on([409])" } else { "" };
        node.broadcast(&format!("do({key}, [backoff(0.01, 1){listed}])"));
    }
    let all = "ended(in_use, A), ended(conflict, B), ended(listed, C), ended(unlisted, D)";
    assert_eq!(node.wait_query("shop", all), ["A = 200, B = 409, C = 200, D = 503"]);
    let all = "ended(limited, A), ended(again, B), ended(final, C), ended(running, D)";
    assert_eq!(node.wait_query("shop", all), ["A = 200, B = 200, C = 500, D = 200"]);

    world.run_ok([
        "transact",
        "start_activity(long, http('http://nowhere.invalid', [timeout(120)]), [])",
    ]);
    let log = world.run_ok(["log", "show", "--json"]);
    assert!(log.contains("retry(120000000,"), "the attempt has the timeout of its request: {log}");
}

#[test]
fn a_rate_is_kept_and_refusals_slow_all_calls_to_a_host() {
    let provider = Provider::new(|calls| match calls.len() {
        21 => "429 Too Many Requests\r\nRetry-After: 2",
        _ => "200 OK",
    });
    let world = World::new();
    let node = world.up(&[]);
    open_shop(&world, &provider, "", &[]);
    let began = std::time::Instant::now();
    for name in ["charge", "refund"] {
        node.broadcast(&format!("many({name}, 10, [rate(20)])"));
    }
    wait_ended(&node, "_", 20);
    assert!(provider.calls("/")[19].at - began >= Duration::from_millis(19 * 50));
    node.broadcast("do(refused, [retries(0)])");
    node.wait_query("shop", "ended(refused, 429)");
    node.broadcast("do(other, [])");
    wait_ended(&node, "other", 1);
    let calls = provider.calls("/");
    assert!(calls[21].at - calls[20].at >= Duration::from_secs(2));
}

#[test]
fn the_writes_of_a_goal_commit_with_its_result() {
    let engines = ["scryer"].into_iter().chain(has_swi("charges").then_some("swi"));
    for engine in engines {
        let (world, provider) = (World::new(), Provider::new(accept));
        let node = world.up(&[]);
        let program = open_shop(&world, &provider, "", &["--engine", engine]);
        let again = "retries(2), backoff(0.01, 1)";
        for (key, goal, options) in [
            ("throws", "(assertz(paid(throws)), throw(late))", again),
            ("fails", "(assertz(paid(fails)), fail)", again),
            ("each", "(assertz(paid(each)), throw(late))", "commit(each), retries(0)"),
            ("good", "(linearizable(member(X, [1, 2])), assertz(paid(good(X))))", again),
        ] {
            world.run_ok(["transact", &format!("start_activity({key}, {goal}, [{options}])")]);
        }
        node.wait_query("shop", "ended(throws, late), ended(fails, failed), ended(each, late)");
        node.wait_query("shop", "ended(good, (_, assertz(paid(good(1)))))");
        let paid =
            node.query("shop", "findall(_P, paid(_P), _Ps), sort(_Ps, Paid), length(_Ps, N)");
        assert!(paid[0].contains("Paid = [each,good(1)], N = 2"), "{engine}: {paid:?}");
        let log = json_lines(&world.run_ok(["log", "show", "--json"]));
        let written = log.iter().find(|it| it["effects"][0]["term"] == json!("paid(good(1))"));
        assert!(written.unwrap()["notes"].to_string().contains("$result"), "{written:?}");

        // The goals conflict, since all have read the count before one of them writes it.
        provider.hold(true);
        let start = "start_activity(counted(I), call_and_count, [retries(0)])";
        world.run_ok(["transact", &format!("forall(between(1, 3, I), {start})")]);
        wait_for("the calls", || provider.calls("/counted").len() == 3);
        provider.hold(false);
        node.wait_query("shop", "paid(count(3))");
        assert_eq!(provider.calls("/counted").len(), 3, "{engine}: a conflict repeats no call");
        let work = "(remote(shop, mark, []), linearizable(paid(marked)), count)";
        world.run_ok(["transact", &format!("start_activity(asks, {work}, [retries(0)])")]);
        node.wait_query("shop", "ended(asks, _)");
        assert_eq!(node.query("shop", "paid(count(4))").len(), 1, "{engine}");

        // Only a goal that asks for it commits in parts.
        for (key, options) in [("parts", "commit(each), retries(0)"), ("whole", "retries(0)")] {
            let work = format!(
                "(assertz(paid({key})), remote(shop, true, []), linearizable(paid({key})), fail)"
            );
            world.run_ok(["transact", &format!("start_activity({key}, {work}, [{options}])")]);
        }
        node.wait_query("shop", "paid(parts), ended(whole, error(permission_error(_, _, _), _))");
        assert!(node.query("shop", "paid(whole)").is_empty(), "{engine}");

        // The conflict changes the request.
        provider.hold(true);
        world.run_ok(["transact", "start_activity(drift, drift, [retries(0)])"]);
        wait_for("the call", || provider.calls("/drift").len() == 1);
        world.run_ok(["transact", "mark"]);
        provider.hold(false);
        node.wait_query("shop", "ended(drift, error(permission_error(send, _, _), _))");
        assert_eq!(provider.calls("/drift").len(), 1, "{engine}");

        let mail = "start_activity(mail, assertz(paid(mail(I))), [])";
        world.run_ok(["transact", &format!("forall(member(I, [1, 2, 1, 3]), {mail})")]);
        node.wait_query(
            "shop",
            "count_facts(ended(mail, _), 3), findall(I, paid(mail(I)), [1, 2, 3])",
        );

        let replayed = world.run(["replay", "--agent", &program, "--engine", engine]);
        assert_eq!(crate::world::differing_runs(&replayed.stdout), 0, "{replayed:?}");
    }
}
