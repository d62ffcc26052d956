//! In what a rebuild differs from an agent: its triggers are the steps of its agent's history, and it writes only its own facts.

use super::Agent;
use crate::action::{Action, Note};
use crate::held::held_note;
use crate::history::{Deadlines, Progress, Reason, Tally, event_of, predicates_in};
use crate::input::View;
use crate::triggers::Item;
use bytes::Bytes;
use synod_core::command::{Draft, Op};
use synod_core::kb::{Indicator, Position};
use synod_engine_api::frame::{Effect, Level, Trigger};
use synod_term::Term;

impl<C: Clone> Agent<C> {
    pub(super) fn is_rebuild(&self) -> bool {
        self.settings.rebuild_prefix.is_some()
    }

    /// Returns from where the log is read. The reader of a rebuild knows which steps are left, and some may precede the cursor.
    pub(super) fn first_unread(&self) -> Position {
        if self.is_rebuild() { Position::default() } else { self.tenure.cursor }
    }

    /// Removes what a rebuild does not commit of a draft: events, work, and writes to the facts of others.
    pub(super) fn hold_back(&mut self, view: &impl View, draft: &mut Draft) {
        let Some(prefix) = &self.settings.rebuild_prefix else { return };
        let is_own = |predicate: &Indicator| predicate.name.starts_with(&**prefix);
        let (agent, mut others) = (self.holds_agenda_of(view), Vec::new());
        for op in std::mem::take(&mut draft.ops) {
            match &op {
                Op::Assert { fact, .. } if Indicator::of(fact).is_some_and(|of| is_own(&of)) => {
                    draft.ops.push(op)
                }
                Op::Retract { predicate, .. } if is_own(predicate) => draft.ops.push(op),
                Op::Note { note } => {
                    let (held, is_schedule) =
                        agent.and_then(|agent| held_note(agent, note)).unzip();
                    draft.ops.extend(held);
                    // A schedule is not lost: the swap makes it.
                    others.extend((is_schedule != Some(true)).then_some(op));
                }
                _ => others.push(op),
            }
        }
        self.actions.extend(others.into_iter().map(|op| Action::Note(Note::HeldWrite(op))));
    }

    /// Returns the agent that this one rebuilds, if the space keeps the agenda of the rebuild.
    pub(super) fn holds_agenda_of(&self, view: &impl View) -> Option<&str> {
        let of = self.settings.options.rebuild.as_ref()?;
        (of.holds_agenda && view.has_second_level()).then_some(of.agent.as_str())
    }

    /// Returns how far a rebuild has come after some items, which have had these writes and effects, and what it has not repeated by then.
    pub(super) fn after_steps(
        &self,
        items: &[Item],
        has_failed: impl Fn(usize, &Item) -> bool,
        ops: &[Op],
        effects: &[Effect],
    ) -> Option<(Progress, Tally)> {
        let (first, last) = (items.first()?.step.as_ref()?, items.last()?.step.as_ref()?);
        let mut tally = self.queue.scan.unrepeated.clone();
        for (n, item) in items.iter().enumerate() {
            let Some(step) = &item.step else { continue };
            let reasons = match &item.trigger {
                _ if !has_failed(n, item) => step.reasons.clone(),
                it @ Trigger::PastWrites { .. } => vec![(Reason::Unfit, predicates_in(it))],
                it => vec![(Reason::Failed, predicates_in(it))],
            };
            reasons.into_iter().for_each(|(why, names)| tally.add(why, names, step.at.index));
        }
        let mut originals: Vec<&Deadlines> =
            items.iter().filter_map(|it| Some(&*it.step.as_ref()?.deadlines)).collect();
        originals.dedup_by(|one, other| std::ptr::eq(*one, *other));
        for _ in ops.iter().filter(|op| Deadlines::is_moved_by(&originals, op)) {
            tally.add(Reason::Retimed, [], first.at.index);
        }
        // A rebuild answers the calls to its agent itself, from the facts of that time.
        let own = self.settings.options.rebuild.as_ref().map(|of| format!("calls to {}", of.agent));
        for effect in effects {
            if let Effect::Unrecorded { what } = effect
                && what.split('@').next() != own.as_deref()
            {
                tally.add(Reason::Missing, [what.clone()], first.at.index);
            }
        }
        Some((last.progress, tally))
    }

    /// Returns the note that stores such a result.
    pub(super) fn progress_note(
        &self,
        view: &impl View,
        after: Option<(Progress, Tally)>,
    ) -> Option<Op> {
        let of = self.settings.options.rebuild.as_ref().filter(|_| view.has_second_level())?;
        after.and_then(|(progress, tally)| progress.note(&of.agent, &tally))
    }

    /// Goes on from such a result.
    pub(super) fn take_steps(&mut self, after: Option<(Progress, Tally)>) {
        let Some((progress, tally)) = after else { return };
        self.queue.scan.unrepeated = tally.clone();
        self.note(Note::Repeated(progress, tally));
    }
}

/// Returns the line about a step that has not succeeded, and cannot become a letter. The inputs of a call may be personal
/// data, so it names only the predicate.
pub(super) fn failure_line(item: &Item, cause: Option<&str>) -> Note {
    let names = Vec::from_iter(predicates_in(&item.trigger)).join(", ");
    let index = item.position.map_or(0, |it| it.0.index);
    let mut line = match item.trigger {
        Trigger::PastWrites { .. } => format!("the writes to {names} at index {index} do not fit"),
        _ => format!("the call of {names} at index {index} did not succeed"),
    };
    line.extend(cause.map(|cause| format!(": {cause}")));
    Note::Log(Level::Error, line)
}

/// Returns `commits(First, Last)` for the record of steps, unless they are the events that the cursor moves over. `synod why`
/// would otherwise name those events as the cause of their writes.
pub(super) fn repeated_commits(items: &[Item]) -> Option<Bytes> {
    let (first, last) = (items.first()?.step.as_ref()?, items.last()?.step.as_ref()?);
    if items.iter().all(|it| event_of(&it.trigger).is_some_and(|at| at < last.cursor)) {
        return None;
    }
    let indexes = [first.at.index, last.at.index].map(Term::integer);
    Term::structure("commits", indexes).encode().ok().map(Bytes::from)
}
