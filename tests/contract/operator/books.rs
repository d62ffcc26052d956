//! What a user can read of the shop on one replica: its facts, its pending work and its dead letters.

use super::replicas::Replicas;
use super::shop::SHOP;
use super::violation::Checked;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The last arguments of a predicate's facts, by their first argument.
type Facts = BTreeMap<u64, Vec<Value>>;

pub(super) struct Books {
    /// The edition that has accepted each order.
    pub(super) orders: Facts,
    pub(super) rejected: Facts,
    pub(super) outcomes: Facts,
    pub(super) customers: Facts,
    pub(super) tips: Facts,
    /// The orders that have a deadline.
    pub(super) deadlines: BTreeSet<u64>,
    /// The orders whose charges have no result yet.
    pub(super) charging: BTreeSet<u64>,
    /// The recurring schedules.
    pub(super) recurring: Vec<String>,
    /// The orders whose results are dead letters.
    pub(super) lettered: BTreeSet<u64>,
    pub(super) other_letters: Vec<Value>,
}

impl Books {
    /// Reads the books of a shop that has had so many migrations.
    ///
    /// The reads are not atomic. Their order is that of an order's life, so that what moves on is seldom missed.
    pub(super) fn read(replicas: &Replicas, n: usize, migrations: u64) -> Checked<Self> {
        let facts = |pattern: &str| -> Checked<Facts> {
            let found =
                replicas.ask(n, "/v1/facts", &json!({"pattern": pattern, "space": SHOP}))?;
            assert_eq!(found["more"], false, "a round has too many facts of {pattern}");
            let mut facts = Facts::new();
            for fact in found["facts"].as_array().unwrap() {
                let args = fact["args"].as_array().unwrap();
                facts.entry(args[0].as_u64().unwrap()).or_default().extend(args.last().cloned());
            }
            Ok(facts)
        };
        let orders = facts(&format!("order{migrations}(_, _, _)"))?;
        let pending = replicas.ask(n, "/v1/pending", &json!({ "space": SHOP }))?;
        let pending = pending["entries"].as_array().unwrap();
        let letters = replicas.ask(n, &format!("/v1/agents/{SHOP}/letters"), &Value::Null)?;
        let letters = letters.as_array().unwrap();
        let lettered = |letter: &Value| order_in(&letter["event"], "activity(charge(");
        let running = pending.iter().filter(|it| it["result_at"].is_null());
        Ok(Self {
            orders,
            deadlines: pending.iter().filter_map(|it| order_in(&it["term"], "overdue(")).collect(),
            charging: running.filter_map(|it| order_in(&it["term"], "charge(")).collect(),
            recurring: pending
                .iter()
                .filter_map(|it| it["repeats"].as_str().map(str::to_owned))
                .collect(),
            lettered: letters.iter().filter_map(lettered).collect(),
            other_letters: letters.iter().filter(|it| lettered(it).is_none()).cloned().collect(),
            outcomes: facts("outcome(_, _)")?,
            rejected: facts("rejected(_)")?,
            tips: facts("tipped(_, _)")?,
            customers: facts("customer(_, _)")?,
        })
    }
}

/// Returns the number that follows a prefix in the text of a term.
fn order_in(term: &Value, prefix: &str) -> Option<u64> {
    term.as_str()?.strip_prefix(prefix)?.split(',').next()?.parse().ok()
}
