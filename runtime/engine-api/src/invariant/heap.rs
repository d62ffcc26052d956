//! The terms of a running check. All work on them is counted, so that cyclic and huge ones end in an error.

use super::number::{Number, is_function, type_error};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use synod_term::Term;

/// The most cells of terms at a time.
const MAX_CELLS: usize = 1 << 22;
/// What is nested deeper leaves the heap as a variable.
const MAX_EXPORT_DEPTH: usize = 64;
const MAX_EXPRESSION_DEPTH: usize = 256;

static DOT: LazyLock<Arc<str>> = LazyLock::new(|| ".".into());

#[derive(Clone, Debug)]
pub(super) enum Cell {
    Free,
    Bound(usize),
    Number(Number),
    /// A name, the address of the first argument, and their number. An atom has none.
    Named(Arc<str>, usize, usize),
}

/// Errors are the formal terms of ISO Prolog.
#[derive(Debug, Default)]
pub(super) struct Heap {
    cells: Vec<Cell>,
    trail: Vec<usize>,
    /// The steps that are left.
    pub(super) steps: usize,
}

fn resource(what: &str) -> Term {
    Term::structure("resource_error", [Term::atom(what)])
}

pub(super) fn unbound() -> Term {
    Term::atom("instantiation_error")
}

pub(super) fn check_room(cells: usize) -> Result<(), Term> {
    if cells > MAX_CELLS { Err(resource("invariant_memory")) } else { Ok(()) }
}

/// Returns the cells of a term, for [`Heap::load`].
pub(super) fn cells_of(term: &Term) -> Vec<Cell> {
    let mut heap = Heap::default();
    heap.import(term);
    heap.cells
}

impl Heap {
    pub(super) fn spend(&mut self, steps: usize) -> Result<(), Term> {
        self.steps = self.steps.checked_sub(steps).ok_or_else(|| resource("invariant_steps"))?;
        check_room(self.cells.len())
    }

    pub(super) fn mark(&self) -> (usize, usize) {
        (self.cells.len(), self.trail.len())
    }

    pub(super) fn undo(&mut self, (cells, trail): (usize, usize)) {
        self.trail.drain(trail..).for_each(|at| self.cells[at] = Cell::Free);
        self.cells.truncate(cells);
    }

    pub(super) fn push(&mut self, cell: Cell) -> usize {
        self.cells.push(cell);
        self.cells.len() - 1
    }

    fn resolve(&self, mut at: usize) -> usize {
        while let Cell::Bound(to) = self.cells[at] {
            at = to;
        }
        at
    }

    pub(super) fn get(&self, at: usize) -> &Cell {
        &self.cells[self.resolve(at)]
    }

    /// Returns the address of the first argument, if the term has this functor.
    pub(super) fn arguments(&self, at: usize, name: &str, arity: usize) -> Option<usize> {
        let Cell::Named(known, first, len) = self.get(at) else { return None };
        (**known == *name && *len == arity).then_some(*first)
    }

    pub(super) fn named(&mut self, name: Arc<str>, args: impl IntoIterator<Item = usize>) -> usize {
        let first = self.cells.len();
        self.cells.extend(args.into_iter().map(Cell::Bound));
        self.push(Cell::Named(name, first, self.cells.len() - first))
    }

    pub(super) fn list(&mut self, items: &[usize]) -> usize {
        let list = self.push(Cell::Free);
        let end = items.iter().fold(list, |at, item| self.link(at, Cell::Bound(*item)));
        self.cells[end] = Cell::Named("[]".into(), 0, 0);
        list
    }

    /// Makes a cell a list with this head, and returns the address of its tail.
    fn link(&mut self, at: usize, head: Cell) -> usize {
        self.cells[at] = Cell::Named(Arc::clone(&DOT), self.push(head), 2);
        self.push(Cell::Free)
    }

    /// Returns the items of a list, and what follows them.
    pub(super) fn walk(&mut self, mut at: usize) -> Result<(Vec<usize>, usize), Term> {
        let mut items = Vec::new();
        while let Some(head) = self.arguments(at, ".", 2) {
            self.spend(1).and(check_room(items.len()))?;
            items.push(head);
            at = head + 1;
        }
        Ok((items, at))
    }

