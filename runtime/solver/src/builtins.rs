//! Predicates that have at most one solution. Where the machine throws an error, it is left to it.

use crate::program::Builtin;
use crate::stop::Beyond;
use crate::store::{Cell, EMPTY, Store};
use std::cmp::Ordering;
use synod_term::MAX_ARITY;

/// Items of a list that is sorted or measured here.
const MAX_ITEMS: usize = 1 << 20;

impl Store {
    /// Whether a predicate holds for arguments at an address, which it may bind.
    pub(crate) fn test(&mut self, builtin: Builtin, arguments: u32) -> Result<bool, Beyond> {
        let raw = |store: &Self, n: u32| store.at(arguments + n);
        let a = self.value(raw(self, 0));
        Ok(match builtin {
            Builtin::Var => matches!(a, Cell::Variable(_)),
            Builtin::Nonvar => !matches!(a, Cell::Variable(_)),
            Builtin::Atom => matches!(a, Cell::Atom(_)),
            Builtin::Integer => match a {
                Cell::Number(_) => return Err(Beyond),
                a => matches!(a, Cell::Integer(_)),
            },
            Builtin::Number => matches!(a, Cell::Integer(_) | Cell::Float(_) | Cell::Number(_)),
            Builtin::Atomic => is_atomic(a),
            Builtin::Compound => is_compound(a),
            Builtin::Callable => matches!(a, Cell::Atom(_)) || is_compound(a),
            Builtin::Identical => self.is_identical(a, raw(self, 1))?,
            Builtin::NotIdentical => !self.is_identical(a, raw(self, 1))?,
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
                if !matches!(a, Cell::Variable(_)) {
                    return Err(Beyond);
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
                    return Err(Beyond);
                };
                let Some((_, args)) = self.functor_of(compound) else { return Err(Beyond) };
                match usize::try_from(n).ok().and_then(|n| args.get(n.checked_sub(1)?)) {
                    Some(arg) => self.unify(*arg, raw(self, 2))?,
                    None if n < 0 => return Err(Beyond),
                    None => false,
                }
            }
            Builtin::MayBeList => {
                self.may_be_list(a)?;
                true
            }
            Builtin::Univ => self.univ(a, raw(self, 1))?,
            Builtin::CopyTerm => {
                let copy = self.export(a)?;
                let copy = self.import(&copy, &mut Vec::new())?;
                self.unify(copy, raw(self, 1))?
            }
            Builtin::Length => {
                let items = self.items(a)?;
                let len = Cell::Integer(items.len() as i64);
                match self.value(raw(self, 1)) {
                    known @ (Cell::Variable(_) | Cell::Integer(0..)) => self.unify(known, len)?,
                    _ => return Err(Beyond),
                }
            }
            Builtin::AtomLength => {
                let Cell::Atom(name) = a else { return Err(Beyond) };
                let len = Cell::Integer(self.name(name).chars().count() as i64);
                match self.value(raw(self, 1)) {
                    known @ (Cell::Variable(_) | Cell::Integer(0..)) => self.unify(known, len)?,
                    _ => return Err(Beyond),
                }
            }
            Builtin::AtomChars => match a {
                Cell::Atom(name) => {
                    self.may_be_list(raw(self, 1))?;
                    let name = self.name(name).to_owned();
                    let text = self.text(&name);
                    let is_same = self.unify(text, raw(self, 1))?;
                    // An item that is no character is an error.
                    if !is_same && !self.may_be_text(raw(self, 1)) {
                        return Err(Beyond);
                    }
                    is_same
                }
                Cell::Variable(_) => match self.value(raw(self, 1)) {
                    Cell::Text(text, from) => {
                        let name = self.rest(text, from).to_owned();
                        let atom = Cell::Atom(self.symbol(&name));
                        self.unify(a, atom)?
                    }
                    _ => return Err(Beyond),
                },
                _ => return Err(Beyond),
            },
            Builtin::Sort => {
                self.may_be_list(raw(self, 1))?;
                let mut items = self.items(a)?;
                // A comparison that cannot be made here ends the sort.
                let mut is_beyond = false;
                items.sort_by(|a, b| {
                    self.compare(*a, *b).unwrap_or_else(|Beyond| {
                        is_beyond = true;
                        Ordering::Equal
                    })
                });
                if is_beyond {
                    return Err(Beyond);
                }
                let mut sorted: Vec<Cell> = Vec::with_capacity(items.len());
                for item in items {
                    let is_new = match sorted.last() {
                        Some(last) => self.compare(*last, item)? != Ordering::Equal,
                        None => true,
                    };
                    if is_new {
                        sorted.push(item);
                    }
                }
                let sorted = self.list_of(&sorted, EMPTY)?;
                self.unify(sorted, raw(self, 1))?
            }
        })
    }

    /// Whether two terms are the same, variables included.
    fn is_identical(&mut self, a: Cell, b: Cell) -> Result<bool, Beyond> {
        match (self.value(a), self.value(b)) {
            (a, b) if a == b => Ok(true),
            (a @ (Cell::Variable(_) | Cell::Float(_)), b)
            | (b, a @ (Cell::Variable(_) | Cell::Float(_))) => Ok(a == b),
            (a, b) if is_atomic(a) != is_atomic(b) => Ok(false),
            // Without bindings, terms that can be unified are the same.
            (a, b) => {
                let level = self.level();
                let is_same = self.unify(a, b)? && self.is_unbound_since(level);
                self.return_to(level);
                Ok(is_same)
            }
        }
    }

    /// Returns an error if a term is neither a list nor can become one.
    fn may_be_list(&mut self, term: Cell) -> Result<(), Beyond> {
        let mut rest = self.value(term);
        for _ in 0..MAX_ITEMS {
            match self.parts(rest) {
                Some((_, tail)) => rest = self.value(tail),
                None if rest == EMPTY || matches!(rest, Cell::Variable(_)) => return Ok(()),
                None => return Err(Beyond),
            }
        }
        Err(Beyond)
    }

    /// Whether the items of a finite list are characters or variables.
    fn may_be_text(&mut self, list: Cell) -> bool {
        let mut rest = self.value(list);
        while let Some((head, tail)) = self.parts(rest) {
            match self.value(head) {
                Cell::Variable(_) => {}
                Cell::Atom(name) if self.name(name).chars().count() == 1 => {}
                _ => return false,
            }
            rest = self.value(tail);
        }
        true
    }

    /// Returns the items of a proper list.
    fn items(&mut self, list: Cell) -> Result<Vec<Cell>, Beyond> {
        let (mut items, mut rest) = (Vec::new(), self.value(list));
        while let Some((head, tail)) = self.parts(rest) {
            if items.len() >= MAX_ITEMS {
                return Err(Beyond);
            }
            items.push(head);
            rest = self.value(tail);
        }
        if rest == EMPTY { Ok(items) } else { Err(Beyond) }
    }

    fn list_of(&mut self, items: &[Cell], mut tail: Cell) -> Result<Cell, Beyond> {
        for item in items.iter().rev() {
            tail = self.list(*item, tail)?;
        }
        Ok(tail)
    }

    /// Returns the name and the arguments of a compound that is no list.
    fn functor_of(&self, compound: Cell) -> Option<(u32, Vec<Cell>)> {
        let Cell::Compound(at) = compound else { return None };
        let Cell::Functor(name, arity) = self.at(at) else { return None };
        Some((name, (1..=arity).map(|n| self.at(at + n)).collect()))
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
            Cell::Atom(_) | Cell::Integer(_) | Cell::Float(_) => (term, 0),
            term => {
                let (name, args) = self.functor_of(term).ok_or(Beyond)?;
                (Cell::Atom(name), args.len() as i64)
            }
        };
        Ok(self.unify(own, name)? && self.unify(Cell::Integer(count), arity)?)
    }

    fn univ(&mut self, term: Cell, list: Cell) -> Result<bool, Beyond> {
        // What cannot be the parts of a term is an error, also for a term that is there.
        if !matches!(self.value(list), Cell::Variable(_)) {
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
            Cell::Atom(_) | Cell::Integer(_) | Cell::Float(_) => vec![term],
            term => {
                let (name, args) = self.functor_of(term).ok_or(Beyond)?;
                std::iter::once(Cell::Atom(name)).chain(args).collect()
            }
        };
        let parts = self.list_of(&parts, EMPTY)?;
        self.unify(parts, list)
    }
}

fn is_atomic(cell: Cell) -> bool {
    matches!(cell, Cell::Integer(_) | Cell::Float(_) | Cell::Atom(_) | Cell::Number(_))
}

fn is_compound(cell: Cell) -> bool {
    matches!(cell, Cell::Compound(_) | Cell::List(_) | Cell::Text(..))
}
