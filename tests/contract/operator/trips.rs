//! `examples/trip.pl` beside the shop, on each engine. Trips are under way during each operation.

use super::clients::is_committed;
use super::history;
use super::operations::Operation;
use super::round::Round;
use super::violation::{Checked, Rule, eventually};
use crate::provider::Call;
use crate::support::has_swi;
use serde_json::json;
use std::time::Instant;

const PROGRAM: &str = include_str!("../../../examples/trip.pl");
/// A child of each trip, which outlives one that is approved, and is cancelled with any other.
const GUIDE: &str = "
guide(Id) :- await_until(approved(Id, _), []), forall(member(What, [map, tips]), ask([send, What, Id], _)).
";
/// How a trip ends, by its number modulo 4.
const ENDS: [&str; 4] =
    ["ok(_)", "error(cancelled)", "error(response(409, _, _))", "error(not_approved)"];

#[derive(Clone, Default)]
pub(super) struct Trips {
    agents: Vec<String>,
    /// The first of four trips, with their agent and when they were requested.
    requested: Vec<(u64, String, Instant)>,
    deployments: usize,
}

/// The agency is unavailable at the first two attempts of each request, so that trips take a while.
pub(super) fn answer(calls: &[Call]) -> &'static str {
    let path = &calls.last().unwrap().path;
    let id: u64 = path.rsplit('/').nth(1).unwrap().parse().unwrap();
    match calls.iter().filter(|it| it.path == *path).count() {
        ..=2 => "503 Service Unavailable",
        // A bare 409 would be repeated for two minutes after each takeover.
        _ if path.starts_with("/book/car/") && id % 4 == 2 => {
            "409 Conflict\r\nStripe-Should-Retry: false"
        }
        _ => "200 OK",
    }
}

/// Writes the example with predicates of the agent's own, and a fact for each end. Every other edition has partitions.
fn write(round: &Round<'_>, name: &str, edition: usize) -> String {
    let mut text = format!("{PROGRAM}{GUIDE}");
    for (old, new) in [
        ("workflow(trip/2)", "workflow([trip/2, guide/1])"),
        ("book(flight,", "start_workflow(guide(Id), guide(Id), [child(true)]), book(flight,"),
        ("agency(_, Seconds)", "( Id mod 4 =:= 3 -> Seconds = 1 ; Seconds = 3600 )"),
        (
            "agency(Url, _)",
            &format!("Url = \"http://{}\", append(Path, [end], Whole)", round.agency.place),
        ),
        ("path(Path)", "path(Whole)"),
        ("backoff(0.1, 30)", "backoff(0.2, 0.5)"),
        ("agency(url:string, seconds_to_approve:number)", &format!("{name}_ended/1")),
        ("broadcast(booked(Id, Seat))", &format!("nonvar(Seat), assertz({name}_ended(Id))")),
        ("broadcast(not_booked(Id))", &format!("assertz({name}_ended(Id))")),
        ("approved(trip", &format!("{name}_approved(trip")),
        ("approved(Id", &format!("{name}_approved(Id")),
    ] {
        assert!(text.contains(old), "the example lacks {old}");
        text = text.replace(old, new);
    }
    let partitions = if edition % 2 == 1 { ":- agent(partitions(2))." } else { "" };
    round
        .replicas
        .files
        .program(&format!("{name}.pl"), &format!("{text}{partitions}\n% {edition}\n"))
}

pub(super) fn open(round: &mut Round<'_>) -> Checked {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi(super::TEST)) {
        let name = format!("trip_{engine}");
        round.must(0, &["deploy", &write(round, &name, 0), "--engine", engine])?;
        round.trips.agents.push(name);
    }
    Ok(())
}

fn call(round: &Round<'_>, agent: &str, export: &str, id: u64) -> Checked {
    eventually(|| {
        let (status, body) =
            round.clients.call_agent(0, agent, export, &json!({ "id": id, "by": "ada" }));
        Rule::ReadyServes.demand(is_committed(status, &body), || {
            format!("{agent} answers {export} with {status} {body}")
        })
    })
}

