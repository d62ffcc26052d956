//! Transactions, and reads of newer and older versions.

use super::asking::subject_keys;
use super::{Host, Reply};
use crate::engine::run::{Phase, Proposed, conflict, unexpected};
use crate::frame::{Ask, FromEngine, Run, ToEngine};
use crate::terms::arguments::{chars, number};
use crate::terms::errors::{self, Ball};
use std::path::PathBuf;
use synod_core::transaction::Savepoint;
use synod_term::Term;

impl Host {
    /// Begins a transaction: a savepoint inside of another, else one of its own, on the newest version if `is_fresh`.
    pub(super) fn begin(&mut self, is_fresh: bool) -> Result<Reply, Ball> {
        match self.run.phase {
            Phase::Handler | Phase::Transaction | Phase::Engine => {
                self.run.begin_nested(&self.facts);
                Ok(Reply::Done)
            }
            Phase::Loading => Err(errors::permission("begin", "transaction", Term::atom("load"))),
            Phase::Goal => {
                if self.facts.is_past() {
                    let culprit = Term::atom("as_of");
                    return Err(errors::permission("begin", "transaction", culprit));
                }
                if is_fresh {
                    self.catch_up()?;
                }
                self.facts.renew_view();
                self.run.clear();
                self.run.phase = Phase::Transaction;
                Ok(Reply::Done)
            }
        }
    }

    /// Commits the transaction. Replies false if its goal has to run again.
    pub(super) fn commit(&mut self) -> Result<Reply, Ball> {
        self.facts.enumerations.end_transaction();
        self.check_unrefused().inspect_err(|_| self.end_transaction())?;
        if self.facts.is_read_only() {
            self.send_effects(Run::Transaction);
            self.end_transaction();
            return Ok(true.into());
        }
        match self.propose_checked() {
            Proposed::Committed => {
                self.end_transaction();
                Ok(true.into())
            }
            Proposed::Conflict | Proposed::Reserved => {
                self.repeat_attempt().inspect_err(|_| self.end_transaction())?;
                self.pull_if_behind();
                self.facts.renew_view();
                self.run.clear();
                self.run.has_conflicted = true;
                // What the failed attempt has printed.
                self.output.drain();
                Ok(false.into())
            }
            Proposed::ConflictTimeout(keys) => {
                self.end_transaction();
                Err(conflict(keys))
            }
            Proposed::Unknown(ball) | Proposed::Refused(ball) => {
                self.end_transaction();
                Err(ball)
            }
        }
    }

    /// Sends the effects of a run that has written nothing.
    pub(super) fn send_effects(&mut self, run: Run) {
        let effects = std::mem::take(&mut self.run.effects);
        if !effects.is_empty() {
            self.goals.note_action(&self.link);
            self.link.send(&FromEngine::Effects { run, effects });
        }
    }

    /// Proposes what a goal writes by a transaction of its own, unless that breaks an invariant.
    pub(super) fn propose_checked(&mut self) -> Proposed {
        if let Err(ball) = self.check_invariants(Savepoint::default()) {
            self.facts.rollback(Savepoint::default());
            self.run.end_conflicts();
            return Proposed::Refused(ball);
        }
        self.goals.note_action(&self.link);
        if let Some(note) = self.goal_note(Savepoint::default()) {
            self.facts.add_run_note(note.bytes);
        }
        let proposed =
            self.run.propose(&mut self.facts, &mut self.link, &self.watchdog, Run::Transaction);
        if matches!(proposed, Proposed::Committed) {
            self.taking.tape.drop_ids();
        }
        proposed
    }

    pub(super) fn end_transaction(&mut self) {
        self.run.end_conflicts();
        self.facts.renew_view();
        self.run.clear();
        self.run.phase = Phase::Goal;
    }

    /// Pulls the changes that did not fit into the last frame.
    pub(super) fn pull_if_behind(&mut self) {
        if self.facts.is_behind {
            self.pull(0);
        }
    }

    pub(super) fn reach(&mut self, version: u64) {
        if self.facts.replica.version() < version {
            self.pull(version);
        }
    }

    /// Pulls changes until the replica has reached a version.
    pub(super) fn pull(&mut self, at_least: u64) {
        loop {
            let since = self.facts.replica.version();
            self.link.send(&FromEngine::Pull { since });
            let changes = match self.link.receive() {
                ToEngine::Changes { changes } => changes,
                other => unexpected("changes", &other),
            };
            self.facts.apply(&changes);
            if !changes.more && self.facts.replica.version() >= at_least {
                break;
            }
        }
        self.facts.renew_view();
    }

    /// Brings the replica to the space's newest version, for the goal that follows.
    pub(super) fn linearizable(&mut self) -> Result<Reply, Ball> {
        // The transaction of an activity's goal can move to a newer version until it writes. Afterwards it has all that was
        // committed before it began, but lacks what its own calls have written.
        let is_attempt = self.is_atomic_attempt() && self.run.nesting() == 1;
        if is_attempt && !self.facts.is_read_only() && !self.has_attempt_called() {
            return Ok(Reply::Done);
        }
        let may_move = self.run.phase == Phase::Goal || is_attempt && self.facts.is_read_only();
        if !may_move || self.facts.is_past() {
            let culprit = Term::atom("transaction");
            return Err(errors::permission("access", "fresh_version", culprit));
        }
        self.catch_up()?;
        Ok(Reply::Done)
    }

    pub(super) fn catch_up(&mut self) -> Result<(), Ball> {
        let index = self.ask(Ask::ReadIndex)?;
        self.pull(number(&index)?);
        Ok(())
    }

    /// Switches to the facts after the command at `index`.
    pub(super) fn as_of(&mut self, index: u64) -> Result<Reply, Ball> {
        if self.run.phase != Phase::Goal && !self.is_atomic_attempt() || self.facts.is_past() {
            return Err(errors::permission("access", "past", Term::atom("transaction")));
        }
        let base = chars(&self.ask(Ask::AsOf { index })?);
        let link = &mut self.link;
        let keys = &mut |ids| subject_keys(link, ids);
        let past = self.facts.replica.load_past(&PathBuf::from(base), keys)?;
        self.facts.enter_past(past);
        Ok(Reply::Done)
    }
}
