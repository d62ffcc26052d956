//! Tests of webhooks: who gets in, what senders are told, and that a delivery happens once.

use super::Door;
use super::cluster::replica;
use crate::support::{has_swi, in_namespace};
use crate::world::{Node, World, wait_for};
use aws_lc_rs::hmac;
use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};
use synod_api::clock::unix_micros;

/// It is also base64, as Standard Webhooks needs.
const SECRET: &str = "c2hhcmVkIHdpdGggc2VuZGVy";
const PROGRAM: &str = r#":- use_module(library(synod)).
:- agent(record(all)).
:- replicated(got/3).
:- exported(take(+what:atom), [to(webhook(github, 'the-key')), to(webhook(stripe, 'the-key')), to(webhook(standard, 'the-key')), writes]).
:- exported(other(+what:atom), [to(anyone), to(users), writes]).
take(bug) :- atom_length(f(private), _).
take(own) :- throw(sold_out(private)).
take(early) :- refuse(private).
take(stuck) :- got(nobody, _, _).
take(tea) :- note(tea).
take(jam) :- note(jam).
take('a + b') :- note('a + b').
note(What) :- caller(webhook(By)), caller_claim(event, Event), assertz(got(By, Event, What)).
other(What) :- assertz(got(no, no, What)).
"#;

/// Returns the headers of a delivery that was signed `age` seconds ago.
fn signed(scheme: &str, id: &str, body: &str, age: u64) -> String {
    let time = unix_micros() / 1_000_000 - age;
    let mac = |key: &[u8], text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes())
    };
    let hex = |text: &str| HEXLOWER.encode(mac(SECRET.as_bytes(), text).as_ref());
    match scheme {
        "github" => format!(
            "X-Hub-Signature-256: sha256={}\nX-GitHub-Delivery: {id}\nX-GitHub-Event: push",
            hex(body)
        ),
        "stripe" => format!("Stripe-Signature: t={time},v1={}", hex(&format!("{time}.{body}"))),
        _ => {
            let mac =
                mac(&BASE64.decode(SECRET.as_bytes()).unwrap(), &format!("{id}.{time}.{body}"));
            format!(
                "Webhook-Id: {id}\nWebhook-Timestamp: {time}\nWebhook-Signature: v1,{}",
                BASE64.encode(mac.as_ref())
            )
        }
    }
}

fn event(id: &str, what: &str) -> String {
    json!({"id": id, "type": "paid", "what": what}).to_string()
}

impl Door {
    /// Returns the status, and the outcome or the message.
    fn hook(&self, path: &str, headers: &str, body: &str) -> String {
        let (status, _, said) =
            self.send(&format!("POST /v1/webhooks/{path}"), &Vec::from_iter(headers.lines()), body);
        assert!(!said.contains("private"), "{said}");
        let said: Value = serde_json::from_str(&said).unwrap();
        format!("{status} {}", said["outcome"].as_str().or(said["message"].as_str()).unwrap())
    }

    fn deliver(&self, scheme: &str, id: &str, body: &str) -> String {
        self.hook("app/take", &signed(scheme, id, body, 0), body)
    }
}

/// Returns a folder with the secret, and the flag that grants the secret.
fn secret() -> (World, String) {
    let vault = World::new();
    let flag = format!("--secret=the-key=@{}", vault.program("key", SECRET));
    (vault, flag)
}

fn open(engine: &str, flag: &str) -> Door {
    let world = World::on_loopback();
    let node = Node::run_with(world.command(["up", "--web", "127.0.0.1:0"]), &world.data);
    world.run_ok(["run", "--detach", "--engine", engine, flag, &world.program("app.pl", PROGRAM)]);
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    Door { world, node, at }
}

