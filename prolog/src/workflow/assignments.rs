//! Destructive assignments that a wait would lose. It stores each occurrence of a term by itself, so `nb_setarg/3` would change
//! only one of them afterwards.

use super::calls::Call;
use super::source::{Source, Waits};
use crate::terms::arguments::arguments;
use std::collections::BTreeSet;
use synod_term::Term;

/// The numbers of the program's predicates that assign to an argument, each with the place of that argument.
pub(super) type Assigned = BTreeSet<(usize, usize)>;

impl Source {
    pub(super) fn assigned_arguments(&self) -> Assigned {
        let mut found = Assigned::new();
        loop {
            let before = found.len();
            for (n, of) in self.predicates.iter().enumerate() {
                for clause in &of.clauses {
                    let calls = self.calls(&of.module, &clause.body);
                    let targets: BTreeSet<_> =
                        calls.iter().flat_map(|it| self.targets(it, &found)).collect();
                    let is_target = |it: &Term| matches!(it, Term::Var(v) if targets.contains(v));
                    found.extend(
                        (0..)
                            .zip(arguments(&clause.head))
                            .filter(|it| is_target(it.1))
                            .map(|it| (n, it.0)),
                    );
                }
            }
            if found.len() == before {
                return found;
            }
        }
    }

    /// Returns the first of a clause's calls that assigns to a term from before a wait.
    pub(super) fn lost_assignment<'a>(
        &self,
        head: &Term,
        calls: &[Call<'a>],
        assigned: &Assigned,
    ) -> Option<Call<'a>> {
        let (mut seen, mut stored) = (Vec::from_iter(arguments(head)), 0);
        for call in calls {
            let targets = self.targets(call, assigned);
            if targets.iter().any(|it| seen[..stored].iter().any(|term| has_variable(term, *it))) {
                return Some(*call);
            }
            let waits = match call.key().unwrap_or_default().0 {
                "," | ";" | "->" | "*->" | "\\+" | "once" | "ignore" | "catch" => false,
                // It copies its action for each solution.
                "forall" => self.goal_waits(call.module, call.goal) == Waits::Yes,
                _ => {
                    seen.push(call.goal);
                    self.waits(call) == Waits::Yes
                }
            };
            if waits {
                stored = seen.len();
            }
        }
        None
    }

    /// Returns the variables to whose terms a call assigns.
    fn targets(&self, call: &Call<'_>, assigned: &Assigned) -> Vec<u32> {
        let is_assigned = |place: usize| match self.callee(call) {
            Some(callee) => assigned.contains(&(callee, place)),
            None => {
                place == 1 && matches!(call.key(), Some(("setarg" | "nb_setarg" | "nb_linkarg", 3)))
            }
        };
        let given = arguments(call.goal).iter().enumerate().filter(|it| is_assigned(it.0));
        given.filter_map(|(_, it)| if let Term::Var(n) = it { Some(*n) } else { None }).collect()
    }
}

fn has_variable(term: &Term, variable: u32) -> bool {
    let mut open = vec![term];
    while let Some(part) = open.pop() {
        if *part == Term::Var(variable) {
            return true;
        }
        open.extend(part.parts());
    }
    false
}
