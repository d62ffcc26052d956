//! What a run has taken from outside of its facts, kept so that another run gets the same without asking again.
//!
//! That other run is the machine's after the evaluator has given up, an activity's after a conflict, the one that finds the
//! place of a failure, or a replay's, which has the tape from the log. Requests are matched by their keys, and equal requests
//! in their order, so a changed program may ask in another order.

use super::open_calls::SomeAnswers;
use crate::terms::arguments::{arguments, items, number};
use crate::terms::errors::Ball;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use synod_term::Term;
use synod_term::spelling::normal;

/// The bytes after which a tape is full.
const MAX_TAPE_BYTES: usize = 4 << 20;

/// What identifies a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// A request without arguments.
    Name(Cow<'static, str>),
    /// Any other. Its arguments, such as the headers of an HTTP request, must not reach the log.
    Hash(i64),
}

impl Key {
    pub(super) const fn named(name: &'static str) -> Self {
        Self::Name(Cow::Borrowed(name))
    }

    /// Returns the key of a request with these encoded arguments, however their text is spelled.
    pub(super) fn hashed(name: &str, terms: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(name.as_bytes()).update(&[0]);
        terms.into_iter().for_each(|term| _ = hasher.update(&normal(term.as_ref())));
        let mut bytes = [0; 8];
        hasher.finalize_xof().fill(&mut bytes);
        Self::Hash(i64::from_be_bytes(bytes))
    }

    /// Returns the key for the next answers of a call.
    pub(super) fn next(&self) -> Self {
        Self::hashed("more", self.term().encode())
    }

    fn term(&self) -> Term {
        match self {
            Self::Name(name) => Term::atom(&**name),
            Self::Hash(hash) => Term::Integer(*hash),
        }
    }
}

/// What a request has got.
#[derive(Clone, Debug)]
pub(super) enum Value {
    Reply(Result<Term, Ball>),
    /// The number of the call is 0 once the node has no such call any more.
    Answers(SomeAnswers),
}

impl Value {
    /// Returns the bytes in memory, roughly.
    fn size(&self) -> usize {
        match self {
            Self::Answers(found) => found.answers.iter().chain([&found.output]).map(Vec::len).sum(),
            Self::Reply(Ok(term) | Err(term)) => {
                let (mut bytes, mut open) = (0, vec![term]);
                while let Some(term) = open.pop() {
                    bytes += match term {
                        Term::Atom(text) | Term::String(text) => text.len(),
                        _ => size_of::<u64>(),
                    };
                    open.extend(term.parts());
                }
                bytes
            }
        }
    }
}

/// What the running handler or goal has taken, and what an earlier run has left for it.
#[derive(Debug, Default)]
pub(super) struct Tape {
    taken: Vec<(Key, Value)>,
    /// The goals of calls to other agents, by their places in `taken`. Only a tape for the log has them.
    asked: BTreeMap<usize, Vec<Term>>,
    ids: Vec<Range<u64>>,
    bytes: usize,
    has_gaps: bool,
    earlier: BTreeMap<Key, VecDeque<Value>>,
    earlier_ids: VecDeque<Range<u64>>,
}

impl Tape {
    /// Returns the tape for repeating a run. Items that a newer Synod has written are passed over.
    pub(super) fn of_record(record: &Term) -> Self {
        let mut tape = Self::default();
        items(record).iter().for_each(|item| _ = tape.read_item(item));
        tape
    }

    fn read_item(&mut self, item: &Term) -> Option<()> {
        let (key, value) = match (item.predicate()?.0, arguments(item)) {
            ("ids", [first, count]) => {
                let first = number(first).ok()?;
                self.earlier_ids.push_back(first..first.checked_add(number(count).ok()?)?);
                return Some(());
            }
            ("got", [key, term]) => (key, Value::Reply(Ok(term.clone()))),
            ("threw", [key, ball]) => (key, Value::Reply(Err(ball.clone()))),
            ("answers", [key, answers, end]) => {
                let answers = items(answers).iter().map(|it| it.encode().ok());
                let found = SomeAnswers {
                    answers: answers.collect::<Option<_>>()?,
                    more: end.predicate() == Some(("more", 0)),
                    error: arguments(end).first().and_then(|ball| ball.encode().ok()),
                    ..SomeAnswers::default()
                };
                (key, Value::Answers(found))
            }
            _ => return None,
        };
        let key = match key {
            Term::Integer(hash) => Key::Hash(*hash),
            name => Key::Name(name.predicate()?.0.to_owned().into()),
        };
        self.earlier.entry(key).or_default().push_back(value);
        Some(())
    }

