//! The main loop of a side engine, on the host's side: goals and their answers.

use super::attempt::Attempt;
use super::fallback::Fallback;
use super::notes::Note;
use super::{Host, Reply};
use crate::activity::attempt_in;
use crate::engine::descriptors::Descriptors;
use crate::engine::exports::CallLimits;
use crate::engine::link::Link;
use crate::engine::secrets::Secrets;
use crate::engine::values::{Shape, of_variables};
use crate::frame::{Caller, End, FromEngine, GoalKind, GoalText, Member, Problem};
use crate::terms::arguments::indicators;
use crate::terms::errors::{self, Ball};
use std::sync::Arc;
use synod_core::runs::{Input, Work};
use synod_json::Signature;
use synod_term::{Term, text};

/// The current goal.
#[derive(Debug, Default)]
pub(super) struct Goals {
    pub(super) id: u64,
    /// Whether this process was forked for the goal.
    pub(super) is_child: bool,
    pub(super) is_running: bool,
    pub(super) chunk: u32,
    /// Whether answers that follow each other quickly share a frame, since another program takes them.
    pub(super) gathers: bool,
    /// Whether another agent has called it.
    pub(super) is_call: bool,
    /// Whether such a call has not waited for a request of more answers yet.
    pub(super) is_first_call_chunk: bool,
    is_transaction: bool,
    /// Set if the goal is the work of an activity.
    pub(super) attempt: Option<Attempt>,
    /// Whether it is a transaction that combines goals, so that it may commit although one of them has failed.
    pub(super) combines: bool,
    /// Whether the transaction is proposed even if it writes nothing. Otherwise a caller who has its writes refused, as by a
    /// number outside of its session, would learn for free which calls write.
    pub(super) must_commit: bool,
    /// How many answers of the chunk were sent or gathered.
    pub(super) sent: u32,
    /// How many answers the machine is to leave out, since they were sent without it.
    pub(super) repeated: u64,
    /// How many more answers the goal may have.
    pub(super) left: Option<u64>,
    pub(super) problems: Vec<Problem>,
    /// Who calls, if the goal is from elsewhere.
    pub(super) caller: Option<Caller>,
    /// The user as whom an administrator acts. What the goal may call still depends on `caller`.
    pub(super) acted: Option<Caller>,
    /// `Who-Claims`, while a test pretends that somebody calls.
    pub(super) tested_caller: Option<Term>,
    pub(super) secrets: Secrets,
    /// What its note says of it, and the note that its fork has made.
    pub(super) work: Option<(Work, Input)>,
    pub(super) note_of_fork: Option<Note>,
    /// That of a typed call.
    pub(super) signature: Option<Arc<Signature>>,
    /// The signature of what another agent calls, and its goal as that has spelled it.
    pub(super) asked: Option<(Arc<Signature>, Term)>,
    /// What the values of the goal's variables stand for, if the machine tells only them.
    pub(super) variables: Option<Variables>,
    /// How the goal has ended, if not by a lack of (further) answers.
    pub(super) end: Option<End>,
    pub(super) descriptors: Descriptors,
    /// For an explanation: what is asked, why the caller may not ask it, and its limits.
    pub(super) to_explain: Option<GoalKind>,
    pub(super) refusal: Option<Ball>,
    pub(super) limits: CallLimits,
}

/// What the values of a goal's variables stand for.
#[derive(Debug)]
pub(super) enum Variables {
    /// They complete the goal of another agent.
    Of(Shape),
    /// They are bindings of these names, for a client that wants them as terms, or else as text.
    Named { names: Vec<String>, as_terms: bool },
}

impl Goals {
    /// Precedes a frame that may change something. The node holds it until the caller has used the answers so far, so these
    /// are sent first. The next answer ends its chunk, since the caller may want no other.
    pub(super) fn note_action(&mut self, link: &Link) {
        if self.is_call {
            drop(link.lock());
            self.chunk = 1;
        }
    }

