//! Tests of the control API over the network: who gets in, and what each token lets its holder do.

mod acting;
mod apart;
mod broken;
mod callers;
mod cluster;
mod declared;
mod deploy;
mod ending;
mod export_calls;
mod jwt;
mod marks;
mod names;
mod needs;
mod proxied;
mod repair;
mod restored_cluster;
mod results;
mod rpc;
mod scaling;
mod shares;
mod socket;
mod socket_limits;
mod steps;
mod stopping;
mod user_errors;
mod webhooks;
mod whole;
mod why;
mod writes;

use crate::support::{installed, skip};
use crate::world::{Node, TIMEOUT, World, wait_for};
use serde_json::{Value, json};
use socket::Socket;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(account/2).
:- exported([account(+name:atom, -balance:integer), accounts(-name:atom, -balance:integer), rich(-name:atom)]).
:- exported([is_rich(+name:atom), grab(+name:atom), grab_whole(+name:atom)]).
on(event(_, _, set(Name, Balance))) :- retractall(account(Name, _)), assertz(account(Name, Balance)).
accounts(Name, B) :- account(Name, B).
rich(Name) :- is_rich(Name).
is_rich(Name) :- account(Name, B), B > 100.
grab(Name) :- assertz(account(Name, 1)).
grab_whole(Name) :- transaction(grab(Name)).
secret(42).
";

/// A node that serves its API, with an agent.
struct Door {
    world: World,
    node: Node,
    at: String,
}

impl Door {
    fn open() -> Self {
        let world = World::on_loopback();
        let node = world.up(&["--web", "127.0.0.1:0", "--web-origin", "https://app.example.org"]);
        node.run_agent(&world.program("bank.pl", PROGRAM), "bank", json!({}));
        node.broadcast("set(ada, 5)");
        node.wait_query("bank", "account(ada, 5)");
        let url = world.run_ok(["web", "url"]);
        let at = url.trim().strip_prefix("http://").unwrap().to_owned();
        Self { world, node, at }
    }

    fn token(&self, args: &[&str]) -> String {
        let args = ["web", "token"].iter().chain(args);
        self.world.run_ok(args).trim().to_owned()
    }

    /// Sends a request with these lines in its head. Returns the status, the head and the body.
    fn send(&self, request: &str, lines: &[&str], body: &str) -> (u16, String, String) {
        let mut socket = TcpStream::connect(&self.at).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut head = format!("{request} HTTP/1.1\r\nConnection: close\r\n");
        if !lines.iter().any(|line| line.starts_with("Host:")) {
            head += &format!("Host: {}\r\n", self.at);
        }
        lines.iter().for_each(|line| head += &format!("{line}\r\n"));
        head += &format!("Content-Length: {}\r\n\r\n", body.len());
        socket.write_all((head + body).as_bytes()).unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), head.to_lowercase(), body.to_owned())
    }

    fn ask(&self, token: &str, request: &str, body: &Value) -> (u16, Value) {
        let authorization = format!("Authorization: Bearer {token}");
        let lines = [&*authorization, "Accept: application/json"];
        let (status, _, answer) = self.send(request, &lines, &body.to_string());
        (status, serde_json::from_str(&answer).unwrap_or_default())
    }
}

