//! What becomes of a proposal. Usually the engine waits for the outcome, and runs its goals again after a conflict. In a held
//! run it is told at once that they are committed, and is free for others while the commit is on its way.

use super::{Loss, Pending, Progress, Proposal, Reply, Run, Step, Verdict};
use crate::goals::goal::{Hold, Setback, SideEvent};
use bytes::Bytes;
use synod_api::{Code, error};
use synod_core::kb::{Indicator, key};
use synod_core::subject::DECLARED;
use synod_core::transaction::Draft;
use synod_engine_api::frame::{self, Answer, Effect, Outcome};

impl<R> Run<R> {
    pub(super) fn proposed(
        &mut self,
        number: u64,
        run: &frame::Run,
        draft: Vec<u8>,
        effects: Vec<Effect>,
        answers: Vec<Option<Answer>>,
    ) {
        if self.is_client_gone {
            // Nobody would learn of it.
            self.is_reusable = false;
            return self.end_untold();
        }
        let done = match run {
            frame::Run::Group { done } => done.as_slice(),
            frame::Run::Batch { .. } | frame::Run::Transaction => &[0],
        };
        let mut goals = Vec::new();
        for (n, seat) in (0..).zip(&mut self.seats) {
            seat.is_proposed = done.binary_search(&n).is_ok();
            goals.extend(seat.is_proposed.then_some(seat.member.id));
        }
        self.pending = Pending { number, goals, answers, effects };
        // An engine may run its goals again after a refusal, if the invariants have changed.
        self.fate.failure.take_if(|_| self.fate.unknown.is_none() && self.fate.earlier.is_none());
        let Some(goal) = self.first() else { return };
        match Draft::read(&Bytes::from(draft)) {
            _ if goal.context.as_of.is_some() => self.reply(Reply::Past),
            _ if goal.context.is_read_only => self.reply(Reply::ReadOnly),
            Err(_) => self.reply(Reply::Refused("a draft cannot be read".to_owned())),
            Ok(draft) if self.hold != Hold::No => {
                self.held_draft = Some(draft);
                self.held_effects.append(&mut self.pending.effects);
                self.steps.push_back(Step::Reply(number, Reply::Held));
            }
            Ok(draft) => {
                if self.is_transaction() {
                    self.steps.push_back(Step::Report(Progress::Proposing));
                }
                self.steps.push_back(Step::Queue(draft));
            }
        }
    }

    pub(super) fn commit(&mut self, draft: Draft) {
        let (goals, answers) =
            (self.pending.goals.clone(), std::mem::take(&mut self.pending.answers));
        self.steps.push_back(Step::Commit(Proposal { draft, goals, answers }));
    }

    pub(super) fn reply(&mut self, reply: Reply) {
        if self.is_transaction() {
            self.steps.push_back(Step::Report(Progress::Solving));
        }
        self.steps.push_back(Step::Reply(self.pending.number, reply));
    }

    /// Whether transactions of the run are committed, or may be.
    pub(super) fn has_outcome(&self) -> bool {
        self.fate.committed.is_some() || self.fate.unknown.is_some()
    }

    pub(super) fn verdict(&mut self, verdict: Verdict) {
        // Other goals go on after a write, and may catch its error.
        let is_transaction = self.is_transaction();
        let reply = match verdict {
            Verdict::At(index) => {
                (self.is_repeatable, self.fate.has_written) = (false, true);
                self.fate.committed = is_transaction.then_some(index);
                let effects = std::mem::take(&mut self.pending.effects);
                self.perform(effects);
                Reply::Outcome(Outcome::Committed { index })
            }
            // The answers and effects of this run are not those of the committed one.
            Verdict::Earlier(index) => {
                let why = "it was committed before";
                (self.fate.earlier, self.fate.failure) =
                    (Some(index), Some(error(Code::Refused, why)));
                Reply::Refused(why.to_owned())
            }
            Verdict::Conflict(draft, keys) => {
                return self.steps.push_back(Step::Reserve(draft, keys));
            }
            Verdict::Fenced => {
                self.is_repeatable &= !self.has_acted;
                let text = "the goal's engine could not keep up with the changes in the space, or the program has changed";
                return self.lost(Loss::Behind, text);
            }
            Verdict::Excluded => {
                Reply::Refused("the node that asks is no member of the space any more".to_owned())
            }
            Verdict::Refused(why) | Verdict::NotProposed(why) => {
                let reply = Reply::Refused(why.message.clone());
                self.fate.failure = is_transaction.then_some(why);
                reply
            }
            Verdict::Unknown(why) => {
                let id = why.id.clone().unwrap_or_default();
                self.fate.failure = is_transaction.then(|| why.clone());
                (self.is_repeatable, self.fate.unknown) = (false, Some(why));
                Reply::Outcome(Outcome::Unknown { id })
            }
        };
        self.reply(reply);
    }

    /// Sends the commit of a held run, whose engine is given back.
    pub(super) fn commit_held(&mut self) {
        let Some(mut draft) = self.held_draft.take() else {
            // The goals wait for the index without an engine, and then run again.
            return match self.hold {
                Hold::Unproven => self.steps.push_back(Step::ReadIndex),
                Hold::No | Hold::Fresh => self.confirm(),
            };
        };
        let has_succeeded = |seat: &super::Seat<R>| {
            let last = seat.told.last();
            seat.setback.is_none()
                && matches!(last, Some(Step::Tell(_, SideEvent::End { succeeded: true, .. })))
        };
        if self.is_client_gone || !self.seats.iter().filter(|it| it.is_proposed).all(has_succeeded)
        {
            return self.set_back_held(Setback::Unheld);
        }
        // This node seals by the subjects that it knows.
        let subjects = key::whole(&Indicator::new(DECLARED, 3)).0;
        if let Err(at) = draft.reads.binary_search(&subjects) {
            draft.reads.insert(at, subjects);
        }
        self.steps.push_back(Step::Glance(draft));
    }

    pub(super) fn held_verdict(&mut self, verdict: Verdict) {
        match verdict {
            Verdict::At(at) => {
                self.fate.committed = Some(at);
                for step in self.seats.iter_mut().flat_map(|it| &mut it.told) {
                    if let Step::Tell(_, SideEvent::End { index, .. }) = step {
                        *index = at;
                    }
                }
                self.confirm();
            }
            Verdict::Unknown(why) => {
                self.fate.unknown = Some(why);
                self.end_failed_group("");
            }
            Verdict::Conflict(..) | Verdict::Fenced => self.set_back_held(Setback::Conflict),
            _ => self.set_back_held(Setback::Unheld),
        }
    }

    /// Drops the results of a held run.
    pub(super) fn set_back_held(&mut self, setback: Setback) {
        self.held_effects.clear();
        for seat in &mut self.seats {
            seat.setback.get_or_insert(setback);
        }
    }
}
