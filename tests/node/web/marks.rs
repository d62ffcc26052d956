//! Tests of what streams say about themselves: that they are whole, alive, or cut off from the space.

use super::ending::{begin, expect_status, rest};
use super::{Door, PROGRAM, Socket};
use crate::group::{Place, SPACE, ticket};
use crate::world::{Process, World, wait_for};
use serde_json::json;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

const MARKED: &str = "Accept: text/event-stream; marks=1";

/// Starts a proxy for requests without a body, which speaks HTTP/1.0 to the node as nginx does. Returns its URL.
fn proxy(door: &Door, edit_stream: fn(String) -> String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (own, at) = (listener.local_addr().unwrap().to_string(), door.at.clone());
    let url = format!("http://{own}");
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let head: String =
                lines.take_while(|line| !line.is_empty()).map(|line| line + "\r\n").collect();
            if head.is_empty() {
                continue;
            }
            let head = head.replace("HTTP/1.1", "HTTP/1.0").replace(&own, &at);
            let mut node = TcpStream::connect(&at).unwrap();
            write!(node, "{head}\r\n").unwrap();
            let answer = rest(node);
            let answer =
                if answer.contains("text/event-stream") { edit_stream(answer) } else { answer };
            drop(client.write_all(answer.as_bytes()));
        }
    });
    url
}

/// Reads up to a text, and returns all of it.
fn until(stream: &mut impl Read, end: &str) -> String {
    let mut told = Vec::new();
    while !told.ends_with(end.as_bytes()) {
        let mut byte = [0];
        let read = stream.read_exact(&mut byte);
        assert!(read.is_ok(), "no {end:?} in {}", String::from_utf8_lossy(&told));
        told.extend(byte);
    }
    String::from_utf8_lossy(&told).into_owned()
}

#[test]
fn a_stream_that_a_proxy_cuts_between_two_events_is_not_taken_for_whole() {
    let door = Door::open();
    let token = door.token(&["--role", "admin"]);
    let cut = proxy(&door, |it| {
        it[..it.rfind("data: ").or(it.rfind(": end")).unwrap_or(it.len())].to_owned()
    });
    let whole = proxy(&door, |it| it);
    for verb in [
        "log export --events -",
        "log show",
        "log show --all",
        "diff 0 now",
        "agent logs bank",
        "peer log --no-follow",
    ] {
        for (url, code) in [(&cut, 2), (&whole, 0)] {
            let mut command = door.world.command(["--node", url]);
            let ran = command
                .args(verb.split(' '))
                .env_remove("SYNOD_DATA")
                .env("SYNOD_TOKEN", &token)
                .output()
                .unwrap();
            assert_eq!(ran.status.code(), Some(code), "{verb}: {ran:?}");
        }
    }
}

#[test]
fn a_stream_says_why_it_breaks_off() {
    let door = Door::open();
    door.node.post("/v1/spaces", &json!({"name": "gone"}));
    let token = door.token(&["--role", "read"]);
    let [mut left, mut stopped] = ["gone", "local"].map(|space| {
        let mut stream = begin(&door, &token, &format!("GET /v1/changes?space={space}"), MARKED);
        expect_status(&mut stream, 200);
        stream
    });
    door.world.run_ok(["space", "leave", "gone"]);
    until(&mut left, "the node has left the space gone");
    door.node.down();
    until(&mut stopped, ": broken {\"code\":\"stopping\"");
}

/// One test, since each part has to wait for the same ten seconds.
#[test]
fn clients_learn_that_their_node_is_there_and_is_cut_off() {
    let mut places = ["beta", "gamma"].map(Place::new);
    places[0].start().post("/v1/spaces", &json!({"name": SPACE}));
    let ticket = json!({"ticket": ticket(&places[0], json!({}))});
    let world = World::on_loopback();
    let node = world.up(&["--web", "127.0.0.1:0", "--node", "alpha"]);
    node.post("/v1/spaces/join", &ticket);
    places[1].start().post("/v1/spaces/join", &ticket);
    wait_for("voters", || {
        ["alpha", "gamma"].iter().all(|it| places[0].part(it).as_deref() == Some("voter"))
    });
    node.run_agent(&world.program("bank.pl", PROGRAM), "bank", json!({"max_time_ms": 3000}));
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    let door = Door { world, node, at };
    let token = door.token(&["--role", "admin"]);
    let scoped = door.token(&["--role", "write", "--space", SPACE]);
    let follow = |path: &str, lines: &str| {
        let mut stream = begin(&door, &token, &format!("GET /v1/{path}"), lines);
        expect_status(&mut stream, 200);
        stream
    };
    let paths = ["changes", "log?follow=true", "agents/bank/logs?follow=true", "subscribe?topic=a"];
    let mut streams = paths.map(|path| follow(path, MARKED));
    let idle = [
        (MARKED, ": alive\n\n"),
        ("Accept: */*", "\r\n1\r\n\n\r\n"),
        ("Accept: application/cbor-seq; marks=1", "\x65alive"),
    ];
    let idle = idle.map(|(lines, beat)| (follow("log?follow=true&space=local", lines), beat));
    let [mut socket, mut old_socket] = ["synod-marks", "synod"].map(|protocol| {
        let mut socket = Socket::ask(&door.at, &token, protocol).opened();
        socket.send(&json!({"id": 1, "path": "/v1/changes"}));
        socket
    });
    let mut tail = Process::start(door.world.command(["log", "tail", "--all"]), true);

    places.iter_mut().for_each(Place::kill);
    // The first is run in a group, and the second alone.
    for token in [&token, &scoped] {
        let (status, why) = door.ask(token, "POST /v1/transact", &json!({"goal": "grab(bob)"}));
        assert!(status == 503 && why["code"] == "no_quorum", "{why}");
    }
    for (mut stream, beat) in idle {
        assert!(!until(&mut stream, beat).contains("cut_off"));
    }
    for stream in &mut streams {
        until(stream, ": cut_off {\"code\":\"no_quorum\"");
    }
    assert_eq!(socket.next()["cut_off"]["code"], "no_quorum");
    tail.until("follows no leader");
    let stale = door.node.post("/v1/query", &json!({"goal": "true"}));
    assert!(stale["answers"][0]["stale_ms"].is_u64(), "{stale}");

    places[0].start();
    for stream in &mut streams {
        until(stream, ": connected\n\n");
    }
    assert_eq!(socket.next(), json!({"id": 1, "cut_off": null}));
    door.node.broadcast("set(ada, 1)");
    assert_eq!(old_socket.next()["data"]["fact"], "account(ada,1)");
}