    /// Returns the items for the log that say which ids the run has got.
    pub(super) fn record_of_ids(&self) -> Vec<Term> {
        let item = |ids: &Range<u64>| {
            Term::structure("ids", [ids.start, ids.end - ids.start].map(Term::integer))
        };
        self.ids.iter().map(item).collect()
    }

    /// Notes the goals of a call, whose arguments its answers repeat.
    pub(super) fn note_asked(&mut self, goals: Vec<Term>) {
        self.asked.insert(self.taken.len(), goals);
    }

    /// Returns the items for all that the run has taken. `None` if that was too much to keep.
    pub(super) fn record(&self) -> Option<Vec<Term>> {
        let decoded = |bytes: &Vec<u8>| Term::decode_spelled(bytes).ok();
        let mut all = (!self.has_gaps).then(|| self.record_of_ids())?;
        for (n, (key, value)) in self.taken.iter().enumerate() {
            let asked = self.asked.get(&n).map_or(&[][..], Vec::as_slice);
            all.push(match value {
                Value::Reply(Ok(term)) => {
                    // Those of several agents are a list of `r(Answers, End)`.
                    let mut term = term.clone();
                    let lists = term.parts_mut().zip(asked);
                    for (answers, goal) in
                        lists.filter_map(|it| Some((it.0.parts_mut().next()?, it.1)))
                    {
                        answers.parts_mut().for_each(|it| leave_out_inputs(it, goal));
                    }
                    Term::structure("got", [key.term(), term])
                }
                Value::Reply(Err(ball)) => Term::structure("threw", [key.term(), ball.clone()]),
                Value::Answers(found) => {
                    let end = match &found.error {
                        Some(ball) => Term::structure("threw", [decoded(ball)?]),
                        None => Term::atom(if found.more { "more" } else { "end" }),
                    };
                    let mut answers: Vec<_> =
                        found.answers.iter().map(decoded).collect::<Option<_>>()?;
                    for goal in asked {
                        answers.iter_mut().for_each(|it| leave_out_inputs(it, goal));
                    }
                    Term::structure("answers", [key.term(), Term::list(answers), end])
                }
            });
        }
        Some(all)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.taken.is_empty() && self.ids.is_empty()
    }

    pub(super) fn has_ids(&self) -> bool {
        !self.ids.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= MAX_TAPE_BYTES
    }

    /// Returns what [`Self::take`] would.
    pub(super) fn peek(&self, key: &Key) -> Option<&Value> {
        self.earlier.get(key)?.front()
    }

    /// Takes what an earlier run has got for a request.
    pub(super) fn take(&mut self, key: &Key) -> Option<Value> {
        self.earlier.get_mut(key)?.pop_front()
    }

    /// Returns what this run has first got for a request.
    pub(super) fn first_taken(&self, key: &Key) -> Option<&Value> {
        self.taken.iter().find(|(known, _)| known == key).map(|(_, value)| value)
    }

    /// Keeps what this run has got. A full tape keeps only what `is_needed`, which the caller has to bound.
    pub(super) fn keep(&mut self, key: Key, is_needed: bool, value: impl FnOnce() -> Value) {
        if self.is_full() && !is_needed {
            self.has_gaps = true;
            return;
        }
        let value = value();
        self.bytes += size_of::<(Key, Value)>() + value.size();
        self.taken.push((key, value));
    }

    pub(super) fn take_id(&mut self) -> Option<u64> {
        while self.earlier_ids.front()?.is_empty() {
            self.earlier_ids.pop_front();
        }
        self.earlier_ids.front_mut()?.next()
    }

    pub(super) fn keep_id(&mut self, id: u64) {
        let has_room = size_of_val(&*self.ids) < MAX_TAPE_BYTES;
        match self.ids.last_mut() {
            Some(last) if last.end == id => last.end += 1,
            _ if has_room => self.ids.push(id..id + 1),
            _ => self.has_gaps = true,
        }
    }

