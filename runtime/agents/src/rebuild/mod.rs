//! Rebuilding an agent: a changed program handles its history beside the old one, and takes its place in one step of the
//! log.
//!
//! The rebuild is an agent of its own, `NAME.rebuild`. Its facts are in the space by other names than the program knows
//! ([`alias`](crate::program::alias)), so the old agent and everybody who reads its facts go on undisturbed. What it would send outside is held
//! back. When it has caught up, both stop at the same index, and one command exchanges their facts, cursors and letters.
//! What was there before is then the rebuild's, so the same exchange leads back.

mod difference;
mod doubts;
mod events;
mod exchange;
mod history;
mod letters;
mod loaded_files;
mod moment;
mod nodes;
mod predicates;
mod sealing;
mod swap;
mod transactions;
mod unsent;
mod warnings;

use crate::context::AgentHandle;
use crate::draft::{Committed, commit_draft};
use crate::load::beginning;
use crate::load::load_as;
use crate::log::AgentLog;
use crate::program::alias::prefix;
use crate::program::definition::definition_of;
use crate::program::warning;
use crate::{Agents, StartReason, stopping};
use difference::Difference;
pub use difference::was_forgotten;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{
    AgentInfo, AgentOptions, Code, ErrorBody, REBUILD_SUFFIX, RebuildInfo, RebuildOf,
    RebuildRequest, RunRequest, error,
};
use synod_core::command::{Command, Op};
use synod_core::transaction::Draft;
use synod_prolog::frame::Role;
use synod_space::Space;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// Facts that are removed at a time.
const MAX_REMOVED: usize = 4096;
/// How long an agent or its rebuild is waited for while it is being started, and how often it is looked at.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const START_INTERVAL: Duration = Duration::from_millis(50);

impl Agents {
    /// Begins to rebuild an agent.
    pub async fn rebuild(
        &self,
        name: &str,
        request: RebuildRequest,
    ) -> Result<AgentInfo, ErrorBody> {
        let agent = self.rebuildable(name).await?;
        beginning::check_members(&self.context, &agent.space)?;
        if self.rebuild_of(name).is_some() {
            let text = format!(
                "{name} is being rebuilt already: `synod rebuild accept {name}` has the new program take its place, \
                 `synod rebuild drop {name}` gives it up"
            );
            return Err(error(Code::Exists, text));
        }
        self.check_no_other_rebuild(&agent.space, name).await?;
        let from = match request.from {
            Some(from) => from,
            None => history::beginning_of(&agent.space, name).await?,
        };
        let shared = predicates::shared(&agent.space, name).await?;
        let rebuild = Some(RebuildOf { agent: name.to_owned(), shared });
        let options = AgentOptions {
            rebuild,
            // Its multicast groups are the old program's.
            multicast: Vec::new(),
            ..agent.definition.options.clone()
        };
        let run = RunRequest {
            program: request.program,
            name: Some(format!("{name}{REBUILD_SUFFIX}")),
            space: Some(agent.space.name().to_owned()),
            options,
            keep: true,
            from: Some(from),
        };
        self.try_program(&agent, &run).await?;
        self.forget_rebuild(&agent.space, name).await?;
        self.start_for(agent.space.clone(), run, StartReason::Requested).await
    }

    /// Loads a program without running it, so that a wrong one does not cost the way back from the last rebuild.
    async fn try_program(&self, agent: &AgentHandle, run: &RunRequest) -> Result<(), ErrorBody> {
        let space = &agent.space;
        if let Some(from) = &run.from {
            beginning::find(space, from).await?;
        }
        let definition = definition_of(space, run)?;
        let folder = self.context.folders.make(&definition.name)?;
        let (requests, _) = mpsc::channel(1);
        let (log, definition) = (AgentLog::open_in(&folder, space), Arc::new(definition));
        let handle =
            AgentHandle::new(&self.context, Arc::clone(&definition), space.clone(), log, requests);
        let role = Role::Side { agent: definition.name.clone(), lasting: false };
        let loaded = load_as(&self.context, &handle, role, None).await;
        handle.log.close();
        let (_, loaded) = loaded.map_err(|e| e.body())?;
        sealing::check(agent, &definition, &loaded).await
    }