#[test]
fn nobody_gets_in_by_another_name_from_another_page_or_without_a_token() {
    let door = Door::open();
    let token = format!("Authorization: Bearer {}", door.token(&["--role", "admin"]));
    let status = |lines: &[&str]| door.send("GET /v1/status", lines, "").0;
    assert_eq!(status(&[&token]), 200);
    assert_eq!(status(&[]), 401);
    assert_eq!(status(&["Authorization: Bearer synod_guess"]), 401);
    // A page whose name leads here, and a page of another port.
    assert_eq!(status(&[&token, "Host: evil.example:7600"]), 421);
    assert_eq!(status(&[&token, "Origin: http://127.0.0.1:1"]), 403);
    assert_eq!(status(&[&token, &format!("Origin: http://{}", door.at)]), 200);
    let page = "Origin: https://app.example.org";
    let (code, head, _) = door.send("OPTIONS /v1/status", &[page], "");
    assert_eq!(code, 200);
    assert!(head.contains("access-control-allow-origin: https://app.example.org"), "{head}");
    let (_, head, _) =
        door.send("OPTIONS /v1/status", &[page, "Access-Control-Request-Headers: traceparent"], "");
    assert!(head.contains("access-control-allow-headers: traceparent"), "{head}");
    let (code, head, _) = door.send("OPTIONS /v1/status", &["Origin: https://evil.example"], "");
    assert!(code == 403 && !head.contains("access-control-allow-origin"), "{head}");
    let (code, head, _) = door.send("GET /v1/status", &[&token, page], "");
    assert!(code == 200 && head.contains("access-control-allow-origin"), "{head}");
    assert!(head.contains("x-accel-buffering: no"), "{head}");
    // One that is revoked is out at once, and others are known after a start.
    let id = door.world.run_ok(["web", "list"]);
    let id = id.lines().last().unwrap().split(' ').next().unwrap().to_owned();
    let other = door.token(&["--role", "read"]);
    door.world.run_ok(["web", "revoke", &id]);
    assert_eq!(status(&[&token]), 401);
    assert_eq!(door.ask(&other, "GET /v1/status", &json!({})).0, 200);
}

#[test]
fn the_console_is_there_for_whoever_has_a_token() {
    let door = Door::open();
    let (code, head, page) = door.send("GET /", &[], "");
    assert!(code == 200 && page.contains("\"./console/main.js"), "{page}");
    assert!(head.contains("content-security-policy: default-src 'self'"), "{head}");
    let (code, head, _) = door.send("GET /console/main.js", &[], "");
    assert!(code == 200 && head.contains("text/javascript"), "{head}");
    assert_eq!(door.send("GET /console/../web-tokens.json", &[], "").0, 404);
    // Capabilities add tabs.
    assert!(page.contains("&quot;id&quot;:&quot;tunnels&quot;"), "{page}");
    let (code, head, module) = door.send("GET /console/tabs/tunnels.js", &[], "");
    assert!(
        code == 200
            && head.contains("text/javascript")
            && module.contains("export function create")
    );
    assert_eq!(door.send("GET /", &["Host: evil.example"], "").0, 421);
    let link = door.world.run_ok(["web", "open", "--role", "read"]);
    let token = link.trim().strip_prefix(&format!("http://{}/#", door.at)).unwrap();
    assert_eq!(door.ask(token, "GET /v1/status", &json!({})).0, 200);
    assert_eq!(door.ask(token, "POST /v1/shutdown", &json!({})).0, 403);
}

