//! The types of terms, their standard order in each dialect, and sorting by it.
//!
//! | dialect | order |
//! |---|---|
//! | Scryer, Legacy | variables, floats, other numbers, atoms, compounds |
//! | Scryer with `library(swi)` | variables, numbers by value, atoms, compounds |
//! | SWI-Prolog | variables, numbers by value, strings, `[]`, atoms, compounds |
//!
//! Of equal numbers the float is first. Compounds are ordered by arity, name and arguments.

use super::{CELL, Cell, EMPTY, MAX_CELLS, MAX_STEPS, Reason, Store, Symbol};
use crate::dialect::Dialect;
use crate::number::Number;
use crate::stop::Beyond;
use std::cmp::Ordering;

/// What the type tests tell apart. The empty list is an atom here, and any other list a compound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Variable,
    Integer,
    Rational,
    Float,
    String,
    Atom,
    Compound,
}

/// How a list is sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sorting {
    /// Whether only the first argument of each item counts.
    is_by_key: bool,
    /// Whether only the first of equal items stays.
    is_set: bool,
}

impl Sorting {
    /// `msort/2`.
    pub(crate) const ALL: Self = Self { is_by_key: false, is_set: false };
    /// `sort/2`.
    pub(crate) const SET: Self = Self { is_set: true, ..Self::ALL };
    /// `keysort/2`.
    pub(crate) const BY_KEY: Self = Self { is_by_key: true, ..Self::ALL };
}

impl Store {
    pub(crate) fn kind(&self, cell: Cell) -> Kind {
        match self.value(cell) {
            Cell::Variable(_) => Kind::Variable,
            Cell::Integer(_) => Kind::Integer,
            Cell::Float(_) => Kind::Float,
            Cell::Number(n) => match self.numbers[n as usize] {
                Number::Integer(_) | Number::Big(_) => Kind::Integer,
                Number::Float(_) => Kind::Float,
                Number::Ratio(_) => Kind::Rational,
            },
            Cell::String(_) => Kind::String,
            Cell::Atom(_) => Kind::Atom,
            Cell::Compound(_) | Cell::Functor(..) | Cell::List(_) | Cell::Text(..) => {
                Kind::Compound
            }
        }
    }

    /// `==/2`.
    pub(crate) fn are_identical(&mut self, a: Cell, b: Cell) -> Result<bool, Beyond> {
        match (self.value(a), self.value(b)) {
            (a, b) if a == b => Ok(true),
            (Cell::Variable(_) | Cell::Atom(_) | Cell::Integer(_), _) => Ok(false),
            // Terms that can be unified without a binding are the same.
            (a, b) => {
                let level = self.level();
                let is_same = self.unify_freely(a, b)? && self.is_unbound_since(level);
                self.return_to(level);
                Ok(is_same)
            }
        }
    }

    /// Compares by the standard order of terms.
    pub(crate) fn compare(&mut self, a: Cell, b: Cell) -> Result<Ordering, Beyond> {
        let (mut pending, mut next) = (Vec::new(), (a, b));
        for _ in 0..MAX_STEPS {
            self.spend(1)?;
            let (a, b) = (self.value(next.0), self.value(next.1));
            let order = match a == b {
                true => Ordering::Equal,
                false => self.compare_tops(a, b, &mut pending)?,
            };
            match pending.pop() {
                Some(parts) if order.is_eq() => next = parts,
                _ => return Ok(order),
            }
            if pending.len() > MAX_CELLS {
                break;
            }
        }
        Err(self.give_up(Reason::Depth))
    }

