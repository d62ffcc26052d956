//! Tests of goals whose answers are asked for one by one, with tokens for one space.

use super::Door;
use super::ending::{begin, expect_status, rest};
use serde_json::json;
use std::io::Write;

#[test]
fn a_token_for_a_space_goes_on_with_its_own_goals_only() {
    let door = Door::open();
    door.node.broadcast("set(bob, 1)");
    door.node.wait_query("bank", "account(bob, 1)");
    let [own, other] = [(); 2].map(|()| door.token(&["--role", "ask", "--space", "local"]));
    let goal = json!({"goal": "accounts(Name, _)", "limit": 2, "step": "mine"}).to_string();
    let lines = format!("Content-Type: application/json\r\nContent-Length: {}", goal.len());
    let mut answers = begin(&door, &own, "POST /v1/query", &lines);
    answers.get_mut().write_all(goal.as_bytes()).unwrap();
    expect_status(&mut answers, 200);
    let more = |token: &str| door.ask(token, "POST /v1/goals/mine/more", &json!({})).0;
    assert_eq!([more(&other), more(&own)], [404, 200]);
    assert!(rest(answers).contains("Name = bob"));
}
