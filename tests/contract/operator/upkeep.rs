//! Operations on the replicas, their disks, and what the space keeps.

use super::clients::{Effect, Request};
use super::oracle;
use super::replicas::{LISTED, MAX_REPLICAS, name};
use super::round::{Outcome, Round};
use super::shop::SHOP;
use super::violation::{Checked, Rule, eventually};
use serde_json::json;

/// The smallest retention, and the size of the events that fill it.
const SHORT_RETENTION: &str = "1MiB";
const PADDING_BYTES: usize = 200_000;

/// Restarts one replica after the other, each time when all are ready.
pub(super) fn restart(round: &mut Round<'_>) -> Checked<Outcome> {
    let first = round.any_replica();
    for n in (first..LISTED).chain(0..first) {
        restart_one(round, n)?;
        round.wait_ready()?;
    }
    Ok(Outcome::Done)
}

fn restart_one(round: &mut Round<'_>, n: usize) -> Checked {
    round.note(&format!("r{n} restarts"));
    round.replicas.stop(&[n])?;
    round.replicas.start(n);
    Ok(())
}

/// Replaces a replica's volume, and moves the agent there: a replica that is ready must be fit to run the agent.
pub(super) fn wipe(round: &mut Round<'_>) -> Checked<Outcome> {
    let n = round.any_replica();
    replace_volume(round, n)?;
    let holder = round.holder()?;
    round.command(holder, &["agent", "move", SHOP, &name(n)])?;
    Ok(Outcome::Done)
}

pub(super) fn replace_volume(round: &mut Round<'_>, n: usize) -> Checked {
    round.note(&format!("r{n} is killed, and starts on an empty volume"));
    round.replicas.kill(n);
    round.replicas.wipe(n);
    round.replicas.start(n);
    round.wait_ready()
}

/// Grows to five replicas, replaces up to two volumes meanwhile, and shrinks to the listed three.
pub(super) fn scale(round: &mut Round<'_>) -> Checked<Outcome> {
    let further: Vec<usize> = (LISTED..MAX_REPLICAS).collect();
    round.note("the further replicas start");
    further.iter().for_each(|n| round.replicas.start(*n));
    oracle::check(round)?;
    let first = round.any_replica();
    for n in (first..).take(round.any_replica()) {
        replace_volume(round, n % LISTED)?;
    }
    round.note("the further replicas stop");
    round.replicas.stop(&further)?;
    round.wait_ready()?;
    for n in further {
        let asked = round.any_replica();
        round.must(asked, &["space", "remove", &name(n), "--yes"])?;
        // Kubernetes keeps the volumes of the pods that it removes.
        if round.rng.one_in(2) {
            round.note(&format!("the volume of r{n} is deleted"));
            round.replicas.wipe(n);
        }
    }
    Ok(Outcome::Done)
}

/// Forgets a customer whom all replicas know.
pub(super) fn forget(round: &mut Round<'_>) -> Checked<Outcome> {
    let new = round.clients.submit(Request::Register, &mut round.rng)?;
    oracle::check(round)?;
    // The oldest customer is the most likely to be in a backup, or in the facts from before a rebuild.
    let sent = round.clients.sent().clone();
    let oldest =
        sent.iter().find(|(_, it)| (it.request, it.effect) == (Request::Register, Effect::Owed));
    let (id, n) = (oldest.map_or(new, |(id, _)| *id), round.any_replica());
    let outcome = round.command(n, &["forget", &id.to_string(), "--abandon"])?;
    if outcome == Outcome::Done {
        round.clients.sent().get_mut(&id).unwrap().effect = Effect::Forgotten;
    }
    Ok(outcome)
}

/// Sets the retention of the space, or of each replica. A short one is filled until the beginning of the log is gone.
pub(super) fn retain(round: &mut Round<'_>) -> Checked<Outcome> {
    let retention = if round.rng.one_in(2) { SHORT_RETENTION } else { "30d" };
    let is_for_space = round.rng.one_in(2);
    for n in 0..LISTED {
        round.must(
            n,
            &["space", "retain", SHOP, if is_for_space { "default" } else { retention }],
        )?;
    }
    if is_for_space {
        let n = round.any_replica();
        round.must(n, &["space", "retain", SHOP, retention, "--all-members"])?;
    }
    // An atom, since a string of this length keeps the engines busy for long.
    let padding = json!({"term": format!("padding({})", "x".repeat(PADDING_BYTES))});
    for n in 0..LISTED {
        eventually(|| {
            let space = round.replicas.shop_in(n, "spaces")?;
            let is_cut_due = retention == SHORT_RETENTION && space["first"] == 1;
            if is_cut_due {
                round.replicas.ask(n, "/v1/broadcast", &padding)?;
            }
            Rule::HonestCommands.demand(space["retain"] == retention && !is_cut_due, || {
                format!("r{n} was told to retain {retention}, and has {space}")
            })
        })?;
    }
    Ok(Outcome::Done)
}

/// Fills the disk of one replica, or of all: they store the same. A replica must stay up, also through a restart, so
/// that its retention can be set.
pub(super) fn fill_disk(round: &mut Round<'_>) -> Checked<Outcome> {
    let n = round.any_replica();
    let full = if round.rng.one_in(2) { vec![n] } else { round.replicas.started() };
    round.note(&format!("the disks of the replicas {full:?} are full"));
    full.iter().for_each(|n| round.replicas.set_full(*n, true));
    full.iter().try_for_each(|n| wait_until_noticed(round, *n))?;
    oracle::check_excusing(round, &full)?;
    restart_one(round, n)?;
    wait_until_noticed(round, n)?;
    round.must(n, &["space", "retain", SHOP, "30d"])?;
    oracle::check_excusing(round, &full)?;
    round.note("the disks have room");
    full.iter().for_each(|n| round.replicas.set_full(*n, false));
    Ok(Outcome::Done)
}

fn wait_until_noticed(round: &Round<'_>, n: usize) -> Checked {
    eventually(|| {
        let space = round.replicas.shop_in(n, "spaces")?;
        let is_full = space["read_only"].is_string();
        Rule::ReadyServes.demand(is_full, || format!("r{n} does not show its full disk: {space}"))
    })
}
