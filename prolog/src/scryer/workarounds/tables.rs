//! The tables of tabled predicates, and when each is complete. Scryer's `library(tabling)` takes some for complete too early.
//!
//! A call without a table runs its clauses to their end before its caller goes on, so that negation and `findall/3` see all
//! answers. Calls that depend on each other are a strongly connected component, which is found as by Tarjan's algorithm.
//!
//! A call that has taken all answers of a growing table waits for more, as in SLG resolution (Chen and Warren, J. ACM 43(1),
//! 1996). The first call of the component gives each later answer to each such consumer once. Where it is unknown what a
//! consumer does with an answer, the clauses of its own table run again.

use super::symbols::{Symbol, symbols};
use crate::terms::arguments::{encoded, index, unknown};
use crate::terms::errors::Ball;
use bytes::Bytes;
use std::collections::{HashMap, HashSet};
use synod_term::Term;

/// What the machine writes for terms that have no text.
const STAND_INS: [&str; 5] = ["$stream", "$tcp_listener", "$dropped_value", "$index_ptr", "rdiv"];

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
    /// The consumers that have answers to take. Those of a component are behind those of outer ones.
    woken: Vec<Option<Consumer>>,
}

#[derive(Debug, Default)]
struct Table {
    answers: Vec<Term>,
    known: HashSet<Bytes>,
    state: State,
    /// The consumers that have taken all answers.
    waiting: Vec<Consumer>,
    /// Changes when its clauses run again or are abandoned, which ends the consumers in them.
    run: u64,
    /// How to run its clauses, if its call has returned before it was complete.
    clauses: Option<Term>,
}

/// A call of the table `source` in a run of the clauses of `owner`.
#[derive(Debug)]
struct Consumer {
    source: usize,
    /// How many answers it has taken.
    taken: usize,
    owner: usize,
    run: u64,
    /// What it does with an answer, if that is known.
    rest: Option<Term>,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    /// The next call runs its clauses.
    #[default]
    Due,
    /// Its clauses run, or may find more answers. The number is its place in [`Tables::growing`].
    Growing(usize),
    Complete,
}

#[derive(Debug)]
struct Call {
    table: usize,
    place: usize,
    /// The first place of a growing table on which it depends, or its own.
    depends_on: usize,
    /// The table for which it works at the moment.
    serves: usize,
    /// Where its part of [`Tables::woken`] begins, and how far it has come there.
    first: usize,
    next: usize,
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
            ("wait", [id, rest @ ..]) => self.wait(index(id)?, rest.first()),
            ("clauses", [id, clauses]) => self.tables.get_mut(index(id)?).map(|table| {
                table.clauses = Some(clauses.clone());
                Term::atom("k")
            }),
            ("next", []) => self.next(),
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
                self.depend(place);
                with_id("growing", table)
            }
            State::Due => {
                let place = self.growing.len();
                self.growing.push(table);
                self.tables[table].state = State::Growing(place);
                let first = self.woken.len();
                self.calls.push(Call {
                    table,
                    place,
                    depends_on: place,
                    serves: table,
                    first,
                    next: first,
                });
                with_id("fill", table)
            }
        }
    }

    fn add(&mut self, table: usize, bytes: Bytes, answer: &Term) -> Option<Term> {
        let table = self.tables.get_mut(table)?;
        if table.known.insert(bytes) {
            table.answers.push(answer.clone());
            self.woken.extend(table.waiting.drain(..).map(Some));
        }
        Some(Term::atom("k"))
    }

    fn wait(&mut self, source: usize, rest: Option<&Term>) -> Option<Term> {
        let owner = self.calls.last()?.serves;
        let (run, rest) = (self.tables[owner].run, rest.filter(|it| comes_back(it)).cloned());
        let table = self.tables.get_mut(source)?;
        table.waiting.push(Consumer { source, taken: table.answers.len(), owner, run, rest });
        Some(Term::atom("k"))
    }

    /// Returns what the innermost call is to do next.
    fn next(&mut self) -> Option<Term> {
        let &Call { table, place, depends_on, .. } = self.calls.last()?;
        let answers = if depends_on < place {
            if self.tables[table].clauses.is_none() {
                return Some(Term::atom("clauses"));
            }
            self.calls.pop();
            self.depend(depends_on);
            with_id("growing", table)
        } else if let Some(consumer) = self.next_consumer() {
            return self.serve(consumer);
        } else {
            // As by Scryer's library, whatever the order of the facts.
            for table in &self.growing[place..] {
                self.tables[*table].answers.sort_by_cached_key(symbols);
            }
            self.leave(self.calls.len() - 1, State::Complete);
            self.complete_answers(table)
        };
        Some(Term::structure("done", [answers]))
    }

    fn next_consumer(&mut self) -> Option<Consumer> {
        let call = self.calls.last_mut()?;
        if call.next - call.first > self.woken.len() - call.next {
            self.woken.drain(call.first..call.next);
            call.next = call.first;
        }
        self.woken[call.next..].iter_mut().find_map(|consumer| {
            call.next += 1;
            consumer.take().filter(|it| it.run == self.tables[it.owner].run)
        })
    }

    fn serve(&mut self, consumer: Consumer) -> Option<Term> {
        let call = self.calls.last_mut()?;
        call.serves = consumer.owner;
        let id = Term::integer(consumer.owner as u64);
        let Some(rest) = consumer.rest.clone() else {
            let owner = &mut self.tables[consumer.owner];
            owner.run += 1;
            return Some(match call.serves == call.table {
                true => Term::atom("again"),
                false => Term::structure("run", [id, owner.clauses.clone()?]),
            });
        };
        let source = &mut self.tables[consumer.source];
        let answers = Term::list(source.answers[consumer.taken..].to_vec());
        source.waiting.push(Consumer { taken: source.answers.len(), ..consumer });
        Some(Term::structure("resume", [id, rest, answers]))
    }

    fn depend(&mut self, place: usize) {
        if let Some(caller) = self.calls.last_mut() {
            caller.depends_on = caller.depends_on.min(place);
        }
    }

    /// Ends a call and those within it, and gives their growing tables another state.
    fn leave(&mut self, call: usize, state: State) {
        let Call { place, first, .. } = self.calls[call];
        self.calls.truncate(call);
        self.woken.truncate(first);
        for table in self.growing.drain(place..) {
            let table = &mut self.tables[table];
            (table.state, table.waiting, table.clauses) = (state, Vec::new(), None);
            table.run += 1;
        }
    }

    /// Ends a call whose clauses threw. The answers so far are true, but not all.
    fn abandon(&mut self, table: usize) -> Term {
        if let Some(call) = self.calls.iter().rposition(|call| call.table == table) {
            self.leave(call, State::Due);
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

/// Whether the machine reads a term as the one that it has written.
fn comes_back(term: &Term) -> bool {
    symbols(term).iter().all(|symbol| match symbol {
        Symbol::Functor(name, _) => !STAND_INS.contains(&&**name),
        symbol => *symbol != Symbol::Rational,
    })
}

fn with_id(name: &str, table: usize) -> Term {
    Term::structure(name, [Term::integer(table as u64)])
}
