//! All that an interpreted run has tried: its calls, their attempts, and the points that these have reached.

use super::text::readable;
use crate::frame::{Port, Step, StepKind, StoredFact};
use std::sync::Arc;

/// What is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Rule,
    /// A predicate of the program that the machine runs.
    Opaque,
    Fact,
    Builtin,
    /// In a proof: a goal that other agents solve.
    Remote,
    Tabled,
    /// The clauses of a tabled goal, run for the derivations of its answers, or for why it has none.
    Derived,
    Failing,
    Not,
    If,
    Or,
    /// A meta-predicate that depends on all answers of its goals, or on the last.
    All,
    Last,
}

impl Kind {
    pub(crate) fn named(name: &str) -> Self {
        match name {
            "rule" => Self::Rule,
            "opaque" => Self::Opaque,
            "remote" => Self::Remote,
            "fact" => Self::Fact,
            "tabled" => Self::Tabled,
            "derived" => Self::Derived,
            "failing" => Self::Failing,
            "not" => Self::Not,
            "if" => Self::If,
            "or" => Self::Or,
            "all" => Self::All,
            "last" => Self::Last,
            _ => Self::Builtin,
        }
    }

    /// Whether the machine can run it as a whole in place of the interpreter.
    pub(crate) fn is_optional(self) -> bool {
        matches!(self, Self::Rule | Self::Not | Self::If | Self::Or | Self::All | Self::Last)
    }
}

pub(crate) struct Call {
    pub(crate) kind: Kind,
    pub(crate) goal: String,
    pub(crate) predicate: Arc<str>,
    /// The point at which it was made, and how many points there were.
    pub(crate) at: usize,
    began: usize,
    /// Whether the machine has run clauses for it.
    pub(crate) is_native: bool,
    pub(crate) attempts: Vec<usize>,
    /// The points at which the goals of a meta-predicate have succeeded.
    pub(crate) answers: Vec<usize>,
    pub(crate) has_exited: bool,
    /// The clause order of the fact that has given its last answer.
    pub(crate) last_fact: Option<i64>,
    /// Its number among tabled goals.
    pub(crate) tabled: Option<usize>,
}

/// A clause, a branch, or a goal of a meta-predicate.
#[derive(Default)]
pub(crate) struct Attempt {
    pub(crate) call: Option<usize>,
    pub(crate) file: Arc<str>,
    pub(crate) line: u32,
    /// The first of the calls before which most goals had held.
    pub(crate) furthest: Option<usize>,
    pub(crate) has_succeeded: bool,
}

pub(crate) struct Point {
    pub(crate) attempt: usize,
    /// How many goals of the attempt hold here.
    pub(crate) held: u32,
    /// The last of them.
    pub(crate) exit: Option<Exit>,
}

#[derive(Default)]
pub(crate) struct Exit {
    pub(crate) call: usize,
    pub(crate) goal: String,
    /// The end of the attempt that has succeeded. A negation has none.
    pub(crate) body: Option<usize>,
    pub(crate) fact: Option<StoredFact>,
    /// Which answer of another agent it is, counted from 0.
    pub(crate) answer: usize,
    pub(crate) tabled: Option<usize>,
}

pub(crate) struct Tree {
    pub(crate) calls: Vec<Call>,
    pub(crate) attempts: Vec<Attempt>,
    pub(crate) points: Vec<Point>,
    /// The call whose exception is on its way.
    pub(crate) thrower: Option<usize>,
}

impl Tree {
    /// The goal begins at point 0, and the clauses of tabled goals are called from point 1.
    pub(crate) fn new() -> Self {
        let mut tree =
            Self { calls: Vec::new(), attempts: Vec::new(), points: Vec::new(), thrower: None };
        tree.enter(Attempt::default());
        tree.enter(Attempt::default());
        tree
    }

    pub(crate) fn size(&self) -> usize {
        self.calls.len() + self.points.len()
    }

    pub(crate) fn call(
        &mut self,
        at: usize,
        kind: Kind,
        goal: String,
        predicate: Arc<str>,
    ) -> usize {
        let (id, Point { attempt, held, .. }) = (self.calls.len(), &self.points[at]);
        if self.attempts[*attempt].furthest.is_none_or(|it| self.held_before(it) < *held) {
            self.attempts[*attempt].furthest = Some(id);
        }
        self.calls.push(Call {
            kind,
            goal,
            predicate,
            at,
            began: self.size(),
            is_native: kind == Kind::Opaque,
            attempts: Vec::new(),
            answers: Vec::new(),
            has_exited: false,
            last_fact: None,
            tabled: None,
        });
        id
    }

