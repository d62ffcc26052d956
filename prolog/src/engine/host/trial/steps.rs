//! The interpreter's steps, and which calls it is to leave to the machine.

use super::{Purpose, Shown, Trial};
use crate::engine::exit;
use crate::engine::explain::copy;
use crate::engine::explain::parts::Parts;
use crate::engine::explain::place::place;
use crate::engine::explain::text::shortened;
use crate::engine::explain::tree::{Attempt, Exit, Kind};
use crate::engine::facts::Facts;
use crate::engine::request::StepRequest as R;
use crate::frame::{Explanation, Finding, Start, Step, StepKind};
use crate::terms::arguments::{arity_of, chars, index, take};
use crate::terms::errors::Ball;
use std::time::{Duration, Instant};
use synod_term::Term;

/// The calls of one predicate, or answers for one `findall/3`, that are interpreted, so that a long computation leaves time for what follows it.
const MAX_CALLS: usize = 1000;
/// The size of a tree at which the run begins anew without its heaviest call.
const MAX_SIZE: usize = 20_000;
/// The size at which no further derivations of tabled goals are looked for.
const MAX_SIZE_WITH_TABLES: usize = 1_000_000;
/// The time between two calls that counts as the interpreter's, and not against the limit of a handler.
const OWN_TIME: Duration = Duration::from_millis(20);

impl Trial {
    pub(super) fn step(
        &mut self,
        start: &Start,
        facts: &mut Facts,
        parts: &mut Parts,
        step: R<'_>,
        term: Option<&mut Term>,
    ) -> Result<Term, Ball> {
        let (term, is_tracing) = (term.map(take), self.is_tracing());
        parts.set_calling(None);
        let number = |n: usize| Term::integer(n as u64);
        let (call, reply) = match step {
            R::Call(at, kind, goal, name, arity) => {
                let (kind, goal) = (Kind::named(&chars(kind)), shortened(chars(goal)));
                let predicate = format!("{}/{}", chars(name), arity_of(arity)?);
                let call = self.tree.call(index(at)?, kind, goal, predicate.into());
                let how = if self.begin_call(call, term) { "native" } else { "interpreted" };
                self.note_place(call, start);
                parts.set_calling((kind == Kind::Remote).then_some(call));
                (call, Term::structure("-", [number(call), Term::atom(how)]))
            }
            R::Enter(call, file, line) => {
                let (call, file, line) = (index(call)?, chars(file).into(), index(line)? as u32);
                let point =
                    self.tree.enter(Attempt { call: Some(call), file, line, ..Attempt::default() });
                if is_tracing {
                    self.trace.enter(&self.tree, call, point);
                }
                (call, number(point))
            }
            R::Exit(call, body, goal) => {
                let (call, body) = (index(call)?, Some(index(body)?).filter(|it| *it > 0));
                let mut exit = Exit { call, goal: shortened(chars(goal)), body, ..Exit::default() };
                match self.tree.calls[call].kind {
                    Kind::Fact => {
                        let call = &mut self.tree.calls[call];
                        let has_bound = call.goal != exit.goal;
                        exit.fact =
                            term.and_then(|it| facts.origin(it, has_bound, &mut call.last_fact));
                    }
                    Kind::Remote => exit.answer = parts.last_taken(call),
                    kind => {
                        exit.tabled = term.and_then(|it| self.tables.number(it));
                        self.tables
                            .derivations
                            .extend(exit.tabled.zip(body).filter(|_| kind == Kind::Derived));
                    }
                }
                (call, number(self.exit(exit)))
            }
            // A negated goal or a condition has no further answer.
            R::NoAnswer(call) => {
                let call = index(call)?;
                if self.tree.calls[call].has_exited {
                    return Ok(Term::atom("no"));
                }
                let goal = self.tree.calls[call].goal.clone();
                (call, number(self.exit(Exit { call, goal, ..Exit::default() })))
            }
            R::Taken(call) => {
                parts.take(index(call)?);
                return Ok(Term::EMPTY);
            }
            R::Answer(point) => {
                self.answer(index(point)?);
                return Ok(Term::EMPTY);
            }
            R::Redo(call) => {
                match is_tracing {
                    true => self.trace.redo(&self.tree, index(call)?),
                    false => self.note_place(index(call)?, start),
                }
                return Ok(Term::EMPTY);
            }
            R::Threw(call) => {
                self.tree.thrower = self.tree.thrower.or(Some(index(call)?));
                return Ok(Term::EMPTY);
            }
        };
        self.tree.thrower = None;
        self.check_size(call, start);
        Ok(reply)
    }

