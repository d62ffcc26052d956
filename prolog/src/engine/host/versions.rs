//! Brings the replica to newer versions of the space, by asking the node for the changes.

use super::asking::{self, subject_keys};
use crate::engine::facts::Facts;
use crate::engine::invariants::of_space;
use crate::engine::link::Link;
use crate::engine::run::unexpected;
use crate::frame::{Ask, FromEngine, Start, ToEngine};
use crate::terms::arguments::number;
use crate::terms::errors::Ball;

/// Fills the replica anew, for all predicates that are declared so far.
pub(super) fn fetch_facts(start: &Start, facts: &mut Facts, link: &mut Link) -> Result<(), Ball> {
    let predicates = facts.replica.wanted();
    link.send(&FromEngine::Wants { predicates });
    facts.replica.reload(&mut |ids| subject_keys(link, ids))?;
    facts.copies.drop_all();
    pull(facts, link, start.at);
    facts.begin();
    facts.invariants.is_current = false;
    let read = of_space(&facts.replica, None).into_iter().flat_map(|it| it.predicates);
    if facts.replica.want(read).is_empty() { Ok(()) } else { fetch_facts(start, facts, link) }
}

/// Pulls the changes that did not fit into the last frame.
pub(super) fn pull_if_behind(facts: &mut Facts, link: &mut Link) {
    if facts.is_behind {
        pull(facts, link, 0);
    }
}

pub(super) fn reach(facts: &mut Facts, link: &mut Link, version: u64) {
    if facts.replica.version() < version {
        pull(facts, link, version);
    }
}

/// Pulls changes until the replica has reached a version.
pub(super) fn pull(facts: &mut Facts, link: &mut Link, at_least: u64) {
    loop {
        let since = facts.replica.version();
        link.send(&FromEngine::Pull { since });
        let changes = match link.receive() {
            ToEngine::Changes { changes } => changes,
            other => unexpected("changes", &other),
        };
        facts.apply(&changes);
        if !changes.more && facts.replica.version() >= at_least {
            break;
        }
    }
    facts.renew_view();
}

pub(super) fn catch_up(facts: &mut Facts, link: &mut Link) -> Result<(), Ball> {
    let index = asking::ask(link, Ask::ReadIndex)?;
    pull(facts, link, number(&index)?);
    Ok(())
}
