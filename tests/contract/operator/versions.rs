//! Operations that deploy a version of the shop.

use super::books::Books;
use super::clients::Request;
use super::oracle;
use super::round::{Outcome, Round};
use super::shop::{Card, SHOP, USUAL_ITEM, Version};
use super::violation::{Checked, Rule, eventually};

const MAX_PARTITIONS: u64 = 3;
/// The days that every February has.
const DAYS: u64 = 28;

/// Deploys a version that may move or drop the report, and retries the dead letters, which that version can handle.
pub(super) fn deploy(round: &mut Round<'_>) -> Checked<Outcome> {
    let version = next_version(round);
    let outcome = deploy_version(round, version)?;
    let (n, migrations) = (round.any_replica(), round.promised.version.migrations);
    let lettered = eventually(|| Books::read(round.replicas, n, migrations))?.lettered;
    if outcome == Outcome::Done
        && !lettered.is_empty()
        && round.command(n, &["agent", "letters", SHOP, "--retry", "--all"])? == Outcome::Done
    {
        round.promised.closed.extend(lettered);
    }
    Ok(outcome)
}

pub(super) fn migrate(round: &mut Round<'_>) -> Checked<Outcome> {
    let mut version = next_version(round);
    version.migrations += 1;
    deploy_version(round, version)
}

/// Deploys a version with another number of partitions, or with none.
pub(super) fn repartition(round: &mut Round<'_>) -> Checked<Outcome> {
    let mut version = next_version(round);
    version.partitions =
        (version.partitions + 1 + round.rng.below(MAX_PARTITIONS)) % (MAX_PARTITIONS + 1);
    deploy_version(round, version)
}

/// Rolls back to the version before. If there is none, or a migration lies between, deploys one to roll back from.
pub(super) fn rollback(round: &mut Round<'_>) -> Checked<Outcome> {
    if roll_back_once(round)? == Outcome::Done {
        return Ok(Outcome::Done);
    }
    oracle::check(round)?;
    let version = next_version(round);
    deploy_version(round, version)?;
    roll_back_once(round)
}

/// Rolls back while a charge is under way, whose result an older edition has no clause for.
fn roll_back_once(round: &mut Round<'_>) -> Checked<Outcome> {
    let Some((number, version)) = round.promised.history.clone().into_iter().nth_back(1) else {
        return Ok(Outcome::Refused);
    };
    round.provider.hold(true);
    let id = round
        .clients
        .submit(Request::Order { item: USUAL_ITEM, card: Card::Good }, &mut round.rng)?;
    eventually(|| {
        let is_called = round.provider.calls("/").iter().any(|it| it.path == format!("/{id}"));
        Rule::ReadyServes.demand(is_called, || format!("order {id} is never charged"))
    })?;
    let n = round.any_replica();
    let outcome = round.command(n, &["deploy", "rollback", SHOP, &number.to_string()])?;
    round.provider.hold(false);
    if outcome == Outcome::Done {
        record(round, n, version)?;
    }
    Ok(outcome)
}

/// Returns a new edition that charges in a new currency.
fn next_version(round: &mut Round<'_>) -> Version {
    let fix = next_fix(round);
    Version { currency: fix.edition, ..fix }
}

/// Returns a new edition that treats past events as the shop has treated them.
pub(super) fn next_fix(round: &mut Round<'_>) -> Version {
    round.editions += 1;
    let mut version = round.promised.version.clone();
    (version.edition, version.exceptions) = (round.editions, round.promised.exceptions.clone());
    if round.rng.one_in(2) {
        let day = 1 + round.rng.below(DAYS);
        version.report_day = (!round.rng.one_in(4)).then_some(day);
    }
    version
}

pub(super) fn deploy_version(round: &mut Round<'_>, version: Version) -> Checked<Outcome> {
    let (n, path, engine) = (round.any_replica(), round.write(&version), round.engine.clone());
    let outcome = round.command(n, &["deploy", &path, "--engine", &engine])?;
    if outcome == Outcome::Done {
        record(round, n, version)?;
    }
    Ok(outcome)
}

/// Records that a command on a replica has said that this version is now deployed.
pub(super) fn record(round: &mut Round<'_>, n: usize, version: Version) -> Checked {
    let before = round.promised.history.keys().last().copied();
    let number = eventually(|| {
        let newest = oracle::newest_version(round, n)?.filter(|it| Some(*it) > before);
        newest.ok_or_else(|| Rule::HonestCommands.violated("the history has no new version"))
    })?;
    round.promised.history.insert(number, version.clone());
    round.promised.version = version;
    Ok(())
}
