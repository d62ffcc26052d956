//! Terms while a goal runs: cells, which are freed on backtracking.

use crate::dialect::Dialect;
use crate::stop::Beyond;
use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;
use synod_term::Term;

/// The most cells, which take 16 bytes each.
const MAX_CELLS: usize = 4 << 20;
/// The steps of one unification or comparison. Cyclic terms have no end.
const MAX_STEPS: usize = 1 << 24;
/// The most parts of a term that leaves the store. A longer one cannot be encoded.
const MAX_PARTS: usize = 1 << 20;
/// Its levels. They are read recursively.
const MAX_LEVELS: usize = 250;
/// Atoms that are kept from one goal to the next, beside those of the program.
const MAX_ATOMS: usize = 1 << 16;
/// Cells that stay allocated from one goal to the next.
const KEPT_CELLS: usize = 1 << 16;

/// The number of an atom's name.
pub(crate) type Symbol = u32;

/// The atom `[]`.
pub(crate) const EMPTY: Cell = Cell::Atom(0);
/// Compounds with these names and two arguments are lists and numbers in Scryer.
const CELL: Symbol = 1;
const RDIV: Symbol = 2;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Cell {
    /// A variable, by the address of its cell. That one holds the same if the variable is unbound.
    Variable(u32),
    Integer(i64),
    Float(f64),
    Atom(Symbol),
    /// A compound, by the address of its `Functor`, which its arguments follow.
    Compound(u32),
    Functor(Symbol, u32),
    /// A list, by the address of its head, which its tail follows.
    List(u32),
    /// A list of characters: a text from one of its bytes on, which is not its end.
    Text(u32, u32),
    /// A large integer or a rational.
    Number(u32),
}

/// How far the store was filled at some time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Level {
    cells: usize,
    trail: usize,
    texts: usize,
    numbers: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Store {
    pub(crate) dialect: Dialect,
    cells: Vec<Cell>,
    /// The variables that were bound, in this order.
    trail: Vec<u32>,
    texts: Vec<Arc<str>>,
    numbers: Vec<Term>,
    names: Vec<Arc<str>>,
    symbols: HashMap<Arc<str>, Symbol>,
    /// What belongs to the program.
    program: Level,
    program_names: usize,
}

impl Store {
    pub(crate) fn new(dialect: Dialect) -> Self {
        let mut store = Self { dialect, ..Self::default() };
        for name in ["[]", ".", "rdiv"] {
            store.symbol(name);
        }
        store
    }

    /// Keeps all that there is now: it belongs to the program.
    pub(crate) fn end_program(&mut self) {
        self.program = self.level();
        self.program_names = self.names.len();
    }

    /// Frees what the last goal has left.
    pub(crate) fn clear(&mut self) {
        self.return_to(self.program);
        self.cells.shrink_to(KEPT_CELLS);
        self.trail.shrink_to(KEPT_CELLS);
        if self.names.len() > self.program_names + MAX_ATOMS {
            for name in self.names.drain(self.program_names..) {
                self.symbols.remove(&name);
            }
        }
    }

    pub(crate) fn symbol(&mut self, name: &str) -> Symbol {
        if let Some(symbol) = self.symbols.get(name) {
            return *symbol;
        }
        let symbol = u32::try_from(self.names.len()).unwrap_or(u32::MAX);
        let name: Arc<str> = name.into();
        self.names.push(name.clone());
        self.symbols.insert(name, symbol);
        symbol
    }

    pub(crate) fn name(&self, symbol: Symbol) -> &str {
        &self.names[symbol as usize]
    }

    pub(crate) fn level(&self) -> Level {
        Level {
            cells: self.cells.len(),
            trail: self.trail.len(),
            texts: self.texts.len(),
            numbers: self.numbers.len(),
        }
    }

    /// Whether no variable was bound since a level.
    pub(crate) fn is_unbound_since(&self, level: Level) -> bool {
        self.trail.len() == level.trail
    }

