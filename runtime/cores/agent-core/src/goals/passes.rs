//! The answers of a live goal by their [passes](Passes), so that a write has only those solved again that have read it.
//!
//! The caller knows which keys were written: all that concern the goal, sorted. If it does not, or if the program has changed,
//! it drops the passes and has the whole goal solved.

use std::sync::Arc;
use synod_engine_api::frame::{KnownPasses, LeadingCall, Pass, Passes};

/// The passes of a goal as of its last solving.
#[derive(Debug)]
pub struct KeptPasses<T> {
    call: LeadingCall,
    before: Vec<u64>,
    passes: Vec<Pass>,
    answers: Arc<[T]>,
    /// After so many further passes the whole goal is solved. Only that forgets the keys which it no longer reads.
    credit: usize,
}

fn meet(read: &[u64], written: &[u64]) -> bool {
    read.iter().any(|key| written.binary_search(key).is_ok())
}

impl<T: Clone> KeptPasses<T> {
    /// Keeps the passes of a goal that was solved whole.
    pub fn new(told: Passes, answers: Arc<[T]>) -> Option<Self> {
        let Passes { call, before, orders, solved: passes } = told;
        let count: usize = passes.iter().map(|it| it.answers as usize).sum();
        let credit = passes.len();
        (orders.len() == credit && count == answers.len()).then_some(Self {
            call,
            before,
            passes,
            answers,
            credit,
        })
    }

    /// Returns all answers, in order.
    pub fn answers(&self) -> &Arc<[T]> {
        &self.answers
    }

    /// Returns the passes that writes have left as they were, if there are any.
    pub fn known(&self, written: &[u64]) -> Option<KnownPasses> {
        if self.credit == 0 || meet(&self.before, written) {
            return None;
        }
        let left = self.passes.iter().filter(|it| !meet(&it.keys, written));
        let orders: Vec<_> = left.map(|it| it.order).collect();
        (!orders.is_empty()).then(|| KnownPasses { call: self.call.clone(), orders })
    }

    /// Puts the passes that were solved, with their answers, among the known ones. `since` has the keys that were written after
    /// these were chosen, up to the facts that the engine has seen. `None` if the answers would then be of different moments.
    pub fn join(self, told: Passes, fresh: &[T], since: &[u64]) -> Option<Self> {
        if told.call != self.call || meet(&self.before, since) {
            return None;
        }
        let credit = self.credit.saturating_sub(told.solved.len().max(1));
        let (mut passes, mut answers) = (Vec::with_capacity(told.orders.len()), Vec::new());
        let mut old = with_answers(self.passes, &self.answers);
        let mut solved = with_answers(told.solved, fresh).peekable();
        for order in told.orders {
            let (pass, own) = match solved.next_if(|(it, _)| it.order == order) {
                Some(new) => new,
                None => {
                    old.find(|(it, _)| it.order == order).filter(|it| !meet(&it.0.keys, since))?
                }
            };
            passes.push(pass);
            answers.push(own?);
        }
        let answers = answers.concat().into();
        Some(Self { call: told.call, before: told.before, passes, answers, credit })
    }
}

fn with_answers<T>(
    passes: Vec<Pass>,
    mut rest: &[T],
) -> impl Iterator<Item = (Pass, Option<&[T]>)> {
    passes.into_iter().map(move |pass| {
        let own = rest.split_off(..pass.answers as usize);
        (pass, own)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEFORE: u64 = 100;

    /// Each pass has read the key of its own number.
    fn told(orders: &[i64], solved: &[(i64, u32)]) -> Passes {
        let pass =
            |&(order, answers): &(i64, u32)| Pass { order, answers, keys: vec![order as u64] };
        let (call, solved) =
            (LeadingCall { place: 0, goal: vec![1] }, solved.iter().map(pass).collect());
        Passes { call, before: vec![BEFORE], orders: orders.to_vec(), solved }
    }

    fn kept() -> KeptPasses<char> {
        let told = told(&[1, 2, 3, 4], &[(1, 2), (2, 0), (3, 1), (4, 1)]);
        KeptPasses::new(told, ['a', 'b', 'c', 'd'].into()).unwrap()
    }

    #[test]
    fn only_passes_that_have_read_nothing_of_a_write_are_known() {
        assert_eq!(kept().known(&[2, 4, 9]).unwrap().orders, [1, 3]);
        assert_eq!(kept().known(&[2, BEFORE]), None);
        assert_eq!(kept().known(&[1, 2, 3, 4]), None);
    }

    #[test]
    fn new_answers_take_the_places_of_their_passes() {
        let joined = kept().join(told(&[0, 2, 3, 4], &[(0, 1), (3, 2)]), &['x', 'y', 'z'], &[1, 3]);
        assert_eq!(String::from_iter(joined.unwrap().answers().iter()), "xyzd");
    }

    #[test]
    fn answers_of_different_moments_are_not_joined() {
        for since in [4, BEFORE] {
            assert!(kept().join(told(&[1, 2, 3, 4], &[(3, 1)]), &['x'], &[since]).is_none());
        }
    }

    #[test]
    fn the_whole_goal_is_solved_again_after_as_many_passes_as_it_has() {
        let again = |it: &KeptPasses<char>| it.known(&[3]).is_some();
        let (mut kept, mut count) = (kept(), 0);
        while again(&kept) {
            (kept, count) =
                (kept.join(told(&[1, 2, 3, 4], &[(3, 1)]), &['x'], &[]).unwrap(), count + 1);
        }
        assert_eq!(count, 4);
    }
}
