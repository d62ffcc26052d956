//! Control constructs that are built at run time. `'$called'/1` calls their parts one by one, so a cut has to be told how
//! far it reaches, and each part which module stood before the whole.

use super::Run;
use crate::program::CUT;
use crate::stop::Beyond;
use crate::store::{Cell, Symbol};

/// The most goals in such a construct.
const MAX_GOALS: usize = 10_000;
/// Levels of one that has a cut or a module. It is copied recursively.
const MAX_LEVELS: usize = 200;

impl Run {
    /// Returns the name and the values of the arguments of a compound that has two.
    pub(super) fn control(&self, goal: Cell) -> Option<(&str, [Cell; 2])> {
        let Cell::Compound(at) = goal else { return None };
        let (name, 2) = self.store.functor_at(at) else { return None };
        Some((self.store.name(name), [1, 2].map(|n| self.store.value(self.store.at(at + n)))))
    }

    /// Whether a goal has a cut of its own. That of a condition is local to it.
    pub(super) fn has_cut(&self, goal: Cell) -> Result<bool, Beyond> {
        let (mut part, mut others) = (self.store.value(goal), Vec::new());
        for _ in 0..MAX_GOALS {
            part = match (part, self.control(part)) {
                (Cell::Atom(name), _) if self.store.name(name) == "!" => return Ok(true),
                (_, Some(("," | ";", [first, second]))) => {
                    others.push(second);
                    first
                }
                (_, Some(("->" | ":", [_, second]))) => second,
                _ => match others.pop() {
                    Some(other) => other,
                    None => return Ok(false),
                },
            };
        }
        Err(Beyond)
    }

    /// Returns a copy of a goal that is about to be called, whose parts can be called one by one: its cuts drop the
    /// alternatives from now on, and each of its other goals stands behind the module.
    pub(super) fn interpretable(
        &mut self,
        goal: Cell,
        module: Option<Symbol>,
    ) -> Result<Cell, Beyond> {
        self.check_body(goal)?;
        self.copy_part(goal, module, true, 0)
    }

    /// `may_cut` is false in a condition, which is called as a goal of its own.
    fn copy_part(
        &mut self,
        goal: Cell,
        module: Option<Symbol>,
        may_cut: bool,
        level: usize,
    ) -> Result<Cell, Beyond> {
        if level > MAX_LEVELS {
            return Err(Beyond);
        }
        let Cell::Compound(at) = goal else {
            return match goal {
                Cell::Atom(name) if self.store.name(name) != "!" => self.qualified(goal, module),
                _ if may_cut => {
                    let cut = self.store.symbol(CUT);
                    self.store.compound(cut, &[Cell::Integer(self.choices.len() as i64)])
                }
                _ => Ok(goal),
            };
        };
        let (name, arity) = self.store.functor_at(at);
        match self.control(goal) {
            Some((how @ ("," | ";" | "->"), [first, second])) => {
                let first = self.copy_part(first, module, may_cut && how != "->", level + 1)?;
                let second = self.copy_part(second, module, may_cut, level + 1)?;
                self.store.compound(name, &[first, second])
            }
            // How far it reaches depends on how the machine has got the goal.
            Some((":", _)) if self.has_cut(goal)? => Err(Beyond),
            _ if (self.store.name(name), arity) == ("\\+", 1) => {
                let inner = self.qualified(self.store.at(at + 1), module)?;
                self.store.compound(name, &[inner])
            }
            _ => self.qualified(goal, module),
        }
    }

    fn qualified(&mut self, goal: Cell, module: Option<Symbol>) -> Result<Cell, Beyond> {
        let Some(module) = module else { return Ok(goal) };
        let colon = self.store.symbol(":");
        self.store.compound(colon, &[Cell::Atom(module), goal])
    }

    /// Gives up if a part of a control construct is a variable, a number or a list, or in a check a cut.
    pub(super) fn check_body(&self, body: Cell) -> Result<(), Beyond> {
        let mut parts = vec![self.store.value(body)];
        for _ in 0..MAX_GOALS {
            let Some(part) = parts.pop() else { return Ok(()) };
            match (part, self.control(part)) {
                (_, Some(("," | ";" | "->", inner))) => parts.extend(inner),
                (Cell::Atom(name), _) if !self.store.is_check || self.store.name(name) != "!" => {}
                (Cell::Compound(_), _) => {}
                _ => break,
            }
        }
        Err(Beyond)
    }
}
