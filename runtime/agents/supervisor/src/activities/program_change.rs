//! What the claim of an agent means for the agenda. It is carried out before the first handler of the epoch runs.

use std::sync::Arc;
use synod_agenda::declared;
use synod_agent_core::agenda::in_flight::{Head, lost_heads};
use synod_api::{Code, ErrorBody};
use synod_context::{AgentHandle, AgentParts};
use synod_engines::in_flight;
use synod_programs::annotations::all_heads;
use synod_programs::{LoadError, Loaded};

/// The claim of an agent for a program, which may be the one that it had.
pub(crate) struct ProgramChange {
    /// The agent's name in the space.
    agent: String,
    heads: Arc<[Head]>,
    /// The clauses of the last claim that the program lacks.
    lost: Vec<Head>,
    /// Whether events wait for them.
    has_events: bool,
}

impl ProgramChange {
    /// To be called before the claim, which replaces the only other list of the previous program's clauses.
    pub(crate) async fn prepare(
        handle: &AgentHandle,
        agent: &str,
        loaded: &Loaded,
    ) -> Result<Self, LoadError> {
        let (space, name) = (&handle.space, agent.to_owned());
        let not_claimed = |why: ErrorBody| match why.code {
            Code::NoQuorum => LoadError::NoQuorum,
            _ => LoadError::NotClaimed(why.message),
        };
        let before = space
            .read_state(move |state| state.agents().get(&name).map(|it| all_heads(&it.declared)))
            .await;
        let heads: Arc<[Head]> = all_heads(&loaded.for_core().declared).into();
        let lost = lost_heads(&before.flatten().unwrap_or_default(), &heads);
        let has_events = handle.definition.has_shapes()
            && in_flight::has_waiting_event(space, agent, &lost).await.map_err(not_claimed)?;
        if !lost.is_empty() {
            let noted = in_flight::note_dropped(space, agent, (&lost, has_events), None);
            noted.await.map_err(not_claimed)?;
        }
        Ok(Self { agent: agent.to_owned(), heads, lost, has_events })
    }

    /// To be called after the claim. If this fails, nothing is lost: the leader settles the schedules, and all work that the
    /// lost clauses match becomes letters.
    pub(crate) async fn finish(self, handle: &AgentHandle) {
        let AgentParts { space, definition, log, .. } = &**handle;
        if !definition.has_shapes() {
            return;
        }
        // First, so that removed schedules do not count as pending work.
        if let Err(why) = declared::settle(space, Some(&definition.name)).await {
            log.line(
                "warning",
                &format!("the declared schedules are not in force yet: {}", why.message),
            );
        }
        let lost = (&self.lost[..], self.has_events);
        if let Err(why) = in_flight::note_dropped(space, &self.agent, lost, Some(&self.heads)).await
        {
            let text = "the work that was pending for dropped clauses could not be recorded, so \
                 newer work without a clause becomes dead letters too until the agent is \
                 restarted";
            log.line("warning", &format!("{text}: {}", why.message));
        }
    }
}
