//! Tests of users with JWTs, which `openssl` signs.

use super::Door;
use super::ending::{begin, expect_status, rest};
use super::rpc::answers;
use crate::world::{Node, World, wait_for};
use data_encoding::{BASE64, BASE64URL_NOPAD, HEXUPPER};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::process::Command;
use std::time::UNIX_EPOCH;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- exported(me(-name:atom, -role:string), [to(users)]).
:- exported(inner/0).
me(Name, Role) :- caller(user(Name)), caller_claim(role, Role).
inner.
";

fn sh(world: &World, line: &str) -> Vec<u8> {
    let ran = Command::new("sh").args(["-ec", line]).current_dir(world.path()).output().unwrap();
    assert!(ran.status.success(), "{ran:?}");
    ran.stdout
}

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs()
}

fn jwt(world: &World, alg: &str, how: &str, changes: &Value) -> String {
    let mut claims = json!({"iss": "idp", "aud": ["app", "x"], "sub": "ada", "role": "cook", "exp": now() + 600});
    claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    claims.as_object_mut().unwrap().retain(|_, it| !it.is_null());
    let signed = [json!({"alg": alg}), claims]
        .map(|it| BASE64URL_NOPAD.encode(it.to_string().as_bytes()))
        .join(".");
    let bits = if alg.ends_with("512") { 512 } else { 256 };
    let mut line = format!("printf {signed} | openssl dgst -sha{bits} -binary {how}");
    if alg == "ES512" {
        // OpenSSL writes the two numbers as DER, and a JWT has each in 66 bytes.
        line += r" | openssl asn1parse -inform der | sed -n 's/.*INTEGER *://p' | xargs printf %132s | tr ' ' 0";
    }
    let signature = sh(world, &line);
    let signature = if alg == "ES512" { HEXUPPER.decode(&signature).unwrap() } else { signature };
    format!("{signed}.{}", BASE64URL_NOPAD.encode(&signature))
}

fn open(source: impl FnOnce(&World) -> String) -> Door {
    open_with(&[], source)
}

