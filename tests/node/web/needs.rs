//! Tests of what keeps an agent on the right nodes at the right version: permissions, new volumes, restarts and Ctrl-C.

use super::Door;
use super::cluster::replica;
use crate::provider::Provider;
use crate::support::{has_swi, in_namespace};
use crate::world::{Node, Process, World, wait_for};
use rustix::process::Signal;

fn shop(world: &World, provider: &Provider, declaration: &str) -> String {
    let text = format!(
        ":- use_module(library(synod)).\n{declaration}\n:- replicated(done/2).
on(event(_, _, pay(I))) :- start_activity(charge(I), http(\"http://{}\", [path([I])]), []).
on(activity(charge(I), Result)) :- functor(Result, How, _), assertz(done(I, How)).\n",
        provider.place
    );
    world.program("shop.pl", &text)
}

fn edition(world: &World, name: &str, n: u32) -> String {
    world.program(name, &format!(":- use_module(library(synod)).\nedition({n}).\n"))
}

fn waits_for(world: &World, why: &str) {
    wait_for(why, || {
        let ran = world.run(["status", "--ready"]);
        ran.code != 0 && format!("{ran:?}").contains(why)
    });
}

fn is_paid(world: &World, n: u32) {
    let outcome = || world.run(["facts", &format!("done({n}, _)")]).stdout;
    wait_for("a result", || !outcome().is_empty());
    assert_eq!(outcome(), format!("done({n},ok).\n"));
}

#[test]
fn a_replica_without_a_permission_leaves_the_agent_alone_and_work_waits() {
    let test = "web::needs::a_replica_without_a_permission_leaves_the_agent_alone_and_work_waits";
    in_namespace(test, "true", || {
        let (provider, grant) = (Provider::new(|_| "200 OK"), ["--allow-http", "127.0.0.1"]);
        let [a, b, c] =
            [0, 1, 2].map(|n| replica(World::new(), n, &grant[..2 * usize::from(n == 0)]));
        a.world.form_cluster("s");
        [&a, &b, &c].into_iter().for_each(Door::wait_ready);
        a.world.run_ok(["deploy", &shop(&a.world, &provider, "")]);
        waits_for(&b.world, "--allow-http 127.0.0.1");
        let plan = b.world.run_ok(["deploy", "--dry-run", &shop(&b.world, &provider, "% next")]);
        assert_eq!(plan.matches("has --allow-http 127.0.0.1").count(), 2, "{plan}");
        let moved = a.world.run(["agent", "move", "shop", "n1"]);
        assert!(moved.code == 2 && moved.stderr.contains("has no standby on"), "{moved:?}");
        provider.hold(true);
        b.world.run_ok(["broadcast", "pay(1)"]);
        wait_for("a call", || provider.keys("/1") == 1);

        // The log still names the node as the holder.
        a.node.kill();
        provider.hold(false);
        let a = replica(a.world, 0, &[]);
        waits_for(&a.world, "--allow-http 127.0.0.1");
        wait_for("its release", || a.node.agent("shop")["holder"].is_null());
        b.world.run_ok(["broadcast", "pay(2)"]);
        c.node.kill();
        let c = replica(World::new(), 2, &grant);
        c.wait_ready();
        [1, 2].into_iter().for_each(|n| is_paid(&c.world, n));

        c.world.run_ok(["deploy", &shop(&c.world, &provider, ":- agent(needs([])).")]);
        [&a, &b].into_iter().for_each(Door::wait_ready);
        wait_for("a move", || c.world.run(["agent", "move", "shop", "n0"]).code == 0);
        c.node.kill();
        replica(c.world, 2, &[]).wait_ready();
    });
}

#[test]
fn declared_needs_are_checked_on_both_engines_and_granted_by_the_settings_file() {
    let test = "declared_needs_are_checked_on_both_engines_and_granted_by_the_settings_file";
    let (world, provider) = (World::new(), Provider::new(|_| "200 OK"));
    let settings = "allow-http = [\"127.0.0.1\"]\nsecret = [\"pay=@pay.key\"]\n";
    let node = world.up(&["--config", &world.program("node.toml", settings)]);
    let refuses = |verb: &[&str], needs: &str, why: &str| {
        let file = shop(&world, &provider, &format!(":- agent(needs({needs}))."));
        let ran = world.run(verb.iter().copied().chain([file.as_str()]));
        assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
        assert!(node.agent_if_any("shop").is_null());
    };
    let needs = "[http(\"127.0.0.1:80\"), secret(pay)]";
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi(test)) {
        refuses(&["deploy", "--engine", engine], needs, "permission --secret pay=@FILE,");
        refuses(&["run", "--engine", engine], needs, "--allow-http 127.0.0.1:80 --secret pay");
        refuses(&["deploy", "--engine", engine], "[htp(a)]", "shop.pl:2");
    }
    refuses(&["deploy"], "[http('https://example.com/')]", "takes a host");
    world.program("pay.key", "secret");
    world.run_ok(["deploy", &shop(&world, &provider, &format!(":- agent(needs({needs}))."))]);
    node.broadcast("pay(1)");
    is_paid(&world, 1);
}

#[test]
fn a_run_takes_no_permission_from_under_pending_activities() {
    let (world, provider) = (World::new(), Provider::new(|_| "200 OK"));
    let (node, file) = (world.up(&["--drain", "0s"]), shop(&world, &provider, ""));
    let granted = ["run", "--detach", &file, "--allow-http", "127.0.0.1"];
    world.run_ok(granted);
    provider.hold(true);
    node.broadcast("pay(1)");
    wait_for("a call", || provider.keys("/1") == 1);
    world.run_ok(["agent", "stop", "shop"]);
    let ran = world.run(&granted[..3]);
    assert!(ran.code == 2 && ran.stderr.contains("pending activities"), "{ran:?}");
    provider.hold(false);
    world.run_ok(granted);
    is_paid(&world, 1);
    world.run_ok(["agent", "stop", "shop"]);
    let ran = world.run(&granted[..3]);
    assert!(ran.code == 0 && ran.stderr.contains("--allow-http 127.0.0.1"), "{ran:?}");
}

#[test]
fn neither_ctrl_c_nor_a_restart_undoes_a_deployment() {
    let world = World::new();
    let (old, node) = (edition(&world, "app.pl", 1), world.up(&[]));
    let has = |node: &Node, n: u32| {
        node.wait_agent("app", |it| it["state"] == "running");
        assert_eq!(node.query("app", "edition(N)"), [format!("N = {n}")]);
    };
    let mut attached = Process::start(world.command(["run", &old]), true);
    has(&node, 1);
    world.run_ok(["deploy", "--agent", "app", &edition(&world, "new.pl", 2)]);
    attached.signal(Signal::INT);
    assert_eq!(attached.wait(), 0);
    assert_eq!(node.agent("app")["state"], "running");

    world.run_ok(["agent", "stop", "app"]);
    world.run_ok(["run", "--detach", &old]);
    let removed = world.run(["deploy", "remove", "app"]);
    assert!(removed.code == 0 && removed.stderr.contains("app keeps running on"), "{removed:?}");
    world.run_ok(["agent", "restart", "app"]);
    has(&node, 2);
    node.kill();
    let node = world.up(&[]);
    has(&node, 2);
    assert!(world.run(["status"]).stdout.contains("synod agent reload app"));
    world.run_ok(["agent", "reload", "app"]);
    has(&node, 1);
    node.kill();
    has(&world.up(&[]), 1);
}

#[test]
fn ctrl_c_of_a_run_that_is_the_node_leaves_a_deployed_agent_running() {
    let world = World::new();
    let mut run = Process::start(world.command(["run", &edition(&world, "app.pl", 1)]), true);
    let edition_is = |n: u32| world.run(["query", "edition(N)"]).stdout == format!("N = {n}.\n");
    wait_for("the agent", || edition_is(1));
    world.run_ok(["deploy", "--agent", "app", &edition(&world, "new.pl", 2)]);
    run.signal(Signal::INT);
    assert_eq!(run.wait(), 0);
    wait_for("the node in the background", || edition_is(2));
    world.run_ok(["down"]);
}

#[test]
fn a_new_volume_gets_its_placed_agent_back_unless_that_was_stopped() {
    let test = "web::needs::a_new_volume_gets_its_placed_agent_back_unless_that_was_stopped";
    in_namespace(test, "true", || {
        let [a, b, c] = [0, 1, 2].map(|n| replica(World::new(), n, &[]));
        a.world.form_cluster("s");
        [&a, &b, &c].into_iter().for_each(Door::wait_ready);
        let file = edition(&a.world, "app.pl", 1);
        let is_recorded = |agent: &str| {
            a.world.run(["facts", &format!("'$synod_deployed'('{agent}/placed', _, _)")]).code == 0
        };
        for agent in ["gone", "app"] {
            a.world.run_ok(["run", &file, "--agent", agent, "--on", "n2", "--max-memory", "900M"]);
            wait_for("the record", || is_recorded(agent));
        }
        let limit = c.node.agent("app")["max_memory"].take();
        c.world.run_ok(["agent", "stop", "gone"]);
        wait_for("its withdrawal", || !is_recorded("gone"));
        c.node.kill();
        let c = replica(World::new(), 2, &[]);
        assert_eq!(c.node.wait_agent("app", |it| it["state"] == "running")["max_memory"], limit);
        assert!(c.node.agent_if_any("gone").is_null() && b.node.agent_if_any("app").is_null());
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_replica_outlives_the_troubles_of_its_agent() {
    in_namespace("web::needs::a_replica_outlives_the_troubles_of_its_agent", "true", || {
        let worlds = [(); 3].map(|()| World::new());
        let start = |n: usize, more: &[&str]| {
            let (world, listen) = (&worlds[n], format!("127.0.0.1:400{n}"));
            let mut command = world.command(["run", "app.pl", "--cluster=s", "--listen", &listen]);
            command.args(["--node", &format!("n{n}"), "--cluster-secret"]);
            command.arg(world.program("secret", &"s".repeat(32))).current_dir(world.path());
            command.arg("--cluster-peer=127.0.0.1:4000,127.0.0.1:4001,127.0.0.1:4002").args(more);
            Node::starting(command, &world.data)
        };
        let is_ready = |n: usize| {
            worlds[n].wait_ready();
        };
        worlds.iter().for_each(|it| drop(edition(it, "app.pl", 1)));
        let [a, b, c] = [0, 1, 2].map(|n| start(n, &[]));
        worlds[0].form_cluster("s");
        (0..3).for_each(is_ready);
        c.down();
        wait_for("another holder", || {
            [&a, &b].iter().any(|it| it.agent("app")["state"] == "running")
        });

        std::fs::remove_file(worlds[2].path().join("app.pl")).unwrap();
        let c = start(2, &[]);
        waits_for(&worlds[2], "No such file");
        worlds[2].program("app.pl", "edition(.");
        waits_for(&worlds[2], "app.pl:1");
        edition(&worlds[2], "app.pl", 2);
        is_ready(2);
        assert!(c.agent("app")["why"].as_str().unwrap().ends_with("with another program"));
        for (world, node) in worlds.iter().zip([&a, &b]) {
            world.run_ok(["agent", "stop", "app"]);
            node.broadcast("still_here");
        }
        c.wait_agent("app", |it| it["state"] == "running");
        assert_eq!(c.query("app", "edition(N)"), ["N = 2"]);

        c.down();
        let folder = worlds[2].path().canonicalize().unwrap().join("out");
        let needs = format!(
            ":- use_module(library(synod)).\n:- agent(needs([write({folder:?})])).
on(event(_, _, save(File))) :- open(File, write, Stream), close(Stream)."
        );
        worlds[2].program("app.pl", &needs);
        let c = start(2, &["--allow-write", "out"]);
        waits_for(&worlds[2], "does not exist: create or mount it");
        std::fs::create_dir(&folder).unwrap();
        c.wait_agent("app", |it| it["state"] == "running");
        c.broadcast(&format!("save('{}/saved')", folder.display()));
        wait_for("the handler's file", || folder.join("saved").exists());

        // A program that declares nothing may use all its folders.
        c.down();
        edition(&worlds[2], "app.pl", 3);
        let c = start(2, &["--allow-write", "out", "--allow-write", "more"]);
        waits_for(&worlds[2], "more does not exist: create or mount it");
        std::fs::create_dir(folder.with_file_name("more")).unwrap();
        c.wait_agent("app", |it| it["state"] == "running");

        c.down();
        let _c = start(2, &["--allow-write", "out", "--min-free", "1000000GiB"]);
        waits_for(&worlds[2], "free");
        worlds[2].run_ok(["space", "retain", "s", "1d"]);
    });
}
