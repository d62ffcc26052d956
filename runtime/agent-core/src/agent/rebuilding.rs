//! In what a rebuild differs from an agent: its triggers are the steps of its agent's history, and it writes only its own facts.

use super::Agent;
use crate::action::{Action, Note};
use crate::held::held_note;
use crate::history::{Progress, Reason, predicates_in};
use crate::input::View;
use crate::triggers::Item;
use synod_core::command::{Draft, Op};
use synod_core::kb::{Indicator, Position};
use synod_engine_api::frame::{Level, Trigger};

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

    /// Returns the note that stores how far a rebuild has come.
    pub(super) fn progress_note(&self, view: &impl View, progress: &Progress) -> Option<Op> {
        let of = self.settings.options.rebuild.as_ref().filter(|_| view.has_second_level())?;
        progress.note(&of.agent)
    }
}

/// Returns what is to be noted of steps that were taken, except for their failures.
pub(super) fn notes_of_steps(items: &[Item], has_failed: impl Fn(u32) -> bool) -> Vec<Note> {
    let steps = (0..).zip(items).filter_map(|(n, item)| Some((n, item.step.as_deref()?)));
    let counted = steps.clone().filter(|(n, _)| !has_failed(*n)).flat_map(|(_, step)| {
        step.reasons.iter().map(|(why, names)| Note::Unrepeated(*why, names.clone(), step.at.index))
    });
    counted.chain(steps.last().map(|(_, step)| Note::Repeated(step.progress))).collect()
}

/// Returns what is to be noted of a step that has not succeeded, and cannot become a letter. The inputs of a call may be
/// personal data, so only its predicate is logged.
pub(super) fn notes_of_failure(item: &Item, cause: Option<&str>) -> Vec<Note> {
    let (names, index) = (predicates_in(&item.trigger), item.position.map_or(0, |it| it.0.index));
    let listed = names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    let (why, mut line) = match item.trigger {
        Trigger::PastWrites { .. } => {
            (Reason::Unfit, format!("the writes to {listed} at index {index} do not fit"))
        }
        _ => (Reason::Failed, format!("the call of {listed} at index {index} did not succeed")),
    };
    line.extend(cause.map(|cause| format!(": {cause}")));
    vec![Note::Unrepeated(why, names, index), Note::Log(Level::Error, line)]
}
