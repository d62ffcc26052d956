//! How far agents are behind: their oldest unhandled events, found in the feed or else in the log's files.
//!
//! Each search goes on where the last one for that agent has ended, so a backlog is read once, however often somebody asks.

use crate::Context;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_agent_core::Unhandled;
use synod_core::agenda::SENDER;
use synod_core::apply::{Change, Effect};
use synod_core::command::{Command, Op, Origin};
use synod_core::datagrams::{Datagram, SESSION_PREFIX};
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_programs::annotations::filter_of;
use synod_space::Space;
use synod_store::past::{At, Commands, Past, PastError};
use synod_term::shape;

/// Bytes of the feed that are searched at a time.
const MAX_FEED_BYTES: usize = 256 << 10;
/// For how long one question reads the log's files. Other members wait a second for a node's status.
const MAX_READ_TIME: Duration = Duration::from_millis(250);

/// How far an agent is behind. The default is that of one that has no event to handle.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lag {
    /// The commands from that of its oldest unhandled event on.
    pub commands: u64,
    /// The age of that event.
    pub seconds: f64,
}

/// The id of a space, and the name of an agent in it.
type AgentId = ([u8; 32], String);

/// The searches of a node.
#[derive(Default)]
pub(crate) struct Searches(Mutex<BTreeMap<AgentId, Arc<tokio::sync::Mutex<Search>>>>);

#[derive(Default)]
struct Search {
    /// The agent's epoch and its first cursor at the last look.
    seen: (u64, Position),
    /// Nothing up to this index waits, except perhaps `found`.
    after: u64,
    found: Option<Arc<Change>>,
    /// The log's files, and the index of the last command that was taken from them.
    log: Option<(Commands, u64)>,
}

impl Context {
    /// Returns how far an agent is behind, wherever it runs. `name` is the one in the space.
    pub async fn lag(&self, space: &Space, name: &str) -> Lag {
        let here = self.agent(name.split('@').next().unwrap_or(name));
        let here = here.filter(|it| it.space.is(space)).map(|it| Arc::clone(&it.status));
        let search =
            Arc::clone(self.searches.0.lock().entry((space.id(), name.into())).or_default());
        let (mut search, agent) = (search.lock().await, name.to_owned());
        let look = space.read_state(move |state| {
            let known = state.agents().get(&agent)?;
            let (epoch, is_held) = (known.epoch, known.holder.is_some());
            Some((
                state.index(),
                epoch,
                is_held,
                Unhandled::of(state, &agent, filter_of(state, &agent)),
            ))
        });
        let Some((index, epoch, is_held, mut unhandled)) = look.await.flatten() else {
            return Lag::default();
        };
        let first = unhandled.first();
        // Another program takes other events, and a new agent or a new layout takes the cursor back.
        if search.seen.0 != epoch || first < search.seen.1 {
            *search = Search::default();
        }
        search.seen = (epoch, first);
        if let Some(status) =
            here.filter(|it| it.held_even_if_paused() == Some((name.into(), epoch)))
        {
            unhandled.add_holder(status.watches().clone(), status.handled_index());
        }
        let oldest = search.oldest(space, Arc::new(unhandled), index).await;
        // Retention does not wait for an agent that runs nowhere, and an open file would keep the room that it frees.
        if !is_held && search.found.is_some() {
            search.log = None;
        }
        oldest.map_or_else(Lag::default, |it| Lag {
            commands: (index + 1).saturating_sub(it.index),
            seconds: (space.time().saturating_sub(it.time) / 1000) as f64 / 1e3,
        })
    }
}

