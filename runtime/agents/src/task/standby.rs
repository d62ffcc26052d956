//! Standby and failover of agents. An agent of mode `one` runs on one node of its space, the holder. Other nodes
//! that started it with the same program stand by with the program loaded, and take over when no node holds it.
//!
//! The log says which node is the holder. A node that stops an agent releases it, and the leader does so for a node
//! that is gone. If two nodes claim the agent at the same time, only the first claim after an epoch is accepted. A node
//! whose program the agent has left behind claims nothing: it would write the facts that the change was to prevent.

use super::takeover::{NextEngine, send_result};
use super::{Task, next_request};
use crate::agent::claim::claim_after;
use crate::agent::request::{LoadReply, Release, TaskRequest};
use crate::context::Context;
use crate::engine::Engine;
use crate::load::hash_of;
use crate::load::load;
use crate::program::rebuilder::overtaken;
use crate::program::rebuilt::is_outdated;
use crate::program::{LoadError, Loaded};
use std::time::{Duration, Instant};
use synod_api::Reloaded;
use synod_core::command::Mode;
use synod_prolog::frame::Trigger;
use synod_space::Space;
use tokio::time::sleep;

/// The shortest interval between two checks of the holder: the state is not read for each command.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The longest interval between two checks of the holder.
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a node that lacks events of an agent leaves it to the others.
const GAP_DELAY: Duration = Duration::from_secs(10);
const GAP_REASON: &str =
    "this node lacks events that it has not handled, and leaves it to standbys for ten seconds";

/// Which node runs an agent, and whether this one's program may.
pub(super) enum Holder {
    /// No other node, since this epoch. With `has_gap`, this one lacks events that the agent has not handled, and another
    /// may have them.
    Free { epoch: u64, outdated: Option<Outdated>, has_gap: bool },
    /// Another node.
    Node { node: String, program: [u8; 32], outdated: Option<Outdated> },
}

/// Why a node's program may not take an agent over.
#[derive(Clone, Copy)]
pub(super) enum Outdated {
    /// It is from before a rebuild.
    Rebuilt,
    /// It has been the agent's, and another node has put this one in its place.
    Replaced([u8; 32]),
}

/// Returns which node runs an agent, as far as the log is applied here, or `None` if the space is closed. What this
/// node held before it was started again is free. `last_shared` is the last program here that was the agent's.
pub(super) async fn holder(
    context: &Context,
    space: &Space,
    agent: &str,
    loaded: &Loaded,
    last_shared: Option<[u8; 32]>,
) -> Option<Holder> {
    let (name, node, is_alone) = (agent.to_owned(), context.node.clone(), space.is_alone());
    let (mode, program, here) = (loaded.mode, loaded.program, space.clone());
    let look = space.read_state(move |state| {
        let rebuilt = is_outdated(state, &name, &node, program).then_some(Outdated::Rebuilt);
        let Some(agent) = state.agents().get(&name) else {
            return Holder::Free { epoch: 0, outdated: rebuilt, has_gap: false };
        };
        let members = state.membership().members();
        let is_shared = mode == Mode::One && !is_alone && members.len() > 1;
        let is_replaced = is_shared && last_shared == Some(program) && agent.program != program;
        let outdated = rebuilt.or(is_replaced.then_some(Outdated::Replaced(agent.program)));
        // A node that is no member holds nothing, such as the one that an imported space comes from.
        let is_member = |holder: &String| members.values().any(|member| member.node == *holder);
        match &agent.holder {
            Some(holder)
                if *holder != node && mode == Mode::One && !is_alone && is_member(holder) =>
            {
                Holder::Node { node: holder.clone(), program: agent.program, outdated }
            }
            _ => {
                let has_gap = is_shared && !here.has_changes_from(agent.cursor.index);
                Holder::Free { epoch: agent.epoch, outdated, has_gap }
            }
        }
    });
    look.await
}

/// Returns the error for a program that differs from the holder's.
pub(super) fn other_program(agent: &str, node: &str) -> LoadError {
    LoadError::NotClaimed(format!(
        "{agent} runs on node {node} with another program: give this one another name (--agent NAME), or \
         put the same program on both"
    ))
}

