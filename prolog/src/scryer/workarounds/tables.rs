//! The tables of tabled predicates, and when each is complete. Scryer's `library(tabling)` takes some for complete too early.
//!
//! A call without a table runs its clauses to their end before its caller goes on, so that negation and `findall/3` see all
//! answers. Calls that depend on each other are a strongly connected component, which is found as by Tarjan's algorithm. Its
//! first call runs again until a round adds no answer (linear tabling: Zhou, Sato and Shen, TPLP 8(1), 2008).

use super::symbols::symbols;
use crate::terms::arguments::{encoded, index, unknown};
use crate::terms::errors::Ball;
use bytes::Bytes;
use std::collections::{HashMap, HashSet};
use synod_term::Term;

/// All tables.
#[derive(Debug, Default)]
pub(crate) struct Tables {
    /// Their numbers by the encoded goal, which is the same for all its variants.
    by_goal: HashMap<Bytes, usize>,
    tables: Vec<Table>,
    /// The calls whose clauses run, the innermost last.
    calls: Vec<Call>,
    /// The tables that are [`State::Growing`], in the order of their calls.
    growing: Vec<usize>,
}

#[derive(Debug, Default)]
struct Table {
    answers: Vec<Term>,
    known: HashSet<Bytes>,
    state: State,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    /// The next call runs its clauses.
    #[default]
    Due,
    /// Its clauses run, or have run in this round. The number is its place in [`Tables::growing`].
    Growing(usize),
    Complete,
}

#[derive(Debug)]
struct Call {
    table: usize,
    place: usize,
    /// The first place of a table from which this round has taken answers while it was growing.
    depends_on: Option<usize>,
    /// Whether this round has added an answer to a table that is still growing.
    has_added: bool,
}

impl Tables {
    /// Carries out a request of `synod_tables.pl`.
    pub(crate) fn request(&mut self, request: &Term) -> Result<Term, Ball> {
        let (name, arguments) = match request {
            Term::Compound(name, arguments) => (&**name, arguments.as_slice()),
            Term::Atom(name) => (&**name, &[][..]),
            _ => ("", &[][..]),
        };
        let reply = match (name, arguments) {
            ("call", [goal]) => Some(self.call(encoded(goal)?)),
            ("answer", [id, answer]) => self.add(index(id)?, encoded(answer)?, answer),
            ("round", []) => self.end_round(),
            ("answers", [id, from]) => self.answers(index(id)?, index(from)?),
            ("abandon", [id]) => Some(self.abandon(index(id)?)),
            ("drop", []) => Some(self.drop_all()),
            _ => None,
        };
        reply.ok_or_else(|| unknown("table"))
    }

    fn call(&mut self, goal: Bytes) -> Term {
        let table = *self.by_goal.entry(goal).or_insert(self.tables.len());
        if table == self.tables.len() {
            self.tables.push(Table::default());
        }
        match self.tables[table].state {
            State::Complete => self.complete_answers(table),
            State::Growing(place) => {
                self.depend(place, false);
                with_id("growing", table)
            }
            State::Due => {
                let place = self.growing.len();
                self.growing.push(table);
                self.tables[table].state = State::Growing(place);
                self.calls.push(Call { table, place, depends_on: None, has_added: false });
                with_id("fill", table)
            }
        }
    }

    fn add(&mut self, table: usize, bytes: Bytes, answer: &Term) -> Option<Term> {
        let (table, call) = (self.tables.get_mut(table)?, self.calls.last_mut()?);
        if table.known.insert(bytes) {
            table.answers.push(answer.clone());
            call.has_added = true;
        }
        Some(Term::atom("k"))
    }

    /// Decides what follows when the clauses of the innermost call have run.
    fn end_round(&mut self) -> Option<Term> {
        let Call { table, place, depends_on, has_added } = self.calls.pop()?;
        Some(match depends_on {
            Some(first) if first < place => {
                self.depend(first, has_added);
                with_id("growing", table)
            }
            Some(_) if has_added => {
                self.leave(place + 1, State::Due);
                self.calls.push(Call { table, place, depends_on: None, has_added: false });
                Term::atom("again")
            }
            _ => {
                // As by Scryer's library, whatever the order of the facts.
                for table in &self.growing[place..] {
                    self.tables[*table].answers.sort_by_cached_key(symbols);
                }
                self.leave(place, State::Complete);
                self.complete_answers(table)
            }
        })
    }

    fn depend(&mut self, place: usize, has_added: bool) {
        if let Some(caller) = self.calls.last_mut() {
            caller.depends_on = Some(caller.depends_on.map_or(place, |first| first.min(place)));
            caller.has_added |= has_added;
        }
    }

    /// Gives the growing tables from a place on another state.
    fn leave(&mut self, place: usize, state: State) {
        self.growing.drain(place..).for_each(|table| self.tables[table].state = state);
    }

    /// Ends a call whose clauses threw. The answers so far are true, but not all.
    fn abandon(&mut self, table: usize) -> Term {
        if let Some(at) = self.calls.iter().rposition(|call| call.table == table) {
            self.leave(self.calls[at].place, State::Due);
            self.calls.truncate(at);
        }
        Term::atom("k")
    }

    /// Returns `Next-Answers`: the answers from a number on, and the number behind them.
    fn answers(&self, table: usize, from: usize) -> Option<Term> {
        let all = &self.tables.get(table)?.answers;
        let answers = Term::list(all.get(from..)?.to_vec());
        Some(Term::structure("-", [Term::integer(all.len() as u64), answers]))
    }

    /// All answers are told at once, since the tables may be dropped while the caller takes them.
    fn complete_answers(&self, table: usize) -> Term {
        Term::structure("complete", [Term::list(self.tables[table].answers.clone())])
    }

    fn drop_all(&mut self) -> Term {
        let is_idle = self.calls.is_empty();
        if is_idle {
            *self = Self::default();
        }
        Term::atom(is_idle.to_string())
    }
}

fn with_id(name: &str, table: usize) -> Term {
    Term::structure(name, [Term::integer(table as u64)])
}
