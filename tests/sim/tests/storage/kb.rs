//! Property tests of the knowledge base and of a running goal's view against the reference model: random facts and
//! calls, cursors that are read a few facts at a time while the goal writes, nested savepoints, declared keys, and
//! indexes that are made on demand.

use proptest::prelude::*;
use proptest::sample::Index;
use synod_core::kb::{End, Fact, Kb, Pattern, Position};
use synod_core::transaction::{Cursor, Found, View};
use synod_sim::reference::{self, Facts, Goal, Write, indicator, unifies};
use synod_sim::terms;
use synod_term::Term;

/// A step of a goal.
#[derive(Clone, Debug)]
enum Step {
    /// Makes a call and keeps its cursor.
    Open(Term),
    /// Reads from an open cursor: which one, and the maximal numbers of facts and of bytes.
    Next(Index, usize, usize),
    /// Retracts one of the facts that a cursor has returned.
    Retract(Index),
    /// Adds a fact.
    Assert(End, Term),
    /// Emits an event.
    Emit(Term),
    /// Makes a call and reads all its answers at once.
    Ask(Term),
    /// Retracts the first answer of a call, as from a queue.
    TakeFirst(Term),
    /// Begins a nested transaction.
    Save,
    /// Rolls back the innermost nested transaction.
    RollBack,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => terms::goal().prop_map(Step::Open),
        6 => (any::<Index>(), 0usize..5, 0usize..60).prop_map(|(i, n, b)| Step::Next(i, n, b)),
        4 => any::<Index>().prop_map(Step::Retract),
        4 => (end(), terms::fact()).prop_map(|(end, fact)| Step::Assert(end, fact)),
        1 => terms::argument().prop_map(Step::Emit),
        2 => terms::goal().prop_map(Step::Ask),
        2 => terms::goal().prop_map(Step::TakeFirst),
        1 => Just(Step::Save),
        1 => Just(Step::RollBack),
    ]
}

fn end() -> impl Strategy<Value = End> {
    prop_oneof![1 => Just(End::First), 2 => Just(End::Last)]
}

/// What a goal begins with.
#[derive(Clone, Debug)]
struct Base {
    facts: Vec<(End, Term)>,
    /// Which of the facts were retracted.
    retracted: Vec<Index>,
    /// Declared keys.
    keys: Vec<u32>,
    /// Arguments of `q/3` that are indexed because of earlier calls.
    indexed: Vec<u32>,
}

fn base(facts: usize) -> impl Strategy<Value = Base> {
    let fact = prop_oneof![1 => terms::fact(), 2 => terms::fact_of("q", 3)];
    (
        prop::collection::vec((end(), fact), 0..facts),
        prop::collection::vec(any::<Index>(), 0..8),
        prop::sample::subsequence(vec![2u32, 3], 0..=2),
        prop::sample::subsequence(vec![2u32, 3], 0..=2),
    )
        .prop_map(|(facts, retracted, keys, indexed)| Base { facts, retracted, keys, indexed })
}

/// The same facts in the knowledge base and in the model.
struct Pair {
    kb: Kb,
    facts: Facts,
}

impl Pair {
    fn new(base: &Base) -> Self {
        let mut pair = Self { kb: Kb::new(), facts: Facts::default() };
        let mut placed = Vec::new();
        for (n, (end, term)) in (0..).zip(&base.facts) {
            let (id, predicate) = (Position { index: 1, n }, indicator(term));
            let bytes = term.encode().unwrap().into();
            let order = pair.kb.assert(&predicate, *end, Fact { id, bytes });
            assert_eq!(order, pair.facts.assert(*end, id, term));
            placed.push((predicate, order));
        }
        for which in base.retracted.iter().filter(|_| !placed.is_empty()) {
            let (predicate, order) = which.get(&placed);
            let real = pair.kb.retract(predicate, *order).map(|fact| fact.id);
            assert_eq!(real, pair.facts.retract(predicate, *order).map(|fact| fact.id));
        }
        for &key in &base.keys {
            for (name, arity) in terms::PREDICATES {
                let predicate = indicator(&call(name, *arity, 0));
                let is_new = pair.kb.declare_key(&predicate, key);
                assert_eq!(is_new, key <= *arity as u32);
            }
        }
        for &argument in &base.indexed {
            // More scans than it takes until the knowledge base makes an index.
            for _ in 0..20 {
                pair.kb.prepare(&indicator(&call("q", 3, 0)), &encoded(&call("q", 3, argument)));
            }
        }
        pair
    }
}