#[test]
fn a_folder_is_served_with_what_pages_import_and_nothing_beside_it() {
    let world = World::new();
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("pages");
    std::fs::create_dir_all(pages.join("more")).unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    write("secret.txt", "secret");
    write("pages/index.html", "<p>Hello");
    write("pages/more/index.html", "<p>More");
    write("pages/Grüße a.js", "export {};");
    write("pages/.env", "secret");
    std::os::unix::fs::symlink("../secret.txt", pages.join("out.txt")).unwrap();
    std::os::unix::fs::symlink("more/index.html", pages.join("in.html")).unwrap();
    let node = world.up(&["--web", "127.0.0.1:0", "--web-files", pages.to_str().unwrap()]);
    let at = world.run_ok(["web", "url"]).trim().strip_prefix("http://").unwrap().to_owned();
    let door = Door { world, node, at };
    let get = |path: &str| door.send(&format!("GET {path}"), &[], "");

    let (status, head, body) = get("/files/");
    assert!(status == 200 && body == "<p>Hello", "{head}{body}");
    assert!(head.contains("text/html") && head.contains("'wasm-unsafe-eval'"), "{head}");
    let (status, head, _) = get("/files/more");
    assert!(status == 308 && head.contains("location: ./more/"), "{head}");
    // Some clients do not escape what is not ASCII.
    let (status, head, _) = get("/files/more?for=zoë");
    assert!(status == 308 && head.contains("location: ./more/?for=zoë"), "{head}");
    assert_eq!(get("/files/more/").2, "<p>More");
    assert_eq!(get("/files/in.html").2, "<p>More");
    let (status, head, _) = get("/files/Gr%C3%BC%C3%9Fe%20a.js");
    assert!(status == 200 && head.contains("text/javascript"), "{head}");
    // Who has it already gets it again only when it has changed.
    let tag = head.lines().find_map(|line| line.strip_prefix("etag: ")).unwrap();
    let known = format!("If-None-Match: {tag}");
    let again = || door.send("GET /files/Gr%C3%BC%C3%9Fe%20a.js", &[&known], "").0;
    assert_eq!(again(), 304);
    write("pages/Grüße a.js", "export const changed = true;");
    assert_eq!(again(), 200);
    for path in [
        "/files/../secret.txt",
        "/files/%2e%2e/secret.txt",
        "/files/..%2fsecret.txt",
        "/files/more/../../secret.txt",
        "/files//secret.txt/..",
        "/files/out.txt",
        "/files/.env",
        "/files/index.html%00",
        "/files/none.html",
    ] {
        let (status, _, body) = get(path);
        assert!(status == 404 && !body.starts_with("secret"), "{path}: {status} {body}");
    }
    assert_eq!(door.send("GET /files/", &["Host: evil.example"], "").0, 421);
    assert_eq!(door.send("GET /files/", &["Origin: http://evil.example"], "").0, 403);
    assert_eq!(door.send("HEAD /files/index.html", &[], "").0, 200);
    assert_eq!(door.send("HEAD /files/.identity.json", &[], "").0, 401);
    assert_eq!(door.send("POST /files/index.html", &[], "").0, 401);
    let (status, head, module) = get("/client/agent.js");
    assert!(status == 200 && head.contains("text/javascript") && module.contains("runAgent"));
    assert_eq!(get("/client/agent/none.js").0, 404);
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/js/synod")).unwrap()
    {
        let path = format!("/client/synod/{}", file.unwrap().file_name().to_string_lossy());
        assert_eq!(get(&path).0, 200, "{path}");
    }
}

