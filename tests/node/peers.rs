//! Tests of nodes that are connected: the address book, gossip, and calls and messages to agents on other nodes.

use crate::nodes::spaces::share;
use crate::support::in_namespace;
use crate::world::{
    Node, Process, RunOutput, SYNOD, World, children, cpu_ticks, is_running, json_lines, kill,
    wait_for,
};
use serde_json::{Value, json};

/// Starts a node with this name that listens on loopback only.
fn up(name: &str) -> (World, Node) {
    let world = World::on_loopback();
    let node = world.up(&["--node", name]);
    (world, node)
}

/// Starts nodes that share the space `bank`, which the first one has founded.
fn members(names: &[&str]) -> Vec<(World, Node)> {
    let all: Vec<_> = names.iter().map(|name| up(name)).collect();
    share("bank", all.iter().map(|(_, node)| node));
    for (world, _) in &all {
        world.wait_ready();
    }
    all
}

fn run(world: &World, name: &str, text: &str, node: &Node) {
    let program = world.program(&format!("{name}.pl"), text);
    let request = json!({"program": program, "name": name, "space": "bank", "options": {"max_time_ms": 60_000}});
    node.post("/v1/run", &request);
}

const SHOP: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated(heard/2).

on(start) :- subscribe(news).
on(message(news, From, Term)) :- assertz(heard(From, Term)).
on(sent(From, Term)) :- assertz(heard(From, Term)).

item(N) :- member(N, [1, 2, 3]).
for_ever :- repeat, fail.
wrong :- atom_length(_, _).
endless(N) :- length(_, N).
";

const ASKER: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).

