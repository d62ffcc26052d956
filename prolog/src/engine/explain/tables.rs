//! The derivations of tabled goals, among which a proof takes the lowest. So it has no cycle.

use super::tree::Tree;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use synod_term::Term;

/// A tabled goal that a proof needs, and whether it holds.
pub(crate) type Need = (usize, bool, Arc<str>);

#[derive(Default)]
pub(crate) struct Tables {
    numbers: BTreeMap<Vec<u8>, usize>,
    goals: Vec<Term>,
    /// Goals, each with the end of a clause that derives it.
    pub(crate) derivations: Vec<(usize, usize)>,
    /// For goals without an answer, the call that has tried their clauses.
    pub(crate) failures: BTreeMap<usize, usize>,
    /// The predicates that are interpreted within derivations. Others stay the machine's until a proof needs them.
    pub(crate) interpreted: BTreeSet<Arc<str>>,
    asked: BTreeSet<Need>,
    waiting: Vec<Need>,
    /// Whether the running task looks for derivations.
    pub(crate) is_deriving: bool,
}

impl Tables {
    pub(crate) fn number(&mut self, goal: Term) -> Option<usize> {
        Some(*self.numbers.entry(goal.encode().ok()?).or_insert_with(|| {
            self.goals.push(goal);
            self.goals.len() - 1
        }))
    }

    pub(crate) fn ask(&mut self, needs: Vec<Need>) {
        self.waiting.extend(needs.into_iter().rev().filter(|it| self.asked.insert(it.clone())));
    }

    /// Returns the interpreter's next task.
    pub(crate) fn task(&mut self) -> Option<Term> {
        let (goal, holds, predicate) = self.waiting.pop()?;
        let goal = self.goals[goal].clone();
        self.is_deriving = holds;
        if !holds {
            return Some(Term::structure("fails", [goal]));
        }
        self.interpreted.insert(predicate);
        // Tables that were filled with fewer predicates may lack the derivation that leads out of a cycle.
        Some(Term::structure("holds", [Term::integer(self.interpreted.len() as u64), goal]))
    }

    /// Returns the lowest derivation of each goal. A goal without any counts as given.
    pub(crate) fn lowest(&self, tree: &Tree) -> BTreeMap<usize, usize> {
        let derived: BTreeSet<usize> = self.derivations.iter().map(|it| it.0).collect();
        let (mut users, mut open) = (vec![Vec::new(); self.goals.len()], Vec::new());
        for (n, (_, body)) in self.derivations.iter().enumerate() {
            let (mut bodies, mut count) = (vec![*body], 0);
            while let Some(body) = bodies.pop() {
                for exit in tree.exits(body) {
                    bodies.extend(exit.body);
                    if let Some(used) = exit.tabled.filter(|it| derived.contains(it)) {
                        users[used].push(n);
                        count += 1;
                    }
                }
            }
            open.push(count);
        }
        let mut ready: VecDeque<usize> = (0..open.len()).filter(|n| open[*n] == 0).collect();
        let mut lowest = BTreeMap::new();
        while let Some((goal, body)) = ready.pop_front().map(|n| self.derivations[n]) {
            lowest.entry(goal).or_insert(body);
            for user in std::mem::take(&mut users[goal]) {
                open[user] -= 1;
                ready.extend((open[user] == 0).then_some(user));
            }
        }
        lowest
    }
}