#[test]
fn a_token_lets_its_holder_do_what_its_role_says() {
    let door = Door::open();
    let [read, ask, write, admin] =
        ["read", "ask", "write", "admin"].map(|role| door.token(&["--role", role]));
    let query = |token: &str, goal: &str| {
        let (status, answer) = door.ask(token, "POST /v1/query", &json!({ "goal": goal }));
        (status, answer.to_string())
    };
    assert_eq!(door.ask(&read, "GET /v1/peers/id", &json!({})).0, 200);
    let facts = json!({"pattern": "account(_, _)"});
    assert_eq!(door.ask(&read, "POST /v1/facts", &facts).1["facts"][0]["text"], "account(ada,5)");
    assert_eq!(query(&read, "account(ada, B)").0, 403);
    assert!(query(&ask, "account(ada, B)").1.contains("B = 5"));
    // What is not exported is for administrators.
    let (status, why) = query(&ask, "secret(X)");
    assert!(status == 422 && why.contains("permission_error(call,remote,secret/1)"), "{why}");
    assert!(query(&admin, "secret(X)").1.contains("X = 42"));
    let (status, why) = query(&ask, "grab_whole(bob)");
    assert!(status == 422 && why.contains("permission_error(modify,read_only,goal)"), "{why}");
    assert_eq!(query(&write, "grab_whole(bob)").0, 200);
    // Nobody but the program decides what is written together.
    let transact =
        |goal: &str| door.ask(&write, "POST /v1/transact", &json!({"goal": goal, "agent": "bank"}));
    assert!(query(&write, "grab(cy)").1.contains("outside_transaction"));
    for goal in ["grab(cy) ; true", "\\+ grab(cy)", "grab_whole(cy), 1 = 2"] {
        assert!(transact(goal).1.to_string().contains("combined_goals"), "{goal}");
    }
    for goal in ["grab(ed)", "grab_whole(fay)"] {
        assert_eq!(transact(goal).1["succeeded"], true, "{goal}");
    }
    assert_eq!(
        door.node.query("bank", "account(cy, _) ; account(ed, _) ; account(fay, _)").len(),
        2
    );
    let call = json!({"goal": "secret(X)", "agent": "bank"});
    assert_eq!(door.ask(&write, "POST /v1/call", &call).0, 422);
    assert_eq!(door.ask(&admin, "POST /v1/call", &call).0, 200);
    let event = json!({"term": "set(ada, 500)"});
    assert_eq!(door.ask(&ask, "POST /v1/broadcast", &event).0, 403);
    assert_eq!(door.ask(&write, "POST /v1/broadcast", &event).0, 200);
    door.node.wait_query("bank", "rich(ada)");
    assert_eq!(door.ask(&write, "POST /v1/shutdown", &json!({})).0, 403);
    assert_eq!(door.ask(&write, "GET /v1/web/tokens", &json!({})).0, 403);

    door.node.run_agent(&door.world.program("other.pl", PROGRAM), "other", json!({}));
    let local = door.token(&["--role", "ask", "--agent", "bank"]);
    assert!(query(&local, "rich(X)").1.contains("X = ada"));
    for other in
        [json!({"goal": "rich(X)", "agent": "x"}), json!({"goal": "rich(X)", "space": "x"})]
    {
        assert_eq!(door.ask(&local, "POST /v1/query", &other).0, 403);
    }
    // It is told of nothing else.
    let told = |path: &str| {
        let (code, told) = door.ask(&local, path, &json!({}));
        assert_eq!(code, 200, "{path} {told}");
        told
    };
    let names = |all: &Value| {
        let all = all.as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap().to_owned());
        all.collect::<Vec<_>>()
    };
    assert_eq!(names(&told("GET /v1/agents")), ["bank"]);
    let mut socket = Socket::open(&door, &local);
    socket.send(&json!({"id": 1, "path": "/v1/agents"}));
    assert_eq!(names(&socket.next()["data"]), ["bank"]);
    assert_eq!(names(&told("GET /v1/spaces")), ["local"]);
    assert_eq!(names(&told("GET /v1/status")["agents"]), ["bank"]);
    for about in ["logs", "letters", "predicates", "rebuild"] {
        assert_eq!(door.ask(&local, &format!("GET /v1/agents/bank/{about}"), &json!({})).0, 403);
    }
    let past = json!({"goal": "rich(X)", "agent": "bank", "as_of": 1});
    assert_eq!(door.ask(&local, "POST /v1/query", &past).0, 403);
    assert_eq!(door.ask(&ask, "POST /v1/query", &past).0, 200);
    assert_eq!(door.ask(&local, "GET /v1/agents/other/logs", &json!({})).0, 403);
    assert_eq!(door.ask(&local, "GET /v1/peers/known", &json!({})).0, 403);
    assert_eq!(door.ask(&local, "POST /v1/broadcast", &event).0, 403);
    let space = door.token(&["--role", "read", "--space", "local"]);
    assert_eq!(door.ask(&space, "GET /v1/log?to=2", &json!({})).0, 200);
    assert_eq!(door.ask(&space, "GET /v1/log?space=x", &json!({})).0, 403);
    assert_ne!(door.ask(&space, "GET /v1/log?sp%61ce=x", &json!({})).0, 200);
}

#[test]
fn only_an_administrator_makes_a_node_join_the_network() {
    let world = World::new();
    let node = world.up(&["--web", "127.0.0.1:0"]);
    let at = world.run_ok(["web", "url"]).trim().strip_prefix("http://").unwrap().to_owned();
    let door = Door { world, node, at };
    let token = door.token(&["--role", "write"]);
    for path in ["peers/id", "peers/own", "groups/members?group=a", "files/search"] {
        // A build may lack groups and files.
        let (status, why) = door.ask(&token, &format!("GET /v1/{path}"), &json!({}));
        assert!(matches!(status, 403 | 404), "{path}: {why}");
    }
    assert!(door.node.get("/v1/status")["net"].is_null());
}

/// It exports nothing, and its own predicates use other agents.
const FRONT: &str = "
:- use_module(library(synod)).
:- replicated(account/2).
look(Agent, B) :- Agent::account(ada, B).
take(Agent) :- Agent::grab(eve).
";

