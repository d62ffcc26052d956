//! The clauses of dynamic predicates that change: their order, and which of them a call may match. In the machine, calls
//! repeat or miss answers after a change.
//!
//! A call sees the clauses that were there when it was made (ISO/IEC 13211-1, 7.5.4). It gets them in pages, and nothing
//! is kept for it, since nobody tells when it is cut. `synod_dynamic.pl` is the machine's side.

use crate::engine::symbols::{Symbol, may_unify, symbols, without_first};
use crate::terms::arguments::{chars, index, number, renumber_variables, signed, unknown};
use crate::terms::errors::Ball;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use synod_term::Term;

/// The candidates in the first page of a call. Each further page has twice as many, up to [`MAX_PAGE`].
const FIRST_PAGE: usize = 2;
const MAX_PAGE: usize = 4096;
/// Calls without a change after which a predicate is copied, beyond two for each clause. It doubles with each copy.
const MIN_CALLS: usize = 100;
/// The most clauses that are ever copied in one engine. The machine keeps 2.4 KB for each.
const MAX_COPIED: usize = 200_000;
/// More than the outline of a head can have.
const MAX_VARIABLES: u32 = 1 << 16;

/// All predicates that have moved here.
#[derive(Debug, Default)]
pub(crate) struct Store {
    /// By module, name and arity.
    predicates: HashMap<(String, String, usize), Predicate>,
    copied: usize,
}

#[derive(Debug, Default)]
struct Predicate {
    /// By their places, which are never used again.
    clauses: BTreeMap<i64, Clause>,
    /// Places by [`key`]. Clauses without one are under `None`.
    by_key: HashMap<Option<u64>, BTreeSet<i64>>,
    /// The number of changes so far.
    time: u64,
    /// The time of the newest call that did not get all its candidates at once.
    open_until: u64,
    /// Clauses that such a call may still ask for, in the order of their removal: its time, the place and the clause.
    removed: Vec<(u64, i64, Clause)>,
    /// Calls since the last change.
    calls: usize,
    copies: u32,
    is_copied: bool,
}

#[derive(Debug)]
struct Clause {
    /// The time of the change that added it.
    born: u64,
    head: Vec<Symbol>,
    /// The fact itself, or the number of its row in the machine.
    content: Term,
}

/// Where a call goes on.
#[derive(Clone, Copy)]
struct Cursor {
    time: u64,
    from: i64,
    count: usize,
}

impl Store {
    /// Carries out a request of `synod_dynamic.pl`.
    pub(crate) fn request(&mut self, request: &Term) -> Result<Term, Ball> {
        let Term::Compound(name, arguments) = request else { return Err(unknown("store")) };
        let [module, head, rest @ ..] = arguments.as_slice() else { return Err(unknown("store")) };
        let (functor, arity) = head.predicate().or(head.functor()).unwrap_or_default();
        let predicate = self.predicates.entry((chars(module), functor.into(), arity)).or_default();
        let first = Cursor { time: predicate.time, from: i64::MIN, count: FIRST_PAGE };
        match (&**name, rest) {
            ("call", []) if predicate.count_call(&mut self.copied) => Ok(Term::atom("copy")),
            ("call" | "find", []) => Ok(predicate.page(head, first)),
            ("more", [cursor]) => Ok(predicate.page(head, Cursor::read(cursor)?)),
            ("add", [end, row]) => {
                let content = if matches!(row, Term::Integer(_)) { row } else { head };
                predicate.add(chars(end) == "a", head, content.clone());
                Ok(predicate.changed())
            }
            ("remove", [place]) => {
                predicate.remove(signed(place)?);
                Ok(predicate.changed())
            }
            ("clear", []) => {
                while let Some(&place) = predicate.clauses.keys().next() {
                    predicate.remove(place);
                }
                Ok(predicate.changed())
            }
            _ => Err(unknown("store")),
        }
    }

    /// The number of changes so far.
    pub(crate) fn changes(&self) -> u64 {
        self.predicates.values().map(|predicate| predicate.time).sum()
    }
}

impl Predicate {
    fn add(&mut self, is_first: bool, head: &Term, content: Term) {
        self.time += 1;
        let place = self.time.cast_signed() * if is_first { -1 } else { 1 };
        let head = symbols(head);
        self.by_key.entry(key(&head)).or_default().insert(place);
        self.clauses.insert(place, Clause { born: self.time, head, content });
    }

