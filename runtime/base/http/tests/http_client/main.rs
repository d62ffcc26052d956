//! Requests to servers on loopback. HTTPS depends on the environment, and is tested with a node.
#![cfg(test)]

mod codings;
mod proxies;
mod server;

use server::{Server, response};
use std::sync::Arc;
use std::time::Duration;
use synod_http::{Client, Failure, Grants, MAX_RESPONSE_BYTES, Request, check_host, get_document};
use synod_term::Term;
use synod_term::text::{self, Dialect};
use tempfile::NamedTempFile;

const SECRET: &str = "sk/live+4711";

struct Agent {
    client: Client,
    hosts: Vec<String>,
    key: NamedTempFile,
}

impl Agent {
    fn new() -> Self {
        let key = NamedTempFile::new().unwrap();
        std::fs::write(&key, format!("{SECRET}\r\n")).unwrap();
        Self { client: Client::new(4).unwrap(), hosts: vec!["127.0.0.1".into()], key }
    }

    async fn call(&self, url: &str, options: &str) -> Result<Term, Failure> {
        let request = Request::read(&Term::string(url), &term(options)).unwrap();
        let secrets = [("key".into(), self.key.path().to_str().unwrap().into())].into();
        let grants = Grants { any_host: false, hosts: &self.hosts, secrets: &secrets };
        self.client.send(&request.with_idempotency_key("ours"), grants).await?.success()
    }

    async fn why(&self, url: &str, options: &str) -> String {
        self.call(url, options).await.unwrap_err().why.to_string()
    }
}

fn term(text: &str) -> Term {
    text::read_as_written(text, Dialect::Scryer).unwrap()
}

