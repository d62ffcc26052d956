//! The reference model of one step: what Prolog does with a goal up to its next wait.

use super::goals::Goal;
use std::rc::Rc;

/// How a wait or a goal has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// With the number of a signal, if it has taken one.
    Ok(Option<u32>),
    Failed,
    Oops,
    Bug,
    LostChoice,
}

#[derive(Clone, Debug)]
enum Frame {
    Do(Rc<Goal>),
    /// Follows a condition. Both kinds have whether there was a choice before they began.
    Then {
        branches: [Rc<Goal>; 2],
        had_choice: bool,
    },
    Caught {
        recovery: Rc<Goal>,
        had_choice: bool,
    },
}

/// What is left of a goal.
#[derive(Clone, Debug)]
pub(super) struct Rest {
    frames: Vec<Frame>,
    /// Whether a failure would go back into a choice, before it reaches the nearest condition.
    has_choice: bool,
}

impl Rest {
    pub(super) fn of(goal: &Rc<Goal>) -> Self {
        Self { frames: vec![Frame::Do(Rc::clone(goal))], has_choice: false }
    }

    pub(super) fn may_compensate(&self) -> bool {
        self.frames.iter().any(|frame| match frame {
            Frame::Do(goal) | Frame::Caught { recovery: goal, .. } => goal.may_compensate(),
            Frame::Then { branches, .. } => branches.iter().any(|it| it.may_compensate()),
        })
    }

    /// Goes on after a wait. Returns the next wait, or how the goal has ended.
    pub(super) fn step(
        &mut self,
        mut last: Outcome,
        is_fixed: bool,
        notes: &mut Vec<u32>,
    ) -> Result<Rc<Goal>, Outcome> {
        if let Outcome::Ok(signal) = last {
            notes.extend(signal);
        }
        loop {
            if last == Outcome::Failed && self.has_choice {
                return Err(Outcome::LostChoice);
            }
            let frame = self.frames.pop().ok_or(if let Outcome::Ok(_) = last {
                Outcome::Ok(None)
            } else {
                last
            })?;
            let next = match (frame, last) {
                (Frame::Do(goal), Outcome::Ok(_)) => goal,
                (Frame::Then { branches: [goal, _], had_choice }, Outcome::Ok(_))
                | (Frame::Then { branches: [_, goal], had_choice }, Outcome::Failed)
                | (Frame::Caught { recovery: goal, had_choice }, Outcome::Oops) => {
                    self.has_choice = had_choice;
                    goal
                }
                (Frame::Caught { had_choice, .. }, _) => {
                    self.has_choice |= had_choice;
                    continue;
                }
                _ => continue,
            };
            last = Outcome::Ok(None);
            let to_do = |goal: &Rc<Goal>| Frame::Do(Rc::clone(goal));
            match &*next {
                Goal::Note(n) => notes.push(*n),
                Goal::Fail => last = Outcome::Failed,
                Goal::Throw => last = Outcome::Oops,
                Goal::Bug if !is_fixed => return Err(Outcome::Bug),
                Goal::Bug => {}
                Goal::Choice { has_solution } => self.has_choice |= has_solution,
                Goal::And(goals) => self.frames.extend(goals.iter().rev().map(to_do)),
                Goal::If([condition, then, otherwise]) => {
                    let (branches, had_choice) =
                        ([then, otherwise].map(Rc::clone), std::mem::take(&mut self.has_choice));
                    self.frames.extend([Frame::Then { branches, had_choice }, to_do(condition)]);
                }
                Goal::Catch([goal, recovery]) => {
                    let (recovery, had_choice) =
                        (Rc::clone(recovery), std::mem::take(&mut self.has_choice));
                    self.frames.extend([Frame::Caught { recovery, had_choice }, to_do(goal)]);
                }
                Goal::Twice(goal) => {
                    let once = Rc::new(Goal::If([
                        Rc::clone(goal),
                        Rc::new(Goal::And(Vec::new())),
                        Rc::new(Goal::Fail),
                    ]));
                    self.frames.extend([to_do(&once), to_do(&once)]);
                }
                _ => return Ok(next),
            }
        }
    }
}
