//! Proposes a command of the agent until it is decided, however long there is no quorum: the same bytes take effect once.
//!
//! The space may have released the agent although it runs here, because its node stood still for a while, could not be
//! reached, or had no room on its disk. Unless another node has claimed it, it is claimed again, and goes on as if nothing
//! had happened.
//!
//! The caller carries out each [`CommitStep`], and passes the answers back until the command is decided.

use super::Purpose;
use super::outbox::Outbox;
use super::standby::give_way;
use crate::action::{Note, Question};
use crate::input::Verdict;
use crate::standing::Standing;
use crate::tenure::{Program, Tenure};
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
    stage: Stage,
}

/// What a commit waits for.
enum Stage {
    Proposed,
    /// The time of its next attempt.
    Delayed(Time),
    /// The standing, since it was refused for its epoch.
    Released,
    /// The standing, since nothing can be written here.
    DiskFull(String),
}

/// What the agent has to do for a commit.
#[derive(Debug)]
pub(super) enum CommitStep {
    Ask(Question),
    /// Propose it again at [`Commit::delayed_until`].
    Wait,
    /// Another node has the agent.
    StandDown,
    Decided(Verdict),
}

impl Commit {
    pub(super) fn new(command: Command, purpose: Purpose) -> Self {
        let released = matches!(purpose, Purpose::Reclaim).then_some(None);
        Self { command, purpose, released, has_waited: false, stage: Stage::Proposed }
    }

    pub(super) fn delayed_until(&self) -> Option<Time> {
        if let Stage::Delayed(at) = self.stage { Some(at) } else { None }
    }

    pub(super) fn has_waited(&self) -> bool {
        self.has_waited
    }

    pub(super) fn into_purpose(self) -> Purpose {
        self.purpose
    }

    /// Returns the next attempt: the command, or the claim that has to come first.
    pub(super) fn propose(&mut self, tenure: &Tenure, program: &Program) -> Question {
        self.stage = Stage::Proposed;
        Question::Propose(match self.released {
            Some(_) => reclaim(tenure, program).encode(),
            None => self.command.encode(),
        })
    }

    pub(super) fn on_verdict<C>(
        &mut self,
        verdict: Verdict,
        tenure: &mut Tenure,
        program: &Program,
        now: Time,
        out: &mut Outbox<C>,
    ) -> CommitStep {
        match verdict {
            Verdict::Again(why) => self.delay(&why, now, out),
            Verdict::DiskFull(why) => {
                out.note(Note::Waiting(format!("a write is delayed: {why}")));
                self.stage = Stage::DiskFull(why);
                CommitStep::Ask(Question::Standing)
            }
            Verdict::Abandoned => CommitStep::Decided(verdict),
            Verdict::Applied(Outcome::Committed(epoch)) if self.released.is_some() => {
                self.on_reclaimed(epoch, tenure, program, out)
            }
            _ if self.released.is_some() => CommitStep::StandDown,
            Verdict::Applied(Outcome::Refused(_, Refusal::StaleEpoch)) => {
                self.stage = Stage::Released;
                CommitStep::Ask(Question::Standing)
            }
            _ => CommitStep::Decided(verdict),
        }
    }

    pub(super) fn on_standing<C>(
        &mut self,
        standing: Standing,
        tenure: &Tenure,
        program: &Program,
        now: Time,
        out: &mut Outbox<C>,
    ) -> CommitStep {
        let is_same_epoch = standing.epoch == tenure.epoch;
        if let Stage::DiskFull(why) = std::mem::replace(&mut self.stage, Stage::Proposed) {
            give_way(&standing, tenure, program, out);
            return match is_same_epoch || !standing.has_standbys(program) {
                true => self.delay(&why, now, out),
                false => CommitStep::StandDown,
            };
        }
        // No more commands of a released agent are applied, so the state's outcome of this one is final.
        let decided = standing.last.filter(|(seq, _)| is_same_epoch && *seq == tenure.seq);
        self.released = Some(decided.map(|(_, outcome)| outcome));
        CommitStep::Ask(self.propose(tenure, program))
    }

