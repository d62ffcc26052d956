//! The partitions of agents. Each is an entry among the agents, with a holder, an epoch and a cursor of its own. Letters and
//! declarations are those of the whole agent, whose claim makes and removes these entries.
//!
//! A claim with another layout takes effect at once, also for events that wait. All cursors go back to the earliest one, and
//! the state remembers how far each partition of the old layout had come, so that the new ones pass over what is handled.

use super::{Agent, Agents, MAX_AGENTS, MAX_EARLIER_LAYOUTS, Partitioning};
use crate::apply::outcome::{Outcome, Refusal, bound};
use crate::command::{Claim, MAX_NAME_BYTES, Mode, partition_name, whole_name};
use crate::kb::Position;
use std::collections::BTreeMap;

impl Agents {
    /// Returns an agent, and then its partitions in their order.
    pub(in crate::apply) fn parts_of<'a>(
        &'a self,
        agent: &'a str,
    ) -> impl Iterator<Item = &'a Agent> {
        let count = self.by_name.get(agent).map_or(0, |it| it.partitioning.layout.count);
        (0..=count).filter_map(move |n| self.by_name.get(&partition_name(agent, n)))
    }

    /// Returns the position before which an agent has handled everything, in all of its partitions.
    pub(in crate::apply) fn cursor_of(&self, agent: &str) -> Option<Position> {
        self.parts_of(agent).map(|it| it.cursor).min()
    }

    /// Whether an agent has got beyond its first claim, by a command of its own or by another claim.
    pub(in crate::apply) fn has_begun(&self, agent: &str) -> bool {
        let first = self.by_name.get(agent).and_then(Agent::first_epoch);
        self.parts_of(agent).any(|it| it.last.is_some() || Some(it.cursor.index) != first)
    }

    /// Whether one cursor does not tell what an agent has handled.
    pub(in crate::apply) fn is_partitioned(&self, agent: &str) -> bool {
        self.by_name.get(whole_name(agent)).is_some_and(|it| {
            it.partitioning.layout.count > 0 || it.cursor < it.partitioning.horizon()
        })
    }

    /// Returns how an agent is partitioned after a claim, and its cursor then.
    pub(super) fn partitioning_after(
        &self,
        claim: &Claim,
        index: u64,
    ) -> Result<(Partitioning, Position), Refusal> {
        let layout = claim.layout.clone();
        let is_too_long = partition_name(&claim.agent, layout.count).len() > MAX_NAME_BYTES;
        if layout.count > 0
            && (is_too_long || claim.mode != Mode::One || claim.agent.contains(['@', '#']))
        {
            return Err(Refusal::Malformed);
        }
        let cursors: Vec<_> = self.parts_of(&claim.agent).map(|it| it.cursor).collect();
        if self.by_name.len() - cursors.len() + layout.count as usize >= MAX_AGENTS {
            return Err(Refusal::Full(bound::AGENTS));
        }
        let Some((old, &first)) = self.by_name.get(&claim.agent).zip(cursors.iter().min()) else {
            // A new agent does not handle earlier events.
            return Ok((
                Partitioning { layout, ..Partitioning::default() },
                Position { index, n: 0 },
            ));
        };
        let Partitioning { layout: before, is_open, mut earlier } = old.partitioning.clone();
        let is_open = is_open && old.program == claim.program && before == layout;
        let mut cursor = old.cursor;
        if !before.divides_as(&layout) {
            earlier.push((before, cursors));
            cursor = first;
        }
        earlier.retain(|(_, cursors)| cursors.iter().any(|it| *it > first));
        if earlier.len() > MAX_EARLIER_LAYOUTS {
            return Err(Refusal::Full(bound::LAYOUTS));
        }
        Ok((Partitioning { layout, is_open, earlier }, cursor))
    }

    /// Ends the epochs of an agent's partitions, so that the old program commits nothing after the claim of a new one.
    pub(super) fn renew_partitions(&mut self, name: &str, whole: &Agent) {
        let before =
            self.by_name.get(name).map(|it| it.partitioning.layout.clone()).unwrap_or_default();
        let layout = &whole.partitioning.layout;
        let keeps_cursors = before.divides_as(layout);
        for n in 1..=before.count.max(layout.count) {
            let old = self.by_name.remove(&partition_name(name, n)).filter(|_| keeps_cursors);
            let new = Agent {
                holder: None,
                cursor: old.map_or(whole.cursor, |it| it.cursor),
                declared: Vec::new(),
                last: None,
                letters: BTreeMap::new(),
                partitioning: Partitioning::default(),
                ..*whole
            };
            self.by_name.extend((n <= layout.count).then(|| (partition_name(name, n), new)));
        }
    }

    /// Applies the claim of a partition, whose epoch has been checked.
    pub(super) fn claim_partition(&mut self, claim: Claim, index: u64) -> Outcome {
        let name = whole_name(&claim.agent);
        let (Some(whole), Some(part)) = (self.by_name.get(name), self.by_name.get(&claim.agent))
        else {
            return Outcome::Refused(index, Refusal::StaleEpoch);
        };
        let node = Some(claim.node);
        let load =
            |of: &Option<String>| self.parts_of(name).skip(1).filter(|it| it.holder == *of).count();
        // Each move makes the loads more even, so nodes that decide at the same time come to rest.
        let may_move =
            part.holder.is_none() || part.holder == node || load(&part.holder) > load(&node) + 1;
        let may_begin = whole.partitioning.is_open || whole.holder == node;
        if !may_move || !may_begin || claim.program != whole.program {
            return Outcome::Refused(index, Refusal::StaleEpoch);
        }
        let new = Agent {
            holder: node,
            epoch: index,
            claimed_after: claim.after,
            last: None,
            ..part.clone()
        };
        self.by_name.entry(name.to_owned()).and_modify(|it| it.partitioning.is_open = true);
        self.by_name.insert(claim.agent, new);
        Outcome::Committed(index)
    }
}
