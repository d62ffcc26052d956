//! Solves the goal of an invariant on a view: depth first, and without recursion.

use super::builtins::builtin;
use super::heap::{Cell, Heap, cells_of, check_room};
use super::rules::{LIBRARY, Rules};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::{Cursor, View};
use synod_term::Term;

/// For how many cells an alternative counts.
const CHOICE_CELLS: usize = 16;

/// Each is `Head :- Body`.
pub(super) type Clauses = BTreeMap<Indicator, Vec<Vec<Cell>>>;

static LIBRARY_CLAUSES: LazyLock<Clauses> = LazyLock::new(|| clauses(&LIBRARY));

pub(super) fn clauses(rules: &Rules<'_>) -> Clauses {
    let cells = |&(head, body): &(&Term, &Term)| {
        cells_of(&Term::structure(":-", [head.clone(), body.clone()]))
    };
    rules.iter().map(|(of, all)| (of.clone(), all.iter().map(cells).collect())).collect()
}

#[derive(Clone, Copy)]
enum Task {
    /// A goal, and how many alternatives a cut in it leaves.
    Call(usize, usize),
    Cut(usize),
    Fail,
    /// Adds a solution to the alternative with a number.
    Collect(usize, usize),
}

enum Alternative<'a> {
    Continue,
    Clauses(usize, &'a [Vec<Cell>]),
    Facts(usize, Box<Cursor>),
    /// The result of `findall/3`, and the cells and addresses of the solutions so far.
    Collected(usize, Vec<Cell>, Vec<usize>),
}

struct Choice<'a> {
    alternative: Alternative<'a>,
    mark: (usize, usize),
    tasks: usize,
    next: Option<usize>,
}

pub(super) struct Solver<'a> {
    pub(super) heap: Heap,
    predicates: &'a BTreeSet<Indicator>,
    clauses: &'a Clauses,
    kb: &'a mut Kb,
    view: &'a mut View,
    /// Each with the one that follows it.
    tasks: Vec<(Task, Option<usize>)>,
    next: Option<usize>,
    choices: Vec<Choice<'a>>,
    /// The cells of all solutions that are being collected.
    collected: usize,
}

impl<'a> Solver<'a> {
    pub(super) fn new(
        predicates: &'a BTreeSet<Indicator>,
        clauses: &'a Clauses,
        kb: &'a mut Kb,
        view: &'a mut View,
    ) -> Self {
        let (heap, tasks, choices) = (Heap::default(), Vec::new(), Vec::new());
        Self { heap, predicates, clauses, kb, view, tasks, next: None, choices, collected: 0 }
    }

    /// Looks for the first solution.
    pub(super) fn solve(&mut self, goal: usize) -> Result<bool, Term> {
        self.tasks.clear();
        self.choices.clear();
        self.next = None;
        self.prepend(Task::Call(goal, 0));
        self.run(true)
    }

    /// Looks for another one.
    pub(super) fn again(&mut self) -> Result<bool, Term> {
        self.run(false)
    }

    fn run(&mut self, mut holds: bool) -> Result<bool, Term> {
        loop {
            self.heap.spend(1)?;
            check_room(self.tasks.len() + self.collected + CHOICE_CELLS * self.choices.len())?;
            holds = if holds {
                let Some(next) = self.next else { return Ok(true) };
                self.next = self.tasks[next].1;
                self.perform(self.tasks[next].0)?
            } else {
                let Some(choice) = self.choices.pop() else { return Ok(false) };
                self.heap.undo(choice.mark);
                self.tasks.truncate(choice.tasks);
                self.next = choice.next;
                self.take(choice.alternative)?
            };
        }
    }

    fn prepend(&mut self, task: Task) {
        self.tasks.push((task, self.next));
        self.next = Some(self.tasks.len() - 1);
    }

    fn offer(&mut self, alternative: Alternative<'a>) {
        let (mark, tasks) = (self.heap.mark(), self.tasks.len());
        self.choices.push(Choice { alternative, mark, tasks, next: self.next });
    }

    fn perform(&mut self, task: Task) -> Result<bool, Term> {
        match task {
            Task::Call(goal, cut) => return self.call(goal, cut),
            Task::Cut(len) => self.choices.truncate(len),
            Task::Fail => {}
            Task::Collect(term, n) => {
                if let Alternative::Collected(_, cells, all) = &mut self.choices[n].alternative {
                    let root = self.heap.save(term, cells)?;
                    self.collected += cells.len() - root;
                    all.push(root);
                }
            }
        }
        Ok(matches!(task, Task::Cut(_)))
    }

