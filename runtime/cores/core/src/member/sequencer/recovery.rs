//! Recovery of a space that has lost most of its voters for good: this node appends an entry that makes it the only
//! member, and restarts Raft with that.

use super::super::{from_log, position};
use super::{Sequencer, SequencerDriver};
use crate::group::{Recovery, Survivor};
use crate::order::{Order, Persist, Recovered};

/// The maximum size of the uncommitted entries, in bytes. Raft's own limit is lower.
const MAX_TAIL_BYTES: usize = 256 << 20;

impl<D: SequencerDriver> Sequencer<D> {
    /// Makes this node the only member. `words` is the confirmation that a person has typed. Call it when
    /// [`Sequencer::step`] has returned [`Step::Idle`](super::Step::Idle), because everything is on disk then.
    pub fn recover(&mut self, driver: &mut D, words: String) -> Result<(), String> {
        let (membership, last) = (driver.membership(), self.order.last());
        let survivor = Survivor {
            me: self.me().member,
            role: self.order.role(),
            has_lost_log: self.divergence.is_muted(),
            is_excluded: self.coordinator.is_excluded(),
            generation: self.generation(),
            membership: &membership,
            last,
            hard_state: self.order.hard_state(),
        };
        let recovery = survivor.recovery(words, driver.wall_clock()).map_err(|e| e.to_string())?;
        let Recovery { generation, entry, hard_state } = recovery;
        let through = self.through.index;
        let log = driver.log();
        let tail = log
            .read(through + 1, last.index + 1, MAX_TAIL_BYTES)
            .map_err(|e| format!("the end of the log cannot be read: {e}"))?;
        if tail.last().map_or(through, |entry| entry.index) != last.index {
            return Err("the end of the log is longer than it can be".to_owned());
        }
        let mut entries: Vec<_> = tail.into_iter().map(from_log).collect();
        entries.push(entry.clone());
        let before = log.before();
        let terms = log.terms(before.index).into_iter().filter(|run| run.index <= through);
        let recovered = Recovered {
            hard_state,
            members: self.order.members().clone(),
            applied: through,
            before: position(before),
            terms: terms.map(position).collect(),
            entries,
            snapshot: self.snapshots.newest().cloned(),
        };
        let mut config = self.config.clone();
        config.generation = generation;
        config.is_copy = false;
        // The new instance must not accept replies to requests of this one.
        config.seed = config.seed.wrapping_add(generation);
        let order =
            Order::new(config.clone(), recovered, driver.now()).map_err(|e| e.to_string())?;

        // Once the entry is written, the recovery counts, even if the node ends before it has written the hard state.
        let persist = Persist {
            number: 0,
            snapshot: None,
            hard_state: Some(hard_state),
            entries: vec![entry],
        };
        if !driver.append(persist) || !driver.sync() {
            return Err("the space is being closed".to_owned());
        }
        (self.order, self.config) = (order, config);
        self.coordinator.set_generation(generation);
        // The marks were signed for another generation, and the old instance of Raft can answer no more reads.
        self.mark = None;
        self.marks.forget();
        self.held.clear();
        for read in std::mem::take(&mut self.reads).into_values() {
            driver.report(super::Event::ReadIndex(read, None));
        }
        driver.proposals(|own| own.resend_all());
        Ok(())
    }
}