/// Returns a call in which only argument `bound` is bound, or none if that is 0.
fn call(name: &str, arity: usize, bound: u32) -> Term {
    let argument = |n: u32| if n == bound { Term::atom("a") } else { Term::Var(n) };
    let args: Vec<Term> = (1..=arity as u32).map(argument).collect();
    if args.is_empty() { Term::atom(name) } else { Term::compound(name, args).unwrap() }
}

fn encoded(term: &Term) -> Vec<u8> {
    term.encode().unwrap()
}

/// An open call.
#[derive(Clone)]
struct Call {
    goal: Term,
    cursor: Cursor,
    /// The facts of the predicate, by the model.
    visible: Vec<reference::Fact>,
    /// Those that unify with the goal, by the model.
    matching: Vec<reference::Fact>,
    /// The facts that the cursor has returned.
    found: Vec<Found>,
    is_over: bool,
}

impl Call {
    fn open(kb: &mut Kb, view: &mut View, model: &mut Goal, goal: &Term) -> Self {
        let cursor = view.open(kb, &encoded(goal)).unwrap();
        let (visible, matching) = model.call(goal);
        Self { goal: goal.clone(), cursor, visible, matching, found: vec![], is_over: false }
    }

    fn next(&mut self, kb: &Kb, view: &View, max_facts: usize, max_bytes: usize) {
        let chunk = view.next(kb, &mut self.cursor, max_facts, max_bytes);
        assert!(chunk.facts.len() <= max_facts.max(1));
        let after_first = chunk.facts.iter().skip(1);
        assert!(after_first.map(|found| found.fact.len()).sum::<usize>() <= max_bytes);
        assert!(chunk.is_last || !chunk.facts.is_empty(), "a chunk moves on");
        assert!(!self.is_over || (chunk.is_last && chunk.facts.is_empty()));
        self.is_over = chunk.is_last;
        self.found.extend(chunk.facts);
        self.check();
    }

    /// Checks that the returned facts are visible ones in clause order, and include all that unify with the goal.
    fn check(&self) {
        let mut visible = self.visible.iter();
        for found in &self.found {
            let fact = visible.find(|fact| fact.order == found.order);
            let fact = fact.unwrap_or_else(|| panic!("{found:?} is not visible, or out of order"));
            assert_eq!(encoded(&fact.term), found.fact);
        }
        let unify = |found: &&Found| unifies(&self.goal, &Term::decode(&found.fact).unwrap());
        let found: Vec<i64> = self.found.iter().filter(unify).map(|found| found.order).collect();
        let matching: Vec<i64> = self.matching.iter().map(|fact| fact.order).collect();
        if self.is_over {
            assert_eq!(found, matching, "{:?}", self.goal);
        } else {
            assert!(matching.starts_with(&found), "{found:?} of {matching:?} for {:?}", self.goal);
        }
    }
}

/// A goal that runs on the knowledge base and on the model.
struct Run {
    pair: Pair,
    view: View,
    model: Goal,
    calls: Vec<Call>,
    saved: Vec<(synod_core::transaction::Savepoint, Goal, usize)>,
}

impl Run {
    fn new(pair: Pair) -> Self {
        let model = Goal::new(pair.facts.clone());
        Self { pair, view: View::new(1), model, calls: Vec::new(), saved: Vec::new() }
    }

