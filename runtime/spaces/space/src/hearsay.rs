//! Removals that other members have told of, while no leader brings this node up to date.
//!
//! They are believed, since any member may remove any other. They only keep a peer from what is for members, and count for nothing
//! in the order. The caller settles them once there is a leader again.

use parking_lot::Mutex;
use std::collections::BTreeSet;

/// The ids of such members.
#[derive(Default)]
pub(super) struct Hearsay(Mutex<BTreeSet<u64>>);

impl Hearsay {
    pub(super) fn has_removed(&self, id: u64) -> bool {
        self.0.lock().contains(&id)
    }

    pub(super) fn hear(&self, ids: impl IntoIterator<Item = u64>) {
        self.0.lock().extend(ids);
    }

    /// Forgets what was heard so far, if `catch_up` brings this node up to date.
    pub(super) async fn settle(&self, catch_up: impl Future<Output = Option<u64>>) {
        let heard = self.0.lock().clone();
        if !heard.is_empty() && catch_up.await.is_some() {
            self.0.lock().retain(|id| !heard.contains(id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_what_was_heard_before_catching_up_is_forgotten() {
        let hearsay = Hearsay::default();
        hearsay.hear([2]);
        hearsay.settle(async { None }).await;
        assert!(hearsay.has_removed(2));
        let catch_up = async {
            hearsay.hear([3]);
            Some(7)
        };
        hearsay.settle(catch_up).await;
        assert!(!hearsay.has_removed(2) && hearsay.has_removed(3));
    }
}
