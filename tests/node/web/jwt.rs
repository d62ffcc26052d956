//! Tests of users with JWTs, which `openssl` signs.

use super::Door;
use super::ending::{begin, expect_status, rest};
use super::rpc::answers;
use crate::world::{World, wait_for};
use data_encoding::{BASE64URL_NOPAD, HEXUPPER};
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
    format!(
        "{signed}.{}",
        BASE64URL_NOPAD
            .encode(&sh(world, &format!("printf {signed} | openssl dgst -sha256 -binary {how}")))
    )
}

fn open(source: impl FnOnce(&World) -> String) -> Door {
    let world = World::on_loopback();
    sh(
        &world,
        "openssl genrsa -out a 2048; openssl genrsa -out b 2048; openssl pkey -in a -pubout -out a.pub",
    );
    let node = world.up(&[
        "--web",
        "127.0.0.1:0",
        "--jwt-issuer=idp",
        "--jwt-audience=app",
        &source(&world),
    ]);
    node.run_agent(&world.program("app.pl", PROGRAM), "app", json!({}));
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    Door { world, node, at }
}

#[test]
fn a_user_is_verified_and_reaches_only_what_is_open_to_users() {
    let door = open(|world| format!("--jwt-key={}/a.pub", world.path().display()));
    let with = |changes| jwt(&door.world, "RS256", "-sign a", &changes);
    let ada = with(json!({}));
    assert_eq!(door.rpc(&ada, "app/me", "", ""), answers(r#"{"name":"ada","role":"cook"}"#));
    let claims = [
        json!({"iss": "x"}),
        json!({"aud": "x"}),
        json!({"aud": null}),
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
                let keys = asked.read(&mut [0; 4096]).and_then(|_| std::fs::read_to_string(&file));
                drop(keys.and_then(|it| write!(asked, "HTTP/1.0 200 OK\r\n\r\n{it}")));
            }
        });
        url
    });
    let [a, b] = ["-sign a", "-sign b"].map(|it| jwt(&door.world, "RS256", it, &json!({})));
    assert_eq!(door.rpc(&a, "app/me", "", "").0, 503);
    assert!(door.world.run_ok(["status"]).contains("--jwt-url"));
    for (key, good, bad) in [("a", &a, &b), ("b", &b, &a)] {
        let modulus =
            sh(&door.world, &format!("openssl rsa -in {key} -noout -modulus | cut -d= -f2"));
        let n = BASE64URL_NOPAD.encode(&HEXUPPER.decode(modulus.trim_ascii()).unwrap());
        door.world.program(
            "jwks",
            &json!({"keys": [{"kty": "new"}, {"kty": "RSA", "kid": key, "n": n, "e": "AQAB"}]})
                .to_string(),
        );
        wait_for("the new key", || door.rpc(good, "app/me", "", "").0 == 200);
        assert_eq!(door.rpc(bad, "app/me", "", "").0, 401);
    }
}
