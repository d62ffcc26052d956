//! Whether a fact may match a call, as far as encoded terms can be compared.

use crate::kb::argument_of;
use crate::kb::key::Binding;
use bytes::Bytes;
use std::ops::Range;
use synod_term::{shape, spelling};

#[derive(Clone, Debug)]
pub(super) struct Filter {
    pub(super) goal: Bytes,
    tests: Vec<Test>,
}

/// A condition on an argument of a fact.
#[derive(Clone, Debug)]
struct Test {
    argument: u32,
    /// The position of the call's argument in the goal. If it is ground, the fact's argument must be equal or contain
    /// variables; otherwise it must be a compound of the same name and arity, or a variable.
    wanted: Range<usize>,
    is_ground: bool,
}

impl Filter {
    pub(super) fn new(mut goal: Bytes) -> Self {
        spelling::normalize(&mut goal);
        let mut tests = Vec::new();
        for (argument, value) in (1..).zip(shape::arguments(&goal)) {
            let binding = Binding::of(value);
            if binding != Binding::Unbound {
                let start = value.as_ptr() as usize - goal.as_ptr() as usize;
                let wanted = start..start + value.len();
                tests.push(Test { argument, wanted, is_ground: binding == Binding::Ground });
            }
        }
        Self { goal, tests }
    }

    pub(super) fn may_match(&self, fact: &[u8]) -> bool {
        self.tests.iter().all(|Test { argument, wanted, is_ground }| {
            let wanted = &self.goal[wanted.clone()];
            let Some(value) = argument_of(fact, *argument) else { return false };
            if *is_ground {
                return value == wanted
                    || match shape::is_ground(value) {
                        true => value.len() >= wanted.len() && *spelling::normal(value) == *wanted,
                        false => has_same_functor(value, wanted),
                    };
            }
            has_same_functor(value, wanted)
        })
    }
}

/// Whether a fact's argument is a variable, or a compound with the functor of the call's argument.
fn has_same_functor(value: &[u8], wanted: &[u8]) -> bool {
    match shape::functor(value) {
        Some(functor) => shape::functor(wanted) == Some(functor),
        None => shape::is_variable(value),
    }
}
