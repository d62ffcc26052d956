//! Whether the running goal has secret inputs, and what the program does with them.
//!
//! Nothing here looks at a value: a program can give a secret any form. All that Synod stores of such a goal for its own use is
//! encrypted (`host/private.rs`), and the program's text tells which of its other writes would have a secret.

use crate::lint::secrets::{Call, Flow, Given, call_of};
use crate::terms::arguments::{arguments, chars, items, number};
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_json::Signature;
use synod_term::Term;

/// The most kinds of goals whose flows an engine remembers.
const MAX_FLOWS: usize = 1024;
/// The functor of `arg(Name, Arity, N)`, by which a caller names a secret argument.
const ARGUMENT: &str = "arg";

/// The secrets of the running goal.
#[derive(Debug, Default)]
pub(super) struct Secrets {
    /// If the caller has a secret input: the arguments that it knows to be secret.
    passed: Option<Term>,
    /// If the goal has secret arguments: where they go.
    flow: Option<Arc<Flow>>,
    /// The flows of earlier goals.
    known: BTreeMap<Vec<Call>, Arc<Flow>>,
}

/// Returns the calls in a goal that have secret arguments, by the signatures of exports or by the word of the caller.
pub(super) fn secret_calls(
    signatures: &[Arc<Signature>],
    passed: &[Term],
    goal: &Term,
) -> Vec<Call> {
    let (mut open, mut calls) = (vec![goal], Vec::new());
    while let Some(term) = open.pop() {
        open.extend(term.parts());
        let Some((name, arity)) = term.functor() else { continue };
        let typed = signatures.iter().find(|it| it.name == name && it.fields.len() == arity);
        let untyped = || {
            let given = |it: &Term| if it.is_ground() { Given::Public } else { Given::Free };
            (name.to_owned(), term.parts().map(given).collect())
        };
        let is_meant = |it: &&[Term]| matches!(it, [of, count, _] if chars(of) == name && number(count) == Ok(arity as u64));
        let mut named = passed.iter().map(arguments).filter(is_meant).peekable();
        if typed.is_none() && named.peek().is_none() {
            continue;
        }
        let mut call: Call = typed.map_or_else(untyped, |it| call_of(it));
        for place in named.filter_map(|it| number(&it[2]).ok()?.checked_sub(1)) {
            call.1.get_mut(place as usize).into_iter().for_each(|it| *it = Given::Secret);
        }
        calls.extend(call.1.contains(&Given::Secret).then_some(call));
    }
    calls.sort();
    calls.dedup();
    calls
}

impl Secrets {
    /// Begins a goal, with what [`Self::passed_in`] has returned to its caller.
    pub(super) fn next(&mut self, encoded: &[u8]) -> Self {
        let passed = (!encoded.is_empty()).then(|| Term::decode(encoded).unwrap_or(Term::EMPTY));
        Self { passed, flow: None, known: std::mem::take(&mut self.known) }
    }

    /// Takes the running goal. `follow` reads the program.
    pub(super) fn take_goal(
        &mut self,
        signatures: &[Arc<Signature>],
        goal: &Term,
        follow: impl FnOnce(&[Call]) -> Flow,
    ) {
        let calls = secret_calls(signatures, self.passed.as_ref().map_or(&[], items), goal);
        if calls.is_empty() {
            return;
        }
        if self.known.len() >= MAX_FLOWS {
            self.known.clear();
        }
        let flow = self.known.entry(calls).or_insert_with_key(|calls| Arc::new(follow(calls)));
        self.flow = Some(Arc::clone(flow));
    }

    /// Whether the goal has a secret input, or follows from one.
    pub(super) fn are_present(&self) -> bool {
        self.are_passed() || self.flow.is_some()
    }

    /// Whether the caller has one, too.
    pub(super) fn are_passed(&self) -> bool {
        self.passed.is_some()
    }

    /// Whether the program gives a secret to this predicate of the library.
    pub(super) fn reach(&self, name: &str) -> bool {
        self.flow.as_ref().is_some_and(|it| it.stored_by.contains(name))
    }

    /// Returns what another agent is told with an encoded goal. Empty if there are no secrets.
    pub(super) fn passed_in(&self, goal: &[u8]) -> Vec<u8> {
        if !self.are_present() {
            return Vec::new();
        }
        let is_in_goal =
            |name: &str| goal.windows(name.len().max(1)).any(|it| it == name.as_bytes());
        let passed = self.flow.iter().flat_map(|it| &it.passed).filter(|it| is_in_goal(&it.0));
        let named = passed.map(|(name, arity, n)| {
            let (arity, n) = (Term::integer(*arity as u64), Term::integer(*n as u64));
            Term::structure(ARGUMENT, [Term::atom(&**name), arity, n])
        });
        Term::list(named.collect()).encode().unwrap_or_default()
    }
}
