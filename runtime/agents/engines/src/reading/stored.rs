//! Goes through the stored terms that a program is about to read, a part at a time.

use super::changes::{Changes, Kind};
use bytes::Bytes;
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_core::agenda::{Entry, SCHEDULES};
use synod_core::apply::{Change, Effect};
use synod_core::datagrams::Datagram;
use synod_core::kb::{Indicator, Position};
use synod_prolog::reading::Reading;
use synod_space::Space;
use synod_store::past::PastError;
use synod_term::Term;
use tokio::task::spawn_blocking;

/// Facts that are taken from the state at a time, and bytes of changes from the feed.
const MAX_FACTS: usize = 4096;
const MAX_FEED_BYTES: usize = 4 << 20;

/// Adds the facts of a predicate.
pub(super) async fn facts(
    space: &Space,
    changes: Changes,
    before: &Reading,
    of: Indicator,
) -> Result<Changes, ErrorBody> {
    let all = each_fact(space, of, (changes, before.clone()), |(changes, before), fact| {
        changes.add(before, Kind::Fact, fact);
        Ok(())
    });
    Ok(all.await?.0)
}

/// Passes the facts of a predicate to `take`, until that fails. Returns what it has made of them.
pub(super) async fn each_fact<T: Send + 'static>(
    space: &Space,
    of: Indicator,
    mut made: T,
    take: impl Fn(&mut T, &Term) -> Result<(), ErrorBody> + Copy + Send + 'static,
) -> Result<T, ErrorBody> {
    space.subjects().check_readable([&of]).map_err(|why| why.body())?;
    let mut after = None;
    loop {
        let of = of.clone();
        let look = space.read_state(move |state| {
            let all = state.kb().predicate(&of).into_iter().flat_map(|it| it.facts_after(after));
            all.take(MAX_FACTS).map(|(order, it)| (order, it.bytes)).collect::<Vec<_>>()
        });
        let facts = look.await.ok_or_else(stopping)?;
        let Some((last, _)) = facts.last() else { return Ok(made) };
        after = Some(*last);
        let space = space.clone();
        made = in_thread(made, move |made| {
            let opened = facts.iter().filter_map(|(_, stored)| open(&space, stored));
            let mut decoded = opened.filter_map(|it| Term::decode_spelled(&it).ok());
            decoded.try_for_each(|fact| take(made, &fact))
        })
        .await?;
    }
}

/// Adds the events that an agent is still to get: its dead letters, all schedules, and those after its cursor.
pub(super) async fn waiting_events(
    space: &Space,
    changes: Changes,
    before: &Reading,
    agent: String,
) -> Result<Changes, ErrorBody> {
    let look = space.read_state(move |state| {
        let letters = state.agents().get(&agent).into_iter().flat_map(|it| it.letters.values());
        let letters: Vec<Bytes> = letters.map(|it| it.event.clone()).collect();
        let slots = state.agenda().queues(SCHEDULES).flat_map(|queue| queue.iter());
        let schedules: Vec<Bytes> = slots.filter_map(|it| state.planned(it.1)).collect();
        (letters, schedules, state.cursor_of(&agent).unwrap_or_default())
    });
    let (letters, schedules, next) = look.await.ok_or_else(stopping)?;
    let (of, old) = (space.clone(), before.clone());
    let changes = in_thread(changes, move |changes| {
        let triggers = letters.iter().filter_map(|it| Term::decode_spelled(&open(&of, it)?).ok());
        for trigger in triggers.filter(|it| it.predicate() == Some(("event", 3))) {
            trigger.parts().skip(2).for_each(|event| changes.add(&old, Kind::Event, event));
        }
        for schedule in schedules.iter().filter_map(|it| Entry::decode(&open(&of, it)?)) {
            changes.add(&old, Kind::Event, &schedule.key);
        }
        Ok(())
    });
    logged_events(space, changes.await?, before, next).await
}

/// Adds the events that the log has from a position on.
pub(super) async fn logged_events(
    space: &Space,
    mut changes: Changes,
    before: &Reading,
    from: Position,
) -> Result<Changes, ErrorBody> {
    let (mut after, end) = (from.index.saturating_sub(1), space.feed().applied());
    while after < end {
        let newer = space.subjects().changes_after(space.feed(), after, MAX_FEED_BYTES, end);
        let Some(newer) = newer.filter(|it| it.to > after) else { break };
        let before = before.clone();
        after = newer.to;
        changes = in_thread(changes, move |changes| {
            newer.changes.iter().for_each(|it| add_events(changes, &before, it, from));
            Ok(())
        })
        .await?;
    }
    if after >= end {
        return Ok(changes);
    }
    let history = match space.history(after).await {
        // No program will read what retention has removed.
        Err(PastError::Gone { first }) => space.history(first.saturating_sub(1)).await,
        whole => whole,
    };
    let (mut history, before) = (history.map_err(|e| e.body())?, before.clone());
    in_thread(changes, move |changes| {
        while let Some(change) = history.next_change().map_err(|e| e.body())? {
            add_events(changes, &before, &change, from);
        }
        Ok(())
    })
    .await
}

fn add_events(changes: &mut Changes, before: &Reading, change: &Change, from: Position) {
    for (n, effect) in &change.effects {
        if let Effect::Emitted { event } = effect
            && from <= (Position { index: change.index, n: *n })
            && Datagram::read(&change.by, event).is_none()
            && let Ok(event) = Term::decode_spelled(event)
        {
            changes.add(before, Kind::Event, &event);
        }
    }
}

/// Returns a term without its seals; `None` if its subject was forgotten.
fn open(space: &Space, stored: &Bytes) -> Option<Bytes> {
    space.subjects().open_term(stored).of(stored)
}

/// Decodes terms where that keeps no other task waiting.
async fn in_thread<T: Send + 'static>(
    mut made: T,
    add: impl FnOnce(&mut T) -> Result<(), ErrorBody> + Send + 'static,
) -> Result<T, ErrorBody> {
    spawn_blocking(move || add(&mut made).map(|()| made)).await.map_err(|_| stopping())?
}
