//! What the frames of an engine lead to.

use super::{ID, MAX_CHUNK, Run, Step, within_limit};
use crate::goals::goal::{Hold, Setback, SideEvent};
use synod_api::{Code, ErrorBody, Reason, error};
use synod_engine_api::frame::{
    Answer, Ask, Effect, End, FromEngine, GoalKind, MemberResult, ToEngine,
};
use synod_term::shape;

/// Whether a frame is to change something that is no fact.
fn reaches_outside(frame: &FromEngine) -> bool {
    match frame {
        FromEngine::Effects { effects, .. } => {
            let is_told = |of: &Effect| matches!(of, Effect::Output { .. } | Effect::Log { .. });
            !effects.iter().all(is_told)
        }
        FromEngine::UdpRequest { .. }
        | FromEngine::Http { .. }
        | FromEngine::Ask {
            ask: Ask::DoneOutside { .. } | Ask::Capability { file: Some(_), .. },
        } => true,
        _ => false,
    }
}

/// Whether a frame changes something, or lets another agent do so.
fn may_act(frame: &FromEngine) -> bool {
    use FromEngine::{Call, CallAll, CallMore, Propose};
    matches!(frame, Propose { .. } | Call { .. } | CallMore { .. } | CallAll { .. })
        || reaches_outside(frame)
}

/// Whether a frame can be answered, or held back, without telling anybody of facts that may be old.
fn may_be_held(frame: &FromEngine) -> bool {
    use FromEngine::{Call, CallAll, CallMore, Http, UdpRequest};
    match frame {
        FromEngine::Ask { ask: Ask::About { what } } => {
            matches!(shape::predicate(what), Some(("time", 0) | ("ids", 1)))
        }
        FromEngine::Ask { .. } => false,
        Call { .. } | CallMore { .. } | CallAll { .. } | Http { .. } | UdpRequest { .. } => false,
        _ => true,
    }
}

/// Returns the error for a goal that has called `halt`.
pub fn halted(status: i64) -> ErrorBody {
    error(Code::Halted, format!("the goal called halt({status})"))
}

impl<R> Run<R> {
    pub(super) fn frame(&mut self, frame: FromEngine) {
        let is_second = self.held_draft.is_some() && matches!(frame, FromEngine::Propose { .. });
        if self.hold != Hold::No && (is_second || !may_be_held(&frame)) {
            self.is_reusable = false;
            return self.set_back_all(if self.is_sliced { Setback::Unheld } else { Setback::Acts });
        }
        let Some(goal) = self.first() else { return };
        let (is_call, is_transaction) =
            (matches!(goal.kind, GoalKind::Call), goal.is_transaction());
        if !self.is_sliced && goal.context.only_reads() && reaches_outside(&frame) {
            let text = match goal.context.as_of {
                Some(_) => {
                    "a goal on past facts may only read, but tried to send a message or call \
                     another system"
                }
                None => {
                    "the goal may only read, but tried to send a message or call another system"
                }
            };
            self.is_reusable = false;
            return self.fail_all(&error(Code::Refused, text).because(Some(Reason::WouldWrite)));
        }
        if !self.is_sliced && may_act(&frame) {
            let is_write = matches!(frame, FromEngine::Propose { .. });
            self.has_acted |= !is_write && !is_transaction;
            self.is_plain &=
                is_transaction && (is_write || matches!(frame, FromEngine::Effects { .. }));
            // The calling program may want no further answer, and then this must not happen.
            if is_call && self.stream.used < self.stream.answered {
                self.stream.deferred = Some(frame);
                return self.steps.push_back(Step::Pause { until_used: true });
            }
            self.stream.has_acted |= is_call;
        }
        self.act_on(frame);
    }

    fn act_on(&mut self, frame: FromEngine) {
        match frame {
            FromEngine::Propose { proposal, run, draft, effects, answers } => {
                self.proposed(proposal, &run, draft, effects, answers);
            }
            // The engine's time may run out meanwhile, which would hide the reason.
            FromEngine::Ask { ask: Ask::ReadIndex } if self.is_transaction() => {
                self.steps.push_back(Step::ReadIndex);
            }
            FromEngine::Effects { effects, .. } if self.hold != Hold::No => {
                self.held_effects.extend(effects);
            }
            FromEngine::Effects { effects, .. } => self.perform(effects),
            FromEngine::Answers { answers, end, output, at, .. } if !self.is_sliced => {
                self.streamed(answers, end, output, at);
            }
            FromEngine::Group { results, at } => self.results(results, at),
            FromEngine::Abandoned { member } if !self.has_outcome() => {
                self.is_reusable = false;
                for (n, seat) in (0..).zip(&mut self.seats) {
                    seat.setback = Some(if n == member { Setback::Unfit } else { Setback::Later });
                }
                self.end();
            }
            FromEngine::Halted { status, .. } if !self.is_sliced => {
                self.is_reusable = false;
                self.fail_all(&halted(status));
            }
            FromEngine::Abandoned { .. }
            | FromEngine::Halted { .. }
            | FromEngine::Answers { .. } => {
                self.lost(super::Loss::Dead, "the goal's engine ended");
            }
            FromEngine::Reads { reads, .. } => {
                let id = self.seats.first().map(|it| it.member.id);
                self.steps.extend(id.map(|id| Step::TellReads(id, reads, false)));
            }
            FromEngine::Renew { .. } => self.is_reusable = false,
            frame => {
                self.is_repeatable &= !matches!(frame, FromEngine::Http { .. });
                self.is_plain &= !matches!(
                    frame,
                    FromEngine::Ask {
                        ask: Ask::ReadIndex
                            | Ask::AsOf { .. }
                            | Ask::Outside { .. }
                            | Ask::Capability { .. }
                    }
                );
                self.steps.push_back(Step::Serve(Box::new(frame)));
            }
        }
    }

