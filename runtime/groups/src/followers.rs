//! The tasks that tell agents of the members of their groups.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::task::AbortHandle;

/// The tasks that tell agents of groups, by group and agent.
#[derive(Debug, Default)]
pub(crate) struct Followers(Mutex<BTreeMap<(String, String), AbortHandle>>);

impl Followers {
    pub(crate) fn add(&self, group: String, agent: String, task: AbortHandle) {
        let mut all = self.lock();
        all.retain(|_, task| !task.is_finished());
        if let Some(earlier) = all.insert((group, agent), task) {
            earlier.abort();
        }
    }

    pub(crate) fn end(&self, group: &str) {
        self.lock().extract_if(.., |(of, _), _| of == group).for_each(|(_, task)| task.abort());
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(String, String), AbortHandle>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
