//! A goal for which a workflow waits.

use super::goal::subscribe;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody};
use synod_context::subscriptions::answers::{News, Subscription};
use synod_context::subscriptions::goal::Asked;
use synod_context::{AgentHandle, Context};

/// A goal may throw only as a live one, for example because it writes. Its workflow then asks again and again.
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(1);

/// A live goal of which only matters whether it has an answer.
pub struct Condition {
    answers: Subscription,
    is_solved: bool,
    has_thrown: bool,
}

impl Condition {
    /// Begins to follow an encoded goal of an agent.
    pub fn new(
        context: &Arc<Context>,
        agent: &AgentHandle,
        goal: Vec<u8>,
    ) -> Result<Self, ErrorBody> {
        let answers = subscribe(context, agent, Asked::Term(goal), None)?;
        Ok(Self { answers, is_solved: false, has_thrown: false })
    }

    /// Whether the goal is known to have had no answer.
    pub fn is_solved(&self) -> bool {
        self.is_solved
    }

    /// Waits until the goal has an answer or throws. A goal that an engine could not solve is tried again.
    pub async fn met(&mut self) {
        while !self.has_thrown {
            match self.answers.next().await {
                Some(News::Change { added, .. }) if !added.is_empty() => return,
                Some(News::Error(why)) if why.code == Code::Threw => self.has_thrown = true,
                Some(_) => self.is_solved = true,
                None => std::future::pending().await,
            }
        }
        tokio::time::sleep(PAUSE_AFTER_ERROR).await;
    }
}
