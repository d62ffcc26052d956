//! Proposes a command of the agent until it is decided, however long there is no quorum: the same bytes take effect once.
//!
//! The space may have released the agent although it runs here, because its node stood still for a while, could not be
//! reached, or had no room on its disk. Unless another node has claimed it, it is claimed again, and goes on as if nothing
//! had happened.

use super::{Agent, Pending, Phase, Purpose};
use crate::action::{Action, Note, Question};
use crate::input::{Release, Verdict, View};
use crate::standing::Standing;
use std::time::Duration;
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::Command;
use synod_core::time::Time;
use synod_engine_api::frame::Level;

/// Delay before a command that could not be proposed is proposed again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Commit {
    command: Command,
    purpose: Purpose,
    /// While the agent is claimed again: the command's outcome in the old epoch, if it had one.
    released: Option<Option<Outcome>>,
    has_waited: bool,
}

/// What a commit waits for.
pub(super) enum Stage {
    Proposed,
    /// The time of its next attempt.
    Delayed(Time),
    /// The standing, since it was refused for its epoch.
    Released,
    /// The standing, since nothing can be written here.
    DiskFull(String),
}

impl<C: Clone> Agent<C> {
    pub(super) fn commit(&mut self, command: Command, purpose: Purpose) {
        let released = matches!(purpose, Purpose::Reclaim).then_some(None);
        self.propose(Box::new(Commit { command, purpose, released, has_waited: false }));
    }

    fn propose(&mut self, commit: Box<Commit>) {
        let bytes = match commit.released {
            Some(_) => self.reclaim().encode(),
            None => commit.command.encode(),
        };
        self.ask(Question::Propose(bytes), Pending::Commit(commit, Stage::Proposed));
    }

    fn reclaim(&self) -> Command {
        Command::Claim(self.tenure.claim(&self.program, self.tenure.epoch))
    }

    pub(super) fn check_held(&mut self, standing: &Standing) {
        let is_held = standing.epoch == self.tenure.epoch && standing.holder.is_some();
        if self.tenure.is_partition() && standing.epoch != self.tenure.epoch {
            self.leave_partition();
        } else if !is_held && standing.is_open {
            self.commit(self.reclaim(), Purpose::Reclaim);
        }
    }

    pub(super) fn on_verdict(&mut self, view: &impl View, commit: Box<Commit>, verdict: Verdict) {
        match verdict {
            Verdict::Again(why) => self.delay(commit, &why),
            Verdict::DiskFull(why) => {
                self.note(Note::Waiting(format!("a write is delayed: {why}")));
                self.ask(Question::Standing, Pending::Commit(commit, Stage::DiskFull(why)));
            }
            Verdict::Abandoned => self.decide(view, *commit, verdict),
            Verdict::Applied(Outcome::Committed(epoch)) if commit.released.is_some() => {
                self.on_reclaimed(view, commit, epoch);
            }
            _ if commit.released.is_some() => self.stand_down(view),
            Verdict::Applied(Outcome::Refused(_, Refusal::StaleEpoch)) => {
                self.ask(Question::Standing, Pending::Commit(commit, Stage::Released));
            }
            _ => self.decide(view, *commit, verdict),
        }
    }

    pub(super) fn on_hold(
        &mut self,
        view: &impl View,
        mut commit: Box<Commit>,
        stage: Stage,
        standing: Standing,
    ) {
        let is_same_epoch = standing.epoch == self.tenure.epoch;
        if let Stage::DiskFull(why) = stage {
            self.give_way(&standing);
            return match is_same_epoch || !standing.has_standbys(&self.program) {
                true => self.delay(commit, &why),
                false => self.stand_down(view),
            };
        }
        // No more commands of a released agent are applied, so the state's outcome of this one is final.
        let decided = standing.last.filter(|(seq, _)| is_same_epoch && *seq == self.tenure.seq);
        commit.released = Some(decided.map(|(_, outcome)| outcome));
        self.propose(commit);
    }

    /// Releases the agent if the log names this node as its holder, so that a standby takes over.
    pub(super) fn give_way(&mut self, standing: &Standing) {
        let is_holder = standing.holder.as_ref() == Some(&self.tenure.node);
        if is_holder && standing.has_standbys(&self.program) {
            self.act(Action::Release(standing.epoch, None));
        }
    }

    fn on_reclaimed(&mut self, view: &impl View, mut commit: Box<Commit>, epoch: u64) {
        (self.tenure.epoch, self.tenure.seq) = (epoch, 0);
        self.note(Note::Held(epoch));
        self.log(
            Level::Info,
            format!("the agent was released, and continues on this node in epoch {epoch}"),
        );
        let claimed =
            matches!(commit.purpose, Purpose::Reclaim).then_some(Outcome::Committed(epoch));
        if let Some(outcome) = commit.released.take().flatten().or(claimed) {
            return self.decide(view, *commit, Verdict::Applied(outcome));
        }
        self.tenure.renumber(&mut commit.command);
        self.propose(commit);
    }

    fn delay(&mut self, mut commit: Box<Commit>, why: &str) {
        if !std::mem::replace(&mut commit.has_waited, true) {
            self.log(Level::Warning, format!("a write is delayed: {why}"));
        }
        self.pending = Some(Pending::Commit(commit, Stage::Delayed(self.now + RETRY_INTERVAL)));
    }

    pub(super) fn try_again(&mut self, view: &impl View, commit: Box<Commit>) {
        match self.is_ending(view) {
            true => self.decide(view, *commit, Verdict::Abandoned),
            false => self.propose(commit),
        }
    }

    fn decide(&mut self, view: &impl View, commit: Commit, verdict: Verdict) {
        use Refusal::{OutOfWindow, StaleCursor};
        if commit.has_waited && matches!(self.phase, Phase::Serving(_)) {
            self.note(Note::Running);
        }
        let is_committed = matches!(verdict, Verdict::Applied(Outcome::Committed(_)));
        match (commit.purpose, verdict) {
            (_, Verdict::Applied(Outcome::Refused(_, StaleCursor | OutOfWindow))) => {
                self.stand_down(view);
            }
            (Purpose::Cursor(to), _) if is_committed => self.tenure.cursor = to,
            (Purpose::Cursor(_) | Purpose::Reclaim, _) => {}
            (_, Verdict::Removed(why)) => {
                self.log(Level::Error, &why);
                self.end(Release::No, Note::Stopped(why));
            }
            (Purpose::Run(run), verdict) => self.on_outcome(view, *run, verdict),
            (Purpose::Letter(item, letter), _) => self.on_letter(*item, &letter, is_committed),
        }
    }
}
