//! Predicates that have at most one solution. They throw the errors that programs catch, and leave the others to the machine.

use crate::dialect::Dialect;
use crate::program::Builtin;
use crate::stop::{Beyond, Stop};
use crate::store::{CELL, Cell, EMPTY, Kind, Reason, Sorting, Store};
use std::cmp::Ordering;
use std::collections::HashSet;
use synod_term::{MAX_ARITY, Term};

/// Items of a list that is sorted or measured here.
const MAX_ITEMS: usize = 1 << 20;

impl Store {
    /// Whether a predicate holds for arguments at an address, which it may bind.
    pub(crate) fn test(&mut self, builtin: Builtin, arguments: u32) -> Result<bool, Stop> {
        let raw = |store: &Self, n: u32| store.at(arguments + n);
        let a = self.value(raw(self, 0));
        Ok(match builtin {
            Builtin::Var => matches!(a, Cell::Variable(_)),
            Builtin::Nonvar => !matches!(a, Cell::Variable(_)),
            Builtin::Atom => matches!(a, Cell::Atom(_)),
            Builtin::Integer => self.kind(a) == Kind::Integer,
            Builtin::Float => self.kind(a) == Kind::Float,
            Builtin::Number => matches!(a, Cell::Integer(_) | Cell::Float(_) | Cell::Number(_)),
            Builtin::Atomic => is_atomic(a),
            Builtin::Compound => is_compound(a),
            Builtin::Callable => matches!(a, Cell::Atom(_)) || is_compound(a),
            Builtin::Identical => self.are_identical(a, raw(self, 1))?,
            Builtin::NotIdentical => !self.are_identical(a, raw(self, 1))?,
            Builtin::Before => self.compare(a, raw(self, 1))? == Ordering::Less,
            Builtin::NotAfter => self.compare(a, raw(self, 1))? != Ordering::Greater,
            Builtin::After => self.compare(a, raw(self, 1))? == Ordering::Greater,
            Builtin::NotBefore => self.compare(a, raw(self, 1))? != Ordering::Less,
            Builtin::NotUnifiable => {
                let level = self.level();
                let is_unifiable = self.unify(a, raw(self, 1))?;
                self.return_to(level);
                !is_unifiable
            }
            Builtin::Compare => {
                let is_order =
                    matches!(a, Cell::Atom(name) if matches!(self.name(name), "<" | "=" | ">"));
                if !is_order && !matches!(a, Cell::Variable(_)) {
                    return Err(Stop::Beyond);
                }
                let order = match self.compare(raw(self, 1), raw(self, 2))? {
                    Ordering::Less => "<",
                    Ordering::Equal => "=",
                    Ordering::Greater => ">",
                };
                let order = Cell::Atom(self.symbol(order));
                self.unify(a, order)?
            }
            Builtin::Functor => self.functor(a, raw(self, 1), raw(self, 2))?,
            Builtin::Arg => {
                let (Cell::Integer(n), compound) = (a, self.value(raw(self, 1))) else {
                    return Err(Stop::Beyond);
                };
                let (_, args) = self.decomposed(compound).ok_or(Beyond)?;
                match usize::try_from(n).ok().and_then(|n| args.get(n.checked_sub(1)?)) {
                    Some(arg) => self.unify(*arg, raw(self, 2))?,
                    None if n < 0 => return Err(Stop::Beyond),
                    None => false,
                }
            }
            Builtin::MayBeList => {
                self.may_be_list(a)?;
                true
            }
            Builtin::Univ => self.univ(a, raw(self, 1))?,
            Builtin::Length => match (self.skip_list(a)?, self.value(raw(self, 1))) {
                ((len, EMPTY), known @ (Cell::Variable(_) | Cell::Integer(0..))) => {
                    self.unify(known, Cell::Integer(len as i64))?
                }
                ((len, tail @ Cell::Variable(_)), Cell::Integer(wanted))
                    if (len..MAX_ITEMS).contains(&(wanted as usize)) =>
                {
                    let count = (wanted as usize - len) as u32;
                    self.spend(count as usize)?;
                    let first = self.variables(count)?;
                    let items: Vec<_> = (first..first + count).map(Cell::Variable).collect();
                    let rest = self.list_of(&items, EMPTY)?;
                    self.unify(tail, rest)?
                }
                _ => return Err(Stop::Beyond),
            },
            Builtin::AtomLength => {
                let Cell::Atom(name) = a else { return Err(self.no_atom(a, "atom_length")) };
                let len = Cell::Integer(self.name(name).chars().count() as i64);
                match self.value(raw(self, 1)) {
                    known @ (Cell::Variable(_) | Cell::Integer(0..)) => self.unify(known, len)?,
                    _ => return Err(Stop::Beyond),
                }
            }
            Builtin::AtomChars => match (a, self.value(raw(self, 1))) {
                (Cell::Atom(name), chars) => {
                    self.may_be_list(chars)?;
                    // An item that is no character is an error.
                    if !self.may_be_text(chars) {
                        return Err(Stop::Beyond);
                    }
                    let name = self.name(name).to_owned();
                    self.unify_text(chars, &name)?
                }
                (_, Cell::Variable(_)) => return Err(self.no_atom(a, "atom_chars")),
                (Cell::Variable(_), chars) => {
                    let name = self.chars(chars).ok_or(Beyond)?;
                    self.unify_atom(a, &name)?
                }
                _ => return Err(Stop::Beyond),
            },
            Builtin::Sort | Builtin::KeySort => {
                self.may_be_list(raw(self, 1))?;
                let (items, is_by_key) = (self.items(a)?, builtin == Builtin::KeySort);
                let pair = Cell::Functor(self.symbol("-"), 2);
                let is_pair = |item: &Cell| matches!(self.value(*item), Cell::Compound(at) if self.at(at) == pair);
                if is_by_key && !items.iter().all(is_pair) {
                    return Err(Stop::Beyond);
                }
                let sorted =
                    self.sorted(items, if is_by_key { Sorting::BY_KEY } else { Sorting::SET })?;
                let sorted = self.list_of(&sorted, EMPTY)?;
                let is_same = self.unify(sorted, raw(self, 1))?;
                // In the result, too, an item that is no pair may be an error.
                if is_by_key && !is_same {
                    return Err(Stop::Beyond);
                }
                is_same
            }
        })
    }