/// Whether a trigger was sent to all who listen.
fn is_for_all(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::Message { .. } | Trigger::Datagram { .. } | Trigger::Udp { .. })
}

impl Task {
    /// Stands by until this node holds the agent. Returns `None` if the agent is to end.
    pub(super) async fn stand_by(&mut self, mut engine: Engine) -> Option<Engine> {
        let mut applied = self.space.feed().follow();
        let (mut known, mut tried, mut free_since) = (None, None, None);
        loop {
            let last_shared = self.shared_program.get();
            let held =
                holder(&self.context, &self.space, &self.agent, &self.claimed, last_shared).await?;
            // The holder has been sent these too: after a takeover they would be handled a second time.
            if known.is_some() || matches!(held, Holder::Node { .. }) {
                self.handle.mailbox.remove(is_for_all);
            }
            if matches!(held, Holder::Node { .. }) {
                free_since = None;
            }
            match held {
                Holder::Free { outdated: Some(why), .. }
                | Holder::Node { outdated: Some(why), .. } => {
                    known = None;
                    // Once only, since a file that does not load would start an engine at each look.
                    if let Outdated::Replaced(program) = why
                        && tried != Some(program)
                        && hash_of(&self.definition.program).await.is_ok_and(|here| here == program)
                    {
                        tried = Some(program);
                        self.reload_standby(&mut engine, None).await;
                        continue;
                    }
                    self.say_outdated(why);
                }
                Holder::Free { has_gap: true, .. }
                    if free_since.get_or_insert_with(Instant::now).elapsed() < GAP_DELAY =>
                {
                    self.status().set_waiting(GAP_REASON);
                    // The log may name this node as the holder from before it was started.
                    self.give_way().await;
                    known = None;
                }
                Holder::Free { epoch, .. } => match self.take_over(epoch).await {
                    Ok(()) => return Some(engine),
                    // Another node was first, or there is no quorum.
                    Err(e) => {
                        self.status().set_waiting(&e.to_string());
                        self.log("info", &format!("it has not taken over: {e}"));
                        // The log may name this node as the holder from before it was started.
                        if self.space.why_disk_is_low().is_some() {
                            self.give_way().await;
                        }
                        known = None;
                    }
                },
                Holder::Node { node, program, .. } => {
                    let is_same = program == self.claimed.program;
                    let runs = if is_same { node } else { format!("{node}, with another program") };
                    if is_same {
                        self.shared_program.set(program).await;
                    }
                    if known.as_ref() != Some(&runs) {
                        self.log("info", &format!("it stands by: the agent runs on node {runs}"));
                        self.status().set_standby(&runs, engine.pid);
                        known = Some(runs);
                    }
                }
            }
            sleep(MIN_CHECK_INTERVAL).await;
            if self.handle_requests(&mut engine).await {
                return None;
            }
            applied.borrow_and_update();
            tokio::select! {
                request = self.requests.recv() => {
                    // It is handled below.
                    self.deferred.extend(request);
                    if self.deferred.is_empty() { return None }
                }
                _ = applied.changed() => {}
                () = sleep(MAX_CHECK_INTERVAL) => {}
            }
            if self.handle_requests(&mut engine).await {
                return None;
            }
            if engine.is_ageing() {
                // The feed may soon drop changes that the engine lacks. A fresh one starts from a snapshot.
                self.reload_standby(&mut engine, None).await;
            }
        }
    }

    fn say_outdated(&self, outdated: Outdated) {
        let (name, program) = (&self.definition.name, self.definition.program.display());
        let why = match (&self.definition.options.rebuild, outdated) {
            (Some(of), _) => overtaken(&of.agent),
            (None, Outdated::Replaced(_)) => format!(
                "another node has changed its program, so it does not take over here: put the same into {program}, \
                 where it is found by itself"
            ),
            (None, Outdated::Rebuilt) => format!(
                "its facts were rebuilt by another program than {program}, so it does not take over here: `synod agent \
                 stop {name}`, then `synod run FILE --agent {name}` with the new one"
            ),
        };
        if self.status().run_state().why.as_ref() != Some(&why) {
            self.log("warning", &why);
            self.status().set_waiting(&why);
        }
    }

