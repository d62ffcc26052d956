//! Removals that other members have told of, while no leader brings this node up to date.
//!
//! They are believed, since any member may remove any other. They only keep a peer from what is for members, and count for nothing
//! in the order.

use super::Space;
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// The ids of such members.
#[derive(Default)]
pub(super) struct Hearsay(Mutex<BTreeSet<u64>>);

impl Hearsay {
    pub(super) fn has_removed(&self, id: u64) -> bool {
        self.0.lock().contains(&id)
    }
}

impl Space {
    /// Notes that another member knows these to be removed.
    pub fn hear_of_removals(&self, ids: impl IntoIterator<Item = u64>) {
        let membership = self.membership();
        self.inner
            .hearsay
            .0
            .lock()
            .extend(ids.into_iter().filter(|id| membership.members().contains_key(id)));
    }

    /// Forgets what was heard, once the log says who is a member.
    pub async fn settle_removals(&self) {
        let heard = self.inner.hearsay.0.lock().clone();
        if !heard.is_empty() && self.read_index().await.is_some() {
            self.inner.hearsay.0.lock().retain(|id| !heard.contains(id));
        }
    }
}