/// Requests a trip of each kind. What an operation does to the shop's program, it first does to that of the trips.
pub(super) fn before(round: &mut Round<'_>, operation: Operation) -> Checked {
    for name in round.trips.agents.clone() {
        let first = round.clients.next_serial() * 4;
        (first..first + 4).try_for_each(|id| call(round, &name, "request", id))?;
        round.trips.requested.push((first, name.clone(), Instant::now()));
        let engine = name.trim_start_matches("trip_");
        let path = write(round, &name, round.trips.deployments + 1);
        match operation {
            Operation::Deploy | Operation::Migrate | Operation::Repartition => {
                round.must(0, &["deploy", &path, "--engine", engine])?;
            }
            Operation::Rollback => _ = round.command(0, &["deploy", "rollback", &name])?,
            Operation::Rebuild => {
                let n = round.holder_of(&name)?;
                round.command(n, &["rebuild", &name, &path, "--swap"])?;
                round.command(n, &["rebuild", "drop", &name])?;
            }
            _ => {}
        }
    }
    round.trips.deployments += 1;
    Ok(())
}

/// Approves and withdraws the trips that have waited through an operation.
pub(super) fn after(round: &mut Round<'_>, operation: Operation) -> Checked {
    if let Some(backup) = round.backup.as_ref().filter(|_| operation == Operation::RestoreCluster) {
        round.trips.requested.retain(|(.., at)| *at < backup.begun);
        return Ok(());
    }
    let mut newest = round.trips.requested.iter().rev().take(round.trips.agents.len());
    newest.try_for_each(|(first, name, _)| {
        call(round, name, "approve", *first)?;
        call(round, name, "withdraw", first + 1)
    })
}

/// Checks that each trip ends once, with no step missing or doubled, and that each failed one is undone.
pub(super) fn check(round: &mut Round<'_>) -> Checked {
    for (first, name, _) in round.trips.requested.clone() {
        // A restore may have lost the approval and the withdrawal.
        call(round, &name, "approve", first)?;
        wait_for_ends(round, &name, &[first, first + 2, first + 3])?;
        call(round, &name, "withdraw", first + 1)?;
        wait_for_ends(round, &name, &[first + 1])?;
        (first..first + 4).try_for_each(|id| audit(round, id))?;
    }
    for name in &round.trips.agents.clone() {
        history::replay(round, name, &write(round, name, 0), 1)?;
    }
    Ok(())
}

fn wait_for_ends(round: &Round<'_>, name: &str, ids: &[u64]) -> Checked {
    let ended = |id: &u64| {
        let (end, approvals) = (ENDS[*id as usize % 4], u8::from(id.is_multiple_of(4)));
        let guide = ENDS[usize::from(approvals == 0)];
        format!(
            "workflow_status(trip({id}), {end}), workflow_status(guide({id}), {guide}), \
             count_facts({name}_ended({id}), 1), \
             count_facts({name}_approved({id}, ada), {approvals})"
        )
    };
    let goal = ids.iter().map(ended).collect::<Vec<_>>().join(", ");
    eventually(|| {
        let ran = round.replicas.synod(0, &["query", "--agent", name, &goal]);
        Rule::NothingStranded.demand(ran.code == 0, || {
            format!("{goal} is not true: {ran:?}\n{}", round.replicas.synod(0, &["pending"]).stdout)
        })
    })
}

fn audit(round: &Round<'_>, id: u64) -> Checked {
    let keys = |step: &str| round.agency.keys(&format!("/{step}/{id}/"));
    let parts = ["flight", "hotel", "car"];
    let booked = parts.map(|it| keys(&format!("book/{it}")));
    let cancelled = parts.map(|it| keys(&format!("cancel/{it}")));
    let seen = (booked, cancelled, keys("remind/manager"));
    let sent = ["send/map", "send/tips"].map(keys);
    Rule::Once.demand(sent == [usize::from(id.is_multiple_of(4)); 2], || {
        format!("the guide of trip {id} has sent {sent:?}")
    })?;
    let expected = match id % 4 {
        0 => ([1; 3], [0; 3], 0),
        // A withdrawal leaves out the bookings that have not begun.
        1 if matches!(booked, [0, 0, 0] | [1, 0 | 1, 0 | 1]) => (booked, booked, 0),
        1 => ([1; 3], [1; 3], 0),
        2 => ([1; 3], [1, 1, 0], 0),
        _ => ([1; 3], [1; 3], 1),
    };
    Rule::Once.demand(seen == expected, || {
        format!(
            "trip {id} has the bookings, cancellations and reminders {seen:?}, not {expected:?}"
        )
    })
}
