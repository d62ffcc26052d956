//! Goals whose answers a client requests one at a time, as at a toplevel. The client names the goal and requests
//! each further answer by that name, so that no answer is computed in vain.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use tokio::sync::Notify;

/// Bytes of a goal's name, at most.
const MAX_NAME: usize = 64;

/// The named goals that are being solved.
#[derive(Clone, Debug, Default)]
pub struct Steps(Arc<Mutex<BTreeMap<String, Arc<Notify>>>>);

/// A goal whose answers are requested one at a time. Dropping it frees its name. The default has no name, so only its
/// owner can resume it.
#[derive(Debug, Default)]
pub struct Step {
    steps: Steps,
    name: String,
    resumed: Arc<Notify>,
}

impl Steps {
    /// Registers a goal under the name that its client has chosen.
    pub fn begin(&self, name: String) -> Result<Step, ErrorBody> {
        if name.is_empty() || name.len() > MAX_NAME {
            let why = format!("the name in `step` must have 1 to {MAX_NAME} bytes");
            return Err(error(Code::BadRequest, why));
        }
        let resumed = Arc::new(Notify::new());
        let mut names = self.0.lock();
        if names.contains_key(&name) {
            return Err(error(
                Code::Exists,
                format!("a goal named {name} is already running: use another name in `step`"),
            ));
        }
        names.insert(name.clone(), Arc::clone(&resumed));
        drop(names);
        Ok(Step { steps: self.clone(), name, resumed })
    }

    /// Requests the next answer of a goal. Requests for the same answer count once.
    pub fn next_answer(&self, name: &str) -> Result<(), ErrorBody> {
        let names = self.0.lock();
        let missing = || {
            error(
                Code::NotFound,
                format!(
                    "no goal named {name} is waiting on this node: it has ended, or was never \
                     started"
                ),
            )
        };
        names.get(name).ok_or_else(missing)?.notify_one();
        Ok(())
    }
}

impl Step {
    /// Requests the next answer.
    pub fn resume(&self) {
        self.resumed.notify_one();
    }

    /// Waits until the next answer is requested.
    pub async fn resumed(&self) {
        self.resumed.notified().await;
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        let mut names = self.steps.0.lock();
        names.remove(&self.name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_name_is_taken_until_its_goal_has_ended() {
        let steps = Steps::default();
        assert_eq!(steps.next_answer("a").unwrap_err().code, Code::NotFound);
        let step = steps.begin("a".into()).unwrap();
        assert_eq!(steps.begin("a".into()).unwrap_err().code, Code::Exists);
        assert_eq!(steps.begin("x".repeat(MAX_NAME + 1)).unwrap_err().code, Code::BadRequest);
        steps.next_answer("a").unwrap();
        step.resumed().await;
        drop(step);
        assert_eq!(steps.next_answer("a").unwrap_err().code, Code::NotFound);
        steps.begin("a".into()).unwrap();
    }
}
