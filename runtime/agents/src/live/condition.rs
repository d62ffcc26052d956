//! A goal for which a workflow waits.

use super::goal::subscribe;
use crate::context::{AgentHandle, Context};
use crate::subscriptions::answers::{News, Subscription};
use crate::subscriptions::goal::Asked;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody};

/// A goal may throw only as a live one, for example because it writes. Its workflow then asks again and again.
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(1);

pub(crate) struct Condition {
    answers: Subscription,
    is_solved: bool,
    has_thrown: bool,
}

impl Condition {
    pub(crate) fn new(
        context: &Arc<Context>,
        agent: &AgentHandle,
        goal: Vec<u8>,
    ) -> Result<Self, ErrorBody> {
        let answers = subscribe(context, agent, Asked::Term(goal), None)?;
        Ok(Self { answers, is_solved: false, has_thrown: false })
    }

    /// Whether the goal is known to have had no answer.
    pub(crate) fn is_solved(&self) -> bool {
        self.is_solved
    }

    /// Waits until the goal has an answer or throws. A goal that an engine could not solve is tried again.
    pub(crate) async fn met(&mut self) {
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
