//! Answers an agent's questions from its space.

use super::Task;
use super::unmigrated::Unmigrated;
use crate::activities::program_change::ProgramChange;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::{Agent, Answer, Input, Question, Standing, Verdict, letters_of};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_bulk::invariants;
use synod_context::agent::request::Client;
use synod_context::{AgentHandle, Context};
use synod_core::apply::Outcome;
use synod_core::command::{Claim, Command, Draft};
use synod_core::kb::Position;
use synod_engines::load::first_events::FirstEvents;
use synod_engines::load::{check_claimed_shapes, fitness, next_hash};
use synod_engines::migrate;
use synod_engines::reading;
use synod_engines::reading::Scope;
use synod_programs::deployment::{Seen, give_up};
use synod_programs::dialects::invariants_of;
use synod_programs::rebuilt::is_outdated;
use synod_programs::shapes;
use synod_programs::{LoadError, Loaded};
use synod_prolog::frame;
use synod_space::{Ended, NotProposed, Space, Unavailable};
use tokio::time::{Instant, sleep, timeout};

/// How long a commit may take when the agent or the node ends.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// How often an agent that waits for its turn looks for requests.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);

impl Task {
    pub(super) async fn answer(&mut self, agent: &mut Agent<Client>, question: Question) -> Answer {
        let space = &self.handle.space;
        match question {
            Question::Standing => {
                let (node, program) = (&self.context.node, self.loaded.program);
                let mut standing = standing(space, &self.name, node, program).await;
                check_fitness(&self.context, &self.handle, &self.loaded, &mut standing).await;
                Answer::Standing(standing)
            }
            Question::Letters(only) => {
                let name = self.name.clone();
                let look = space.read_state(move |state| letters_of(state, &name, only));
                Answer::Letters(look.await.unwrap_or_default())
            }
            Question::Changes(after, needs_facts) => {
                Answer::Changes(match &self.handle.definition.options.rebuild {
                    Some(of) => {
                        self.steps
                            .read(&self.context, (&self.handle, of), &self.loaded, after)
                            .await
                    }
                    None => self.reader.read(space, after, needs_facts).await,
                })
            }
            Question::NewerModule => Answer::NewerModule(match &self.engine {
                Some(engine) => engine.newer_module().await,
                None => None,
            }),
            Question::FileHash => Answer::FileHash(next_hash(&self.context, &self.handle).await),
            Question::Turn(draft, conflict) => {
                Answer::Turn(self.turn(agent, draft, conflict).await)
            }
            Question::Propose(command) => Answer::Propose(self.propose(command).await),
            // The main engine's claim has done all else that a new program needs.
            Question::Claim(it) if self.handle.partition.is_some() => {
                Answer::Claim(claim(space, it).await.map_err(|e| (e.body(), false)))
            }
            Question::Claim(it) => {
                let claimed = self.claim(agent, it).await;
                Answer::Claim(
                    claimed.map_err(|why| {
                        (why, self.handle.space.proposer().why_disk_is_low().is_some())
                    }),
                )
            }
        }
    }

    async fn claim(
        &mut self,
        agent: &mut Agent<Client>,
        it: Claim,
    ) -> Result<(u64, Position), ErrorBody> {
        let (program, began) = (it.program, Instant::now());
        let fresh = self.fresh.as_ref().map(|(_, of)| of).filter(|of| of.program == program);
        if fresh.is_none()
            && let Some(why) = self.unmigrated.as_ref().and_then(|it| it.holds_back(program))
        {
            return Err(why);
        }
        let loaded = fresh.unwrap_or(&self.loaded).clone();
        let (context, handle) = (Arc::clone(&self.context), self.handle.clone());
        let claimed = claim_with(&context, &handle, it, &loaded, self.ending(agent)).await;
        self.unmigrated.take_if(|it| it.program == program);
        if let Err(LoadError::Migration(why)) = &claimed {
            self.unmigrated = Some(Unmigrated::new(program, (**why).clone(), began));
        }
        claimed.map_err(|e| e.body())
    }

