//! The tasks that tell agents of the members of their groups.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use tokio::task::AbortHandle;

/// Tasks by group and agent, each with the run of the agent that it is for.
type Tasks = BTreeMap<(String, String), (u64, AbortHandle)>;

/// The tasks that tell agents of groups.
#[derive(Debug, Default)]
pub(crate) struct Followers(Mutex<Tasks>);

impl Followers {
    /// Starts a task, unless this run of the agent has one: it would be told of all members again.
    pub(crate) fn add(
        &self,
        group: String,
        agent: String,
        run: u64,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let (mut all, key) = (self.0.lock(), (group, agent));
        all.retain(|_, (_, task)| !task.is_finished());
        if all.get(&key).is_none_or(|(of, _)| *of != run)
            && let Some((_, earlier)) = all.insert(key, (run, tokio::spawn(task).abort_handle()))
        {
            earlier.abort();
        }
    }

    pub(crate) fn end(&self, group: &str) {
        let mut all = self.0.lock();
        all.extract_if(.., |(of, _), _| of == group).for_each(|(_, (_, task))| task.abort());
    }
}