    fn remove(&mut self, place: i64) {
        let Some(clause) = self.clauses.remove(&place) else { return };
        self.time += 1;
        let key = key(&clause.head);
        if let Some(places) = self.by_key.get_mut(&key) {
            places.remove(&place);
            if places.is_empty() {
                self.by_key.remove(&key);
            }
        }
        if clause.born <= self.open_until {
            self.removed.push((self.time, place, clause));
        }
    }

    /// Returns `copied` if the machine has to stop using its copy.
    fn changed(&mut self) -> Term {
        self.calls = 0;
        Term::atom(if std::mem::take(&mut self.is_copied) { "copied" } else { "k" })
    }

    /// Returns whether the machine is to make a copy now. `copied` counts the clauses of all copies.
    fn count_call(&mut self, copied: &mut usize) -> bool {
        self.calls += 1;
        let clauses = self.clauses.len();
        let is_due = self.calls.checked_shr(self.copies) >= Some(MIN_CALLS + 2 * clauses);
        self.is_copied = is_due && *copied + clauses <= MAX_COPIED;
        if self.is_copied {
            self.copies += 1;
            *copied += clauses;
        }
        self.is_copied
    }

    /// Returns a list of `Place-Content`. Its tail is the cursor of the next page, or `[]`.
    fn page(&mut self, goal: &Term, cursor: Cursor) -> Term {
        let mut found = self.candidates(&symbols(goal), cursor);
        let next = found.get(cursor.count).map(|(place, _)| *place);
        found.truncate(cursor.count);
        let item = |((place, clause), n): ((i64, &Clause), u32)| {
            let content = renumber_variables(clause.content.clone(), n * MAX_VARIABLES);
            Term::structure("-", [place.into(), content])
        };
        let items = found.into_iter().zip(0..).map(item).collect();
        let Some(from) = next else { return Term::list(items) };
        self.open_until = self.open_until.max(cursor.time);
        let count = (2 * cursor.count).min(MAX_PAGE);
        Term::partial(items, Cursor { time: cursor.time, from, count }.term())
    }

    /// Returns the candidates of a page in their order, and at least one more if there is one.
    fn candidates(&self, goal: &[Symbol], cursor: Cursor) -> Vec<(i64, &Clause)> {
        let Cursor { time, from, count } = cursor;
        let fits =
            |(_, clause): &(i64, &Clause)| clause.born <= time && may_unify(goal, &clause.head);
        let mut found = Vec::new();
        if let key @ Some(_) = key(goal) {
            for places in [key, None].iter().filter_map(|key| self.by_key.get(key)) {
                let clause = |place: &i64| Some((*place, self.clauses.get(place)?));
                found.extend(places.range(from..).filter_map(clause).filter(fits).take(count + 1));
            }
        } else {
            let all = self.clauses.range(from..).map(|(place, clause)| (*place, clause));
            found.extend(all.filter(fits).take(count + 1));
        }
        let since = self.removed.iter().rev().take_while(|(when, ..)| *when > time);
        let ahead = since.filter(|(_, place, _)| *place >= from);
        found.extend(ahead.map(|(_, place, clause)| (*place, clause)).filter(fits));
        found.sort_unstable_by_key(|(place, _)| *place);
        found
    }
}

impl Cursor {
    fn term(self) -> Term {
        let (time, count) = (Term::integer(self.time), Term::integer(self.count));
        Term::structure("at", [time, self.from.into(), count])
    }

    fn read(term: &Term) -> Result<Self, Ball> {
        let Term::Compound(_, arguments) = term else { return Err(unknown("store")) };
        let [time, from, count] = arguments.as_slice() else { return Err(unknown("store")) };
        Ok(Self { time: number(time)?, from: signed(from)?, count: index(count)?.min(MAX_PAGE) })
    }
}

/// Returns the hash of a head's first argument, if that is ground.
fn key(head: &[Symbol]) -> Option<u64> {
    let arguments = head.get(1..).filter(|arguments| !arguments.is_empty())?;
    let first = &arguments[..arguments.len() - without_first(arguments).len()];
    let mut hasher = DefaultHasher::new();
    first.hash(&mut hasher);
    (!first.iter().any(Symbol::is_open)).then(|| hasher.finish())
}
