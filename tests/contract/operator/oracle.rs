//! Compares what users can see with what commands and acknowledgements have promised. It knows no internals.

use super::books::Books;
use super::clients::{Effect, Request, Sent};
use super::derived;
use super::round::Round;
use super::shop::{Card, SHOP, USUAL_ITEM, Version, charged_order};
use super::violation::{Checked, Rule, eventually};
use crate::provider::Call;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// What the operator's successful commands have promised. A refused command leaves it as it is, so the oracle notices
/// whatever that command has changed.
#[derive(Clone)]
pub(super) struct Promised {
    pub(super) version: Version,
    /// The versions in `synod deploy history`, by their numbers.
    pub(super) history: BTreeMap<u64, Version>,
    /// The exceptions under which the facts came about. After a rollback, they are not those of the version.
    pub(super) exceptions: BTreeSet<u64>,
    /// The edition that has accepted each order, as far as known. Only a rebuild changes it.
    pub(super) accepted_by: BTreeMap<u64, u64>,
    /// The orders that must have an outcome: a running charge or a dead letter is not enough.
    pub(super) closed: BTreeSet<u64>,
}

impl Promised {
    pub(super) fn first() -> Self {
        let (history, exceptions, accepted_by, closed) = Default::default();
        Self { version: Version::first(), history, exceptions, accepted_by, closed }
    }
}

/// Checks all rules while the load goes on. All started replicas must become ready.
pub(super) fn check(round: &mut Round<'_>) -> Checked {
    check_excusing(round, &[])
}

/// The same, but some replicas have a reason not to be ready. All rules apply to those that say they are.
pub(super) fn check_excusing(round: &mut Round<'_>, excused: &[usize]) -> Checked {
    let mut probes = BTreeMap::new();
    let ready = eventually(|| {
        let ready = ready_replicas(round, excused)?;
        in_one_space(round, &ready)?;
        ready.iter().try_for_each(|n| serves(round, *n, &mut probes))?;
        Ok(ready)
    })?;
    for n in excused.iter().filter(|n| !ready.contains(n)) {
        let said = round.replicas.synod(*n, &["status", "--ready"]);
        round.note(&format!("r{n} is not ready: {}", said.stderr.trim()));
    }
    for id in probes.into_values().filter(|id| round.clients.sent()[id].effect == Effect::Owed) {
        round.promised.accepted_by.insert(id, round.promised.version.edition);
        round.promised.closed.insert(id);
    }
    let owed = round.clients.sent().clone();
    for n in ready.iter().filter(|n| !excused.contains(n)) {
        derived::follow(round, *n);
        derived::check_tables(round, *n)?;
    }
    for n in ready {
        let books = eventually(|| match excused.contains(&n) && !round.replicas.is_ready(n) {
            true => Ok(None),
            false => audit(round, n, &owed).map(Some),
        })?;
        for (id, editions) in books.iter().flat_map(|books| &books.orders) {
            round.promised.accepted_by.insert(*id, editions[0].as_u64().unwrap());
        }
    }
    Ok(())
}

/// Checks that all work comes to an end, once the load has stopped.
pub(super) fn check_settled(round: &mut Round<'_>) -> Checked {
    let owed = round.clients.sent().clone();
    eventually(|| {
        let Books { charging, .. } = audit(round, 0, &owed)?;
        Rule::NothingStranded
            .demand(charging.is_empty(), || format!("the charges of {charging:?} never end"))
    })?;
    check(round)
}

/// Returns the ready replicas, which must be all the started ones but the excused ones.
pub(super) fn ready_replicas(round: &Round<'_>, excused: &[usize]) -> Checked<Vec<usize>> {
    let mut ready = Vec::new();
    for n in round.replicas.started() {
        Rule::ReadyServes.demand(round.replicas.is_running(n), || format!("r{n} has exited"))?;
        if round.replicas.is_ready(n) {
            ready.push(n);
        } else if !excused.contains(&n) {
            return Err(Rule::ReadyServes.violated(format!("r{n} does not become ready")));
        }
    }
    Ok(ready)
}

fn in_one_space(round: &Round<'_>, ready: &[usize]) -> Checked {
    let mut views = BTreeMap::<String, Vec<usize>>::new();
    for n in ready {
        let space = round.replicas.shop_in(*n, "spaces")?;
        views.entry(format!("{} led by {}", space["id"], space["leader"])).or_default().push(*n);
    }
    Rule::ReadyServes.demand(views.len() <= 1, || format!("the ready replicas are in {views:?}"))
}

/// Checks that a replica runs the deployed version, keeps its invariant, and takes an order.
fn serves(round: &Round<'_>, n: usize, probes: &mut BTreeMap<usize, u64>) -> Checked {
    let edition = round.promised.version.edition;
    let (status, body) = round.clients.call(n, "edition", &json!({}));
    let answer: Value = serde_json::from_str(&body).unwrap_or_default();
    Rule::ReadyServes.demand(answer["answers"] == json!([{ "edition": edition }]), || {
        format!("edition {edition} is deployed, but r{n} is ready and answers {status} {body}")
    })?;
    let probe = || round.clients.prepare(Request::Order { item: USUAL_ITEM, card: Card::Good });
    let id = *probes.entry(n).or_insert_with(probe);
    round.clients.send(n, id)?;
    let (status, body) = round.clients.call(n, "break_invariant", &json!({ "id": id }));
    Rule::ReadyServes.demand(body.contains("no_such_item"), || {
        format!("r{n} answers a violation of the invariant with {status} {body}")
    })
}