#[test]
fn the_limits_of_a_token_hold_for_all_that_its_goal_calls() {
    let door = Door::open();
    let other = World::on_loopback();
    let member = other.up(&[]);
    door.world.run_ok(["space", "create", "app"]);
    let ticket = door.world.run_ok(["space", "ticket", "app"]);
    other.run_ok(["space", "join", ticket.trim()]);
    let run = |world: &World, file: &str, text: &str| {
        world.run_ok(["run", &world.program(file, text), "--space", "app", "--detach"]);
    };
    run(&door.world, "front.pl", FRONT);
    run(&door.world, "till.pl", PROGRAM);
    run(&other, "far.pl", FRONT);
    door.node.query("till", "grab(ada)");
    let solve = |token: &str, path: &str, agent: &str, goal: &str| {
        door.ask(token, &format!("POST /v1/{path}"), &json!({"goal": goal, "agent": agent}))
            .1
            .to_string()
    };
    let says = |told: String, text: &str| assert!(told.contains(text), "{told}");
    let [all, space, front, far] = [
        &[][..],
        &["--space", "app"],
        &["--agent", "front"],
        &["--space", "app", "--agent", "far"],
    ]
    .map(|limits| door.token(&[&["--role", "write"], limits].concat()));
    says(solve(&all, "query", "front", "look(bank, B)"), "B = 5");
    says(solve(&space, "query", "front", "look(till, B)"), "B = 1");
    for path in ["query", "transact", "live"] {
        says(solve(&space, path, "front", "look(bank, B)"), "existence_error(agent,bank)");
        says(solve(&front, path, "front", "look(till, B)"), "existence_error(agent,till)");
        says(solve(&front, path, "front", "bank::account(N, B)"), "permission_error(call,remote");
    }
    says(solve(&space, "query", "bank", "rich(X)"), "no agent bank runs here in the space app");
    let get = |token: &str, path: &str| door.ask(token, &format!("GET {path}"), &json!({}));
    for about in ["logs", "letters"] {
        assert_eq!(get(&space, &format!("/v1/agents/till/{about}")).0, 200);
        assert_eq!(get(&space, &format!("/v1/agents/bank/{about}")).0, 404);
    }
    // A session is its opener's, and of one space.
    let open = |space: &str| {
        let mut once =
            door.ask(&all, "POST /v1/session", &json!({"label": "me", "space": space})).1;
        once["seq"] = json!(1);
        once
    };
    let (mine, yours) = (open("app"), open("app"));
    let guessed = json!({"session": yours["session"], "seq": 1});
    let borrowed = json!({"session": yours["session"], "seq": 1, "proof": mine["proof"]});
    for (once, status) in [(&guessed, 403), (&borrowed, 409), (&open("local"), 409), (&mine, 200)] {
        let event = json!({"term": "hello", "space": "app", "once": once});
        assert_eq!(door.ask(&all, "POST /v1/broadcast", &event).0, status, "{once}");
        for agent in ["till", "far"] {
            let goal = json!({"goal": "account(ada, _)", "agent": agent, "once": once});
            let (told, why) = door.ask(&all, "POST /v1/transact", &goal);
            // The agent of the other node is looked for in the space of the session.
            assert!(told == status || (agent, told, status) == ("far", 404, 409), "{once} {why}");
        }
    }
    for (proof, status) in [(&mine["proof"], 200), (&yours["proof"], 404)] {
        let path = format!("/v1/outcome/{}-1?proof={}", mine["session"], proof.as_str().unwrap());
        assert_eq!(get(&space, &path).0, status);
    }
    let event = json!({"term": "hello", "space": "app", "once": yours});
    assert_eq!(member.post("/v1/broadcast", &event)["outcome"], "committed");
    says(get(&front, "/v1/log").1.to_string(), "made without --agent");
    let remark = |names: &[&str]| {
        door.world.run([&["web", "token", "--role", "ask"], names].concat()).stderr
    };
    says(remark(&["--space", "ap"]), "no space ap yet");
    says(remark(&["--space", "app", "--agent", "bank"]), "no agent bank in app yet");
    let ask = door.token(&["--role", "ask"]);
    says(solve(&ask, "query", "front", "take(bank)"), "read_only");
    let pengine = json!({"ask": "bank::grab(eve)", "application": "front", "format": "json"});
    says(door.ask(&ask, "POST /pengine/create", &pengine).1.to_string(), "permission_error");
    // On another node.
    wait_for("the agent of the other node", || {
        solve(&space, "query", "far", "look(till, B)").contains("B = 1")
    });
    says(solve(&space, "query", "far", "look(bank, B)"), "existence_error(agent,bank)");
    says(solve(&far, "query", "far", "look(till, B)"), "existence_error(agent,till)");
    says(solve(&all, "query", "far", "open('far.pl', read, _)"), "call,remote,open/3");
}

