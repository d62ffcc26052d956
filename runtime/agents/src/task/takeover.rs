//! Replaces an agent's engine. The fresh engine loads the program beside the old one, and takes over between two
//! events.
//!
//! | | program unchanged | program changed |
//! |---|---|---|
//! | renewal, reload | the epoch goes on | a new epoch; timers, watches and subscriptions go on |
//! | restart | a new epoch, from nothing | a new epoch, from nothing |
//!
//! A changed program is claimed in the log by the same holder: all nodes must know what it declares, and by which
//! keys it reads, before its first handler runs. A claim keeps the cursor and the letters. `on(start)` runs again
//! only after a restart, and `on(engine)` in every engine.

use super::Task;
use super::failures::Failures;
use super::timers::Timers;
use crate::agent::claim::claim;
use crate::agent::request::{LoadReason, LoadReply};
use crate::agent::triggers::{Scan, Watches};
use crate::engine::Engine;
use crate::live::WatchedGoals;
use crate::load::load;
use crate::program::{LoadError, Loaded, describe, warning};
use std::sync::Arc;
use synod_api::{ErrorBody, Reloaded};
use synod_prolog::frame::Trigger;
use tokio::sync::oneshot;

type Load = Result<(Engine, Loaded), LoadError>;

/// An engine that loads the program while another one runs.
pub(super) struct NextEngine {
    loading: oneshot::Receiver<Load>,
    /// The result, if it was received but not used yet.
    loaded: Option<Load>,
    reason: LoadReason,
    /// Clients that wait for the result; none for a renewal.
    replies: Vec<LoadReply>,
}

impl NextEngine {
    /// Whether it takes over in the middle of a handler.
    pub(super) fn interrupts(&self) -> bool {
        self.reason == LoadReason::Restart
    }

    pub(super) fn into_parts(self) -> (LoadReason, Vec<LoadReply>) {
        (self.reason, self.replies)
    }
}

impl Task {
    /// Starts an engine beside the one that runs. An engine that is still loading is dropped, since the program may
    /// have changed.
    pub(super) fn begin_load(&mut self, reason: LoadReason, done: Option<LoadReply>) {
        self.update_next_index();
        let (before, mut replies) =
            self.next_engine.take().map(NextEngine::into_parts).unwrap_or_default();
        replies.extend(done);
        let (sender, loading) = oneshot::channel();
        let (context, handle) = (Arc::clone(&self.context), self.handle.clone());
        let (epoch, mode) = (self.epoch, self.claimed.mode);
        let reason = reason.max(before);
        let known = self.known_program(reason);
        tokio::spawn(async move {
            let loaded = load(&context, &handle, epoch, mode, known).await;
            // If there is no receiver, the engine is dropped, which ends its process.
            drop(sender.send(loaded));
        });
        self.next_engine = Some(NextEngine { loading, loaded: None, reason, replies });
    }

    /// Whether the fresh engine has loaded, or has failed to.
    pub(super) fn is_next_engine_ready(&mut self) -> bool {
        let Some(next_engine) = &mut self.next_engine else { return false };
        if next_engine.loaded.is_none() {
            next_engine.loaded = match next_engine.loading.try_recv() {
                Ok(loaded) => Some(loaded),
                Err(oneshot::error::TryRecvError::Empty) => None,
                Err(oneshot::error::TryRecvError::Closed) => Some(abandoned()),
            };
        }
        next_engine.loaded.is_some()
    }

    /// Drops a fresh engine that only renews the old one, which has ended.
    pub(super) fn drop_renewal(&mut self) {
        self.next_engine.take_if(|next_engine| next_engine.replies.is_empty());
    }

    /// Loads the program as it is now in a fresh engine, which takes over.
    pub(super) async fn load_and_adopt(
        &mut self,
        reason: LoadReason,
    ) -> Result<(Engine, Reloaded), LoadError> {
        self.update_next_index();
        let (epoch, known) = (self.epoch, self.known_program(reason));
        let loaded = load(&self.context, &self.handle, epoch, self.claimed.mode, known).await;
        self.adopt(loaded, reason).await
    }

    /// Returns the hash of the program that runs, unless somebody has asked for a new one.
    fn known_program(&self, reason: LoadReason) -> Option<[u8; 32]> {
        (reason == LoadReason::Renew).then_some(self.claimed.program)
    }

