//! `call/N`: goals that are terms when they are reached.

use super::Run;
use crate::compile::is_write;
use crate::primitive::Primitive;
use crate::program::{Builtin, Key, Program};
use crate::stop::{Beyond, Stop};
use crate::store::Cell;
use crate::world::World;

/// The most goals in a control construct that is built at run time.
const MAX_GOALS: usize = 10_000;

impl Run {
    /// Calls the closure at an address with the arguments behind it. Names mean what they mean in the module that
    /// calls it, or that has called the library which does.
    pub(super) fn call_closure(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        arguments: u32,
        count: u32,
    ) -> Result<bool, Stop> {
        let (name, mut all) = match self.store.value(self.store.at(arguments)) {
            Cell::Atom(name) => (name, Vec::new()),
            closure => self.store.functor_of(closure).ok_or(Beyond)?,
        };
        all.extend((1..count).map(|n| self.store.at(arguments + n)));
        let first = self.store.next()?;
        for cell in &all {
            self.store.push(*cell)?;
        }
        if name == program.compiled {
            let Some(Cell::Integer(number)) = all.first() else { return Err(Stop::Beyond) };
            let clause = program.predicates.get(*number as usize).and_then(|it| it.clauses.first());
            if clause.is_none_or(|clause| clause.head.len() + 1 != all.len()) {
                return Err(Stop::Beyond);
            }
            return Ok(self.call(program, *number as usize, first + 1)?);
        }
        let predicate = (name, all.len() as u32);
        let caller = (program.modules.len() > 1).then(|| self.innermost_call(program)).flatten();
        let names = &program.modules[caller.map_or(0, |call| call.module)];
        if let Some(own) = names.own.get(&predicate) {
            if program.predicates[*own].is_opaque {
                self.unknown = Some(predicate);
            }
            return Ok(self.call(program, *own, first)?);
        }
        let is_fact = names.facts.contains(&predicate);
        if !is_fact {
            if let Some(imported) = names.imported.get(&predicate) {
                self.push_frame()?;
                return Ok(self.enter(program, *imported, first)?);
            }
            if let Some(builtin) =
                Builtin::named(self.store.name(name), all.len(), program.has_library)
            {
                return self.store.test(builtin, first);
            }
            if let Some(primitive) = Primitive::named(self.store.name(name), all.len()) {
                return self.primitive(program, world, primitive, first);
            }
        }
        let goal =
            if all.is_empty() { Cell::Atom(name) } else { self.store.compound(name, &all)? };
        if is_fact {
            return Ok(self.call_fact(world, goal)?);
        }
        let key = Key::of(goal, &self.store);
        let is_unknown = match self.store.name(name) {
            "between" | "forall" => !program.has_library,
            // Whether the machine can write a fact by a closure depends on how that was made.
            name if is_write(name) => count > 1 || names.is_read_only,
            _ => false,
        };
        let interprets = |it: &usize| program.predicates[*it].next(key, 0, &self.store).is_some();
        let Some(interpreter) = program.interpreter.filter(|it| interprets(it) && !is_unknown)
        else {
            self.unknown = Some(predicate);
            return Err(Stop::Beyond);
        };
        let goal = self.store.push(goal)?;
        self.push_frame()?;
        Ok(self.enter(program, interpreter, goal)?)
    }

    /// Gives up unless the parts of a control construct can be called one by one: none is a cut, a variable or a number.
    pub(super) fn check_body(&self, body: Cell) -> Result<(), Beyond> {
        let mut parts = vec![body];
        for _ in 0..MAX_GOALS {
            let Some(part) = parts.pop() else { return Ok(()) };
            match self.store.value(part) {
                Cell::Atom(name) if self.store.name(name) != "!" => {}
                part => match self.store.functor_of(part).ok_or(Beyond)? {
                    (name, args) if matches!(self.store.name(name), "," | ";" | "->") => {
                        parts.extend(args)
                    }
                    _ => {}
                },
            }
        }
        Err(Beyond)
    }
}
