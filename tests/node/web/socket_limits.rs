//! Tests of the limits on WebSockets.

use super::{Door, Socket};
use crate::world::{Node, SYNOD, World, wait_for};
use serde_json::json;
use std::io::{Read, Write};

#[test]
fn sockets_count_as_connections_and_leave_files_to_the_node() {
    let world = World::on_loopback();
    let up = ["-c", "ulimit -n 200; exec \"$0\" up --web 127.0.0.1:0", SYNOD];
    let node = Node::start(world.command_of("sh", up), &world.data);
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    let door = Door { world, node, at };
    let token = door.token(&["--role", "read"]);
    let mut open: Vec<_> = (0..100).map(|_| Socket::open(&door, &token)).collect();
    for _ in 0..100 {
        let (status, why) = door.ask(&token, "GET /v1/status", &json!({}));
        assert_eq!((status, why["code"].as_str()), (503, Some("busy")), "{why}");
    }
    let bearer = format!("Authorization: Bearer {token}");
    for probe in ["GET /livez", "GET /readyz", "GET /metrics"] {
        assert_eq!(door.send(probe, &[&bearer], "").0, 200, "{probe}");
    }
    assert!(door.world.run_ok(["status"]).contains("its limit of 100 connections"));
    open[0].send(&json!({"id": 1, "path": "/v1/status"}));
    assert_eq!(open[0].next()["status"], 200);
    door.world.run_ok(["broadcast", "hello"]);
    open.pop();
    wait_for("a free connection", || door.ask(&token, "GET /v1/status", &json!({})).0 == 200);
}

#[test]
fn a_message_over_the_limit_is_refused_and_the_socket_goes_on() {
    let door = Door::open();
    let mut socket = Socket::open(&door, &door.token(&["--role", "read"]));
    for (id, len, status) in
        [(1, 1 << 20, 200), (2, (1 << 20) + 1, 413), (3, 16 << 20, 413), (4, 99, 200)]
    {
        let asked = json!({"id": id, "path": "/v1/agents"}).to_string();
        socket.send_text(&(" ".repeat(len - asked.len()) + &asked));
        let told = socket.next();
        assert!(told["id"] == id && told["status"] == status, "{told}");
    }
    let head = [&[0x81, 0xff][..], &((16_u64 << 20) + 1).to_be_bytes(), &[0; 4]].concat();
    socket.0.get_mut().write_all(&head).unwrap();
    let mut close = [0; 4];
    socket.0.read_exact(&mut close).unwrap();
    assert_eq!((close[0], u16::from_be_bytes([close[2], close[3]])), (0x88, 1009));
}
