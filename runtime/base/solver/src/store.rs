//! Terms while a goal runs: cells, which are freed on backtracking.

pub(crate) mod differences;
mod order;
mod saved;
mod terms;

use crate::dialect::Dialect;
use crate::number::Number;
use crate::stop::Beyond;
use ahash::HashMap;
use differences::Differences;
pub(crate) use order::{Kind, Sorting};
pub(crate) use saved::Saved;
use std::sync::Arc;

/// The most cells, which take 16 bytes each.
const MAX_CELLS: usize = 4 << 20;
/// The steps of one unification or comparison. Cyclic terms have no end.
const MAX_STEPS: usize = 1 << 24;
/// Atoms that are kept from one goal to the next, beside those of the program.
const MAX_ATOMS: usize = 1 << 16;
/// Cells that stay allocated from one goal to the next.
const KEPT_CELLS: usize = 1 << 16;

const ASCII_CHARS: usize = 128;

/// The number of an atom's name.
pub(crate) type Symbol = u32;

/// The atom `[]`.
pub(crate) const EMPTY: Cell = Cell::Atom(0);
/// The name of a list as a compound with two arguments.
pub(crate) const CELL: Symbol = 1;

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
    /// A string of SWI-Prolog, which is no list: a whole text.
    String(u32),
    /// A large integer, a rational, or a float that `==` on floats gets wrong: -0.0 and NaN, which only SWI-Prolog has.
    Number(u32),
}

/// Why the store has given up, for the error of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    Steps,
    Memory,
    /// A term is nested too deeply, or cyclic.
    Depth,
    /// A number is too large.
    Integer,
    /// The engine's result depends on something that the solver cannot know.
    Uncertain(&'static str),
}

/// How far the store was filled at some time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Level {
    cells: usize,
    trail: usize,
    texts: usize,
    numbers: usize,
    differences: differences::Count,
}

#[derive(Debug, Default)]
pub(crate) struct Store {
    pub(crate) dialect: Dialect,
    /// Whether it serves a check. No machine can take over then, and nobody sees the engine's warnings or the details of errors.
    pub(crate) is_check: bool,
    /// The work on terms since the last goal began, and how much of it is allowed.
    pub(crate) work: std::cell::Cell<u64>,
    pub(crate) max_work: Option<u64>,
    /// Why the store has last given up.
    pub(crate) reason: std::cell::Cell<Option<Reason>>,
    /// The texts of the first float that was ordered before a smaller number, and of that number.
    pub(crate) misorder: Option<[String; 2]>,
    cells: Vec<Cell>,
    /// The variables that were bound, in this order.
    trail: Vec<u32>,
    texts: Vec<Arc<str>>,
    numbers: Vec<Number>,
    differences: Differences,
    names: Vec<Arc<str>>,
    symbols: HashMap<Arc<str>, Symbol>,
    /// The symbols of the ASCII characters that have been met in strings, by their codes.
    chars: Vec<Option<Symbol>>,
    /// Room for the parts that a unification has yet to look at.
    unifying: Vec<(Cell, Cell)>,
    /// What belongs to the program.
    program: Level,
    program_names: usize,
}

