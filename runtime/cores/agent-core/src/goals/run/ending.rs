//! How a run ends: what each client is told, and which members are tried again.

use super::{Interruption, Loss, Progress, Run, Seat, Stage, Step};
use crate::goals::goal::{Hold, Setback, SideEvent};
use synod_api::{Code, ErrorBody, Once, error};

/// Engines that are tried for one goal.
const MAX_ENGINES: u32 = 3;

impl<R> Seat<R> {
    /// The error for a transaction that may have happened. Its client can ask for it by its number.
    fn lost(&self, text: String) -> ErrorBody {
        let id = self.member.goal.once.map(|Once { session, seq, .. }| format!("{session}-{seq}"));
        ErrorBody { id, ..error(Code::Unknown, text) }
    }

    fn fail(&mut self, why: ErrorBody) {
        self.told = vec![Step::Tell(self.member.id, SideEvent::Failed(why))];
        self.setback = None;
    }

    fn has_engines_left(&self) -> bool {
        self.member.losses + 1 < MAX_ENGINES
    }
}

impl<R> Run<R> {
    /// Gives the engine back. That comes first, so that a client's next goal finds it.
    fn release(&mut self) {
        if std::mem::replace(&mut self.stage, Stage::Ending) != Stage::Ending {
            let released =
                Progress::Released { is_kept: self.is_reusable, is_plain: self.is_plain };
            self.steps.push_back(Step::Report(released));
        }
    }

    /// Ends a run whose engine has told the results.
    pub(super) fn end(&mut self) {
        self.release();
        match self.hold {
            Hold::No => self.confirm(),
            Hold::Unproven | Hold::Fresh => self.commit_held(),
        }
    }

    /// Ends a run for which nobody waits.
    pub(super) fn end_untold(&mut self) {
        self.release();
    }

    /// A copy of a transaction that has committed nothing may have been committed meanwhile, and be the reason.
    pub(super) fn confirm(&mut self) {
        let in_doubt = |seat: &Seat<R>| {
            let is_committed = seat.is_proposed && self.fate.committed.is_some();
            let has_ended = matches!(
                seat.told.last(),
                Some(Step::Tell(_, SideEvent::End { .. } | SideEvent::Threw { .. }))
            );
            seat.member.goal.once.filter(|_| has_ended && !is_committed && seat.setback.is_none())
        };
        let numbers: Vec<_> = self.seats.iter().map(in_doubt).collect();
        match numbers.iter().any(Option::is_some) {
            true => self.steps.push_back(Step::Find(numbers)),
            false => self.tell_all(Vec::new()),
        }
    }

    /// Tells each client its result, or the earlier one that was found for it.
    pub(super) fn tell_all(&mut self, found: Vec<Option<SideEvent>>) {
        let effects = std::mem::take(&mut self.held_effects);
        self.perform(effects);
        let mut found = found.into_iter();
        for seat in &mut self.seats {
            match found.next().flatten() {
                Some(earlier) => self.steps.push_back(Step::Tell(seat.member.id, earlier)),
                None if seat.setback.is_none() => self.steps.extend(seat.told.drain(..)),
                None => {}
            }
        }
    }

    /// Tells the errors that the seats have. Nothing that was held back happens.
    fn end_with_errors(&mut self) {
        self.release();
        self.held_effects.clear();
        self.tell_all(Vec::new());
    }

    pub(super) fn fail_all(&mut self, why: &ErrorBody) {
        self.seats.iter_mut().for_each(|it| it.fail(why.clone()));
        self.end_with_errors();
    }

    pub(super) fn set_back_all(&mut self, setback: Setback) {
        self.seats.iter_mut().for_each(|it| it.setback = Some(setback));
        self.release();
    }

    /// Returns the last event of a member that has thrown.
    pub(super) fn threw(&self, seat: &Seat<R>, text: String, term: Option<Vec<u8>>) -> SideEvent {
        if let Some(index) = self.fate.earlier {
            return SideEvent::committed_before(index, None);
        }
        let lost = self.lost_answer(seat, &format!("the goal threw {text}"));
        lost.or_else(|| self.fate.failure.clone())
            .map_or(SideEvent::Threw { text, term }, SideEvent::Failed)
    }

