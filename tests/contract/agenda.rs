//! Checks of schedules and activities, by what `agenda.pl` has written to the log: each fires or ends exactly once, never
//! early, and not after its cancellation. The writes of a goal happen once. Times are those of the log, since the clocks of nodes go wrong.

use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const PROGRAM: &str = include_str!("agenda.pl");

/// What has become of the event of a client.
#[derive(Debug, Default)]
struct Item {
    /// When it is due, in microseconds.
    due: Option<u64>,
    /// The index of its cancellation.
    cancelled: Option<u64>,
    /// How often the goal of its activity has committed its write.
    writes: u64,
    ends: u64,
}

/// Returns a summary, or the violations.
pub(crate) fn check(log: &[Value]) -> Result<String, Vec<String>> {
    let (mut items, mut times) = (BTreeMap::<u64, Item>::new(), BTreeMap::new());
    let (mut wrong, mut fired, mut ended, mut now) = (Vec::new(), 0, 0, 0);
    for command in log.iter().filter(|c| c["refused"].is_null() && c["first"].is_null()) {
        let index = command["index"].as_u64().unwrap();
        now = command["micros"].as_u64().unwrap();
        times.insert(index, now);
        for effect in command["effects"].as_array().into_iter().flatten() {
            let term = effect["term"].as_str().unwrap();
            let mut parts = term.split(['(', ',', ')']);
            let name = parts.next().unwrap();
            let numbers: Vec<u64> = parts.map_while(|part| part.parse().ok()).collect();
            let mut demand = |is_so: bool, why: &str| {
                wrong.extend((!is_so).then(|| format!("{term} at {index} {why}")));
            };
            match (name, &numbers[..]) {
                ("e", &[_, id]) => _ = items.entry(id).or_default(),
                ("asked", &[id, due]) => items.entry(id).or_default().due = Some(due),
                ("worked", &[id]) => {
                    let item = items.entry(id).or_default();
                    demand(item.writes == 0, "is the second");
                    demand(item.cancelled.is_none(), "was cancelled");
                    item.writes += 1;
                }
                ("cancelled", &[id]) => {
                    let before = items.entry(id).or_default().cancelled.replace(index);
                    demand(before.is_none(), "is the second");
                }
                ("fired", &[id, at]) => {
                    let item = items.entry(id).or_default();
                    demand(item.due.is_some_and(|due| due <= times[&at]), "is early");
                    // An event or result that is in the log is not taken back.
                    demand(item.cancelled.is_none_or(|index| at < index), "was cancelled");
                    item.ends += 1;
                    fired += 1;
                }
                ("ended", &[id, at, ref value @ ..]) => {
                    let item = items.entry(id).or_default();
                    demand(value == [2 * id], "has a wrong result");
                    demand(item.cancelled.is_none_or(|index| at <= times[&index]), "was cancelled");
                    item.ends += 1;
                    ended += 1;
                }
                _ => {}
            }
        }
    }
    for (id, item) in &items {
        let is_owed = item.cancelled.is_none() && item.due.is_none_or(|due| due <= now);
        if item.ends > 1 || item.ends == 0 && is_owed {
            wrong.push(format!("the schedule or activity of event {id} is {item:?} at {now}"));
        }
    }
    let stopped = items.values().filter(|item| item.ends == 0 && item.cancelled.is_some()).count();
    let summary = format!("{fired} schedules fired, {ended} activities ended, {stopped} cancelled");
    if wrong.is_empty() { Ok(summary) } else { Err(wrong) }
}

#[test]
fn what_is_broken_is_found() {
    // Each term is a command, whose time is its index.
    let is_right = |terms: &str| {
        let command = |(term, n)| json!({"index": n, "micros": n, "effects": [{"term": term}]});
        check(&terms.split(' ').zip(1..).map(command).collect::<Vec<_>>()).is_ok()
    };
    for right in [
        "asked(7,2) due(7) fired(7,2)",
        "asked(7,2) due(7) cancelled(7) fired(7,2)",
        "asked(7,1) cancelled(7)",
        "asked(7,1) result cancelled(7) ended(7,2,14)",
        "asked(7,9)",
    ] {
        assert!(is_right(right), "{right}");
    }
    for broken in [
        "e(0,7)",
        "asked(7,2) tick",
        "asked(7,3) due(7) fired(7,2)",
        "asked(7,2) due(7) fired(7,2) fired(7,2)",
        "asked(7,2) cancelled(7) due(7) fired(7,3)",
        "asked(7,1) cancelled(7) ended(7,3,14)",
        "asked(7,1) ended(7,2,14) ended(7,3,14)",
        "asked(7,1) ended(7,2,error(timeout))",
        "asked(7,1) worked(7) worked(7) ended(7,2,14)",
        "asked(7,1) cancelled(7) worked(7)",
    ] {
        assert!(!is_right(broken), "{broken}");
    }
}
