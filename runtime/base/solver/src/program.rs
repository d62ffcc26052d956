//! The clauses of a program, as instructions.

use crate::dialect::Dialect;
use crate::primitive::Primitive;
use crate::stop::Beyond;
use crate::store::{Cell, Store, Symbol};
use crate::world::End;
use crate::write::Printing;
use ahash::{HashMap, HashSet};

/// Clauses of a predicate that are looked through one by one.
const MAX_LINEAR: usize = 8;
/// Clauses for any first argument with which a predicate still has an index, since each of its lists has all of them.
const MAX_ANY: usize = 64;

/// A term of a clause.
#[derive(Clone, Debug)]
pub(crate) enum Shape {
    Constant(Cell),
    /// A variable of the clause.
    Variable(u32),
    Compound(Symbol, Box<[Self]>),
    List(Box<[Self]>, Box<Self>),
}

/// What a clause does after its head was unified. Numbers of instructions are places in [`Program::code`], and slots are
/// variables of the clause.
#[derive(Clone, Debug)]
pub(crate) enum Instruction {
    /// Returns to the caller.
    Proceed,
    Fail,
    /// Drops the alternatives since the clause was entered.
    Cut,
    /// Notes the number of alternatives in a slot.
    Mark(u32),
    /// Drops the alternatives since a mark.
    CutTo(u32),
    /// Goes on, and has an instruction as the alternative.
    Try(usize),
    Jump(usize),
    Call(usize, Box<[Shape]>),
    /// The same from the program to a library. The call stays known until it returns, as a reason for giving up.
    Library(usize, Box<[Shape]>),
    /// Calls a replicated predicate.
    Fact(Shape),
    /// Has another agent solve a goal.
    Remote(Box<[Shape]>),
    /// `call/N`.
    Closure(Box<[Shape]>),
    /// Calls a variable that is a part of a control construct in an argument. Whether a cut in its value is local to it
    /// depends on when it was bound, so that is left to the machine.
    Part(Shape),
    Unify(Shape, Shape),
    Evaluate(Dialect, Shape, Shape),
    /// Compares numbers.
    Compare(Dialect, Comparison, Shape, Shape),
    Test(Builtin, Box<[Shape]>),
    Primitive(Primitive, Box<[Shape]>),
    Between(Box<[Shape]>),
    Assert(End, Shape),
    Retract(Shape),
    RetractAll(Shape),
    /// Begins the goal of `catch/3`, and notes its alternative in a slot. A ball leads to an instruction.
    Catch(u32, usize),
    /// That goal has a solution.
    EndCatch(u32),
    /// Unifies the ball with a catcher, or throws it on. The slots are those variables of the catcher that have another use.
    Caught(Shape, Box<[u32]>),
    /// Begins to collect solutions. What follows them is at an instruction.
    Collect(usize),
    /// Adds a solution, and fails.
    Gather(Shape),
    /// Unifies with the list of solutions.
    Collected(Shape),
    /// Only the machine can do this.
    Beyond,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    Unequal,
    Less,
    AtMost,
    Greater,
    AtLeast,
}

/// Predicates that have at most one solution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Builtin {
    NotUnifiable,
    Identical,
    NotIdentical,
    Before,
    NotAfter,
    After,
    NotBefore,
    Compare,
    Var,
    Nonvar,
    Atom,
    Number,
    Integer,
    Float,
    Atomic,
    Compound,
    Callable,
    Functor,
    Arg,
    Univ,
    Length,
    AtomLength,
    AtomChars,
    Sort,
    KeySort,
    /// What `findall/3` requires of its last argument.
    MayBeList,
}

/// A name and an arity.
pub(crate) type Indicator = (Symbol, u32);

/// The name of a closure that was compiled with its clause. Its first argument is the number of its predicate.
pub(crate) const COMPILED: &str = "\0compiled";
/// What stands for a cut in a goal that was built at run time. Its argument is the number of alternatives that stay.
pub(crate) const CUT: &str = "\0cut";

