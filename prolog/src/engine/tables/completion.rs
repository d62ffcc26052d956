//! The tables that the solver fills, or a machine without a reliable tabling of its own, and when each is complete.
//!
//! A call without a table runs its clauses to their end before its caller goes on, so that negation and `findall/3` see all
//! answers. Calls that depend on each other are a strongly connected component, which is found as by Tarjan's algorithm.
//!
//! A call that has taken all answers of a growing table waits for more, as in SLG resolution (Chen and Warren, J. ACM 43(1),
//! 1996). The first call of the component gives each later answer to each such consumer once. Where it is unknown what a
//! consumer does with an answer, the clauses of its own table run again.

use crate::engine::symbols::{Symbol, symbols};
use bytes::Bytes;
use std::collections::{HashMap, HashSet};
use synod_term::Term;

/// What the machine writes for terms that have no text.
const STAND_INS: [&str; 5] = ["$stream", "$tcp_listener", "$dropped_value", "$index_ptr", "rdiv"];

/// The tables that grow, and the complete ones that are not kept.
#[derive(Debug, Default)]
pub(super) struct Completion {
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
    goal: Bytes,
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
    /// Its clauses run, or may find more answers. The number is its place in [`Completion::growing`].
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
    /// Where its part of [`Completion::woken`] begins, and how far it has come there.
    first: usize,
    next: usize,
}

/// What a call finds.
pub(super) enum Called {
    Complete(Vec<Term>),
    Growing(usize),
    /// The caller is to run the clauses of this table.
    Fill(usize),
}

/// What the innermost call does next.
pub(super) enum Next {
    /// A task for `synod_tables.pl`, in a table whose clauses have run again so often.
    Work { task: Term, runs: u64 },
    /// It returns, and an outer call completes its table.
    Growing(usize),
    /// Its component has all answers.
    Finished,
}

impl Completion {
    pub(super) fn is_complete(&self, goal: &[u8]) -> bool {
        self.by_goal.get(goal).is_some_and(|it| matches!(self.tables[*it].state, State::Complete))
    }

    pub(super) fn call(&mut self, goal: Bytes) -> Called {
        let table = *self.by_goal.entry(goal.clone()).or_insert(self.tables.len());
        if table == self.tables.len() {
            self.tables.push(Table { goal, ..Table::default() });
        }
        match self.tables[table].state {
            State::Complete => Called::Complete(self.tables[table].answers.clone()),
            State::Growing(place) => {
                self.depend(place);
                Called::Growing(table)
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
                Called::Fill(table)
            }
        }
    }

    pub(super) fn add(&mut self, table: usize, bytes: Bytes, answer: Term) -> Option<()> {
        let table = self.tables.get_mut(table)?;
        if table.known.insert(bytes) {
            table.answers.push(answer);
            self.woken.extend(table.waiting.drain(..).map(Some));
        }
        Some(())
    }

    pub(super) fn wait(&mut self, source: usize, rest: Option<&Term>) -> Option<()> {
        let owner = self.calls.last()?.serves;
        let (run, rest) = (self.tables[owner].run, rest.filter(|it| comes_back(it)).cloned());
        let table = self.tables.get_mut(source)?;
        table.waiting.push(Consumer { source, taken: table.answers.len(), owner, run, rest });
        Some(())
    }

    pub(super) fn set_clauses(&mut self, table: usize, clauses: Term) -> Option<()> {
        self.tables.get_mut(table)?.clauses = Some(clauses);
        Some(())
    }

    pub(super) fn next(&mut self) -> Option<Next> {
        let &Call { table, place, depends_on, .. } = self.calls.last()?;
        if depends_on < place {
            if self.tables[table].clauses.is_none() {
                return Some(Next::Work { task: Term::atom("clauses"), runs: 0 });
            }
            self.calls.pop();
            self.depend(depends_on);
            return Some(Next::Growing(table));
        }
        if let Some(consumer) = self.next_consumer() {
            let runs = consumer.run;
            return Some(Next::Work { task: self.serve(consumer)?, runs });
        }
        // So the order of the answers does not depend on that of the facts, nor on which table was called first.
        for table in &self.growing[place..] {
            self.tables[*table].answers.sort_by_cached_key(sort_key);
        }
        Some(Next::Finished)
    }

    /// Ends the innermost call after [`Next::Finished`], and returns its answers. The tables stay here.
    pub(super) fn complete_component(&mut self) -> Option<Vec<Term>> {
        let table = self.calls.last()?.table;
        self.leave(self.calls.len() - 1, State::Complete);
        Some(self.tables[table].answers.clone())
    }

    /// Ends it instead by taking out the goals and answers of its component, its own first.
    pub(super) fn take_component(&mut self) -> Vec<(Bytes, Vec<Term>)> {
        let Some(&Call { place, .. }) = self.calls.last() else { return Vec::new() };
        let mut taken = Vec::new();
        for table in &self.growing[place..] {
            let table = &mut self.tables[*table];
            taken.push((table.goal.clone(), std::mem::take(&mut table.answers)));
        }
        self.abandon_from(self.calls.len() - 1);
        taken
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

    /// Returns how many calls run their clauses.
    pub(super) fn depth(&self) -> usize {
        self.calls.len()
    }

    /// Returns how many of them are outside of the call of a table.
    pub(super) fn depth_of(&self, table: usize) -> Option<usize> {
        self.calls.iter().rposition(|call| call.table == table)
    }

    /// Ends the calls from this depth on. The next call of one of their tables begins anew, maybe with other facts.
    pub(super) fn abandon_from(&mut self, depth: usize) {
        let Some(&Call { place, .. }) = self.calls.get(depth) else { return };
        for table in &self.growing[place..] {
            let table = &mut self.tables[*table];
            self.by_goal.remove(&std::mem::take(&mut table.goal));
            (table.answers, table.known) = Default::default();
        }
        self.leave(depth, State::Due);
        if self.by_goal.is_empty() {
            self.tables.clear();
        }
    }

    /// Returns `Next-Answers`: the answers from a number on, and the number behind them.
    pub(super) fn answers(&self, table: usize, from: usize) -> Option<Term> {
        let all = &self.tables.get(table)?.answers;
        let answers = Term::list(all.get(from..)?.to_vec());
        Some(Term::structure("-", [Term::integer(all.len() as u64), answers]))
    }

    pub(super) fn clear(&mut self) {
        if !self.tables.is_empty() {
            *self = Self::default();
        }
    }
}

/// Returns what answers are sorted by. Symbols do not tell variables, rationals or the two zeros apart, but the bytes do.
fn sort_key(answer: &Term) -> (Vec<Symbol>, Option<Vec<u8>>) {
    let symbols = symbols(answer);
    let may_tie = symbols.iter().any(|it| it.is_open() || *it == Symbol::Float(0));
    (symbols, may_tie.then(|| answer.encode().ok()).flatten())
}

/// Whether the machine reads a term as the one that it has written.
fn comes_back(term: &Term) -> bool {
    symbols(term).iter().all(|symbol| match symbol {
        Symbol::Functor(name, _) => !STAND_INS.contains(&&**name),
        symbol => *symbol != Symbol::Rational,
    })
}
