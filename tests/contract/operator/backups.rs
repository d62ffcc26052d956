//! Operations that take a backup, and restore a replica or the whole cluster from the last one.

use super::clients::Effect;
use super::oracle::{self, Promised};
use super::replicas::{LISTED, MAX_REPLICAS, name};
use super::round::{Outcome, Round};
use super::upkeep::replace_volume;
use super::violation::{Checked, Rule, eventually};
use std::time::Instant;

#[derive(Clone)]
pub(super) struct Backup {
    replica: usize,
    folder: String,
    pub(super) begun: Instant,
    ended: Instant,
    promised: Promised,
    before_swap: Option<Promised>,
}

/// Adds a backup to the folder of a replica, and verifies it.
pub(super) fn backup(round: &mut Round<'_>) -> Checked<Outcome> {
    let replica = round.any_replica();
    let (folder, begun) = (round.replicas.file(&format!("backups-{replica}/")), Instant::now());
    if round.command(replica, &["backup", &folder])? == Outcome::Refused {
        return Ok(Outcome::Refused);
    }
    let (ended, promised, before_swap) =
        (Instant::now(), round.promised.clone(), round.before_swap.clone());
    round.must(replica, &["backup", "verify", &folder])?;
    round.backup = Some(Backup { replica, folder, begun, ended, promised, before_swap });
    Ok(Outcome::Done)
}

/// Restores a replica from its own backup, while the others go on. It rejoins them, or says that it cannot.
pub(super) fn restore_replica(round: &mut Round<'_>) -> Checked<Outcome> {
    let Some(backup) = last_backup(round)? else { return Ok(Outcome::Refused) };
    let n = backup.replica;
    round.replicas.stop(&[n])?;
    restore(round, &backup)?;
    round.replicas.start(n);
    let is_ready = eventually(|| {
        let ran = round.replicas.synod(n, &["status", "--ready"]);
        let says_why = format!("{}{}", ran.stdout, ran.stderr).contains("empty");
        Rule::ReadyServes.demand(ran.code == 0 || says_why, || {
            format!("the restored r{n} is not ready, and does not say to empty its folder: {ran:?}")
        })?;
        Ok(ran.code == 0)
    })?;
    if !is_ready {
        oracle::check_excusing(round, &[n])?;
        replace_volume(round, n)?;
    }
    Ok(Outcome::Done)
}

/// Restores the cluster as docs/operating/backup.md says.
pub(super) fn restore_cluster(round: &mut Round<'_>) -> Checked<Outcome> {
    let Some(backup) = last_backup(round)? else { return Ok(Outcome::Refused) };
    // A request that a client sends again after a restore is new work, with a new key.
    let _paused = round.clients.pause();
    (0..MAX_REPLICAS).for_each(|n| round.replicas.kill(n));
    (0..MAX_REPLICAS).for_each(|n| round.replicas.wipe(n));
    restore(round, &backup)?;
    (0..LISTED).for_each(|n| round.replicas.start(n));
    round.wait_ready()?;
    round.issue_token()?;
    (round.promised, round.before_swap) = (backup.promised, backup.before_swap);
    let mut forgotten = Vec::new();
    for (id, sent) in round.clients.sent().iter_mut() {
        match sent.effect {
            Effect::Forgotten => forgotten.push(id.to_string()),
            _ if sent.begun > backup.ended => sent.effect = Effect::Undone,
            Effect::Owed if sent.acknowledged > Some(backup.begun) => {
                sent.effect = Effect::Possible
            }
            _ => {}
        }
    }
    for customer in forgotten {
        round.command(backup.replica, &["forget", &customer, "--abandon"])?;
    }
    Ok(Outcome::Done)
}

/// Returns the last backup. Takes one if there is none.
fn last_backup(round: &mut Round<'_>) -> Checked<Option<Backup>> {
    if round.backup.is_none() {
        backup(round)?;
    }
    Ok(round.backup.clone())
}

/// Restores a backup onto an empty volume of its replica, which has stopped.
fn restore(round: &mut Round<'_>, backup: &Backup) -> Checked {
    let n = backup.replica;
    round.replicas.wipe(n);
    round.must(n, &["restore", &backup.folder, "--node", &name(n)]).map(drop)
}
