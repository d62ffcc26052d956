//! Puts what an agent reports of itself into its status, its log and its folder.

use super::held_back::HeldBack;
use super::{Task, kept};
use crate::activities::holder;
use std::sync::atomic::Ordering;
use synod_agent_core::{Failure, LettersFirst, LoadReason, Note, Outdated};
use synod_context::agent::missed;
use synod_context::{AgentHandle, Context};
use synod_engine_client::log::level_name;
use synod_programs::describe;
use synod_programs::file_names::as_original;
use synod_programs::rebuilder::overtaken;

/// The line in the log of an agent that has ended itself.
pub(crate) const HALTED: &str = "the program called halt: the agent is stopped";

impl Task {
    pub(super) async fn note(&mut self, note: Note) {
        let Some(note) = self.tending.take(&self.handle, &self.name, note) else { return };
        let held = HeldBack { handle: &self.handle, events: self.loaded.events.as_ref() };
        let (status, name) = (&self.handle.status, &self.handle.definition.name);
        let pid = self.engine.as_ref().map_or(0, |engine| engine.pid);
        let file = |file: &str| self.context.folders.of(name).join(file);
        match note {
            Note::Held(_) if self.activities.is_none() => {
                self.activities = Some(holder::start(&self.context, &self.handle, &self.name));
            }
            Note::Standby { .. } | Note::Outdated(_) | Note::Stopped(_) => self.activities = None,
            _ => {}
        }
        let missed = match &note {
            Note::Held(_) => Some(0),
            Note::Handled(_, failures) => {
                Some(failures.iter().map(|it| it.missed).sum()).filter(|it| *it > 0)
            }
            _ => None,
        };
        if let Some(commands) = missed {
            count_missed(&self.context, &self.handle, &self.name, commands).await;
        }
        match note {
            Note::Log(level, text) => self.log(level_name(level), &as_original(&text)),
            Note::Held(epoch) => status.set_held(&self.name, epoch),
            Note::Engine => status.set_engine(pid),
            Note::Running => status.set_running(pid),
            Note::Waiting(why) => status.set_waiting(&why),
            Note::Standby { runs_on, has_other_program } => {
                status.set_standby(&runs_on, has_other_program, pid);
            }
            Note::Outdated(why) => self.say_outdated(why),
            Note::Paused(why) => {
                self.log("error", &why);
                tracing::warn!("agent {name}: {why}");
                status.set_begins_with_letters(false);
                status.set_paused(&why);
            }
            Note::Stopped(why) => self.say_stopped(&why),
            Note::Halted => {
                self.log("info", HALTED);
                self.say_stopped("the program called halt");
            }
            Note::Died(why) => {
                self.handle.totals().add_death();
                status.set_waiting(&why);
                tracing::info!("agent {name}: the engine {why}; starting a new engine");
            }
            Note::Reached(index) => status.set_handled_index(index),
            Note::Handled(count, failures) => {
                failures.iter().for_each(|failure| self.count(failure));
                self.handle.totals().add_handled(count, failures.len() as u64);
            }
            Note::Letter => {
                tracing::info!(
                    "agent {name}: an event became a dead letter: see `synod agent letters {name}`"
                );
            }
            Note::LettersFirst(first) => {
                let files = (first == LettersFirst::Done).then(|| self.loaded.files_hash());
                kept::write(file(kept::LAST_FILES), files).await;
                status.set_begins_with_letters(files.is_none());
            }
            Note::Takeover(reason, is_edited) => self.show_takeover(reason, is_edited),
            Note::Changed(epoch) => {
                self.handle.log.set_misordered(false);
                self.handle.log.fallbacks().0.clear();
                *self.handle.log.insights() = Default::default();
                self.log("info", "the program has changed, so the agent continues in a new epoch");
                tracing::info!(
                    "agent {name}: the program has changed, so the agent continues in epoch \
                     {epoch}"
                );
            }
            Note::Shared(_) if self.handle.space.is_alone() => {}
            Note::Shared(hash) => kept::write(file(kept::SHARED_PROGRAM), Some(hash)).await,
            Note::HeldEffect(effect) => held.effect(&effect),
            Note::HeldWrite(op) => held.write(op),
            Note::Repeated(progress, unrepeated) => {
                status.doubts().unrepeated = unrepeated;
                self.steps.set_progress(progress);
            }
            Note::OwnEvent(event) => held.count_event(&event, &mut status.doubts().received),
        }
    }

    fn count(&self, failure: &Failure) {
        let status = self.handle.totals();
        let mut doubts = status.doubts();
        doubts.skipped = doubts.skipped.or(failure.skipped.filter(|_| failure.is_error));
        doubts.note_failed(failure.skipped.into_iter());
        // A handler that has only failed has not wanted its event.
        status.add_skipped((failure.skipped.is_some() && failure.is_error).into());
    }

    fn show_takeover(&self, reason: LoadReason, is_edited: bool) {
        self.handle.status.doubts().is_edited |= is_edited;
        // Also if nobody has asked for the new program, or waits for it any longer. A toplevel's engine has its session.
        if is_edited && !self.handle.definition.options.toplevel {
            self.handle.drop_warm();
            self.context.live.solve_again(&self.handle.definition.name);
        }
        if is_edited || reason != LoadReason::Renew {
            self.warnings.iter().for_each(|warning| self.log("warning", &describe(warning)));
        }
        self.handle.status.set_warnings(self.warnings.clone());
    }

    fn say_stopped(&self, why: &str) {
        self.handle.status.set_stopped(why);
        tracing::info!("agent {}: stopped running: {why}", self.handle.definition.name);
    }

    fn say_outdated(&self, outdated: Outdated) {
        let (name, program) =
            (&self.handle.definition.name, self.handle.definition.program.display());
        let why = match (&self.handle.definition.options.rebuild, outdated) {
            (Some(of), _) => overtaken(&of.agent),
            (None, Outdated::Unfit) => self.handle.status.lacks().unwrap_or_default(),
            (None, _) if self.handle.side_engines.is_deployed.load(Ordering::Relaxed) => {
                "this node cannot take over the agent, because it lacks the deployed version: \
                 start the node with `--accept members`, and check `synod agent logs` for load \
                 errors"
                    .to_owned()
            }
            (None, Outdated::Replaced) => format!(
                "this node cannot take over the agent, because another node has changed the \
                 program: copy the new program to {program}, and it is loaded automatically"
            ),
            (None, Outdated::Rebuilt) => format!(
                "this node cannot take over the agent, because its facts were rebuilt by a \
                 program other than {program}: run `synod agent stop {name}`, then `synod run \
                 FILE --agent {name}` with the new program"
            ),
        };
        if self.handle.status.run_state().why.as_ref() != Some(&why) {
            self.log("warning", &why);
            self.handle.status.set_waiting(&why);
        }
    }
}

/// Counts commands that retention has taken from an agent, and tells the space of those that it does not know yet.
async fn count_missed(context: &Context, agent: &AgentHandle, name: &str, commands: u64) {
    let (status, folder) = (agent.totals(), context.folders.of(&agent.definition.name));
    if commands > 0 {
        let name = name.to_owned();
        let known = agent.space.read_state(move |state| missed::registered(state, &name)).await;
        status.raise_missed(known.unwrap_or(0));
        status.add_missed(commands);
        missed::save(&folder, status.missed());
    }
    let all = status.missed();
    // If this fails, it is tried again with the next engine.
    if all > 0
        && agent.definition.has_shapes()
        && missed::register(&agent.space, name, |known| known.max(all)).await.is_ok()
        && status.clear_missed(all)
    {
        missed::clear(&folder);
    }
}