    /// Compares two values apart from their arguments, which it adds to those that are pending.
    fn compare_tops(
        &mut self,
        a: Cell,
        b: Cell,
        pending: &mut Vec<(Cell, Cell)>,
    ) -> Result<Ordering, Beyond> {
        Ok(match (a, b) {
            (Cell::Integer(x), Cell::Integer(y)) => x.cmp(&y),
            (Cell::Variable(x), Cell::Variable(y)) if self.dialect == Dialect::Legacy => x.cmp(&y),
            // Engines order them by their addresses.
            (Cell::Variable(_), Cell::Variable(_)) => {
                return Err(self.give_up(Reason::Uncertain("order_of_variables")));
            }
            _ if self.rank(a) != self.rank(b) => self.rank(a).cmp(&self.rank(b)),
            (Cell::Atom(x), Cell::Atom(y)) => self.name(x).cmp(self.name(y)),
            (Cell::Text(..), Cell::Text(..)) | (Cell::String(_), _) => self.compare_texts(a, b)?,
            _ => match (self.number_of(a), self.number_of(b)) {
                (Some(x), Some(y)) => {
                    self.spend((x.bits() + y.bits()) as usize / 64)?;
                    let order = self.compare_numbers(&x, &y)?;
                    if order.is_ne() && x.is_float() != y.is_float() {
                        self.note_misorder(if order.is_lt() { [a, b] } else { [b, a] });
                    }
                    order
                }
                _ => self.compare_compounds(a, b, pending)?,
            },
        })
    }

