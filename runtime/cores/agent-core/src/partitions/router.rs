//! Which partition handles what is in the log. Each node and each release must come to the same result.

use std::borrow::Cow;
use synod_core::agenda::result_in;
use synod_core::apply::{Change, Effect, Partitioning, State};
use synod_core::command::Layout;
use synod_core::datagrams::Datagram;
use synod_core::kb::Position;
use synod_engine_api::invariant::KeyRule;
use synod_engine_api::{frame, trigger_term};
use synod_term::Term;

/// The default is that of an agent without partitions.
#[derive(Debug, Default)]
pub struct Router {
    pub(crate) of: Partitioning,
    present: Division,
    /// Those of the earlier layouts, each with its last cursor.
    earlier: Vec<(Division, Position)>,
}

#[derive(Debug, Default)]
struct Division(Option<(u32, KeyRule)>);

impl Division {
    fn new(layout: &Layout) -> Self {
        Self((layout.count > 0).then(|| (layout.count, KeyRule::new(&layout.rule))))
    }

    fn of_event(&self, event: &[u8]) -> Result<u32, Term> {
        let Some((count, rule)) = &self.0 else { return Ok(0) };
        Ok(rule.key(event)?.map_or(0, |key| {
            let [a, b, c, d, ..] = *blake3::hash(&key).as_bytes();
            1 + u32::from_le_bytes([a, b, c, d]) % count
        }))
    }

    fn of_effect(&self, change: &Change, effect: &Effect) -> Result<u32, Term> {
        self.0.as_ref().and_then(|_| keyed(change, effect)).map_or(Ok(0), |it| self.of_event(&it))
    }
}

/// Returns the term that the rule is asked about: an event, or `activity(Key, Result)`.
fn keyed<'a>(change: &Change, effect: &'a Effect) -> Option<Cow<'a, [u8]>> {
    match effect {
        Effect::Emitted { event } if !Datagram::is_one(&change.by, event) => {
            Some(Cow::Borrowed(event))
        }
        Effect::Noted { note } => {
            let ((_, key, result), position) = (result_in(note)?, frame::Position::new(0, 0, 0));
            let trigger =
                frame::Trigger::Activity { position, key: key.to_vec(), result: result.to_vec() };
            trigger_term(&trigger).map(Cow::Owned)
        }
        _ => None,
    }
}

impl Router {
    /// Prepares the rules.
    pub fn new(of: Partitioning) -> Self {
        let earlier = of.earlier.iter().map(|(layout, cursors)| {
            (Division::new(layout), cursors.iter().copied().max().unwrap_or_default())
        });
        Self { present: Division::new(&of.layout), earlier: earlier.collect(), of }
    }

    /// Returns that of an agent in a state.
    pub fn of(state: &State, agent: &str) -> Self {
        state.agents().get(agent).map(|it| Self::new(it.partitioning.clone())).unwrap_or_default()
    }

    /// Returns the partition of an encoded event; 0 if it has no key.
    pub fn partition_of(&self, event: &[u8]) -> u32 {
        self.present.of_event(event).unwrap_or(0)
    }

    /// Returns the partition that handles an effect of a change, unless one of an earlier layout has.
    pub fn route(&self, change: &Change, n: u32, effect: &Effect) -> Option<u32> {
        let at = Position { index: change.index, n };
        let by = |division: &Division| division.of_effect(change, effect).unwrap_or(0);
        let mut earlier = self.earlier.iter().zip(&self.of.earlier);
        let is_handled = earlier.any(|((division, last), (_, cursors))| {
            at < *last && Some(&at) < cursors.get(by(division) as usize)
        });
        (!is_handled).then(|| by(&self.present))
    }

    /// Returns the kind of error for which an effect has no key. Its values may be about a subject.
    pub(crate) fn error_of(&self, change: &Change, effect: &Effect) -> Option<String> {
        Some(self.present.of_effect(change, effect).err()?.predicate()?.0.to_owned())
    }

    pub(crate) fn has_partitions(&self) -> bool {
        self.of.layout.count > 0
    }

    pub(crate) fn routes_as(&self, other: &Partitioning) -> bool {
        self.of.layout.divides_as(&other.layout) && self.of.earlier == other.earlier
    }
}