    /// Takes requests in, until one has come that waits for nothing.
    async fn ending(&mut self, agent: &mut Agent<Client>) {
        sleep(REQUEST_INTERVAL).await;
        while !agent.is_ending(self) {
            sleep(REQUEST_INTERVAL).await;
            while let Ok((request, client)) = self.requests.try_recv() {
                agent.handle(self.now(), self, Input::Request(request, client));
            }
        }
    }

    async fn turn(
        &mut self,
        agent: &mut Agent<Client>,
        draft: Arc<Draft>,
        conflict: Option<Vec<u64>>,
    ) -> Result<Option<u64>, frame::Outcome> {
        let Some(mut engine) = self.engine.take() else { return Ok(None) };
        let contention = &mut engine.contention;
        let turn = async {
            match conflict {
                Some(keys) => Some(contention.after_conflict(Draft::clone(&draft), &keys).await),
                None if contention.has_to_wait(&draft).await => {
                    contention.queue(Draft::clone(&draft)).await
                }
                None => None,
            }
        };
        let instead = tokio::select! {
            biased;
            instead = turn => instead,
            () = self.ending(agent) => None,
        };
        instead.map_or(Ok(self.engine.insert(engine).contention.reservation()), Err)
    }

    async fn propose(&mut self, command: Bytes) -> Verdict {
        use {NotProposed as N, Unavailable as U};
        let command =
            synod_goals::run_notes::seal_handlers(&self.handle.space, command, self.destroyed);
        // On a full disk this may take long, and the node may shut down meanwhile.
        let abandoned = async {
            self.context.wait_for_stop().await;
            sleep(SHUTDOWN_TIMEOUT).await;
        };
        let ended = tokio::select! {
            ended = self.handle.space.commit_encoded(command) => ended,
            () = abandoned => return Verdict::Abandoned,
        };
        let why = match ended {
            Some(Ended::Applied(outcome)) => return Verdict::Applied(outcome),
            Some(Ended::NotProposed(why)) => why,
            None => return Verdict::Again("the outcome of the write is not known yet".to_owned()),
        };
        let text = why.to_string();
        match why {
            N::Busy | N::NoQuorum | N::Unavailable(U::Shortened(_) | U::NoKeys(_)) => {
                Verdict::Again(text)
            }
            // No member holds the level back, so it is about to rise.
            N::Unavailable(U::Level(_)) if self.handle.space.levels().level_remark().is_none() => {
                Verdict::Again(text)
            }
            N::Unavailable(U::DiskFull(_)) => Verdict::DiskFull(text),
            N::Unavailable(U::Rebuilding(_)) => Verdict::Rebuilding,
            N::Unavailable(U::Removed(_)) => Verdict::Removed(text),
            _ => Verdict::Refused(text),
        }
    }

    pub(super) async fn commit_last(&mut self, command: Bytes) {
        drop(timeout(SHUTDOWN_TIMEOUT, self.handle.space.commit_encoded(command)).await);
    }

    pub(super) async fn release(&mut self, epoch: u64, for_other: Option<Claim>) {
        let space = &self.handle.space;
        if let Some(it) = for_other
            && let Ok(Ok(_)) = timeout(SHUTDOWN_TIMEOUT, claim(space, it)).await
        {
            return;
        }
        // Without a quorum, the leader releases the agent when it notices that this node is gone.
        drop(
            timeout(SHUTDOWN_TIMEOUT, space.proposer().release_agent(self.name.clone(), epoch))
                .await,
        );
    }
}

