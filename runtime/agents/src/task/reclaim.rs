//! Claims an agent again that the space has released although it runs here, because its node stood still for a
//! while, could not be reached, or had no room on its disk. Unless another node has claimed it, it goes on as if nothing
//! had happened.

use super::{Exit, Task};
use crate::Agents;
use crate::agent::claim::claim_command;
use crate::agent::request::TaskRequest;
use std::collections::BTreeMap;
use synod_core::apply::{Agent, Outcome, Refusal};
use synod_core::command::{Command, Mode, Origin};
use synod_space::{Ended, Space};

/// The result of claiming an agent again.
enum Reclaimed {
    /// This node holds it again.
    Yes,
    /// Another node has claimed it.
    No,
    /// Unknown: the node or the agent is to end.
    Ending,
}

impl Agents {
    /// Has the running agents of a space check whether this node still holds them, if the space says that it does
    /// not. An agent that has nothing to write would not notice.
    pub async fn check_held(&self, space: &Space) {
        let of_space = self.context.agents().into_iter().filter(|agent| agent.space.is(space));
        let held = of_space.filter_map(|agent| Some((agent.status.held()?, agent.requests)));
        let held: BTreeMap<_, _> = held.collect();
        if held.is_empty() {
            return;
        }
        let names: Vec<(String, u64)> = held.keys().cloned().collect();
        let look = space.read_state(move |state| {
            let is_lost =
                |(name, epoch): &(String, u64)| !is_held(state.agents().get(name), *epoch);
            names.into_iter().filter(is_lost).collect::<Vec<_>>()
        });
        for lost in look.await.unwrap_or_default() {
            // If its queue is full, the agent's next commit shows it.
            held.get(&lost)
                .into_iter()
                .for_each(|requests| drop(requests.try_send(TaskRequest::CheckHeld)));
        }
    }
}

impl Task {
    /// Proposes a command of the agent until it is decided, however long there is no quorum: it takes effect once.
    /// Claims the agent again if it was released. Returns `None` if the node shuts down first, or the agent is to
    /// end.
    pub(super) async fn commit(&mut self, command: &Command) -> Option<Ended> {
        let ended = self.propose_until_decided(command).await?;
        if !is_released(&ended) {
            return Some(ended);
        }
        let mut command = command.clone();
        loop {
            // No more commands of a released agent are applied, so the state's outcome of this one is final.
            let (agent, epoch, seq) = (self.agent.clone(), self.epoch, self.seq);
            let decided = self.space.read_state(move |state| {
                let agent = state.agents().get(&agent).filter(|agent| agent.epoch == epoch)?;
                agent.outcome(seq).cloned()
            });
            let decided = decided.await.flatten();
            match self.reclaim().await {
                Reclaimed::Yes => {}
                Reclaimed::No => return Some(ended),
                Reclaimed::Ending => return None,
            }
            if let Some(outcome) = decided {
                return Some(Ended::Applied(outcome));
            }
            self.seq += 1;
            renumber(&mut command, self.epoch, self.seq);
            let again = self.propose_until_decided(&command).await?;
            if !is_released(&again) {
                return Some(again);
            }
        }
    }

    /// Checks whether this node still holds the agent. If not, returns why its engine must stop.
    pub(super) async fn check_held(&mut self) -> Option<Exit> {
        let (agent, epoch) = (self.agent.clone(), self.epoch);
        let look = self.space.read_state(move |state| is_held(state.agents().get(&agent), epoch));
        if look.await.unwrap_or(true) {
            return None;
        }
        match self.reclaim().await {
            // If the agent is to end, the next request says so.
            Reclaimed::Yes | Reclaimed::Ending => None,
            Reclaimed::No => Some(Exit::Superseded),
        }
    }

    /// Releases the agent if this node holds it, so that a standby takes over while nothing can be written here. Returns
    /// whether it was claimed since this epoch.
    pub(super) async fn give_way(&self) -> bool {
        if self.claimed.mode == Mode::Each || self.space.membership().members().len() < 2 {
            return false;
        }
        let (agent, node) = (self.agent.clone(), self.context.node.clone());
        let look = self.space.read_state(move |state| {
            state.agents().get(&agent).map(|agent| (agent.epoch, agent.holder == Some(node)))
        });
        let Some((epoch, is_held_here)) = look.await.flatten() else { return false };
        if is_held_here {
            self.release_epoch(epoch).await;
        }
        epoch != self.epoch
    }

    /// Claims the agent again, unless another node has claimed it since this epoch.
    async fn reclaim(&mut self) -> Reclaimed {
        let claim = claim_command(&self.context.node, &self.agent, &self.claimed, self.epoch);
        match self.propose_until_decided(&claim).await {
            Some(Ended::Applied(Outcome::Committed(epoch))) => {
                (self.epoch, self.seq) = (epoch, 0);
                self.status().set_held(&self.agent, epoch);
                let text = format!("it had been released, and goes on here in epoch {epoch}");
                self.log("info", &text);
                Reclaimed::Yes
            }
            Some(_) => Reclaimed::No,
            None => Reclaimed::Ending,
        }
    }
}

fn is_held(agent: Option<&Agent>, epoch: u64) -> bool {
    agent.is_some_and(|agent| agent.epoch == epoch && agent.holder.is_some())
}

fn is_released(ended: &Ended) -> bool {
    matches!(ended, Ended::Applied(Outcome::Refused(_, Refusal::StaleEpoch)))
}

/// Moves a command of an agent to another epoch.
fn renumber(command: &mut Command, to_epoch: u64, to_seq: u64) {
    let numbers = match command {
        Command::Transact(transaction) => match &mut transaction.origin {
            Origin::Agent { epoch, seq, .. } => Some((epoch, seq)),
            Origin::Session { .. } | Origin::Sessions(_) => None,
        },
        Command::Letter(letter) => Some((&mut letter.epoch, &mut letter.seq)),
        _ => None,
    };
    if let Some((epoch, seq)) = numbers {
        (*epoch, *seq) = (to_epoch, to_seq);
    }
}