    /// Reports that the running goal has called `halt`. Returns false if none runs.
    pub(super) fn halted(&mut self, link: &mut Link, status: i64, output: &[u8]) -> bool {
        if !self.is_running {
            return false;
        }
        let end = End::Halted { status };
        let (id, answers) = (self.id, link.take_gathered());
        link.send(&FromEngine::Answers { id, answers, end, output: output.to_vec(), at: 0 });
        true
    }
}

impl Host {
    /// Replies the next goal to solve: `goal(IsOutside, Kind, File)`, `typed(IsOutside, Kind, Goal, Values)`, `call(Kind, Goal,
    /// Values, Inferences)` for one of another agent and for a query of an export, or `transaction(Goal, Values, Inferences)`
    /// for a transaction of an export. Values is `v(…)` with the variables of Goal, or `[]` if the whole goal is to be told
    /// of each answer. One from outside may only call what the program exports.
    /// `typed` makes that of a text, or `None` if it is answered already.
    pub(crate) fn next_goal(
        &mut self,
        mut typed: impl FnMut(&mut Self, &str, &GoalKind) -> Result<Option<Term>, Ball>,
    ) -> Result<Reply, Ball> {
        loop {
            let member = self.next_member();
            self.begin_member(&member);
            self.note_fallback(Fallback::Goal);
            let Member { id, goal, kind, chunk, context } = member;
            self.goals = Goals {
                id,
                is_child: self.goals.is_child,
                is_running: true,
                chunk: chunk.max(1),
                is_call: matches!(kind, GoalKind::Call),
                is_first_call_chunk: matches!(kind, GoalKind::Call),
                // An export that writes may be run again to locate its error.
                is_transaction: matches!(kind, GoalKind::Transact | GoalKind::Locate { .. }),
                gathers: matches!(kind, GoalKind::Call | GoalKind::Terms),
                secrets: Secrets::of_caller(&context.secrets),
                acted: context.caller.clone().filter(|it| it.is_acted),
                caller: context.caller.filter(|it| it.role != Caller::ADMIN),
                to_explain: matches!(
                    kind,
                    GoalKind::Why { .. }
                        | GoalKind::Part { .. }
                        | GoalKind::Trace { .. }
                        | GoalKind::Locate { .. }
                )
                .then(|| kind.clone()),
                descriptors: std::mem::take(&mut self.goals.descriptors),
                ..Goals::default()
            };
            let term = match goal {
                GoalText::Text { text } => Ok(typed(self, &text, &kind)?),
                GoalText::Term { term } => self.called(&term, &kind),
                GoalText::Typed { name, body } => self
                    .typed_goal(&name, &body)
                    .map(|(goal, values)| self.single_call(goal, values, &kind)),
            };
            let term = match term {
                Ok(Some(term)) if !self.group.is_too_slow_for_machine() => term,
                Ok(_) => continue,
                Err(ball) => {
                    self.end_goal_with(&ball);
                    continue;
                }
            };
            self.goals.descriptors.begin();
            self.group.has_used_machine = true;
            self.report_fallback(usize::from(self.goals.to_explain.is_none()));
            return Ok(Reply::Term(term));
        }
    }

    fn end_goal_with(&mut self, ball: &Ball) {
        self.goals.end = Some(End::Error { text: ball.to_string(), term: ball.encode().ok() });
        self.end_goal();
    }

