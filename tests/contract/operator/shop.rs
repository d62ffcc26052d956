//! The service under test: generated versions of a shop, and how its payment provider answers.
//!
//! Most typed calls broadcast events, whose handlers write. A tip is written by its call, which a rebuild has to repeat.
//! Nothing looks for duplicates: whatever happens twice leaves two facts.

use crate::provider::Call;
use std::collections::BTreeSet;

/// The name of the agent, and of its space.
pub(super) const SHOP: &str = "shop";
/// The item of ordinary orders.
pub(super) const USUAL_ITEM: u64 = 0;
/// Items from this number on are not for sale, unless a version makes an exception.
pub(super) const FIRST_UNSOLD_ITEM: u64 = 1000;

/// Returns the part of the program for tips. Their coins have an optional column in every other edition, and their record
/// has an optional field in every third. So deployments, rollbacks and rebuilds add and remove these.
fn tips(edition: u64) -> String {
    let (column, value) =
        if edition.is_multiple_of(2) { ("note:optional(string), ", "null, ") } else { ("", "") };
    let (field, mark) =
        if edition.is_multiple_of(3) { ("mark:optional(atom), ", "null, ") } else { ("", "") };
    format!(
        r"stale(coin) :- count_facts(tipped(_, _), N), \+ count_facts(coin({value}mint({mark}2027), _), N).
:- agent(record(all)).
:- replicated(coin({column}from:mint({field}year:integer), number:integer) + unique(number)).
:- exported(tip(+id:integer), [writes]).
tip(Id) :- new_id(Number), assertz(tipped(Id, Number)), assertz(coin({value}mint({mark}2027), Number))."
    )
}

/// How the provider treats the charge of an order. The order's number says so, which lets the provider be a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Card {
    Good,
    GoodOnRetry,
    Declined,
    /// Each attempt fails, until the order expires.
    Unreachable,
}

impl Card {
    pub(super) const ALL: [Self; 4] =
        [Self::Good, Self::GoodOnRetry, Self::Declined, Self::Unreachable];

    pub(super) fn of(order: u64) -> Self {
        Self::ALL[order as usize % Self::ALL.len()]
    }

    /// Returns the number of an order with this card.
    pub(super) fn order(self, serial: u64) -> u64 {
        serial * Self::ALL.len() as u64 + self as u64
    }

    /// Returns the seconds until the deadline. Only orders that cannot be paid reach it within a test.
    pub(super) fn seconds_to_pay(self) -> u64 {
        if self == Self::Unreachable { 2 } else { 86_400 }
    }

    /// Returns how the order must end.
    pub(super) fn outcome(self) -> &'static str {
        match self {
            Self::Good | Self::GoodOnRetry => "paid",
            Self::Declined => "declined",
            Self::Unreachable => "expired",
        }
    }
}

/// Returns the order that a call charges.
pub(super) fn charged_order(call: &Call) -> u64 {
    call.path.trim_start_matches('/').parse().unwrap()
}

/// Returns the provider's answer to the last call.
pub(super) fn answer(calls: &[Call]) -> &'static str {
    let (call, earlier) = calls.split_last().unwrap();
    match Card::of(charged_order(call)) {
        Card::Good => "200 OK",
        Card::GoodOnRetry if earlier.iter().any(|it| it.path == call.path) => "200 OK",
        Card::Declined => "402 Payment Required",
        Card::GoodOnRetry | Card::Unreachable => "503 Service Unavailable",
    }
}

/// What differs between the versions of the shop.
#[derive(Clone, Debug)]
pub(super) struct Version {
    /// Unique in a round. An edition has clauses for the results of all currencies up to its own number.
    pub(super) edition: u64,
    /// The currency of new charges, which is part of their keys.
    pub(super) currency: u64,
    /// The number of migrations. Each one moves the orders to another predicate.
    pub(super) migrations: u64,
    /// Zero for an agent without partitions.
    pub(super) partitions: u64,
    /// The day of February on which the report is due. Some versions have no report.
    pub(super) report_day: Option<u64>,
    /// The items that are sold although their number says otherwise, and the reverse.
    pub(super) exceptions: BTreeSet<u64>,
}

impl Version {
    pub(super) fn first() -> Self {
        Self {
            edition: 1,
            currency: 1,
            migrations: 0,
            partitions: 2,
            report_day: Some(1),
            exceptions: BTreeSet::new(),
        }
    }

    /// Returns the schedule of the report, as programs and `synod pending` write it.
    pub(super) fn report(&self) -> Option<String> {
        self.report_day.map(|day| format!("cron(\"0 2 {day} 2 *\")"))
    }

