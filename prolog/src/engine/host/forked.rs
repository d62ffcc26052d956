//! Goals that may leave something in the machine run in a fork, which ends with them. If the goal runs alone, the fork talks
//! to the node. If it is one of several, the fork tells the engine what it has done, and the engine does the same.

use super::goals::seed;
use super::{Host, Reply};
use crate::engine::exit;
use crate::engine::fork::{self, Process};
use crate::engine::run::Mark;
use crate::frame::{ForkedMember, Frame, FromEngine, MemberResult};
use crate::terms::errors::{self, Ball};
use std::io::{self, PipeWriter};
use synod_core::command::{Op, RangeRead};
use synod_core::transaction::Draft;
use synod_term::Term;
use synod_term::cbor::Writer;

/// Bytes of the keys and ranges that a fork tells. They come on top of those that the engine's view may have.
const MAX_READ_BYTES: usize = 64 << 10;

impl Host {
    /// Forks the process. The reply is a seed for random numbers in the fork, which solves the goal, and `solved` in the
    /// engine when the fork has done so.
    pub(super) fn fork(&mut self) -> Result<Reply, Ball> {
        // After a conflict a transaction runs again in the fork that it has.
        if self.goals.is_child || self.may_act_itself() && self.split() {
            // Otherwise all forks would draw the same numbers.
            return Ok(Reply::Term(Term::Integer(i64::from(seed()?))));
        }
        self.goals.is_running = false;
        Ok(Reply::Term(Term::atom("solved")))
    }

    /// Returns true in the fork, and false in the engine after the fork's end.
    fn split(&mut self) -> bool {
        let forked = self.group.is_shared().then(io::pipe).transpose().and_then(|pipe| {
            // Otherwise the fork might find it locked by a thread that it does not have.
            let _waiting = self.link.lock();
            Ok((fork::fork(&self.watchdog)?, pipe))
        });
        match forked {
            Ok((Process::Child, pipe)) => {
                self.goals.is_child = true;
                if let (Some(running), Some((_, writer))) = (&mut self.group.running, pipe) {
                    running.to_parent = Some(writer);
                    self.facts.journal.start();
                }
                return true;
            }
            Ok((Process::Parent(child), Some((mut reader, writer)))) => {
                drop(writer);
                let told = ForkedMember::read_from(&mut reader).ok().flatten();
                if told.is_none() {
                    self.link.send(&FromEngine::Abandoned { member: self.group.place() });
                }
                fork::join(&self.watchdog, child);
                let Some(told) = told else { exit::success() };
                if self.repeat_fork(told).is_err() {
                    self.group.give_up_member();
                }
            }
            Ok((Process::Parent(child), None)) => {
                fork::join(&self.watchdog, child);
                self.drop_group();
            }
            Err(error) => exit::fail(exit::SETUP, &format!("no process for the goal: {error}")),
        }
        false
    }

    /// Tells the engine what the member that began at `mark` has done, and ends this fork.
    pub(super) fn tell_parent(
        &mut self,
        mut pipe: PipeWriter,
        result: MemberResult,
        mark: Mark,
    ) -> ! {
        let mut reads = Writer::new();
        let mut draft = self.facts.finish();
        draft.ops.retain(|op| matches!(op, Op::Note { note } if RangeRead::is_one(note)));
        draft.write(&mut reads);
        let told = ForkedMember {
            result,
            writes: self.facts.journal.take(),
            reads: reads.into_vec(),
            effects: self.run.effects_since(mark).to_vec(),
            must_commit: self.goals.must_commit,
        };
        exit::with(if told.write_to(&mut pipe).is_ok() { exit::SOLVED } else { exit::SETUP })
    }

    /// Does to the facts and the effects what a fork has done to its own.
    fn repeat_fork(&mut self, told: ForkedMember) -> Result<(), Ball> {
        let ForkedMember { result, writes, reads, effects, must_commit } = told;
        let MemberResult::Ended { answers, .. } = &result else {
            return Err(self.group.give_up_member());
        };
        if self.group.is_transactional {
            if reads.len() > MAX_READ_BYTES {
                return Err(errors::resource("reads"));
            }
            let reads = Draft::read(&reads.into()).map_err(|e| errors::system(e.to_string()))?;
            self.facts.journal.set_reads_of_fork(reads);
            if !answers.is_empty() {
                let before = self.facts.savepoint();
                writes.into_iter().try_for_each(|write| self.facts.repeat(write))?;
                // The engine vouches for the draft, so it has to know the invariants itself.
                self.check_invariants(before)?;
            }
        }
        effects.into_iter().try_for_each(|effect| self.run.add_effect(effect))?;
        self.goals.must_commit = must_commit;
        if let Some(running) = &mut self.group.running {
            running.of_fork = Some(result);
        }
        Ok(())
    }
}
