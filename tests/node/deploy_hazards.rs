//! Versions that would publish facts, give them another meaning or do work twice, and the `on(start)` of a new version.

use crate::deploy_plans::on_engines;
use crate::world::{World, wait_for};

#[track_caller]
fn refused(world: &World, args: &[&str], why: &str) {
    let ran = world.run(args);
    assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
}

fn file(world: &World, name: &str, text: &str) -> String {
    world.program(name, &format!(":- use_module(library(synod)).\n{text}\n"))
}

#[test]
fn stored_values_keep_their_columns_unless_a_rename_is_confirmed() {
    let world = World::new();
    let _node = world.up(&[]);
    let version = |of: &str| file(&world, "debts.pl", &format!(":- replicated({of})."));
    world.run_ok(["deploy", &version("debt(one:atom, other:atom)")]);
    world.run_ok(["deploy", &version("debt(from:atom, to:atom)")]);
    world.run_ok(["transact", "assertz(debt(ann, bob))"]);
    refused(&world, &["deploy", "rollback", "debts"], "--confirm rename");
    for between in ["debt/2", "other/1"] {
        world.run_ok(["deploy", &version(between)]);
        refused(&world, &["deploy", &version("debt(to:atom, from:atom)")], "keep that order");
    }
    let renamed = version("debt(from:atom, witness:atom)");
    refused(&world, &["deploy", &renamed, "--confirm=open"], "to of debt/2 is renamed to witness");
    world.run_ok(["deploy", &renamed, "--confirm=rename"]);
}

#[test]
fn stored_facts_keep_their_arity_unless_a_change_is_confirmed() {
    let world = World::new();
    let _node = world.up(&[]);
    let version = |of: &str| file(&world, "bank.pl", &format!(":- replicated({of})."));
    world.run_ok(["deploy", &version("account/2")]);
    world.run_ok(["transact", "assertz(account(ann, 1))"]);
    refused(&world, &["deploy", &version("account/3")], "--confirm arity");
    world.run_ok(["deploy", &version("account/3"), "--confirm=arity"]);
    world.run_ok(["deploy", &version("[account/3, note/1]")]);
}

#[test]
fn the_last_export_goes_and_a_copy_comes_only_if_that_is_confirmed() {
    let world = World::new();
    let _node = world.up(&[]);
    let bank = ":- replicated(entry/1).\non(event(_, _, pay(N))) :- assertz(entry(N)).";
    world.run_ok(["deploy", &file(&world, "bank.pl", &format!("{bank}\n:- exported([])."))]);
    world.run_ok(["agent", "stop", "bank"]);
    let open = file(&world, "bank.pl", bank);
    refused(&world, &["deploy", &open], "--confirm open");
    world.run_ok(["deploy", &open, "--confirm=open"]);

    let edited = file(&world, "bank_v2.pl", &bank.replace(":- assertz", ":- N > 0, assertz"));
    refused(&world, &["deploy", &edited], "both may write entry/1");
    world.run_ok(["deploy", &file(&world, "audit.pl", &bank.replace("entry", "seen"))]);
    world.run_ok(["deploy", &edited, "--confirm=overlap"]);
}

#[test]
fn a_new_version_runs_a_changed_start_and_keeps_the_rule_of_its_migration() {
    on_engines(|world, node, shop| {
        let version = |begin: &str, factor: u32| {
            shop(&format!(
                ":- replicated([old/1, new/1, seen/1]).
                 :- migration(cents, old/1, old/1).
                 cents(old(A), old(B)) :- B is A * {factor}.
                 on(start) :- begin.
                 on(changed(assertz(Fact))) :- assertz(seen(Fact)).
                 begin :- {begin}."
            ))
        };
        let seen = || world.run(["facts", "seen/1"]).stdout;
        world.run_ok(["deploy", &version("watch(old/1)", 100)]);
        world.run_ok(["transact", "assertz(old(1))"]);
        wait_for("the first watch", || !seen().is_empty());
        refused(world, &["deploy", &version("true", 10)], "other clauses for cents/2");
        refused(world, &["deploy", "--dry-run", &version("true", 10)], "other clauses for cents/2");
        world.run_ok(["deploy", &version("watch(new/1)", 100)]);
        world.run_ok(["transact", "assertz(old(2)), assertz(new(3))"]);
        node.wait_query("shop", "seen(new(3))");
        assert_eq!(seen(), "seen(old(1)).\nseen(new(3)).\n");
    });
}

#[test]
fn a_start_runs_again_when_a_published_module_changes_what_it_calls() {
    let world = World::new();
    let node = world.up(&[]);
    let publish = |tick: &str, more: &str| {
        let text = format!(
            ":- module(setup, [begin/0]).\n:- use_module(library(synod)).\nbegin :- after(0, {tick}).\n{more}"
        );
        world.run_ok(["module", "publish", "setup", &world.program("setup.pl", &text)]);
    };
    publish("one", "");
    let text = ":- use_module(net(setup)).\n:- replicated(seen/1).\non(start) :- begin.
        on(timer(T)) :- assertz(seen(T)).\non(event(_, _, T)) :- assertz(seen(T)).";
    world.run_ok(["deploy", &file(&world, "a.pl", text)]);
    node.wait_query("a", "seen(one)");
    publish("one", "unused.");
    node.broadcast("event");
    node.wait_query("a", "seen(event)");
    publish("two", "");
    node.wait_query("a", "seen(two)");
    assert_eq!(node.query("a", "seen(X)"), ["X = one", "X = event", "X = two"]);
}

#[test]
fn a_swap_does_not_open_an_agent_unless_it_is_forced() {
    let world = World::new();
    let _node = world.up(&[]);
    world.run_ok(["deploy", &file(&world, "shop.pl", ":- exported(p/0).\np.")]);
    let open = file(&world, "open.pl", "p.");
    refused(
        &world,
        &["rebuild", "shop", &open, "--swap"],
        "nothing has changed, because the program no",
    );
    world.run_ok(["rebuild", "accept", "shop", "--yes"]);
}

#[test]
fn a_handler_that_is_never_called_is_refused_unless_that_is_confirmed() {
    for engine in crate::workflows::engines() {
        let world = World::new();
        let _node = world.up(&[]);
        let program = |name: &str, text: &str| {
            file(&world, name, &format!(":- agent(engine({engine})).\n{text}"))
        };
        let short = program("shop.pl", "on(event(_, order(_))).");
        refused(
            &world,
            &["run", "--detach", &short],
            "shop.pl:3:4: this clause of on/1 is never called",
        );
        refused(&world, &["deploy", &short], "--confirm handler");
        world.run_ok(["deploy", &short, "--confirm=handler"]);
        world.run_ok(["run", "--detach", &program("own.pl", "on(table).\nlit(X) :- on(X).")]);
        refused(&world, &["rebuild", "own", &short, "--swap"], "is never called");
    }
}
