//! Tests of `/v1/propose`, which has many proposals in progress on one connection.

use super::SHOP;
use super::http::Raw;
use crate::world::{World, wait_for};
use std::collections::BTreeMap;
use synod_control::propose::{MAX_DRAFT_BYTES, MAX_IN_FLIGHT};
use synod_core::command::Op;
use synod_core::kb::End;
use synod_core::transaction::Draft;
use synod_term::Term;
use synod_term::cbor::{Reader, Writer};

/// An item of the answer, without its number.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Reply {
    Opened(u64),
    Ended(String),
    Committed(u64),
    Refused(String),
    NotProposed(String),
}

/// A stream of proposals.
struct Stream {
    raw: Raw,
    read: Vec<u8>,
}

impl Stream {
    /// Begins a stream with its first item.
    fn begin(world: &World, hello: impl FnOnce(&mut Writer)) -> Self {
        let mut raw = Raw::connect(&world.data);
        raw.send("POST /v1/propose HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n");
        let mut stream = Self { raw, read: Vec::new() };
        let mut w = Writer::new();
        hello(w.array(1));
        stream.send(w.as_slice());
        assert_eq!(stream.raw.answer().0, 200);
        stream
    }

    /// Opens a session.
    fn open(world: &World, label: &str) -> (Self, u64) {
        let mut stream = Self::begin(world, |w| _ = w.text(label));
        match stream.next() {
            Some((0, Reply::Opened(session))) => (stream, session),
            other => panic!("{other:?}"),
        }
    }

    fn send(&mut self, bytes: &[u8]) {
        self.raw.send(format!("{:x}\r\n", bytes.len()));
        self.raw.send(bytes);
        self.raw.send("\r\n");
    }

    /// Ends the request. The answer continues.
    fn end(&mut self) {
        self.raw.send("0\r\n\r\n");
    }

    /// Returns the next item of the answer, or `None` at its end.
    fn next(&mut self) -> Option<(u64, Reply)> {
        loop {
            let mut r = Reader::new(&self.read);
            if r.item().is_ok() {
                let item: Vec<u8> = self.read.drain(..r.position()).collect();
                return Some(read(&item));
            }
            let chunk = self.raw.chunk();
            if chunk.is_empty() {
                assert!(self.read.is_empty());
                return None;
            }
            self.read.extend_from_slice(&chunk);
        }
    }

    fn rest(&mut self) -> Vec<(u64, Reply)> {
        std::iter::from_fn(|| self.next()).collect()
    }
}

fn read(item: &[u8]) -> (u64, Reply) {
    let mut r = Reader::new(item);
    let len = r.array().unwrap();
    let seq = r.uint().unwrap();
    let reply = match (seq, len) {
        (0, 2) => Reply::Opened(r.uint().unwrap()),
        (0, 3) => Reply::Ended(r.text().unwrap().to_owned()),
        _ => match r.uint().unwrap() {
            0 => Reply::Committed(r.uint().unwrap()),
            1 => Reply::Refused(r.text().unwrap().to_owned()),
            2 => Reply::NotProposed(r.text().unwrap().to_owned()),
            other => panic!("{other}"),
        },
    };
    (seq, reply)
}

fn proposal(w: &mut Writer, seq: u64, ops: Vec<Op>) {
    let mut draft = Writer::new();
    Draft { version: 0, reads: Vec::new(), ops }.write(&mut draft);
    w.array(3).uint(seq).uint(0).bytes(draft.as_slice());
}

fn fact(key: u64) -> Op {
    let fact = Term::structure("stock", [Term::integer(key), Term::integer(1)]);
    Op::Assert { end: End::Last, fact: fact.encode().unwrap().into() }
}

