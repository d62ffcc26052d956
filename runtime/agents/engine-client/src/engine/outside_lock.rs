//! Lets one engine at a time solve the goal of a key of `once_outside/2`: on this node by a mutex, and in the space by a
//! reservation.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_core::command::Wanted;
use synod_space::{Reserved, Space};
use tokio::sync::OwnedMutexGuard;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The keys that engines of this node hold or wait for.
#[derive(Default)]
pub struct OutsideLocks(Mutex<BTreeMap<u64, Weak<tokio::sync::Mutex<()>>>>);

/// The right to solve the goal of a key, until it is dropped.
pub struct OutsideLock {
    hash: u64,
    reserved: Option<Reserved>,
    _here: Option<OwnedMutexGuard<()>>,
}

impl OutsideLock {
    /// Returns the number of its reservation in the space, if it has one.
    pub fn reservation(&self) -> Option<u64> {
        self.reserved.as_ref().map(Reserved::id)
    }
}

impl OutsideLocks {
    /// Waits for a key of an agent, however long that takes, for an engine that holds these already.
    pub async fn take(
        &self,
        space: &Space,
        agent: &str,
        key: &[u8],
        held: &[OutsideLock],
    ) -> OutsideLock {
        let mut hash = [0; 8];
        let mut hasher = blake3::Hasher::new_keyed(&space.id());
        hasher.update(key).update(agent.as_bytes()).finalize_xof().fill(&mut hash);
        let hash = u64::from_le_bytes(hash);
        if held.iter().any(|lock| lock.hash == hash) {
            return OutsideLock { hash, reserved: None, _here: None };
        }
        let here = self.mutex(hash).lock_owned().await;
        let reserved = (!space.is_alone()).then(|| space.reservations().reservation());
        if let Some(reserved) = &reserved {
            let wanted = Wanted { lock: Some(hash), ..Wanted::default() };
            while !reserved.wait_for_turn(&wanted).await {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
        OutsideLock { hash, reserved, _here: Some(here) }
    }

    fn mutex(&self, hash: u64) -> Arc<tokio::sync::Mutex<()>> {
        let mut all = self.0.lock();
        all.retain(|_, mutex| mutex.strong_count() > 0);
        let mutex = all.get(&hash).and_then(Weak::upgrade).unwrap_or_default();
        all.insert(hash, Arc::downgrade(&mutex));
        mutex
    }
}
