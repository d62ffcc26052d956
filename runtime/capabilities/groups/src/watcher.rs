//! Follows a group. A watcher compares the members with those that it has told of, so one that is slow misses no member
//! and holds no queue.

use crate::groups::Groups;
use crate::table::Member;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Joined(Member, Option<Duration>),
    Left(Member),
}

pub(crate) struct Watcher {
    groups: Arc<Groups>,
    group: String,
    changed: watch::Receiver<bool>,
    told: BTreeSet<Member>,
}

impl Watcher {
    pub(crate) fn new(groups: Arc<Groups>, group: String) -> Self {
        let mut changed = groups.changed.subscribe();
        changed.mark_changed();
        Self { groups, group, changed, told: BTreeSet::new() }
    }

    /// Waits for changes; the first are the members that there are. `None` when the node stops.
    pub(crate) async fn next(&mut self) -> Option<Vec<Change>> {
        loop {
            self.changed.changed().await.ok().filter(|()| !self.groups.is_stopping())?;
            let changes = compare(&mut self.told, self.groups.members(Some(&self.group)));
            if !changes.is_empty() {
                return Some(changes);
            }
        }
    }
}

/// Returns who has gone, and then who has come. One with another address does both.
fn compare(told: &mut BTreeSet<Member>, members: Vec<(Member, Option<Duration>)>) -> Vec<Change> {
    let before =
        std::mem::replace(told, members.iter().map(|(member, _)| member.clone()).collect());
    let left = before.difference(told).cloned().map(Change::Left);
    let joined = members.into_iter().filter(|(member, _)| !before.contains(member));
    left.chain(joined.map(|(member, trip)| Change::Joined(member, trip))).collect()
}
