//! Goals whose answers an agent's handlers are told of.

use super::goal::subscribe;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_context::subscriptions::answers::News;
use synod_context::subscriptions::goal::Asked;
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::frames::argument;
use synod_prolog::frame::{Answer, Trigger};
use synod_term::Term;
use tokio::task::AbortHandle;

/// The maximum number of goals that an agent watches.
const MAX_WATCHED: usize = 1024;

/// The goals that an agent watches, encoded.
#[derive(Default)]
pub struct WatchedGoals(BTreeMap<Vec<u8>, Watch>);

/// The task that tells of the answers. It ends when this is dropped.
struct Watch(AbortHandle);

impl Drop for Watch {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl WatchedGoals {
    /// Watches a goal, unless that is done already.
    pub fn watch(
        &mut self,
        context: &Arc<Context>,
        agent: &AgentHandle,
        goal: Vec<u8>,
    ) -> Result<(), ErrorBody> {
        if self.0.contains_key(&goal) {
            return Ok(());
        }
        if self.0.len() >= MAX_WATCHED {
            return Err(error(
                Code::Busy,
                format!("an agent can watch at most {MAX_WATCHED} goals"),
            ));
        }
        let mut answers = subscribe(context, agent, Asked::Term(goal.clone()), None)?;
        // The handle would keep the agent's log open for ever.
        let (mailbox, log) = (Arc::clone(&agent.mailbox), Arc::clone(&agent.log));
        let watched = goal.clone();
        let task = tokio::spawn(async move {
            while let Some(news) = answers.next().await {
                let (added, removed) = match news {
                    News::Change { added, removed, .. } => (added, removed),
                    News::Error(why) => {
                        let text = format!("a watched goal cannot be solved: {}", why.message);
                        log.line("error", &text);
                        continue;
                    }
                };
                let removed = removed.into_iter().map(|found| (false, found));
                for (is_added, found) in removed.chain(added.into_iter().map(|found| (true, found)))
                {
                    if let Some(answer) = solved_goal(&found) {
                        let goal = watched.clone();
                        mailbox.put_when_room(Trigger::Live { goal, is_added, answer }).await;
                    }
                }
            }
        });
        self.0.insert(goal, Watch(task.abort_handle()));
        Ok(())
    }

    /// Ends a watch.
    pub fn unwatch(&mut self, goal: &[u8]) {
        self.0.remove(goal);
    }
}

/// Returns the goal of an answer, with its values.
fn solved_goal(found: &Answer) -> Option<Vec<u8>> {
    argument(&Term::decode_spelled(found.term.as_ref()?).ok()?, 0)?.encode().ok()
}