    /// Does something with the order of `library(swi)`, whose predicates have it also in a program without its dialect.
    pub(crate) fn by_value<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let own = self.dialect;
        if own == Dialect::Scryer {
            self.dialect = Dialect::ScryerSwi;
        }
        let result = work(self);
        self.dialect = own;
        result
    }

    /// Notes two numbers in the standard order if that is not the order of their values, for Scryer's warning.
    fn note_misorder(&mut self, numbers: [Cell; 2]) {
        if self.dialect == Dialect::Scryer
            && !self.is_check
            && self.misorder.is_none()
            && let [Some(first), Some(second)] = numbers.map(|it| self.number_of(it))
            && first.compare(&second) == Some(Ordering::Greater)
        {
            let text = |cell, number: Number| {
                self.number_text(cell).unwrap_or_else(|| number.term().to_string())
            };
            self.misorder = Some([text(numbers[0], first), text(numbers[1], second)]);
        }
    }

    fn rank(&self, value: Cell) -> u8 {
        match value {
            Cell::Variable(_) => 0,
            Cell::Integer(_) | Cell::Float(_) | Cell::Number(_) => 1,
            Cell::String(_) => 2,
            EMPTY if self.dialect == Dialect::Swi => 3,
            Cell::Atom(_) => 4,
            _ => 5,
        }
    }

    /// Compares two lists of characters, or two strings.
    pub(super) fn compare_texts(&mut self, a: Cell, b: Cell) -> Result<Ordering, Beyond> {
        let [a, b] = [a, b].map(|it| match it {
            Cell::Text(text, from) => self.rest(text, from),
            Cell::String(text) => self.rest(text, 0),
            _ => "",
        });
        let (order, len) = (a.cmp(b), a.len().min(b.len()));
        self.spend(len / 64).map(|()| order)
    }

    fn compare_numbers(&self, a: &Number, b: &Number) -> Result<Ordering, Beyond> {
        let is_nan = |x: &Number| matches!(x, Number::Float(f) if f.is_nan());
        let float = match (a, b) {
            _ if is_nan(a) || is_nan(b) => return Ok(is_nan(b).cmp(&is_nan(a))),
            (Number::Float(x), Number::Float(y)) => return Ok(x.total_cmp(y)),
            (Number::Float(_), _) => a,
            (_, Number::Float(_)) => return self.compare_numbers(b, a).map(Ordering::reverse),
            _ => return Ok(a.compare_exactly(b)),
        };
        let is_greater = float.compare(b) == Some(Ordering::Greater);
        match self.dialect {
            Dialect::Scryer | Dialect::Legacy => Ok(Ordering::Less),
            _ if is_greater => Ok(Ordering::Greater),
            // SWI-Prolog 9.0 rounds the other number to a float, and later versions do not.
            Dialect::Swi
                if float.compare(b) == Some(Ordering::Equal)
                    && (!float.is_finite() || float.compare_exactly(b).is_gt()) =>
            {
                Err(self.give_up(Reason::Uncertain("order_of_rounded_numbers")))
            }
            _ => Ok(Ordering::Less),
        }
    }

    fn compare_compounds(
        &mut self,
        a: Cell,
        b: Cell,
        pending: &mut Vec<(Cell, Cell)>,
    ) -> Result<Ordering, Beyond> {
        if self.is_reserved(a) || self.is_reserved(b) {
            // SWI-Prolog orders the keys of a dict by their addresses.
            let unknown = Reason::Uncertain("order_of_dicts");
            return self
                .are_identical(a, b)?
                .then_some(Ordering::Equal)
                .ok_or_else(|| self.give_up(unknown));
        }
        let [(f, m), (g, n)] = [a, b].map(|it| self.principal(it));
        if (f, m) != (g, n) {
            return Ok(m.cmp(&n).then_with(|| self.name(f).cmp(self.name(g))));
        }
        if let (Cell::Compound(x), Cell::Compound(y)) = (a, b) {
            pending.extend((1..=n).rev().map(|i| (self.at(x + i), self.at(y + i))));
        } else if let (Some((head, tail)), Some((other, rest))) = (self.parts(a), self.parts(b)) {
            pending.extend([(tail, rest), (head, other)]);
        }
        Ok(Ordering::Equal)
    }

    fn principal(&self, compound: Cell) -> (Symbol, u32) {
        if let Cell::Compound(at) = compound { self.functor_at(at) } else { (CELL, 2) }
    }

    /// Whether a value is a compound that stands for another term of SWI-Prolog, such as a dict.
    pub(crate) fn is_reserved(&self, value: Cell) -> bool {
        let (name, arity) = self.principal(value);
        self.dialect == Dialect::Swi
            && matches!((self.name(name), arity), ("$dict", 2) | ("$compound" | "$quote", 1))
    }

    /// Sorts by the standard order. Items with equal keys keep their order.
    pub(crate) fn sorted(&mut self, items: Vec<Cell>, how: Sorting) -> Result<Vec<Cell>, Beyond> {
        let keyed = |item: Cell| match self.value(item) {
            item if !how.is_by_key => Ok((item, item)),
            item @ Cell::Compound(at) => Ok((self.at(at + 1), item)),
            _ => Err(Beyond),
        };
        let keyed = items.into_iter().map(keyed).collect::<Result<Vec<_>, _>>()?;
        let was_in_order = self.misorder.is_none();
        let sorted = self.merge_sorted(&keyed, how)?;
        // The engine's warning names the first such neighbours in the result.
        if was_in_order && self.misorder.take().is_some() {
            for [(a, _), (b, _)] in sorted.array_windows() {
                self.compare(*a, *b)?;
            }
        }
        Ok(sorted.into_iter().map(|(_, item)| item).collect())
    }

    /// A merge sort, since that of slices takes no comparison that can fail.
    fn merge_sorted(
        &mut self,
        items: &[(Cell, Cell)],
        how: Sorting,
    ) -> Result<Vec<(Cell, Cell)>, Beyond> {
        if items.len() < 2 {
            return Ok(items.to_vec());
        }
        let (left, right) = items.split_at(items.len() / 2);
        let (left, right) = (self.merge_sorted(left, how)?, self.merge_sorted(right, how)?);
        let (mut all, mut i, mut j) = (Vec::with_capacity(items.len()), 0, 0);
        while let (Some(&a), Some(&b)) = (left.get(i), right.get(j)) {
            let order = self.compare(a.0, b.0)?;
            all.push(if order.is_le() { a } else { b });
            i += usize::from(order.is_le());
            j += usize::from(order.is_gt() || how.is_set && order.is_eq());
        }
        all.extend(left[i..].iter().chain(&right[j..]));
        Ok(all)
    }
}