    /// Returns what the machine is to solve for another agent. `None` if it was answered here.
    fn called(&mut self, goal: &[u8], kind: &GoalKind) -> Result<Option<Term>, Ball> {
        let goal =
            Term::decode_spelled(goal).map_err(|e| errors::system(format!("the goal: {e}")))?;
        let goal = self.spelled_call(goal);
        if matches!(kind, GoalKind::Part { .. } | GoalKind::Locate { .. }) {
            return Ok(self.single_call(goal, Term::EMPTY, kind));
        }
        // Whoever imports something asks whether it is there.
        if matches!(&goal, Term::Compound(name, args) if &**name == "$exports" && args.len() == 1) {
            let told = goal.parts().find_map(|it| self.secrets_asked_by(it));
            let told = told.unwrap_or_else(|| self.loading.access.indicators());
            let exports = Term::structure("$exports", [told]);
            self.answered_term(false, &Term::structure("answer", [exports, Term::EMPTY]))?;
            return Ok(None);
        }
        let goal = match attempt_in(&goal).filter(|_| self.goals.caller.is_none()) {
            Some((work, origin, is_atomic)) => {
                self.group.check_alone()?;
                self.goals.attempt = Some(Attempt::new(origin, is_atomic));
                work.clone()
            }
            None => goal,
        };
        let (limits, is_exported) = match &self.goals.caller {
            Some(caller) => self.loading.access.permit(caller, &goal)?,
            None => (CallLimits::default(), false),
        };
        if let Some(writer) = self.loading.access.writer_in(&goal) {
            return Err(errors::permission("call", "outside_transaction", writer));
        }
        self.take_goal(&goal);
        let shape = Shape::of(&goal);
        let values = shape.as_ref().map_or(Term::EMPTY, Shape::variables);
        self.goals.variables = shape.map(Variables::Of);
        if self.evaluate_within(limits, &goal, &values) {
            return Ok(None);
        }
        // The evaluator has given up at the latest where the goal writes.
        if self.is_atomic_attempt() {
            self.goals.variables = None;
            return Ok(Some(Term::structure("attempt", [goal])));
        }
        let kind = Term::atom(if is_exported { "exported" } else { "call" });
        let inferences = Term::integer(limits.inferences);
        Ok(Some(Term::structure("call", [kind, goal, values, inferences])))
    }

    /// Replies how many inferences a typed goal from elsewhere may take, which calls these predicates; 0 for no limit.
    /// Or `whole`: then the machine asks again, with `whole(Goal)`.
    pub(super) fn permit_goal(&mut self, asked: &Term) -> Result<Reply, Ball> {
        let unlimited = Reply::Term(Term::Integer(0));
        let Some(caller) = &self.goals.caller else {
            return self.permit_writers(asked).map(|()| unlimited);
        };
        let (access, whole) = (&self.loading.access, Reply::Term(Term::atom("whole")));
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
        self.goals.combines = self.goals.is_transaction && called.len() > 1;
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        // Those of a typed call were read by their types.
        let has_unchecked_arguments = self.goals.signature.is_none()
            && called.clone().any(|it| access.signature_for(caller, it).is_some());
        let limits = access.permit_predicates(caller, called)?;
        self.permit_writers(asked)?;
        self.limit_goal(limits);
        Ok(if has_unchecked_arguments {
            whole
        } else {
            Reply::Term(Term::integer(limits.inferences))
        })
    }

    /// Replies whether any of these predicates is exported with `writes`.
    pub(super) fn has_writer(&self, called: &Term) -> Reply {
        let called = indicators(called);
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        self.loading.access.writer_among(called).is_some().into()
    }

    /// Refuses a goal that calls these predicates, if one of them is exported with `writes` and the goal is not its transaction.
    fn permit_writers(&mut self, called: &Term) -> Result<(), Ball> {
        let called = indicators(called);
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        let Some(writer) = self.loading.access.writer_among(called) else { return Ok(()) };
        // A proof discards its writes, which only an administrator may use to try an export.
        if self.goals.caller.is_none()
            && matches!(self.goals.to_explain, Some(GoalKind::Why { .. }))
        {
            return Ok(());
        }
        if !self.goals.is_transaction {
            return Err(errors::permission("call", "outside_transaction", writer));
        }
        if self.goals.combines {
            return Err(errors::permission("call", "combined_goals", writer));
        }
        self.goals.must_commit = true;
        Ok(())
    }

    /// Limits the running goal, which is from elsewhere.
    fn limit_goal(&mut self, limits: CallLimits) {
        self.goals.limits = limits;
        self.goals.left = (limits.answers > 0).then_some(limits.answers);
        self.watchdog.limit_time(limits.time);
        self.watchdog.limit_memory(limits.memory);
    }