    pub(crate) fn enter(&mut self, new: Attempt) -> usize {
        let attempt = self.attempts.len();
        new.call.into_iter().for_each(|call| self.calls[call].attempts.push(attempt));
        self.attempts.push(new);
        self.points.push(Point { attempt, held: 0, exit: None });
        self.points.len() - 1
    }

    pub(crate) fn answer(&mut self, point: usize) {
        let attempt = &mut self.attempts[self.points[point].attempt];
        attempt.has_succeeded = true;
        attempt.call.into_iter().for_each(|call| self.calls[call].answers.push(point));
    }

    pub(crate) fn exit(&mut self, mut exit: Exit) -> usize {
        let call = &mut self.calls[exit.call];
        call.has_exited = true;
        if call.kind == Kind::Last {
            exit.body = call.answers.last().copied();
        }
        let Point { attempt, held, .. } = self.points[call.at];
        self.points.push(Point { attempt, held: held + 1, exit: Some(exit) });
        self.points.len() - 1
    }

    pub(crate) fn held_before(&self, call: usize) -> u32 {
        self.points[self.calls[call].at].held
    }

    pub(crate) fn attempt_at(&self, point: usize) -> &Attempt {
        &self.attempts[self.points[point].attempt]
    }

    /// Returns the goals that hold at a point, the last one first.
    pub(crate) fn exits(&self, point: usize) -> impl Iterator<Item = &Exit> {
        let at = |point: usize| self.points[point].exit.as_ref();
        std::iter::successors(at(point), move |exit| at(self.calls[exit.call].at))
    }

    /// Returns a call and those within which it is made.
    pub(crate) fn ancestors(&self, call: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(call), |it| self.attempt_at(self.calls[*it].at).call)
    }

    /// Returns the innermost call around this one in which most of the tree has grown.
    pub(crate) fn heavy_around(&self, call: usize) -> Option<usize> {
        let is_heavy =
            |it: &Call| it.kind.is_optional() && !it.is_native && it.began < self.size() / 2;
        self.ancestors(call).find(|it| is_heavy(&self.calls[*it]))
    }

    /// Returns the attempts whose failures are why a call has failed.
    pub(crate) fn failed_attempts<'a>(&self, call: &'a Call) -> &'a [usize] {
        let is_cause = |last: usize| {
            !self.attempts[last].has_succeeded
                && (call.kind != Kind::All
                    || call.attempts.len() == 1
                    || &*call.predicate == "forall/2")
        };
        match (call.kind, call.attempts.last()) {
            (Kind::All | Kind::Last | Kind::Not, Some(last)) if is_cause(*last) => {
                std::slice::from_ref(last)
            }
            (Kind::All | Kind::Last | Kind::Not, _) => &[],
            _ => &call.attempts,
        }
    }

    /// Returns the step for a call as it was made.
    pub(crate) fn step(&self, call: usize, port: Port) -> Step {
        let call = &self.calls[call];
        let kind = match call.kind {
            Kind::Rule | Kind::Opaque | Kind::Tabled | Kind::Derived | Kind::Failing => {
                StepKind::Rule
            }
            Kind::Fact => StepKind::Fact,
            Kind::Not | Kind::If => StepKind::Negation,
            Kind::Builtin | Kind::Remote | Kind::Or | Kind::All | Kind::Last => StepKind::Builtin,
        };
        let predicate = call.predicate.to_string();
        Step { predicate, is_cut: call.is_native, ..Step::new(kind, port, readable(&call.goal)) }
    }

    pub(crate) fn exit_step(&self, exit: &Exit) -> Step {
        let (goal, fact) = (readable(&exit.goal), exit.fact.clone());
        let Attempt { file, line, .. } = self.attempt_at(exit.body.unwrap_or(0));
        Step { goal, fact, file: file.to_string(), line: *line, ..self.step(exit.call, Port::Exit) }
    }

    pub(crate) fn clause_step(&self, call: usize, attempt: &Attempt, port: Port) -> Step {
        let (file, line) = (attempt.file.to_string(), attempt.line);
        Step { kind: StepKind::Clause, file, line, ..self.step(call, port) }
    }
}
