//! The events of changes that have left the feed.
//!
//! An import or a migration fills the feed several times a second. An agent that misses that would compute all of it again from
//! the log, to find the few events in between.

use super::{Changes, Feed, Published};
use std::collections::VecDeque;
use std::sync::Arc;
use synod_core::apply::{Change, Effect};

const MAX_BYTES: usize = 4 << 20;

#[derive(Debug)]
pub(super) struct EarlierEvents {
    /// It has all between this index and the base of the feed.
    after: u64,
    changes: VecDeque<Published>,
    bytes: usize,
}

impl EarlierEvents {
    pub(super) fn after(index: u64) -> Self {
        Self { after: index, changes: VecDeque::new(), bytes: 0 }
    }

    pub(super) fn add(&mut self, Published { change, sealed, .. }: Published) {
        let stored = sealed.as_ref().map_or(&change, |(sealed, _)| sealed);
        if !stored.effects.iter().any(|(_, effect)| effect.is_trigger()) {
            return;
        }
        let sealed = sealed.map(|(it, destroyed)| (without_facts(it), destroyed));
        let kept = Published::new(without_facts(change), sealed);
        self.bytes += kept.size;
        self.changes.push_back(kept);
        while self.bytes > MAX_BYTES
            && let Some(oldest) = self.changes.pop_front()
        {
            (self.after, self.bytes) = (oldest.change.index, self.bytes - oldest.size);
        }
    }
}

fn without_facts(change: Arc<Change>) -> Arc<Change> {
    let stays = |it: &&(u32, Effect)| matches!(it.1, Effect::Emitted { .. } | Effect::Noted { .. });
    if change.effects.iter().all(|it| stays(&it)) {
        return change;
    }
    let effects = change.effects.iter().filter(stays).cloned().collect();
    Arc::new(Change { effects, by: change.by.clone(), ..*change })
}

impl Feed {
    /// Returns the events and notes from after an index up to [`Feed::base`], if they are all kept.
    pub(crate) fn earlier_events(&self, index: u64) -> Option<Changes<Published>> {
        let buffer = self.read();
        let later = buffer.earlier.changes.iter().filter(|it| it.change.index > index);
        (buffer.earlier.after..buffer.base).contains(&index).then(|| Changes {
            changes: later.cloned().collect(),
            to: buffer.base,
            more: true,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::apply::{Applied, Outcome};
    use synod_core::kb::Indicator;

    /// A fact of 1 MiB, and an event if it has a size.
    fn push(feed: &Feed, index: u64, event: usize) {
        let (predicate, fact) = (Indicator::new("p", 1), vec![0; 1 << 20].into());
        let mut effects = vec![(0, Effect::Asserted { predicate, order: 0, fact })];
        effects.extend((event > 0).then(|| (1, Effect::Emitted { event: vec![0; event].into() })));
        let change = Change { index, by: String::new(), is_by_agent: false, effects, time: 0 };
        feed.push(index, [change.into()]);
    }

    #[test]
    fn events_outlast_facts_and_exchanges_but_are_never_returned_with_gaps() {
        let feed = Feed::new(0);
        let after = |index| {
            let Changes { changes, to, .. } = feed.earlier_events(index)?;
            Some((changes.iter().map(|it| (it.change.index, it.change.effects[0].0)).collect(), to))
        };
        (1..=50).for_each(|index| push(&feed, index, usize::from(index % 20 == 0)));
        assert_eq!([0, 20, 35].map(after), [Some((vec![(20, 1)], 35)), Some((vec![], 35)), None]);
        let outcome = Outcome::Committed(51);
        let exchange = &mut Applied { index: 51, time: 0, outcome, change: None, is_break: true };
        feed.push_applied(51, [exchange], Published::from);
        assert_eq!(after(0), Some((vec![(20, 1), (40, 1)], 51)));
        (52..=70).for_each(|index| push(&feed, index, 1 << 20));
        assert_eq!([59, 62].map(after), [None, Some((vec![(63, 1)], 63))]);
        feed.restart(90);
        assert_eq!(after(62), None);
    }
}
