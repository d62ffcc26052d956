//! The steps of a run in the order of time. The interpreter tells no failures: a call has failed if the run goes on outside of it.

use super::tree::{Exit, Kind, Tree};
use crate::frame::{Port, Step, StepKind};
use std::collections::BTreeMap;

/// The step by which a nested transaction takes back its writes and effects.
pub(crate) const ROLLBACK: &str = "rollback";

#[derive(Default)]
pub(crate) struct Trace {
    /// Those that are not sent yet.
    pub(crate) steps: Vec<Step>,
    /// The calls that have not ended, the innermost last.
    open: Vec<usize>,
    /// The call that is asked for a further answer.
    resumed: Option<usize>,
    depths: Vec<u32>,
    /// The calls of the system that have written or had an effect.
    acting: BTreeMap<usize, StepKind>,
}

fn is_shown(tree: &Tree, call: usize) -> bool {
    !matches!(tree.calls[call].kind, Kind::If | Kind::Or)
}

impl Trace {
    /// Ends the open calls within one, or all.
    pub(crate) fn return_to(&mut self, tree: &Tree, call: Option<usize>) {
        self.resumed = None;
        while let Some(ended) = self.open.pop_if(|it| Some(*it) > call) {
            let has_thrown = tree.thrower.is_some_and(|it| ended <= it);
            self.add(
                tree,
                ended,
                tree.step(ended, if has_thrown { Port::Throw } else { Port::Fail }),
            );
        }
    }

    pub(crate) fn call(&mut self, tree: &Tree, call: usize) {
        let outer = tree.ancestors(call).nth(1);
        self.return_to(tree, outer);
        self.depths.push(outer.map_or(0, |it| self.depths[it] + u32::from(is_shown(tree, it))));
        self.open.push(call);
        if !matches!(tree.calls[call].kind, Kind::Builtin | Kind::Fact) {
            self.add(tree, call, tree.step(call, Port::Call));
        }
    }

    pub(crate) fn redo(&mut self, tree: &Tree, call: usize) {
        self.return_to(tree, Some(call));
        self.resumed = Some(call);
    }

    pub(crate) fn enter(&mut self, tree: &Tree, call: usize, point: usize) {
        self.return_to(tree, Some(call));
        if tree.calls[call].kind == Kind::Rule {
            self.add(
                tree,
                call,
                Step { depth: 1, ..tree.clause_step(call, tree.attempt_at(point), Port::Call) },
            );
        }
    }

    pub(crate) fn exit(&mut self, tree: &Tree, exit: &Exit) {
        self.return_to(tree, Some(exit.call));
        self.open.pop_if(|it| *it == exit.call);
        let step = tree.exit_step(exit);
        let kind = self.acting.get(&exit.call).cloned().unwrap_or(step.kind.clone());
        self.add(tree, exit.call, Step { kind, ..step });
    }

    /// Notes a write or an effect. It is a step of its own unless it is what the running call of the system does.
    pub(crate) fn act(&mut self, tree: &Tree, kind: StepKind, goal: String) {
        let is_within = |it: &usize| {
            tree.calls[*it].is_native || tree.calls[*it].predicate.starts_with("transaction/")
        };
        if goal == ROLLBACK
            && let call @ Some(_) = self.open.iter().copied().rfind(is_within)
        {
            self.return_to(tree, call);
        }
        let is_it = |call: usize| {
            let call = &tree.calls[call];
            call.kind == Kind::Builtin && call.predicate.split('/').next() == goal.split('(').next()
        };
        match self.resumed.or(self.open.last().copied()) {
            Some(call) if is_it(call) => drop(self.acting.insert(call, kind)),
            call => {
                let is_leaf = |it: usize| tree.calls[it].kind == Kind::Builtin;
                let depth = call.map_or(0, |it| self.depths[it] + u32::from(!is_leaf(it)));
                self.steps.push(Step { depth, ..Step::new(kind, Port::Exit, goal) });
            }
        }
    }

    fn add(&mut self, tree: &Tree, call: usize, step: Step) {
        if is_shown(tree, call) {
            // A further answer, as of `retract/1`, is noted by itself.
            self.acting.remove(&call);
            let is_cut = step.is_cut && step.port == Port::Call;
            self.steps.push(Step { depth: self.depths[call] + step.depth, is_cut, ..step });
        }
    }
}
