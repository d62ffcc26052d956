//! The runs in a command that is not one of the agent's handlers: its calls, and the writes of everybody else.

use super::run::{Run, notes_in, timed};
use super::tally::Reason;
use synod_core::apply::Change;
use synod_core::runs::{ERASED, Input, RunNote, Work};
use synod_engine_api::frame::Trigger;
use synod_term::Term;

/// Whether a note tells of a call of an agent that can run again.
pub fn is_repeated_call(note: &RunNote, agent: &str) -> bool {
    goal_of(note, agent).is_ok()
}

/// Returns the goal of such a call, or why there is none.
fn goal_of<'a>(note: &'a RunNote, agent: &str) -> Result<&'a Term, Reason> {
    match (&note.work, &note.input) {
        (Work::Call(_), input) if Some(&*note.agent) == agent.split('@').next() => match input {
            Input::Recorded(goal) if note.caller != Term::atom(ERASED) => Ok(goal),
            Input::Recorded(_) | Input::Forgotten => Err(Reason::Forgotten),
            Input::Absent => Err(Reason::Unrecorded),
            Input::Secret => Err(Reason::Secret),
            Input::TooLarge => Err(Reason::TooLarge),
        },
        _ => Err(Reason::Foreign),
    }
}

/// Divides a change among its goals.
pub(super) fn runs_in(change: &Change, agent: &str) -> Vec<Run> {
    let (all, foreign) = (0..change.effects.len(), || vec![(Reason::Foreign, None)]);
    let notes: Vec<_> = if change.is_by_agent { Vec::new() } else { notes_in(change).collect() };
    if notes.is_empty() {
        return vec![Run::of_writes(0, change, all, foreign())];
    }
    let named = |why: Reason, note: &RunNote| match &note.work {
        Work::Call(of) if why != Reason::Foreign => (why, Some(of.to_string())),
        _ => (why, None),
    };
    let is_entangled = notes.iter().any(|(_, it)| it.is_entangled);
    if is_entangled && notes.iter().any(|(_, it)| !is_repeated_call(it, agent)) {
        let why = |it: &RunNote| goal_of(it, agent).err().unwrap_or(Reason::Entangled);
        let reasons = notes.iter().map(|(_, it)| named(why(it), it)).collect();
        return vec![Run::of_writes(0, change, all, reasons)];
    }
    let (mut runs, mut first) = (Vec::new(), 0);
    for (n, (place, note)) in (0..).zip(&notes) {
        let effects = std::mem::replace(&mut first, place + 1)..*place;
        let encoded = |goal: &Term| goal.encode().map_err(|_| Reason::TooLarge);
        runs.push(match goal_of(note, agent).and_then(encoded) {
            Ok(goal) => {
                let position = timed(change.time, Some(note));
                let caller = note.caller.encode().unwrap_or_default();
                Run { effects, ..Run::new(n, Trigger::PastCall { position, goal, caller }) }
            }
            Err(why) => Run::of_writes(n, change, effects, vec![named(why, note)]),
        });
    }
    // A goal may have filled the command so that no room was left for its note.
    runs.push(Run::of_writes(notes.len() as u32, change, first..all.end, foreign()));
    runs
}
