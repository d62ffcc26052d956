//! In what a rebuild differs from an agent: its triggers are the steps of its agent's history, and it writes only its own facts.
//! [`Rebuilding`] removes all else from its drafts, and counts what it has not repeated as it happened. For any other agent it
//! changes nothing, so the caller passes every draft and every run through it.

use super::Settings;
use super::outbox::Outbox;
use crate::action::{Action, Note};
use crate::held::held_note;
use crate::history::{Deadlines, Progress, Reason, Tally, event_of, predicates_in};
use crate::triggers::Item;
use bytes::Bytes;
use synod_api::RebuildOf;
use synod_core::command::{Draft, Op};
use synod_core::kb::{Indicator, Position};
use synod_engine_api::frame::{Effect, Level, Trigger};
use synod_term::Term;

/// What an agent rebuilds, if anything.
pub(super) struct Rebuilding {
    /// What the names of its facts begin with.
    prefix: Option<String>,
    of: Option<RebuildOf>,
}

impl Rebuilding {
    pub(super) fn new(settings: &Settings) -> Self {
        Self { prefix: settings.rebuild_prefix.clone(), of: settings.options.rebuild.clone() }
    }

    pub(super) fn is_rebuild(&self) -> bool {
        self.prefix.is_some()
    }

    /// Returns from where the log is read. The reader of a rebuild knows which steps are left, and some may precede the cursor.
    pub(super) fn first_unread(&self, cursor: Position) -> Position {
        if self.is_rebuild() { Position::default() } else { cursor }
    }

    /// A rebuild repeats the events of partitions out of their order, and its cursor never goes back.
    pub(super) fn moved_to(&self, cursor: Position, to: Position) -> Position {
        if self.is_rebuild() { to.max(cursor) } else { to }
    }

    /// Whether effects other than output are held back.
    pub(super) fn holds_effects(&self) -> bool {
        self.of.is_some()
    }

    /// Removes what a rebuild does not commit of a draft: events, work, and writes to the facts of others.
    pub(super) fn hold_back<C>(&self, draft: &mut Draft, out: &mut Outbox<C>) {
        let Some(prefix) = &self.prefix else { return };
        let is_own = |predicate: &Indicator| predicate.name.starts_with(&**prefix);
        let (agent, mut others) = (self.holds_agenda_of(), Vec::new());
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
        out.extend(others.into_iter().map(|op| Action::Note(Note::HeldWrite(op))));
    }

    /// Returns the agent that this one rebuilds, if the space keeps the agenda of the rebuild.
    pub(super) fn holds_agenda_of(&self) -> Option<&str> {
        let of = self.of.as_ref()?;
        of.holds_agenda.then_some(of.agent.as_str())
    }

    /// Returns how far a rebuild has come after some items, which have had these writes and effects, and what it has not repeated by then.
    pub(super) fn after_steps(
        &self,
        unrepeated: &Tally,
        items: &[Item],
        has_failed: impl Fn(usize, &Item) -> bool,
        ops: &[Op],
        effects: &[Effect],
    ) -> Option<(Progress, Tally)> {
        let (first, last) = (items.first()?.step.as_ref()?, items.last()?.step.as_ref()?);
        let mut tally = unrepeated.clone();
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
        let own = self.of.as_ref().map(|of| format!("calls to {}", of.agent));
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
    pub(super) fn progress_note(&self, after: Option<(Progress, Tally)>) -> Option<Op> {
        let of = self.of.as_ref()?;
        after.and_then(|(progress, tally)| progress.note(&of.agent, &tally))
    }

    /// Reports the events of its agent that a rebuild has handled with these items.
    pub(super) fn report_own_events<C>(&self, items: &[Item], out: &mut Outbox<C>) {
        let Some(of) = &self.of else { return };
        for item in items {
            if let Trigger::Event { from, term, .. } = &item.trigger
                && *from == of.agent
            {
                out.note(Note::OwnEvent(term.clone()));
            }
        }
        let steps = items.iter().filter_map(|item| item.step.as_ref());
        steps.flat_map(|it| &it.broadcast).for_each(|it| out.note(Note::OwnEvent(it.to_vec())));
    }
}

/// Goes on from a result of [`Rebuilding::after_steps`].
pub(super) fn take_steps<C>(
    unrepeated: &mut Tally,
    after: Option<(Progress, Tally)>,
    out: &mut Outbox<C>,
) {
    let Some((progress, tally)) = after else { return };
    *unrepeated = tally.clone();
    out.note(Note::Repeated(progress, tally));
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

#[cfg(test)]
mod tests {
    use super::*;

    use synod_core::kb::End;

    #[test]
    fn only_a_rebuild_holds_back_writes_to_facts_of_others() {
        let write =
            |name| Op::Assert { end: End::Last, fact: Term::atom(name).encode().unwrap().into() };
        for (prefix, kept) in [(None, 2), (Some("new:".to_owned()), 1)] {
            let rebuilding =
                Rebuilding::new(&Settings { rebuild_prefix: prefix, ..Settings::default() });
            let ops = vec![write("new:p"), write("q")];
            let mut draft = Draft { version: 0, reads: Vec::new(), ops: ops.clone() };
            let mut out = Outbox::<()>::new();
            rebuilding.hold_back(&mut draft, &mut out);
            assert_eq!(draft.ops, ops[..kept]);
            assert_eq!(matches!(out.pop(), Some(Action::Note(Note::HeldWrite(_)))), kept == 1);
        }
    }
}