#[test]
fn a_delivery_commits_once_and_its_call_can_be_rebuilt() {
    let (_vault, flag) = secret();
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("webhooks")) {
        let door = open(engine, &flag);
        for (scheme, id, body, outcome) in [
            ("stripe", "", event("e1", "tea"), "committed"),
            ("stripe", "", event("e1", "changed"), "repeated"),
            ("standard", "m1", event("", "tea"), "committed"),
            ("standard", "m1", "{}".to_owned(), "repeated"),
            ("standard", "m2", event("", "tea"), "committed"),
            ("github", "d1", event("", "tea"), "committed"),
            ("github", "d2", event("", "tea"), "repeated"),
            ("github", "d1", "payload=%7B%22what%22%3A%22a+%2B+b%22%7D".to_owned(), "committed"),
            ("stripe", "", event("e2", "dull"), "ignored"),
        ] {
            assert_eq!(
                door.deliver(scheme, id, &body),
                format!("200 {outcome}"),
                "{scheme} {body}"
            );
        }
        let ping = signed("github", "d3", "{}", 0).replace("push", "ping");
        assert_eq!(door.hook("app/take", &ping, "{}"), "200 ignored");
        for (what, status) in
            [("bug", "500"), ("own", "500"), ("stuck", "500"), ("early", "409"), ("jam", "200")]
        {
            assert_eq!(&door.deliver("stripe", "", &event("e2", what))[..3], status, "{what}");
        }
        assert_eq!(&door.deliver("stripe", "", r#"{"what": ["private"]}"#)[..3], "400");
        let log = door.world.run_ok(["agent", "logs", "app"]);
        assert!(log.contains("app.pl:6") && log.contains("sold_out(private)"), "{log}");
        for why in
            ["a clause has matched it, and then failed", "the program has refused it", "its body"]
        {
            assert!(log.contains(&format!("to take is not committed: {why}")), "{log}");
        }
        let facts = door.world.run_ok(["facts", "got/3"]);
        assert!(
            facts.lines().count() == 6 && facts.contains(r#"got(github,"push",'a + b')"#),
            "{facts}"
        );

        let same = door.world.program("same.pl", PROGRAM);
        door.world.run_ok(["rebuild", "app", &same]);
        let body = event("e1", "tea");
        assert_eq!(
            &door.hook("app.rebuild/take", &signed("stripe", "", &body, 0), &body)[..3],
            "401"
        );
        door.node.post("/v1/agents/app/rebuild/accept", &json!({}));
        assert_eq!(door.deliver("stripe", "", &body), "200 repeated");
        assert_eq!(door.world.run_ok(["facts", "got/3"]), facts);
    }
}

#[test]
fn a_request_without_the_right_signature_reaches_no_engine_and_learns_nothing() {
    let (vault, flag) = secret();
    let (mut door, body) = (open("scryer", &flag), event("e1", "tea"));
    assert_eq!(door.send("POST /v1/webhooks/app/take", &["Host: elsewhere"], &body).0, 421);
    door.node.wait_output("/v1/webhooks/app/take is not delivered: its sender has got 421");
    let (right, token) = (signed("stripe", "", &body, 0), door.token(&["--role", "write"]));
    let refusal = "401 the request is not signed for this webhook";
    for (path, headers) in [
        ("app/take", ""),
        ("app/take", &format!("Authorization: Bearer {token}")),
        ("app/take", &signed("stripe", "", "{}", 0)),
        ("app/take", &signed("stripe", "", &body, 301)),
        ("app/other", &right),
        ("app/none", &right),
        ("none/take", &right),
    ] {
        assert_eq!(door.hook(path, headers, &body), refusal, "{path} {headers}");
    }
    assert_eq!(door.send("POST /v1/rpc/app/take", &[&right], &body).0, 401);
    assert_eq!(door.rpc(&token, "app/take", "", &body).0, 403);
    for path in ["app/take", "app/none", "none/take"] {
        let said = door.hook(path, &right, &" ".repeat((1 << 20) + 1));
        assert_eq!(said, "413 a delivery can have at most 1024 KiB");
    }
    assert_eq!(door.node.get("/v1/status")["goals"]["engines"], 0);
    let told = door.node.get("/v1/calls").to_string();
    assert!(
        told.contains("does not match") && told.contains("5 minutes") && !told.contains(SECRET),
        "{told}"
    );
    assert!(told.contains("larger than 1 MiB"), "{told}");
    let (_, said) = door.ask(&token, "POST /v1/transact", &json!({"goal": "take(bug)"}));
    assert!(said.to_string().contains("permission_error"), "{said}");

    vault.program("key", "next");
    assert_eq!(door.deliver("stripe", "", &body), refusal);
    vault.program("key", &json!(["next", SECRET]).to_string());
    assert_eq!(door.deliver("stripe", "", &body), "200 committed");

    for (declared, why) in [
        ("p(+a:atom), [to(webhook(stripe, key)), writes]", "--secret key=@FILE"),
        ("p(+a:atom), [to(webhook(stripe, key))]", "add the option writes"),
        ("p(+a:atom), [to(webhook(strip, key)), writes]", "github, stripe or standard"),
        ("p/1, [to(webhook(stripe, key)), writes]", "needs a signature"),
        ("[p(+a:atom), q/0], [to(webhook(stripe, key)), writes]", "its own secret"),
    ] {
        let text = format!(":- use_module(library(synod)).\n:- exported({declared}).\np(_).\nq.\n");
        let ran = door.world.run(["run", "--detach", &door.world.program("wrong.pl", &text)]);
        assert!(ran.code != 0 && ran.stderr.contains(why), "{ran:?}");
    }
    door.world.run_ok(["test", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/webhooks.pl")]);
}

#[test]
fn a_delivery_that_two_agents_would_take_is_rejected() {
    let (vault, flag) = secret();
    let door = open("scryer", &flag);
    let twin = door.world.program("twin.pl", &PROGRAM.replace("the-key", "alias"));
    let granted = format!("--secret=alias=@{}", vault.program("alias", SECRET));
    door.world.run_ok(["run", "--detach", &twin, &granted]);
    let body = event("e1", "tea");
    for path in ["app/take", "twin/take"] {
        assert!(door.hook(path, &signed("stripe", "", &body, 0), &body).starts_with("401"));
    }
    assert!(door.node.get("/v1/calls").to_string().contains("also valid for twin/take"));
    vault.program("alias", "another");
    assert_eq!(door.deliver("stripe", "", &body), "200 committed");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_delivery_happens_once_on_all_members_through_deploy_and_restart() {
    let test = "web::webhooks::a_delivery_happens_once_on_all_members_through_deploy_and_restart";
    in_namespace(test, "true", || {
        let (_vault, flag) = secret();
        // The last member has no secret, and passes requests on.
        let start = |(n, world)| {
            replica(world, n, &["--accept=deploys", &flag][..if n < 2 { 2 } else { 1 }])
        };
        let doors = [0, 1, 2].map(|n| start((n, World::new())));
        doors[0].world.form_cluster("s");
        doors.iter().for_each(Door::wait_ready);
        let deploy =
            |text: &str| doors[0].world.run_ok(["deploy", &doors[0].world.program("app.pl", text)]);
        // As senders do, it tries again while a member is not ready.
        let deliver = |door: &Door, id: &str| {
            let mut said = String::new();
            wait_for("a delivery", || {
                said = door.deliver("standard", id, &event("", "tea"));
                !said.starts_with("503")
            });
            said
        };
        deploy(PROGRAM);
        doors.iter().for_each(|it| _ = it.node.get("/v1/status?fresh=true"));
        for id in ["m1", "m2", "m3"] {
            let mut all = std::thread::scope(|all| {
                [0, 1, 2, 0, 1, 2]
                    .map(|n| &doors[n])
                    .map(|it| all.spawn(move || deliver(it, id)))
                    .map(|it| it.join().unwrap())
            });
            all.sort();
            assert!(all[0].starts_with("200") && all[1..] == ["200 repeated"; 5], "{all:?}");
        }
        wait_for("the calls of all members", || {
            doors[2].node.get("/v1/calls?whole=true&agent=app")["exports"][0]["outcomes"]["ok"]
                == 18
        });
        assert!(doors[2].deliver("github", "big", &" ".repeat((1 << 20) + 1)).starts_with("413"));
        wait_for("the member with the agent to list it", || {
            doors[2].node.get("/v1/calls?whole=true&agent=app").to_string().contains("larger than")
        });
        deploy(&PROGRAM.replace("take(+what", "take(+renamed"));
        let doors: Vec<_> = doors.map(Door::stop).into_iter().enumerate().map(start).collect();
        doors.iter().for_each(|it| assert_eq!(deliver(it, "m1"), "200 repeated"));
        doors[0].wait_ready();
        assert_eq!(doors[0].world.run_ok(["facts", "got/3"]).lines().count(), 3);
    });
}
