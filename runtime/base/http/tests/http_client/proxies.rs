//! Which proxy is chosen, compared with curl. All names lead to listeners of these tests.

use crate::Agent;
use crate::server::Server;
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Sender, channel};
use synod_http::{Client, Proxies, Url};

/// The variables, with `;` between them; the URL, without its port; and who gets the connection.
const CASES: &[(&str, &str, &str)] = &[
    ("", "http://127.0.0.1", "server"),
    ("http_proxy=@a", "http://127.0.0.1", "a"),
    ("http_proxy=http://@a/", "http://localhost", "a"),
    ("http_proxy=@a", "https://127.0.0.1", "server"),
    ("https_proxy=@a", "http://127.0.0.1", "server"),
    ("HTTPS_PROXY=@a", "https://127.0.0.1", "a"),
    ("http_proxy=@a;HTTP_PROXY=", "http://127.0.0.1", "a"),
    ("http_proxy=@a;HTTP_PROXY=@b", "http://127.0.0.1", "a"),
    ("https_proxy=@a;HTTPS_PROXY=@b", "https://127.0.0.1", "a"),
    ("https_proxy=;HTTPS_PROXY=@b", "https://127.0.0.1", "b"),
    ("all_proxy=@a;ALL_PROXY=@b", "http://127.0.0.1", "a"),
    ("http_proxy=;all_proxy=;ALL_PROXY=@b", "http://127.0.0.1", "b"),
    ("HTTPS_PROXY=@a;all_proxy=@b", "https://127.0.0.1", "a"),
    ("http_proxy=@a;REQUEST_METHOD=GET", "http://127.0.0.1", "a"),
    ("HTTP_PROXY=@a;REQUEST_METHOD=GET", "http://127.0.0.1", "server"),
    ("all_proxy=@a;no_proxy=*", "http://127.0.0.1", "server"),
    ("all_proxy=@a;no_proxy=;NO_PROXY=*", "https://localhost", "server"),
    ("all_proxy=@a;no_proxy=b.test;NO_PROXY=*", "http://localhost", "a"),
    ("all_proxy=@a;no_proxy=b.test,*", "http://localhost", "a"),
    ("all_proxy=@a;no_proxy=b.test, 127.0.0.1", "http://127.0.0.1", "server"),
    ("all_proxy=@a;no_proxy=127.0.0.0/8", "http://127.0.0.1", "server"),
    ("all_proxy=@a;no_proxy=127.0.1.0/24,0.0.1,localhost", "http://127.0.0.1", "a"),
    ("all_proxy=@a;no_proxy=127.0.0.1", "http://localhost", "a"),
    ("all_proxy=@a;no_proxy=LocalHost.", "http://localhost", "server"),
    ("all_proxy=@a;no_proxy=.b.test", "http://b.test", "server"),
    ("all_proxy=@a;no_proxy=b.test", "http://a.b.test", "server"),
    ("all_proxy=@a;no_proxy=b.test", "http://ab.test", "a"),
    ("all_proxy=@a;no_proxy=*.b.test,,", "http://a.b.test", "a"),
];

fn proxies(variables: &str) -> Proxies {
    Proxies::read(|name| {
        variables.split(';').find_map(|it| Some(it.strip_prefix(name)?.strip_prefix('=')?.into()))
    })
}

/// Starts a listener that reports its name for each connection, and then hangs up. Returns its port.
fn listen(name: &'static str, reached: &Sender<&'static str>) -> u16 {
    let (listener, reached) = (TcpListener::bind("127.0.0.1:0").unwrap(), reached.clone());
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || listener.incoming().try_for_each(|_open| reached.send(name)));
    port
}

#[tokio::test]
async fn the_variables_mean_what_they_mean_to_curl() {
    let (sender, reached) = channel();
    let [port, a, b] = ["server", "a", "b"].map(|name| listen(name, &sender));
    let mut agent = Agent { hosts: vec!["127.0.0.1".into(), "localhost".into()], ..Agent::new() };
    for &(case, url, expected) in CASES {
        let variables = case.replace("@a", &format!("127.0.0.1:{a}"));
        let variables = variables.replace("@b", &format!("127.0.0.1:{b}"));
        let url = Url::parse(&format!("{url}:{port}")).unwrap();
        let host = url.host_str().unwrap();
        if host.ends_with(".test") {
            // Only curl can be told the address of a name.
            let is_direct = proxies(&variables).choose(&url).unwrap().is_none();
            assert_eq!(is_direct, expected == "server", "{case} {url}");
        } else {
            agent.client = Client::with_proxies(1, proxies(&variables)).unwrap();
            agent.why(url.as_str(), "[]").await;
            assert_eq!(Vec::from_iter(reached.try_iter()), [expected], "{case} {url}");
        }
        let mut curl = Command::new("curl");
        curl.env_clear().envs(variables.split(';').filter_map(|it| it.split_once('=')));
        curl.args(["-qs", "--resolve", &format!("{host}:{port}:127.0.0.1"), url.as_str()]);
        if curl.stdin(Stdio::null()).status().is_ok() {
            assert_eq!(Vec::from_iter(reached.try_iter()), [expected], "curl: {case} {url}");
        }
    }
}

#[tokio::test]
async fn a_proxy_gets_its_credentials_and_is_never_left_out_in_silence() {
    let (mut agent, proxy, server) =
        (Agent::new(), Server::always("200", ""), Server::always("200", ""));
    let named = proxy.url.replace("http://", "HTTP_PROXY=http://me:p%40ss@");
    agent.client = Client::with_proxies(1, proxies(&named)).unwrap();
    agent.call(&server.url, "[]").await.unwrap();
    assert!(proxy.requests()[0].contains("Proxy-Authorization: Basic bWU6cEBzcw=="));
    for (value, said) in [("socks5://me:pass@127.0.0.1:1", "socks5"), ("me:pass@[", "not a URL")] {
        agent.client = Client::with_proxies(1, proxies(&format!("all_proxy={value}"))).unwrap();
        let why = agent.why(&server.url, "[]").await;
        assert!(why.contains("all_proxy") && why.contains(said) && !why.contains("pass"), "{why}");
    }
    assert!(server.requests().is_empty());
    for exempt in ["*", "::1", "::/64"] {
        let all = proxies(&format!("{named};no_proxy={exempt}"));
        assert!(all.choose(&"http://[::1]".parse().unwrap()).unwrap().is_none(), "{exempt}");
    }
}
