//! What the log says of how an agent has handled a position, or of the call that has written it. All of this blocks.

use std::ops::Range;
use std::sync::Arc;
use synod_agent_core::history::{self, Commit, History};
use synod_agent_core::partitions::Router;
use synod_agent_core::{Watches, trigger_of};
use synod_api::REBUILD_SUFFIX;
use synod_core::agenda::{result_in, time_in};
use synod_core::apply::{DeadLetter, Effect, Outcome, State};
use synod_core::command::{Command, Op, Origin, Transaction, split_name, whole_name};
use synod_core::kb::Position;
use synod_core::spellings::MARK as SPELLINGS_ANNOTATION;
use synod_core::subject::Subjects;
use synod_prolog::frame::{PastWrite, Trigger};
use synod_store::past::{At, Past, PastError};

/// A command by which an agent has handled triggers.
pub(super) struct Run {
    pub(super) index: u64,
    /// The index of the facts that it has read.
    pub(super) version: u64,
    /// The time that its handlers were told.
    pub(super) time: u64,
    pub(super) handled: Range<Position>,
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
        let applied = state.apply_with_replacements(stamp, &bytes);
        if let Some(mut change) = applied.change {
            subjects.open_change(&mut change);
            cause = Some(change);
        }
        let (index, time) = (applied.index, applied.time);
        let is_new = index > after && applied.outcome == Outcome::Committed(index);
        let Some(known) = state.agents().get(agent).filter(|_| is_new) else { continue };
        let program = known.program;
        let letter = known.letters.get(&at).filter(|letter| letter.index == index).cloned();
        if let Ok(Command::Transact(Transaction { origin, version, ops, .. })) =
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
            let told = |op: &Op| if let Op::Note { note } = op { time_in(note) } else { None };
            let time = ops.iter().find_map(told).unwrap_or(time);
            // Without a version, an idle agent has only moved its cursor.
            let run = Run { index, version, time, handled: from..to, program, letter };
            found = (version > 0).then_some(run);
        } else if letter.is_some() {
            // Its command does not say which facts were read. These are the last that it can have been.
            found = Some(Run { index, version: index - 1, time, handled: at..at, program, letter });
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

/// The runs of one command.
pub(super) struct Batch {
    pub(super) commit: Commit,
    /// The hash of the agent's program at that time.
    pub(super) program: [u8; 32],
    /// Whether facts were changed among the positions that its handlers have moved over.
    pub(super) has_changes: bool,
    /// Whether retention has removed the first of these positions.
    pub(super) is_cut: bool,
}

impl Batch {
    /// Returns the command's writes.
    pub(super) fn writes(&self) -> Vec<PastWrite> {
        let Some(change) = &self.commit.change else { return Vec::new() };
        match history::Run::of_writes(0, change, 0..change.effects.len(), Vec::new()).trigger {
            Trigger::PastWrites { writes, .. } => writes,
            _ => Vec::new(),
        }
    }

    /// Returns the place of the handler of a position among the runs.
    pub(super) fn handler_of(&self, at: Position) -> Option<usize> {
        let mut positions = self.commit.runs.iter().map(|run| run.trigger.position());
        positions.position(|it| it.is_some_and(|it| (it.index, it.n) == (at.index, at.n)))
    }

    /// Returns the place of the goal that has made an operation, or whose note that is.
    pub(super) fn goal_of(&self, operation: u32) -> Option<usize> {
        let change = self.commit.change.as_ref().filter(|it| !it.is_by_agent)?;
        let place = change.effects.iter().position(|(n, _)| *n == operation)?;
        self.commit
            .runs
            .iter()
            .position(|run| (run.effects.start..=run.effects.end).contains(&place))
    }
}

/// Reads the runs of the command at `index`, whose triggers are among the positions `handled`.
pub(super) fn batch(
    past: &Past,
    (agent, watches): (&str, Watches),
    subjects: Arc<Subjects>,
    handled: &Range<Position>,
    index: u64,
) -> Result<Batch, PastError> {
    let mut before = handled.start.index.saturating_sub(1);
    let (mut state, mut commands) = match past.state_before(At::Index(before)) {
        Err(PastError::Gone { first }) if first <= index => {
            before = first - 1;
            past.state_before(At::Index(before))
        }
        whole => whole,
    }?;
    let mut next = |last| commands.next_command()?.ok_or(PastError::Ahead { asked: index, last });
    state.skip_changes(true);
    while state.index() < before {
        let (stamp, bytes) = next(state.index())?;
        state.apply(stamp, &bytes);
    }
    let (mut history, mut has_changes) = (History::new(agent, state, Some(subjects)), false);
    history.watches = Some(watches);
    loop {
        history.is_swi = is_swi(&history.state, agent);
        let (stamp, bytes) = next(history.state.index())?;
        let commit = history.apply(stamp, &bytes);
        if commit.index >= index {
            let program =
                history.state.agents().get(agent).map(|it| it.program).unwrap_or_default();
            let is_cut = before >= handled.start.index.max(1);
            return Ok(Batch { commit, program, has_changes, is_cut });
        }
        let change = commit.change.filter(|it| Position { index: it.index, n: 0 } < handled.end);
        has_changes |= change.is_some_and(|it| it.predicates().next().is_some());
    }
}

fn is_swi(state: &State, agent: &str) -> bool {
    state
        .agents()
        .get(agent)
        .is_some_and(|it| it.declared.iter().any(|of| of.predicate == *SPELLINGS_ANNOTATION))
}

/// What is at a position of the log.
#[derive(Default)]
pub(super) struct Entry {
    /// The trigger that an agent would get for it.
    pub(super) trigger: Option<Trigger>,
    /// Whether it is a change which the agent does not watch at present.
    pub(super) is_unwatched: bool,
    /// Whether it is about a forgotten subject.
    pub(super) is_forgotten: bool,
}

/// Reads a position.
pub(super) fn entry(
    past: &Past,
    (agent, watches): (&str, &Watches),
    subjects: &Subjects,
    at: Position,
) -> Result<Entry, PastError> {
    let (mut state, mut commands) = past.state_before(At::Index(at.index.saturating_sub(1)))?;
    let (mut found, mut change) = (Entry::default(), None);
    while state.index() < at.index {
        let ahead = PastError::Ahead { asked: at.index, last: state.index() };
        let (stamp, bytes) = commands.next_command()?.ok_or(ahead)?;
        state.skip_changes(state.index() + 1 < at.index);
        change = state.apply(stamp, &bytes).change;
    }
    let Some(mut change) = change else { return Ok(found) };
    found.is_forgotten = subjects.open_change(&mut change).contains(&at.n);
    let Some((_, effect)) = change.effects.iter().find(|(n, _)| *n == at.n) else {
        return Ok(found);
    };
    let original = agent.strip_suffix(REBUILD_SUFFIX).unwrap_or(agent);
    found.is_unwatched = match effect {
        Effect::Noted { note } if result_in(note).is_none_or(|it| it.0 != original) => {
            return Ok(found);
        }
        Effect::Emitted { .. } | Effect::Noted { .. } => false,
        Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
            !watches.includes(predicate, change.is_by(agent))
        }
    };
    found.trigger = Some(trigger_of(&change, at.n, effect, is_swi(&state, agent)).0);
    Ok(found)
}
