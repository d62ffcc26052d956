//! Clauses to instructions. What has no instruction is left to the machine when it is reached.

mod goals;
mod names;

use crate::program::{Builtin, Clause, Instruction, Key, Program, Shape};
use crate::stop::Beyond;
use crate::store::{EMPTY, Store};
pub(crate) use names::is_write;
use synod_term::Term;

/// Levels of a clause's terms. Shapes are read recursively.
const MAX_LEVELS: usize = 200;
/// Variables of a clause.
const MAX_VARIABLES: usize = 1000;

/// Whose predicates a clause calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// A module of the program, by its number.
    Module(usize),
    /// A library, by its number.
    Library(usize),
}

impl Scope {
    fn is_library(self) -> bool {
        matches!(self, Self::Library(_))
    }
}

/// Returns the name and the arity of the predicate that a clause is for; `None` for a directive.
pub(crate) fn predicate(clause: &Term) -> Option<(&str, u32)> {
    let (head, more) = match clause {
        Term::Compound(name, args) => match (&**name, args.as_slice()) {
            (":-", [head, _]) => (head, 0),
            ("-->", [head, _]) => (head, 2),
            (":-" | "?-", [_]) => return None,
            _ => (clause, 0),
        },
        clause => (clause, 0),
    };
    let head = match head {
        Term::Compound(name, args) if &**name == ":" && args.len() == 2 => &args[1],
        head => head,
    };
    let (name, arity) = head.predicate()?;
    Some((name, arity as u32 + more))
}

/// Returns the head and the body of a clause that can be compiled.
pub(crate) fn parts(clause: &Term) -> Option<(&Term, Option<&Term>)> {
    let is_qualified = |term: &Term| matches!(term, Term::Compound(name, _) if &**name == ":");
    let (head, body) = match clause {
        Term::Compound(name, args) => match (&**name, args.as_slice()) {
            (":-", [head, body]) => (head, Some(body)),
            ("-->", [_, _]) => return None,
            _ => (clause, None),
        },
        clause => (clause, None),
    };
    (!is_qualified(head)).then_some((head, body))
}

/// Compiles a clause. After an error its predicate is left to the machine.
pub(crate) fn clause(
    program: &mut Program,
    store: &mut Store,
    scope: Scope,
    head: &Term,
    body: Option<&Term>,
) -> Result<Clause, Beyond> {
    let mut variables = Vec::new();
    collect(head, 0, &mut variables)?;
    body.map_or(Ok(()), |body| collect(body, 0, &mut variables))?;
    let single: Vec<u32> = variables.iter().filter(|it| it.1 == 1).map(|it| it.0).collect();
    Compiler::new(program, store, scope, &variables, &single).clause(head, body, 0)
}

struct Compiler<'a> {
    program: &'a mut Program,
    store: &'a mut Store,
    scope: Scope,
    /// The numbers that the clause's variables have in its term.
    variables: Vec<u32>,
    /// Those that occur once, so that their values are never used.
    single: &'a [u32],
    /// The number of the next slot, behind the variables.
    slots: u32,
    /// The mark to which a cut goes, in a goal to which it is local.
    cut: Option<u32>,
    /// Whether the goal is within a control construct that is an argument.
    is_part: bool,
}

impl<'a> Compiler<'a> {
    fn new(
        program: &'a mut Program,
        store: &'a mut Store,
        scope: Scope,
        variables: &[(u32, u32)],
        single: &'a [u32],
    ) -> Self {
        let (slots, variables) =
            (variables.len() as u32, variables.iter().map(|it| it.0).collect());
        Self { program, store, scope, variables, single, slots, cut: None, is_part: false }
    }

    fn clause(mut self, head: &Term, body: Option<&Term>, level: usize) -> Result<Clause, Beyond> {
        let head = match head {
            Term::Compound(_, args) => self.shapes(args)?,
            _ => Box::default(),
        };
        let first = self.here();
        if let Some(body) = body {
            self.goal(body, level)?;
        }
        self.add(Instruction::Proceed);
        let key = head.first().and_then(|first| Key::of_shape(first, self.store));
        Ok(Clause { head, key, variables: self.slots, body: first })
    }

    fn add(&mut self, instruction: Instruction) -> usize {
        self.program.code.push(instruction);
        self.program.code.len() - 1
    }

    fn here(&self) -> usize {
        self.program.code.len()
    }

    fn slot(&mut self) -> u32 {
        self.slots += 1;
        self.slots - 1
    }

    fn shapes(&mut self, terms: &[Term]) -> Result<Box<[Shape]>, Beyond> {
        terms.iter().map(|term| self.shape(term, 0)).collect()
    }