    /// Undoes all that was done since a level.
    pub(crate) fn return_to(&mut self, level: Level) {
        for at in self.trail.drain(level.trail..) {
            if let Some(cell) = self.cells.get_mut(at as usize) {
                *cell = Cell::Variable(at);
            }
        }
        self.cells.truncate(level.cells);
        self.texts.truncate(level.texts);
        self.numbers.truncate(level.numbers);
    }

    /// Returns what a cell stands for: an unbound variable, or no variable.
    pub(crate) fn value(&self, mut cell: Cell) -> Cell {
        while let Cell::Variable(at) = cell {
            let next = self.cells[at as usize];
            if next == cell {
                break;
            }
            cell = next;
        }
        cell
    }

    pub(crate) fn at(&self, address: u32) -> Cell {
        self.cells[address as usize]
    }

    pub(crate) fn set(&mut self, address: u32, cell: Cell) {
        self.cells[address as usize] = cell;
    }

    /// Returns the address of the next cell.
    pub(crate) fn next(&self) -> Result<u32, Beyond> {
        match self.cells.len() < MAX_CELLS {
            // It is below the most cells.
            true => Ok(self.cells.len() as u32),
            false => Err(Beyond),
        }
    }

    /// Adds unbound variables, and returns the address of the first.
    pub(crate) fn variables(&mut self, count: u32) -> Result<u32, Beyond> {
        let first = self.next()?;
        self.cells.extend((first..first + count).map(Cell::Variable));
        Ok(first)
    }

    pub(crate) fn push(&mut self, cell: Cell) -> Result<u32, Beyond> {
        let at = self.next()?;
        self.cells.push(cell);
        Ok(at)
    }

    pub(crate) fn list(&mut self, head: Cell, tail: Cell) -> Result<Cell, Beyond> {
        let at = self.push(head)?;
        self.cells.push(tail);
        Ok(Cell::List(at))
    }

    pub(crate) fn compound(&mut self, name: Symbol, args: &[Cell]) -> Result<Cell, Beyond> {
        if args.len() == 2 && matches!(name, CELL | RDIV) {
            return Err(Beyond);
        }
        let at = self.push(Cell::Functor(name, args.len() as u32))?;
        self.cells.extend_from_slice(args);
        Ok(Cell::Compound(at))
    }

    pub(crate) fn text(&mut self, text: &str) -> Cell {
        if text.is_empty() {
            return EMPTY;
        }
        self.texts.push(text.into());
        Cell::Text(self.texts.len() as u32 - 1, 0)
    }

    /// Returns the rest of a text.
    pub(crate) fn rest(&self, text: u32, from: u32) -> &str {
        &self.texts[text as usize][from as usize..]
    }

    /// Returns the head and the tail of a list that is not empty.
    pub(crate) fn parts(&mut self, list: Cell) -> Option<(Cell, Cell)> {
        match list {
            Cell::List(at) => Some((self.at(at), self.at(at + 1))),
            Cell::Text(text, from) => {
                let whole = self.texts[text as usize].clone();
                let rest = &whole[from as usize..];
                let len = rest.chars().next().map_or(0, char::len_utf8);
                let tail = match rest.len() > len {
                    true => Cell::Text(text, from + len as u32),
                    false => EMPTY,
                };
                Some((Cell::Atom(self.symbol(&rest[..len])), tail))
            }
            _ => None,
        }
    }

    fn bind(&mut self, variable: u32, cell: Cell) {
        self.cells[variable as usize] = cell;
        self.trail.push(variable);
    }