    /// Lets a fresh engine take over. After an error, nothing has changed.
    pub(super) async fn adopt(
        &mut self,
        loaded: Load,
        reason: LoadReason,
    ) -> Result<(Engine, Reloaded), LoadError> {
        let (engine, loaded) = loaded?;
        let (mut warnings, is_changed) =
            (loaded.warnings.clone(), !loaded.is_same_as(&self.claimed));
        if loaded.exports.is_empty() && !self.claimed.exports.is_empty() {
            let text = "it no longer has exported/1: members and the holders of tokens may call all of its predicates now";
            warnings.push(warning(&self.definition.program.display().to_string(), text.to_owned()));
        }
        let (before, now) = self.claimed.events.as_ref().zip(loaded.events.as_ref()).unzip();
        let lost: Vec<&str> = before
            .into_iter()
            .flatten()
            .filter(|event| now.is_some_and(|now| !now.contains(event)))
            .map(String::as_str)
            .collect();
        if !lost.is_empty() {
            let text = format!(
                "it no longer has a clause for {}: such events are passed over now",
                lost.join(", ")
            );
            warnings.push(warning(&self.definition.program.display().to_string(), text));
        }
        let is_edited = is_changed || loaded.files != self.claimed.files;
        match reason {
            LoadReason::Restart => self.restart_epoch(loaded).await?,
            LoadReason::Renew | LoadReason::Reload if is_changed => {
                self.begin_epoch(loaded).await?;
                self.handle.log.set_misordered(false);
                self.log("info", "the program has changed: it goes on in a new epoch");
                let (name, epoch) = (&self.definition.name, self.epoch);
                tracing::info!(
                    "agent {name}: its program has changed, and goes on in epoch {epoch}"
                );
            }
            // The program's own text is the same, but files that it loads may have changed.
            LoadReason::Renew | LoadReason::Reload => self.accept(loaded),
        }
        if is_edited {
            self.status().doubts().is_edited = true;
            // Events that killed the old program may be harmless for the new one.
            self.suspects.iter_mut().for_each(|suspect| suspect.deaths = 0);
        }
        // Also if nobody has asked for the new program, or waits for it any longer. A toplevel's engine has its session.
        if is_edited && !self.definition.options.toplevel {
            self.handle.drop_warm();
            self.context.live.solve_again(&self.definition.name);
        }
        if is_edited || reason != LoadReason::Renew {
            warnings.iter().for_each(|warning| self.log("warning", &describe(warning)));
        }
        self.status().set_warnings(warnings.clone());
        if reason != LoadReason::Renew {
            self.failures = Failures::new(&self.definition.options, self.claimed.letters);
        }
        if is_edited && self.claimed.letters {
            self.begin_with_letters().await;
        }
        let is_new_epoch = is_changed || reason == LoadReason::Restart;
        let (agent, epoch) = (self.definition.name.clone(), self.epoch);
        Ok((engine, Reloaded { agent, epoch, is_new_epoch, warnings }))
    }

    /// Makes a program the agent's.
    pub(super) fn accept(&mut self, loaded: Loaded) {
        // Also if a renewal or a standby has loaded it. Otherwise its letters would be dropped for newer ones.
        if loaded.letters != self.claimed.letters {
            self.failures = Failures::new(&self.definition.options, loaded.letters);
        }
        self.claimed = loaded;
        self.show_program();
    }

    /// Makes the agent's program the one that goals are solved with, and that its status tells of.
    pub(super) fn show_program(&self) {
        self.handle.side_engines.set_accepted(&self.claimed.files);
        self.status().set_events(self.claimed.events.clone());
        self.status().doubts().impure.clone_from(&self.claimed.impure);
        self.status().set_exports(self.claimed.exports.clone());
    }

    /// Begins a new epoch, with nothing but the cursor and the letters.
    async fn restart_epoch(&mut self, loaded: Loaded) -> Result<(), LoadError> {
        self.begin_epoch(loaded).await?;
        (self.start_deaths, self.has_progressed) = (0, true);
        self.requeue_retry();
        self.reset();
        self.handle.mailbox.remove(|it| matches!(it, Trigger::Message { .. }));
        Ok(())
    }

    /// Drops what is left of an earlier epoch, and goes on at the cursor.
    pub(super) fn reset(&mut self) {
        self.scan = Scan::new(&self.agent, self.cursor);
        (self.is_started, self.batch) = (false, None);
        self.suspects.clear();
        self.watches = Watches::default();
        self.watched_goals = WatchedGoals::default();
        (self.timers, self.due) = (Timers::default(), Default::default());
        self.handle.unsubscribe_all();
        self.handle.mailbox.restart();
    }

    /// Begins a new epoch with a loaded program.
    async fn begin_epoch(&mut self, loaded: Loaded) -> Result<(), LoadError> {
        let claimed = claim(&self.space, &self.context.node, &self.agent, &loaded).await?;
        (self.epoch, self.cursor) = claimed;
        self.shared_program.set(loaded.program).await;
        self.accept(loaded);
        self.seq = 0;
        (self.engine_deaths, self.skips_engine) = (0, false);
        Ok(())
    }
}

/// Returns the fresh engine once it has loaded. Never resolves if there is none. Cancel safe.
pub(super) async fn await_next_engine(next_engine: &mut Option<NextEngine>) -> Load {
    let Some(next_engine) = next_engine else { return std::future::pending().await };
    match next_engine.loaded.take() {
        Some(loaded) => loaded,
        None => (&mut next_engine.loading).await.unwrap_or_else(|_| abandoned()),
    }
}

fn abandoned() -> Load {
    Err(LoadError::Died("was given up".to_owned()))
}

/// Sends the result of a takeover to the clients that asked for it.
pub(super) fn send_result(replies: Vec<LoadReply>, result: &Result<Reloaded, ErrorBody>) {
    for done in replies {
        // The client may be gone.
        drop(done.send(result.clone()));
    }
}