    fn shape(&mut self, term: &Term, level: usize) -> Result<Shape, Beyond> {
        if level > MAX_LEVELS {
            return Err(Beyond);
        }
        let mut shapes = |terms: &[Term]| -> Result<Box<[Shape]>, Beyond> {
            terms.iter().map(|term| self.shape(term, level + 1)).collect()
        };
        Ok(match term {
            Term::Var(n) => {
                let place = self.variables.iter().position(|known| known == n);
                Shape::Variable(place.ok_or(Beyond)? as u32)
            }
            Term::List(items) if !items.is_empty() => {
                Shape::List(shapes(items)?, Box::new(Shape::Constant(EMPTY)))
            }
            Term::Partial(items, tail) => {
                let items = shapes(items)?;
                Shape::List(items, Box::new(self.shape(tail, level + 1)?))
            }
            Term::Compound(name, args) => {
                let args = shapes(args)?;
                Shape::Compound(self.store.symbol(name), args)
            }
            constant => Shape::Constant(self.store.import(constant, &mut Vec::new())?),
        })
    }

    /// Whether a name is that of Scryer's library predicate.
    fn has_library(&mut self, name: &str, arity: u32) -> bool {
        let predicate = (self.store.symbol(name), arity);
        let Scope::Module(module) = self.scope else { return true };
        let names = &self.program.modules[module];
        let is_own = names.own.contains_key(&predicate) || names.facts.contains(&predicate);
        self.program.has_library && !is_own
    }

    /// Compiles a goal in which a cut is local.
    fn closed(&mut self, goal: &Term, level: usize) -> Result<(), Beyond> {
        // The machine throws an error before it runs any part of such a goal.
        if !is_goal(goal, level) {
            self.add(Instruction::Beyond);
            return Ok(());
        }
        let outer = (self.cut, self.is_part);
        self.is_part = !matches!(goal, Term::Var(_));
        if has_cut(goal) {
            let mark = self.slot();
            self.add(Instruction::Mark(mark));
            self.cut = Some(mark);
        }
        self.goal(goal, level)?;
        (self.cut, self.is_part) = outer;
        Ok(())
    }

    fn goal(&mut self, goal: &Term, level: usize) -> Result<(), Beyond> {
        if level > MAX_LEVELS {
            return Err(Beyond);
        }
        let level = level + 1;
        match goal {
            Term::Var(_) => self.call_later(goal, "call", 1)?,
            Term::Atom(name) => match &**name {
                "true" => {}
                "fail" | "false" => drop(self.add(Instruction::Fail)),
                "!" => drop(self.add(self.cut.map_or(Instruction::Cut, Instruction::CutTo))),
                name => self.call(name, &[], level)?,
            },
            Term::Compound(name, args) => match (&**name, args.as_slice()) {
                (",", [first, second]) => {
                    self.goal(first, level)?;
                    self.goal(second, level)?;
                }
                (";", [first, otherwise]) => match first {
                    Term::Compound(name, args) if &**name == "->" && args.len() == 2 => {
                        self.choose(&args[0], Some(&args[1]), Some(otherwise), level)?;
                    }
                    Term::Compound(name, args) if &**name == "*->" && args.len() == 2 => {
                        self.add_call(Instruction::Beyond, "*->", 2);
                    }
                    first => {
                        let choice = self.add(Instruction::Fail);
                        self.goal(first, level)?;
                        let end = self.add(Instruction::Fail);
                        self.program.code[choice] = Instruction::Try(self.here());
                        self.goal(otherwise, level)?;
                        self.program.code[end] = Instruction::Jump(self.here());
                    }
                },
                ("->", [condition, then]) => self.choose(condition, Some(then), None, level)?,
                ("once", [goal]) => self.choose(goal, None, None, level)?,
                ("\\+", [goal]) => self.refute(|own| own.closed(goal, level))?,
                ("forall", [condition, action]) if self.has_library("forall", 2) => {
                    self.refute(|own| {
                        own.closed(condition, level)?;
                        own.refute(|own| own.closed(action, level))
                    })?
                }
                ("findall", [template, goal, all]) => {
                    let list = self.shapes(std::slice::from_ref(all))?;
                    self.add_call(Instruction::Test(Builtin::MayBeList, list), "findall", 3);
                    let collect = self.add(Instruction::Fail);
                    self.closed(goal, level)?;
                    let template = self.shape(template, 0)?;
                    self.add(Instruction::Gather(template));
                    self.program.code[collect] = Instruction::Collect(self.here());
                    let all = self.shape(all, 0)?;
                    self.add(Instruction::Collected(all));
                }
                ("call", [goal]) => self.closed(goal, level)?,
                ("catch", [goal, catcher, recovery]) => {
                    self.catch(goal, catcher, recovery, level)?
                }
                (":", [Term::Atom(library), goal]) if self.scope.is_library() => {
                    let inner = Scope::Library(self.program.library(library));
                    let outer = std::mem::replace(&mut self.scope, inner);
                    self.goal(goal, level)?;
                    self.scope = outer;
                }
                (":", [module, inner]) => match distributed(module, inner) {
                    Some(parts) => self.goal(&parts, level)?,
                    None => self.call_in(module, inner, goal)?,
                },
                (name, args) => self.call(name, args, level)?,
            },
            _ => drop(self.add(Instruction::Beyond)),
        }
        Ok(())
    }