/// Returns the standing of an agent whose program on a node has this hash.
pub(super) async fn standing(
    space: &Space,
    agent: &str,
    node: &str,
    program: [u8; 32],
) -> Standing {
    let (agent, node, here) = (agent.to_owned(), node.to_owned(), space.clone());
    let look = space.read_state(move |state| {
        let mut standing =
            Standing::of(state, &agent, |index| here.retention().has_changes_from(index));
        standing.is_wanted =
            Seen::of(state, &agent).deployment.pending().is_some_and(|it| it.hash == hex(&program));
        standing.is_rebuilt = is_outdated(state, &agent, &node, program);
        standing
    });
    let mut standing = look.await.unwrap_or_default();
    standing.members.retain(|_| !space.is_alone());
    standing
}

/// Notes in a standing and in the agent's status whether this node lacks a permission. The holder has what it runs with.
pub(super) async fn check_fitness(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
    standing: &mut Standing,
) {
    let holds = handle.status.held_even_if_paused().is_some_and(|it| it.1 == standing.epoch);
    let lacks = match holds || handle.partition.is_some() {
        true => None,
        false => fitness::lacks(context, handle, loaded).await,
    };
    standing.is_unfit = lacks.is_some();
    if handle.status.set_lacks(lacks) {
        // The sandbox of an idle goal engine has only the folders that existed when that engine started.
        handle.drop_warm();
        // Other nodes pass requests on to those that say that they have the agent.
        if let Some(net) = context.net() {
            net.announce();
        }
    }
}

/// Claims an agent for a program, once the facts fit it. `ending` gives up their migration.
pub(super) async fn claim_with(
    context: &Arc<Context>,
    handle: &AgentHandle,
    it: Claim,
    loaded: &Loaded,
    ending: impl Future<Output = ()>,
) -> Result<(u64, Position), LoadError> {
    let change = ProgramChange::prepare(handle, &it.agent, loaded).await?;
    let first_events = FirstEvents::before(handle, &it).await;
    let (epoch, cursor) = claim_deployed(context, handle, it, loaded, ending).await?;
    let cursor = first_events.include(handle, (epoch, cursor)).await?;
    change.finish(handle).await;
    Ok((epoch, cursor))
}

/// Claims an agent unless another program is deployed.
async fn claim_deployed(
    context: &Arc<Context>,
    handle: &AgentHandle,
    it: Claim,
    loaded: &Loaded,
    ending: impl Future<Output = ()>,
) -> Result<(u64, Position), LoadError> {
    // Their invariants bind only themselves.
    if !handle.definition.has_shapes() {
        return claim(&handle.space, it).await;
    }
    let (name, hash) = (&handle.definition.name, hex(&it.program));
    let deployment = async || Seen::read(&handle.space, name).await.unwrap_or_default().deployment;
    let seen = Seen::read(&handle.space, name).await.unwrap_or_default();
    let is_pending = seen.deployment.pending().is_some_and(|it| it.hash == hash);
    let (host, origin) =
        (context.host(&handle.space, name, &seen), context.origin(handle, it.program));
    if !seen.deployment_record(&context.node).admits(&host, &hash, origin) {
        let why = "this node's program is not the deployed version: deploy it with `synod deploy`, or \
             start the node with `--accept members`";
        return Err(LoadError::NotClaimed(why.to_owned()));
    }
    let given_up = async {
        while deployment().await.target(true).is_some_and(|it| it.hash == hash) {
            sleep(REQUEST_INTERVAL).await;
        }
    };
    let ending = async {
        tokio::select! { () = ending => {}, () = given_up, if is_pending => {} }
    };
    let claimed = claim_migrated(context, handle, it, loaded, ending).await;
    if let (Err(why), true) = (&claimed, is_pending) {
        give_up(&handle.space, name, &hash, &context.node, &why.body()).await;
    }
    claimed
}

