//! Checks that the shop's tabled rule agrees with its facts: in typed calls, and in a live goal on each replica, which stays
//! open from one operation to the next.

use super::books::Books;
use super::round::Round;
use super::shop::SHOP;
use super::violation::{Checked, Rule, eventually};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{ErrorKind, Read};
use std::net::TcpStream;

/// An answer of `entries/3`: its kind, the number of a request, and a value.
type Entry = (String, u64, u64);

/// A client that follows the entries on one replica.
#[derive(Default)]
pub(super) struct Follower {
    stream: Option<TcpStream>,
    /// The beginning of a line.
    unread: Vec<u8>,
    entries: BTreeSet<Entry>,
}

/// Has one goal compare the tables with the facts. A wrong answer gets no second try: the next write could hide it.
pub(super) fn check_tables(round: &Round<'_>, n: usize) -> Checked {
    let answers = eventually(|| {
        let (status, body) = round.clients.call(n, "stale", &json!({}));
        Rule::ReadyServes.demand(status == 200, || format!("r{n} answers {status} {body}"))?;
        Ok(serde_json::from_str::<Value>(&body).unwrap()["answers"].take())
    })?;
    Rule::Derived.demand(answers == json!([]), || format!("r{n} has the stale tables {answers}"))
}

/// Checks that a replica's live goal shows the deployed edition, and what the books have of the requests that count.
pub(super) fn check_live(
    round: &Round<'_>,
    n: usize,
    books: &Books,
    counts: impl Fn(u64) -> bool,
) -> Checked {
    let mut right = BTreeSet::from([("edition".to_owned(), 0, round.promised.version.edition)]);
    for (id, editions) in &books.orders {
        right.insert(("order".to_owned(), *id, editions[0].as_u64().unwrap()));
        let is_paid = books.outcomes.get(id).is_some_and(|outcomes| outcomes[0] == "paid");
        right.extend(is_paid.then(|| ("paid".to_owned(), *id, 0)));
    }
    right.extend(books.customers.keys().map(|id| ("customer".to_owned(), *id, 0)));
    let follower = &round.followers.borrow()[n];
    let wrong = follower.entries.symmetric_difference(&right);
    let wrong: Vec<_> = wrong.filter(|(kind, id, _)| kind == "edition" || counts(*id)).collect();
    Rule::Derived.demand(wrong.is_empty(), || {
        format!("the live goal and the facts of r{n} differ in {wrong:?}")
    })
}

/// Takes the changes that have arrived from a replica. Follows it anew if the stream has ended, as it does at a restart.
pub(super) fn follow(round: &Round<'_>, n: usize) {
    let follower = &mut round.followers.borrow_mut()[n];
    let read = follower.stream.as_mut().map(|stream| stream.read_to_end(&mut follower.unread));
    if !matches!(read, Some(Err(error)) if error.kind() == ErrorKind::WouldBlock) {
        let request = format!("POST /v1/rpc/{SHOP}/entries/live");
        let stream = round.replicas.request(n, &request, &round.clients.authorization(), "{}");
        let stream = stream.ok().inspect(|stream| stream.set_nonblocking(true).unwrap());
        *follower = Follower { stream, ..Follower::default() };
    }
    while let Some(end) = follower.unread.iter().position(|byte| *byte == b'\n') {
        let line: Vec<u8> = follower.unread.drain(..=end).collect();
        let Some(event) = line.strip_prefix(b"data: ") else { continue };
        let event: Value = serde_json::from_slice(event).unwrap();
        let entries = |field: &str| {
            let number = |answer: &Value, output: &str| answer[output].as_u64().unwrap();
            let answers = event[field].as_array().into_iter().flatten();
            answers
                .map(|it| {
                    (it["kind"].as_str().unwrap().to_owned(), number(it, "id"), number(it, "value"))
                })
                .collect::<BTreeSet<Entry>>()
        };
        follower.entries = &(&follower.entries - &entries("removed")) | &entries("added");
    }
}