#[test]
fn the_command_line_asks_a_node_elsewhere() {
    let door = Door::open();
    let (url, token) = (format!("http://{}", door.at), door.token(&["--role", "write"]));
    let elsewhere = World::new();
    let ask = |args: &[&str]| {
        let mut all = vec!["--node", &url];
        all.extend(args);
        let mut command = elsewhere.command(all);
        command.env_remove("SYNOD_DATA").env("SYNOD_TOKEN", &token);
        let output = command.output().unwrap();
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    };
    assert!(ask(&["status"]).1.contains("bank"));
    assert_eq!(ask(&["broadcast", "set(bob, 7)"]).0, 0);
    door.node.wait_query("bank", "account(bob, 7)");
    assert_eq!(ask(&["query", "account(bob, B)"]).1, "B = 7.\n");
    assert_eq!(ask(&["facts", "account(bob, _)"]).1, "account(bob,7).\n");
    let (code, _, why) = ask(&["down"]);
    assert!(code == 2 && why.contains("role admin"), "{why}");
    // A data folder that is named wins over a variable.
    let status = elsewhere
        .command(["status", "--data", door.world.data.to_str().unwrap()])
        .env("SYNOD_URL", "http://127.0.0.1:1")
        .output();
    assert!(String::from_utf8(status.unwrap().stdout).unwrap().contains("bank"));
    let (code, _, why) = ask(&["up"]);
    assert!(code == 2 && why.contains("--node"), "{why}");
}

