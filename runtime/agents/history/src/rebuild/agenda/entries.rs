//! Reads the agenda of an agent and that of its rebuild.

use crate::rebuild::moment;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_agent_core::Unread;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, REBUILD_SUFFIX, error};
use synod_context::agent::status::Status;
use synod_context::change_reader::Reader;
use synod_core::agenda::{
    BY_DECLARATION, Entry, Held, ONCE, SCHEDULES, SENDER, author_by, author_in, result_in,
    schedule_cause,
};
use synod_core::apply::{Effect, State};
use synod_core::kb::Position;
use synod_core::subject::SealError;
use synod_prolog::activity::is_origin;
use synod_space::Space;
use synod_supervisor::letters::opened;
use synod_term::{Term, shape, spelling};

/// The event of a schedule or the key of an activity, opened and in normal form.
pub(super) type Key = Vec<u8>;

/// An entry that can be read.
#[derive(Clone, Debug)]
pub(super) struct Planned {
    /// Later entries have higher ones.
    pub(super) number: i64,
    pub(super) entry: Entry,
    /// The agent that has set a schedule, if that is known.
    pub(super) author: Option<String>,
    pub(super) cause: Cause,
}

/// What has planned an entry, as far as the entry tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// The handler of an event at this index.
    Event(u64),
    /// The goal of an activity, or the handler of a trigger that other work has brought about.
    Derived,
    /// A goal, or the handler of a trigger that is not in the log, such as `start`.
    Unlogged,
    /// A directive of a program. Each claim brings these schedules in line.
    Declared,
}

/// The last time that a scheduled event came.
#[derive(Clone, Copy, Debug)]
pub(super) struct Occurrence {
    /// It follows the entries with lower numbers.
    pub(super) number: i64,
    pub(super) time: u64,
}

/// What is pending, and what a rebuild would have pending.
#[derive(Default)]
pub(super) struct Agendas {
    pub(super) schedules: BTreeMap<Key, Planned>,
    /// Those with one key are in the order of their turns.
    pub(super) activities: BTreeMap<Key, Vec<Planned>>,
    pub(super) held_schedules: BTreeMap<Key, Planned>,
    pub(super) held_activities: BTreeMap<Key, Vec<Planned>>,
    pub(super) occurrences: BTreeMap<Key, Occurrence>,
}

impl Planned {
    /// Reads an entry that was opened.
    pub(super) fn of(number: i64, stored: &[u8]) -> Option<(Key, Self)> {
        let cause =
            schedule_cause(stored).or_else(|| shape::argument(shape::argument(stored, 6)?, 1));
        let index = cause.and_then(|it| Term::decode(shape::argument(it, 2)?).ok());
        let cause = match index {
            Some(Term::Integer(index @ 1..)) => Cause::Event(index.unsigned_abs()),
            _ if cause.is_some_and(is_origin) => Cause::Derived,
            _ if author_by(stored, BY_DECLARATION).is_some() => Cause::Declared,
            _ => Cause::Unlogged,
        };
        let (entry, author) = (Entry::decode(stored)?, author_in(stored).map(str::to_owned));
        Some((key_of(shape::argument(stored, 2)?), Self { number, entry, author, cause }))
    }

    pub(super) fn repeats(&self) -> bool {
        self.entry.rule != Term::atom(ONCE)
    }

    /// Whether it may have been planned before the command with this index.
    fn may_precede(&self, index: u64) -> bool {
        !matches!(self.cause, Cause::Event(at) if at > index)
    }
}

/// Returns the key of an encoded term.
pub(super) fn key_of(term: &[u8]) -> Key {
    spelling::normal(term).into_owned()
}

