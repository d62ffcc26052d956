//! The host call `table(Request)`. SWI-Prolog completes its own tables, and hands over the answers. The other machine and the
//! solver have the host complete theirs.

use super::Tables;
use super::completion::{Called, Next};
use super::purity::{PureTable, Purity, Rules, defined_by, predicates};
use crate::engine::request::TableRequest as R;
use crate::terms::arguments::{
    arguments, encoded, index, indicator, is_true, items, predicate, take, unknown,
};
use crate::terms::errors::Ball;
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_core::kb::Indicator;
use synod_core::transaction::View;
use synod_term::Term;

/// How often the solver runs the clauses of a table again. It cannot resume a call with a later answer, as the machine can,
/// so a long recursion would take it quadratic time.
const MAX_SOLVER_RUNS: u64 = 16;

/// Who runs the clauses of a table.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Runner {
    Machine,
    /// It is told `machine` where a table would not be kept, since only the machine drops those.
    Solver,
}

impl Tables {
    /// Carries out a request. `facts` lists the replicated predicates.
    pub(in crate::engine) fn request(
        &mut self,
        request: R<'_>,
        view: &mut View,
        facts: impl FnOnce() -> BTreeSet<Indicator>,
    ) -> Result<Term, Ball> {
        let done = || Term::atom("k");
        let reply = match request {
            R::Call(goal) => Some(self.call(goal, Runner::Machine)?),
            R::SolverCall(goal) => Some(self.call(goal, Runner::Solver)?),
            R::Next => self.next(Runner::Machine),
            R::SolverNext => self.next(Runner::Solver),
            R::Run => Some(done()),
            R::Answer(id, answer) => {
                self.completion.add(index(id)?, encoded(answer)?, take(answer)).map(|()| done())
            }
            R::Wait(id, rest) => self.completion.wait(index(id)?, rest.first()).map(|()| done()),
            R::Clauses(id, clauses) => {
                self.completion.set_clauses(index(id)?, take(clauses)).map(|()| done())
            }
            R::Answers(id, from) => self.completion.answers(index(id)?, index(from)?),
            R::Depth => Some(Term::integer(self.completion.depth() as u64)),
            R::Abandon(id) => {
                let depth = self.completion.depth_of(index(id)?);
                self.abandon_from(depth.unwrap_or(usize::MAX));
                Some(done())
            }
            R::AbandonFrom(depth) => {
                self.abandon_from(index(depth)?);
                Some(done())
            }
            R::Drop => {
                let is_idle = self.completion.depth() == 0;
                if is_idle {
                    self.completion.clear();
                }
                Some(Term::atom(is_idle.to_string()))
            }

            R::Rules(tabled, clauses, opaque) => {
                let (tabled, opaque) = (predicates(tabled), predicates(opaque));
                let clauses = items(clauses).iter().collect();
                self.set_purity(
                    Purity::of(&Rules { clauses, tabled, opaque, facts: facts() }),
                    view,
                );
                Some(self.components())
            }
            R::Enter(depth, component, has_tables, goal) => {
                self.unwind(index(depth)?);
                Some(self.enter(index(component)?, is_true(has_tables), goal.first()))
            }
            R::Leave(depth, answers) => {
                self.unwind(index(depth)?.saturating_add(1));
                self.leave(answers.first_mut().map(take))
            }

            R::Abolish => {
                self.clear(view);
                Some(done())
            }
            R::Defines(name, arity) if !self.purity.rules.contains(&predicate(name, arity)?) => {
                Some(done())
            }
            R::Defines(_, _) | R::Changed => {
                self.set_purity(Purity::default(), view);
                Some(Term::atom("changed"))
            }
            R::Counters => {
                let counters = [self.filled, self.reused, self.kept.bytes() as u64];
                Some(Term::structure("tables", counters.map(Term::integer)))
            }
        };
        reply.ok_or_else(|| unknown("table"))
    }

    /// Returns what is known of the predicate of `Module:Goal`, if it is pure.
    fn pure_table(&self, goal: &Term) -> Option<PureTable> {
        let [Term::Atom(module), _] = arguments(goal) else { return None };
        // The interpreter of proofs has a table of its own.
        let is_program = goal.predicate() == Some((":", 2)) && &**module != "synod_explain";
        self.purity.tables.get(&defined_by(goal).filter(|_| is_program)?).copied()
    }

