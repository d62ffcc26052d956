//! The running goal, and what it may do. A goal from elsewhere may call only what the program exports to its caller,
//! within the export's limits, and an export that writes only as a transaction of its own. The host judges a simple
//! goal itself, and the machine asks about any other. The caller begins each goal with [`Goals::begin`], which forgets
//! the one before.

use super::Reply;
use super::answer_form::AnswerForm;
use super::answer_stream::AnswerStream;
use super::asker::Asker;
use super::attempt::Attempt;
use super::goal_writes::GoalWrites;
use super::notes::GoalNote;
use super::passes::Passes;
use super::program::Program;
use super::taking::Taking;
use crate::engine::descriptors::Descriptors;
use crate::engine::exports::{CallLimits, Exports};
use crate::engine::run::{Phase, RunState};
use crate::engine::secrets::Secrets;
use crate::engine::watchdog::Watchdog;
use crate::frame::{GoalContext, GoalKind};
use crate::terms::arguments::indicators;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// The current goal.
#[derive(Debug, Default)]
pub(super) struct Goals {
    pub(super) stream: AnswerStream,
    pub(super) form: AnswerForm,
    pub(super) asker: Asker,
    pub(super) attempt: Attempt,
    pub(super) secrets: Secrets,
    pub(super) note: GoalNote,
    pub(super) descriptors: Descriptors,
    pub(super) passes: Passes,
    pub(super) writes: GoalWrites,
    is_transaction: bool,
    /// Whether it is a transaction that combines goals, so that it may commit although one of them has failed.
    combines: bool,
    /// Whether the transaction is proposed even if it writes nothing. Otherwise a caller who has its writes refused, as by a
    /// number outside of its session, would learn for free which calls write.
    must_commit: bool,
    /// For an explanation: what is asked, why the caller may not ask it, and its limits.
    to_explain: Option<GoalKind>,
    refusal: Option<Ball>,
    limits: CallLimits,
}

impl Goals {
    /// Begins a goal. Only what earlier ones have done to the descriptors stays.
    pub(super) fn begin(&mut self, id: u64, kind: &GoalKind, chunk: u32, context: GoalContext) {
        *self = Self {
            stream: AnswerStream::new(id, kind, chunk).with_unpaged(context.unpaged),
            // An export that writes may be run again to locate its error.
            is_transaction: matches!(kind, GoalKind::Transact | GoalKind::Locate { .. }),
            secrets: self.secrets.next(&context.secrets),
            asker: Asker::new(context.caller),
            passes: match kind {
                GoalKind::Live => Passes::of_live_goal(context.known),
                _ => Passes::Off,
            },
            to_explain: matches!(
                kind,
                GoalKind::Why { .. }
                    | GoalKind::Part { .. }
                    | GoalKind::Trace { .. }
                    | GoalKind::Locate { .. }
            )
            .then(|| kind.clone()),
            descriptors: std::mem::take(&mut self.descriptors),
            ..Self::default()
        };
    }

    /// Takes the running goal, before it has bound anything.
    pub(super) fn take(
        &mut self,
        access: &Exports,
        program: &Program,
        taking: &mut Taking,
        is_transactional: bool,
        goal: &Term,
    ) {
        let (name, arity) = goal.predicate().unwrap_or(("call", 1));
        self.note.name_goal(access, program, taking, is_transactional, name, arity as u32);
        if taking.is_recorded() {
            self.note.record_input(goal);
        }
    }

    /// Returns the limits of a goal that may be called as it is, and whether it is an exported predicate, which the machine
    /// need not expand. Who may not call it is told so by the machine, which also judges goals that combine exports.
    pub(super) fn permitted(
        &mut self,
        access: &Exports,
        goal: &Term,
        kind: &GoalKind,
    ) -> Option<(CallLimits, bool)> {
        let caller = self.asker.caller();
        let (limits, is_exported) = match caller {
            Some(caller) => access.permit(caller, goal).ok()?,
            None => (CallLimits::default(), access.has(goal)),
        };
        let writes = access.writer_in(goal).is_some();
        let is_plain = match kind {
            GoalKind::Query | GoalKind::Terms | GoalKind::Live => !writes,
            GoalKind::Transact => is_exported || !(writes || access.keeps_whole_for(caller)),
            _ => false,
        };
        self.must_commit = is_plain && writes;
        is_plain.then_some((limits, is_exported))
    }