impl Agendas {
    pub(super) async fn read(
        space: &Space,
        agent: &str,
        status: Option<&Arc<Status>>,
    ) -> Result<Self, ErrorBody> {
        if space.subjects().lacks_keys() {
            return Err(error(Code::Busy, SealError::NoKeys.to_string()));
        }
        let [schedules, occurrences, activities, _] = Held::ALL.map(|it| it.owner(agent));
        let owners = [SCHEDULES.to_owned(), agent.to_owned(), schedules, activities, occurrences];
        let rebuild = format!("{agent}{REBUILD_SUFFIX}");
        let look = move |state: &State| {
            let known = state.agents().get(&rebuild).map(|it| (it.cursor, it.letters.clone()));
            (
                owners.each_ref().map(|owner| stored(state, owner)),
                known.unwrap_or_default(),
                state.index(),
            )
        };
        let (stored, (cursor, letters), index) =
            moment::when_level(space, agent, status, look).await?;
        let here = space.clone();
        let open = move || stored.map(|entries| by_key(&here, entries));
        let [schedules, activities, held_schedules, held_activities, occurrences] =
            tokio::task::spawn_blocking(open).await.map_err(|_| stopping())?;
        // Of the schedules that several agents have for an event, this agent's counts.
        let one = |(key, all): (Key, Vec<Planned>)| {
            Some((key, all.into_iter().max_by_key(|it| it.author.as_deref() == Some(agent))?))
        };
        let [schedules, held_schedules, occurrences] = [schedules, held_schedules, occurrences]
            .map(|all| all.into_iter().filter_map(one).collect::<BTreeMap<_, _>>());
        let occurrence =
            |(key, it): (Key, Planned)| (key, Occurrence { number: it.number, time: it.entry.due });
        let occurrences = occurrences.into_iter().map(occurrence).collect();
        let mut all = Self { schedules, activities, held_schedules, held_activities, occurrences };
        // A dead letter has come, too, although its command has no notes.
        for (at, letter) in opened(space, letters) {
            let args: Vec<&[u8]> = shape::arguments(&letter.event).collect();
            match (shape::predicate(&letter.event), &args[..]) {
                (Some(("event", 3)), [_, from, event])
                    if shape::predicate(from) == Some((SENDER, 0)) =>
                {
                    all.add_occurrence(event, at.index, letter.time.unwrap_or(0));
                }
                (Some(("activity", 2)), [key, _]) => all.add_result(key, at.index),
                _ => {}
            }
        }
        if !all.held_schedules.is_empty() || !all.held_activities.is_empty() {
            all.add_waiting(space, agent, cursor, index).await?;
        }
        Ok(all)
    }

    /// Adds the scheduled events and results from a rebuild's cursor up to an index. Its program is going to handle them.
    async fn add_waiting(
        &mut self,
        space: &Space,
        agent: &str,
        cursor: Position,
        last: u64,
    ) -> Result<(), ErrorBody> {
        let (mut reader, mut after) = (Reader::default(), cursor.index.saturating_sub(1));
        while after < last {
            let read = match reader.read(space, after, false).await {
                Ok(read) if read.to > after => read,
                // The state is ahead of the feed for a moment.
                Ok(_) if space.wait_for_index(last).await => continue,
                Ok(_) => return Err(stopping()),
                Err(Unread::Gone(first)) => {
                    after = first.saturating_sub(1).max(after + 1);
                    continue;
                }
                Err(Unread::Sealed) => {
                    return Err(error(Code::Busy, SealError::NoKeys.to_string()));
                }
                Err(Unread::Failed(why)) => return Err(error(Code::Busy, why)),
            };
            for change in read.changes.iter().filter(|it| it.index <= last) {
                let waits = |n: u32| Position { index: change.index, n } >= cursor;
                for (_, effect) in change.effects.iter().filter(|(n, _)| waits(*n)) {
                    match effect {
                        Effect::Emitted { event } if change.by == SENDER && !change.is_by_agent => {
                            self.add_occurrence(event, change.index, change.time);
                        }
                        Effect::Noted { note } => {
                            if let Some((_, key, _)) = result_in(note).filter(|it| it.0 == agent) {
                                self.add_result(key, change.index);
                            }
                        }
                        _ => {}
                    }
                }
            }
            after = read.to;
        }
        Ok(())
    }

    fn add_occurrence(&mut self, event: &[u8], index: u64, time: u64) {
        let key = key_of(event);
        if self.held_schedules.get(&key).is_some_and(|it| it.may_precede(index)) {
            let time = self.occurrences.get(&key).map_or(time, |it| it.time.max(time));
            self.occurrences.insert(key, Occurrence { number: i64::MAX, time });
        }
    }

    fn add_result(&mut self, key: &[u8], index: u64) {
        if let Some(all) = self.held_activities.get_mut(&key_of(key))
            && all.first().is_some_and(|it| it.may_precede(index))
        {
            all.remove(0);
        }
    }
}

/// Returns the entries of an owner, without the activities that have ended.
fn stored(state: &State, owner: &str) -> Vec<(i64, Bytes)> {
    let slots = state.agenda().queues(owner).flatten();
    slots.filter_map(|(_, number)| Some((*number, state.planned(*number)?))).collect()
}

/// Opens entries. Those about forgotten subjects are never carried out, and are left out.
fn by_key(space: &Space, entries: Vec<(i64, Bytes)>) -> BTreeMap<Key, Vec<Planned>> {
    let open = |(number, stored): (i64, Bytes)| {
        Planned::of(number, &space.subjects().open_term(&stored).of(&stored)?)
    };
    let mut all = BTreeMap::<_, Vec<_>>::new();
    entries.into_iter().filter_map(open).for_each(|(key, it)| all.entry(key).or_default().push(it));
    all
}
