//! What the log says of how an agent has handled a position. All of this blocks.

use std::ops::Range;
use synod_agent_core::partitions::Router;
use synod_agent_core::{Watches, trigger_of};
use synod_api::REBUILD_SUFFIX;
use synod_core::agenda::{result_in, time_in};
use synod_core::apply::{DeadLetter, Effect, Outcome};
use synod_core::command::{Command, Op, Origin, Transaction, split_name, whole_name};
use synod_core::kb::Position;
use synod_core::spellings::MARK;
use synod_core::subject::Subjects;
use synod_prolog::frame::Trigger;
use synod_store::past::{At, Past, PastError};

/// A command by which an agent has handled triggers.
pub(super) struct Run {
    pub(super) index: u64,
    /// The index of the facts that it has read.
    pub(super) version: u64,
    /// The time that its handlers were told.
    pub(super) time: u64,
    pub(super) handled: Range<Position>,
    /// Whose share of these positions it has handled.
    pub(super) share: Option<(Router, u32)>,
    /// The hash of the program's text.
    pub(super) program: [u8; 32],
    /// The letter that it has made, as it is stored.
    pub(super) letter: Option<DeadLetter>,
}

/// Finds the run that has handled a position, among the commands after the index `after`.
pub(super) fn run(
    past: &Past,
    agent: &str,
    subjects: &Subjects,
    at: Position,
    after: u64,
) -> Result<Option<Run>, PastError> {
    let (mut state, mut commands) = past.state_before(At::Index(after))?;
    let (mut found, mut cause) = (None, None);
    while let Some((stamp, bytes)) = commands.next_command()? {
        state.skip_changes(state.index() + 1 != at.index);
        let applied = state.apply(stamp, &bytes);
        if let Some(mut change) = applied.change {
            subjects.open_change(&mut change);
            cause = Some(change);
        }
        let (index, time) = (applied.index, applied.time);
        let is_new = index > after && applied.outcome == Outcome::Committed(index);
        let Some(known) = state.agents().get(agent).filter(|_| is_new) else { continue };
        let program = known.program;
        if let Some(letter) = known.letters.get(&at).filter(|letter| letter.index == index) {
            // A letter does not say which facts were read. These are the last that it can have been.
            let (version, letter) = (index - 1, Some(letter.clone()));
            found =
                Some(Run { index, version, time, handled: at..at, share: None, program, letter });
        } else if let Ok(Command::Transact(Transaction { origin, version, ops, .. })) =
            Command::decode(&bytes)
            && let Origin::Agent { name, from, to, .. } = origin
            && whole_name(&name) == agent
            && (from..to).contains(&at)
        {
            let (router, partition) = (Router::of(&state, agent), split_name(&name).1);
            if let Some(change) = &cause
                && let Some((_, effect)) = change.effects.iter().find(|(n, _)| *n == at.n)
                && router.route(change, at.n, effect) != Some(partition)
            {
                continue;
            }
            let share = Some((router, partition));
            let told = |op: &Op| if let Op::Note { note } = op { time_in(note) } else { None };
            let time = ops.iter().find_map(told).unwrap_or(time);
            // Without a version, an idle agent has only moved its cursor.
            let run = Run { index, version, time, handled: from..to, share, program, letter: None };
            found = (version > 0).then_some(run);
        } else {
            continue;
        }
        // Each rebuild handles it again under the same name, and the last one is meant.
        if !agent.ends_with(REBUILD_SUFFIX) {
            break;
        }
    }
    Ok(found)
}

/// The triggers of a part of the log.
#[derive(Default)]
pub(super) struct Triggers {
    /// The one at its end.
    pub(super) last: Option<Trigger>,
    /// Whether that is a change which the agent does not watch at present.
    pub(super) is_unwatched: bool,
    /// Whether it is about a forgotten subject.
    pub(super) is_forgotten: bool,
    pub(super) earlier: Vec<Trigger>,
    /// Whether facts were changed before it.
    pub(super) has_changes: bool,
    /// Whether retention has removed the beginning.
    pub(super) is_cut: bool,
}

/// Reads the triggers of an agent from one position up to and including another one.
pub(super) fn triggers(
    past: &Past,
    (agent, watches): (&str, &Watches),
    subjects: &Subjects,
    (from, last): (Position, Position),
    share: Option<&(Router, u32)>,
) -> Result<Triggers, PastError> {
    let mut found = Triggers::default();
    let (mut state, mut commands) = match past.state_before(At::Index(from.index.saturating_sub(1)))
    {
        Err(PastError::Gone { first }) if first <= last.index => {
            found.is_cut = true;
            past.state_before(At::Index(first - 1))
        }
        whole => whole,
    }?;
    let original = agent.strip_suffix(REBUILD_SUFFIX).unwrap_or(agent);
    while state.index() < last.index {
        let ahead = PastError::Ahead { asked: last.index, last: state.index() };
        let (stamp, bytes) = commands.next_command()?.ok_or(ahead)?;
        state.skip_changes(state.index() + 1 < from.index);
        let Some(mut change) = state.apply(stamp, &bytes).change else { continue };
        found.is_forgotten =
            subjects.open_change(&mut change).contains(&last.n) && change.index == last.index;
        let known = state.agents().get(agent);
        let is_swi = known.is_some_and(|it| it.declared.iter().any(|of| of.predicate == *MARK));
        for (n, effect) in &change.effects {
            let at = Position { index: change.index, n: *n };
            let is_selected = match effect {
                _ if !(from..=last).contains(&at) => continue,
                Effect::Noted { note } if result_in(note).is_none_or(|it| it.0 != original) => {
                    continue;
                }
                Effect::Emitted { .. } | Effect::Noted { .. } => true,
                Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
                    found.has_changes |= at < last;
                    watches.includes(predicate, change.is_by(agent))
                }
            };
            let trigger = || trigger_of(&change, *n, effect, is_swi).0;
            if at == last {
                (found.last, found.is_unwatched) = (Some(trigger()), !is_selected);
            } else if is_selected
                && share.is_none_or(|(router, own)| router.route(&change, *n, effect) == Some(*own))
            {
                found.earlier.push(trigger());
            }
        }
    }
    Ok(found)
}
