//! Clauses to instructions. What has no instruction is left to the machine when it is reached.

use crate::program::{Builtin, Clause, Comparison, Instruction, Program, Shape};
use crate::stop::Beyond;
use crate::store::{Cell, EMPTY, Store};
use crate::world::End;
use synod_term::Term;

/// Levels of a clause's terms. Shapes are read recursively.
const MAX_LEVELS: usize = 200;
/// Variables of a clause.
const MAX_VARIABLES: usize = 1000;

/// Whose predicates a clause calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Program,
    /// Scryer's libraries, whose clauses see each other first.
    Library,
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
    let slots = variables.len() as u32;
    let mut compiler = Compiler { program, store, scope, variables, slots, cut: None };
    let head = match head {
        Term::Compound(_, args) => compiler.shapes(args)?,
        _ => Box::default(),
    };
    let first = compiler.here();
    if let Some(body) = body {
        compiler.goal(body, 0)?;
    }
    compiler.add(Instruction::Proceed);
    Ok(Clause { head, variables: compiler.slots, body: first })
}

struct Compiler<'a> {
    program: &'a mut Program,
    store: &'a mut Store,
    scope: Scope,
    /// The numbers that the clause's variables have in its term.
    variables: Vec<u32>,
    /// The number of the next slot, behind the variables.
    slots: u32,
    /// The mark to which a cut goes, in a goal to which it is local.
    cut: Option<u32>,
}

impl Compiler<'_> {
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
                if args.len() == 2 && &**name == "rdiv" {
                    return Err(Beyond);
                }
                Shape::Compound(self.store.symbol(name), args)
            }
            constant => Shape::Constant(self.store.import(constant, &mut Vec::new())?),
        })
    }

    /// Whether a name is that of Scryer's library predicate.
    fn has_library(&mut self, name: &str, arity: u32) -> bool {
        let predicate = (self.store.symbol(name), arity);
        let program = &self.program;
        let is_own = program.own.contains_key(&predicate) || program.facts.contains(&predicate);
        program.has_library && !is_own
    }

    /// Compiles a goal in which a cut is local.
    fn closed(&mut self, goal: &Term, level: usize) -> Result<(), Beyond> {
        let outer = self.cut;
        if has_cut(goal) {
            let mark = self.slot();
            self.add(Instruction::Mark(mark));
            self.cut = Some(mark);
        }
        self.goal(goal, level)?;
        self.cut = outer;
        Ok(())
    }

    fn goal(&mut self, goal: &Term, level: usize) -> Result<(), Beyond> {
        if level > MAX_LEVELS {
            return Err(Beyond);
        }
        let level = level + 1;
        match goal {
            Term::Var(_) => {
                let goal = self.shapes(std::slice::from_ref(goal))?;
                self.add(Instruction::Closure(goal));
            }
            Term::Atom(name) => match &**name {
                "true" => {}
                "fail" | "false" => drop(self.add(Instruction::Fail)),
                "!" => drop(self.add(self.cut.map_or(Instruction::Cut, Instruction::CutTo))),
                name => self.call(name, &[])?,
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
                        self.add(Instruction::Beyond);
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
                    self.add(Instruction::Test(Builtin::MayBeList, list));
                    let collect = self.add(Instruction::Fail);
                    self.closed(goal, level)?;
                    let template = self.shape(template, 0)?;
                    self.add(Instruction::Gather(template));
                    self.program.code[collect] = Instruction::Collect(self.here());
                    let all = self.shape(all, 0)?;
                    self.add(Instruction::Collected(all));
                }
                ("call", [goal]) => self.closed(goal, level)?,
                (name, args) => self.call(name, args)?,
            },
            _ => drop(self.add(Instruction::Beyond)),
        }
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

    fn call(&mut self, name: &str, args: &[Term]) -> Result<(), Beyond> {
        let args = self.shapes(args)?;
        let symbol = self.store.symbol(name);
        let predicate = (symbol, args.len() as u32);
        let program = &self.program;
        let own = program.own.get(&predicate).filter(|_| self.scope == Scope::Program);
        let instruction = if let Some(own) = own {
            Instruction::Call(*own, args)
        } else if self.scope == Scope::Program && program.facts.contains(&predicate) {
            Instruction::Fact(match args.len() {
                0 => Shape::Constant(Cell::Atom(symbol)),
                _ => Shape::Compound(symbol, args),
            })
        } else if let Some(library) = program.library.get(&predicate) {
            Instruction::Call(*library, args)
        } else if let (Scope::Library, "host" | "host_do", [request, answer @ ..]) =
            (self.scope, name, &*args)
        {
            Instruction::Host(request.clone(), answer.first().cloned())
        } else {
            special(name, args, program.has_library)
        };
        self.add(instruction);
        Ok(())
    }
}