impl Store {
    pub(crate) fn new(dialect: Dialect) -> Self {
        let mut store = Self { dialect, ..Self::default() };
        store.symbol("[]");
        store.symbol(if dialect == Dialect::Swi { "[|]" } else { "." });
        if dialect == Dialect::Swi {
            // There the empty list is not the atom '[]', which gets a symbol of its own.
            store.symbols.remove("[]");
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
        self.work.set(0);
        self.reason.set(None);
        self.cells.shrink_to(KEPT_CELLS);
        self.trail.shrink_to(KEPT_CELLS);
        self.unifying.shrink_to(KEPT_CELLS);
        if self.names.len() > self.program_names + MAX_ATOMS {
            for name in self.names.drain(self.program_names..) {
                self.symbols.remove(&name);
            }
            self.chars.clear();
        }
    }

    /// Notes why a goal cannot go on.
    pub(crate) fn give_up(&self, reason: Reason) -> Beyond {
        self.reason.set(Some(reason));
        Beyond
    }

    /// Counts work that one instruction does in proportion to its terms.
    #[inline]
    pub(crate) fn spend(&self, work: usize) -> Result<(), Beyond> {
        self.work.update(|done| done + work as u64);
        match self.max_work.is_some_and(|max| self.work.get() > max) {
            true => Err(self.give_up(Reason::Steps)),
            false => Ok(()),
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

    /// The same for a name of one character. Strings are taken apart often, so the common ones are not hashed again.
    fn char_symbol(&mut self, char: char) -> Symbol {
        if let Some(Some(symbol)) = self.chars.get(char as usize) {
            return *symbol;
        }
        let symbol = self.symbol(char.encode_utf8(&mut [0; 4]));
        if char.is_ascii() {
            self.chars.resize(ASCII_CHARS, None);
            self.chars[char as usize] = Some(symbol);
        }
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
            differences: self.differences.count(),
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
        self.differences.return_to(level.differences);
    }

    /// Returns what a cell stands for: an unbound variable, or no variable.
    pub(crate) fn value(&self, mut cell: Cell) -> Cell {
        while let Cell::Variable(at) = cell {
            match self.cells[at as usize] {
                Cell::Variable(same) if same == at => break,
                next => cell = next,
            }
        }
        cell
    }

    pub(crate) fn at(&self, address: u32) -> Cell {
        self.cells[address as usize]
    }

    /// Returns the name and the arity of the compound at an address.
    pub(crate) fn functor_at(&self, address: u32) -> (Symbol, u32) {
        match self.at(address) {
            Cell::Functor(name, arity) => (name, arity),
            _ => (CELL, 0),
        }
    }

    pub(crate) fn set(&mut self, address: u32, cell: Cell) {
        self.cells[address as usize] = cell;
    }

    /// Returns the address of the next cell.
    pub(crate) fn next(&self) -> Result<u32, Beyond> {
        match self.cells.len() < MAX_CELLS {
            // It is below the most cells.
            true => Ok(self.cells.len() as u32),
            false => Err(self.give_up(Reason::Memory)),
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

    /// Adds copies of the cells at some addresses.
    pub(crate) fn repeat(&mut self, first: u32, count: u32) {
        self.cells.extend_from_within(first as usize..(first + count) as usize);
    }

    pub(crate) fn list(&mut self, head: Cell, tail: Cell) -> Result<Cell, Beyond> {
        let at = self.push(head)?;
        self.cells.push(tail);
        Ok(Cell::List(at))
    }

    pub(crate) fn compound(&mut self, name: Symbol, args: &[Cell]) -> Result<Cell, Beyond> {
        if let (CELL, [head, tail]) = (name, args) {
            return self.list(*head, *tail);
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

    /// Adds a result of arithmetic.
    #[inline]
    pub(crate) fn number(&mut self, number: Number) -> Result<Cell, Beyond> {
        let number = match number {
            Number::Integer(n) => return Ok(Cell::Integer(n)),
            // Scryer has only one zero in its table of floats.
            Number::Float(f) if self.dialect != Dialect::Swi => return Ok(Cell::Float(f + 0.0)),
            Number::Float(f) if f.abs() > 0.0 || f.to_bits() == 0 => return Ok(Cell::Float(f)),
            Number::Ratio(_) => match number.simplified() {
                ratio @ Number::Ratio(_) => ratio,
                whole if self.is_check => return self.number(whole),
                // It is equal to the integer, but the machine's index and its functions on integers refuse it.
                _ => return Err(Beyond),
            },
            number => number,
        };
        // Its digits count towards the limit of memory.
        self.variables((number.bits() / 128) as u32)?;
        self.numbers.push(number);
        Ok(Cell::Number(self.numbers.len() as u32 - 1))
    }

    /// Returns the number that a value is.
    pub(crate) fn number_of(&self, value: Cell) -> Option<Number> {
        match value {
            Cell::Integer(n) => Some(Number::Integer(n)),
            Cell::Float(f) => Some(Number::Float(f)),
            Cell::Number(n) => Some(self.numbers[n as usize].clone()),
            _ => None,
        }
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
                let mut rest = self.rest(text, from).chars();
                let first = rest.next()?;
                let tail = match rest.as_str().is_empty() {
                    true => EMPTY,
                    false => Cell::Text(text, from + first.len_utf8() as u32),
                };
                Some((Cell::Atom(self.char_symbol(first)), tail))
            }
            _ => None,
        }
    }

    fn bind(&mut self, variable: u32, cell: Cell) {
        self.cells[variable as usize] = cell;
        self.trail.push(variable);
    }

    /// Unifies a variable of a clause with a value while the clause's head is matched. The variable is newer than every
    /// alternative, so backtracking frees it, and need not undo its binding.
    #[inline]
    pub(crate) fn unify_new(&mut self, variable: u32, value: Cell) -> Result<bool, Beyond> {
        let is_older = !matches!(value, Cell::Variable(at) if at >= variable);
        let is_free = matches!(self.at(variable), Cell::Variable(at) if at == variable);
        if is_free && is_older && self.differences.count().pending == 0 {
            self.set(variable, value);
            return Ok(true);
        }
        self.unify(Cell::Variable(variable), value)
    }

    /// Unifies two terms, unless that makes others equal which have to differ.
    #[inline]
    pub(crate) fn unify(&mut self, a: Cell, b: Cell) -> Result<bool, Beyond> {
        if self.differences.count().pending == 0 {
            return self.unify_freely(a, b);
        }
        let bound = self.trail.len();
        Ok(self.unify_freely(a, b)? && differences::wake(self, bound)?)
    }

    /// The same without regard to `dif/2`.
    fn unify_freely(&mut self, a: Cell, b: Cell) -> Result<bool, Beyond> {
        self.unifying.clear();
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
                        let at = |address: u32| self.cells[address as usize];
                        self.unifying.extend((1..=arity).rev().map(|n| (at(x + n), at(y + n))));
                    }
                }
                (x @ Cell::Text(..), y @ Cell::Text(..))
                | (x @ Cell::String(_), y @ Cell::String(_)) => {
                    if self.compare_texts(x, y)?.is_ne() {
                        return Ok(false);
                    }
                }
                (x @ (Cell::List(_) | Cell::Text(..)), y @ (Cell::List(_) | Cell::Text(..))) => {
                    if x != y
                        && let (Some((head, tail)), Some((other, rest))) =
                            (self.parts(x), self.parts(y))
                    {
                        self.unifying.extend([(tail, rest), (head, other)]);
                    }
                }
                (Cell::Number(x), Cell::Number(y)) => {
                    if !self.numbers[x as usize].is_same(&self.numbers[y as usize]) {
                        return Ok(false);
                    }
                }
                (x, y) => {
                    if x != y {
                        return Ok(false);
                    }
                }
            }
            match self.unifying.pop() {
                Some(next) => (a, b) = next,
                None => return Ok(true),
            }
            self.spend(1)?;
            if self.unifying.len() > MAX_CELLS {
                break;
            }
        }
        Err(self.give_up(Reason::Depth))
    }
}
