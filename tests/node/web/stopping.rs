//! Tests of what clients on the network learn of a node that stops.

use super::ending::{begin, expect_status, rest};
use super::{Door, Socket};
use crate::support::{cannot_run, installed, skip};
use crate::world::{Process, RunOutput, SYNOD, World};
use serde_json::json;

/// One client by itself is often served in time, even by a node that does not wait for it.
const CLIENTS: usize = 64;

#[test]
fn a_node_tells_every_stream_that_it_stops_before_it_exits() {
    let door = Door::open();
    let token = door.token(&["--role", "read"]);
    let streams = [(); CLIENTS].map(|()| {
        let mut stream =
            begin(&door, &token, "GET /v1/changes", "Accept: text/event-stream; marks=1");
        expect_status(&mut stream, 200);
        stream
    });
    door.node.down();
    for told in streams.map(rest) {
        assert!(told.contains(": broken {\"code\":\"stopping\""), "{told}");
    }
}

#[test]
fn a_node_ends_the_requests_of_every_socket_before_it_exits() {
    let door = Door::open();
    let token = door.token(&["--role", "read"]);
    let sockets = [(); CLIENTS].map(|()| {
        let mut socket = Socket::open(&door, &token);
        socket.send(&json!({"id": 1, "path": "/v1/changes"}));
        // Its answer shows that the first request has been read.
        socket.send(&json!({"id": 2, "path": "/v1/spaces"}));
        assert_eq!(socket.next()["id"], 2);
        socket
    });
    door.node.down();
    for mut socket in sockets {
        let last = socket.next();
        assert!(last["end"] == true && last["data"]["code"] == "stopping", "{last}");
    }
}

#[test]
fn down_stops_a_node_whose_process_id_means_another_process_here() {
    const TEST: &str = "down for a node in a PID namespace";
    if !installed("unshare") {
        return skip(TEST, "`unshare` is not installed");
    }
    let world = World::on_loopback();
    let contained = || world.command_of("unshare", ["--pid", "--map-root-user", "--kill-child"]);
    if !contained().arg("true").output().unwrap().status.success() {
        return cannot_run(TEST, "this user may make no PID namespace");
    }
    for is_remote in [false, true] {
        let mut up = contained();
        up.args([SYNOD, "up", "--web", "127.0.0.1:0"]);
        let mut node = Process::start(up, false);
        node.until("listening on");
        let mut down = world.command(["down"]);
        if is_remote {
            let url = world.run_ok(["web", "url"]);
            let token = world.run_ok(["web", "token", "--role", "admin"]);
            down.env("SYNOD_URL", url.trim()).env("SYNOD_TOKEN", token.trim());
            down.env_remove("SYNOD_DATA");
        }
        let ran = RunOutput::from(down.output().unwrap());
        assert_eq!(ran.code, 0, "{ran:?}");
        assert_eq!(node.wait(), 0);
    }
}