    /// Replies how many inferences a typed goal from elsewhere may take, which calls these predicates; 0 for no limit.
    /// Or `whole`: then the machine asks again, with `whole(Goal)`.
    pub(super) fn permit_goal(
        &mut self,
        access: &Exports,
        watchdog: &Watchdog,
        asked: &Term,
    ) -> Result<Reply, Ball> {
        let unlimited = Reply::Term(Term::Integer(0));
        let Some(caller) = self.asker.caller() else {
            return self.permit_writers(access, asked).map(|()| unlimited);
        };
        let whole = Reply::Term(Term::atom("whole"));
        if let Term::Compound(name, goal) = asked
            && let ("whole", [goal]) = (&**name, &goal[..])
        {
            let (limits, _) = access.permit(caller, goal)?;
            return Ok(Reply::Term(Term::integer(limits.inferences)));
        }
        if access.judges_whole_goal(caller) {
            return Ok(whole);
        }
        let called = indicators(asked);
        self.combines = self.is_transaction && called.len() > 1;
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        // Those of a typed call were read by their types.
        let has_unchecked_arguments = !self.form.is_typed()
            && called.clone().any(|it| access.signature_for(caller, it).is_some());
        let limits = access.permit_predicates(caller, called)?;
        self.permit_writers(access, asked)?;
        self.limit(watchdog, limits);
        Ok(if has_unchecked_arguments {
            whole
        } else {
            Reply::Term(Term::integer(limits.inferences))
        })
    }

    /// Refuses a goal that calls these predicates, if one of them is exported with `writes` and the goal is not its transaction.
    fn permit_writers(&mut self, access: &Exports, called: &Term) -> Result<(), Ball> {
        let called = indicators(called);
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        let Some(writer) = access.writer_among(called) else { return Ok(()) };
        // A proof discards its writes, which only an administrator may use to try an export.
        if self.asker.caller().is_none()
            && matches!(self.to_explain, Some(GoalKind::Why { .. } | GoalKind::Trace { .. }))
        {
            return Ok(());
        }
        if !self.is_transaction {
            return Err(errors::permission("call", "outside_transaction", writer));
        }
        if self.combines {
            return Err(errors::permission("call", "combined_goals", writer));
        }
        self.must_commit = true;
        Ok(())
    }

    /// Limits the running goal, which is from elsewhere.
    pub(super) fn limit(&mut self, watchdog: &Watchdog, limits: CallLimits) {
        self.limits = limits;
        self.stream.limit(limits.answers);
        watchdog.limit_time(limits.time);
        watchdog.limit_memory(limits.memory);
    }

    pub(super) fn is_outside(&self, access: &Exports) -> Term {
        let is_checked = self.asker.caller().is_some() || access.has_writers();
        Term::atom(if is_checked { "true" } else { "false" })
    }

    /// Why a visitor must not write here: it could keep a write although the exported predicate fails later, or has read old
    /// facts; or it could undo one by a further goal, after it has seen the result.
    pub(super) fn visitor_refusal(&self, access: &Exports, run: &RunState) -> Option<&'static str> {
        let why = match run.phase {
            Phase::Goal => "outside_transaction",
            Phase::Transaction if self.combines => "combined_goals",
            Phase::Transaction | Phase::Handler | Phase::Loading | Phase::Engine => return None,
        };
        access.keeps_whole_for(self.asker.caller()).then_some(why)
    }

    /// Notes why the caller may not ask the goal, in case that it is to be explained.
    pub(super) fn note_refusal(&mut self, ball: &Ball) {
        self.refusal = Some(ball.clone());
    }

    pub(super) fn is_to_explain(&self) -> bool {
        self.to_explain.is_some()
    }

    /// Takes what explanation is asked, and why the caller may not ask it.
    pub(super) fn take_explanation(&mut self) -> (Option<GoalKind>, Option<Ball>) {
        (self.to_explain.take(), self.refusal.take())
    }

    /// Takes over what the goal's fork has found out.
    pub(super) fn set_must_commit(&mut self, must_commit: bool) {
        self.must_commit = must_commit;
    }

    pub(super) fn must_commit(&self) -> bool {
        self.must_commit
    }

    pub(super) fn limits(&self) -> CallLimits {
        self.limits
    }
}