    /// Returns the error of a predicate whose first of two arguments has to be an atom.
    fn no_atom(&self, term: Cell, predicate: &str) -> Stop {
        let formal = match (term, self.export(term)) {
            (Cell::Variable(_), _) => Term::atom("instantiation_error"),
            // Other dialects take any text.
            (Cell::Integer(_) | Cell::Float(_) | Cell::Text(..), Ok(culprit))
                if self.dialect == Dialect::Scryer =>
            {
                Term::structure("type_error", [Term::atom("atom"), culprit])
            }
            _ => return Stop::Beyond,
        };
        Stop::error(formal, predicate, 2)
    }

    /// Returns the length of a list, and what it ends with.
    pub(crate) fn skip_list(&mut self, list: Cell) -> Result<(usize, Cell), Beyond> {
        let mut rest = self.value(list);
        for len in 0..MAX_ITEMS {
            let end = match rest {
                Cell::List(at) => {
                    rest = self.value(self.at(at + 1));
                    continue;
                }
                Cell::Text(text, from) => (len + self.rest(text, from).chars().count(), EMPTY),
                _ => (len, rest),
            };
            return self.spend(end.0).map(|()| end);
        }
        Err(self.give_up(Reason::Memory))
    }

    /// Returns the variables of a term in the order of their first occurrence.
    pub(crate) fn variables_of(&mut self, term: Cell) -> Result<Vec<Cell>, Beyond> {
        let (mut found, mut seen, mut parts) = (Vec::new(), HashSet::new(), vec![term]);
        for steps in 0..MAX_ITEMS {
            match parts.pop().map(|part| self.value(part)) {
                None => return self.spend(steps).map(|()| found),
                Some(variable @ Cell::Variable(at)) if seen.insert(at) => found.push(variable),
                Some(Cell::List(at)) => parts.extend([self.at(at + 1), self.at(at)]),
                Some(Cell::Compound(at)) if parts.len() < MAX_ITEMS => {
                    parts.extend((1..=self.functor_at(at).1).rev().map(|n| self.at(at + n)));
                }
                Some(Cell::Compound(_)) => break,
                Some(_) => {}
            }
        }
        Err(self.give_up(Reason::Depth))
    }

    /// Returns an error if a term is neither a list nor can become one.
    pub(crate) fn may_be_list(&mut self, term: Cell) -> Result<(), Beyond> {
        match self.skip_list(term)?.1 {
            EMPTY | Cell::Variable(_) => Ok(()),
            _ => Err(Beyond),
        }
    }

