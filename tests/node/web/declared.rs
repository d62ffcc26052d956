//! Tests of all routes that the OpenAPI document names, against the role and the reach that each declares.

use super::{Door, PROGRAM};
use serde_json::{Value, json};

fn operations(door: &Door) -> Vec<(String, Value)> {
    let document = door.node.get("/v1/openapi.json");
    let mut all = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let path = path
                .replace("{name}", "foreign")
                .replace("{agent}", "foreign")
                .replace(['{', '}'], "");
            all.push((format!("{} {path}", method.to_uppercase()), operation.clone()));
        }
    }
    assert!(all.len() > 60, "{}", all.len());
    all
}

/// Returns a value that has only what its schema requires.
fn least(document: &Value, schema: &Value) -> Value {
    if let Some(name) = schema["$ref"].as_str() {
        return least(document, document.pointer(&name[1..]).unwrap());
    }
    let choices = ["/enum/0", "/oneOf/0/const", "/oneOf/0/enum/0"];
    if let Some(first) = choices.iter().find_map(|it| schema.pointer(it)) {
        return first.clone();
    }
    match schema["type"].as_str() {
        Some("object") => {
            let names = schema["required"].as_array().into_iter().flatten();
            let names = names.filter_map(Value::as_str);
            names.map(|name| (name, least(document, &schema["properties"][name]))).collect()
        }
        Some("array") => json!([]),
        Some("boolean") => json!(true),
        Some("integer" | "number") => json!(1),
        _ => json!("true"),
    }
}

#[test]
fn a_lesser_token_is_refused_at_every_route() {
    let door = Door::open();
    let lesser = [
        ("x-role", "ask", door.token(&["--role", "read"])),
        ("x-role", "write", door.token(&["--role", "ask"])),
        ("x-role", "admin", door.token(&["--role", "write"])),
        (
            "x-reach",
            "space",
            door.token(&["--role", "write", "--space", "local", "--agent", "bank"]),
        ),
        ("x-reach", "node", door.token(&["--role", "write", "--space", "local"])),
    ];
    for (route, operation) in operations(&door) {
        assert_eq!(door.send(&route, &[], "").0, 401, "{route}");
        for (.., token) in lesser.iter().filter(|(key, needed, _)| operation[key] == *needed) {
            let authorization = format!("Authorization: Bearer {token}");
            assert_eq!(door.send(&route, &[&authorization], "").0, 403, "{route}");
        }
    }
}

#[test]
fn no_route_lets_a_token_for_one_space_into_another() {
    let door = Door::open();
    door.world.run_ok(["space", "create", "foreign"]);
    let program = door.world.program("foreign.pl", PROGRAM);
    door.world.run_ok(["run", &program, "--space", "foreign", "--detach"]);
    let token = door.token(&["--role", "write", "--space", "local"]);
    let document = door.node.get("/v1/openapi.json");
    for (route, operation) in
        operations(&door).into_iter().filter(|(_, it)| it["x-reach"] != "node")
    {
        let parameters = operation["parameters"].as_array().unwrap();
        let needed = parameters.iter().filter(|it| it["in"] == "query" && it["required"] == true);
        let query: String =
            needed.map(|it| format!("&{}=1", it["name"].as_str().unwrap())).collect();
        let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
        let mut body =
            if schema.is_null() || *schema == true { json!({}) } else { least(&document, schema) };
        body["space"] = json!("foreign");
        let (status, answer) = door.ask(&token, &format!("{route}?space=foreign{query}"), &body);
        let is_kept_out = match status {
            // A token is of no use at a route for signed requests.
            401 => operation["x-role"].is_null(),
            403 => answer["message"] == "the token is for the space local only",
            404 => {
                route.ends_with("/more") || answer.to_string().contains("which the token is for")
            }
            200 => {
                parameters.iter().all(|it| it["schema"]["type"] == "boolean")
                    && !answer.to_string().contains("foreign")
            }
            _ => false,
        };
        assert!(is_kept_out, "{route}: {status} {answer}");
    }
}

#[test]
fn a_token_for_an_agent_is_not_told_the_warnings_about_its_program() {
    let door = Door::open();
    let text = ":- use_module(library(synod)).\non(event(_, _, go)) :- secret_step.\n";
    door.world.run_ok(["run", &door.world.program("app.pl", text), "--detach"]);
    assert!(door.node.get("/v1/agents").to_string().contains("secret"));
    let token = door.token(&["--role", "ask", "--space", "local", "--agent", "app"]);
    for route in ["GET /v1/agents", "GET /v1/status"] {
        let told = door.ask(&token, route, &json!({})).1.to_string();
        assert!(told.contains("running") && !told.contains("secret"), "{told}");
    }
}