    /// Returns whether the machine is to run a call.
    fn begin_call(&mut self, id: usize, goal: Option<Term>) -> bool {
        let call = &mut self.tree.calls[id];
        call.tabled = goal.and_then(|it| self.tables.number(it));
        let count = self.counts.entry(call.predicate.clone()).or_default();
        *count += 1;
        let is_full = self.purpose.shown().is_some_and(|it| self.traced[1] > it.max_steps);
        call.is_native |= match call.kind {
            Kind::Tabled => {
                !(self.tables.is_deriving && self.tables.interpreted.contains(&call.predicate))
            }
            // Any of these calls may be the one that a derivation needs.
            _ if self.root.is_some() => false,
            kind => {
                kind.is_optional()
                    && (*count > MAX_CALLS || is_full || self.native.iter().any(|it| it.0 == id))
            }
        };
        self.tables
            .failures
            .extend(call.tabled.filter(|_| call.kind == Kind::Failing).map(|it| (it, id)));
        if self.is_tracing() {
            self.trace.call(&self.tree, id);
        }
        self.tree.calls[id].is_native
    }

    fn answer(&mut self, point: usize) {
        self.tree.answer(point);
        let is_heavy =
            |it: &usize| self.root.is_none() && self.tree.calls[*it].answers.len() > MAX_CALLS;
        if let Some(call) = self.tree.attempt_at(point).call.filter(is_heavy) {
            self.tell(&Finding::Heavy { call: call as u64, place: None });
            exit::success();
        }
    }

    fn exit(&mut self, exit: Exit) -> usize {
        if self.is_tracing() {
            self.trace.exit(&self.tree, &exit);
        }
        self.tree.exit(exit)
    }

    /// Tells where the run is, in case that it passes its limit there.
    fn note_place(&mut self, call: usize, start: &Start) {
        let Purpose::Overrun { inferences, ref mut time, .. } = self.purpose else { return };
        if inferences == 0 {
            let taken =
                self.last_step.replace(Instant::now()).map_or(Duration::ZERO, |it| it.elapsed());
            *time = time.saturating_sub(taken.saturating_sub(OWN_TIME));
            copy::limit_time(*time);
        }
        let inside = self.native.iter().find(|it| it.0 == call).and_then(|it| it.1.clone());
        if let place @ Some(_) = inside.or_else(|| place(&self.tree, call, start)) {
            self.tell(&Finding::At { place });
        }
        if (1..call as u64).contains(&inferences) {
            exit::with(exit::INFERENCES);
        }
    }

    fn check_size(&mut self, call: usize, start: &Start) {
        if self.tree.size() < if self.root.is_some() { MAX_SIZE_WITH_TABLES } else { MAX_SIZE } {
            return;
        }
        if let (None, Some(heavy)) = (self.root, self.tree.heavy_around(call)) {
            let inside = self.tree.ancestors(call).take_while(|it| *it != heavy);
            let inside = inside
                .filter(|it| !matches!(self.tree.calls[*it].kind, Kind::If | Kind::Or))
                .last();
            let place = inside.and_then(|it| place(&self.tree, it, start));
            self.tell(&Finding::Heavy { call: heavy as u64, place });
        }
        exit::success()
    }

    /// Sends the new steps of a trace. Writes and effects have a limit of their own, so that no computation crowds them out.
    pub(super) fn send_trace(&mut self) {
        let Some(Shown { max_steps, only }) = self.purpose.shown() else { return };
        let is_wanted = |step: &Step| {
            let name = step.predicate.rsplit_once('/').unwrap_or_default().0;
            only.is_empty() || only.iter().any(|it| *it == step.predicate || it == name)
        };
        let (mut steps, max_steps) = (std::mem::take(&mut self.trace.steps), *max_steps);
        steps.retain(is_wanted);
        for step in steps {
            let (count, most, what) = match step.kind {
                StepKind::Write | StepKind::Effect => {
                    (&mut self.traced[0], Explanation::MAX_STEPS as usize, "writes and effects")
                }
                _ => (&mut self.traced[1], max_steps, "steps beside its writes and effects"),
            };
            *count += 1;
            if *count <= most {
                self.tell(&Finding::Step { step });
            } else if *count == most + 1 {
                self.tell(&Finding::Omitted {
                    why: format!("the trace has more than {most} {what}"),
                });
            }
        }
    }
}