#[derive(Debug, Default)]
pub(crate) struct Program {
    pub(crate) dialect: Dialect,
    pub(crate) code: Vec<Instruction>,
    /// The instructions and the predicates that stay. Those of a goal follow.
    pub(crate) len: (usize, usize),
    pub(crate) predicates: Vec<Predicate>,
    pub(crate) modules: Vec<ModuleNames>,
    /// The first is `library.pl`.
    pub(crate) libraries: Vec<LibraryNames>,
    /// What of libraries may be called behind the name of a module. One without a number here may be built in.
    pub(crate) qualified: HashMap<Symbol, HashMap<Indicator, Option<usize>>>,
    /// Whether predicates of Scryer's libraries have their names.
    pub(crate) has_library: bool,
    /// The replicated predicates of all modules.
    pub(crate) facts: HashSet<Indicator>,
    /// The calls in the clauses of modules, in the order of their instructions.
    pub(crate) calls: Vec<Call>,
    /// The name [`COMPILED`], and the predicate that runs goals which are built at run time.
    pub(crate) compiled: Symbol,
    pub(crate) interpreter: Option<usize>,
    pub(crate) printing: Printing,
}

/// What names mean in a module of the program.
#[derive(Debug)]
pub(crate) struct ModuleNames {
    pub(crate) name: Box<str>,
    /// Its own predicates, and those that it has of other modules.
    pub(crate) own: HashMap<Indicator, usize>,
    /// Those of libraries.
    pub(crate) imported: HashMap<Indicator, usize>,
    pub(crate) facts: HashSet<Indicator>,
    pub(crate) is_read_only: bool,
}

/// What names mean in a library.
#[derive(Debug)]
pub(crate) struct LibraryNames {
    pub(crate) name: Box<str>,
    pub(crate) own: HashMap<Indicator, usize>,
    /// All that it has of other libraries, if it has a list of them.
    pub(crate) imported: Option<HashMap<Indicator, usize>>,
}

/// A call in a clause of a module.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) instruction: usize,
    pub(crate) module: usize,
    pub(crate) called: Indicator,
}

impl Program {
    /// Returns the predicate that a library means by a name.
    pub(crate) fn in_library(&self, library: usize, name: Indicator) -> Option<usize> {
        let of = |n: usize| self.libraries.get(n)?.own.get(&name).copied();
        of(library).or_else(|| {
            match self.libraries.get(library).and_then(|it| it.imported.as_ref()) {
                Some(imported) => imported.get(&name).copied(),
                None => of(library.min(1)).or_else(|| of(0)),
            }
        })
    }

    /// Returns the number of a library. Any other module stands for the embedder's first library.
    pub(crate) fn library(&self, name: &str) -> usize {
        self.libraries.iter().position(|known| *known.name == *name).unwrap_or(1)
    }

    /// Drops the instructions of the last goal.
    pub(crate) fn forget_goal(&mut self) {
        self.code.truncate(self.len.0);
        self.predicates.truncate(self.len.1);
        self.calls.truncate(self.calls.partition_point(|it| it.instruction < self.len.0));
    }

    /// Returns the call of a module that stands just before an instruction.
    pub(crate) fn call_before(&self, instruction: usize) -> Option<Call> {
        let at = self.calls.binary_search_by_key(&instruction, |it| it.instruction + 1).ok()?;
        Some(self.calls[at])
    }
}

#[derive(Debug, Default)]
pub(crate) struct Predicate {
    pub(crate) clauses: Vec<Clause>,
    /// Whether it has clauses that are not here.
    pub(crate) is_opaque: bool,
    index: Option<Index>,
}

#[derive(Debug)]
pub(crate) struct Clause {
    pub(crate) head: Box<[Shape]>,
    /// That of its first argument.
    pub(crate) key: Option<Key>,
    pub(crate) variables: u32,
    /// The first instruction.
    pub(crate) body: usize,
}

/// Lists of clauses by what their first argument can be.
#[derive(Debug)]
struct Index {
    by_key: HashMap<Key, Box<[u32]>>,
    /// The clauses whose first argument is a variable or has no key.
    others: Box<[u32]>,
}