#[test]
fn peers_tunnels_backups_and_the_toplevel_are_asked_elsewhere_too() {
    let door = Door::open();
    let (url, token) = (format!("http://{}", door.at), door.token(&["--role", "admin"]));
    let elsewhere = World::new();
    let ask = |args: &[&str], input: &str| {
        let mut command = elsewhere.command(["--node", &url, "--token", &token].iter().chain(args));
        command.env_remove("SYNOD_DATA").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(ask(&["peer", "id"], ""), door.world.run_ok(["peer", "id"]));
    assert!(ask(&["repl"], "account(ada, X).\n").contains("X = 5"));
    assert_eq!(ask(&["tunnel", "list"], ""), door.world.run_ok(["tunnel", "list"]));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node.synod");
    ask(&["backup", file.to_str().unwrap()], "");
    assert!(file.exists());
}

#[test]
fn a_certificate_protects_tokens_on_their_way() {
    let test = "HTTPS";
    if !installed("openssl") {
        return skip(test, "openssl is not installed");
    }
    let world = World::new();
    let config = "[req]\ndistinguished_name=dn\nx509_extensions=e\nprompt=no\n[dn]\nCN=synod\n[e]\n\
                  basicConstraints=critical,CA:FALSE\nsubjectAltName=IP:127.0.0.1\n";
    let config = world.program("openssl.cnf", config);
    let [cert, key] = ["cert.pem", "key.pem"].map(|name| world.program(name, ""));
    let make = || {
        let made = Command::new("openssl")
            .args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"])
            .args(["-nodes", "-days", "3650", "-config", &config, "-keyout", &key, "-out", &cert])
            .stderr(Stdio::null())
            .status();
        assert!(made.unwrap().success());
    };
    make();
    let _node = world.up(&["--web", "127.0.0.1:0", "--web-cert", &cert, "--web-key", &key]);
    let url = world.run_ok(["web", "url"]).trim().to_owned();
    assert!(url.starts_with("https://"), "{url}");
    let token = world.run_ok(["web", "token", "--role", "read"]).trim().to_owned();
    let elsewhere = World::new();
    let status = |args: &[&str]| {
        let all = ["--node", &url, "--token", &token].into_iter().chain(args.iter().copied());
        let mut command = elsewhere.command(all.chain(["status"]));
        command.env_remove("SYNOD_DATA").output().unwrap().status.code()
    };
    assert_eq!(status(&["--ca", &cert]), Some(0));
    assert_eq!(status(&[]), Some(2), "nobody knows who has signed it");
    make();
    wait_for("the renewed certificate", || status(&["--ca", &cert]) == Some(0));
}

#[test]
fn clients_of_pengines_call_what_is_exported() {
    let door = Door::open();
    let ask = |token: &str, asked: Value| {
        let (status, answer) = door.ask(token, "POST /pengine/create", &asked);
        assert_eq!(status, 200, "{answer}");
        answer["answer"]["data"].clone()
    };
    let [ask_token, admin] = ["ask", "admin"].map(|role| door.token(&["--role", role]));
    let goal = |goal: &str| json!({"ask": goal, "format": "json"});
    let found = ask(&ask_token, goal("accounts(Name, B), B < 10"));
    assert_eq!(found["data"], json!([{"Name": "ada", "B": 5}]), "{found}");
    for (refused, why) in [
        (goal("accounts(_, B), secret(X)"), "call, remote, secret/1"),
        (goal("grab_whole(bob)"), "modify, read_only, goal"),
        (json!({"ask": "true", "src_text": "a.", "format": "json"}), "load, source, src_text"),
    ] {
        let answer = ask(&ask_token, refused);
        let message = answer["data"].to_string().replace(',', ", ").replace("  ", " ");
        assert!(answer["event"] == "error" && message.contains(why), "{answer}");
    }
    assert_eq!(ask(&admin, goal("secret(X)"))["data"], json!([{"X": 42}]));
    let read = door.token(&["--role", "read"]);
    assert_eq!(door.ask(&read, "POST /pengine/create", &goal("account(X, B)")).0, 403);
}

#[test]
fn a_page_asks_and_follows_all_it_wants_by_one_socket() {
    let door = Door::open();
    let token = door.token(&["--role", "ask"]);
    let mut socket = Socket::open(&door, &token);
    let live = json!({"goal": "accounts(N, B)"});
    socket.send(&json!({"id": 1, "method": "POST", "path": "/v1/live", "body": live}));
    assert_eq!(socket.next()["data"]["added"][0]["text"], "N = ada, B = 5");
    socket.send(&json!({"id": 2, "path": "/v1/agents"}));
    let agents = socket.next();
    assert_eq!((&agents["id"], &agents["data"][0]["name"]), (&json!(2), &json!("bank")));
    socket.send(&json!({"id": 3, "method": "POST", "path": "/v1/shutdown"}));
    let refused = socket.next();
    assert_eq!((&refused["status"], &refused["data"]["code"]), (&json!(403), &json!("forbidden")));
    door.node.broadcast("set(ada, 6)");
    assert_eq!(socket.next()["data"]["removed"][0]["text"], "N = ada, B = 5");
    socket.send(&json!({"id": 1, "end": true}));
    socket.send(&json!({"id": 4, "path": "/v1/web"}));
    assert_eq!(socket.next()["id"], 4);
    door.node.broadcast("set(ada, 7)");
    door.node.wait_query("bank", "account(ada, 7)");
    socket.send(&json!({"id": 5, "path": "x"}));
    assert_eq!(socket.next()["id"], 5, "the first goal has ended");
    socket.send(&json!({"id": 6, "method": "POST", "path": "/v1/live", "body": live}));
    assert_eq!(socket.next()["data"]["event"], "change");
    door.world.run_ok(["agent", "stop", "bank"]);
    assert_eq!(socket.next()["data"]["code"], "stopped");

    // What is open ends with its token.
    let mut stream = TcpStream::connect(&door.at).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let head = format!(
        "GET /v1/changes HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n",
        door.at
    );
    stream.write_all(head.as_bytes()).unwrap();
    let mut stream = BufReader::new(stream);
    stream.read_line(&mut String::new()).unwrap();
    let id = door.world.run_ok(["web", "list"]).lines().last().unwrap()[..8].to_owned();
    door.world.run_ok(["web", "revoke", &id]);
    stream.read_to_string(&mut String::new()).unwrap();
    socket.0.read_to_end(&mut Vec::new()).unwrap();
}
