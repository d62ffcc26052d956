//! Brings a rebuild level with all that clients have written, and has further writes wait.

use super::predicates::replaced;
use super::stop;
use synod_api::{ErrorBody, REBUILD_SUFFIX};
use synod_bulk::staging::{Hold, Watch, disturbed};
use synod_context::AgentHandle;
use synod_core::apply::{Change, Effect};
use synod_core::kb::key;
use synod_core::runs::{RunNote, Work};
use synod_programs::definition::Definition;
use synod_programs::rebuilt;
use synod_space::Space;

/// How often a rebuild catches up with writes that were on their way when the hold began.
const MAX_ROUNDS: usize = 20;

/// A rebuild that lacks no write. Dropping this lets the writers go on.
pub(super) struct Standstill {
    pub(super) hold: Hold,
    /// The rebuild has repeated all commands up to this index.
    pub(super) reached: u64,
}

/// Holds off the goals of a stopped agent and all other writers of its facts, and has its rebuild catch up.
pub(super) async fn reach(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Standstill, ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    // Nobody waits for the larger part.
    stop::catch_up(rebuild).await?;
    let replaced = replaced(space, name, &rebuild.definition).await?;
    let keys = replaced.iter().map(|of| key::whole(of).0);
    let keys: Vec<u64> = [rebuilt::swap_key(name)].into_iter().chain(keys).collect();
    let (mut hold, mut rounds) = (Hold::new(space), 1);
    hold.try_extend(keys).await;
    loop {
        let reached = stop::catch_up(rebuild).await?;
        // In another round through the log, writes arrive from members that had not heard of the hold.
        hold.try_extend([]).await;
        match watch(space, name, &rebuild.definition, reached).await? {
            Ok(_) => return Ok(Standstill { hold, reached }),
            Err(why) if rounds >= MAX_ROUNDS => return Err(why),
            Err(_) => rounds += 1,
        }
    }
}

/// Watches the facts that a swap replaces. The inner error says what was written after the index `reached`.
pub(super) async fn watch(
    space: &Space,
    agent: &str,
    rebuild: &Definition,
    reached: u64,
) -> Result<Result<Watch, ErrorBody>, ErrorBody> {
    let replaced = replaced(space, agent, rebuild).await?.into_iter().collect();
    let watch = Watch::since(space, replaced, reached).await?.map_err(disturbed);
    Ok(check_no_goal(space, agent, reached).and(watch))
}

/// Fails if a goal of an agent has committed after an index. A goal that has only set a schedule writes no key.
pub(super) fn check_no_goal(space: &Space, agent: &str, after: u64) -> Result<(), ErrorBody> {
    let is_goal =
        |run: RunNote| run.agent == agent && matches!(run.work, Work::Call(_) | Work::Goal(_));
    let has_goal = |change: &Change| {
        change.by.strip_suffix(REBUILD_SUFFIX) != Some(agent)
            && change.effects.iter().any(|(_, effect)| {
                matches!(effect, Effect::Noted { note } if RunNote::decode(note).is_some_and(is_goal))
            })
    };
    match space.feed().any_after(after, has_goal) {
        Some(true) => Err(disturbed(format!("through {agent}"))),
        _ => Ok(()),
    }
}
