//! Counts the events in a row whose handlers did not succeed, after which an agent pauses.

use crate::triggers::Item;
use synod_api::AgentOptions;
use synod_engine_api::frame::{Failed, Trigger};

/// The default of [`AgentOptions::pause_after`] for a program with `letters(errors)`.
const PAUSE_AFTER: u64 = 100;

/// Failures since the last handler that has succeeded.
#[derive(Debug)]
pub(crate) struct Failures {
    in_a_row: u64,
    /// The same among events and letters: a timer that succeeds between them does not show that they can be handled.
    events_in_a_row: u64,
    /// How many make the agent pause; 0 for never.
    most: u64,
}

impl Failures {
    pub(crate) fn new(options: &AgentOptions, makes_letters: bool) -> Self {
        let default = if makes_letters { PAUSE_AFTER } else { 0 };
        let most = options.pause_after.unwrap_or(default);
        Self { in_a_row: 0, events_in_a_row: 0, most }
    }

    /// Notes the handlers of the items `first..first + done`. Those without a clause show nothing.
    pub(crate) fn note(
        &mut self,
        items: &[Item],
        done: u32,
        first: u32,
        failed: &[Failed],
        skipped: &[u32],
    ) {
        let handled = (0..).zip(items).skip(first as usize).take(done as usize);
        for (n, item) in
            handled.filter(|(n, it)| it.is_for_handler() && skipped.binary_search(n).is_err())
        {
            let has_failed = failed.binary_search_by_key(&n, |it| it.item).is_ok();
            let count = |row: &mut u64| *row = if has_failed { *row + 1 } else { 0 };
            count(&mut self.in_a_row);
            if item.position.is_some() || matches!(item.trigger, Trigger::Recorded { .. }) {
                count(&mut self.events_in_a_row);
            }
        }
    }

    /// Returns why the agent is to pause, if it is.
    pub(crate) fn pause_reason(&self) -> Option<String> {
        let row = self.in_a_row.max(self.events_in_a_row);
        let is_reached = self.most > 0 && row >= self.most;
        is_reached.then(|| format!("the handlers of {row} events in a row did not succeed"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::Letters;
    use synod_core::kb::Position;

    /// Whether two failures pause an agent after these events and timers. Those in capitals fail.
    fn pauses(triggers: &str) -> bool {
        let options = AgentOptions { pause_after: Some(2), ..AgentOptions::default() };
        let mut failures = Failures::new(&options, false);
        let at = Position { index: 1, n: 0 };
        for kind in triggers.chars() {
            let item = match kind {
                'e' | 'E' => Item::positioned(Trigger::Gap { from: 1, to: 1 }, at, at),
                _ => Item::unpositioned(Trigger::Timer { term: Vec::new() }),
            };
            let failed = Failed { item: 0, text: String::new(), is_letter: false, place: None };
            failures.note(&[item], 1, 0, kind.is_uppercase().then_some(failed).as_slice(), &[]);
        }
        failures.pause_reason().is_some()
    }

    #[test]
    fn a_timer_does_not_end_a_row_of_failed_events() {
        for triggers in ["EE", "EtE", "TT", "ET"] {
            assert!(pauses(triggers), "{triggers}");
        }
        for triggers in ["EeE", "TtT", "TeT", "EtT"] {
            assert!(!pauses(triggers), "{triggers}");
        }
    }

    #[test]
    fn failures_in_a_row_pause_the_agent() {
        let failed = |items: &[u32]| -> Vec<Failed> {
            let of = |&item| Failed { item, text: String::new(), is_letter: false, place: None };
            items.iter().map(of).collect()
        };
        let options = AgentOptions { pause_after: Some(3), ..AgentOptions::default() };
        let mut failures = Failures::new(&options, false);
        let items = vec![Item::unpositioned(Trigger::Timer { term: Vec::new() }); 8];
        failures.note(&items, 4, 0, &failed(&[0, 1, 3]), &[]);
        assert_eq!(failures.pause_reason(), None);
        failures.note(&items, 1, 4, &failed(&[4]), &[]);
        assert_eq!(failures.pause_reason(), None);
        failures.note(&items, 2, 5, &failed(&[5, 6]), &[]);
        assert!(failures.pause_reason().is_some_and(|why| why.contains("4 events")));
        failures.note(&items, 1, 7, &[], &[]);
        assert_eq!(failures.pause_reason(), None, "one has succeeded");
    }

    #[test]
    fn only_who_asks_for_it_pauses() {
        let options = AgentOptions::default();
        assert_eq!(Failures::new(&options, false).most, 0);
        assert_eq!(Failures::new(&options, true).most, PAUSE_AFTER);
        let options = AgentOptions { pause_after: Some(0), letters: Letters::Errors, ..options };
        assert_eq!(Failures::new(&options, true).most, 0);
    }
}
