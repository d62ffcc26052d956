//! Commits what goals propose.

use super::kept::Senders;
use super::{swapped, switch};
use crate::run_notes::seal_goals;
use std::sync::atomic::Ordering::Relaxed;
use synod_agent_core::goals::Verdict;
use synod_api::ErrorBody;
use synod_bulk::subjects::keys::provide;
use synod_context::{AgentHandle, Context};
use synod_core::command::OnCommit;
use synod_core::transaction::Draft;
use synod_engine_client::goal::Goal;
use synod_engine_client::goal::activity::add_result;
use synod_prolog::frame::{Answer, GoalKind};
use synod_space::{Committed, commit_or_find, proposal_error, unknown_outcome};

/// What a draft was made with.
#[derive(Clone, Copy, Default)]
pub(super) struct Making {
    /// The hash of the engine's program.
    pub(super) program: [u8; 32],
    /// Whether a swap has replaced that program.
    pub(super) is_replaced: bool,
    /// How many subjects were forgotten before the run.
    pub(super) destroyed: u64,
    /// The reservation that the commit ends.
    pub(super) reservation: Option<u64>,
}

/// Commits the draft of some goals as one command, under their numbers and with their receipts.
pub(super) async fn commit(
    context: &Context,
    agent: &AgentHandle,
    goals: &[&Goal],
    (mut draft, answers): (Draft, Vec<Option<Answer>>),
    making: Making,
) -> Verdict {
    let space = &agent.space;
    // The members of a group have equal rights.
    if goals.first().is_some_and(|goal| !goal.context.rights.cover(space)) {
        return Verdict::Excluded;
    }
    if making.is_replaced {
        return swapped::refusal(agent);
    }
    swapped::give_way(agent, making.reservation, &mut draft).await;
    let senders = Senders::of(goals);
    let has_secrets = senders.want_answers() && agent.status.routes().has_secret(None);
    if has_secrets {
        Box::pin(provide(&context.peers, space)).await;
    }
    let answers = senders.keep(space, &mut draft, answers, making.destroyed, has_secrets);
    draft.ops.extend(switch::fence(context, agent, &making.program));
    for activity in goals.iter().flat_map(|goal| &goal.activity) {
        add_result(activity, &mut draft.ops, space);
    }
    // The engine notes the spans of transactions, which share their commits.
    let alone = goals.first().filter(|it| !matches!(it.kind, GoalKind::Transact));
    draft.ops.extend(synod_space::spans::note(alone.and_then(|it| it.span)));
    seal_goals(context, space, &mut draft.ops, making.destroyed).await;
    let on_commit = OnCommit { answers, ends: making.reservation };
    match commit_or_find(space, &senders.numbers, draft.clone(), on_commit).await {
        Err(index) => Verdict::Earlier(index),
        Ok(Committed::At(index)) => {
            goals.iter().for_each(|goal| goal.has_written.store(true, Relaxed));
            Verdict::At(index)
        }
        Ok(Committed::Conflict(keys)) if switch::is_fenced_off(agent, &keys) => Verdict::Fenced,
        Ok(Committed::Conflict(keys)) => Verdict::Conflict(draft, keys),
        Ok(Committed::Refused(why)) => Verdict::Refused(why),
        Ok(Committed::NotProposed(why)) => Verdict::NotProposed(proposal_error(&why)),
        Ok(Committed::Unknown(id)) => {
            Verdict::Unknown(ErrorBody { id: Some(id), ..unknown_outcome() })
        }
    }
}
