//! Events that a rebuild has treated otherwise than its agent: it has failed at them, could not read them, or has handled
//! what somebody had given up.

use super::history::all_commands;
use std::collections::BTreeSet;
use synod_api::stopping;
use synod_api::{ErrorBody, FactsDifference};
use synod_context::AgentHandle;
use synod_core::agenda::result_in;
use synod_core::command::{Command, Op};
use synod_core::kb::{Indicator, Position};
use synod_core::subject::Opened;

/// Counts the handlers of a rebuild that did not succeed, except at events where the agent's are known not to have either:
/// many programs refuse an event by failing.
pub(super) async fn newly_failed(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<u64, ErrorBody> {
    let known = failed_at(agent).await?;
    let (_, failed, _) = rebuild.status.counts();
    let alike = failed_at(rebuild).await?.intersection(&known).count();
    Ok(failed.saturating_sub(alike as u64))
}

/// Returns the events from an index on whose letters the agent has dropped, and at which its rebuild has not failed. Reads the
/// log if facts differ.
pub(super) async fn undropped(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    predicates: &[FactsDifference],
    from: u64,
) -> Result<Vec<String>, ErrorBody> {
    if !predicates.iter().any(FactsDifference::differs) {
        return Ok(Vec::new());
    }
    let name = agent.definition.name.clone();
    let dropped = all_commands(&agent.space, BTreeSet::new(), move |dropped, _, command| {
        if let Command::DropLetters { agent, positions } = command
            && agent == name
        {
            dropped.extend(positions.into_iter().filter(|at| at.index >= from));
        }
    });
    let (dropped, failed) = (dropped.await?, failed_at(rebuild).await?);
    Ok(dropped.difference(&failed).map(Position::to_string).collect())
}

/// Whether a forgotten subject had facts among these predicates, or events that one of the two programs has a clause for.
pub(super) async fn meets_forgotten(
    agent: &AgentHandle,
    rebuild: Option<&AgentHandle>,
    predicates: Vec<Indicator>,
) -> Result<bool, ErrorBody> {
    let kinds: Option<Vec<_>> =
        rebuild.into_iter().chain([agent]).map(|it| it.status.events()).collect();
    let (kinds, from) = (kinds.map(|kinds| kinds.concat()), rebuild.map_or(0, first_index));
    let (subjects, name) = (agent.space.subjects().get(), agent.definition.name.clone());
    let is_lost = move |index: u64, op: &Op| {
        let (term, is_concerned) = match op {
            Op::Emit { event } => {
                let known = kinds.as_ref().zip(Indicator::of(event));
                (
                    event,
                    index >= from && known.is_none_or(|(all, of)| all.contains(&of.to_string())),
                )
            }
            Op::Assert { fact, .. } => {
                (fact, Indicator::of(fact).is_some_and(|of| predicates.contains(&of)))
            }
            Op::Note { note } => {
                (note, index >= from && result_in(note).is_some_and(|(of, ..)| of == name))
            }
            Op::Retract { .. } => return false,
        };
        is_concerned && subjects.open(term) == Opened::Forgotten
    };
    all_commands(&agent.space, false, move |is_met, index, command| {
        if let Command::Transact(transaction) = command {
            *is_met = *is_met || transaction.ops.iter().any(|op| is_lost(index, op));
        }
    })
    .await
}

/// The index at which a rebuild began; 0 if that was before the node started.
pub(super) fn first_index(rebuild: &AgentHandle) -> u64 {
    rebuild.status.doubts().begins_at.unwrap_or(0)
}

async fn failed_at(agent: &AgentHandle) -> Result<BTreeSet<Position>, ErrorBody> {
    let name = agent.definition.name.clone();
    let look = agent.space.read_state(move |state| {
        state.agents().get(&name).into_iter().flat_map(|it| it.letters.keys().copied()).collect()
    });
    let mut positions: BTreeSet<Position> = look.await.ok_or_else(stopping)?;
    positions.extend(&agent.status.doubts().failed);
    Ok(positions)
}
