//! Stored terms as the dialect's engine gets them, and back. Neither way is recursive, since facts may be nested deeply.

use super::{Cell, EMPTY, Reason, Store};
use crate::dialect::Dialect;
use crate::number::Number;
use crate::stop::Beyond;
use std::sync::Arc;
use synod_term::{MAX_DEPTH, Term};

/// The most parts of a term that leaves the store. A longer one cannot be encoded.
const MAX_PARTS: usize = 1 << 20;

/// A compound or a list whose parts are being exported.
struct Open {
    /// The name of a compound.
    name: Option<u32>,
    /// The address of a compound's next argument, and how many are left. A list has the address of its rest.
    next: u32,
    left: u32,
    parts: Vec<Term>,
}

impl Store {
    /// Adds an encoded fact.
    pub(crate) fn import_fact(&mut self, fact: &[u8]) -> Result<Cell, Beyond> {
        self.spend(4 + fact.len() / 16)?;
        let fact = match self.dialect {
            Dialect::Swi => Term::decode_spelled(fact),
            _ => Term::decode(fact),
        };
        self.import(&fact.map_err(|_| Beyond)?, &mut Vec::new())
    }

    /// Adds a term. `variables` has the cells of those that it shares with others.
    pub(crate) fn import(
        &mut self,
        term: &Term,
        variables: &mut Vec<(u32, Cell)>,
    ) -> Result<Cell, Beyond> {
        let mut pending = Vec::new();
        let whole = self.import_top(term, variables, &mut pending)?;
        while let Some((at, term)) = pending.pop() {
            let cell = self.import_top(term, variables, &mut pending)?;
            self.set(at, cell);
        }
        Ok(whole)
    }