    pub(crate) fn unify(&mut self, a: Cell, b: Cell) -> Result<bool, Beyond> {
        let mut pending = Vec::new();
        let (mut a, mut b) = (a, b);
        for _ in 0..MAX_STEPS {
            match (self.value(a), self.value(b)) {
                (Cell::Variable(x), Cell::Variable(y)) => {
                    // The newer one, which is freed earlier.
                    if x != y {
                        self.bind(x.max(y), Cell::Variable(x.min(y)));
                    }
                }
                (Cell::Variable(x), value) | (value, Cell::Variable(x)) => self.bind(x, value),
                (Cell::Compound(x), Cell::Compound(y)) if x != y => {
                    let functor = self.at(x);
                    if functor != self.at(y) {
                        return Ok(false);
                    }
                    if let Cell::Functor(_, arity) = functor {
                        let args = (1..=arity).rev();
                        pending.extend(args.map(|n| (self.at(x + n), self.at(y + n))));
                    }
                }
                (Cell::Text(t, i), Cell::Text(u, j)) => {
                    if self.rest(t, i) != self.rest(u, j) {
                        return Ok(false);
                    }
                }
                (x @ (Cell::List(_) | Cell::Text(..)), y @ (Cell::List(_) | Cell::Text(..))) => {
                    if x != y
                        && let (Some((head, tail)), Some((other, rest))) =
                            (self.parts(x), self.parts(y))
                    {
                        pending.push((tail, rest));
                        pending.push((head, other));
                    }
                }
                (Cell::Number(x), Cell::Number(y)) => {
                    if self.numbers[x as usize] != self.numbers[y as usize] {
                        return Ok(false);
                    }
                }
                (x, y) => {
                    if x != y {
                        return Ok(false);
                    }
                }
            }
            match pending.pop() {
                Some(next) => (a, b) = next,
                None => return Ok(true),
            }
        }
        Err(Beyond)
    }

    /// Compares by the standard order of terms. The order of variables is the machine's.
    pub(crate) fn compare(&mut self, a: Cell, b: Cell) -> Result<Ordering, Beyond> {
        let mut pending = vec![(a, b)];
        for _ in 0..MAX_STEPS {
            let Some((a, b)) = pending.pop() else { return Ok(Ordering::Equal) };
            let (a, b) = (self.value(a), self.value(b));
            if a == b {
                continue;
            }
            let order = match (a, b) {
                (Cell::Integer(x), Cell::Integer(y)) => x.cmp(&y),
                (Cell::Atom(x), Cell::Atom(y)) => self.name(x).cmp(self.name(y)),
                (Cell::Number(x), Cell::Number(y))
                    if self.numbers[x as usize] == self.numbers[y as usize] =>
                {
                    Ordering::Equal
                }
                (Cell::Variable(_) | Cell::Float(_) | Cell::Number(_), _)
                | (_, Cell::Variable(_) | Cell::Float(_) | Cell::Number(_)) => {
                    return Err(Beyond);
                }
                (Cell::Integer(_), _)
                | (Cell::Atom(_), Cell::Compound(_) | Cell::List(_) | Cell::Text(..)) => {
                    Ordering::Less
                }
                (_, Cell::Integer(_)) | (_, Cell::Atom(_)) => Ordering::Greater,
                (Cell::Compound(x), Cell::Compound(y)) => {
                    let (Cell::Functor(f, n), Cell::Functor(g, m)) = (self.at(x), self.at(y))
                    else {
                        return Err(Beyond);
                    };
                    let args = (1..=n.min(m)).rev();
                    pending.extend(args.map(|n| (self.at(x + n), self.at(y + n))));
                    n.cmp(&m).then_with(|| self.name(f).cmp(self.name(g)))
                }
                (Cell::Text(t, i), Cell::Text(u, j)) => self.rest(t, i).cmp(self.rest(u, j)),
                (Cell::Compound(x), _) => self.compare_functor(x),
                (_, Cell::Compound(y)) => self.compare_functor(y).reverse(),
                _ => {
                    if let (Some((head, tail)), Some((other, rest))) =
                        (self.parts(a), self.parts(b))
                    {
                        pending.push((tail, rest));
                        pending.push((head, other));
                    }
                    Ordering::Equal
                }
            };
            if order != Ordering::Equal {
                return Ok(order);
            }
        }
        Err(Beyond)
    }

