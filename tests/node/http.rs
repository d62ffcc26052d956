//! HTTP requests that handlers and goals wait for, against the servers of `http_servers.py`.

use crate::support::{installed, skip};
use crate::world::{Node, Process, World, wait_for};
use serde_json::json;
use std::process::Command;

const SECRET: &str = "sk_4711_0815";

struct Setting {
    node: Node,
    servers: Process,
    plain: String,
    secure: String,
    world: World,
    keys: World,
}

impl Setting {
    /// Starts the servers, and a node that reaches all but 127.0.0.1 and, unless `is_proxied`, localhost by their proxy.
    fn new(is_trusting: bool, is_proxied: bool) -> Option<Self> {
        if !installed("openssl") || !installed("python3") {
            skip("http", "openssl or python3 is not installed");
            return None;
        }
        let (world, keys) = (World::on_loopback(), World::new());
        let make = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
                    -addext subjectAltName=DNS:localhost -keyout key.pem -out cert.pem";
        let made = Command::new("openssl").args(make.split(' ')).current_dir(keys.path()).output();
        assert!(made.unwrap().status.success());
        let mut python = Command::new("python3");
        python.args(["-c", include_str!("http_servers.py"), "cert.pem", "key.pem"]);
        python.current_dir(keys.path());
        let mut servers = Process::start(python, false);
        let ports = servers.line();
        let (plain, secure) = ports.trim().split_once(' ').unwrap();
        let (plain, secure) =
            (format!("http://localhost:{plain}"), format!("https://localhost:{secure}"));
        let mut up = world.command(["up", "--drain", "200ms"]);
        up.envs(["HTTP_PROXY", "HTTPS_PROXY"].map(|name| (name, &plain)));
        up.env("NO_PROXY", if is_proxied { "127.0.0.1" } else { "127.0.0.1,localhost" });
        up.envs(is_trusting.then(|| ("SSL_CERT_FILE", keys.path().join("cert.pem"))));
        Some(Self { node: Node::start(up, &world.data), servers, plain, secure, world, keys })
    }

    /// Runs the agent `shop`, in whose program `URL` is the plain server's. Returns the program's path.
    fn run(&self, text: &str, flags: &[&str]) -> String {
        let text = format!(":- use_module(library(synod)).\n{}", text.replace("URL", &self.plain));
        let program = self.world.program("shop.pl", &text);
        let secret = format!("pay=@{}", self.keys.program("pay", &format!("{SECRET}\n")));
        self.world.run_ok([&["run", "--detach", &program, "--secret", &secret], flags].concat());
        program
    }

    /// Returns the first solution for `X`, or the error.
    fn solve(&self, goal: &str) -> String {
        let goal = goal.replace("URL", &self.plain).replace("TLS", &self.secure);
        let goal = format!("findall(X, catch(({goal}), X, true), [Y|_])");
        self.node.query("shop", &goal).concat().replacen("Y = ", "", 1)
    }
}

#[test]
fn a_replay_gets_the_recorded_responses_and_the_log_has_no_header() {
    let Some(it) = Setting::new(true, false) else { return };
    let program = r#":- agent(record(all)).
        :- replicated(got/1).
        on(event(_, _, go)) :- fetch.
        fetch :-
            atom_concat(hun, ter2, Key),
            http_request("URL", response(Status, _, _), [header('X-Key', Key), bearer(secret(pay))]),
            catch(http_request("URL", _, [header('X-Key', f(Key))]), _, true),
            assertz(got(Status))."#;
    let program = it.run(program, &["--allow-http", "localhost"]);
    it.world.run_ok(["broadcast", "--wait", "go"]);
    it.world.run_ok(["transact", "fetch"]);
    assert_eq!(it.node.query("shop", "got(S)"), ["S = 200", "S = 200"]);
    let replayed = it.world.run_ok(["replay", "--agent", &program]);
    assert!(replayed.contains("; 0 of ") && !replayed.contains("no record"), "{replayed}");
    let export = it.world.path().join("export");
    it.world.run_ok(["log", "export", export.to_str().unwrap()]);
    let log = String::from_utf8_lossy(&std::fs::read(export).unwrap()).into_owned();
    assert!(log.contains("response") && !log.contains("hunter2") && !log.contains(SECRET));
}

