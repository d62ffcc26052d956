//! The clauses of a predicate: which one is tried next, and whether its head matches.

use super::{Alternative, Run};
use crate::program::{Key, Program, Shape};
use crate::stop::Beyond;
use crate::store::Cell;

impl Run {
    /// Whether the head of a clause matches an argument.
    pub(crate) fn has_clause(
        &mut self,
        program: &Program,
        predicate: usize,
        argument: Cell,
    ) -> Result<bool, Beyond> {
        let arguments = self.store.push(argument)?;
        let key = Key::of(self.store.value(argument), &self.store);
        self.try_clause(program, predicate, arguments, key, 0)
    }

    pub(super) fn enter(
        &mut self,
        program: &Program,
        predicate: usize,
        arguments: u32,
    ) -> Result<bool, Beyond> {
        let called = &program.predicates[predicate];
        if called.is_opaque {
            return Err(Beyond);
        }
        let has_arguments = called.clauses.first().is_some_and(|clause| !clause.head.is_empty());
        let key = match has_arguments {
            true => Key::of(self.store.value(self.store.at(arguments)), &self.store),
            false => None,
        };
        self.try_clause(program, predicate, arguments, key, 0)
    }

    /// Tries the clauses from a position on.
    pub(super) fn try_clause(
        &mut self,
        program: &Program,
        predicate: usize,
        arguments: u32,
        key: Option<Key>,
        from: usize,
    ) -> Result<bool, Beyond> {
        let called = &program.predicates[predicate];
        let cut = self.choices.len() as u32;
        let mut next = called.next(key, from);
        while let Some((clause, from)) = next {
            self.store.spend(1)?;
            next = called.next(key, from);
            let has_next = next.is_some();
            let level = self.store.level();
            if has_next {
                self.push(Alternative::Clauses { predicate, arguments, key, from })?;
            }
            let variables = self.store.variables(clause.variables)?;
            if self.matches_head(&clause.head, variables, arguments)? {
                (self.instruction, self.variables, self.barrier) = (clause.body, variables, cut);
                return Ok(true);
            }
            if !has_next {
                return Ok(false);
            }
            self.choices.pop();
            self.store.return_to(level);
        }
        Ok(false)
    }

    fn matches_head(
        &mut self,
        head: &[Shape],
        variables: u32,
        arguments: u32,
    ) -> Result<bool, Beyond> {
        for (n, shape) in (0..).zip(head) {
            let argument = self.store.at(arguments + n);
            if !self.matches(shape, variables, argument)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Unifies a term of a clause with a cell, without building what is there already.
    fn matches(&mut self, shape: &Shape, variables: u32, cell: Cell) -> Result<bool, Beyond> {
        match (shape, self.store.value(cell)) {
            (Shape::Constant(constant), value) => self.store.unify(*constant, value),
            (Shape::Variable(n), value) => self.store.unify_new(variables + n, value),
            (shape, Cell::Variable(_)) => {
                let built = self.store.build(shape, variables)?;
                self.store.unify(built, cell)
            }
            (Shape::Compound(name, args), Cell::Compound(at)) => {
                if self.store.at(at) != Cell::Functor(*name, args.len() as u32) {
                    return Ok(false);
                }
                for (n, arg) in (1..).zip(args) {
                    let argument = self.store.at(at + n);
                    if !self.matches(arg, variables, argument)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            (Shape::List(items, tail), mut list) => {
                for (n, item) in items.iter().enumerate() {
                    let Some((head, rest)) = self.store.parts(list) else {
                        if !matches!(list, Cell::Variable(_)) {
                            return Ok(false);
                        }
                        let rest = self.store.build_list(&items[n..], tail, variables)?;
                        return self.store.unify(rest, list);
                    };
                    if !self.matches(item, variables, head)? {
                        return Ok(false);
                    }
                    list = self.store.value(rest);
                }
                self.matches(tail, variables, list)
            }
            (Shape::Compound(..), _) => Ok(false),
        }
    }
}
