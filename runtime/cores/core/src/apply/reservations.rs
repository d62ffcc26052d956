//! The queue of reservations. It only says whose turn it is: nodes wait for that before they propose, and no transaction is
//! refused for it. So a reservation that is lost or ignored costs time, and never a wrong result. The caller passes the
//! index of each command.

use super::outcome::{Outcome, Refusal, bound};
use crate::command::Reservation;
use std::sync::Arc;

/// The maximum number of reservations in a space.
pub const MAX_RESERVATIONS: usize = 1024;

/// A reservation in the queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Queued {
    /// The reservation.
    pub reservation: Arc<Reservation>,
    /// The index at which it was made or last renewed.
    pub renewed: u64,
}

/// The reservations of a space, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Reservations {
    queue: Vec<Queued>,
}

impl Reservations {
    pub(super) fn queue(&self) -> &[Queued] {
        &self.queue
    }

    /// Adds a reservation at the end, or renews it in its place.
    pub(super) fn reserve(&mut self, reservation: Reservation, index: u64) -> Outcome {
        let place = self.queue.iter().position(|it| it.reservation.id == reservation.id);
        let queued = Queued { reservation: Arc::new(reservation), renewed: index };
        match place {
            Some(place) => self.queue[place] = queued,
            None if self.queue.len() < MAX_RESERVATIONS => self.queue.push(queued),
            None => return Outcome::Refused(index, Refusal::Full(bound::RESERVATIONS)),
        }
        Outcome::Committed(index)
    }

    /// Ends a reservation, unless it was renewed after the index `seen`.
    pub(super) fn unreserve(&mut self, id: u64, seen: u64) {
        self.queue.retain(|it| it.reservation.id != id || it.renewed > seen);
    }

    /// Adds the next reservation from a snapshot.
    pub(super) fn restore(&mut self, queued: Queued) {
        self.queue.push(queued);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewed_reservation_keeps_its_place_and_outlives_an_older_end() {
        let mut all = Reservations::default();
        for (index, id) in [(1, 7), (2, 8), (3, 7)] {
            all.reserve(Reservation { id, node: "n".into(), wanted: Default::default() }, index);
        }
        let ids = |all: &Reservations| Vec::from_iter(all.queue.iter().map(|it| it.reservation.id));
        all.unreserve(7, 2);
        assert_eq!(ids(&all), [7, 8]);
        all.unreserve(7, 3);
        assert_eq!(ids(&all), [8]);
    }
}
