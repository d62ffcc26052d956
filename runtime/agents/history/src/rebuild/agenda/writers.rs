//! Who has last planned or cancelled an entry of the agenda. A rebuild repeats the agent's handlers and recorded calls, so
//! what other goals and agents have done to the agenda has to stay.

use super::entries::{Key, key_of};
use crate::rebuild::history::all_commands;
use std::collections::{BTreeMap, BTreeSet};
use synod_agent_core::history::is_repeated_call;
use synod_api::ErrorBody;
use synod_core::agenda::{SCHEDULES, author_in, cancelled_in, owner_in};
use synod_core::command::{Command, Op, Origin, whole_name};
use synod_core::runs::RunNote;
use synod_space::Space;
use synod_term::shape;

/// The key of a schedule or of one of the agent's activities.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EntryKey {
    Schedule(Key),
    Activity(Key),
}

/// The last command that has planned or cancelled an entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Writer {
    pub(super) index: u64,
    /// Whether a rebuild repeats the command.
    pub(super) is_repeated: bool,
    /// Whether any command that a rebuild repeats has planned the entry.
    pub(super) was_planned_by_agent: bool,
    /// The progress of the entry that the command has planned.
    pub(super) progress: Option<Vec<u8>>,
}

#[derive(Default)]
pub(super) struct Writers {
    pub(super) last: BTreeMap<EntryKey, Writer>,
    /// Whether retention has removed no command. Then an entry without a writer is from an earlier swap.
    pub(super) is_log_whole: bool,
}

/// Reads the log for these keys.
pub(super) async fn find(
    space: &Space,
    agent: &str,
    keys: BTreeSet<EntryKey>,
) -> Result<Writers, ErrorBody> {
    let (agent, subjects) = (agent.to_owned(), space.subjects().get());
    all_commands(space, Writers::default(), move |found, index, command| {
        found.is_log_whole |= index == 1;
        let Command::Transact(transaction) = command else { return };
        let (ops, origin) = (&transaction.ops, &transaction.origin);
        // The note of a goal follows its operations.
        let runs = ops.iter().enumerate().filter_map(|(n, op)| match op {
            Op::Note { note } if RunNote::is_one(note) => Some((n, note)),
            _ => None,
        });
        let runs: BTreeMap<usize, _> = runs.collect();
        for (n, op) in ops.iter().enumerate() {
            let Op::Note { note } = op else { continue };
            let owner = owner_in(note).or_else(|| Some(cancelled_in(note)?.0));
            let Some(owner) = owner.filter(|it| *it == SCHEDULES || *it == agent) else { continue };
            let Some(note) = subjects.open_event(note).of(note) else { continue };
            let key = key_of(shape::argument(&note, 2).unwrap_or_default());
            let key =
                if owner == SCHEDULES { EntryKey::Schedule(key) } else { EntryKey::Activity(key) };
            if !keys.contains(&key) || author_in(&note).is_some_and(|it| it != agent) {
                continue;
            }
            let progress =
                owner_in(&note).and_then(|_| shape::argument(&note, 6)).map(<[u8]>::to_vec);
            let last = found.last.entry(key).or_default();
            // The next occurrence of a schedule, or an entry that is sealed later, is written again as it was.
            if progress.is_some() && progress == last.progress {
                continue;
            }
            let is_repeated = match origin {
                Origin::Agent { name, .. } => whole_name(name) == agent,
                _ => (runs.range(n..).next())
                    .and_then(|(_, run)| RunNote::decode(&subjects.open(run).of(run)?))
                    .is_some_and(|run| is_repeated_call(&run, &agent)),
            };
            let was_planned_by_agent =
                last.was_planned_by_agent || is_repeated && progress.is_some();
            *last = Writer { index, is_repeated, was_planned_by_agent, progress };
        }
    })
    .await
}