ask(N) :- shop::item(N).
first(N) :- once(shop::endless(N)).
nobody :- nobody::item(_).
tell(T) :- send(shop, T).
spread(T) :- publish(news, T).
large :- length(L, 50000), maplist(=(0'x), L), catch(publish(news, L), error(E, _), (write(E), nl)).
";

/// Whether the engines of a node use the processor.
fn is_busy(node: &Node) -> bool {
    let pids = children(node.pid());
    let used = || pids.iter().map(|pid| cpu_ticks(*pid)).sum::<u64>();
    let before = used();
    std::thread::sleep(std::time::Duration::from_millis(200));
    // Idle engines use none, and on a busy machine a working one gets far less than a processor.
    used() >= before + 3
}

#[test]
fn a_peer_is_disconnected_by_any_spelling_of_its_address() {
    let (a, b) = (World::new(), World::new());
    let _alpha = a.up(&["--no-mdns", "--listen", "127.0.0.1:0", "--listen", "ws://127.0.0.1:0"]);
    let _beta = b.up(&["--no-mdns", "--listen", "127.0.0.1:0"]);
    let me: Value = serde_json::from_str(&a.run_ok(["peer", "id", "--json"])).unwrap();
    let [tcp, ws] = [false, true].map(|is_ws| {
        let mut all = me["listening"].as_array().unwrap().iter().filter_map(Value::as_str);
        all.find(|it| it.contains("/ws") == is_ws).unwrap().split('/').nth(4).unwrap()
    });
    let id = me["peer"].as_str().unwrap();
    for address in [
        format!("127.0.0.1:{tcp}"),
        format!("localhost:{tcp}"),
        format!("tcp://localhost:{tcp}/p2p/{id}"),
        format!("/ip4/127.0.0.1/tcp/{tcp}"),
        format!("/dns4/localhost/tcp/{tcp}"),
        format!("ws://localhost:{ws}"),
    ] {
        // The last connection may still be closing.
        wait_for(&address, || {
            b.run(["peer", "connect", &address]).code == 0
                && b.run(["peer", "disconnect", &address]).stdout.trim() == id
        });
    }
    assert!(b.run(["peer", "disconnect", "127.0.0.1:1"]).stderr.contains("no connection with"));
    assert!(b.run(["peer", "disconnect", "localhost:port"]).stderr.contains("is not an address"));
}

#[test]
fn peers_are_known_connected_and_forgotten() {
    let ((a, alpha), (b, _beta)) = (up("alpha"), up("beta"));
    let me: Value = serde_json::from_str(&a.run_ok(["peer", "id", "--json"])).unwrap();
    let address = me["listening"][0].as_str().unwrap();
    let id = me["peer"].as_str().unwrap();
    assert_eq!(a.run_ok(["peer", "id"]).trim(), id);
    assert_eq!(b.run_ok(["peer", "add", &format!("{address}/p2p/{id}")]).trim(), id);
    wait_for("a connection", || b.run_ok(["peer", "connections"]).contains(id));
    assert!(b.run_ok(["peer", "known"]).contains(id));
    // The directory has the nodes' names.
    wait_for("a name", || b.run_ok(["peer", "nodes"]).contains("alpha"));
    assert!(b.run_ok(["peer", "connections"]).contains("alpha"));
    let metrics = b.run(["peer", "stats", "--json"]);
    let stats: Value = serde_json::from_str(&metrics.stdout).unwrap();
    assert!(stats["counters"]["connected"].as_u64().unwrap() >= 1, "{stats}");
    assert!(b.run_ok(["status"]).contains("connected with 1"));
    let doctor = b.run(["doctor"]);
    assert!(doctor.stdout.contains("ok   peer alpha: reachable"), "{doctor:?}");
    assert!(doctor.stdout.contains("disk latency: fdatasync p50"), "{doctor:?}");
    assert!(doctor.stdout.contains("clock of alpha"), "{doctor:?}");
    b.run_ok(["peer", "disconnect", "alpha"]);
    wait_for("no connection", || !b.run_ok(["peer", "connections"]).contains(id));
    // It would dial again, and be known again.
    alpha.down();
    wait_for("its end to be seen", || !b.run_ok(["peer", "connections"]).contains(id));
    assert_eq!(b.run_ok(["peer", "rm", id]).trim(), id);
    let again = b.run(["peer", "rm", id]);
    assert_eq!(again.code, 1, "{again:?}");
    let wrong = b.run(["peer", "connect", "nowhere"]);
    assert_eq!(wrong.code, 2);
    assert!(wrong.stderr.contains("/ip4/192.0.2.1/tcp/4001"), "{wrong:?}");
    let dead = b.run(["peer", "connect", "/ip4/127.0.0.1/tcp/1"]);
    assert_eq!(dead.code, 2, "{dead:?}");
}

#[test]
fn an_id_and_a_key_need_no_node() {
    let world = World::new();
    let none = world.run(["peer", "id"]);
    assert_eq!(none.code, 1);
    assert!(none.stderr.contains("identity.json"), "{none:?}");
    let id = {
        let node = world.up(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"]);
        let id = world.run_ok(["peer", "id"]);
        drop(node);
        id
    };
    assert_eq!(world.run_ok(["peer", "id"]), id);
    let well = world.run(["doctor"]);
    assert!(well.stdout.contains(&format!("identity: {}", id.trim())), "{well:?}");
    assert!(well.stdout.contains("it does not run"), "{well:?}");
    assert!(well.stdout.contains("synod log verify"), "the logs were not checked: {well:?}");
    let identity = world.data.join("identity.json");
    let open = std::os::unix::fs::PermissionsExt::from_mode(0o644);
    std::fs::set_permissions(&identity, open).unwrap();
    let ill = world.run(["doctor", "--json"]);
    assert_eq!(ill.code, 1, "{ill:?}");
    let findings = json_lines(&ill.stdout);
    let mut bad = findings.iter().filter(|finding| finding["state"] == "bad");
    assert!(bad.any(|f| f["found"].as_str().unwrap().contains("chmod 600")), "{ill:?}");
    assert!(!world.data.join("doctor.probe").exists());
    let key = world.path().join("network.key");
    let key = key.to_str().unwrap();
    world.run_ok(["peer", "key", key]);
    let mode =
        std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(key).unwrap().permissions());
    assert_eq!(mode & 0o777, 0o600);
    let before = std::fs::read(key).unwrap();
    assert_eq!(world.run(["peer", "key", key]).code, 2, "one that is there is kept");
    assert_eq!(std::fs::read(key).unwrap(), before);
}

#[test]
fn gossip_goes_to_every_node_once() {
    let nodes = members(&["alpha", "beta"]);
    let [(a, alpha), (b, beta)] = &nodes[..] else { panic!("two nodes") };
    run(a, "shop", SHOP, alpha);
    run(b, "asker", ASKER, beta);
    let listen = b.command(["subscribe", "news"]);
    let mut listener = Process::start(listen, false);
    // Gossip reaches a node only once its neighbours know that it has subscribed.
    let mut n = 0;
    wait_for("gossip to reach an agent of another node", || {
        n += 1;
        b.run_ok(["transact", &format!("spread(paper({n}))"), "--agent", "asker"]);
        a.run(["query", "heard(asker, paper(_))", "--agent", "shop"]).code == 0
    });
    b.run_ok(["publish", "news", "last(1)", "--sender", "editor"]);
    let mut received = Vec::new();
    while received.last().is_none_or(|line: &String| !line.contains("last")) {
        received.push(listener.line());
    }
    assert_eq!(received.last().unwrap(), "editor@beta: last(1)");
    let unique: std::collections::BTreeSet<_> = received.iter().collect();
    assert_eq!(unique.len(), received.len(), "who publishes hears it once: {received:?}");
    // The other direction, to a client.
    let once = Process::start(b.command(["subscribe", "sport", "--count", "1"]), false);
    wait_for("gossip to reach a client of another node", || {
        a.run_ok(["publish", "sport", "\"hello there\""]);
        !is_running(once.pid())
    });
    let large = format!("\"{}\"", "x".repeat(90_000));
    let refused = a.run(["publish", "news", &large]);
    assert_eq!(refused.code, 2);
    assert!(refused.stderr.contains("80000"), "{refused:?}");
}

#[test]
fn a_stranger_is_heard_only_on_request_and_never_as_a_member() {
    let nodes = members(&["alpha", "beta"]);
    let [(a, alpha), (b, _)] = &nodes[..] else { panic!("two nodes") };
    let (outside, stranger) = up("zeta");
    outside.run_ok([
        "peer",
        "connect",
        alpha.get("/v1/peers/id")["listening"][0].as_str().unwrap(),
    ]);
    let id = stranger.get("/v1/peers/id")["peer"].as_str().unwrap().to_owned();
    let open = SHOP.replace("subscribe(news)", "subscribe(news, [from(anyone)])");
    run(a, "shop", SHOP, alpha);
    run(a, "open", &open.replace("heard", "told"), alpha);
    let tell = |from: &World, term: &str, agent: &str, goal: &str| {
        wait_for(goal, || {
            from.run_ok(["publish", "news", term, "--sender", "boss"]);
            !alpha.query(agent, goal).is_empty()
        });
    };
    tell(b, "first", "shop", "heard(boss, first)");
    tell(&outside, "pay(99)", "open", &format!("told(stranger('{id}', boss), pay(99))"));
    tell(b, "last", "open", "told(boss, last)");
    // Its mailbox is in order, so it would have handled the stranger's message by then.
    tell(b, "last", "shop", "heard(boss, last)");
    assert!(alpha.query("shop", "heard(_, pay(_))").is_empty());

    let mut client = Process::start(a.command(["subscribe", "sport", "--count", "1"]), false);
    wait_for("gossip to reach a client", || {
        outside.run_ok(["publish", "sport", "goal", "--sender", "boss"]);
        !is_running(client.pid())
    });
    assert_eq!(client.line(), format!("stranger {id} as boss@zeta: goal"));
}

#[test]
fn agents_are_called_and_sent_to_by_name_from_other_nodes() {
    let nodes = members(&["alpha", "beta"]);
    let [(a, alpha), (b, beta)] = &nodes[..] else { panic!("two nodes") };
    run(a, "shop", SHOP, alpha);
    run(b, "asker", ASKER, beta);
    for line in [
        "synod_space_voters_reachable{space=\"bank\"} 2",
        "synod_space_leader_known{space=\"bank\"} 1",
        "synod_peers_connected 1",
        "# TYPE synod_bridge_messages_in_total counter",
    ] {
        // A new member becomes a voter once it has caught up.
        wait_for(line, || b.metrics().contains(line));
    }
    assert_eq!(b.run_ok(["call", "shop", "item(N)"]), "N = 1.\nN = 2.\nN = 3.\n");
    assert_eq!(b.run_ok(["call", "shop", "endless(N)", "--limit", "2"]), "N = 0.\nN = 1.\n");
    assert_eq!(b.run_ok(["query", "item(N)", "--agent", "shop", "--limit", "1"]), "N = 1.\n");
    assert_eq!(b.run_ok(["query", "ask(N)", "--agent", "asker"]), "N = 1.\nN = 2.\nN = 3.\n");
    assert_eq!(
        b.run_ok(["query", "first(N)", "--agent", "asker"]),
        "N = 0.\n",
        "cut ends it there"
    );
    b.run_ok(["transact", "assertz(heard(cli, x))", "--agent", "shop"]);
    assert_eq!(a.run_ok(["query", "heard(cli, X)", "--agent", "shop"]), "X = x.\n");
    b.run_ok(["transact", "tell(hello)", "--agent", "asker"]);
    wait_for("what was sent", || {
        a.run(["query", "heard(asker, hello)", "--agent", "shop"]).code == 0
    });
    let none = b.run(["call", "nobody", "true"]);
    assert_eq!(none.code, 1, "{none:?}");
    assert!(none.stderr.contains("nobody"), "{none:?}");
    let none = b.run(["query", "nobody", "--agent", "asker"]);
    assert!(none.stderr.contains("existence_error(agent,nobody)"), "{none:?}");
    let threw = b.run(["call", "shop", "wrong"]);
    assert!(threw.stderr.contains("instantiation_error"), "{threw:?}");
    let printed = b.run(["query", "large", "--agent", "asker"]);
    assert!(printed.stdout.contains("resource_error(published_term_bytes)"), "{printed:?}");
    // Interrupting a call ends the engine that solves it.
    let calling = || Process::start(b.command(["call", "shop", "for_ever"]), true);
    let mut interrupted = calling();
    wait_for("the goal to be solved there", || is_busy(alpha));
    interrupted.signal(rustix::process::Signal::INT);
    interrupted.wait();
    wait_for("the engine there to end", || !is_busy(alpha));
    // The error names a node that dies during a call.
    let mut calling = calling();
    wait_for("the goal to be solved there", || is_busy(alpha));
    kill(alpha.pid(), rustix::process::Signal::KILL);
    assert!(calling.until("alpha").contains("connection with node alpha broke"));
}

/// A paused node closes no connection, so both callers and callees must find out.
#[test]
fn calls_end_on_both_sides_when_a_node_stands_still() {
    let nodes = members(&["alpha", "beta"]);
    let [(a, alpha), (b, beta)] = &nodes[..] else { panic!("two nodes") };
    run(a, "shop", SHOP, alpha);
    run(b, "mill", SHOP, beta);
    for (world, agent) in [(a, "mill"), (b, "shop")] {
        wait_for("the directory", || world.run_ok(["peer", "nodes"]).contains(agent));
    }
    // Beside the template that they are copied from.
    let engines = || [alpha, beta].map(|node| children(node.pid()).len() - 1);
    assert_eq!(engines(), [1, 1], "those of the agents");
    let _solved_at_beta = Process::start(a.command(["call", "mill", "for_ever"]), true);
    let mut solved_at_alpha = Process::start(b.command(["call", "shop", "for_ever"]), true);
    wait_for("both goals to be solved", || engines() == [2, 2]);
    kill(alpha.pid(), rustix::process::Signal::STOP);
    assert!(solved_at_alpha.until("alpha").contains("connection with node alpha broke"));
    wait_for("the engine at beta to end", || engines()[1] == 1);
    kill(alpha.pid(), rustix::process::Signal::CONT);
}

/// Agents can be called only by members of their space.
#[test]
fn only_members_may_call() {
    let ((a, alpha), (b, _beta)) = (up("alpha"), up("beta"));
    a.run_ok(["space", "create", "bank"]);
    b.run_ok(["space", "create", "other"]);
    run(&a, "shop", SHOP, &alpha);
    let me: Value = serde_json::from_str(&a.run_ok(["peer", "id", "--json"])).unwrap();
    b.run_ok(["peer", "connect", me["listening"][0].as_str().unwrap()]);
    wait_for("the directory", || b.run_ok(["peer", "nodes"]).contains("shop"));
    let refused = b.run(["call", "shop", "item(N)"]);
    assert_eq!((refused.code, refused.stdout.as_str()), (1, ""), "{refused:?}");
    assert!(refused.stderr.contains("no agent shop"), "{refused:?}");
}

#[test]
fn a_cluster_on_one_machine_starts_and_is_ready() {
    let folder = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/cluster/start.sh");
    let at = folder.path().join("c");
    let start = |stop: bool| {
        let mut command = std::process::Command::new("sh");
        command.arg(script).args(stop.then_some("stop")).arg(&at).env("SYNOD", SYNOD);
        command.env("SYNOD_LOG", "warn").stdin(std::process::Stdio::null());
        let ran: RunOutput = command.output().unwrap().into();
        ran
    };
    /// Stops the nodes on drop.
    struct Stop<F: Fn(bool) -> RunOutput>(F);
    impl<F: Fn(bool) -> RunOutput> Drop for Stop<F> {
        fn drop(&mut self) {
            (self.0)(true);
        }
    }
    let cluster = Stop(start);
    // Twice, since the script must also start nodes that are already members.
    for _ in 0..2 {
        let ran = (cluster.0)(false);
        assert_eq!(ran.code, 0, "{ran:?}");
        assert_eq!(ran.stdout.lines().count(), 3, "{ran:?}");
        for node in ["alpha", "beta", "gamma"] {
            let data = at.join(node);
            let synod = |args: &[&str]| -> RunOutput {
                let mut command = std::process::Command::new(SYNOD);
                command.args(args).env("SYNOD_DATA", &data).output().unwrap().into()
            };
            let ready = synod(&["status", "--ready"]);
            assert_eq!((ready.code, ready.stdout.as_str()), (0, "ready\n"), "{ready:?}");
            assert!(synod(&["agent", "list"]).stdout.contains("bank"));
        }
        (cluster.0)(true);
    }
}

#[test]
fn each_listener_has_its_own_port_again_after_a_restart() {
    let world = World::on_loopback();
    let addresses = ["/ip4/127.0.0.1/tcp/0/ws", "/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.2/tcp/0"];
    let flags: Vec<_> = addresses.iter().flat_map(|address| ["--listen", address]).collect();
    let listening = || {
        let node = world.up(&flags);
        let mut all: Vec<_> = world.run_ok(["peer", "own"]).lines().map(str::to_owned).collect();
        all.sort();
        node.down();
        all
    };
    let first = listening();
    assert_eq!(first.len(), 3, "{first:?}");
    assert_eq!(listening(), first);
}

#[test]
fn a_start_without_listen_keeps_the_addresses_of_the_last_one() {
    let world = World::new();
    let listening = |flags: &[&str]| {
        let node = world.up(flags);
        let own = world.run_ok(["peer", "own"]);
        node.down();
        own
    };
    let first = listening(&["--listen", "/ip4/127.0.0.2/tcp/0"]);
    assert_eq!(listening(&[]), first);
    let other = listening(&["--listen", "/ip4/127.0.0.3/tcp/0"]);
    assert!(other.contains("127.0.0.3") && !other.contains("127.0.0.2"), "{other}");
    assert_eq!(listening(&[]), other);
}

#[test]
fn a_node_with_a_shared_space_starts_on_a_host_without_an_address() {
    let test = "peers::a_node_with_a_shared_space_starts_on_a_host_without_an_address";
    in_namespace(test, "ip address flush dev lo", || {
        let world = World::new();
        let node = world.up(&["--no-mdns"]);
        world.run_ok(["space", "create", "bank"]);
        node.down();
        let node = world.up(&["--no-mdns"]);
        assert!(node.broadcast("hello") > 0);
        world.run_ok(["space", "ticket", "bank"]);
    });
}
