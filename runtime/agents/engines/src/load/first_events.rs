//! The events that were committed while a new agent's program loaded.
//!
//! The first claim puts the cursor at the claim's own index. Before the agent handles anything, its holder moves the cursor
//! back to where the `run` or `deploy` began. If the holder dies in between, the next one does that.

use super::beginning::rewind;
use std::ops::Range;
use std::time::Instant;
use synod_api::clock::unix_micros;
use synod_api::hex::hex;
use synod_context::AgentHandle;
use synod_context::begun::{Begun, log_time};
use synod_core::apply::Change;
use synod_core::command::{Claim, Mode};
use synod_core::kb::Position;
use synod_programs::LoadError;
use synod_programs::deployment::Seen;
use synod_space::Space;
use synod_store::past::{At, PastError};

/// What a claim has to catch up on, if the agent has not begun.
pub struct FirstEvents {
    agent: String,
    /// The `run` on this node, and the `deploy` of the program.
    starts: Vec<Begun>,
    proposed: Instant,
}

impl FirstEvents {
    /// To be called just before the claim is proposed.
    pub async fn before(handle: &AgentHandle, claim: &Claim) -> Self {
        let (name, own, it) = (handle.definition.name.clone(), handle.begun, claim.clone());
        let look = handle.space.read_state(move |state| {
            let own = own.filter(|_| !state.has_begun(&it.agent))?;
            let deployment = Seen::of(state, &name).deployment;
            let version = deployment.target(true).filter(|of| of.hash == hex(&it.program));
            // The instance of a node that has joined since is not for the events before that.
            let members = state.membership().members().values();
            let own_members = members.filter(|of| it.mode == Mode::Each && of.node == it.node);
            let joined = own_members.map(|of| of.since).max().unwrap_or(0);
            let deployed = version.and_then(|of| of.begun).map(|at| Begun::after(at.max(joined)));
            Some(deployed.into_iter().chain([own]).collect())
        });
        let starts = look.await.flatten().unwrap_or_default();
        Self { agent: claim.agent.clone(), starts, proposed: Instant::now() }
    }

    /// Moves the cursor of the claim back if there are such events. Returns the cursor.
    pub async fn include(
        self,
        handle: &AgentHandle,
        (epoch, cursor): (u64, Position),
    ) -> Result<Position, LoadError> {
        let (space, mut first) = (&handle.space, cursor);
        let is_missed =
            |from: Position| from < cursor && has_event(space, from.index..cursor.index);
        for begun in &self.starts {
            if is_missed(Position { index: begun.after + 1, n: 0 }) {
                let found = self.first_position(space, *begun).await;
                first = first.min(found.map_err(|why| LoadError::NotClaimed(why.to_string()))?);
            }
        }
        if !is_missed(first) {
            return Ok(cursor);
        }
        rewind(space, &self.agent, epoch, (cursor, first)).await?;
        Ok(first)
    }

    /// Finds the first command since a start began, among those that the log has.
    async fn first_position(&self, space: &Space, begun: Begun) -> Result<Position, PastError> {
        let mut earlier = vec![At::Index(begun.after)];
        if let Some(at) = begun.at {
            let stamp = space.read_state(|state| state.time()).await.ok_or(PastError::Closed)?;
            let (proposed, seen) = (self.proposed.duration_since(at), at.elapsed());
            let own = unix_micros().saturating_sub(seen.as_micros() as u64);
            earlier.push(At::Time(log_time(own, stamp, proposed, seen)));
        }
        let past = space.past().await?;
        let find = move || {
            earlier.into_iter().try_fold(1, |index: u64, at| match past.place_at(at) {
                Ok(place) => Ok(index.max(place.index + 1)),
                Err(PastError::Gone { first }) => Ok(index.max(first)),
                Err(why) => Err(why),
            })
        };
        let index = tokio::task::spawn_blocking(find).await.map_err(|_| PastError::Closed)??;
        Ok(Position { index, n: 0 })
    }
}

/// Whether one of these commands has an event, or the feed does not go back so far.
fn has_event(space: &Space, indexes: Range<u64>) -> bool {
    let is_wanted = |change: &Change| {
        indexes.contains(&change.index) && change.effects.iter().any(|(_, it)| it.is_trigger())
    };
    space.feed().any_after(indexes.start - 1, is_wanted).unwrap_or(true)
}
