//! When this node has last been in contact with the quorum of each space, which bounds how long it trusts their tokens.
//!
//! A contact is a read that the leader has confirmed and this node has caught up with. Hearing a leader is not enough, since
//! a member may be far behind it. Nothing is stored, so a node that restarts has had no contact.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::{Duration, Instant, SystemTime};
use synod_space::Space;

/// How long after the last contact the tokens of a space are accepted.
pub(crate) const MAX_TIME_APART: Duration = Duration::from_mins(5);
/// How old a contact gets before it is renewed without a request.
const RENEWAL_AGE: Duration = Duration::from_secs(20);

/// A time before which all acknowledged revocations are applied here.
#[derive(Clone, Copy)]
pub(crate) struct Contact(Instant, SystemTime);

impl Contact {
    /// The monotonic clock stands still while the machine is suspended, and the wall clock may be set back.
    fn age(self) -> Duration {
        self.0.elapsed().max(self.1.elapsed().unwrap_or_default())
    }

    pub(crate) fn is_recent(self) -> bool {
        self.age() < MAX_TIME_APART
    }
}

/// The last contacts, by the ids of the spaces.
#[derive(Default)]
pub(crate) struct Contacts(Mutex<HashMap<[u8; 32], Contact>>);

impl Contacts {
    pub(crate) fn last(&self, space: &Space) -> Option<Contact> {
        self.0.lock().get(&space.id()).copied()
    }

    pub(crate) fn is_due(&self, space: &Space) -> bool {
        self.last(space).is_none_or(|last| last.age() >= RENEWAL_AGE)
    }

    /// Catches up with the leader. Returns whether that has worked.
    pub(crate) async fn renew(&self, space: &Space) -> bool {
        let asked = Contact(Instant::now(), SystemTime::now());
        let is_confirmed = space.read_index().await.is_some();
        if is_confirmed {
            self.0.lock().insert(space.id(), asked);
        }
        is_confirmed
    }
}