impl Search {
    /// Returns the first change with an unhandled event up to `last`. If the log cannot be read in time, it is the first in the feed.
    async fn oldest(
        &mut self,
        space: &Space,
        unhandled: Arc<Unhandled>,
        last: u64,
    ) -> Option<Arc<Change>> {
        self.found.take_if(|it| !unhandled.is_in(it));
        self.after = self.after.max(unhandled.first().index.saturating_sub(1));
        let (subjects, feed) = (space.subjects(), space.feed());
        if self.found.is_none() && self.after < feed.base() {
            self.search_files(space, Arc::clone(&unhandled)).await;
        }
        if self.found.is_some() {
            return self.found.clone();
        }
        let mut after = self.after.max(feed.base());
        let is_whole = after == self.after;
        self.log.take_if(|_| is_whole);
        while after < last {
            let Some(read) = subjects.changes_after(feed, after, MAX_FEED_BYTES, u64::MAX) else {
                return Box::pin(self.oldest(space, unhandled, last)).await;
            };
            let found = read.changes.into_iter().find(|it| it.index <= last && unhandled.is_in(it));
            after = found.as_ref().map_or(read.to.min(last), |it| it.index);
            if is_whole {
                (self.after, self.found) = (after, found.clone());
            }
            if found.is_some() || !read.more {
                return found;
            }
        }
        None
    }

    async fn search_files(&mut self, space: &Space, unhandled: Arc<Unhandled>) {
        let Ok(past) = space.past().await else { return };
        let (keys, until) = (space.subjects().get(), space.feed().base());
        let mut own =
            Self { seen: self.seen, after: self.after, found: None, log: self.log.take() };
        let search = move || {
            let mut read = own.read(&past, &keys, &unhandled, until);
            // What retention has taken waits no longer.
            if let Err(PastError::Gone { first }) = read {
                (own.after, own.log) = (own.after.max(first.saturating_sub(1)), None);
                read = own.read(&past, &keys, &unhandled, until);
            }
            own.log.take_if(|_| read.is_err());
            own
        };
        if let Ok(searched) = tokio::task::spawn_blocking(search).await {
            *self = searched;
        }
    }

    /// Blocks.
    fn read(
        &mut self,
        past: &Past,
        keys: &Subjects,
        unhandled: &Unhandled,
        until: u64,
    ) -> Result<(), PastError> {
        let (commands, index) = match &mut self.log {
            Some(open) => {
                open.0.renew(past)?;
                open
            }
            closed => {
                let (place, commands) = past.place_before(At::Index(self.after))?;
                closed.insert((commands, place.index))
            }
        };
        let began = Instant::now();
        while self.found.is_none() && self.after < until && began.elapsed() < MAX_READ_TIME {
            let Some((time, command)) = commands.next_command()? else { break };
            *index += 1;
            if *index > self.after {
                let change = Command::decode(&command).ok().and_then(|it| triggers_in(it, keys));
                let change = change.map(|it| Change { index: *index, time, ..it });
                (self.after, self.found) =
                    (*index, change.filter(|it| unhandled.is_in(it)).map(Arc::new));
            }
        }
        Ok(())
    }
}

/// Returns the events and notes of a command, without applying the log up to it. So those of a refused command count, too.
fn triggers_in(command: Command, keys: &Subjects) -> Option<Change> {
    let Command::Transact(transaction) = command else { return None };
    let effect = |(n, op): (u32, &Op)| match op {
        Op::Emit { event } => Some((n, Effect::Emitted { event: keys.open(event).of(event)? })),
        Op::Note { note } => Some((n, Effect::Noted { note: note.clone() })),
        _ => None,
    };
    let effects: Vec<_> = (0..).zip(&transaction.ops).filter_map(effect).collect();
    // The labels of sessions are in the state. A tunnel's is known by its events, and a filter takes the name of the schedules'
    // sender for any.
    let by = match (&transaction.origin, &effects.first()?.1) {
        (Origin::Agent { .. }, _) => None,
        (_, Effect::Emitted { event }) if Datagram::is_one(SESSION_PREFIX, event) => {
            let tunnel = shape::argument(event, 1).and_then(shape::predicate);
            tunnel.map(|(name, _)| format!("{SESSION_PREFIX}{name}"))
        }
        _ => None,
    };
    let by = by.unwrap_or_else(|| SENDER.to_owned());
    Some(Change { index: 0, time: 0, by, is_by_agent: false, effects })
}