    /// Returns how far a rebuild is, and how its facts differ from the agent's.
    pub async fn rebuild_info(&self, name: &str) -> Result<RebuildInfo, ErrorBody> {
        self.wait_for_start(name).await?;
        let agent = self.agent_in_open_space(name)?;
        let rebuild = self.rebuild_of(name);
        let shared = match &rebuild {
            Some(rebuild) => predicates::shared_by(&rebuild.definition),
            None => predicates::shared(&agent.space, name).await?,
        };
        let mut read_now = predicates::declared_among(&agent.space, name, shared.clone()).await?;
        let difference = difference::of(&agent, rebuild.as_ref(), shared).await?;
        let remarks = rebuild.as_ref().map(|it| warnings::of_difference(it, &difference));
        let Difference { predicates, revived, recounted, .. } = difference;
        if rebuild.is_none() && predicates.iter().all(|predicate| predicate.new == 0) {
            return Err(not_rebuilt(name));
        }
        let undone = match &rebuild {
            Some(_) => transactions::undone(&agent, &predicates).await?,
            None => Default::default(),
        };
        let doubts = rebuild.as_ref().map(|it| it.status.doubts().clone()).unwrap_or_default();
        read_now.extend(doubts.called.into_iter().chain(doubts.impure));
        let first_letter = match &rebuild {
            Some(rebuild) => self.first_erring_letter(name, rebuild).await?,
            None => None,
        };
        let unsent = match rebuild.as_ref().filter(|it| unsent::may_send(it)) {
            Some(rebuild) => self.unsent(&agent, rebuild).await?,
            None => Vec::new(),
        };
        let causes = match &rebuild {
            Some(rebuild) => self.doubts(&agent, rebuild, &predicates).await?,
            None => Vec::new(),
        };
        let newly_failed = match &rebuild {
            Some(rebuild) => events::newly_failed(&agent, rebuild).await?,
            None => 0,
        };
        Ok(RebuildInfo {
            newly_failed: Some(newly_failed).filter(|count| *count > 0),
            agent: name.to_owned(),
            held_back: rebuild.as_ref().map_or(0, |rebuild| rebuild.status.held_back()),
            rebuild: match &rebuild {
                Some(rebuild) => {
                    let mut info = self.info(rebuild).await;
                    info.warnings.extend(self.warn_of_exchange(&agent, rebuild).await?);
                    info.warnings.extend(remarks.into_iter().flatten());
                    info.warnings.extend(warnings::of_doubts(rebuild, &causes));
                    info.warnings.extend(transactions::warning_of(rebuild, &undone));
                    if let Some(why) = self.why_overtaken(&agent.space, name).await? {
                        info.warnings.push(warning(&info.program, why));
                    }
                    Some(info)
                }
                None => None,
            },
            doubts: causes,
            predicates,
            revived,
            recounted,
            unsent,
            read_now,
            undone: undone.into_keys().collect(),
            refused_calls: doubts.refused.into_iter().collect(),
            first_error: doubts.skipped.map(|at| at.index).into_iter().chain(first_letter).min(),
            dropped_letters: Some(doubts.dropped_letters).filter(|count| *count > 0),
            unwritten: doubts.unwritten.into_iter().collect(),
        })
    }

    /// Gives a rebuild up, with its facts.
    pub async fn drop_rebuild(&self, name: &str) -> Result<(), ErrorBody> {
        let rebuild = format!("{name}{REBUILD_SUFFIX}");
        // The agent may have moved to another node.
        let space = self
            .agent_in_open_space(name)
            .or_else(|e| self.context.agent(&rebuild).ok_or(e))?
            .space;
        let was_here = self.rebuild_of(name).is_some() || self.is_starting(&rebuild);
        if was_here {
            self.stop(&rebuild).await?;
        }
        self.release_rebuild(&space, name).await;
        let folder = self.context.folders.of(&rebuild);
        if (was_here || exchange::has_previous(&folder))
            && self.why_overtaken(&space, name).await?.is_some()
        {
            // The facts are another node's.
            exchange::forget_previous(&folder);
            return Ok(());
        }
        self.check_no_other_rebuild(&space, name).await?;
        self.forget_rebuild(&space, name).await?;
        self.context.unregister(&rebuild);
        Ok(())
    }

    /// Returns the agent that rebuilds another one, if it runs.
    fn rebuild_of(&self, name: &str) -> Option<AgentHandle> {
        let rebuild = self.context.agent(&format!("{name}{REBUILD_SUFFIX}"));
        rebuild.filter(|rebuild| rebuild.status.is_alive())
    }

