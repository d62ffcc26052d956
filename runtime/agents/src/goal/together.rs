//! Goals that wait while one engine solves others, and are then solved together.

use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot::{self, Sender};

/// Goals that are solved together, at most.
const MAX_GOALS: usize = 64;

/// Goals that wait, each with its client, who is told `R`.
#[derive(Debug)]
pub(crate) struct Together<G, R>(Mutex<Waiting<G, R>>);

#[derive(Debug)]
struct Waiting<G, R> {
    goals: Vec<(G, Sender<R>)>,
    /// Whether a task solves them.
    is_served: bool,
}

impl<G, R> Default for Together<G, R> {
    fn default() -> Self {
        Self(Mutex::new(Waiting { goals: Vec::new(), is_served: false }))
    }
}

impl<G, R> Together<G, R> {
    /// Adds a goal. Returns its result, and whether the caller has to start the task that solves all.
    pub(crate) fn add(&self, goal: G) -> (oneshot::Receiver<R>, bool) {
        let (reply, result) = oneshot::channel();
        let mut waiting = self.lock();
        waiting.goals.push((goal, reply));
        (result, !std::mem::replace(&mut waiting.is_served, true))
    }

    pub(crate) fn waiting(&self) -> usize {
        self.lock().goals.len()
    }

    /// Returns the next goals, in their order: the first one, and those that may be solved together with the goals before
    /// them. If there are none, the task has to end.
    pub(crate) fn next(&self, may_join: impl Fn(&[G], &G) -> bool) -> (Vec<G>, Vec<Sender<R>>) {
        let mut waiting = self.lock();
        let (mut goals, mut replies, mut others) = (Vec::new(), Vec::new(), Vec::new());
        for (goal, reply) in std::mem::take(&mut waiting.goals) {
            if reply.is_closed() {
                // Nobody waits for what its client has left.
            } else if goals.len() < MAX_GOALS && (goals.is_empty() || may_join(&goals, &goal)) {
                goals.push(goal);
                replies.push(reply);
            } else {
                others.push((goal, reply));
            }
        }
        waiting.goals = others;
        waiting.is_served = !goals.is_empty();
        (goals, replies)
    }

    fn lock(&self) -> MutexGuard<'_, Waiting<G, R>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_task_takes_all_that_wait_in_their_order() {
        let together = Together::default();
        let (mut results, tasks): (Vec<_>, Vec<_>) = (0..70).map(|n| together.add(n)).unzip();
        assert_eq!(tasks.iter().position(|starts| *starts), Some(0));
        assert_eq!(tasks.iter().filter(|starts| **starts).count(), 1);
        // The third has left.
        drop(results.remove(2));
        let any = |_: &[i32], _: &i32| true;
        let (goals, replies) = together.next(any);
        assert_eq!(goals, (0..65).filter(|n| *n != 2).collect::<Vec<_>>());
        for (goal, reply) in goals.into_iter().zip(replies) {
            reply.send(goal * 2).unwrap();
        }
        assert_eq!(results[2].try_recv(), Ok(6));
        assert!(!together.add(70).1, "the task goes on");
        // The result of the last one is dropped at once.
        let are_even = |chosen: &[i32], goal: &i32| (chosen[0] - goal) % 2 == 0;
        assert_eq!(together.next(are_even).0, [65, 67, 69]);
        assert_eq!(together.next(are_even).0, [66, 68]);
        assert!(together.next(any).0.is_empty());
        assert!(together.add(71).1);
    }
}
