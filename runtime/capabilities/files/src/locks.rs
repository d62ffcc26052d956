//! A lock for each hash.

use crate::types::Hash;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

/// The locks that are held or waited for.
#[derive(Debug, Default)]
pub(crate) struct Locks(Mutex<BTreeMap<Hash, Weak<AsyncMutex<()>>>>);

impl Locks {
    pub(crate) async fn lock(&self, hash: Hash) -> OwnedMutexGuard<()> {
        let mutex = {
            let mut all = self.0.lock();
            all.retain(|_, mutex| mutex.strong_count() > 0);
            let mutex = all.get(&hash).and_then(Weak::upgrade).unwrap_or_default();
            all.insert(hash, Arc::downgrade(&mutex));
            mutex
        };
        mutex.lock_owned().await
    }
}
