//! Generated workflows, as trees and as Prolog text.

use crate::oracle::Random;
use std::rc::Rc;

/// The numbers of the two activities that all compensations share, so that twins occur.
const UNDO: [u32; 2] = [900, 901];

/// A number names a goal within its workflow. It is also the delay of a deadline, in seconds.
#[derive(Debug)]
pub(super) enum Goal {
    Note(u32),
    Fail,
    Throw,
    /// Throws a type error until the program is deployed again.
    Bug,
    /// Leaves a choice point, with another solution or without. A wait always follows.
    Choice {
        has_solution: bool,
    },
    Activity(u32),
    Sleep(u32),
    /// Notes the number of the signal that it takes.
    Signal {
        name: &'static str,
        timeout: Option<u32>,
    },
    Compensate(Rc<Self>),
    And(Vec<Rc<Self>>),
    If([Rc<Self>; 3]),
    /// Catches the ball of `Throw` and the errors of activities.
    Catch([Rc<Self>; 2]),
    /// `forall/2` over two items.
    Twice(Rc<Self>),
    Join {
        is_race: bool,
        goals: Vec<Rc<Self>>,
    },
}

impl Goal {
    pub(super) fn may_compensate(&self) -> bool {
        let parts = match self {
            Self::Compensate(_) => return true,
            Self::And(goals) | Self::Join { goals, .. } => &goals[..],
            Self::If(goals) => goals,
            Self::Catch(goals) => goals,
            Self::Twice(goal) => std::slice::from_ref(goal),
            _ => &[],
        };
        parts.iter().any(|it| it.may_compensate())
    }
}

pub(super) const SIGNALS: [&str; 2] = ["a", "b"];

pub(super) struct Generator<'a> {
    pub(super) random: &'a mut Random,
    pub(super) last: u32,
}

impl Generator<'_> {
    fn number(&mut self) -> u32 {
        self.last += 1;
        self.last
    }

    fn some(&mut self, least: u64, depth: u32) -> Vec<Rc<Goal>> {
        (0..least + self.random.below(2)).map(|_| self.goal(depth)).collect()
    }

    pub(super) fn workflow(&mut self) -> Rc<Goal> {
        Rc::new(Goal::And(self.some(3, 2)))
    }

    fn compensation(&mut self) -> Rc<Goal> {
        let [first, second] = UNDO.map(|n| Rc::new(Goal::Activity(n)));
        Rc::new(Goal::Compensate(match self.random.below(8) {
            0 => Rc::new(Goal::Join { is_race: false, goals: vec![first, second] }),
            1 => Rc::new(Goal::And(vec![Rc::new(Goal::Bug), first])),
            2 => Rc::new(Goal::Note(self.number())),
            _ => first,
        }))
    }

    fn goal(&mut self, depth: u32) -> Rc<Goal> {
        let (below, n) = (depth.saturating_sub(1), self.number());
        let and = |goals: Vec<Goal>| Goal::And(goals.into_iter().map(Rc::new).collect());
        Rc::new(match self.random.below(if depth == 0 { 17 } else { 34 }) {
            0 | 1 => Goal::Note(n),
            2 => Goal::Fail,
            3 => Goal::Throw,
            4 => and(vec![Goal::Choice { has_solution: true }, Goal::Sleep(n)]),
            5 => and(vec![Goal::Choice { has_solution: false }, Goal::Activity(n)]),
            6 => Goal::Sleep(n),
            7..=10 => Goal::Signal {
                name: self.random.pick(&SIGNALS),
                timeout: (self.random.below(3) > 0).then_some(n),
            },
            11..=13 => Goal::And(vec![Rc::new(Goal::Activity(n)), self.compensation()]),
            14 => {
                Goal::And(vec![Rc::new(Goal::Activity(n)), Rc::new(Goal::Bug), self.compensation()])
            }
            15 => Goal::And(vec![self.compensation(), Rc::new(Goal::Bug), self.compensation()]),
            16 => return self.compensation(),
            17..=20 => Goal::And(self.some(2, below)),
            21..=23 => Goal::If([(); 3].map(|()| self.goal(below))),
            24..=26 => Goal::Catch([(); 2].map(|()| self.goal(below))),
            27 => Goal::Twice(self.goal(below)),
            kind => Goal::Join { is_race: kind > 30, goals: self.some(2, below) },
        })
    }
}

/// Writes goals as clause bodies. Some parts get predicates of their own.
pub(super) struct Writer<'a> {
    pub(super) random: &'a mut Random,
    pub(super) clauses: Vec<String>,
}

impl Writer<'_> {
    pub(super) fn text(&mut self, goal: &Goal) -> String {
        let body = match goal {
            Goal::Note(n) => format!("note(K, {n})"),
            Goal::Fail => "fail".to_owned(),
            Goal::Throw => "throw(oops)".to_owned(),
            Goal::Bug => "bug".to_owned(),
            Goal::Choice { has_solution: true } => {
                self.random.pick(&["member(_, [1, 2])", "( true ; true )", "two(_)"]).to_owned()
            }
            Goal::Choice { has_solution: false } => {
                self.random.pick(&["( true ; fail )", "one(1)"]).to_owned()
            }
            Goal::Activity(n) => return format!("work({n})"),
            Goal::Sleep(n) => format!("await_time(after({n}))"),
            Goal::Signal { name, timeout: Some(n) } => format!("take(K, {name}, [timeout({n})])"),
            Goal::Signal { name, timeout: None } => format!("take(K, {name}, [])"),
            Goal::Compensate(goal) => format!("compensate({})", self.text(goal)),
            Goal::And(goals) => format!("( {} )", self.texts(goals).join(", ")),
            Goal::If(goals) => {
                let [a, b, c] = goals.each_ref().map(|it| self.text(it));
                format!("( {a} -> {b} ; {c} )")
            }
            Goal::Catch(goals) => format!("catch({})", self.texts(goals).join(", oops, ")),
            Goal::Twice(goal) => format!("forall(two(_), {})", self.text(goal)),
            Goal::Join { is_race, goals } => {
                format!(
                    "await_{}([{}])",
                    if *is_race { "first" } else { "all" },
                    self.texts(goals).join(", ")
                )
            }
        };
        if self.random.below(3) > 0 {
            return body;
        }
        let name = format!("p{}", self.clauses.len());
        self.clauses.push(format!("{name}(K) :- nonvar(K), {body}."));
        format!("{name}(K)")
    }

    fn texts(&mut self, goals: &[Rc<Goal>]) -> Vec<String> {
        goals.iter().map(|it| self.text(it)).collect()
    }
}
