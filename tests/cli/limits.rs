//! Tests of the control socket's limits: clients that send too much, too slowly, or all at once.

use super::SHOP;
use super::http::{Raw, request};
use crate::world::{World, wait_for};
use serde_json::Value;
use std::time::Instant;
use synod_control::limits::{
    HEAD_TIMEOUT, MAX_BODY_BYTES, MAX_CONNECTIONS, MAX_LISTENING, MAX_REQUESTS,
};

#[test]
fn a_body_that_is_too_large_is_refused() {
    let world = World::new();
    let node = world.up(&[]);
    let code = |(status, body): (u16, Vec<u8>)| {
        let body: Value = serde_json::from_slice(&body).unwrap();
        (status, body["code"].as_str().unwrap().to_owned())
    };
    let mut raw = Raw::connect(&world.data);
    raw.request("POST", "/v1/broadcast", vec![b' '; MAX_BODY_BYTES + 1]);
    assert_eq!(code(raw.answer()), (413, "too_large".to_owned()));

    // A body without a length.
    let mut raw = Raw::connect(&world.data);
    raw.send("POST /v1/broadcast HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n");
    let chunk = format!("10000\r\n{}\r\n", " ".repeat(1 << 16));
    for _ in 0..MAX_BODY_BYTES / (1 << 16) + 1 {
        raw.send(&chunk);
    }
    assert_eq!(code(raw.answer()), (413, "too_large".to_owned()));

    // A body that is shorter than its length.
    let mut raw = Raw::connect(&world.data);
    raw.send("POST /v1/broadcast HTTP/1.1\r\nhost: x\r\ncontent-length: 99999999999\r\n\r\n{}");
    raw.send(vec![b' '; MAX_BODY_BYTES]);
    assert_eq!(code(raw.answer()), (413, "too_large".to_owned()));

    let mut raw = Raw::connect(&world.data);
    raw.send(format!("GET /v1/status HTTP/1.1\r\nhost: {}", "x".repeat(1 << 20)));
    let message = raw.closed();
    assert!(message.starts_with(b"HTTP/1.1 431"), "{}", String::from_utf8_lossy(&message));
    node.get("/v1/status");
}

#[test]
fn a_client_that_is_slow_is_not_waited_for() {
    let world = World::new();
    let node = world.up(&[]);
    let started = Instant::now();
    let mut head = Raw::connect(&world.data);
    head.send("GET /v1/sta");
    let mut body = Raw::connect(&world.data);
    body.send("POST /v1/session HTTP/1.1\r\nhost: x\r\ncontent-length: 20\r\n\r\n{\"label\":");
    let mut idle = Raw::connect(&world.data);
    idle.request("GET", "/v1/agents", "");
    assert_eq!(idle.answer(), (200, b"[]".to_vec()));
    // Other clients are served meanwhile.
    node.get("/v1/status");
    assert!(started.elapsed() < HEAD_TIMEOUT);

    let (status, message) = body.answer();
    let message: Value = serde_json::from_slice(&message).unwrap();
    assert_eq!((status, &message["code"]), (408, &"slow".into()), "{message}");
    head.closed();
    assert_eq!(idle.closed(), b"");
    assert!(started.elapsed() >= HEAD_TIMEOUT);
}

#[test]
fn more_requests_than_there_is_room_for_are_told_so() {
    let world = World::new();
    let node = world.up(&[]);
    let propose = || {
        let mut raw = Raw::connect(&world.data);
        raw.send("POST /v1/propose HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n");
        assert_eq!(raw.answer().0, 200);
        raw
    };
    let mut streams: Vec<Raw> = std::iter::repeat_with(propose).take(MAX_REQUESTS).collect();
    let agents = || request(&world.data, "GET", "/v1/agents", "");
    let (status, message) = agents();
    assert_eq!((status, &message["code"]), (503, &"busy".into()), "{message}");
    let ran = world.run(["agent", "list"]);
    assert_eq!(ran.code, 2);
    assert!(ran.stderr.starts_with("synod: ") && ran.stderr.contains("try again"), "{ran:?}");
    // The status is available all the same.
    node.get("/v1/status");
    streams.pop();
    wait_for("room", || agents().0 == 200);
}

#[test]
fn who_listens_takes_no_request_s_place() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let paths = [
        "/v1/subscribe?topic=news",
        "/v1/changes",
        "/v1/changes?predicate=stock/2",
        "/v1/agents/shop/logs?follow=true",
    ];
    let listen = |path: &str| {
        let mut raw = Raw::connect(&world.data);
        raw.request("GET", path, "");
        (raw.answer(), raw)
    };
    let mut listening = Vec::new();
    for path in paths.iter().cycle().take(MAX_LISTENING) {
        let ((status, message), raw) = listen(path);
        assert_eq!(status, 200, "{}", String::from_utf8_lossy(&message));
        listening.push(raw);
    }
    for path in paths {
        let ((status, message), _) = listen(path);
        let message = String::from_utf8_lossy(&message).into_owned();
        assert!(status == 503 && message.contains("clients listen already"), "{message}");
    }
    // Other requests have their full limit.
    node.broadcast("arrived(nut, 1)");
    assert_eq!(node.wait_query("shop", "stock(nut, N)"), ["N = 1"]);
    let agents = || {
        let mut raw = Raw::connect(&world.data);
        raw.request("GET", "/v1/agents", "");
        raw
    };
    let mut asked: Vec<Raw> = std::iter::repeat_with(agents).take(MAX_REQUESTS / 2).collect();
    assert!(asked.iter_mut().all(|raw| raw.answer().0 == 200));
    listening.pop();
    wait_for("room", || listen(paths[0]).0.0 == 200);
}

#[test]
fn connections_beyond_the_bound_wait_for_their_turn() {
    let world = World::new();
    let _node = world.up(&[]);
    let mut open: Vec<Raw> =
        std::iter::repeat_with(|| Raw::connect(&world.data)).take(MAX_CONNECTIONS + 40).collect();
    for raw in &mut open {
        raw.request("GET", "/v1/agents", "");
    }
    // The first ones keep their connections until they have read their answers.
    while !open.is_empty() {
        let mut raw = open.remove(0);
        assert_eq!(raw.answer(), (200, b"[]".to_vec()));
    }
}