    /// Compares the functor of a compound with that of a list, which is never the same.
    fn compare_functor(&self, compound: u32) -> Ordering {
        match self.at(compound) {
            Cell::Functor(name, arity) => arity.cmp(&2).then_with(|| self.name(name).cmp(".")),
            _ => Ordering::Equal,
        }
    }
}

/// Conversion of terms.
impl Store {
    /// Adds a term. `variables` has the cells of those that it shares with others.
    pub(crate) fn import(
        &mut self,
        term: &Term,
        variables: &mut Vec<(u32, Cell)>,
    ) -> Result<Cell, Beyond> {
        Ok(match term {
            Term::Integer(n) => Cell::Integer(*n),
            Term::Float(f) => Cell::Float(*f),
            Term::Atom(name) => Cell::Atom(self.symbol(name)),
            Term::String(text) => self.text(text),
            Term::Big(_) | Term::Rational(_) => {
                self.numbers.push(term.clone());
                Cell::Number(self.numbers.len() as u32 - 1)
            }
            Term::Var(n) => match variables.iter().find(|(known, _)| known == n) {
                Some((_, cell)) => *cell,
                None => {
                    let cell = Cell::Variable(self.variables(1)?);
                    variables.push((*n, cell));
                    cell
                }
            },
            Term::List(items) => self.import_list(items, EMPTY, variables)?,
            Term::Partial(items, tail) => {
                let tail = self.import(tail, variables)?;
                self.import_list(items, tail, variables)?
            }
            Term::Compound(name, args) => {
                let args = args.iter().map(|arg| self.import(arg, variables));
                let args = args.collect::<Result<Vec<_>, _>>()?;
                let name = self.symbol(name);
                self.compound(name, &args)?
            }
        })
    }

    fn import_list(
        &mut self,
        items: &[Term],
        mut tail: Cell,
        variables: &mut Vec<(u32, Cell)>,
    ) -> Result<Cell, Beyond> {
        for item in items.iter().rev() {
            let head = self.import(item, variables)?;
            tail = self.list(head, tail)?;
        }
        Ok(tail)
    }

    /// Returns a cell as a term. Its variables are numbered by their addresses.
    pub(crate) fn export(&self, cell: Cell) -> Result<Term, Beyond> {
        let mut left = MAX_PARTS;
        self.export_below(cell, 0, &mut left)
    }

    fn export_below(&self, cell: Cell, depth: usize, left: &mut usize) -> Result<Term, Beyond> {
        *left = left.checked_sub(1).ok_or(Beyond)?;
        if depth > MAX_LEVELS {
            return Err(Beyond);
        }
        Ok(match self.value(cell) {
            Cell::Variable(at) => Term::Var(at),
            Cell::Integer(n) => Term::Integer(n),
            Cell::Float(f) => Term::float(f).map_err(|_| Beyond)?,
            Cell::Atom(name) => Term::atom(self.name(name)),
            Cell::Text(text, from) => Term::string(self.rest(text, from)),
            Cell::Number(n) => self.numbers[n as usize].clone(),
            Cell::Compound(at) => {
                let Cell::Functor(name, arity) = self.at(at) else { return Err(Beyond) };
                let args = (1..=arity).map(|n| self.export_below(self.at(at + n), depth + 1, left));
                let args = args.collect::<Result<Vec<_>, _>>()?;
                Term::compound(self.name(name), args).map_err(|_| Beyond)?
            }
            list @ Cell::List(_) => {
                let (mut items, mut rest) = (Vec::new(), list);
                while let Cell::List(at) = rest {
                    items.push(self.export_below(self.at(at), depth + 1, left)?);
                    rest = self.value(self.at(at + 1));
                }
                let tail = self.export_below(rest, depth + 1, left)?;
                Term::partial(items, tail)
            }
            Cell::Functor(..) => return Err(Beyond),
        })
    }
}
