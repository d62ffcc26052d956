//! Tests of requests that are under way when their token ends.

use super::Door;
use crate::world::TIMEOUT;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

/// Sends the head of a request with these further lines.
pub(super) fn begin(door: &Door, token: &str, request: &str, lines: &str) -> BufReader<TcpStream> {
    let mut stream = TcpStream::connect(&door.at).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let head = format!(
        "{request} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n{lines}\r\n\r\n",
        door.at
    );
    stream.write_all(head.as_bytes()).unwrap();
    BufReader::new(stream)
}

pub(super) fn expect_status(stream: &mut impl BufRead, status: u16) {
    let mut line = String::new();
    stream.read_line(&mut line).unwrap();
    assert!(line.starts_with(&format!("HTTP/1.1 {status}")), "{line}");
}

pub(super) fn rest(mut stream: impl Read) -> String {
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).unwrap();
    String::from_utf8_lossy(&bytes).into_owned()
}

#[test]
fn nothing_is_read_or_written_by_a_token_that_has_ended() {
    let door = Door::open();
    let token = door.token(&["--role", "write"]);
    let follow =
        |kind: &str| begin(&door, &token, "GET /v1/log?follow=true", &format!("Accept: {kind}"));
    let mut collected = follow("application/json");
    let mut streams = ["application/cbor-seq", "text/event-stream"].map(follow);
    streams.iter_mut().for_each(|stream| expect_status(stream, 200));
    let endless = "Transfer-Encoding: chunked\r\nExpect: 100-continue";
    let mut lines = begin(&door, &token, "POST /v1/publish/lines?topic=news", endless);
    expect_status(&mut lines, 100);

    let id = door.world.run_ok(["web", "list"]).lines().last().unwrap()[..8].to_owned();
    door.world.run_ok(["web", "revoke", &id]);
    door.node.broadcast("afterwards");
    for stream in streams {
        let told = rest(stream);
        assert!(!told.contains("afterwards"), "{told}");
        assert!(!told.ends_with("\r\n0\r\n\r\n"), "it looks complete: {told}");
    }
    expect_status(&mut collected, 401);
    let told = rest(lines);
    assert!(told.contains("after 0 terms: the token is not valid"), "{told}");
}