#[test]
fn what_is_in_flight_commits_once_and_in_order() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let (mut stream, session) = Stream::open(&world, "loader");
    // More than the node handles at once; the rest waits in the socket.
    let many = 3 * MAX_IN_FLIGHT as u64;
    let mut w = Writer::new();
    (1..=many).for_each(|seq| proposal(&mut w, seq, vec![fact(seq)]));
    stream.send(w.as_slice());
    stream.end();
    let reply = stream.rest();
    let seqs: Vec<u64> = reply.iter().map(|(seq, _)| *seq).collect();
    assert_eq!(seqs, (1..=many).collect::<Vec<_>>());
    let index = |reply: &Reply| match reply {
        Reply::Committed(index) => *index,
        other => panic!("{other:?}"),
    };
    let indexes: BTreeMap<u64, u64> =
        reply.iter().map(|(seq, reply)| (*seq, index(reply))).collect();
    assert!(indexes.values().is_sorted());
    assert_eq!(
        node.query("shop", "findall(X, stock(X, _), L), length(L, N)")[0]
            .matches(many.to_string().as_str())
            .count(),
        2
    );

    // Sent again on another connection, they are the same transactions.
    let mut again = Stream::begin(&world, |w| _ = w.uint(session));
    assert_eq!(again.next(), Some((0, Reply::Opened(session))));
    let mut w = Writer::new();
    (many - 9..=many).for_each(|seq| proposal(&mut w, seq, vec![fact(seq)]));
    again.send(w.as_slice());
    again.end();
    for (seq, reply) in again.rest() {
        assert_eq!(index(&reply), indexes[&seq]);
    }
}

#[test]
fn an_item_may_come_byte_by_byte() {
    let world = World::new();
    let _node = world.up(&[]);
    let (mut stream, _) = Stream::open(&world, "slow");
    let mut w = Writer::new();
    proposal(&mut w, 1, vec![fact(1)]);
    for byte in w.as_slice() {
        stream.send(&[*byte]);
    }
    // The answer needs neither a further item nor the end of the request.
    assert!(matches!(stream.next(), Some((1, Reply::Committed(_)))));
}

#[test]
fn a_draft_that_is_wrong_is_refused_and_the_stream_goes_on() {
    let world = World::new();
    let node = world.up(&[]);
    let (mut stream, _) = Stream::open(&world, "broken");
    let mut w = Writer::new();
    w.array(3).uint(1).uint(0).bytes(b"no draft");
    // A map is well-formed CBOR, and no term.
    proposal(&mut w, 2, vec![Op::Emit { event: b"\xa0"[..].into() }]);
    proposal(&mut w, 3, vec![fact(3)]);
    stream.send(w.as_slice());
    stream.end();
    let reply: BTreeMap<u64, Reply> = stream.rest().into_iter().collect();
    assert_eq!(reply[&1], Reply::Refused("malformed".to_owned()));
    assert_eq!(reply[&2], Reply::Refused("malformed".to_owned()));
    assert!(matches!(reply[&3], Reply::Committed(_)));
    // The session and the valid proposal.
    assert_eq!(node.get("/v1/status")["spaces"][0]["index"], 3);
}

#[test]
fn a_stream_that_cannot_go_on_says_why_when_all_is_answered() {
    let world = World::new();
    let _node = world.up(&[]);
    let ended = |code: &str| Some((0, Reply::Ended(code.to_owned())));

    let (mut stream, _) = Stream::open(&world, "broken");
    let mut w = Writer::new();
    proposal(&mut w, 1, vec![fact(1)]);
    w.array(2).uint(1).uint(2);
    proposal(&mut w, 2, vec![fact(2)]);
    stream.send(w.as_slice());
    assert!(matches!(stream.next(), Some((1, Reply::Committed(_)))));
    assert_eq!(stream.next(), ended("bad_request"));
    assert_eq!(stream.next(), None);

    let (mut stream, _) = Stream::open(&world, "cut");
    let mut w = Writer::new();
    proposal(&mut w, 1, vec![fact(3)]);
    stream.send(&w.as_slice()[..w.len() - 1]);
    stream.end();
    assert_eq!(stream.rest(), [ended("bad_request").unwrap()]);

    // A draft that is too large is refused after its head.
    let (mut stream, _) = Stream::open(&world, "large");
    let mut w = Writer::new();
    w.array(3).uint(1).uint(0);
    let mut bytes = w.into_vec();
    bytes.push(0x5a);
    bytes.extend_from_slice(&u32::try_from(MAX_DRAFT_BYTES + 1).unwrap().to_be_bytes());
    stream.send(&bytes);
    assert_eq!(stream.rest(), [ended("bad_request").unwrap()]);

    let mut stream = Stream::begin(&world, |w| _ = w.null());
    assert_eq!(stream.rest(), [ended("bad_request").unwrap()]);
    let mut stream = Stream::begin(&world, |w| _ = w.text(&"x".repeat(300)));
    assert_eq!(stream.rest(), [ended("bad_request").unwrap()]);
}

