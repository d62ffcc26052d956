//! Creates the keys of a space: when a program first declares subjects, or when a user or a call with a secret input first writes.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_core::apply::MemberRole;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, key};
use synod_core::subject::{DECLARED, KEYS, KeyRing};
use synod_core::transaction::Draft;
use synod_remote::Peers;
use synod_space::{Committed, Space, commit_draft};
use synod_store::folder::random_key;
use synod_term::Term;
use tokio::time::sleep;

/// How long the write of a user waits for keys, at most, and in how many steps.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const MAX_ATTEMPTS: usize = 20;

/// Which members must have new keys before these are used. The others fetch them later.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holders {
    /// Whoever lacked the keys could not read the facts of subjects.
    All,
    /// Most voters, so that the keys are as safe as the log, and a member that is down keeps no user from writing.
    Quorum,
}

/// Tries once to give a space keys, if it has none. Another node may do the same, and then its keys may count.
pub(crate) async fn create(peers: &Peers, space: &Space, of: Holders) -> Result<(), String> {
    let subjects = space.subjects();
    let _alone = subjects.creating.lock().await;
    if subjects.awaits_keys() && !subjects.is_used() && !space.expects_keys() {
        give_up_lost(space).await;
    }
    let version = space.feed().applied();
    if subjects.has_keys() || subjects.awaits_keys() {
        return Ok(());
    }
    let keys = KeyRing::new(random_key().map_err(|e| e.to_string())?);
    space.install_keys(keys.clone()).await.map_err(|e| e.to_string())?;
    share(peers, space, &keys, of).await?;
    let fact = Term::structure(KEYS, [Term::integer(keys.fingerprint())]).encode();
    let ops = vec![Op::Assert { end: End::Last, fact: fact.map_err(|e| e.to_string())?.into() }];
    let reads = vec![key::whole(&Indicator::new(KEYS, 1)).0];
    match commit_draft(space, &[], Draft { version, reads, ops }).await {
        Committed::At(index) => drop(space.wait_for_index(index).await),
        Committed::Refused(why) => return Err(why.message),
        Committed::Conflict(_) | Committed::NotProposed(_) | Committed::Unknown(_) => {}
    }
    // The keys of a rival may have replaced these on every member meanwhile.
    if subjects.awaits_keys() {
        space.install_keys(keys).await.map_err(|e| e.to_string())?;
    }
    Ok(())
}

async fn share(peers: &Peers, space: &Space, keys: &KeyRing, of: Holders) -> Result<(), String> {
    let Some(net) = peers.net() else { return Ok(()) };
    let membership = space.membership();
    let voters = || membership.members().values().filter(|it| it.part == MemberRole::Voter);
    let is_enough = |missing: &[String]| {
        let without = voters().filter(|it| missing.contains(&it.node)).count();
        missing.is_empty() || of == Holders::Quorum && 2 * without < voters().count()
    };
    match net.share_keys(space, keys, is_enough).await {
        missing if is_enough(&missing) => Ok(()),
        missing => Err(format!(
            "all members of the space {} need the keys of its subjects, but {} have not \
             received them: start those members, or remove them",
            space.name(),
            missing.join(", ")
        )),
    }
}

/// Makes room for new keys where nobody can bring the old ones, as in an imported log. These have sealed only past calls.
async fn give_up_lost(space: &Space) {
    let look = space.read_state(|state| {
        let predicate = Indicator::new(KEYS, 1);
        let facts =
            state.kb().predicate(&predicate).into_iter().flat_map(|of| of.facts_after(None));
        let ops = facts.map(|(order, _)| Op::Retract { predicate: predicate.clone(), order });
        let reads = vec![key::whole(&Indicator::new(DECLARED, 3)).0];
        Draft { version: state.index(), reads, ops: ops.collect() }
    });
    let Some(draft) = look.await else { return };
    if let Committed::At(index) = commit_draft(space, &[], draft).await {
        space.wait_for_index(index).await;
        tracing::warn!(
            "{}: the space gets new encryption keys, so its earlier users count as forgotten",
            space.name()
        );
    }
}

/// Waits a moment until this node has the keys of a space, and returns whether it has. The writes of users do not depend on
/// that, so keys that have not come in time are not waited for again.
pub async fn provide(peers: &Peers, space: &Space) -> bool {
    let (subjects, mut why) = (space.subjects(), None);
    if subjects.has_keys() {
        return true;
    }
    for _ in 0..MAX_ATTEMPTS {
        why = create(peers, space, Holders::Quorum).await.err();
        if subjects.has_keys() || subjects.is_overdue.load(Relaxed) {
            return subjects.has_keys();
        }
        sleep(RETRY_INTERVAL).await;
    }
    subjects.is_overdue.store(true, Relaxed);
    let why = why.as_deref().unwrap_or("no member has sent them");
    tracing::warn!(
        "{}: calls of users are not recorded until this node has the space's encryption keys: \
         {why}",
        space.name()
    );
    false
}
