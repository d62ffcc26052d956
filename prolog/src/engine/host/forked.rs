//! Goals that may leave something in the machine run in a fork, which ends with them. If the goal runs alone, the fork talks
//! to the node. If it is one of several, the fork tells the engine what it has done, and the engine does the same.
//! So does the fork of a past call.

use super::notes::Note;
use super::taking::seed;
use super::{Host, Reply};
use crate::engine::exit;
use crate::engine::fork::{self, Ending, Process};
use crate::engine::run::Mark;
use crate::frame::{ForkedMember, ForkedWrite, Frame, FromEngine, MemberResult};
use crate::terms::arguments::decoded;
use crate::terms::errors::{self, Ball};
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::time::Duration;
use synod_core::command::{Op, RangeRead};
use synod_core::kb::{End, Indicator};
use synod_core::runs::RunNote;
use synod_core::transaction::Draft;
use synod_term::Term;
use synod_term::cbor::Writer;

/// Bytes of the keys and ranges that a fork tells. They come on top of those that the engine's view may have.
const MAX_READ_BYTES: usize = 64 << 10;

/// What a fork needs to hand the tables that it completes to the engine.
pub(super) struct Handover {
    pipe: PipeWriter,
    /// The version of the engine's replica, for which alone the tables are of use.
    version: u64,
    mark: u64,
}

impl Host {
    /// Forks the process. The reply is a seed for random numbers in the fork, which solves the goal, and `solved` in the
    /// engine when the fork has done so.
    pub(super) fn fork(&mut self) -> Result<Reply, Ball> {
        // A fork needs no further one.
        if self.goals.is_child || self.may_act_itself() && self.split() {
            // Otherwise all forks would draw the same numbers.
            return Ok(Reply::Term(Term::Integer(seed()?)));
        }
        self.goals.is_running = false;
        Ok(Reply::Term(Term::atom("solved")))
    }

    /// Returns true in the fork, and false in the engine after the fork's end.
    fn split(&mut self) -> bool {
        let (version, mark) = (self.facts.replica.version(), self.facts.tables.mark());
        let has_tables = !self.facts.tables.purity().tables.is_empty();
        let (tables, to_engine) = has_tables.then(io::pipe).and_then(Result::ok).unzip();
        let handover = to_engine.map(|pipe| Handover { pipe, version, mark });
        let is_past = self.is_past_call();
        let forked =
            (is_past || self.group.is_shared()).then(io::pipe).transpose().and_then(|pipe| {
                // Otherwise the fork might find it locked by a thread that it does not have.
                let _waiting = self.link.lock();
                Ok((fork::fork(&self.watchdog)?, pipe))
            });
        // The engine reads until the pipe is closed, so it must not hold this end itself.
        self.handover = handover.filter(|_| matches!(forked, Ok((Process::Child, _))));
        match forked {
            Ok((Process::Child, pipe)) => {
                self.goals.is_child = true;
                self.ids.begin();
                self.spare_seed = None;
                if is_past {
                    self.batch.to_parent = pipe.map(|(_, writer)| writer);
                    self.facts.journal.start();
                } else if let (Some(running), Some((_, writer))) = (&mut self.group.running, pipe) {
                    running.to_parent = Some(writer);
                    // The processor time of a fork begins anew.
                    running.earlier_time = Duration::ZERO;
                    self.facts.journal.start();
                }
                return true;
            }
            Ok((Process::Parent(child), Some((mut reader, writer)))) => {
                drop(writer);
                let told = ForkedMember::read_from(&mut reader).ok().flatten();
                if told.is_none() && !is_past {
                    self.link.send(&FromEngine::Abandoned { member: self.group.place() });
                }
                self.join(child, tables);
                let Some(told) = told else { exit::success() };
                if is_past {
                    self.repeat_forked_call(told);
                } else if self.repeat_fork(told).is_err() {
                    self.group.give_up_member();
                }
            }
            Ok((Process::Parent(child), None)) => match self.join(child, tables) {
                Ending::Solved => self.drop_group(),
                Ending::Conflict { is_reserved } => self.repeat_group(is_reserved),
            },
            Err(error) => {
                exit::fail(exit::SETUP, &format!("cannot fork a process for the goal: {error}"))
            }
        }
        false
    }

    /// Waits for the end of a fork, and keeps the tables that it hands over.
    fn join(&mut self, child: libc::pid_t, tables: Option<PipeReader>) -> Ending {
        let mut bytes = Vec::new();
        // Tables that do not arrive are filled again.
        let is_read = tables.is_some_and(|mut pipe| pipe.read_to_end(&mut bytes).is_ok());
        let ending = fork::join(&self.watchdog, child);
        if is_read {
            self.facts.take_over_tables(&bytes);
        }
        ending
    }

    /// Ends this fork, whose goal is solved.
    pub(super) fn end_fork(&mut self) -> ! {
        let version = self.facts.replica.version();
        if let Some(mut handover) = self.handover.take().filter(|it| it.version == version) {
            self.watchdog.stop_timer();
            drop(handover.pipe.write_all(&self.facts.tables.hand_over(handover.mark)));
        }
        fork::end(Ending::Solved)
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
        if told.write_to(&mut pipe).is_err() {
            exit::with(exit::SETUP);
        }
        self.end_fork()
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
                writes.into_iter().try_for_each(|write| self.repeat_write(write))?;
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

    pub(super) fn repeat_write(&mut self, write: ForkedWrite) -> Result<(), Ball> {
        match write {
            ForkedWrite::Add { is_first, fact } => {
                self.facts.add(if is_first { End::First } else { End::Last }, &fact)
            }
            ForkedWrite::Retract { name, arity, order } => {
                self.facts.retract_found(&Indicator::new(&name, arity), order, None).map(drop)
            }
            ForkedWrite::Emit { event } => self.facts.emit(&event),
            // Whether it fits into the group is decided when the member ends.
            ForkedWrite::Note { note } if RunNote::is_one(&note) => {
                self.goals.note_of_fork = Note::decode(&note);
                Ok(())
            }
            ForkedWrite::Note { note } => self.facts.note(&decoded(&note)?),
        }
    }
}