/// What distinguishes first arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Key {
    Integer(i64),
    Atom(Symbol),
    Compound(Symbol, u32),
    List,
}

impl Key {
    /// Returns the key of a value; none if it may match any.
    pub(crate) fn of(value: Cell, store: &Store) -> Option<Self> {
        match value {
            Cell::Integer(n) => Some(Self::Integer(n)),
            Cell::Atom(name) => Some(Self::Atom(name)),
            Cell::List(_) | Cell::Text(..) => Some(Self::List),
            Cell::Compound(at) => match store.at(at) {
                Cell::Functor(name, arity) => Some(Self::Compound(name, arity)),
                _ => None,
            },
            _ => None,
        }
    }

    pub(crate) fn of_shape(shape: &Shape, store: &Store) -> Option<Self> {
        match shape {
            Shape::Constant(cell) => Self::of(*cell, store),
            Shape::Variable(_) => None,
            Shape::Compound(name, args) => Some(Self::Compound(*name, args.len() as u32)),
            Shape::List(..) => Some(Self::List),
        }
    }
}

impl Predicate {
    /// Prepares the search for clauses.
    pub(crate) fn index(&mut self) {
        if self.clauses.len() <= MAX_LINEAR {
            return;
        }
        let mut lists: HashMap<Key, Vec<u32>> = HashMap::default();
        let keys: Vec<_> = self.clauses.iter().map(|clause| clause.key).collect();
        if keys.iter().filter(|key| key.is_none()).count() > MAX_ANY {
            return;
        }
        for key in keys.iter().flatten() {
            lists.entry(*key).or_default();
        }
        let mut others = Vec::new();
        for (n, key) in (0..).zip(&keys) {
            match key {
                Some(key) => lists.entry(*key).or_default().push(n),
                None => {
                    others.push(n);
                    lists.values_mut().for_each(|list| list.push(n));
                }
            }
        }
        let by_key = lists.into_iter().map(|(key, list)| (key, list.into())).collect();
        self.index = Some(Index { by_key, others: others.into() });
    }

    /// Returns the next clause that may match, at a position or behind it, and the position behind that clause.
    pub(crate) fn next(&self, key: Option<Key>, from: usize) -> Option<(&Clause, usize)> {
        match (&self.index, key) {
            (Some(index), Some(key)) => {
                let list = index.by_key.get(&key).unwrap_or(&index.others);
                list.get(from).map(|n| (&self.clauses[*n as usize], from + 1))
            }
            (_, key) => {
                let mut clauses = self.clauses.iter().enumerate().skip(from);
                let may_match = |clause: &Clause| match (key, clause.key) {
                    (Some(key), Some(known)) => key == known,
                    _ => true,
                };
                let (n, clause) = clauses.find(|(_, clause)| may_match(clause))?;
                Some((clause, n + 1))
            }
        }
    }
}

impl Store {
    /// Builds a term of a clause, whose variables begin at an address.
    pub(crate) fn build(&mut self, shape: &Shape, variables: u32) -> Result<Cell, Beyond> {
        match shape {
            Shape::Constant(cell) => Ok(*cell),
            Shape::Variable(n) => Ok(self.value(Cell::Variable(variables + n))),
            Shape::Compound(name, args) => {
                let at = self.push(Cell::Functor(*name, args.len() as u32))?;
                let first = self.variables(args.len() as u32)?;
                for (n, arg) in (first..).zip(args) {
                    let cell = self.build(arg, variables)?;
                    self.set(n, cell);
                }
                Ok(Cell::Compound(at))
            }
            Shape::List(items, tail) => self.build_list(items, tail, variables),
        }
    }

    /// Builds a list.
    pub(crate) fn build_list(
        &mut self,
        items: &[Shape],
        tail: &Shape,
        variables: u32,
    ) -> Result<Cell, Beyond> {
        let mut list = self.build(tail, variables)?;
        for item in items.iter().rev() {
            let head = self.build(item, variables)?;
            list = self.list(head, list)?;
        }
        Ok(list)
    }
}
