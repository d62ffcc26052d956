//! What the name of a goal means: a predicate of the program or of a library, facts, or something built in.

use super::{Compiler, Scope, has_cut};
use crate::dialect::Dialect;
use crate::primitive::Primitive;
use crate::program::{Builtin, Call, Comparison, Instruction, Shape};
use crate::stop::Beyond;
use crate::store::Cell;
use crate::world::End;
use synod_term::Term;

impl Compiler<'_> {
    /// Adds the instruction for a call, and notes what the program calls there.
    pub(super) fn add_call(&mut self, instruction: Instruction, name: &str, arity: usize) {
        let at = self.add(instruction);
        if let Scope::Module(module) = self.scope {
            let called = (self.store.symbol(name), arity as u32);
            self.program.calls.push(Call { instruction: at, module, called });
        }
    }

    /// Compiles `whole`, which is `Module:Goal`.
    pub(super) fn call_in(
        &mut self,
        module: &Term,
        goal: &Term,
        whole: &Term,
    ) -> Result<(), Beyond> {
        let (name, arity) = goal.predicate().unwrap_or((":", 2));
        let predicate = (self.store.symbol(name), arity as u32);
        let mut modules = self.program.modules.iter();
        let module = modules.find(|it| module.predicate() == Some((&it.name, 0)));
        let instruction = match (module.and_then(|it| it.own.get(&predicate).copied()), goal) {
            (Some(own), Term::Compound(_, args)) => Instruction::Call(own, self.shapes(args)?),
            (Some(own), Term::Atom(_)) => Instruction::Call(own, Box::default()),
            // Behind a module that is a variable, only the machine knows how far it reaches.
            _ if has_cut(goal) => Instruction::Beyond,
            _ => return self.call_later(whole, name, arity),
        };
        self.add_call(instruction, name, arity);
        Ok(())
    }

    pub(super) fn call(&mut self, name: &str, args: &[Term], level: usize) -> Result<(), Beyond> {
        let predicate = (self.store.symbol(name), args.len() as u32);
        let instruction = match self.scope {
            Scope::Library(library) => {
                let known = self.program.in_library(library, predicate);
                let args = self.arguments(name, args, level)?;
                match (known, Primitive::internal(name, args.len())) {
                    (Some(known), _) => Instruction::Call(known, args),
                    (None, Some(primitive)) => Instruction::Primitive(primitive, args),
                    (None, None) => self.special(name, args),
                }
            }
            Scope::Module(module) => {
                let names = &self.program.modules[module];
                if let Some(own) = names.own.get(&predicate).copied() {
                    Instruction::Call(own, self.shapes(args)?)
                } else if names.facts.contains(&predicate) {
                    Instruction::Fact(match args.len() {
                        0 => Shape::Constant(Cell::Atom(predicate.0)),
                        _ => Shape::Compound(predicate.0, self.shapes(args)?),
                    })
                } else if let Some(imported) = names.imported.get(&predicate).copied() {
                    Instruction::Library(imported, self.arguments(name, args, level)?)
                } else if names.is_read_only && is_write(name) {
                    Instruction::Beyond
                } else if let Some(terminal) = self.terminal(name, args) {
                    Instruction::Library(
                        terminal,
                        [self.shape(&args[1], 0)?, self.shape(&args[0], 0)?].into(),
                    )
                } else {
                    let args = self.shapes(args)?;
                    self.special(name, args)
                }
            }
        };
        self.add_call(instruction, name, args.len());
        Ok(())
    }

    /// Returns what `library(swi)` puts in the place of a goal such as `X = [a|Xs]`, so that it also matches codes.
    fn terminal(&mut self, name: &str, args: &[Term]) -> Option<usize> {
        let ("=", [Term::Var(_), Term::Partial(items, tail)]) = (name, args) else { return None };
        let is_terminal = items.iter().all(Term::is_char) && matches!(**tail, Term::Var(_));
        let terminal = (self.store.symbol("terminal"), 2);
        let terminal = self.program.in_library(self.program.library("swi"), terminal);
        terminal.filter(|_| is_terminal && self.program.dialect == Dialect::ScryerSwi)
    }

    /// Returns the instruction for a predicate that is built in, or that a library of Scryer's has.
    fn special(&self, name: &str, args: Box<[Shape]>) -> Instruction {
        let is_library = self.scope.is_library();
        let has_library = is_library || self.program.has_library;
        if let Some(builtin) = Builtin::named(name, args.len(), has_library) {
            return Instruction::Test(builtin, args);
        }
        if let Some(primitive) = Primitive::named(name, args.len()) {
            return Instruction::Primitive(primitive, args);
        }
        // library(swi) changes the arithmetic only in the clauses of the program.
        let dialect = match self.program.dialect {
            Dialect::ScryerSwi if is_library => Dialect::Scryer,
            dialect => dialect,
        };
        match (name, &*args) {
            ("call", [_, ..]) => Instruction::Closure(args),
            ("between", [_, _, _]) if has_library => Instruction::Between(args),
            ("::", [_, _]) => Instruction::Remote(args),
            ("=", [a, b]) => Instruction::Unify(a.clone(), b.clone()),
            ("is", [a, b]) => Instruction::Evaluate(dialect, a.clone(), b.clone()),
            ("assertz", [fact]) => Instruction::Assert(End::Last, fact.clone()),
            ("asserta", [fact]) => Instruction::Assert(End::First, fact.clone()),
            ("retract", [fact]) => Instruction::Retract(fact.clone()),
            ("retractall", [fact]) => Instruction::RetractAll(fact.clone()),
            (name, [a, b]) => comparison(name).map_or(Instruction::Beyond, |how| {
                Instruction::Compare(dialect, how, a.clone(), b.clone())
            }),
            _ => Instruction::Beyond,
        }
    }
}

