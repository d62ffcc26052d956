//! Senders that wait for the handlers of their events. They read the agents' reports in the log, so any member can answer,
//! also a request that is sent again.

mod follower;
mod roster;
mod verdict;

use follower::{Followers, Woken};
use std::sync::Arc;
use std::time::Duration;
use synod_api::stopping;
use synod_api::{
    Code, DEFAULT_WAIT_MS, ErrorBody, EventReply, EventStatus, MAX_WAIT_MS, Wait, error,
};
use synod_context::Context;
use synod_core::command::whole_name;
use synod_space::Space;
use synod_store::past::PastError;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};
use verdict::{Awaited, has_name};

/// The senders that wait on this node.
#[derive(Clone)]
pub struct Replies {
    context: Arc<Context>,
    followers: Followers,
    /// Held while reports are read from the log, which takes a whole state in memory.
    past: Arc<Mutex<()>>,
}

impl Replies {
    /// Follows the replies of the agents of a node.
    pub fn new(context: Arc<Context>) -> Self {
        Self { followers: Followers::new(Arc::clone(&context)), context, past: Arc::default() }
    }

    /// Refuses a wait that cannot work, before its event is committed.
    pub async fn check(&self, space: &Space, wait: &Wait) -> Result<(), ErrorBody> {
        if wait.timeout_ms.is_some_and(|ms| !(1..=MAX_WAIT_MS).contains(&ms)) {
            return Err(error(
                Code::BadRequest,
                "the timeout must be between 1 ms and 1 h; nothing was sent",
            ));
        }
        let Some(name) = &wait.agent else { return Ok(()) };
        let is_known = async || {
            let (name, expected) = (name.clone(), self.context.expected.of(space));
            let look = space.read_state(move |state| {
                state.agents().keys().any(|it| has_name(whole_name(it), &name))
                    || roster::coming(state, expected, 0).iter().any(|it| it.name == name)
            });
            look.await.ok_or_else(stopping)
        };
        // This node may be behind. Without a leader, the commit says what is wrong.
        if is_known().await? || space.read_index().await.is_none() || is_known().await? {
            return Ok(());
        }
        let space = space.name();
        let text = format!(
            "the space {space} has no agent {name}: see `synod agent list`; nothing was sent"
        );
        Err(error(Code::NotFound, text))
    }

    /// Waits for what becomes of the event that was committed at an index.
    pub async fn wait(&self, space: &Space, index: u64, event: &[u8], wait: Wait) -> EventReply {
        let deadline =
            Instant::now() + Duration::from_millis(wait.timeout_ms.unwrap_or(DEFAULT_WAIT_MS));
        let mut awaited = Awaited::new(index, event, wait.agent);
        awaited.is_spelled = space.levels().wants_spellings();
        loop {
            let behind = match self.followers.wait(space, awaited, deadline).await {
                Some(Woken::Decided(reply)) => return reply,
                Some(Woken::Behind(awaited)) => awaited,
                None => {
                    return EventReply::remark(
                        EventStatus::Pending,
                        None,
                        "this node has closed the space",
                    );
                }
            };
            awaited = match timeout_at(deadline, self.read_past(space, behind)).await {
                Ok(Ok(awaited)) => awaited,
                Ok(Err(e)) => {
                    return EventReply::remark(
                        EventStatus::Unknown,
                        None,
                        format!("the event's result cannot be read: {e}"),
                    );
                }
                Err(_) => {
                    return EventReply::remark(
                        EventStatus::Unknown,
                        None,
                        "the event's result was not found in time",
                    );
                }
            };
            if let Some(reply) = awaited.answer() {
                return reply;
            }
        }
    }

    /// Reads the reports that have left the feed.
    async fn read_past(&self, space: &Space, mut awaited: Awaited) -> Result<Awaited, PastError> {
        let turn = Arc::clone(&self.past).lock_owned().await;
        let mut history = space.history(awaited.read_to).await?;
        let read = move || {
            let _turn = turn;
            while awaited.answer().is_none()
                && let Some(change) = history.next_change()?
            {
                verdict::reports(&change).for_each(|(_, note)| awaited.hear(&change.by, note));
            }
            awaited.read_to = history.index();
            Ok(awaited)
        };
        tokio::task::spawn_blocking(read).await.map_err(|_| PastError::Closed)?
    }
}