    /// Takes some answers of a goal that has the engine to itself.
    fn streamed(&mut self, answers: Vec<Answer>, end: End, output: Vec<u8>, at: u64) {
        let (before, is_more) = (self.stream.answered, end == End::More);
        let is_halted = matches!(end, End::Halted { .. });
        self.is_repeatable &= answers.is_empty() || self.hold != Hold::No;
        self.stream.answered += answers.len() as u64;
        let is_over = self.note_answers(0, before, answers, end, output, at);
        if is_over {
            self.is_reusable &= !is_halted;
            if is_more {
                self.steps.push_back(Step::Send(ToEngine::Stop { id: ID }));
            }
            return self.end();
        }
        if self.hold == Hold::No {
            self.steps.extend(self.seats.iter_mut().flat_map(|it| it.told.drain(..)));
        }
        if is_more {
            let most = self.first().map_or(0, |goal| super::first_chunk(goal, true));
            self.is_plain &= self.stream.answered < u64::from(most);
            // Here the engine can be stopped, and its time does not run.
            let until_used = std::mem::take(&mut self.stream.has_acted);
            if until_used {
                self.stream.used = self.stream.answered;
            }
            self.steps.push_back(Step::Pause { until_used });
        }
    }

    pub(super) fn resumed(&mut self, is_wanted: bool) {
        let deferred = self.stream.deferred.take();
        if !is_wanted {
            match deferred {
                Some(_) => self.is_reusable = false,
                None => self.steps.push_back(Step::Send(ToEngine::Stop { id: ID })),
            }
            return self.end_untold();
        }
        if let Some(frame) = deferred {
            (self.stream.used, self.stream.has_acted) = (self.stream.answered, true);
            return self.act_on(frame);
        }
        let Some(goal) = self.seats.first().map(|it| &it.member.goal) else { return };
        if goal.chunk == 0 {
            self.stream.chunk = (2 * self.stream.chunk).min(MAX_CHUNK);
        }
        let chunk = within_limit(goal, self.stream.chunk, self.stream.answered);
        self.steps.push_back(Step::Send(ToEngine::More { id: ID, chunk }));
    }

    /// Takes the results of a group.
    fn results(&mut self, results: Vec<MemberResult>, at: u64) {
        if self.fate.unknown.is_some() || self.fate.failure.is_some() {
            return self.end_failed_group("");
        }
        self.seats.iter_mut().for_each(|it| it.setback = Some(Setback::Apart));
        for (n, result) in results.into_iter().enumerate().take(self.seats.len()) {
            self.seats[n].setback = match result {
                MemberResult::Alone => Some(Setback::Unfit),
                MemberResult::Later => Some(Setback::Later),
                MemberResult::Ended { answers, end, output, reads, has_asked_node } => {
                    let seat = &mut self.seats[n];
                    if seat.member.goal.context.tells_reads {
                        seat.told.push(Step::TellReads(seat.member.id, reads, has_asked_node));
                    }
                    // With more answers than a group carries, it begins again by itself.
                    (!self.note_answers(n, 0, answers, end, output, at)).then_some(Setback::Unfit)
                }
            };
        }
        self.end();
    }

    /// Notes what the client of a member is to be told of answers that follow `before` others. Returns whether they are the last.
    fn note_answers(
        &mut self,
        n: usize,
        before: u64,
        mut answers: Vec<Answer>,
        end: End,
        output: Vec<u8>,
        at: u64,
    ) -> bool {
        let Some(seat) = self.seats.get(n) else { return true };
        let (id, limit) = (seat.member.id, seat.member.goal.limit);
        let left = limit.map_or(u64::MAX, |limit| limit.saturating_sub(before));
        let (is_full, is_cut) = (answers.len() as u64 >= left, answers.len() as u64 > left);
        answers.truncate(usize::try_from(left).unwrap_or(usize::MAX));
        let (succeeded, index) =
            (before > 0 || !answers.is_empty(), self.fate.committed.unwrap_or(at));
        // The last answers go with the last event, which then needs no waking of its own.
        let mut ended = |more| {
            let answers = std::mem::take(&mut answers);
            Step::Tell(id, SideEvent::End { answers, succeeded, more, index, stale_ms: None })
        };
        let last = match end {
            End::More if is_full => Some(ended(true)),
            End::More | End::Running => None,
            End::Done | End::False => Some(ended(is_cut)),
            End::Syntax { problems } => Some(Step::TellProblems(id, problems)),
            End::Error { text, term } => Some(Step::Tell(id, self.threw(seat, text, term))),
            End::Halted { status } => Some(Step::Tell(id, SideEvent::Failed(halted(status)))),
        };
        let (is_over, told) = (last.is_some(), &mut self.seats[n].told);
        told.extend((!output.is_empty()).then(|| Step::Tell(id, SideEvent::Output(output))));
        told.extend((!answers.is_empty()).then(|| Step::Tell(id, SideEvent::Answers(answers))));
        told.extend(last);
        is_over
    }
}
