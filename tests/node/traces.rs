//! Tests of `--otlp`, with a collector that keeps what it gets.

use crate::support::has_swi;
use crate::world::{World, wait_for};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex};

const SHOP: &str = r#":- use_module(library(synod)).
:- replicated(paid/1).
:- exported(order(+url:string, +item:atom), [writes]).
:- workflow(pay/2).
order(Url, Item) :- broadcast(ordered(Url, Item)).
on(event(_, _, ordered(Url, Item))) :- start_workflow(pay(Item), pay(Url, Item)).
on(event(_, _, ping)) :- reply(pong).
on(workflow(_, _)).
pay(Url, Item) :- await_activity(http(Url, [path([charge])]), [], _), assertz(paid(Item)).
"#;
const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT: &str = "00f067aa0ba902b7";

#[derive(Clone, Debug)]
struct Span {
    trace: String,
    id: String,
    parent: String,
    name: String,
}

#[derive(Default)]
struct Collected {
    spans: Vec<Span>,
    bytes: Vec<u8>,
    /// The `traceparent` of the program's own request.
    passed_on: String,
}

/// Returns the values of a field of a Protocol Buffers message that have a length.
fn field(mut message: &[u8], number: u64) -> Vec<&[u8]> {
    fn varint(bytes: &mut &[u8]) -> u64 {
        let own = bytes.split_off(..=bytes.iter().position(|it| *it < 0x80).unwrap()).unwrap();
        own.iter().rev().fold(0, |sum, it| sum << 7 | u64::from(it & 0x7f))
    }
    let mut found = Vec::new();
    while !message.is_empty() {
        let tag = varint(&mut message);
        let length = match tag & 7 {
            0 => {
                varint(&mut message);
                0
            }
            1 => 8,
            2 => varint(&mut message),
            _ => 4,
        };
        let value = message.split_off(..length as usize).unwrap();
        found.extend((tag == number << 3 | 2).then_some(value));
    }
    found
}

fn spans_in(request: &[u8]) -> impl Iterator<Item = Span> {
    let scopes = field(request, 1).into_iter().flat_map(|it| field(it, 2));
    scopes.flat_map(|it| field(it, 2)).map(|span| {
        let [trace, id, parent] = [1, 2, 4].map(|n| synod_api::hex::hex(&field(span, n).concat()));
        Span { trace, id, parent, name: String::from_utf8(field(span, 5).concat()).unwrap() }
    })
}

/// Serves as the collector and as the program's provider. Returns its host and port.
fn collect(into: Arc<Mutex<Collected>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let place = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let lines = (&mut reader).lines().map_while(Result::ok).map(|it| it.to_lowercase());
            let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
            let header = |name| head.iter().find_map(|it| it.strip_prefix(name));
            let mut body = vec![0; header("content-length: ").map_or(0, |it| it.parse().unwrap())];
            reader.read_exact(&mut body).unwrap();
            let mut into = into.lock().unwrap();
            into.passed_on.extend(header("get /charge").and(header("traceparent: ")));
            into.spans.extend(spans_in(&body));
            into.bytes.extend(body);
            drop(
                (&stream).write_all(
                    b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
                ),
            );
        }
    });
    place
}

fn follow_a_request(engine: &str) {
    let collected = Arc::new(Mutex::new(Collected::default()));
    let place = collect(Arc::clone(&collected));
    let world = World::on_loopback();
    // Only the request that asks for it is traced.
    let node = world.up(&["--otlp", &format!("http://{place}"), "--otlp-sample", "0"]);
    let program = world.program("shop.pl", SHOP);
    world.run_ok(["run", "--detach", &program, "--engine", engine, "--allow-http", &place]);
    let body = format!(r#"{{"url": "http://{place}", "item": "saffron"}}"#);
    let mut socket = UnixStream::connect(world.data.join("control.sock")).unwrap();
    let head = format!("Host: synod\r\nConnection: close\r\ntraceparent: 00-{TRACE}-{PARENT}-01");
    let length = body.len();
    write!(
        socket,
        "POST /v1/rpc/shop/order HTTP/1.1\r\n{head}\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .unwrap();
    let answer = std::io::read_to_string(socket).unwrap();
    assert!(answer.contains(&format!("traceresponse: 00-{TRACE}-")), "{answer}");
    node.wait_query("shop", "paid(saffron)");
    // The notes of traces change nothing for those who read the log.
    assert_eq!(world.run_ok(["broadcast", "--wait", "ping"]), "pong\n");
    world.run_ok(["replay", "--agent", &program]);

    let steps =
        || collected.lock().unwrap().spans.iter().filter(|it| it.name == "workflow pay/1").count();
    wait_for("the spans of both steps", || steps() >= 2);
    node.down();
    let Collected { spans, bytes, passed_on } = &*collected.lock().unwrap();
    assert!(spans.iter().all(|it| it.trace == TRACE), "{spans:#?}");
    let below = |parent: &str, name: &str| {
        let found = spans.iter().find(|it| it.parent == parent && it.name == name);
        found.unwrap_or_else(|| panic!("no {name} below {parent}: {spans:#?}")).id.clone()
    };
    let call = below(&below(PARENT, "POST /v1/rpc/shop/order"), "order/2");
    ["queue", "engine", "commit"].iter().for_each(|phase| drop(below(&call, phase)));
    let step = below(&below(&call, "event ordered/2"), "workflow pay/1");
    let attempt = below(&step, "attempt http/2");
    assert_eq!(*passed_on, format!("00-{TRACE}-{attempt}-01"));
    below(&below(&attempt, "workflow pay/1"), "commit");
    assert!(!bytes.windows(7).any(|it| it == b"saffron"));
}

#[test]
fn one_trace_follows_a_request_through_handlers_steps_and_activities() {
    follow_a_request("scryer");
    if has_swi("traces::one_trace_follows_a_request_through_handlers_steps_and_activities") {
        follow_a_request("swi");
    }
}