/// Returns the instruction for a predicate that is built in, or that a library of Scryer's has.
fn special(name: &str, args: Box<[Shape]>, has_library: bool) -> Instruction {
    if let Some(builtin) = builtin(name, args.len(), has_library) {
        return Instruction::Test(builtin, args);
    }
    match (name, args.len()) {
        ("call", 1..) => return Instruction::Closure(args),
        ("between", 3) if has_library => return Instruction::Between(args),
        ("::", 2) => return Instruction::Remote(args),
        ("broadcast", 1) => return Instruction::Effect("emit", args),
        ("publish", 2) => return Instruction::Effect("publish", args),
        ("send", 2) => return Instruction::Effect("send", args),
        _ => {}
    }
    match <[Shape; 2]>::try_from(args.into_vec()) {
        Ok([a, b]) => {
            let compare = |how| Instruction::Compare(how, a.clone(), b.clone());
            match name {
                "=" => Instruction::Unify(a, b),
                "is" => Instruction::Evaluate(a, b),
                "=:=" => compare(Comparison::Equal),
                "=\\=" => compare(Comparison::Unequal),
                "<" => compare(Comparison::Less),
                "=<" => compare(Comparison::AtMost),
                ">" => compare(Comparison::Greater),
                ">=" => compare(Comparison::AtLeast),
                _ => Instruction::Beyond,
            }
        }
        Err(args) => match (name, <[Shape; 1]>::try_from(args)) {
            ("assertz", Ok([fact])) => Instruction::Assert(End::Last, fact),
            ("asserta", Ok([fact])) => Instruction::Assert(End::First, fact),
            ("retract", Ok([fact])) => Instruction::Retract(fact),
            ("retractall", Ok([fact])) => Instruction::RetractAll(fact),
            _ => Instruction::Beyond,
        },
    }
}

/// Returns the predicate with at most one solution that has a name and an arity.
pub(crate) fn builtin(name: &str, arity: usize, has_library: bool) -> Option<Builtin> {
    Some(match (name, arity) {
        ("\\=", 2) => Builtin::NotUnifiable,
        ("==", 2) => Builtin::Identical,
        ("\\==", 2) => Builtin::NotIdentical,
        ("@<", 2) => Builtin::Before,
        ("@=<", 2) => Builtin::NotAfter,
        ("@>", 2) => Builtin::After,
        ("@>=", 2) => Builtin::NotBefore,
        ("compare", 3) => Builtin::Compare,
        ("var", 1) => Builtin::Var,
        ("nonvar", 1) => Builtin::Nonvar,
        ("atom", 1) => Builtin::Atom,
        ("number", 1) => Builtin::Number,
        ("integer", 1) => Builtin::Integer,
        ("atomic", 1) => Builtin::Atomic,
        ("compound", 1) => Builtin::Compound,
        ("callable", 1) => Builtin::Callable,
        ("functor", 3) => Builtin::Functor,
        ("arg", 3) => Builtin::Arg,
        ("=..", 2) => Builtin::Univ,
        ("copy_term", 2) => Builtin::CopyTerm,
        ("atom_length", 2) => Builtin::AtomLength,
        ("atom_chars", 2) => Builtin::AtomChars,
        ("sort", 2) => Builtin::Sort,
        ("length", 2) if has_library => Builtin::Length,
        _ => return None,
    })
}

/// Whether a goal has a cut of its own.
fn has_cut(goal: &Term) -> bool {
    match goal {
        Term::Atom(name) => &**name == "!",
        Term::Compound(name, args) if args.len() == 2 => match &**name {
            "," | ";" => args.iter().any(has_cut),
            // That of a condition is local to it.
            "->" => has_cut(&args[1]),
            _ => false,
        },
        _ => false,
    }
}

/// Collects the numbers of a term's variables in the order of their first occurrence.
fn collect(term: &Term, level: usize, found: &mut Vec<u32>) -> Result<(), Beyond> {
    if level > MAX_LEVELS || found.len() > MAX_VARIABLES {
        return Err(Beyond);
    }
    match term {
        Term::Var(n) if !found.contains(n) => found.push(*n),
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