    fn on_reclaimed<C>(
        &mut self,
        epoch: u64,
        tenure: &mut Tenure,
        program: &Program,
        out: &mut Outbox<C>,
    ) -> CommitStep {
        (tenure.epoch, tenure.seq) = (epoch, 0);
        out.note(Note::Held(epoch));
        out.log(
            Level::Info,
            format!("the agent was released, and continues on this node in epoch {epoch}"),
        );
        let claimed = matches!(self.purpose, Purpose::Reclaim).then_some(Outcome::Committed(epoch));
        if let Some(outcome) = self.released.take().flatten().or(claimed) {
            return CommitStep::Decided(Verdict::Applied(outcome));
        }
        tenure.renumber(&mut self.command);
        CommitStep::Ask(self.propose(tenure, program))
    }

    fn delay<C>(&mut self, why: &str, now: Time, out: &mut Outbox<C>) -> CommitStep {
        if !std::mem::replace(&mut self.has_waited, true) {
            out.log(Level::Warning, format!("a write is delayed: {why}"));
        }
        self.stage = Stage::Delayed(now + RETRY_INTERVAL);
        CommitStep::Wait
    }
}

/// Returns the claim that gets a released agent back, unless another node has claimed it.
pub(super) fn reclaim(tenure: &Tenure, program: &Program) -> Command {
    Command::Claim(tenure.claim(program, tenure.epoch))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::tests::program;
    use synod_core::command::{Origin, Record, Transaction};
    use synod_core::kb::Position;

    fn proposed(step: CommitStep) -> Command {
        let CommitStep::Ask(Question::Propose(bytes)) = step else { panic!("{step:?}") };
        Command::decode(&bytes).unwrap()
    }

    /// Has the first command of epoch 1 refused for its epoch, and returns the step after the verdict on the new claim.
    fn after_release(last: Option<(u64, Outcome)>, of_claim: Outcome) -> CommitStep {
        let (agent, node) = ("a".to_owned(), "n".to_owned());
        let mut tenure = Tenure { agent, node, epoch: 1, ..Tenure::default() };
        let origin = tenure.origin(Position::default(), Record::default(), None);
        let command = Command::Transact(Transaction::new(origin, 0, Vec::new(), Vec::new()));
        let mut commit = Commit::new(command, Purpose::Cursor(Position::default()));
        let (program, now, out) = (&program(), Time::ZERO, &mut Outbox::<()>::new());

        let stale = Verdict::Applied(Outcome::Refused(5, Refusal::StaleEpoch));
        let step = commit.on_verdict(stale, &mut tenure, program, now, out);
        assert!(matches!(step, CommitStep::Ask(Question::Standing)));
        let mut standing = Standing::default();
        (standing.epoch, standing.last) = (1, last);
        let step = commit.on_standing(standing, &tenure, program, now, out);
        assert!(matches!(proposed(step), Command::Claim(claim) if claim.after == 1));
        commit.on_verdict(Verdict::Applied(of_claim), &mut tenure, program, now, out)
    }

    #[test]
    fn a_released_agent_proposes_its_command_again_in_the_new_epoch() {
        let Command::Transact(again) = proposed(after_release(None, Outcome::Committed(6))) else {
            panic!("not the transaction")
        };
        assert!(matches!(again.origin, Origin::Agent { epoch: 6, seq: 1, .. }));
    }

    #[test]
    fn a_command_that_was_applied_before_the_release_is_not_proposed_again() {
        let step = after_release(Some((1, Outcome::Committed(3))), Outcome::Committed(6));
        assert!(matches!(step, CommitStep::Decided(Verdict::Applied(Outcome::Committed(3)))));
    }

    #[test]
    fn it_stands_down_if_another_node_has_claimed_the_agent() {
        let step = after_release(None, Outcome::Refused(6, Refusal::StaleEpoch));
        assert!(matches!(step, CommitStep::StandDown));
    }
}