#[test]
fn a_goal_calls_granted_hosts_over_https_and_by_a_proxy() {
    for is_proxied in [false, true] {
        let Some(mut it) = Setting::new(true, is_proxied) else { return };
        let address = it.secure.replace("https://localhost", "127.0.0.1");
        it.run("", &["--allow-http", "localhost", "--allow-http", &address]);
        let goal = r#"http_request("TLS/missing", response(404, _, X), [bearer(secret(pay))])"#;
        assert_eq!(it.solve(goal), r#"object([key="Bearer [redacted]"])"#);
        assert!(!is_proxied || it.servers.line().starts_with("CONNECT localhost:"));
        assert_eq!(it.servers.line(), format!("GET /missing Bearer {SECRET}"));
        assert_eq!(it.solve(r#"http_request("URL", response(X, [_|_], _), [])"#), "200");
        assert_eq!(it.servers.line().starts_with("GET http://localhost"), is_proxied);

        let late = "use_module(library(http/http_open)), http_open('URL', _, [post(atom(a)), status_code(X)])";
        assert_eq!(it.solve(late), "200");
        let call = |url: &str| it.solve(&format!("http_request('{url}', X, [])"));
        assert!(call(&format!("https://{address}")).contains("not valid for name"));
        assert!(
            call(&it.plain.replace("localhost", "127.0.0.1")).contains("--allow-http 127.0.0.1:")
        );
        for wrong in [["--secret", &format!("pay={SECRET}")], ["--allow-http", "https://a/"]] {
            let refused = it.world.run([
                "run",
                "--detach",
                &it.world.program("b.pl", ""),
                wrong[0],
                wrong[1],
            ]);
            assert!(refused.code != 0 && refused.stderr.contains(wrong[0]), "{refused:?}");
            assert!(!refused.stderr.contains(SECRET));
        }
    }
}

#[test]
fn replays_rebuilds_tests_and_readers_call_nobody() {
    let Some(mut it) = Setting::new(false, false) else { return };
    let text = r#":- replicated(got/2).
        get(Name, Body) :- http_request("URL", response(200, _, Body), [path([Name]), bearer(secret(pay))]).
        on(event(At, _, kept)) :- once_outside(At, get(kept, Body)), assertz(got(kept, Body)).
        on(event(_, _, bare)) :- catch(get(bare, Body), Body, true), assertz(got(bare, Body)).
        test(calls) :- get(test, _)."#;
    let program = it.run(text, &["--allow-http", "localhost"]);
    for event in ["kept", "bare"] {
        it.node.broadcast(event);
        it.node.wait_query("shop", &format!("got({event}, object(_))"));
        assert_eq!(it.servers.line(), format!("GET /{event} Bearer {SECRET}"));
    }
    wait_for("the shop to be idle", || it.node.agent("shop")["lag"] == 0);
    for (args, said) in [
        (&["replay", "--agent", &program][..], "cannot call external systems"),
        (&["test", &program], "a test cannot call external systems"),
        (&["query", "--live", "get(live, _)"], "only"),
    ] {
        let output = format!("{:?}", it.world.run(args));
        assert!(output.contains(said), "{output}");
    }
    let read = json!({"goal": "get(read, _)", "read_only": true});
    let (_, refused) = it.node.ask("POST", "/v1/query", &read).unwrap();
    assert!(refused.to_string().contains("may only read"), "{refused}");
    it.world.run_ok(["rebuild", "shop", &program]);
    it.node.wait_query(
        "shop.rebuild",
        "got(kept, object(_)), got(bare, error(permission_error(_, url, _), _))",
    );
    it.solve("get(last, X)");
    assert!(it.servers.line().starts_with("GET /last "));
    let found = Command::new("grep").args(["-rqs", SECRET]).arg(&it.world.data).status().unwrap();
    assert!(!found.success());
}

#[test]
fn a_server_that_hangs_costs_no_engine_no_event_and_no_stop() {
    let Some(mut it) = Setting::new(false, false) else { return };
    let text = r#"on(event(_, _, go)) :- http_request("URL/hang", _, [timeout(600)])."#;
    it.run(text, &["--allow-net", "--max-time", "0"]);
    it.node.broadcast("go");
    it.servers.until("GET /hang");
    it.world.run_ok(["agent", "stop", "shop"]);
    assert_eq!(it.servers.line(), "hung up");
    it.run(text, &["--allow-net", "--max-time", "3s"]);
    assert_eq!(it.node.wait_agent("shop", |agent| agent["letters"] == 1)["deaths"], 0);
    assert!(it.node.letters("shop")[0].to_string().contains("--max-time"));
}

#[test]
fn the_libraries_for_http_and_sockets_work_in_the_sandbox() {
    let Some(it) = Setting::new(false, false) else { return };
    let text = ":- use_module(library(http/http_open)).\n:- use_module(library(sockets)).
        body(Url, Options, Text) :- http_open(Url, S, Options), get_n_chars(S, _, Text), close(S).";
    it.run(text, &["--allow-net", "--max-time", "60s"]);
    for (goal, expected) in [
        (
            r#"body("URL/echo", [method(post), data("grüß"), size(6), status_code(200)], X)"#,
            "\"grüß\"",
        ),
        (
            r#"body("URL", [request_headers(['content-type'("a/b")]), headers(X)], _)"#,
            "'content-type'(\"a/b\")",
        ),
        ("body('URL/echo', [post(form([a='b c'])), timeout(infinite)], X)", "\"a=b%20c\""),
        (
            "body('URL/echo', [post(atom(hi)), header(content_type, X)], [h,i])",
            "'text/plain; charset=UTF-8'",
        ),
        ("body('URL', [authorization(bearer(secret(pay)))], X)", "Bearer [redacted]"),
        ("body('URL/echo', [final_url(U)], []), X = at(U)", "at('http://localhost:"),
        ("body('URL/missing', [], X)", "existence_error(url,"),
        ("body('URL/missing', [status_code(C)], _), X = got(C)", "got(404)"),
        ("body('URL', [what(ever)], X)", "domain_error(http_option,what(ever))"),
        ("http_open('URL/bytes', S, []), get_byte(S, A), get_byte(S, B), X = A/B", "255/0"),
        ("http_request('URL/large', response(_, _, B), []), length(B, X)", "900000"),
        ("http_request('TLS', X, [])", "SSL_CERT_FILE"),
        (
            "socket_server_open(localhost:P, _), socket_client_open(localhost:P, _, []), X = connected",
            "connected",
        ),
    ] {
        let found = it.solve(goal);
        assert!(found.contains(expected), "{goal}: {found}");
    }
}