    /// Adds a term without its compound parts, which it adds to those that are pending, each with the address of its cell.
    fn import_top<'a>(
        &mut self,
        term: &'a Term,
        variables: &mut Vec<(u32, Cell)>,
        pending: &mut Vec<(u32, &'a Term)>,
    ) -> Result<Cell, Beyond> {
        let is_swi = self.dialect == Dialect::Swi;
        let mut place = |store: &mut Self, at: u32, part: &'a Term| {
            match part {
                Term::Compound(..) | Term::List(_) | Term::Partial(..) => pending.push((at, part)),
                _ => {
                    let cell = store.import_top(part, variables, &mut Vec::new())?;
                    store.set(at, cell);
                }
            }
            Ok::<(), Beyond>(())
        };
        Ok(match term {
            Term::Integer(n) => Cell::Integer(*n),
            Term::Float(f) => self.number(Number::Float(*f))?,
            Term::Big(n) => self.number(n.clone().into())?,
            Term::Rational(it) => {
                let (above, below) = (it.numerator().clone(), it.denominator().clone());
                if matches!(self.dialect, Dialect::Swi | Dialect::Legacy) {
                    return self.number(Number::Ratio(Arc::new((above, below))));
                }
                // Scryer has no syntax for rationals, so it reads this compound.
                let parts = [self.number(above.into())?, self.number(below.into())?];
                let name = self.symbol("rdiv");
                self.compound(name, &parts)?
            }
            Term::Atom(name) => Cell::Atom(self.symbol(name)),
            Term::String(text) if is_swi => {
                self.texts.push(Arc::from(&**text));
                Cell::String(self.texts.len() as u32 - 1)
            }
            Term::String(text) => self.text(text),
            Term::Var(n) => match variables.iter().find(|(known, _)| known == n) {
                Some((_, cell)) => *cell,
                None => {
                    let cell = Cell::Variable(self.variables(1)?);
                    variables.push((*n, cell));
                    cell
                }
            },
            Term::List(items) if items.is_empty() => EMPTY,
            Term::List(items) | Term::Partial(items, _) => {
                let first = self.variables(2 * items.len() as u32)?;
                let last = first + 2 * items.len() as u32 - 1;
                for (at, item) in (first..).step_by(2).zip(items) {
                    place(self, at, item)?;
                    self.set(at + 1, if at + 1 == last { EMPTY } else { Cell::List(at + 2) });
                }
                if let Term::Partial(_, tail) = term {
                    place(self, last, tail)?;
                }
                Cell::List(first)
            }
            Term::Compound(name, args) => {
                if let Some(float) = special_float(name, args).filter(|_| is_swi) {
                    return self.number(Number::Float(float));
                }
                let name = self.symbol(name);
                let is_list = name == super::CELL && args.len() == 2;
                let whole = match is_list {
                    true => Cell::List(self.next()?),
                    false => Cell::Compound(self.push(Cell::Functor(name, args.len() as u32))?),
                };
                for (at, arg) in (self.variables(args.len() as u32)?..).zip(args) {
                    place(self, at, arg)?;
                }
                whole
            }
        })
    }

    /// Returns a cell as a term, with its spelling in SWI-Prolog's dialect. Its variables are numbered by their addresses.
    pub(crate) fn export(&self, cell: Cell) -> Result<Term, Beyond> {
        let (mut open, mut next) = (Vec::<Open>::new(), cell);
        let mut size = 0;
        while size < MAX_PARTS {
            size += 1 + self.weight(self.value(next));
            let mut done = match self.value(next) {
                Cell::Compound(at) => {
                    let (name, left) = self.functor_at(at);
                    let parts = Vec::with_capacity(left as usize);
                    open.push(Open { name: Some(name), next: at + 2, left: left - 1, parts });
                    next = self.at(at + 1);
                    None
                }
                Cell::List(at)
                    if open.len() < MAX_DEPTH
                        && let Some((text, parts)) = self.string_at(at, size) =>
                {
                    size += parts;
                    Some(Term::string(text))
                }
                Cell::List(at) => {
                    open.push(Open { name: None, next: at + 1, left: 1, parts: Vec::new() });
                    next = self.at(at);
                    None
                }
                value => Some(self.export_atomic(value)?),
            };
            if open.len() > MAX_DEPTH {
                return Err(self.give_up(Reason::Depth));
            }
            while let Some(term) = done.take() {
                let Some(last) = open.last_mut() else {
                    // Not `spend`: a check reports the name of an invariant after its steps are used up.
                    self.work.update(|done| done + size as u64);
                    return Ok(term);
                };
                last.parts.push(term);
                if last.left == 0 {
                    done = open.pop().map(|it| self.close(it)).transpose()?;
                } else if let (None, Cell::List(at)) = (last.name, self.value(self.at(last.next))) {
                    (next, last.next) = (self.at(at), at + 1);
                } else {
                    (next, last.next, last.left) =
                        (self.at(last.next), last.next + 1, last.left - 1);
                }
            }
        }
        Err(self.give_up(Reason::Memory))
    }

    /// Whether an exported term may have a rational that was computed, and not only the compound `rdiv/2`.
    pub(crate) fn has_rational_in(&self, term: &Term) -> bool {
        let mut open = Vec::from_iter((!self.numbers.is_empty()).then_some(term));
        while let Some(term) = open.pop() {
            if matches!(term, Term::Rational(_)) {
                return self.numbers.iter().any(|it| matches!(it, Number::Ratio(_)));
            }
            open.extend(term.parts());
        }
        false
    }

    /// Returns the text of a list that leaves the store as a string, without a term for each character, and the parts that it adds
    /// to `size`. Those are as many as for any other list, since the steps of an invariant must not depend on the release.
    fn string_at(&self, at: u32, size: usize) -> Option<(String, usize)> {
        if self.dialect == Dialect::Swi {
            return None;
        }
        let (mut text, mut rest, mut items) = (String::new(), Cell::List(at), 0);
        while size + items < MAX_PARTS {
            match rest {
                Cell::List(at) => {
                    text.push(self.char_of(self.at(at))?);
                    (rest, items) = (self.value(self.at(at + 1)), items + 1);
                    continue;
                }
                Cell::Text(string, from) => text.push_str(self.rest(string, from)),
                EMPTY => {}
                _ => return None,
            }
            return Some((text, items + 1 + self.weight(rest)));
        }
        None
    }

    /// For how many further parts the contents of a value count.
    fn weight(&self, value: Cell) -> usize {
        match value {
            Cell::Atom(name) => self.name(name).len() / 64,
            Cell::Compound(at) => self.name(self.functor_at(at).0).len() / 64,
            Cell::Text(text, from) => self.rest(text, from).len() / 64,
            Cell::String(text) => self.rest(text, 0).len() / 64,
            Cell::Number(n) => self.numbers[n as usize].bits() as usize / 512,
            _ => 0,
        }
    }

    fn export_atomic(&self, value: Cell) -> Result<Term, Beyond> {
        Ok(match value {
            Cell::Variable(at) => Term::Var(at),
            EMPTY => Term::EMPTY,
            Cell::Atom(name) => Term::Atom(self.name(name).into()),
            Cell::Text(text, from) if self.dialect == Dialect::Swi => Term::List(
                self.rest(text, from).chars().map(|c| Term::atom(c.to_string())).collect(),
            ),
            Cell::Text(text, from) => Term::string(self.rest(text, from)),
            Cell::String(text) => Term::String(self.rest(text, 0).into()),
            number => self.number_of(number).ok_or(Beyond)?.term(),
        })
    }

    fn close(&self, Open { name, mut parts, .. }: Open) -> Result<Term, Beyond> {
        let is_swi = self.dialect == Dialect::Swi;
        if let Some(name) = name.map(|name| self.name(name)) {
            return match is_swi {
                true => Ok(Term::Compound(name.into(), parts)),
                false => Term::compound(name, parts).map_err(|_| Beyond),
            };
        }
        Ok(match parts.pop().ok_or(Beyond)? {
            Term::List(more) if is_swi => Term::List(parts.into_iter().chain(more).collect()),
            // No stored term has a string as the tail of a list.
            Term::String(_) if is_swi => return Err(self.give_up(Reason::Uncertain("list_tail"))),
            tail if is_swi => Term::Partial(parts, Box::new(tail)),
            tail => Term::partial(parts, tail),
        })
    }
}

/// Returns the float of SWI-Prolog that a reserved compound stands for.
fn special_float(name: &str, args: &[Term]) -> Option<f64> {
    let ("$float", [Term::Atom(which)]) = (name, args) else { return None };
    match &**which {
        "inf" => Some(f64::INFINITY),
        "-inf" => Some(f64::NEG_INFINITY),
        "nan" => Some(f64::NAN),
        _ => None,
    }
}
