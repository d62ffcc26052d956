//! Test of what a visitor learns of a program that does not load.

use super::Door;
use serde_json::json;

#[test]
fn the_errors_of_a_program_are_not_told_to_its_visitors() {
    let Door { world, node, .. } = Door::open();
    let path = world.program(
        "shop.pl",
        ":- use_module(library(synod)).\n:- exported(price(-cents:integer)).\nprice(3).\n",
    );
    node.run_kept(&path, "shop", json!({}));
    node.down();
    world.program("shop.pl", "secret_rule(.\n");
    let node = world.up(&["--web", "127.0.0.1:0"]);
    node.wait_agent("shop", |agent| agent["state"] == "failed");
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    let door = Door { world, node, at };
    let told = |limits: &[&str]| {
        let goal = json!({"goal": "price(X)", "agent": "shop"});
        door.ask(&door.token(limits), "POST /v1/query", &goal).1.to_string()
    };
    assert!(told(&["--role", "admin"]).contains("shop.pl"));
    let visitor = told(&["--role", "ask", "--agent", "shop"]);
    assert!(visitor.contains("cannot be loaded") && !visitor.contains("shop.pl"), "{visitor}");
}