/// Checks a replica's books. `owed` has the requests before the check began; later ones may still be on their way.
fn audit(round: &Round<'_>, n: usize, owed: &BTreeMap<u64, Sent>) -> Checked<Books> {
    let books = Books::read(round.replicas, n, round.promised.version.migrations)?;
    let calls = round.provider.calls("/");
    one_key_each(&calls)?;
    let called: BTreeSet<u64> = calls.iter().map(charged_order).collect();
    Rule::Once.demand(books.other_letters.is_empty(), || {
        format!("events have become dead letters: {:?}", books.other_letters)
    })?;
    for (id, sent) in owed {
        happened_once(&books, n, *id, sent)?;
        if books.orders.contains_key(id) {
            goes_on(&books, &round.promised, *id, called.contains(id))?;
        }
    }
    is_as_promised(round, n, &books)?;
    derived::follow(round, n);
    derived::check_live(round, n, &books, |id| owed.contains_key(&id))?;
    Ok(books)
}

fn one_key_each(calls: &[Call]) -> Checked {
    let (mut keys, mut orders) = (BTreeMap::new(), BTreeMap::new());
    calls.iter().try_for_each(|call| {
        let (order, key) = (charged_order(call), &call.key);
        let first = (*orders.entry(key).or_insert(order), *keys.entry(order).or_insert(key));
        Rule::Once.demand(first == (order, key) && !key.is_empty(), || {
            format!("the provider has seen the order and key {:?} after {first:?}", (order, key))
        })
    })
}

fn happened_once(books: &Books, n: usize, id: u64, sent: &Sent) -> Checked {
    let facts = [&books.orders, &books.rejected, &books.customers, &books.tips];
    let count: usize = facts.iter().filter_map(|facts| facts.get(&id)).map(Vec::len).sum();
    let (rule, allowed) = match sent.effect {
        Effect::Owed => (Rule::Once, 1..=1),
        Effect::Possible => (Rule::Once, 0..=1),
        Effect::Undone | Effect::Forgotten => (Rule::HonestCommands, 0..=0),
    };
    rule.demand(allowed.contains(&count), || {
        format!(
            "r{n} has {count} facts of request {id}, {:?}, whose effect is {:?}",
            sent.request, sent.effect
        )
    })
}

/// Checks that an order has its right outcome, or all that it needs to get one.
fn goes_on(books: &Books, promised: &Promised, id: u64, was_called: bool) -> Checked {
    let card = Card::of(id);
    if let Some(outcomes) = books.outcomes.get(&id) {
        let is_right = *outcomes == [card.outcome()] && (was_called || card == Card::Unreachable);
        return Rule::Once.demand(is_right, || {
            format!(
                "order {id}, {card:?}, has the outcomes {outcomes:?}; provider called: {was_called}"
            )
        });
    }
    let rule = Rule::NothingStranded;
    rule.demand(books.deadlines.contains(&id), || {
        format!("order {id} is open without a deadline")
    })?;
    rule.demand(books.charging.contains(&id) || books.lettered.contains(&id), || {
        format!("order {id} is open without a running charge or a dead letter; provider called: {was_called}")
    })?;
    Rule::ReadyServes.demand(!promised.closed.contains(&id), || {
        format!("order {id} stays open; provider called: {was_called}")
    })
}

/// Checks what deployments and rebuilds have said.
fn is_as_promised(round: &Round<'_>, n: usize, books: &Books) -> Checked {
    let (rule, promised) = (Rule::HonestCommands, &round.promised);
    let report = Vec::from_iter(promised.version.report());
    rule.demand(books.recurring == report, || {
        format!(
            "the deployed version has the schedules {report:?}, but r{n} has {:?}",
            books.recurring
        )
    })?;
    for (id, editions) in &books.orders {
        let edition = promised.accepted_by.get(id);
        rule.demand(edition.is_none_or(|it| editions[0] == *it), || {
            format!("r{n} has order {id} from edition {}, not from {edition:?}", editions[0])
        })?;
    }
    let (newest, expected) = (newest_version(round, n)?, promised.history.keys().last().copied());
    rule.demand(newest == expected, || {
        format!("the history of r{n} ends with version {newest:?}, not with {expected:?}")
    })
}

/// Returns the highest number in `synod deploy history`.
pub(super) fn newest_version(round: &Round<'_>, n: usize) -> Checked<Option<u64>> {
    let ran = round.replicas.synod(n, &["deploy", "history", SHOP, "--json"]);
    Rule::ReadyServes.demand(ran.code == 0, || format!("r{n} shows no history: {ran:?}"))?;
    Ok(crate::world::json_lines(&ran.stdout).iter().filter_map(|it| it["version"].as_u64()).max())
}