#[tokio::test]
async fn options_make_the_request_and_text_stays_text() {
    let (agent, server) = (Agent::new(), Server::always("200", ""));
    for (options, sent) in [
        (r#"[path(["../a?b#c\r\n", 7, '%2e'])]"#, "GET /v1/..%2Fa%3Fb%23c%0D%0A/7/%252e?k=1 "),
        (
            r#"[path([a, b]), query(['a&b'="ü =+", n-1.5])]"#,
            "/v1/a/b?k=1&a%26b=%C3%BC%20%3D%2B&n=1.5 ",
        ),
        (r#"[form([a="x&y=z", b=""])]"#, "\r\n\r\na=x%26y%3Dz&b="),
        ("[json(object([a=array([])]))]", "\r\n\r\n{\"a\":[]}"),
        ("[json(1)]", "POST /v1"),
        ("[json(1), header('content-type', 'a/b')]", "Content-Type: a/b\r\n"),
        ("[method(put)]", "Content-Length: 0\r\n"),
        ("[body('a/b', bytes([0, 65]))]", "\r\n\r\n\0A"),
        ("[]", "Idempotency-Key: ours\r\n"),
        ("[header('Idempotency-Key', mine)]", "Idempotency-Key: mine\r\n"),
        ("[bearer(secret(key))]", "Authorization: Bearer sk/live+4711\r\n"),
        ("[header(x, 'Zoë')]", "X: Zoë\r\n"),
        ("[basic(a, b)]", "Authorization: Basic YTpi\r\n"),
        (r#"[header(x, "Token " + secret(key))]"#, "X: Token sk/live+4711\r\n"),
        (r#"[header(x, "secret(key)")]"#, "X: secret(key)\r\n"),
    ] {
        agent.call(&format!("{}/v1?k=1", server.url), options).await.unwrap();
        let request = server.requests().pop().unwrap();
        assert!(request.contains(sent), "{options}: {request}");
        assert!(["Idempotency", "Content-Type"].iter().all(|it| request.matches(it).count() < 2));
    }
}

#[test]
fn what_cannot_be_sent_as_it_is_meant_is_refused() {
    for (options, error) in [
        (r#"[path([".."])]"#, r#"domain_error(path_segment, "..")"#),
        (r#"[path([orders, ""])]"#, "domain_error(path_segment, \"\")"),
        (r#"[header(a, "b\r\nc: d")]"#, r#"domain_error(header_value, "b\r\nc: d")"#),
        ("[header('a: b', c)]", "domain_error(header_name, 'a: b')"),
        ("[header('Host', c)]", "permission_error(modify, http_header, 'Host')"),
        ("[query([a=secret(key)])]", "type_error(text, secret(key))"),
        ("[json(1), form([])]", "domain_error(one_body, form([]))"),
        ("[timeout(0)]", "domain_error(http_option, timeout(0))"),
        ("[method(connect)]", "domain_error(http_option, method(connect))"),
        ("[method(_)]", "instantiation_error"),
    ] {
        let read = Request::read(&Term::atom("http://localhost"), &term(options));
        assert_eq!(read.unwrap_err(), term(error));
    }
    for url in ["localhost", "ftp://localhost", "http://localhost/a\nb", ""] {
        assert!(Request::read(&Term::string(url), &Term::EMPTY).is_err(), "{url}");
    }
    for host in ["", "*", "http://a", "a/b", "a@b", "a:b", "a:1:2", "::1", "*a.b", "*.127.0.0.1"] {
        assert!(check_host(host).is_err(), "{host}");
    }
}

#[tokio::test]
async fn a_grant_covers_its_host_and_no_other() {
    let mut agent = Agent::new();
    for (grant, url, is_covered) in [
        ("A.test", "https://a.test.:8/", true),
        ("a.test:443", "https://a.test", true),
        ("a.test:80", "https://a.test", false),
        ("a.test", "http://b.a.test", false),
        ("a.test", "http://a.test@b.test", false),
        ("*.a.test", "http://c.b.a.test", true),
        ("*.a.test", "http://a.test", false),
        ("*.a.test", "http://ba.test", false),
        ("[::1]", "http://[0::1]:8", true),
        ("bücher.test", "http://xn--bcher-kva.test", true),
    ] {
        agent.hosts = vec![grant.into()];
        // Nothing is sent without the secret.
        let why = agent.why(url, "[bearer(secret(other))]").await;
        let flag = if is_covered { "--secret other=@FILE" } else { "--allow-http " };
        assert!(why.contains(flag), "{grant} {url}: {why}");
    }
}

#[tokio::test]
async fn a_body_is_json_text_or_bytes() {
    let agent = Agent::new();
    for (kind, body, options, expected) in [
        ("application/problem+JSON", &b"\xef\xbb\xbf{\"a\":1}"[..], "[]", "object([a=1])"),
        ("application/json", b"<p>", "[]", "\"<p>\""),
        ("application/json", b"", "[]", "\"\""),
        ("application/json", b"12", "[as(text)]", "\"12\""),
        ("text/plain", b"12", "[as(json)]", "12"),
        ("text/plain", b"12", "[as(bytes)]", "bytes([49,50])"),
        ("text/plain; charset=\"ISO-8859-1\"", b"\xfc", "[]", "\"ü\""),
        ("text/plain", b"\xfc", "[]", "bytes([252])"),
    ] {
        let server = Server::always(&format!("201\nContent-Type: {kind}"), body);
        let expected = term(&format!("response(201, [], {expected})"));
        assert_eq!(agent.call(&server.url, options).await, Ok(expected));
    }
    let server = Server::always("200", "a".repeat(MAX_RESPONSE_BYTES + 1));
    assert_eq!(agent.why(&server.url, "[]").await, "response_too_large(200,1000000)");
    assert_eq!(agent.call(&server.url, "[as(none)]").await, Ok(term("response(200, [], \"\")")));
    let server = Server::always("200", vec![255; MAX_RESPONSE_BYTES / 2]);
    assert_eq!(agent.why(&server.url, "[]").await, "response_too_large(200,1000000)");
}

#[tokio::test]
async fn a_failure_says_whether_and_when_to_try_again() {
    let agent = Agent::new();
    let dated =
        "503\nDate: Sun, 06 Nov 1994 08:49:37 GMT\nRetry-After: Sun, 06 Nov 1994 08:50:00 GMT";
    for (head, is_transient, seconds) in [
        ("404", false, None),
        ("429\nRetry-After: 7", true, Some(7)),
        ("500\nRetry-After: soon", true, None),
        (dated, true, Some(23)),
    ] {
        let failure = agent.call(&Server::always(head, "").url, "[]").await.unwrap_err();
        let wait = failure.retry_after.map(|wait| wait.as_secs());
        assert_eq!((failure.is_transient, wait), (is_transient, seconds), "{head}");
    }
    let cut = Server::start(|_| b"HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\nhalf".into());
    let failure = agent.call(&cut.url, "[]").await.unwrap_err();
    assert!(failure.is_transient && failure.why.predicate() == Some(("network", 1)));
    assert_eq!(agent.why(&Server::start(|_| Vec::new()).url, "[timeout(0.05)]").await, "timeout");
}

#[tokio::test]
async fn a_redirect_needs_a_grant_and_takes_no_credentials_elsewhere() {
    let (mut agent, other) = (Agent::new(), Server::always("200", ""));
    let away = format!("303\nLocation: {}", other.url);
    let first = Server::start(move |request| {
        response(if request.contains("/next") { &away } else { "307\nLocation: /next" }, "")
    });
    let options =
        "[json(1), header(x, secret(key)), bearer(plain), header(cookie, plain), header(y, z)]";
    agent.call(&first.url, options).await.unwrap();
    let (near, far) = (&first.requests()[1], &other.requests()[0]);
    assert!(near.starts_with("POST /next") && near.contains(SECRET) && near.ends_with('1'));
    assert!(far.starts_with("GET") && far.contains("Y: z"), "{far}");
    assert!(!far.contains(SECRET) && !far.contains("plain"), "{far}");
    let telling = Server::always(&format!("307\nLocation: {}/?{SECRET}", other.url), "");
    assert_eq!(agent.why(&telling.url, options).await, "response(307,[],\"\")");
    let moved = Server::always(&format!("302\nLocation: {}", other.url), "");
    assert_eq!(
        agent.why(&moved.url, options).await,
        "response(302,[],\"\")",
        "a POST does not become a GET"
    );

    assert_eq!(agent.why(&first.url, "[max_redirects(0)]").await, "response(307,[],\"\")");
    assert_eq!(agent.why(&first.url, "[max_redirects(1)]").await, "too_many_redirects(1)");
    agent.hosts = vec![first.url.replace("http://", "")];
    assert!(
        agent.why(&first.url, "[]").await.contains(&other.url.replace("http://", "--allow-http "))
    );
    assert_eq!(agent.why(&first.url, options).await, "response(303,[],\"\")", "the POST was sent");
    assert_eq!(other.requests().len(), 1);
}

#[tokio::test]
async fn a_document_is_followed_through_redirects_and_decoded_within_its_limit() {
    let get = async |url: &str, most| get_document(url, Duration::from_secs(60), most).await;
    let keys = Server::always("200\nContent-Encoding: gzip", codings::gzip(&[b'k'; 100]));
    for status in [301, 302, 303, 307, 308] {
        let moved = Server::always(&format!("{status}\nLocation: {}", keys.url), "");
        assert_eq!(get(&moved.url, 100).await, Ok(vec![b'k'; 100]));
    }
    assert_eq!(get(&keys.url, 99).await.unwrap_err(), "the response exceeds 99 bytes");
    let unprotected = format!("302\nLocation: {}", keys.url.replace("127.0.0.1", "0.0.0.0"));
    for (head, why) in [("302\nLocation: /", "more than 10 times"), (&unprotected, "not HTTPS")] {
        assert!(get(&Server::always(head, "").url, 100).await.unwrap_err().contains(why));
    }
}

#[tokio::test]
async fn a_secret_is_read_at_each_use_and_never_comes_back() {
    let agent = Agent::new();
    let head = "401\nContent-Type: application/json\nX: sk%2flive%2B4711";
    let server = Server::always(head, r#"{"sk/live+4711": "bad sk\/live\u002b4711"}"#);
    let failure = agent.call(&server.url, "[bearer(secret(key)), response_headers([x])]").await;
    let expected = r#"response(401, [x="[redacted]"], object(['[redacted]'="bad [redacted]"]))"#;
    assert_eq!(failure.unwrap_err().why, term(expected));
    assert!(!agent.why(&server.url, "[bearer(secret(key)), as(text)]").await.contains("4711"));
    assert!(!agent.why(&server.url, "[bearer(secret(key)), as(bytes)]").await.contains("52,55"));

    let echo = Server::start(|request| response("400", request));
    assert!(agent.why(&echo.url, "[basic(me, secret(key))]").await.contains("Basic [redacted]"));
    std::fs::write(&agent.key, "rotated").unwrap();
    assert!(agent.why(&echo.url, "[bearer(secret(key))]").await.contains("Bearer [redacted]"));
    assert!(echo.requests()[1].contains("Bearer rotated\r\n"));
    assert!(
        agent
            .why(&echo.url, "[bearer(secret(key)), header(x, rotated_at)]")
            .await
            .contains("rotated_at")
    );
    std::fs::write(&agent.key, "two\nlines").unwrap();
    let why = agent.why(&echo.url, "[bearer(secret(key))]").await;
    assert_eq!(why, r#"unreadable_secret(key,"a secret is one line of text")"#);
}

#[tokio::test]
async fn many_requests_take_turns_on_few_connections() {
    let agent = Arc::new(Agent { hosts: vec!["localhost".into()], ..Agent::new() });
    let (server, mut calls) = (Server::always("200", "ok"), tokio::task::JoinSet::new());
    for _ in 0..500 {
        let (agent, url) = (Arc::clone(&agent), server.url.replace("127.0.0.1", "localhost"));
        calls.spawn(async move { agent.call(&url, "[]").await.unwrap() });
    }
    calls.join_all().await;
    assert_eq!(server.requests().len(), 500);
    assert!(server.connections() < 100, "{}", server.connections());
}
