//! `synod peer listen`, `servers`, `own` and `log`.

use super::{address_of, json_of, split};
use crate::support::in_namespace;
use crate::world::{Process, World, wait_for};
use serde_json::json;
use std::net::{TcpListener, TcpStream};

const ANY_PORT: &str = "/ip4/127.0.0.1/tcp/0";

fn socket_of(address: &str) -> (&str, u16) {
    let parts: Vec<&str> = address.split('/').collect();
    (parts[2], parts[4].parse().unwrap())
}

fn assert_refused(world: &World, address: &str, why: &str) {
    let ran = world.run(["peer", "listen", address]);
    assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
}

#[test]
fn a_listener_is_added_kept_and_ended() {
    let (world, other) = (World::on_loopback(), World::on_loopback());
    let (node, _other) = (world.up(&[]), other.up(&[]));
    let added = world.run_ok(["peer", "listen", ANY_PORT]).trim().to_owned();
    assert_eq!(world.run_ok(["peer", "listen", &added]).trim(), added);
    assert_eq!(other.run_ok(["peer", "connect", &added]), world.run_ok(["peer", "id"]));
    let servers = json_of(&world, &["peer", "servers"]);
    assert_eq!((&servers[0]["origin"], &servers[0]["asked"]), (&json!("flag"), &json!(ANY_PORT)));
    assert_eq!(servers[1..], [json!({"asked": ANY_PORT, "origin": "verb", "addresses": [added]})]);
    assert!(world.run_ok(["peer", "own"]).contains(&format!("{added}/p2p/")));

    node.kill();
    let node = world.up(&[]);
    assert_eq!(json_of(&world, &["peer", "servers"]), servers);
    node.down();

    let taken = TcpListener::bind(socket_of(&added)).unwrap();
    let node = world.up(&[]);
    let is_warned =
        |node: &crate::world::Node| node.get("/v1/status").to_string().contains("already in use");
    assert!(is_warned(&node) && world.run_ok(["peer", "servers"]).contains("already in use"));
    drop(taken);
    world.run_ok(["peer", "listen", &added]);
    assert!(!is_warned(&node) && TcpStream::connect(socket_of(&added)).is_ok());

    world.run_ok(["peer", "listen", "--stop", &added]);
    wait_for("the port to close", || TcpStream::connect(socket_of(&added)).is_err());
    let of_flag = world.run(["peer", "listen", "--stop", &address_of(&world)]);
    assert!(of_flag.code == 1 && of_flag.stderr.contains("--listen"), "{of_flag:?}");
    node.down();
    let _node = world.up(&[]);
    assert_eq!(json_of(&world, &["peer", "servers"]), servers[..1]);
}

#[test]
fn a_node_joins_the_network_for_a_listener_that_it_has_kept() {
    // Without --listen, a node listens on all interfaces.
    in_namespace(
        "introducer::peer_verbs::a_node_joins_the_network_for_a_listener_that_it_has_kept",
        "",
        || {
            let world = World::new();
            let node = world.up(&[]);
            assert_eq!(world.run_ok(["peer", "log", "--no-follow"]), "");
            assert_eq!(world.run_ok(["peer", "servers"]), "");
            let added = world.run_ok(["peer", "listen", "/ip4/0.0.0.0/udp/0/quic-v1"]);
            node.down();
            let _node = world.up(&[]);
            let servers = json_of(&world, &["peer", "servers"]);
            assert_eq!(servers[0]["origin"], "default");
            assert_eq!(servers[2]["addresses"], json!([added.trim()]));
        },
    );
}

#[test]
fn an_address_may_be_a_host_with_a_port_or_a_url() {
    // `ws` listens on all interfaces.
    in_namespace(
        "introducer::peer_verbs::an_address_may_be_a_host_with_a_port_or_a_url",
        "",
        || {
            let world = World::on_loopback();
            let _node = world.up(&[]);
            let id = world.run_ok(["peer", "id"]);
            let added = world.run_ok(["peer", "listen", "ws"]);
            assert!(added.trim().ends_with("/ws"), "{added}");
            let (tcp, ws) = (socket_of(&address_of(&world)).1, socket_of(added.trim()).1);
            let url = format!("ws://127.0.0.1:{ws}");
            let named = format!("ws://localhost:{ws}/p2p/{}", id.trim());
            for address in [&format!("localhost:{tcp}"), &url, &named] {
                let other = World::on_loopback();
                let _other = other.up(&[]);
                assert_eq!(other.run_ok(["peer", "connect", address]), id);
                other.run_ok(["peer", "add", "ws://127.0.0.1:1"]);
                other.run_ok(["peer", "rm", "ws://127.0.0.1:1"]);
            }
            let (by_flag, by_file) = (World::on_loopback(), World::on_loopback());
            by_file.up(&[]).down();
            let seeds = json!({"peers": [url], "signallers": []});
            std::fs::write(by_file.data.join("peers.json"), seeds.to_string()).unwrap();
            let _others = (by_flag.up(&["--peer", &url]), by_file.up(&[]));
            for other in [&by_flag, &by_file] {
                wait_for("the connection", || {
                    other.run_ok(["peer", "connections"]).contains(id.trim())
                });
            }
            world.run_ok(["peer", "listen", "--stop", "ws"]);
            assert_eq!(json_of(&world, &["peer", "servers"]).len(), 1);
        },
    );
}

