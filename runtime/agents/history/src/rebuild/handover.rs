//! The last steps of a swap, after the agent has ended: the rebuild catches up and ends, too, and takes the agent's place.

use super::agenda::{self, AgendaDifference};
use super::deployed::VersionSwap;
use super::exchange::Exchanges;
use super::exchange::Unfinished;
use super::{rebuild_of, standstill, warnings};
use synod_agent_core::Release;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_context::{AgentHandle, Context};
use synod_core::command::{Command, Origin, Record, Transaction};
use synod_core::kb::Position;
use synod_programs::errors::is_no_outside;
use synod_space::commit_command;
use synod_supervisor::Agents;
use synod_supervisor::letters::opened;

/// How often a rebuild ends for its exchange. A member that lags may write in spite of the hold, and a hold may lapse.
const MAX_ATTEMPTS: usize = 5;

/// A swap whose agent has stopped. Dropping it ends the wait of the agent's goals.
pub(super) struct Handover<'a> {
    pub(super) agents: &'a Agents,
    pub(super) agent: &'a AgentHandle,
    pub(super) is_strict: bool,
    /// The index of the last event that the agent has handled.
    pub(super) last: u64,
    pub(super) version: Option<VersionSwap>,
    /// How the pending work has differed at the last look.
    pub(super) work: AgendaDifference,
}

impl Handover<'_> {
    /// Exchanges the agent, which has ended, and its rebuild. That has ended afterwards, unless it has failed a check.
    pub(super) async fn exchange(&mut self, rebuild: &AgentHandle) -> Result<(), Unfinished> {
        let (agents, agent, mut rebuild) = (self.agents, self.agent, rebuild.clone());
        for _ in 1..MAX_ATTEMPTS {
            match self.attempt(&rebuild).await {
                Err(Unfinished::Overtaken(_)) => set_exchanging(&agents.context, agent, false),
                ended => return ended,
            }
            agent.log.line(
                "info",
                "a write was committed during the swap, so the rebuild catches up again",
            );
            let run = agents.run_request(&rebuild.definition);
            agents.run(agent.space.clone(), run).await?;
            rebuild = rebuild_of(&agents.context, &agent.definition.name).ok_or_else(stopping)?;
        }
        self.attempt(&rebuild).await
    }

    async fn attempt(&mut self, rebuild: &AgentHandle) -> Result<(), Unfinished> {
        let (agents, agent) = (self.agents, self.agent);
        let standstill = standstill::reach(agent, rebuild).await?;
        self.work = compare_work(agent, rebuild, self.is_strict).await?;
        // A rebuild that lived through the exchange would go on with the agent's facts.
        agents.end(rebuild, Release::No).await;
        set_exchanging(&agents.context, agent, true);
        pass_handled_changes(agent, rebuild, self.last).await?;
        drop_unanswered(agent, rebuild).await?;
        Exchanges::of(agents).exchange(agent, rebuild, self.version.clone(), standstill).await
    }
}

impl Drop for Handover<'_> {
    fn drop(&mut self) {
        set_exchanging(&self.agents.context, self.agent, false);
    }
}

fn set_exchanging(context: &Context, agent: &AgentHandle, is_so: bool) {
    let name = &agent.definition.name;
    context
        .exchanging
        .send_if_modified(|all| if is_so { all.insert(name.clone()) } else { all.remove(name) });
}

/// Compares the pending work of an agent and its rebuild at a standstill. With `is_strict`, the activities must be the
/// same, and the rebuild must have skipped nothing.
pub(super) async fn compare_work(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    is_strict: bool,
) -> Result<AgendaDifference, ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    let work = agenda::difference(space, &rebuild.definition, None).await?;
    let unmatched = work.unmatched();
    if is_strict && !unmatched.is_empty() {
        let text = format!(
            "nothing has changed, because {}. See `synod rebuild diff {name}`. To swap anyway, run \
             `synod rebuild accept {name} --yes`",
            unmatched.join("; and ")
        );
        return Err(error(Code::Refused, text));
    }
    if is_strict {
        warnings::check_nothing_skipped(name, rebuild)?;
    }
    Ok(work)
}

/// Moves a rebuild's cursor over the watched changes that the agent has handled after the last event. A rebuild watches
/// nothing, and the exchange gives the agent its cursor.
async fn pass_handled_changes(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    last: u64,
) -> Result<(), ErrorBody> {
    let (of, name) = (agent.definition.name.clone(), rebuild.definition.name.clone());
    let look = agent.space.read_state(move |state| {
        let (old, new) = (state.agents().get(&of)?, state.agents().get(&name)?);
        let (from, to) = (new.cursor, old.cursor.min(Position { index: last + 1, n: 0 }));
        let (epoch, seq) = (new.epoch, new.next_seq());
        let record = Record::default();
        (from < to).then_some(Origin::Agent { name, epoch, seq, from, to, record, letter: None })
    });
    let Some(origin) = look.await.ok_or_else(stopping)? else { return Ok(()) };
    let empty = Transaction::new(origin, 0, Vec::new(), Vec::new());
    commit_command(&agent.space, &Command::Transact(empty)).await
}

/// Drops the letters that a rebuild has because the agent has not called another system for the event, unless the agent has
/// that letter, too, or has not come to the event. Handed out again, they would make a call that somebody has given up, or that was never due.
async fn drop_unanswered(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let (space, name) = (&agent.space, rebuild.definition.name.clone());
    let names = [agent.definition.name.clone(), name.clone()];
    let look = space.read_state(move |state| {
        let [old, new] = names.map(|name| state.agents().get(&name));
        Some((old?.cursor, old?.letters.clone(), new?.letters.clone()))
    });
    let (next, old, new) = look.await.flatten().ok_or_else(stopping)?;
    let unanswered = opened(space, new).into_iter().filter(|(position, letter)| {
        *position < next && !old.contains_key(position) && is_no_outside(&letter.reason)
    });
    let positions: Vec<_> = unanswered.map(|(position, _)| position).collect();
    if positions.is_empty() {
        return Ok(());
    }
    let count = positions.len();
    commit_command(space, &Command::DropLetters { agent: name, positions }).await?;
    let text = format!(
        "{count} dead letters of the rebuild were dropped: once_outside/2 was never called for \
         their events"
    );
    agent.log.line("warning", &text);
    Ok(())
}