    /// Returns what the machine is to solve for a typed goal that is a single call. `None` if it was answered here.
    pub(crate) fn simple_goal(&mut self, read: text::Read, kind: &GoalKind) -> Option<Term> {
        let (goal, values) = self.name_variables(read, matches!(kind, GoalKind::Terms));
        self.single_call(goal, values, kind)
    }

    fn single_call(&mut self, goal: Term, values: Term, kind: &GoalKind) -> Option<Term> {
        let permitted = self.permitted(&goal, kind);
        if permitted.is_some_and(|(limits, _)| self.evaluate_within(limits, &goal, &values)) {
            return None;
        }
        let Some((limits, true)) = permitted else {
            return Some(Term::structure("typed", [self.is_outside(), word(kind), goal, values]));
        };
        let inferences = Term::integer(limits.inferences);
        if self.group.is_transactional {
            return Some(Term::structure("transaction", [goal, values, inferences]));
        }
        Some(Term::structure("call", [Term::atom("asked"), goal, values, inferences]))
    }

    /// Returns what the machine is to solve for a typed goal that it reads by itself from `source`.
    pub(crate) fn unread_goal(&self, source: Term, kind: &GoalKind) -> Term {
        Term::structure("goal", [self.is_outside(), word(kind), source])
    }

    fn is_outside(&self) -> Term {
        let is_checked = self.goals.caller.is_some() || self.loading.access.has_writers();
        Term::atom(if is_checked { "true" } else { "false" })
    }

    /// Solves a typed goal without the machine. Returns false if that cannot be done.
    pub(crate) fn evaluate_read(&mut self, read: text::Read, kind: &GoalKind) -> bool {
        let Some((limits, _)) = self.permitted(&read.term, kind) else { return false };
        let (goal, values) = self.name_variables(read, matches!(kind, GoalKind::Terms));
        let is_solved = self.evaluate_within(limits, &goal, &values);
        if !is_solved {
            self.goals.variables = None;
        }
        is_solved
    }

    fn evaluate_within(&mut self, limits: CallLimits, goal: &Term, values: &Term) -> bool {
        self.limit_goal(limits);
        if limits.inferences > 0 || self.goals.variables.is_none() || self.evaluator.is_none() {
            return false;
        }
        if self.group.is_transactional
            && let Err(ball) = self.begin_member_transaction()
        {
            self.end_goal_with(&ball);
            return true;
        }
        self.evaluate_goal(goal, values)
    }

    /// Returns a goal and `v(…)` with its variables, whose names it notes.
    pub(super) fn name_variables(&mut self, read: text::Read, as_terms: bool) -> (Term, Term) {
        self.take_goal(&read.term);
        let values = of_variables(read.variables.iter().map(|(_, n)| *n));
        let names = read.variables.into_iter().map(|(name, _)| name).collect();
        self.goals.variables = Some(Variables::Named { names, as_terms });
        (read.term, values)
    }

    /// Returns the limits of a goal that may be called as it is, and whether it is an exported predicate, which the machine
    /// need not expand. Who may not call it is told so by the machine, which also judges goals that combine exports.
    fn permitted(&mut self, goal: &Term, kind: &GoalKind) -> Option<(CallLimits, bool)> {
        let (access, caller) = (&self.loading.access, self.goals.caller.as_ref());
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
        self.goals.must_commit = is_plain && writes;
        is_plain.then_some((limits, is_exported))
    }
}

fn word(kind: &GoalKind) -> Term {
    Term::atom(match kind {
        GoalKind::Query | GoalKind::Live => "query",
        GoalKind::Transact => "transact",
        GoalKind::Call => "call",
        GoalKind::Terms => "terms",
        GoalKind::Why { .. }
        | GoalKind::Part { .. }
        | GoalKind::Trace { .. }
        | GoalKind::Locate { .. } => "explain",
    })
}