    fn call(&mut self, goal: usize, cut: usize) -> Result<bool, Term> {
        let Cell::Named(name, a, arity) = self.heap.get(goal).clone() else {
            return Err(self.heap.expected("callable", goal));
        };
        let here = self.choices.len();
        match (&*name, arity) {
            ("!", 0) => self.choices.truncate(cut),
            (",", 2) => {
                self.prepend(Task::Call(a + 1, cut));
                self.prepend(Task::Call(a, cut));
            }
            (";", 2) => {
                let next = self.next;
                self.prepend(Task::Call(a + 1, cut));
                self.offer(Alternative::Continue);
                self.next = next;
                match self.heap.arguments(a, "->", 2) {
                    Some(a) => self.commit(a, here, Task::Call(a + 1, cut)),
                    None => self.prepend(Task::Call(a, cut)),
                }
            }
            ("->", 2) => self.commit(a, here, Task::Call(a + 1, cut)),
            ("\\+", 1) => {
                self.offer(Alternative::Continue);
                self.commit(a, here, Task::Fail);
            }
            ("findall", 3) => {
                self.offer(Alternative::Collected(a + 2, Vec::new(), Vec::new()));
                self.prepend(Task::Collect(a, here));
                self.prepend(Task::Call(a + 1, here + 1));
            }
            ("call", 1..) => {
                let Cell::Named(name, first, len) = self.heap.get(a).clone() else {
                    return Err(self.heap.expected("callable", a));
                };
                let goal = self.heap.named(name, (first..first + len).chain(a + 1..a + arity));
                self.prepend(Task::Call(goal, here));
            }
            _ => return self.call_predicate(&Indicator { name, arity: arity as u32 }, goal, a),
        }
        Ok(true)
    }

    /// Goes on with a task after the first solution of a condition.
    fn commit(&mut self, condition: usize, choices: usize, then: Task) {
        self.prepend(then);
        self.prepend(Task::Cut(choices));
        self.prepend(Task::Call(condition, self.choices.len()));
    }

    fn call_predicate(&mut self, of: &Indicator, goal: usize, first: usize) -> Result<bool, Term> {
        if self.predicates.contains(of) {
            // What is too large to be encoded matches no fact.
            let Ok(call) = self.heap.export(goal)?.encode() else { return Ok(false) };
            let Ok(cursor) = self.view.open(self.kb, &call) else { return Ok(false) };
            return self.take(Alternative::Facts(goal, Box::new(cursor)));
        }
        if let Some(clauses) = self.clauses.get(of).or_else(|| LIBRARY_CLAUSES.get(of)) {
            return self.take(Alternative::Clauses(goal, clauses));
        }
        match builtin(&of.name, of.arity as usize) {
            Some(builtin) => builtin(&mut self.heap, first),
            None => Err(self.heap.expected("callable", goal)),
        }
    }

    fn take(&mut self, alternative: Alternative<'a>) -> Result<bool, Term> {
        match alternative {
            Alternative::Continue => Ok(true),
            Alternative::Clauses(_, []) => Ok(false),
            Alternative::Clauses(goal, [clause, rest @ ..]) => {
                let cut = self.choices.len();
                if !rest.is_empty() {
                    self.offer(Alternative::Clauses(goal, rest));
                }
                let head = self.heap.load(clause)? + 1;
                self.prepend(Task::Call(head + 1, cut));
                self.heap.unify(goal, head)
            }
            Alternative::Facts(goal, mut cursor) => {
                let chunk = self.view.next(self.kb, &mut cursor, 1, usize::MAX);
                if !chunk.is_last {
                    self.offer(Alternative::Facts(goal, cursor));
                }
                chunk.facts.first().map_or(Ok(false), |found| self.matches(goal, &found.fact))
            }
            Alternative::Collected(result, cells, mut all) => {
                self.collected -= cells.len();
                let base = self.heap.load(&cells)?;
                all.iter_mut().for_each(|at| *at += base);
                let list = self.heap.list(&all);
                self.heap.unify(result, list)
            }
        }
    }

    /// Unifies a term with an encoded fact.
    pub(super) fn matches(&mut self, term: usize, fact: &[u8]) -> Result<bool, Term> {
        self.heap.spend(4 + fact.len() / 64)?;
        let fact = self.heap.import(&Term::decode(fact).map_err(|_| Term::atom("system_error"))?);
        self.heap.unify(term, fact)
    }
}
