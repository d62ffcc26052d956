//! Up to where an agent has handled all events, on whichever nodes. The cursors alone do not tell, since that of a partition
//! stays behind while no event is for it.

use super::placement::Seats;
use super::router::Router;
use crate::filter::Filter;
use std::collections::VecDeque;
use std::sync::Arc;
use synod_core::agenda::result_in;
use synod_core::apply::{Change, Effect};
use synod_core::datagrams::Datagram;
use synod_core::kb::Position;

/// The waiting events of a partition that are told apart. Further ones count as one.
const MAX_WAITING: usize = 1024;

/// Follows the log for one agent.
#[derive(Debug, Default)]
pub struct Progress {
    router: Router,
    filter: Filter,
    read_to: u64,
    /// For each partition, stretches with events that it has not handled: their first index and their last position.
    waiting: Vec<VecDeque<(u64, Position)>>,
}

impl Progress {
    /// Takes in the cursors. Returns the index after which changes are to be read.
    pub fn follow(&mut self, seats: &Seats) -> u64 {
        if !self.router.routes_as(&seats.partitioning) || self.filter != seats.filter {
            let (router, filter) = (Router::new(seats.partitioning.clone()), seats.filter.clone());
            *self = Self { router, filter, ..Self::default() };
        }
        self.waiting.resize_with(seats.all.len(), VecDeque::new);
        let first = seats.all.iter().map(|it| it.cursor.index).min().unwrap_or(0);
        self.read_to = self.read_to.max(first.saturating_sub(1));
        self.read_to
    }

    /// Takes in the changes up to an index.
    pub fn read(&mut self, agent: &str, changes: &[Arc<Change>], to: u64) {
        for change in changes {
            let events = change.effects.iter().filter(|(_, effect)| match effect {
                Effect::Emitted { event } => {
                    !Datagram::is_one(&change.by, event) && self.filter.takes(change, event)
                }
                Effect::Noted { note } => result_in(note).is_some_and(|(of, ..)| of == agent),
                Effect::Asserted { .. } | Effect::Retracted { .. } => false,
            });
            for (n, effect) in events {
                let partition = self.router.route(change, *n, effect);
                let Some(all) = partition.and_then(|it| self.waiting.get_mut(it as usize)) else {
                    continue;
                };
                let (at, is_full) =
                    (Position { index: change.index, n: *n }, all.len() >= MAX_WAITING);
                match all.back_mut().filter(|(_, last)| is_full || last.index == at.index) {
                    Some((_, last)) => *last = at,
                    None => all.push_back((at.index, at)),
                }
            }
        }
        self.read_to = self.read_to.max(to);
    }

    /// Returns the index up to which each partition is through, beginning with the main engine.
    pub fn through(&mut self, seats: &Seats) -> Vec<u64> {
        let each = self.waiting.iter_mut().zip(&seats.all).map(|(all, seat)| {
            while all.pop_front_if(|(_, last)| *last < seat.cursor).is_some() {}
            all.front().map_or(self.read_to, |(first, _)| seat.cursor.index.max(*first) - 1)
        });
        each.collect()
    }
}