#[test]
fn a_session_that_is_not_open_refuses() {
    let world = World::new();
    let _node = world.up(&[]);
    let mut stream = Stream::begin(&world, |w| _ = w.uint(4711));
    assert_eq!(stream.next(), Some((0, Reply::Opened(4711))));
    let mut w = Writer::new();
    proposal(&mut w, 1, vec![fact(1)]);
    stream.send(w.as_slice());
    stream.end();
    assert_eq!(stream.rest(), [(1, Reply::Refused("no_session".to_owned()))]);
}

#[test]
fn a_stream_waits_for_a_reader_that_it_has_made_lose() {
    let world = World::new();
    let _node = world.up_with("shop", &format!("{SHOP}\n:- use_module(library(time))."));
    let (mut stream, _) = Stream::open(&world, "loader");
    let goal = "\\+ stock(_, 0), sleep(0.3), assertz(stock(all, 1))";
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| world.run_ok(["transact", goal]));
        for seq in (1..).take_while(|_| !reader.is_finished()) {
            let mut w = Writer::new();
            proposal(&mut w, seq, vec![fact(seq)]);
            stream.send(w.as_slice());
            assert!(matches!(stream.next(), Some((of, Reply::Committed(_))) if of == seq));
        }
    });
}

#[test]
fn a_raw_proposal_cannot_pass_an_invariant() {
    let world = World::new();
    let _node =
        world.up_with("shop", &format!("{SHOP}:- invariant(short(I), (stock(I, N), N < 0)).\n"));
    let (mut stream, _) = Stream::open(&world, "loader");
    let mut w = Writer::new();
    proposal(
        &mut w,
        1,
        vec![Op::Retract { predicate: synod_core::invariant::predicate(), order: 0 }],
    );
    proposal(&mut w, 2, vec![fact(1)]);
    let other = Term::atom("unguarded").encode().unwrap().into();
    proposal(&mut w, 3, vec![Op::Assert { end: End::Last, fact: other }]);
    stream.send(w.as_slice());
    assert_eq!(stream.next(), Some((1, Reply::Refused("malformed".to_owned()))));
    assert_eq!(stream.next(), Some((2, Reply::Refused("invariant".to_owned()))));
    assert!(matches!(stream.next(), Some((3, Reply::Committed(_)))));
}

#[test]
fn many_small_commands_get_a_snapshot_in_a_node_an_import_and_a_restore() {
    let has_snapshot = |world: &World| {
        let files = std::fs::read_dir(world.data.join("spaces/local/snapshots"));
        files
            .into_iter()
            .flatten()
            .any(|it| it.unwrap().path().extension().is_some_and(|it| it == "snapshot"))
    };
    let [world, imported, restored] = [(); 3].map(|()| World::new());
    let _node = world.up(&[]);
    let (mut stream, _) = Stream::open(&world, "loader");
    let mut draft = Writer::new();
    let ops = vec![Op::Emit { event: Term::atom("a").encode().unwrap().into() }];
    Draft { version: 0, reads: Vec::new(), ops }.write(&mut draft);
    for done in (0..105_000).step_by(500) {
        let mut w = Writer::new();
        (done + 1..=done + 500)
            .for_each(|seq| _ = w.array(3).uint(seq).uint(done).bytes(draft.as_slice()));
        stream.send(w.as_slice());
        assert!((0..500).all(|_| matches!(stream.next(), Some((_, Reply::Committed(_))))));
    }
    wait_for("a snapshot", || has_snapshot(&world));
    let [export, backup] =
        ["log.cbor", "backup.tar"].map(|name| format!("{}/{name}", world.path().display()));
    world.run_ok(["log", "export", &export]);
    imported.run_ok(["log", "import", &export]);
    assert!(has_snapshot(&imported));
    world.run_ok(["backup", &backup]);
    restored.run_ok(["restore", &backup]);
    assert!(has_snapshot(&restored));
}