    /// Drops the ids so far, which a committed transaction of the running goal has noted.
    pub(super) fn drop_ids(&mut self) {
        self.ids.clear();
    }

    /// Leaves what this run has taken to the next one. `are_calls_open` if that one can ask for their further answers.
    pub(super) fn rewind(&mut self, are_calls_open: bool) {
        for (key, mut value) in self.taken.drain(..).rev() {
            if let (Value::Answers(found), false) = (&mut value, are_calls_open) {
                found.call = 0;
            }
            self.earlier.entry(key).or_default().push_front(value);
        }
        self.ids.drain(..).rev().for_each(|ids| self.earlier_ids.push_front(ids));
        self.asked.clear();
        (self.bytes, self.has_gaps) = (0, false);
    }
}

/// Puts a variable into `answer(Goal, Residuals)` for each value that the caller has given, and that a repeated run has too.
/// Only the callee knows which of them are secrets.
fn leave_out_inputs(answer: &mut Term, asked: &Term) {
    let (mut next, mut all) = (0, vec![&*answer]);
    while let Some(term) = all.pop() {
        if let Term::Var(n) = term {
            next = next.max(n.wrapping_add(1));
        }
        all.extend(term.parts());
    }
    let solved = answer.parts_mut().next();
    let mut open: Vec<_> =
        solved.into_iter().flat_map(Term::parts_mut).zip(asked.parts()).collect();
    while let Some((value, asked)) = open.pop() {
        if asked.is_ground() {
            *value = Term::Var(next);
            next = next.wrapping_add(1);
        } else if value.functor() == asked.functor() && !matches!(asked, Term::Var(_)) {
            // The tail of a partial list is not one item of the answer.
            let known = if let Term::Partial(items, _) = asked { items.len() } else { usize::MAX };
            open.extend(value.parts_mut().zip(asked.parts()).take(known));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn key(n: u8) -> Key {
        if n == 0 { Key::named("time") } else { Key::hashed("http", Term::integer(n).encode()) }
    }

    fn any_item() -> impl Strategy<Value = Term> {
        let name = || proptest::sample::select(&["ids", "got", "threw", "answers", "more"][..]);
        let leaf = prop_oneof![any::<u64>().prop_map(Term::integer), name().prop_map(Term::atom)];
        leaf.prop_recursive(2, 16, 3, move |part| {
            let parts = proptest::collection::vec(part, 1..4);
            let compound = |(name, parts): (&str, _)| Term::Compound(name.into(), parts);
            prop_oneof![parts.clone().prop_map(Term::list), (name(), parts).prop_map(compound)]
        })
    }

    proptest! {
        #[test]
        fn equal_requests_get_their_replies_in_order_whatever_is_asked_between(
            mut taken in proptest::collection::vec((0..4_u8, 1..9_u64), 0..20),
        ) {
            let mut first = Tape::default();
            for &(request, n) in &taken {
                first.keep(key(request), false, || Value::Reply(Ok(Term::integer(n))));
                first.keep_id(n);
            }
            let stored = Term::list(first.record().unwrap()).encode().unwrap();
            first.rewind(true);
            let ids: Vec<_> = taken.iter().map(|it| it.1).collect();
            taken.sort_by_key(|it| it.0);
            for mut tape in [first, Tape::of_record(&Term::decode(&stored).unwrap())] {
                for &(request, n) in &taken {
                    let got = tape.take(&key(request));
                    assert!(matches!(got, Some(Value::Reply(Ok(it))) if it == Term::integer(n)));
                }
                assert!(tape.take(&key(0)).is_none());
                assert_eq!(std::iter::from_fn(|| tape.take_id()).collect::<Vec<_>>(), ids);
            }
        }

        #[test]
        fn any_term_can_be_read_as_a_record(all in proptest::collection::vec(any_item(), 0..8)) {
            let mut tape = Tape::of_record(&Term::list(all));
            tape.take_id().into_iter().for_each(|id| tape.keep_id(id));
            assert!(tape.record().is_some());
        }
    }
}
