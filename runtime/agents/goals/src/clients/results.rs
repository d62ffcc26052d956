//! The two halves of a typed call whose caller waits: the call itself, and the wait for the first answer of a read.

use super::call::Calls;
use super::call::{Answered, Rpc};
use crate::live;
use std::time::Instant;
use synod_api::{Code, ErrorBody, error};
use synod_context::subscriptions::goal::Asked;

impl Calls {
    /// As [`Self::rpc`], but also returns the read that is left to wait for: the `result` of a write that has committed, or
    /// the call itself if that is a read without answers.
    pub async fn begin_rpc(&self, rpc: Rpc) -> Result<(Answered, Option<Rpc>), ErrorBody> {
        let began = Instant::now();
        let (agent, checked) = self.checked(&rpc).await?;
        let done = self.answer_metered(&agent, rpc.clone(), checked, began).await?;
        let (exports, rpc) = (agent.status.routes(), Rpc { key: None, ..rpc });
        let read = match (exports.route(&rpc.name), done.answers.first()) {
            (Some((call, export)), Some(answer)) => exports.result_of(export).map(|(result, _)| {
                let body = call.result_inputs(result, &rpc.body, answer);
                Rpc { name: result.name.clone(), body, ..rpc }
            }),
            (Some((call, export)), None) if !export.writes => {
                Some(Rpc { body: call.result_inputs(call, &rpc.body, "{}"), ..rpc })
            }
            _ => None,
        };
        Ok((done, read))
    }

    /// Waits until a read has answers or an error, in facts that are no older than an index. Returns no answers if this node
    /// is cut off.
    pub async fn await_rpc(&self, rpc: Rpc, index: u64) -> Result<Answered, ErrorBody> {
        let agent = self.agent_to_follow(&rpc).await?;
        // Older facts may have the result of an earlier workflow with the same key.
        if !agent.space.wait_for_index(index).await {
            let text = format!(
                "this node has not caught up with the call at index {index}: try another member"
            );
            return Err(error(Code::Behind, text));
        }
        let goal = Asked::Typed(rpc.name, rpc.body);
        let (answers, found_at) = live::first(&self.context, &agent, goal, rpc.visitor).await?;
        Ok(Answered { answers, index: index.max(found_at), is_replayed: false })
    }
}