    fn step(&mut self, step: &Step) {
        let Self { pair: Pair { kb, .. }, view, model, calls, saved } = self;
        match step {
            Step::Open(goal) => calls.push(Call::open(kb, view, model, goal)),
            Step::Ask(goal) => {
                let mut call = Call::open(kb, view, model, goal);
                call.next(kb, view, usize::MAX, usize::MAX);
                assert!(call.is_over);
            }
            Step::TakeFirst(goal) => {
                let mut call = Call::open(kb, view, model, goal);
                call.next(kb, view, 1, usize::MAX);
                if let Some(first) = call.found.first() {
                    assert!(view.retract(kb, call.cursor.predicate(), first.order).unwrap());
                    assert!(model.retract(call.cursor.predicate(), first.order));
                }
                calls.push(call);
            }
            Step::Next(which, facts, bytes) if !calls.is_empty() => {
                which.get_mut(calls).next(kb, view, *facts, *bytes);
            }
            Step::Retract(which) => {
                let found = calls.iter().flat_map(|call| {
                    call.found.iter().map(|found| (call.cursor.predicate().clone(), found.order))
                });
                let found: Vec<_> = found.collect();
                if !found.is_empty() {
                    let (predicate, order) = which.get(&found);
                    let is_retracted = view.retract(kb, predicate, *order).unwrap();
                    assert_eq!(is_retracted, model.retract(predicate, *order));
                }
            }
            Step::Assert(end, fact) => {
                view.assert(kb, *end, &encoded(fact)).unwrap();
                model.assert(*end, fact);
            }
            Step::Emit(event) => {
                view.emit(&encoded(event)).unwrap();
                model.emit(event);
            }
            Step::Save => saved.push((view.savepoint(), model.clone(), calls.len())),
            Step::RollBack => {
                if let Some((savepoint, earlier, open)) = saved.pop() {
                    view.rollback(savepoint);
                    model.roll_back(&earlier);
                    // Calls of the nested goal end with it.
                    calls.truncate(open);
                }
            }
            Step::Next(..) => {}
        }
    }

    /// Reads all cursors to their ends, then all predicates, and compares the writes.
    fn finish(mut self) {
        for mut call in std::mem::take(&mut self.calls) {
            call.next(&self.pair.kb, &self.view, usize::MAX, usize::MAX);
            assert!(call.is_over);
        }
        for (name, arity) in terms::PREDICATES {
            self.step(&Step::Ask(call(name, *arity, 0)));
        }
        let draft = self.view.finish();
        assert_eq!(draft.ops, self.model.writes().iter().map(Write::to_op).collect::<Vec<_>>());
        assert_eq!(draft.version, 1);
        assert!(draft.reads.is_sorted_by(|a, b| a < b));
    }
}

proptest! {
    #![proptest_config(terms::cases(512))]

    #[test]
    fn a_goal_sees_and_writes_what_the_model_does(
        base in base(40),
        steps in prop::collection::vec(step(), 0..60),
    ) {
        let mut run = Run::new(Pair::new(&base));
        steps.iter().for_each(|step| run.step(step));
        run.finish();
    }
}

proptest! {
    #![proptest_config(terms::cases(40))]

    #[test]
    fn many_facts_and_many_of_the_goals_own_are_found_through_indexes(
        base in base(150),
        own in prop::collection::vec((end(), terms::fact_of("q", 3)), 0..60),
        goals in prop::collection::vec(terms::goal_of("q", 3), 1..4),
        steps in prop::collection::vec(step(), 0..40),
    ) {
        let mut run = Run::new(Pair::new(&base));
        own.iter().for_each(|(end, fact)| run.step(&Step::Assert(*end, fact.clone())));
        for goal in goals.iter().flat_map(|goal| std::iter::repeat_n(goal, 10)) {
            run.step(&Step::Ask(goal.clone()));
        }
        steps.iter().for_each(|step| run.step(step));
        run.finish();
    }
}

proptest! {
    #![proptest_config(terms::cases(20_000))]

    #[test]
    fn a_pattern_matches_the_facts_that_its_goal_unifies_with(
        goal in terms::goal_of("q", 2),
        fact in terms::fact_of("q", 2),
    ) {
        let expected = unifies(&goal, &fact);
        prop_assert_eq!(Pattern::exact(goal).matches(&fact.encode().unwrap()), expected);
    }
}
