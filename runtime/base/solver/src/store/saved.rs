//! Copies of terms that outlast backtracking, such as the solutions of `findall/3`.
//!
//! A stored [`Term`](synod_term::Term) would not do: Scryer tells a rational that it has computed from the compound
//! `rdiv(N, D)`, and these have one stored form.

use super::{Cell, MAX_CELLS, Reason, Store};
use crate::number::Number;
use crate::stop::Beyond;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Terms with variables of their own. Addresses count from its own first cell, text and number.
#[derive(Clone, Debug, Default)]
pub(crate) struct Saved {
    cells: Vec<Cell>,
    texts: Vec<Arc<str>>,
    numbers: Vec<Number>,
    /// The address of each term.
    terms: Vec<u32>,
    /// For how many cells the contents of the texts and numbers count.
    weight: usize,
}

impl Store {
    /// Adds a copy of a term to those that are saved.
    pub(crate) fn save(&mut self, term: Cell, to: &mut Saved) -> Result<(), Beyond> {
        let (first, mut variables) = (to.cells.len(), BTreeMap::new());
        to.terms.push(first as u32);
        to.cells.push(term);
        // From `next` on, cells still point into the store.
        let mut next = first;
        while let Some(&cell) = to.cells.get(next) {
            let end = to.cells.len() as u32;
            if to.cells.len() + to.weight > MAX_CELLS {
                return Err(self.give_up(Reason::Memory));
            }
            to.cells[next] = match self.value(cell) {
                Cell::Variable(at) => Cell::Variable(*variables.entry(at).or_insert(next as u32)),
                Cell::Compound(at) => {
                    let arity = self.functor_at(at).1;
                    to.cells.extend(&self.cells[at as usize..=(at + arity) as usize]);
                    Cell::Compound(end)
                }
                Cell::List(at) => {
                    to.cells.extend([self.at(at), self.at(at + 1)]);
                    Cell::List(end)
                }
                Cell::Text(text, from) => Cell::Text(to.keep(&self.texts[text as usize]), from),
                Cell::String(text) => Cell::String(to.keep(&self.texts[text as usize])),
                Cell::Number(n) => {
                    to.weight += self.numbers[n as usize].bits() as usize / 128;
                    to.numbers.push(self.numbers[n as usize].clone());
                    Cell::Number(to.numbers.len() as u32 - 1)
                }
                constant => constant,
            };
            next += 1;
        }
        self.spend(next - first)
    }

    /// Adds the saved terms to the store, and returns them in the order in which they were saved.
    pub(crate) fn load(&mut self, saved: &Saved) -> Result<Vec<Cell>, Beyond> {
        let (base, texts, numbers) =
            (self.next()?, self.texts.len() as u32, self.numbers.len() as u32);
        self.texts.extend_from_slice(&saved.texts);
        self.numbers.extend_from_slice(&saved.numbers);
        self.cells.extend(saved.cells.iter().map(|cell| match *cell {
            Cell::Variable(at) => Cell::Variable(base + at),
            Cell::Compound(at) => Cell::Compound(base + at),
            Cell::List(at) => Cell::List(base + at),
            Cell::Text(text, from) => Cell::Text(texts + text, from),
            Cell::String(text) => Cell::String(texts + text),
            Cell::Number(n) => Cell::Number(numbers + n),
            constant => constant,
        }));
        Ok(saved.terms.iter().map(|at| self.at(base + at)).collect())
    }

    /// `copy_term/2`.
    pub(crate) fn copy(&mut self, term: Cell) -> Result<Cell, Beyond> {
        let mut saved = Saved::default();
        self.save(term, &mut saved)?;
        self.load(&saved)?.pop().ok_or(Beyond)
    }
}

impl Saved {
    fn keep(&mut self, text: &Arc<str>) -> u32 {
        self.weight += text.len() / 64;
        self.texts.push(Arc::clone(text));
        self.texts.len() as u32 - 1
    }
}