    /// Returns the program.
    pub(super) fn text(&self, provider: &str) -> String {
        let Self { edition, currency, migrations, partitions, exceptions, .. } = self;
        let exceptions: Vec<_> = exceptions.iter().collect();
        let tips = tips(*edition);
        let mut lines = vec![format!(
            r#":- use_module(library(synod)).
:- use_module(library(lists)).
:- agent(letters(errors)).
:- agent(events([registered/2+subject(1)])).
:- replicated([order{migrations}/3, rejected/1, tipped/2, outcome/2, customer/2+subject(1)]).
:- invariant(no_such_item(Id), (order{migrations}(Id, Item, _), Item < 0)).
:- exported(order(+id:integer, +item:integer, +seconds:integer), [writes]).
:- exported(register(+id:integer), [writes]).
:- exported(break_invariant(+id:integer), [writes]).
:- exported(edition(-edition:integer)).
:- exported(entries(-kind:atom, -id:integer, -value:integer)).
:- exported(stale(-kind:atom)).
:- table entry/3.

edition({edition}).
order(Id, Item, Seconds) :- broadcast(ordered(Id, Item, Seconds, {currency})).
register(Id) :- broadcast(registered(Id, "Erika")).
break_invariant(Id) :- assertz(order{migrations}(Id, -1, {edition})).

% Each kind has its own table, so that the load does not renew all of them before the oracle looks.
entry(Kind, Id, Value) :- booked(Kind, Id, Value).
booked(edition, 0, {edition}).
booked(order, Id, By) :- order{migrations}(Id, _, By).
booked(paid, Id, 0) :- outcome(Id, paid), order{migrations}(Id, _, _).
booked(customer, Id, 0) :- customer(Id, _).
kind(Kind) :- member(Kind, [edition, order, paid, customer]).
entries(Kind, Id, Value) :- kind(Kind), entry(Kind, Id, Value).
stale(Kind) :-
    kind(Kind),
    findall(Id-Value, entry(Kind, Id, Value), Tabled), sort(Tabled, Sorted),
    findall(Id-Value, booked(Kind, Id, Value), Booked), \+ sort(Booked, Sorted).
{tips}

sells(Item) :- ( memberchk(Item, {exceptions:?}) -> Item >= {FIRST_UNSOLD_ITEM} ; Item < {FIRST_UNSOLD_ITEM} ).

on(event(_, _, registered(Id, Name))) :- assertz(customer(Id, Name)).
% An order can wait through a rollback. No edition may start a charge whose result it would ignore.
on(event(_, _, ordered(Id, Item, Seconds, Wanted))) :-
    Currency is min(Wanted, {edition}),
    (   sells(Item) ->
        assertz(order{migrations}(Id, Item, {edition})),
        schedule_event(after(Seconds), overdue(Id, Currency)),
        start_activity(charge(Id, Currency),
                       http("http://{provider}", [method(post), path([Id]), bearer(secret(pay))]),
                       [timeout(5), retries(inf), backoff(0.2, 0.5), concurrency(100)])
    ;   assertz(rejected(Id))
    ).
on(event(_, schedule, overdue(Id, Currency))) :-
    ( outcome(Id, _) -> true ; cancel_activity(charge(Id, Currency)), assertz(outcome(Id, expired)) ).
on(event(_, schedule, report))."#
        )];
        for currency in 1..=*edition {
            for (result, outcome) in [("ok(_)", "paid"), ("error(response(402, _, _))", "declined")]
            {
                lines.push(format!(
                    "on(activity(charge(Id, {currency}), {result})) :- \
                     assertz(outcome(Id, {outcome})), cancel_event(overdue(Id, {currency}))."
                ));
            }
        }
        lines.extend(self.report().map(|when| format!(":- schedule({when}, report).")));
        lines.push(r#":- agent(needs([http("127.0.0.1"), secret(pay)]))."#.to_owned());
        if *partitions > 0 {
            lines.push(format!(":- agent(partitions({partitions}))."));
            for trigger in ["ordered(Id, _, _, _)", "overdue(Id, _)", "activity(charge(Id, _), _)"]
            {
                lines.push(format!("partition_key({trigger}, Id)."));
            }
        }
        for (old, new) in (0..*migrations).zip(1..) {
            lines.push(format!(":- migration(move{new}, order{old}/3, order{new}/3)."));
            lines.push(format!("move{new}(order{old}(Id, Item, By), order{new}(Id, Item, By))."));
        }
        lines.join("\n") + "\n"
    }
}
