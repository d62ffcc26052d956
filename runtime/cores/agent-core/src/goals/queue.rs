//! Goals that wait. Callers take turns, so one with many goals delays another by one goal a round.

use super::goal::{GoalId, Member, Share};
use std::collections::{BTreeMap, VecDeque};

/// A share at a depth of calls. A goal must not wait behind those that wait for it.
pub(super) type Line = (Share, u32);

#[derive(Debug)]
pub(super) struct Queue<R> {
    /// The lines that have goals, the next one first.
    turns: VecDeque<Line>,
    lines: BTreeMap<Line, VecDeque<Member<R>>>,
    len: usize,
}

impl<R> Member<R> {
    pub(super) fn line(&self) -> Line {
        (self.goal.context.share.clone(), self.goal.context.depth)
    }
}

impl<R> Queue<R> {
    pub(super) fn new() -> Self {
        Self { turns: VecDeque::new(), lines: BTreeMap::new(), len: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn push_back(&mut self, member: Member<R>) {
        let line = member.line();
        let waiting = self.lines.entry(line.clone()).or_default();
        if waiting.is_empty() {
            self.turns.push_back(line);
        }
        waiting.push_back(member);
        self.len += 1;
    }

    /// Puts back a goal whose turn was of no use to it.
    pub(super) fn push_front(&mut self, member: Member<R>) {
        let line = member.line();
        let waiting = self.lines.entry(line.clone()).or_default();
        if !waiting.is_empty() {
            self.turns.retain(|it| *it != line);
        }
        self.turns.push_front(line);
        waiting.push_front(member);
        self.len += 1;
    }

    pub(super) fn remove(&mut self, line: &Line, id: GoalId) {
        let Some(waiting) = self.lines.get_mut(line) else { return };
        let Some(at) = waiting.iter().position(|it| it.id == id) else { return };
        waiting.remove(at);
        self.len -= 1;
        if waiting.is_empty() {
            self.lines.remove(line);
            self.turns.retain(|it| it != line);
        }
    }

    /// Takes up to `most` goals, one of each line in turn: the first among its next `reach` that `fits` those taken before.
    pub(super) fn take(
        &mut self,
        most: usize,
        reach: usize,
        fits: impl Fn(&[Member<R>], &Member<R>) -> bool,
    ) -> Vec<Member<R>> {
        let (mut taken, mut passed) = (Vec::new(), Vec::new());
        while taken.len() < most
            && let Some(line) = self.turns.pop_front()
        {
            let Some(waiting) = self.lines.get_mut(&line) else { continue };
            let Some(at) = waiting.iter().take(reach).position(|it| fits(&taken, it)) else {
                passed.push(line);
                continue;
            };
            taken.extend(waiting.remove(at));
            if waiting.is_empty() {
                self.lines.remove(&line);
            } else {
                self.turns.push_back(line);
            }
        }
        // Those that were passed over keep their turn.
        passed.into_iter().rev().for_each(|line| self.turns.push_front(line));
        self.len -= taken.len();
        taken
    }
}