    /// Returns the error for a transaction that is committed, and so has not failed, but whose answer is lost.
    fn lost_answer(&self, seat: &Seat<R>, why: &str) -> Option<ErrorBody> {
        let index = self.fate.committed.filter(|_| seat.is_proposed)?;
        Some(seat.lost(format!(
            "the transaction is committed, at index {index}, but its answer is lost: {why}"
        )))
    }

    /// Ends a group whose commit has failed, or whose engine has. What may be committed is never run again.
    pub(super) fn end_failed_group(&mut self, why: &str) {
        // Alone, each would wait as long again.
        let no_quorum = self.fate.failure.clone().filter(|it| it.code == Code::NoQuorum);
        for n in 0..self.seats.len() {
            let seat = &self.seats[n];
            let unknown = self.fate.unknown.as_ref().filter(|_| seat.is_proposed);
            let error = match unknown {
                // The node's own number stands for all members.
                Some(unknown) if seat.member.goal.once.is_none() => Some(unknown.clone()),
                Some(unknown) => Some(seat.lost(unknown.message.clone())),
                None => self.lost_answer(seat, why).or_else(|| no_quorum.clone()),
            };
            match error {
                Some(error) => self.seats[n].fail(error),
                None => self.seats[n].setback = Some(Setback::Apart),
            }
        }
        self.end_with_errors();
    }

    pub(super) fn lost(&mut self, loss: Loss, text: &str) {
        if self.stage == Stage::Ending {
            // The goal had its result when its engine was told to stop.
            for step in &mut self.steps {
                if let Step::Report(Progress::Released { is_kept, .. }) = step {
                    *is_kept = false;
                }
            }
            return;
        }
        self.give_up_engine();
        let may_repeat = match loss {
            Loss::Behind => self.is_repeatable,
            Loss::Damaged => self.is_repeatable && !self.has_acted,
            Loss::Drained | Loss::Dead => false,
        };
        if may_repeat && self.seats.iter().all(Seat::has_engines_left) {
            self.set_back_all(Setback::Engine);
        } else if self.is_sliced {
            self.end_failed_group(text);
        } else if loss != Loss::Drained {
            self.fail_with_engine(text);
        } else if self.fate.has_written {
            self.fail_all(&error(
                Code::Engine,
                format!("{text}; the goal's earlier writes are committed"),
            ));
        } else {
            self.fail_all(&error(
                Code::Stopping,
                format!("{text}: try again, or ask another member"),
            ));
        }
    }

    /// Drops the steps that need the engine. What clients were about to be told is due all the same.
    fn give_up_engine(&mut self) {
        self.steps.retain(|it| matches!(it, Step::Tell(..)));
        self.is_reusable = false;
    }

    /// Tells the only client that its engine has ended.
    fn fail_with_engine(&mut self, text: &str) {
        let why = match &self.fate.unknown {
            // Waiting for the outcome may have taken its time.
            Some(unknown) => {
                let text = format!(
                    "a write of the goal was not confirmed, and may yet be committed; {text}"
                );
                ErrorBody { id: unknown.id.clone(), ..error(Code::Unknown, text) }
            }
            None => (self.seats.first().and_then(|seat| self.lost_answer(seat, text)))
                .or_else(|| self.fate.failure.clone().filter(|_| self.fate.earlier.is_none()))
                .unwrap_or_else(|| error(Code::Engine, text)),
        };
        self.fail_all(&why);
    }

    pub(super) fn interrupted(&mut self, why: Interruption) {
        self.give_up_engine();
        match why {
            Interruption::Abandoned => self.end_untold(),
            Interruption::Stalled => self.set_back_all(Setback::Stalled),
            Interruption::Memory { bytes, budget } => {
                let text = format!(
                    "the goal's engine was stopped at {} MiB, because the engines of all goals \
                     together may use only {} MiB (--goal-memory of the node)",
                    bytes >> 20,
                    budget >> 20
                );
                let has_acted = self.has_acted || self.is_outside || self.acts_itself;
                let may_wait = self.is_repeatable
                    && !has_acted
                    && 2 * bytes <= budget
                    && self.seats.iter().all(Seat::has_engines_left);
                match (self.is_sliced, may_wait) {
                    (true, _) => self.end_failed_group(&text),
                    (false, true) => self.set_back_all(Setback::Memory(bytes)),
                    (false, false) => self.fail_with_engine(&text),
                }
            }
        }
    }
}
