//! `catch/3` and `throw/1`.

use super::{Alternative, Run};
use crate::program::Shape;
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, Saved};
use crate::world::World;
use synod_term::Term;

/// What is thrown.
#[derive(Debug)]
pub(super) struct Ball {
    term: Saved,
    /// If not, its variables stand for what only the machine knows, such as the place of a syntax error. A catcher can ignore them.
    is_exact: bool,
}

impl Run {
    pub(super) fn begin_catch(&mut self, slot: u32, recovery: usize) -> Result<(), Beyond> {
        self.store.set(self.variables + slot, Cell::Integer(self.choices.len() as i64));
        let exited = Cell::Variable(self.store.variables(1)?);
        self.push(Alternative::Catch { recovery, exited })
    }

    pub(super) fn end_catch(&mut self, slot: u32) -> Result<(), Beyond> {
        let Cell::Integer(at) = self.store.at(self.variables + slot) else { return Err(Beyond) };
        match self.choices.get(at as usize).map(|choice| &choice.alternative) {
            Some(_) if at as usize + 1 == self.choices.len() => drop(self.choices.pop()),
            // Backtracking into the goal undoes this.
            Some(Alternative::Catch { exited, .. }) => {
                self.store.unify(*exited, Cell::Integer(0))?;
            }
            _ => return Err(Beyond),
        }
        Ok(())
    }

    /// Goes on after a built-in predicate that has no result.
    pub(super) fn stopped(&mut self, stop: Stop, world: &mut dyn World) -> Result<bool, Beyond> {
        match stop {
            Stop::Throw(term) => self.throw_term(&term, term.is_ground(), world),
            Stop::Beyond => Err(Beyond),
        }
    }

    pub(super) fn throw_term(
        &mut self,
        term: &Term,
        is_exact: bool,
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
        let term = self.store.import(term, &mut Vec::new())?;
        self.throw(term, is_exact, world)
    }

    pub(super) fn throw(
        &mut self,
        thrown: Cell,
        is_exact: bool,
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
        let mut term = Saved::default();
        self.unconstrained(thrown)?;
        self.store.save(thrown, &mut term)?;
        self.unwind(Ball { term, is_exact }, world)
    }

    /// Whether the goal has ended by throwing.
    pub(crate) fn has_thrown(&self) -> bool {
        self.ball.is_some()
    }

    /// Returns what it has thrown, and whether that is exact: if not, its variables stand for what only the machine knows.
    pub(crate) fn thrown(&mut self) -> Option<(Term, bool)> {
        let ball = self.ball.as_ref()?;
        let term = self.store.load(&ball.term).ok()?.pop()?;
        Some((self.store.export(term).ok()?, ball.is_exact))
    }

    /// Returns to the innermost `catch/3` whose goal runs. Without one, the goal ends, and keeps the ball.
    fn unwind(&mut self, ball: Ball, world: &mut dyn World) -> Result<bool, Beyond> {
        self.ball = Some(ball);
        let mut choices = self.choices.iter().enumerate().rev();
        let catching = choices.find_map(|(at, choice)| match choice.alternative {
            Alternative::Catch { recovery, exited } if self.store.value(exited) == exited => {
                Some((at, recovery))
            }
            _ => None,
        });
        let (at, recovery) = catching.ok_or(Beyond)?;
        self.cut(at + 1, world);
        let choice = self.choices.pop().ok_or(Beyond)?;
        self.restore(&choice);
        self.instruction = recovery;
        Ok(true)
    }

    /// Goes on if the ball is for this catcher. `used` are the variables in it whose values matter.
    pub(super) fn caught(
        &mut self,
        catcher: &Shape,
        used: &[u32],
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
        let (ball, level) = (self.ball.take().ok_or(Beyond)?, self.store.level());
        let thrown = self.store.load(&ball.term)?.pop().ok_or(Beyond)?;
        let unknown = if ball.is_exact { Vec::new() } else { self.store.variables_of(thrown)? };
        let catcher = self.build(catcher)?;
        if !self.store.unify(catcher, thrown)? {
            self.store.return_to(level);
            return self.unwind(ball, world);
        }
        if unknown.iter().any(|part| !matches!(self.store.value(*part), Cell::Variable(_))) {
            return Err(Beyond);
        }
        for slot in used.iter().filter(|_| !ball.is_exact) {
            if !self.store.variables_of(Cell::Variable(self.variables + slot))?.is_empty() {
                return Err(Beyond);
            }
        }
        Ok(true)
    }
}