/// Whether a built-in predicate changes clauses or facts.
pub(crate) fn is_write(name: &str) -> bool {
    matches!(name, "assertz" | "asserta" | "retract" | "retractall")
}

fn comparison(name: &str) -> Option<Comparison> {
    Some(match name {
        "=:=" => Comparison::Equal,
        "=\\=" => Comparison::Unequal,
        "<" => Comparison::Less,
        "=<" => Comparison::AtMost,
        ">" => Comparison::Greater,
        ">=" => Comparison::AtLeast,
        _ => return None,
    })
}

impl Builtin {
    /// Returns the predicate with at most one solution that has a name and an arity.
    pub(crate) fn named(name: &str, arity: usize, has_library: bool) -> Option<Self> {
        Some(match (name, arity) {
            ("\\=", 2) => Self::NotUnifiable,
            ("==", 2) => Self::Identical,
            ("\\==", 2) => Self::NotIdentical,
            ("@<", 2) => Self::Before,
            ("@=<", 2) => Self::NotAfter,
            ("@>", 2) => Self::After,
            ("@>=", 2) => Self::NotBefore,
            ("compare", 3) => Self::Compare,
            ("var", 1) => Self::Var,
            ("nonvar", 1) => Self::Nonvar,
            ("atom", 1) => Self::Atom,
            ("number", 1) => Self::Number,
            ("integer", 1) => Self::Integer,
            ("float", 1) => Self::Float,
            ("atomic", 1) => Self::Atomic,
            ("compound", 1) => Self::Compound,
            ("callable", 1) => Self::Callable,
            ("functor", 3) => Self::Functor,
            ("arg", 3) => Self::Arg,
            ("=..", 2) => Self::Univ,
            ("atom_length", 2) => Self::AtomLength,
            ("atom_chars", 2) => Self::AtomChars,
            ("sort", 2) => Self::Sort,
            ("keysort", 2) => Self::KeySort,
            ("length", 2) if has_library => Self::Length,
            _ => return None,
        })
    }
}
