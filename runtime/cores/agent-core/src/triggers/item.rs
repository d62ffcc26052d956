//! A trigger on its way to an engine, and the room that it takes.

use crate::history::{Step, event_of};
use synod_core::kb::Position;
use synod_engine_api::frame::Trigger;

/// Triggers of one batch, at most, unless commits are slow.
pub(super) const USUAL_BATCH: usize = 256;
/// The most bytes of a batch, unless its first trigger alone has more.
const MAX_BATCH_BYTES: usize = 16 << 20;
/// Bytes that a trigger counts besides its content.
pub(super) const TRIGGER_OVERHEAD: usize = 96;

/// A trigger, and its position in the log if it has one.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Item {
    pub(crate) trigger: Trigger,
    /// The trigger's position, and the cursor after it.
    pub(crate) position: Option<(Position, Position)>,
    /// Engines that died on this trigger when it was alone in its batch.
    pub(crate) deaths: u32,
    /// In a rebuild: its step, whose place it has as its position.
    pub(crate) step: Option<Box<Step>>,
}

impl Item {
    /// Returns the item of a trigger without a position in the log.
    pub(crate) fn unpositioned(trigger: Trigger) -> Self {
        Self { trigger, position: None, deaths: 0, step: None }
    }

    /// Returns the item of a trigger at position `at`. Handling it moves the cursor to `after`.
    pub(crate) fn positioned(trigger: Trigger, at: Position, after: Position) -> Self {
        Self { trigger, position: Some((at, after)), deaths: 0, step: None }
    }

    /// Returns the cursor after it. The cursor after a letter names the letter's event.
    pub(crate) fn cursor(&self, is_letter: bool) -> Option<Position> {
        let Some(step) = &self.step else { return Some(self.position?.1) };
        let event = event_of(&self.trigger).filter(|_| is_letter);
        Some(event.map_or(step.cursor, |at| Position { n: at.n + 1, ..at }))
    }

    /// Returns the place in the log that decides which versions of modules it gets.
    pub(crate) fn place(&self) -> Option<Position> {
        let Some(step) = &self.step else { return Some(self.position?.0) };
        // An agent that is behind handles `start` and its timers with the modules of the events that wait.
        let is_call = matches!(self.trigger, Trigger::PastCall { .. });
        event_of(&self.trigger).or(Some(if is_call {
            step.at
        } else {
            step.at.min(step.progress.floor)
        }))
    }

    /// Whether `on/1` is called for it.
    pub(crate) fn is_for_handler(&self) -> bool {
        !matches!(self.trigger, Trigger::PastCall { .. } | Trigger::PastWrites { .. })
    }

    /// Whether it was selected from the changes in the log.
    pub(crate) fn is_selected(&self) -> bool {
        self.position.is_some() && !matches!(self.trigger, Trigger::Gap { .. })
    }
}

pub(super) fn size(trigger: &Trigger) -> usize {
    TRIGGER_OVERHEAD + trigger.payload_size()
}

/// Returns how many of these triggers fit into a batch.
pub(super) fn batch_len<'a>(triggers: impl Iterator<Item = &'a Trigger>, max: usize) -> usize {
    let mut bytes = 0;
    let fits = |(n, trigger): &(usize, &Trigger)| {
        bytes += size(trigger);
        *n == 0 || bytes <= MAX_BATCH_BYTES
    };
    triggers.take(max).enumerate().take_while(fits).count()
}