    /// Whether the items of a finite list are characters or variables.
    fn may_be_text(&self, list: Cell) -> bool {
        let mut rest = self.value(list);
        while let Cell::List(at) = rest {
            match self.value(self.at(at)) {
                Cell::Variable(_) => {}
                Cell::Atom(name) if self.name(name).chars().count() == 1 => {}
                _ => return false,
            }
            rest = self.value(self.at(at + 1));
        }
        true
    }

    /// Returns the items of a proper list.
    pub(crate) fn items(&mut self, list: Cell) -> Result<Vec<Cell>, Beyond> {
        let (mut items, mut rest) = (Vec::new(), self.value(list));
        while let Some((head, tail)) = self.parts(rest) {
            if items.len() >= MAX_ITEMS {
                return Err(Beyond);
            }
            items.push(head);
            rest = self.value(tail);
        }
        self.spend(items.len())?;
        if rest == EMPTY { Ok(items) } else { Err(Beyond) }
    }

    pub(crate) fn list_of(&mut self, items: &[Cell], mut tail: Cell) -> Result<Cell, Beyond> {
        for item in items.iter().rev() {
            tail = self.list(*item, tail)?;
        }
        Ok(tail)
    }

    /// Returns the name and the arguments of a compound that is no list.
    pub(crate) fn functor_of(&self, compound: Cell) -> Option<(u32, Vec<Cell>)> {
        let Cell::Compound(at) = compound else { return None };
        let Cell::Functor(name, arity) = self.at(at) else { return None };
        Some((name, (1..=arity).map(|n| self.at(at + n)).collect()))
    }

    /// The same for any compound. A string is a list, and a list is its head and its tail under one name.
    fn decomposed(&mut self, compound: Cell) -> Option<(u32, Vec<Cell>)> {
        match self.parts(compound) {
            Some((head, tail)) => Some((CELL, vec![head, tail])),
            None => self.functor_of(compound),
        }
    }

    fn functor(&mut self, term: Cell, name: Cell, arity: Cell) -> Result<bool, Beyond> {
        let (own, count) = match term {
            Cell::Variable(_) => {
                let (Cell::Atom(functor), Cell::Integer(count)) =
                    (self.value(name), self.value(arity))
                else {
                    return Err(Beyond);
                };
                let count = u32::try_from(count).map_err(|_| Beyond)?;
                if count as usize > MAX_ARITY {
                    return Err(Beyond);
                }
                let built = match count {
                    0 => Cell::Atom(functor),
                    count => {
                        let first = self.variables(count)?;
                        let args: Vec<_> = (first..first + count).map(Cell::Variable).collect();
                        self.compound(functor, &args)?
                    }
                };
                return self.unify(term, built);
            }
            term if is_atomic(term) => (term, 0),
            term => {
                let (name, args) = self.decomposed(term).ok_or(Beyond)?;
                (Cell::Atom(name), args.len() as i64)
            }
        };
        Ok(self.unify(own, name)? && self.unify(Cell::Integer(count), arity)?)
    }

    fn univ(&mut self, term: Cell, list: Cell) -> Result<bool, Beyond> {
        // What cannot be the parts of a term is an error, also for a term that is there.
        if !matches!(self.skip_list(list)?.1, Cell::Variable(_)) {
            let items = self.items(list)?;
            let name = self.value(*items.first().ok_or(Beyond)?);
            let is_name = matches!(name, Cell::Atom(_) | Cell::Variable(_));
            if !is_name && (items.len() > 1 || !is_atomic(name)) {
                return Err(Beyond);
            }
        }
        let parts = match term {
            Cell::Variable(_) => {
                let items = self.items(list)?;
                let (name, args) = items.split_first().ok_or(Beyond)?;
                let built = match self.value(*name) {
                    name if args.is_empty() && is_atomic(name) => name,
                    Cell::Atom(name) if !args.is_empty() && args.len() <= MAX_ARITY => {
                        self.compound(name, args)?
                    }
                    _ => return Err(Beyond),
                };
                return self.unify(term, built);
            }
            term if is_atomic(term) => vec![term],
            term => {
                let (name, args) = self.decomposed(term).ok_or(Beyond)?;
                std::iter::once(Cell::Atom(name)).chain(args).collect()
            }
        };
        let parts = self.list_of(&parts, EMPTY)?;
        self.unify(parts, list)
    }
}

fn is_atomic(cell: Cell) -> bool {
    matches!(
        cell,
        Cell::Integer(_) | Cell::Float(_) | Cell::Atom(_) | Cell::Number(_) | Cell::String(_)
    )
}

fn is_compound(cell: Cell) -> bool {
    matches!(cell, Cell::Compound(_) | Cell::List(_) | Cell::Text(..))
}