    pub(super) fn items(&mut self, list: usize) -> Result<Vec<usize>, Term> {
        let (items, tail) = self.walk(list)?;
        self.arguments(tail, "[]", 0).map(|_| items).ok_or_else(|| self.expected("list", tail))
    }

    /// Returns the error for a term of another type.
    pub(super) fn expected(&mut self, kind: &str, at: usize) -> Term {
        match self.export(at) {
            Ok(Term::Var(_)) => unbound(),
            Ok(culprit) => type_error(kind, culprit),
            Err(error) => error,
        }
    }

    pub(super) fn import(&mut self, term: &Term) -> usize {
        let root = self.push(Cell::Free);
        let (mut pending, mut variables) = (vec![(term, root)], BTreeMap::new());
        while let Some((term, mut at)) = pending.pop() {
            let cell = match term {
                Term::Var(n) => match *variables.entry(*n).or_insert(at) {
                    first if first == at => Cell::Free,
                    first => Cell::Bound(first),
                },
                Term::Atom(name) => Cell::Named((**name).into(), 0, 0),
                Term::Compound(name, args) => {
                    let first = self.cells.len();
                    pending.extend(args.iter().map(|arg| (arg, self.push(Cell::Free))));
                    Cell::Named((**name).into(), first, args.len())
                }
                Term::String(text) => {
                    for char in text.split_inclusive(|_| true) {
                        at = self.link(at, Cell::Named(char.into(), 0, 0));
                    }
                    Cell::Named("[]".into(), 0, 0)
                }
                Term::List(items) | Term::Partial(items, _) => {
                    for item in items {
                        at = self.link(at, Cell::Free);
                        pending.push((item, at - 1));
                    }
                    if let Term::Partial(_, tail) = term {
                        pending.push((tail, at));
                    }
                    Cell::Named("[]".into(), 0, 0)
                }
                number => Number::of(number).map_or(Cell::Free, Cell::Number),
            };
            self.cells[at] = cell;
        }
        root
    }

    /// Returns a term that is at least as general.
    pub(super) fn export(&mut self, at: usize) -> Result<Term, Term> {
        self.export_within(at, MAX_EXPORT_DEPTH, &mut 0)
    }

    fn export_within(&mut self, at: usize, depth: usize, size: &mut usize) -> Result<Term, Term> {
        let at = self.resolve(at);
        *size += 1 + weight(&self.cells[at]);
        self.spend(1).and(check_room(*size))?;
        let mut part = |heap: &mut Self, at| heap.export_within(at, depth - 1, size);
        Ok(match self.cells[at].clone() {
            Cell::Number(number) => number.term(),
            Cell::Named(name, _, 0) => Term::atom(&*name),
            Cell::Named(name, _, 2) if depth > 0 && &*name == "." => {
                let (items, tail) = self.walk(at)?;
                let items = items.into_iter().map(|at| part(self, at)).collect::<Result<_, _>>()?;
                Term::partial(items, part(self, tail)?)
            }
            Cell::Named(name, first, len) if depth > 0 => {
                let args = (first..first + len).map(|at| part(self, at));
                Term::compound(&*name, args.collect::<Result<_, _>>()?)
                    .map_err(|_| resource("term_size"))?
            }
            _ => Term::Var(at as u32),
        })
    }

    /// Appends a copy of a term to cells that outlast backtracking, and returns its address among them.
    pub(super) fn save(&mut self, at: usize, to: &mut Vec<Cell>) -> Result<usize, Term> {
        let (root, mut variables) = (to.len(), BTreeMap::new());
        to.push(Cell::Bound(at));
        // From `next` on, cells still point into the heap.
        let mut next = root;
        while let Some(&Cell::Bound(from)) = to.get(next) {
            self.spend(1 + weight(self.get(from))).and(check_room(to.len()))?;
            to[next] = match self.get(from) {
                Cell::Named(name, first, len) => {
                    to.extend((*first..first + len).map(Cell::Bound));
                    Cell::Named(Arc::clone(name), to.len() - len, *len)
                }
                Cell::Free => match *variables.entry(self.resolve(from)).or_insert(next) {
                    first if first == next => Cell::Free,
                    first => Cell::Bound(first),
                },
                cell => cell.clone(),
            };
            next += 1;
        }
        Ok(root)
    }