    /// Replies `complete(Answers)`, `growing(Id)` or `fill(Id)`.
    fn call(&mut self, goal: &Term, runner: Runner) -> Result<Term, Ball> {
        let (pure, mut key) = (self.pure_table(goal), encoded(goal)?);
        if let Some(answers) = pure.and_then(|_| self.reuse(&key)) {
            return Ok(complete(answers));
        }
        if let Some(version) = self.past {
            key = [&key[..], &version.to_le_bytes()].concat().into();
        }
        if runner == Runner::Solver && (pure.is_none() || self.completion.is_complete(&key)) {
            return Ok(Term::atom("machine"));
        }
        Ok(match self.completion.call(key.clone()) {
            Called::Complete(answers) => {
                self.note_use(None);
                complete(answers)
            }
            Called::Growing(table) => {
                if self.fills.last().is_some_and(|fill| fill.depends_on_order) {
                    self.spoil();
                }
                with_id("growing", table)
            }
            Called::Fill(table) => {
                // So the fills are those of the innermost calls.
                if pure.is_some() || !self.fills.is_empty() {
                    self.begin_fill(pure, Some(&key));
                }
                with_id("fill", table)
            }
        })
    }

    /// Replies what the innermost call is to do next.
    fn next(&mut self, runner: Runner) -> Option<Term> {
        let table = match self.completion.next()? {
            Next::Work { runs, .. } if runner == Runner::Solver && runs > MAX_SOLVER_RUNS => {
                return Some(Term::atom("machine"));
            }
            Next::Work { task, .. } => return Some(task),
            Next::Growing(table) => {
                self.merge_fill();
                with_id("growing", table)
            }
            Next::Finished if self.can_keep() => {
                let tables = self.completion.take_component();
                let answers = tables.first()?.1.clone();
                self.end_fill(tables);
                complete(answers)
            }
            Next::Finished if runner == Runner::Solver => return Some(Term::atom("machine")),
            Next::Finished => {
                self.fills.pop();
                self.note_use(None);
                complete(self.completion.complete_component()?)
            }
        };
        Some(Term::structure("done", [table]))
    }

    /// Ends the calls from this depth on, whose clauses have thrown.
    fn abandon_from(&mut self, depth: usize) {
        let ended = self.completion.depth().saturating_sub(depth);
        self.unwind(self.fills.len().saturating_sub(ended));
        self.completion.abandon_from(depth);
    }

    /// Returns `pure(Name/Arity, Component, DependsOnOrder)` for each pure tabled predicate.
    fn components(&self) -> Term {
        let pair = |(of, table): (&Indicator, &PureTable)| {
            let component = Term::integer(table.component as u64);
            let depends = Term::atom(table.depends_on_order.to_string());
            Term::structure("pure", [indicator((&*of.name, of.arity)), component, depends])
        };
        Term::List(self.purity.tables.iter().map(pair).collect())
    }

    /// Answers SWI-Prolog's call into a component, of which it may have tables from earlier calls. The goal is missing
    /// if it is no [`Term`]. Replies `complete(Answers)`, or `fill(MayUseTables)`.
    fn enter(&mut self, component: usize, has_tables: bool, goal: Option<&Term>) -> Term {
        let pure = goal.and_then(|it| self.pure_table(it));
        let key: Option<Bytes> = goal.and_then(|it| encoded(it).ok());
        if let Some(answers) = key.as_ref().and_then(|key| self.reuse(key)) {
            // `Term::list` would make a string of single letters.
            return Term::structure("complete", [Term::List(answers)]);
        }
        self.begin_fill(pure, key.as_deref());
        if let Some(fill) = self.fills.last_mut() {
            fill.entry = Some((component, key));
        }
        // The machine takes answers from its tables without a word, so the fill counts as having used them all.
        let left = self.left_in_machine.remove(&component).filter(|_| has_tables);
        let left = left.filter(|unit| unit.is_none_or(|id| self.kept.take_up(id)));
        left.into_iter().for_each(|unit| self.note_use(unit));
        Term::structure("fill", [Term::atom(left.is_some().to_string())])
    }

    /// Takes the answers of that call, unless they are no [`Term`]. Replies whether they are kept.
    fn leave(&mut self, answers: Option<Term>) -> Option<Term> {
        let (component, goal) = self.fills.last_mut()?.entry.take()?;
        let table = match (goal, answers) {
            (Some(goal), Some(Term::List(answers))) => Some((goal, answers)),
            _ => None,
        };
        if table.is_none() {
            self.spoil();
        }
        let unit = self.end_fill(table.into_iter().collect());
        self.left_in_machine.insert(component, unit);
        Some(Term::atom(unit.is_some().to_string()))
    }
}

/// All answers are told at once, since the table may be dropped while the caller takes them.
fn complete(answers: Vec<Term>) -> Term {
    Term::structure("complete", [Term::list(answers)])
}

fn with_id(name: &str, table: usize) -> Term {
    Term::structure(name, [Term::integer(table as u64)])
}
