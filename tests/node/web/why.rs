//! What proofs show to the holders of tokens.

use super::{Door, PROGRAM};
use serde_json::json;

#[test]
fn a_proof_has_rules_only_for_administrators() {
    let door = Door::open();
    let open = PROGRAM.replace("on(event", "%").replace(":- exported", "%")
        + "pin :- account(any, hidden).\n";
    door.node.run_agent(&door.world.program("open.pl", &open), "open", json!({}));
    let (ask, admin) = (door.token(&["--role", "ask"]), door.token(&["--role", "admin"]));
    let why = |token: &str, agent, goal| {
        door.ask(token, "POST /v1/why", &json!({"agent": agent, "goal": goal})).1
    };
    for agent in ["bank", "open"] {
        assert!(why(&admin, agent, "is_rich(ada)").to_string().contains("5>100"));
        let told = why(&ask, agent, "is_rich(ada)");
        let text = told.to_string();
        assert!(
            told["result"] == "failed" && !text.contains(">100") && !text.contains(".pl"),
            "{text}"
        );
    }
    assert_eq!(why(&ask, "open", "is_rich(ada)")["steps"][1]["written"]["by"], "bank");
    door.world.run_ok(["transact", "--agent", "open", "assertz(account(any, _))"]);
    door.node.wait_query("open", "pin");
    assert!(!why(&ask, "open", "pin").to_string().contains("hidden"));
    let refused = why(&ask, "bank", "secret(X)");
    assert!(refused["message"].as_str().unwrap().contains("permission_error"), "{refused}");
}
