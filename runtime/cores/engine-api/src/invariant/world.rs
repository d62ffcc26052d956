//! The facts of a view, as the solver of a check asks for them. The view notes all that is read.

use super::meaning::Meaning;
use super::rules::split;
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_core::kb::{Kb, Pattern, Range};
use synod_core::transaction::{Cursor, RangeCursor, View};
use synod_solver::{Beyond, Dialect, Facts, Stop, World};
use synod_term::{Term, shape};

/// The facts that a call gets at a time.
const PAGE: usize = 16;
const PAGE_BYTES: usize = 16 << 10;
/// The most calls that have further facts.
const MAX_OPEN: usize = 1 << 18;

enum Open {
    Call(Cursor),
    Range {
        cursor: RangeCursor,
        pattern: Pattern,
        /// How many answers it may still have. If negative, there is no limit.
        left: i64,
    },
}

pub(super) struct Viewed<'a> {
    kb: &'a mut Kb,
    view: &'a mut View,
    meaning: &'a Meaning,
    /// The solver goes back to a call only when it has left all later ones.
    open: Vec<Open>,
    /// The values with which the running plan was tried.
    pub(super) tried: BTreeSet<Vec<u8>>,
}

impl<'a> Viewed<'a> {
    pub(super) fn new(kb: &'a mut Kb, view: &'a mut View, meaning: &'a Meaning) -> Self {
        Self { kb, view, meaning, open: Vec::new(), tried: BTreeSet::new() }
    }

    /// Forgets the calls of the last goal.
    pub(super) fn close_all(&mut self) {
        self.open.clear();
    }

    /// Whether the last goal has given up since too many calls were open.
    pub(super) fn is_full(&self) -> bool {
        self.open.len() >= MAX_OPEN
    }

    fn keep(&mut self, open: Open) -> Result<u64, Beyond> {
        if self.is_full() {
            return Err(Beyond);
        }
        self.open.push(open);
        Ok(self.open.len() as u64 - 1)
    }

    /// Takes a call out to go on with it.
    fn resume(&mut self, number: u64) -> Option<Open> {
        self.open.drain(usize::try_from(number).ok().filter(|n| *n < self.open.len())?..).next()
    }

    fn page(&mut self, mut cursor: Cursor) -> Result<Facts, Beyond> {
        let chunk = self.view.next(self.kb, &mut cursor, PAGE, PAGE_BYTES);
        let read = |fact: Bytes| match self.meaning.respells() {
            true => self.meaning.read(&fact).and_then(|it| it.encode().ok()).map(Bytes::from),
            false => Some(fact),
        };
        let facts = chunk.facts.into_iter().map(|it| read(it.fact)).collect::<Option<_>>();
        let more = (!chunk.is_last).then(|| self.keep(Open::Call(cursor))).transpose()?;
        Ok(Facts { facts: facts.ok_or(Beyond)?, more })
    }

    /// Returns the number of facts that match, if an index has it.
    fn count(&mut self, goal: &Term) -> Option<usize> {
        // An index does not tell the terms apart that have several spellings.
        let has_one_spelling = |it: &Term| match it {
            Term::Var(_) | Term::Integer(_) | Term::Big(_) => true,
            Term::Atom(name) => &**name != "[]",
            _ => self.meaning.dialect != Dialect::Swi,
        };
        let bytes = encoded(goal.clone()).filter(|_| goal.parts().all(has_one_spelling))?;
        self.view.count(self.kb, &bytes)
    }

    fn open_range(&mut self, request: &[Term]) -> Option<Open> {
        let [goal, Term::Integer(argument), direction, bounds, Term::Integer(limit)] = request
        else {
            return None;
        };
        let mut range = Range::all(u32::try_from(*argument).ok()?);
        for bound in bounds.parts() {
            let [test, value] = split(bound).1 else { return None };
            crate::terms::ranges::narrow(&mut range, split(test).0, value);
        }
        let descends = split(direction).0 == "descending";
        let cursor =
            self.view.open_range(self.kb, &encoded(goal.clone())?, range, descends).ok()?;
        Some(Open::Range { cursor, pattern: Pattern::new(goal.clone()), left: *limit })
    }

    /// Reads only one fact, so that a goal which stops there conflicts with no later part of the range.
    fn next_in_range(&mut self, number: u64) -> Option<Term> {
        let Open::Range { mut cursor, pattern, left } = self.resume(number)? else { return None };
        if left == 0 {
            return Some(Term::EMPTY);
        }
        let chunk = self.view.next_in_range(self.kb, &mut cursor, &pattern, 1);
        let Some(found) = chunk.facts.first() else { return Some(Term::EMPTY) };
        self.open.push(Open::Range { cursor, pattern, left });
        Some(Term::List(vec![self.meaning.read(&found.fact)?]))
    }
}

fn encoded(goal: Term) -> Option<Vec<u8>> {
    goal.normalized().encode().ok()
}

impl World for Viewed<'_> {
    fn find(&mut self, goal: Term) -> Result<Facts, Beyond> {
        // What is too large to be encoded matches no fact.
        let cursor = encoded(goal).and_then(|call| self.view.open(self.kb, &call).ok());
        cursor.map_or(Ok(Facts::default()), |cursor| self.page(cursor))
    }

    fn more(&mut self, number: u64) -> Result<Facts, Beyond> {
        let Some(Open::Call(cursor)) = self.resume(number) else { return Err(Beyond) };
        self.page(cursor)
    }

    fn answer(&mut self, request: Term) -> Result<Term, Stop> {
        Ok(match split(&request) {
            ("is_new", [values]) => {
                let values = values.encode().ok().filter(|it| shape::is_ground(it));
                Term::atom(values.is_none_or(|it| self.tried.insert(it)).to_string())
            }
            ("count", [goal]) => self.count(goal).map_or(Term::atom("unknown"), Term::integer),
            ("range", request) => {
                let open = self.open_range(request).ok_or(Beyond)?;
                Term::integer(self.keep(open)?)
            }
            ("next", [Term::Integer(n)]) => self.next_in_range(n.unsigned_abs()).ok_or(Beyond)?,
            ("taken", [_]) => {
                if let Some(Open::Range { left, .. }) = self.open.last_mut() {
                    *left -= 1;
                }
                Term::EMPTY
            }
            _ => return Err(Stop::Beyond),
        })
    }
}