async fn claim_migrated(
    context: &Arc<Context>,
    handle: &AgentHandle,
    it: Claim,
    loaded: &Loaded,
    ending: impl Future<Output = ()>,
) -> Result<(u64, Position), LoadError> {
    fitness::check_declared(context, handle, loaded)?;
    synod_engines::workflow_fit::check_declared(handle, loaded)
        .await
        .map_err(|why| LoadError::Migration(why.into()))?;
    reading::check(context, handle, loaded, Scope::FactsAndEvents).await?;
    let due = shapes::due(&handle.space, loaded).await.unwrap_or_default();
    let (may_migrate, kept) = (!due.is_empty(), loaded.columns.relations.clone());
    let noted = migrate::notes::dropped_columns(&handle.space, &it.agent, kept, due).await;
    noted.map_err(|why| LoadError::Invariants(why.into()))?;
    let prepared = tokio::select! {
        prepared = migrate::prepare(context, handle, &it, loaded) => prepared,
        () = ending, if may_migrate => Err(error(Code::Stopped, "the agent was stopped or restarted during its migration")),
    };
    let (is_migrated, agent) =
        (prepared.map_err(|why| LoadError::Migration(why.into()))?, it.agent.clone());
    if let Err(why) = migrate::notes::rules(&handle.space, loaded).await {
        let text = format!("the rules of the migrations are noted at the next start: {why}");
        handle.log.line("warning", &text);
    }
    let (epoch, cursor) = match claim_guarded(handle, it, &loaded.invariants).await {
        Err(why) if is_migrated => {
            let text = format!(
                "the facts are already migrated, so only the new program can run, but {why}"
            );
            return Err(LoadError::Migration(error(Code::Unknown, text).into()));
        }
        claimed => claimed?,
    };
    // Another node may have migrated the facts just before the claim.
    if let Err(why) = check_claimed_shapes(handle, loaded).await {
        drop(timeout(SHUTDOWN_TIMEOUT, handle.space.proposer().release_agent(agent, epoch)).await);
        return Err(why);
    }
    Ok((epoch, cursor))
}

/// Claims an agent for a program with these invariants. They bind before its first handler runs, and those of the program
/// before until it has lost its place.
async fn claim_guarded(
    handle: &AgentHandle,
    it: Claim,
    reported: &[Vec<u8>],
) -> Result<(u64, Position), LoadError> {
    let space = &handle.space;
    let (agent, node, program) = (it.agent.clone(), it.node.clone(), it.program);
    let after = it.after;
    let own = invariants_of(&agent, reported);
    let added = invariants::add(space, &agent, &own).await;
    let added = added.map_err(|why| LoadError::Invariants(why.into()))?;
    let claimed = claim(space, it).await;
    let settled = if claimed.is_ok() {
        // Before the claim, this node may have been behind the space.
        let added = invariants::add(space, &agent, &own).await;
        added.and(invariants::remove(space, &agent, |it| !own.contains(it)).await)
    } else if let now = standing(space, &agent, &node, program).await
        && (now.program == Some(program) || now.epoch != after)
    {
        // Whoever has claimed it meanwhile may rely on them.
        return claimed;
    } else {
        invariants::remove(space, &agent, |it| added.contains(it)).await
    };
    if let Err(why) = settled {
        let text = format!(
            "the space's invariants differ from the program's until the agent is restarted: {}",
            why.message
        );
        handle.log.line("error", &text);
    }
    claimed
}

/// Proposes a claim once. Returns the new epoch and the cursor.
async fn claim(space: &Space, claim: Claim) -> Result<(u64, Position), LoadError> {
    let closed = || LoadError::NotClaimed("the space did not answer in time".to_owned());
    let name = claim.agent.clone();
    match space.commit(&Command::Claim(claim)).await.ok_or_else(closed)? {
        Ended::Applied(Outcome::Committed(epoch)) => {
            let look = space.read_state(move |state| state.agents().get(&name).map(|a| a.cursor));
            Ok((epoch, look.await.flatten().ok_or_else(closed)?))
        }
        Ended::Applied(Outcome::Refused(_, why)) => Err(LoadError::NotClaimed(why.to_string())),
        Ended::NotProposed(NotProposed::NoQuorum) => Err(LoadError::NoQuorum),
        Ended::NotProposed(why) => Err(LoadError::NotClaimed(why.to_string())),
    }
}