    /// Compiles a goal whose predicate is found when it is reached.
    fn call_later(&mut self, goal: &Term, name: &str, arity: usize) -> Result<(), Beyond> {
        let instruction = match self.shape(goal, 0)? {
            goal if self.is_part => Instruction::Part(goal),
            goal => Instruction::Closure([goal].into()),
        };
        self.add_call(instruction, name, arity);
        Ok(())
    }

    /// Compiles `condition -> then ; otherwise`.
    fn choose(
        &mut self,
        condition: &Term,
        then: Option<&Term>,
        otherwise: Option<&Term>,
        level: usize,
    ) -> Result<(), Beyond> {
        let mark = self.slot();
        self.add(Instruction::Mark(mark));
        let choice = otherwise.map(|_| self.add(Instruction::Fail));
        self.closed(condition, level)?;
        self.add(Instruction::CutTo(mark));
        if let Some(then) = then {
            self.goal(then, level)?;
        }
        if let (Some(choice), Some(otherwise)) = (choice, otherwise) {
            let end = self.add(Instruction::Fail);
            self.program.code[choice] = Instruction::Try(self.here());
            self.goal(otherwise, level)?;
            self.program.code[end] = Instruction::Jump(self.here());
        }
        Ok(())
    }

    /// Compiles `\+` of what `goal` compiles.
    fn refute(&mut self, goal: impl FnOnce(&mut Self) -> Result<(), Beyond>) -> Result<(), Beyond> {
        let mark = self.slot();
        self.add(Instruction::Mark(mark));
        let choice = self.add(Instruction::Fail);
        goal(self)?;
        self.add(Instruction::CutTo(mark));
        self.add(Instruction::Fail);
        self.program.code[choice] = Instruction::Try(self.here());
        Ok(())
    }

    fn catch(
        &mut self,
        goal: &Term,
        catcher: &Term,
        recovery: &Term,
        level: usize,
    ) -> Result<(), Beyond> {
        let slot = self.slot();
        let begin = self.add(Instruction::Fail);
        self.closed(goal, level)?;
        self.add(Instruction::EndCatch(slot));
        let end = self.add(Instruction::Fail);
        self.program.code[begin] = Instruction::Catch(slot, self.here());
        let mut named = Vec::new();
        collect(catcher, 0, &mut named)?;
        let is_used = |n: &u32| named.iter().any(|it| it.0 == *n) && !self.single.contains(n);
        let used = (0..).zip(&self.variables).filter(|(_, n)| is_used(n)).map(|(slot, _)| slot);
        let used = used.collect();
        let catcher = self.shape(catcher, 0)?;
        self.add_call(Instruction::Caught(catcher, used), "catch", 3);
        self.closed(recovery, level)?;
        self.program.code[end] = Instruction::Jump(self.here());
        Ok(())
    }
}

/// Whether all parts of a control construct can be called.
fn is_goal(goal: &Term, level: usize) -> bool {
    match goal {
        Term::Compound(name, args) if args.len() == 2 && matches!(&**name, "," | ";" | "->") => {
            level <= MAX_LEVELS && args.iter().all(|part| is_goal(part, level + 1))
        }
        goal => matches!(goal, Term::Var(_) | Term::Atom(_) | Term::Compound(..)),
    }
}

/// Returns a control construct with the module that stood before it before each of its parts.
fn distributed(module: &Term, goal: &Term) -> Option<Term> {
    let qualified = |part: &Term| match part.predicate() {
        // It has to stay the condition of a disjunction.
        Some(("->", 2)) => distributed(module, part),
        _ => Some(Term::structure(":", [module.clone(), part.clone()])),
    };
    match (module, goal.predicate()?) {
        (Term::Atom(_), ("!", 0)) => Some(goal.clone()),
        (Term::Atom(_), (name @ ("," | ";" | "->"), 2)) => {
            Some(Term::Compound(name.into(), goal.parts().map(qualified).collect::<Option<_>>()?))
        }
        _ => None,
    }
}

/// Whether a goal has a cut of its own.
fn has_cut(goal: &Term) -> bool {
    match goal {
        Term::Atom(name) => &**name == "!",
        Term::Compound(name, args) if args.len() == 2 => match &**name {
            "," | ";" => args.iter().any(has_cut),
            // That of a condition is local to it.
            "->" | ":" => has_cut(&args[1]),
            _ => false,
        },
        _ => false,
    }
}

/// Collects the numbers of a term's variables in the order of their first occurrence, and how often each occurs.
fn collect(term: &Term, level: usize, found: &mut Vec<(u32, u32)>) -> Result<(), Beyond> {
    if level > MAX_LEVELS || found.len() > MAX_VARIABLES {
        return Err(Beyond);
    }
    match term {
        Term::Var(n) => match found.iter_mut().find(|it| it.0 == *n) {
            Some(known) => known.1 += 1,
            None => found.push((*n, 1)),
        },
        Term::List(items) | Term::Compound(_, items) => {
            items.iter().try_for_each(|item| collect(item, level + 1, found))?;
        }
        Term::Partial(items, tail) => {
            items.iter().try_for_each(|item| collect(item, level + 1, found))?;
            collect(tail, level + 1, found)?;
        }
        _ => {}
    }
    Ok(())
}