    fn is_starting(&self, name: &str) -> bool {
        self.context.agent(name).is_some_and(|agent| agent.status.is_starting())
    }

    /// Waits while an agent or its rebuild is being started, as both are with their node.
    pub(crate) async fn wait_for_start(&self, name: &str) -> Result<(), ErrorBody> {
        let (rebuild, end) = (format!("{name}{REBUILD_SUFFIX}"), Instant::now() + START_TIMEOUT);
        while let Some(late) = [name, &rebuild].into_iter().find(|name| self.is_starting(name)) {
            if self.context.is_stopping() {
                return Err(stopping());
            }
            if Instant::now() >= end {
                let text = format!("{late} is still being started: try again when it runs");
                return Err(error(Code::Stopped, text));
            }
            sleep(START_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns an agent that runs or is paused here, and on no other node.
    async fn rebuildable(&self, name: &str) -> Result<AgentHandle, ErrorBody> {
        self.wait_for_start(name).await?;
        let agent = self.agent_in_open_space(name)?;
        if agent.definition.options.rebuild.is_some() {
            let text = format!("{name} is itself a rebuild: name the agent that it is of");
            return Err(error(Code::Refused, text));
        }
        match agent.status.held_even_if_paused() {
            Some((known, _)) if known == name => Ok(agent),
            Some(_) => {
                let text = format!(
                    "each node runs an instance of {name} (`:- agent(each)`), on facts that they share: such an agent \
                     cannot be rebuilt"
                );
                Err(error(Code::Refused, text))
            }
            None => {
                let why = agent.status.why_not_running().or(agent.status.run_state().why);
                let why = why.unwrap_or_default();
                let advice = match self.rebuild_of(name) {
                    Some(_) if agent.status.run_state().state == "standby" => format!(
                        "; its rebuild is here: `synod agent stop {name}` on the other nodes brings it back, or \
                         `synod rebuild drop {name}` gives that up"
                    ),
                    _ => String::new(),
                };
                Err(error(
                    Code::Stopped,
                    format!("{name} does not run on this node: {why}{advice}"),
                ))
            }
        }
    }

    /// Removes what an earlier rebuild has left: facts, letters, and the program from before.
    async fn forget_rebuild(&self, space: &Space, name: &str) -> Result<(), ErrorBody> {
        self.become_rebuilder(space, name).await?;
        let rebuild = format!("{name}{REBUILD_SUFFIX}");
        exchange::forget_previous(&self.context.folders.of(&rebuild));
        let of = rebuild.clone();
        let look = space.read_state(move |state| {
            let letters = state.agents().get(&of).map(|known| known.letters.keys().copied());
            letters.into_iter().flatten().collect::<Vec<_>>()
        });
        let positions = look.await.ok_or_else(stopping)?;
        if !positions.is_empty() {
            // Letters that stay are those of an earlier rebuild, and are listed as such.
            drop(space.commit(&Command::DropLetters { agent: rebuild, positions }).await);
        }
        loop {
            let prefix = prefix(name);
            let look = space.read_state(move |state| {
                let all = state.kb().predicates().filter(|(of, _)| of.name.starts_with(&*prefix));
                let facts = all.flat_map(|(of, facts)| {
                    facts.facts_after(None).map(|(order, _)| (of.clone(), order))
                });
                (facts.take(MAX_REMOVED).collect::<Vec<_>>(), state.index())
            });
            let (facts, version) = look.await.ok_or_else(stopping)?;
            if facts.is_empty() {
                return Ok(());
            }
            let ops = facts.into_iter().map(|(predicate, order)| Op::Retract { predicate, order });
            let draft = Draft { version, reads: Vec::new(), ops: ops.collect() };
            // Others may write meanwhile.
            written(commit_draft(space, &[], draft).await)?;
        }
    }
}

/// Returns whether a draft was written, and has not met a conflict.
fn written(committed: Committed) -> Result<bool, ErrorBody> {
    match committed {
        Committed::At(_) => Ok(true),
        Committed::Conflict(_) => Ok(false),
        Committed::Refused(why) => Err(error(Code::Refused, why)),
        Committed::NotProposed(why) => Err(synod_space::proposal_error(&why)),
        Committed::Unknown(_) => Err(synod_space::unknown_outcome()),
    }
}

fn not_rebuilt(name: &str) -> ErrorBody {
    let text =
        format!("{name} is not being rebuilt on this node: `synod rebuild {name} FILE` begins it");
    error(Code::NotFound, text)
}