#[test]
fn what_cannot_be_listened_on_is_refused_in_words() {
    let world = World::on_loopback();
    let key = world.path().join("network.key");
    world.run_ok(["peer", "key", key.to_str().unwrap()]);
    let _node = world.up(&["--private", key.to_str().unwrap()]);
    let own = address_of(&world);
    assert_refused(&world, split(&own).0, "already in use");
    assert_refused(&world, &own, "without /p2p");
    assert_refused(&world, "/ip4/127.0.0.1/udp/0/quic-v1", "covers TCP only");
    assert_refused(&world, "/ip4/127.0.0.1/tcp/0/wss", "--listen-cert");
    assert_refused(&world, "/ip4/127.0.0.1", "an address like");
    assert_refused(&world, "4001", "is not an address");
    assert_eq!(json_of(&world, &["peer", "servers"]).len(), 1);
    (0..16).for_each(|_| drop(world.run_ok(["peer", "listen", ANY_PORT])));
    assert_refused(&world, ANY_PORT, "--stop");
}

#[test]
fn a_relay_is_among_the_servers_and_leads_to_an_introducer() {
    let [relay, hub, world] = std::array::from_fn(|_| World::on_loopback());
    let _relay = relay.up(&[]);
    hub.up(&[]).down();
    let seeds = json!({"peers": [], "signallers": [address_of(&relay)]});
    std::fs::write(hub.data.join("peers.json"), seeds.to_string()).unwrap();
    let introducer = hub.up(&["--introducer"]);
    wait_for("the relay", || introducer.get("/v1/peers/servers")[1]["addresses"][0].is_string());
    assert_eq!(json_of(&hub, &["peer", "servers"])[1]["origin"], "relay");
    let own = hub.run_ok(["peer", "own"]);
    let relayed = own.lines().find(|line| line.contains("/p2p-circuit/p2p/")).unwrap();
    let _node = world.up(&["--peer", relayed]);
    let registered = || introducer.get("/v1/peers/registered")["registrations"][0].clone();
    wait_for("the registration", || registered()["network"] == "127.0.0.0/24");
}

#[test]
fn own_marks_what_only_peers_say() {
    let (world, other) = (World::on_loopback(), World::on_loopback());
    // Without a listener for TCP, a node dials from a port on which it does not listen.
    let _node = world.up(&["--listen", "/ip4/127.0.0.1/udp/0/quic-v1"]);
    let _other = other.up(&[]);
    world.run_ok(["peer", "connect", &address_of(&other)]);
    wait_for("the other's view", || world.run_ok(["peer", "own"]).contains("(as 1 peer sees it)"));
    let own = json_of(&world, &["peer", "own"]);
    assert_eq!((&own[0]["listening"], &own[1]["listening"]), (&json!(true), &json!(false)));
    assert!(own[1]["address"].as_str().unwrap().starts_with("/ip4/127.0.0.1/tcp/"));
}

#[test]
fn the_log_tells_what_has_happened_and_then_what_happens() {
    let [world, friend, stranger] = std::array::from_fn(|_| World::on_loopback());
    let (friend_node, _stranger) = (friend.up(&[]), stranger.up(&[]));
    let friend_at = address_of(&friend);
    let id = split(&friend_at).1;
    let _node = world.up(&["--allow", id]);
    world.run_ok(["peer", "connect", &friend_at]);
    let mut log = Process::start(world.command(["peer", "log"]), false);
    assert!(log.until("connected").contains(id));

    stranger.run(["peer", "connect", &address_of(&world)]);
    let refused = log.until("--allow");
    assert!(refused.contains("refused") && refused.contains(split(&address_of(&stranger)).1));
    world.run_ok(["peer", "disconnect", id]);
    assert!(log.until("disconnected").ends_with(": closed by this node"), "{:?}", log.seen);
    friend_node.down();
    world.run(["peer", "connect", &friend_at]);
    assert!(
        log.until("dial failed").contains(&format!("{id}: Connection refused")),
        "{:?}",
        log.seen
    );

    let recent = json_of(&world, &["peer", "log", "--no-follow"]);
    assert_eq!((&recent[0]["event"], &recent[0]["peer"]), (&json!("connected"), &json!(id)));
    assert!(recent.iter().any(|it| it["event"] == "dial_failed" && it["time"].is_string()));
}