    /// Starts an engine and stands by with it, after another node has taken the agent over.
    pub(super) async fn load_and_stand_by(&mut self) -> Option<Engine> {
        // Clients that wait for a fresh engine wait for this one.
        if let Some((reason, replies)) = self.next_engine.take().map(NextEngine::into_parts) {
            self.deferred
                .extend(replies.into_iter().map(|done| TaskRequest::Load { reason, done }));
        }
        self.retries.clear();
        self.retrying = None;
        self.reset();
        loop {
            let known = Some(self.claimed.program);
            let load = load(&self.context, &self.handle, 0, self.claimed.mode, known).await;
            match load {
                Ok((engine, loaded)) => {
                    self.accept(loaded);
                    return self.stand_by(engine).await;
                }
                Err(e) => {
                    self.log("error", &format!("it does not stand by: {e}"));
                    self.status().set_waiting(&e.to_string());
                    let mut replies = Vec::new();
                    for request in std::mem::take(&mut self.deferred) {
                        match request {
                            TaskRequest::Load { done, .. } => replies.push(done),
                            request => self.deferred.push_back(request),
                        }
                    }
                    send_result(replies, &Err(e.body()));
                }
            }
            tokio::select! {
                request = next_request(&mut self.deferred, &mut self.requests) => match request? {
                    TaskRequest::Stop { done, .. } => {
                        self.end(Release::No, Some(done)).await;
                        return None;
                    }
                    // It is answered by the load that follows.
                    request @ TaskRequest::Load { .. } => self.deferred.push_back(request),
                    TaskRequest::Retry(_) | TaskRequest::StopAfter { .. } | TaskRequest::CheckHeld => {}
                },
                () = sleep(MAX_CHECK_INTERVAL) => {}
            }
        }
    }

    /// Handles the requests that have arrived. Returns whether the agent is to end.
    async fn handle_requests(&mut self, engine: &mut Engine) -> bool {
        self.deferred.extend(std::iter::from_fn(|| self.requests.try_recv().ok()));
        while let Some(request) = self.deferred.pop_front() {
            match request {
                TaskRequest::Stop { done, .. } => {
                    self.end(Release::No, Some(done)).await;
                    return true;
                }
                TaskRequest::Load { done, .. } => self.reload_standby(engine, Some(done)).await,
                // Only the holder retries letters.
                TaskRequest::Retry(_) => {
                    self.log("warning", "letters are retried where the agent runs")
                }
                TaskRequest::StopAfter { .. } | TaskRequest::CheckHeld => {}
            }
        }
        false
    }

    async fn reload_standby(&mut self, engine: &mut Engine, done: Option<LoadReply>) {
        let known = done.is_none().then_some(self.claimed.program);
        let load = load(&self.context, &self.handle, 0, self.claimed.mode, known).await;
        let result = match load {
            Ok((fresh, loaded)) => {
                let warnings = loaded.warnings.clone();
                *engine = fresh;
                self.accept(loaded);
                let (agent, is_new_epoch) = (self.definition.name.clone(), false);
                Ok(Reloaded { agent, epoch: self.epoch, is_new_epoch, warnings })
            }
            Err(e) => {
                self.log("error", &format!("no fresh engine, the old one goes on: {e}"));
                Err(e.body())
            }
        };
        send_result(done.into_iter().collect(), &result);
    }

    /// Claims the agent for this node in a new epoch, with the program that is loaded here.
    async fn take_over(&mut self, epoch: u64) -> Result<(), LoadError> {
        let node = &self.context.node;
        let claimed = claim_after(&self.space, node, &self.agent, &self.claimed, epoch).await?;
        (self.epoch, self.cursor) = claimed;
        self.shared_program.set(self.claimed.program).await;
        (self.seq, self.is_standby) = (0, false);
        self.reset();
        self.log("info", &format!("it runs here, in epoch {}", self.epoch));
        Ok(())
    }
}