    /// Adds saved cells, and returns the address of the first.
    pub(super) fn load(&mut self, cells: &[Cell]) -> Result<usize, Term> {
        let base = self.cells.len();
        self.cells.extend(cells.iter().map(|cell| match cell {
            Cell::Bound(at) => Cell::Bound(base + at),
            Cell::Named(name, first, len) => Cell::Named(Arc::clone(name), base + first, *len),
            cell => cell.clone(),
        }));
        self.spend(1 + cells.len() / 8).map(|()| base)
    }

    pub(super) fn unify(&mut self, a: usize, b: usize) -> Result<bool, Term> {
        Ok(self.difference(a, b, true)?.is_eq())
    }

    /// Compares by the standard order of ISO Prolog.
    pub(super) fn compare(&mut self, a: usize, b: usize) -> Result<Ordering, Term> {
        self.difference(a, b, false)
    }

    fn difference(&mut self, a: usize, b: usize, binds: bool) -> Result<Ordering, Term> {
        let (mut pending, mut first) = (Vec::new(), Some((a, b)));
        while let Some((a, b)) = first.take().or_else(|| pending.pop()) {
            self.spend(1).and(check_room(pending.len()))?;
            let (a, b) = (self.resolve(a), self.resolve(b));
            let order = match (&self.cells[a], &self.cells[b]) {
                _ if a == b => continue,
                (Cell::Free, Cell::Free) if binds => self.bind(a.max(b), a.min(b)),
                (Cell::Free, _) if binds => self.bind(a, b),
                (_, Cell::Free) if binds => self.bind(b, a),
                (Cell::Free, Cell::Free) => a.cmp(&b),
                (Cell::Number(a), Cell::Number(b)) => {
                    b.is_float().cmp(&a.is_float()).then_with(|| a.compare(b))
                }
                (Cell::Named(f, a, m), Cell::Named(g, b, n)) => {
                    pending.extend((0..*m).rev().map(|i| (a + i, b + i)));
                    (m, f).cmp(&(n, g))
                }
                (Cell::Free, _) | (_, Cell::Named(..)) => Ordering::Less,
                _ => Ordering::Greater,
            };
            if order.is_ne() {
                return Ok(order);
            }
        }
        Ok(Ordering::Equal)
    }

    fn bind(&mut self, variable: usize, to: usize) -> Ordering {
        self.cells[variable] = Cell::Bound(to);
        self.trail.push(variable);
        Ordering::Equal
    }

    pub(super) fn evaluate(&mut self, at: usize, depth: usize) -> Result<Number, Term> {
        let value = match self.get(at).clone() {
            Cell::Number(number) => number,
            _ if depth > MAX_EXPRESSION_DEPTH => return Err(resource("term_depth")),
            Cell::Named(name, _, len) if !is_function(&name, len) => {
                let culprit = Term::structure("/", [Term::atom(&*name), Term::integer(len)]);
                return Err(type_error("evaluable", culprit));
            }
            Cell::Named(name, a, 1) => self.evaluate(a, depth + 1)?.unary(&name)?,
            Cell::Named(name, a, _) => {
                self.evaluate(a, depth + 1)?.binary(&name, &self.evaluate(a + 1, depth + 1)?)?
            }
            _ => return Err(unbound()),
        };
        self.spend(1 + value.bits() as usize / 8).map(|()| value)
    }
}

/// For how many further cells the contents of one count.
fn weight(cell: &Cell) -> usize {
    match cell {
        Cell::Named(name, ..) => name.len() / 32,
        Cell::Number(number) => number.bits() as usize / 256,
        Cell::Free | Cell::Bound(_) => 0,
    }
}
