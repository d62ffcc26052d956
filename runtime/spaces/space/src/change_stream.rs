//! The changes of a space's facts as a stream, for clients of the control API.

use super::feed::Feed;
use super::shared::Shared;
use super::subjects::SpaceSubjects;
use std::sync::{Arc, Weak};
use synod_api::{ChangeEvent, FactChange, json};
use synod_core::apply::{Change, Effect};
use synod_core::kb::Indicator;
use synod_core::subject::KEYS;
use tokio::sync::mpsc;

/// The maximum number of events that wait for the client.
const MAX_EVENTS: usize = 64;
/// The size of the changes that are read from the feed at once, in bytes.
const READ_BYTES: usize = 1 << 20;

/// Starts the task that sends them.
pub(super) fn start(
    feed: Arc<Feed>,
    subjects: Arc<SpaceSubjects>,
    shared: Weak<Shared>,
    predicate: Option<Indicator>,
    after: Option<u64>,
) -> mpsc::Receiver<ChangeEvent> {
    let (sender, receiver) = mpsc::channel(MAX_EVENTS);
    let mut applied = feed.follow();
    let begun = feed.applied();
    let mut at = after.unwrap_or(begun);
    let watch = feed.watched().watch(predicate.clone(), None);
    tokio::spawn(async move {
        let _watch = watch;
        loop {
            let Some(next) = subjects.changes_after(&feed, at, READ_BYTES, begun) else {
                drop(sender.send(ChangeEvent::Missed { after: at }).await);
                return;
            };
            let is_spelled = shared.upgrade().is_some_and(|it| it.spellings.get());
            for change in &next.changes {
                for event in events(change, predicate.as_ref(), is_spelled) {
                    if sender.send(event).await.is_err() {
                        return;
                    }
                }
            }
            at = next.to;
            if next.more {
                continue;
            }
            tokio::select! {
                reached = applied.wait_for(|applied| *applied > at) => {
                    if reached.is_err() {
                        return;
                    }
                }
                () = sender.closed() => return,
            }
        }
    });
    receiver
}

fn events(change: &Change, wanted: Option<&Indicator>, is_spelled: bool) -> Vec<ChangeEvent> {
    let fact_change = |n: u32, fact: &[u8]| FactChange {
        index: change.index,
        n,
        by: change.by.clone(),
        fact: json::text_in(fact, is_spelled),
    };
    // A space gets keys at the first write of a user, which no client has asked for.
    let is_wanted = |of: &Indicator| wanted.map_or(&*of.name != KEYS, |wanted| wanted == of);
    let event = |(n, effect): &(u32, Effect)| match effect {
        Effect::Asserted { predicate, fact, .. } if is_wanted(predicate) => {
            Some(ChangeEvent::Asserted(fact_change(*n, fact)))
        }
        Effect::Retracted { predicate, fact, .. } if is_wanted(predicate) => {
            Some(ChangeEvent::Retracted(fact_change(*n, fact)))
        }
        _ => None,
    };
    change.effects.iter().filter_map(event).collect()
}
