//! `call/N`: goals that are terms when they are reached.

use super::{ELSEWHERE, Run};
use crate::compile::is_write;
use crate::primitive::Primitive;
use crate::program::{Builtin, CUT, Indicator, Key, ModuleNames, Program};
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, Symbol};
use crate::world::World;

/// The most names of modules before a closure. One with more may be cyclic.
const MAX_MODULES: usize = 100;

/// A closure with all its arguments.
#[derive(Clone, Copy)]
struct Goal {
    predicate: Indicator,
    /// The address of the first argument.
    arguments: u32,
    /// Whether the closure has got further ones.
    is_completed: bool,
}

impl Run {
    /// Calls the closure at an address with the arguments behind it. Unless it names a module, names mean what they mean in
    /// the module that calls it, or that has called the library which does.
    pub(super) fn call_closure(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        arguments: u32,
        count: u32,
    ) -> Result<bool, Stop> {
        let (module, closure) = self.unqualified(self.store.at(arguments))?;
        let ((name, given), at) = match closure {
            Cell::Atom(name) => ((name, 0), 0),
            Cell::Compound(at) => (self.store.functor_at(at), at + 1),
            _ => return Err(Stop::Beyond),
        };
        let (first, arity) = (self.store.next()?, given + count - 1);
        self.store.repeat(at, given);
        self.store.repeat(arguments + 1, count - 1);
        let number = (given > 0).then(|| self.store.at(first));
        if name == program.compiled {
            let Some(Cell::Integer(number)) = number else { return Err(Stop::Beyond) };
            let clause = program.predicates.get(number as usize).and_then(|it| it.clauses.first());
            if clause.is_none_or(|clause| clause.head.len() + 1 != arity as usize) {
                return Err(Stop::Beyond);
            }
            return Ok(self.call(program, number as usize, first + 1)?);
        }
        if let (CUT, Some(Cell::Integer(left))) = (self.store.name(name), number) {
            self.cut(left as usize, world);
            return Ok(true);
        }
        let goal = Goal { predicate: (name, arity), arguments: first, is_completed: count > 1 };
        let names = match module {
            Some(module) => program.modules.iter().find(|it| *it.name == *self.store.name(module)),
            None => self.calling_module(program),
        };
        if let Some(own) = names.and_then(|it| it.own.get(&goal.predicate)) {
            if program.predicates[*own].is_opaque {
                self.unknown = Some(goal.predicate);
            }
            return Ok(self.call(program, *own, first)?);
        }
        if names.is_some_and(|it| it.facts.contains(&goal.predicate)) {
            let goal = self.term_of(goal)?;
            return Ok(self.call_fact(world, goal)?);
        }
        match (module, names) {
            (Some(module), _) => self.call_qualified(program, world, goal, module, names),
            (None, Some(names)) => match names.imported.get(&goal.predicate) {
                Some(imported) => Ok(self.call_library(program, *imported, first)?),
                // Whether the machine can write a fact by a closure depends on how that was made.
                None if is_write(self.store.name(name))
                    && (goal.is_completed || names.is_read_only) =>
                {
                    Err(self.lacks(goal))
                }
                None => self.call_built_in(program, world, goal, program.has_library),
            },
            (None, None) => Err(Stop::Beyond),
        }
    }

    /// Returns the innermost module that a closure names, and the closure without modules. Checks have none.
    fn unqualified(&self, closure: Cell) -> Result<(Option<Symbol>, Cell), Beyond> {
        let (mut module, mut closure) = (None, self.store.value(closure));
        for _ in 0..MAX_MODULES {
            match self.control(closure) {
                Some((":", [Cell::Atom(name), inner])) if !self.store.is_check => {
                    (module, closure) = (Some(name), inner);
                }
                _ => return Ok((module, closure)),
            }
        }
        Err(Beyond)
    }

    /// Returns the module within whose call the goal is now. There is none within a library that was called with the name of
    /// another module: where the machine looks for the closures that it has got depends on how the goal was made.
    fn calling_module<'a>(&self, program: &'a Program) -> Option<&'a ModuleNames> {
        if program.modules.len() > 1 || self.has_left_module {
            for place in self.places() {
                match program.call_before(place) {
                    Some(call) => return program.modules.get(call.module),
                    None if place == ELSEWHERE => return None,
                    None => {}
                }
            }
        }
        program.modules.first()
    }

    /// Calls a goal behind the name of a module that does not define it. `names` are that module's, if it is the program's.
    fn call_qualified(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        goal: Goal,
        module: Symbol,
        names: Option<&ModuleNames>,
    ) -> Result<bool, Stop> {
        let Some(known) = program.qualified.get(&module) else { return Err(self.lacks(goal)) };
        let known = known.get(&goal.predicate).copied();
        let name = (self.store.name(goal.predicate.0), goal.predicate.1);
        if is_write(name.0) || known.is_none() && names.is_none() {
            return Err(self.lacks(goal));
        }
        if matches!(name, ("," | ";" | "->", 2) | ("\\+", 1)) {
            let body = self.term_of(goal)?;
            let body = self.interpretable(body, Some(module))?;
            return self.interpret(program, goal, body);
        }
        if !names
            .is_some_and(|it| self.calling_module(program).is_some_and(|own| own.name == it.name))
        {
            self.push_frame()?;
            (self.instruction, self.has_left_module) = (ELSEWHERE, true);
        }
        match known {
            Some(Some(imported)) => Ok(self.call_library(program, imported, goal.arguments)?),
            _ => self.call_built_in(program, world, goal, known.is_some()),
        }
    }

    /// Calls what is built in. With `has_library`, that includes `between/3`, `forall/2` and `length/2`.
    fn call_built_in(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        goal: Goal,
        has_library: bool,
    ) -> Result<bool, Stop> {
        let (name, arity) = (self.store.name(goal.predicate.0), goal.predicate.1 as usize);
        if let Some(builtin) = Builtin::named(name, arity, has_library) {
            return self.store.test(builtin, goal.arguments);
        }
        if let Some(primitive) = Primitive::named(name, arity) {
            return self.primitive(program, world, primitive, goal.arguments);
        }
        if matches!(name, "between" | "forall") && !has_library {
            return Err(self.lacks(goal));
        }
        let mut body = self.term_of(goal)?;
        if !self.store.is_check && self.has_cut(body)? {
            // A cut by itself has nothing to drop.
            if arity == 0 {
                return Ok(true);
            }
            body = self.interpretable(body, None)?;
        }
        self.interpret(program, goal, body)
    }

    /// Has `'$called'/1` solve the term for a goal.
    fn interpret(&mut self, program: &Program, goal: Goal, term: Cell) -> Result<bool, Stop> {
        let key = Key::of(term, &self.store);
        let interprets = |it: &usize| program.predicates[*it].next(key, 0).is_some();
        match program.interpreter.filter(interprets) {
            Some(interpreter) => {
                let term = self.store.push(term)?;
                Ok(self.call_library(program, interpreter, term)?)
            }
            None => Err(self.lacks(goal)),
        }
    }

    fn term_of(&mut self, goal: Goal) -> Result<Cell, Beyond> {
        let Goal { predicate: (name, arity), arguments, .. } = goal;
        if arity == 0 {
            return Ok(Cell::Atom(name));
        }
        let args: Vec<_> = (arguments..arguments + arity).map(|at| self.store.at(at)).collect();
        self.store.compound(name, &args)
    }

    /// Gives up for a goal's predicate.
    fn lacks(&mut self, goal: Goal) -> Stop {
        self.unknown = Some(goal.predicate);
        Stop::Beyond
    }
}