fn open_with(flags: &[&str], source: impl FnOnce(&World) -> String) -> Door {
    let world = World::on_loopback();
    sh(
        &world,
        "openssl genrsa -out a 2048; openssl genrsa -out b 2048; openssl pkey -in a -pubout -out a.pub",
    );
    let mut up =
        world.command(["up", "--web=127.0.0.1:0", "--jwt-issuer=idp", "--jwt-audience=app"]);
    // Requests to loopback must not go to a proxy. This one cannot be used.
    up.args(flags).arg(source(&world)).env("http_proxy", "none://").env("no_proxy", "b.test");
    let node = Node::start(up, &world.data);
    node.run_agent(&world.program("app.pl", PROGRAM), "app", json!({}));
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    Door { world, node, at }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_user_is_verified_and_reaches_only_what_is_open_to_users() {
    let door = open(|world| {
        sh(
            world,
            "openssl ecparam -genkey -name secp521r1 -noout -out c; openssl pkey -in c -pubout | cat a.pub - > keys
             openssl req -x509 -key b -subj /CN=authority -out b.crt; openssl genrsa -out d 2048
             openssl req -new -key d -subj /CN=idp | openssl x509 -req -CA b.crt -CAkey b -set_serial 1 | cat - b.crt > chain",
        );
        format!("--jwt-key={0}/keys,{0}/chain", world.path().display())
    });
    for (alg, how, status) in
        [("ES512", "-sign c", 200), ("RS512", "-sign d", 200), ("ES256K", "-sign c", 401)]
    {
        let token = jwt(&door.world, alg, how, &json!({}));
        let (got, text) = door.rpc(&token, "app/me", "", "");
        assert!(
            got == status && (got == 200 || text.contains("ES256K is not supported")),
            "{alg}: {text}"
        );
        let other = jwt(&door.world, alg, how, &json!({"sub": "bob"}));
        let mixed =
            [token.rsplit_once('.').unwrap().0, other.rsplit_once('.').unwrap().1].join(".");
        assert_eq!(door.rpc(&mixed, "app/me", "", "").0, 401, "{alg}");
    }
    let ran = door.world.run(["web", "jwt", "ada", "--claim=sub=bob"]);
    assert!(ran.code == 2 && ran.stderr.contains("sets the claim sub itself"), "{ran:?}");
    let ran = door.world.run(["query", "inner, B = A", "--arg=A=a", "--arg=A=b"]);
    assert!(
        ran.stdout.contains("B = \"b\"") && ran.stderr.contains("--arg gives A two values"),
        "{ran:?}"
    );
    let with = |changes| jwt(&door.world, "RS256", "-sign a", &changes);
    let ada = with(json!({}));
    assert_eq!(door.rpc(&ada, "app/me", "", ""), answers(r#"{"name":"ada","role":"cook"}"#));
    let claims = [
        json!({"iss": "x"}),
        json!({"aud": "x"}),
        json!({"iss": null}),
        json!({"aud": null}),
        json!({"aud": []}),
        json!({"nbf": "now"}),
        json!({"sub": 7}),
        json!({"exp": now() - 1}),
        json!({"exp": null}),
        json!({"nbf": now() + 300}),
        json!({"sub": ""}),
    ];
    let signatures =
        [("RS256", "-sign b"), ("none", "> /dev/null"), ("HS256", "-hmac \"$(cat a.pub)\"")];
    for wrong in claims
        .map(with)
        .into_iter()
        .chain(signatures.map(|(alg, how)| jwt(&door.world, alg, how, &json!({}))))
    {
        assert_eq!(door.rpc(&wrong, "app/me", "", "").0, 401, "{wrong}");
    }
    for request in [
        "POST /v1/rpc/app/inner",
        "POST /v1/query",
        "POST /v1/live",
        "GET /v1/status",
        "GET /files/.identity.json",
    ] {
        assert_eq!(door.ask(&ada, request, &json!({"goal": "me(_, _)"})).0, 403, "{request}");
    }
    assert_eq!(door.rpc(&door.token(&["--role", "write"]), "app/me", "", "").0, 403);
    let document = door.ask(&ada, "GET /v1/rpc/app/openapi.json", &json!({})).1;
    assert!(document["paths"].as_object().unwrap().keys().eq(["/v1/rpc/app/me"]), "{document}");
    // Both follow the same goal at once, until their tokens expire.
    let streams = ["ada", "bob"].map(|name| {
        let mut stream = begin(
            &door,
            &with(json!({"sub": name, "exp": now() + 6})),
            "POST /v1/rpc/app/me/live",
            "Content-Length: 0",
        );
        expect_status(&mut stream, 200);
        stream
    });
    assert_eq!(
        streams.map(rest).map(|it| ["\"ada\"", "\"bob\""].map(|name| it.contains(name))),
        [[true, false], [false, true]]
    );
}

#[test]
fn the_keys_of_an_issuer_are_followed_through_an_outage_and_a_rotation() {
    let door = open(|world| {
        let (issuer, file) =
            (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), world.path().join("jwks"));
        let url = format!("--jwt-url=http://{}/jwks", issuer.local_addr().unwrap());
        std::thread::spawn(move || {
            for mut asked in issuer.incoming().flatten() {
                let mut head = [0; 4096];
                let keys = asked.read(&mut head).and_then(|_| std::fs::read_to_string(&file));
                if head.starts_with(b"GET /jwks ") {
                    drop(asked.write_all(b"HTTP/1.0 302 Found\r\nLocation: /moved\r\n\r\n"));
                    continue;
                }
                drop(keys.and_then(|it| write!(asked, "HTTP/1.0 200 OK\r\n\r\n{it}")));
            }
        });
        url
    });
    let [a, b] = ["-sign a", "-sign b"].map(|it| jwt(&door.world, "RS256", it, &json!({})));
    wait_for("a warning before any user", || door.world.run_ok(["status"]).contains("--jwt-url"));
    assert_eq!(door.rpc(&a, "app/me", "", "").0, 503);
    for (key, good, bad) in [("a", &a, &b), ("b", &b, &a)] {
        let modulus =
            sh(&door.world, &format!("openssl rsa -in {key} -noout -modulus | cut -d= -f2"));
        let modulus = HEXUPPER.decode(modulus.trim_ascii()).unwrap();
        let n = match key {
            "a" => BASE64URL_NOPAD.encode(&modulus),
            // As Java writes it.
            _ => BASE64.encode(&[&[0], &modulus[..]].concat()),
        };
        door.world.program(
            "jwks",
            &json!({"keys": [{"kty": "new"}, {"kty": "RSA", "kid": key, "alg": "RS256", "n": n, "e": "AQAB"}]})
                .to_string(),
        );
        wait_for("the new key", || door.rpc(good, "app/me", "", "").0 == 200);
        assert_eq!(door.rpc(bad, "app/me", "", "").0, 401);
        let other_algorithm = jwt(&door.world, "RS512", &format!("-sign {key}"), &json!({}));
        assert_eq!(door.rpc(&other_algorithm, "app/me", "", "").0, 401);
    }
    door.world.program("jwks", r#"{"keys":[]}"#);
    // A token of an unknown key has the keys read again.
    wait_for("the withdrawal", || [&a, &b].map(|it| door.rpc(it, "app/me", "", "").0) == [401; 2]);
    assert!(door.world.run_ok(["status"]).contains("it has no public key"));
}

#[test]
fn another_claim_can_name_the_audience() {
    let door = open_with(&["--jwt-audience-claim=azp"], |world| {
        format!("--jwt-key={}/a.pub", world.path().display())
    });
    for (claims, status) in [
        (json!({"aud": null, "azp": "app"}), 200),
        (json!({"aud": null, "azp": "other"}), 401),
        (json!({}), 401),
    ] {
        let token = jwt(&door.world, "RS256", "-sign a", &claims);
        assert_eq!(door.rpc(&token, "app/me", "", "").0, status, "{claims}");
    }
}
