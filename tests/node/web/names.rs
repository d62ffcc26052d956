//! Tests of tokens for one space, when a name comes to mean something else.

use super::{Door, Socket};
use serde_json::{Value, json};

#[test]
fn a_token_does_not_pass_to_the_next_space_of_its_name() {
    let door = Door::open();
    let token = || door.token(&["--role", "read", "--space", "team"]);
    let pattern = json!({"pattern": "p(_)"});
    let read = |token: &str| door.ask(token, "POST /v1/facts", &pattern).0;
    let early = token();
    door.world.run_ok(["space", "create", "team"]);
    let unused = token();
    let mut socket = Socket::open(&door, &early);
    assert_eq!(read(&early), 200);
    door.world.run_ok(["space", "leave", "team"]);
    door.world.run_ok(["space", "create", "team"]);
    assert_eq!([read(&early), read(&unused), read(&token())], [401, 401, 200]);
    socket.send(&json!({"id": 1, "method": "POST", "path": "/v1/facts", "body": pattern}));
    let told = socket.next().to_string();
    assert!(told.contains("an earlier space"), "{told}");
}

#[test]
fn the_log_of_an_agent_has_nothing_of_its_namesake_in_another_space() {
    let door = Door::open();
    door.world.run_ok(["space", "create", "public"]);
    let token = door.token(&["--role", "read", "--space", "public"]);
    for space in ["local", "public"] {
        let text = format!(":- use_module(library(synod)).\non(start) :- write(of_{space}), nl.\n");
        door.world.run_ok([
            "run",
            "--detach",
            "--space",
            space,
            &door.world.program("main.pl", &text),
        ]);
        let line = format!("of_{space}");
        crate::world::wait_for(&line, || {
            door.world.run_ok(["agent", "logs", "main"]).contains(&line)
        });
        door.world.run_ok(["agent", "stop", "main"]);
    }
    let (_, log) = door.ask(&token, "GET /v1/agents/main/logs?tail=99", &Value::Null);
    assert!(
        log.to_string().contains("of_public") && !log.to_string().contains("of_local"),
        "{log}"
    );
}
