//! The queue of reservations. It only says whose turn it is: nodes wait for that before they propose, and no transaction is
//! refused for it. So a reservation that is lost or ignored costs time, and never a wrong result.

use super::outcome::bound;
use super::{Outcome, Refusal, State};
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

impl State {
    /// The reservations, oldest first.
    pub fn reservations(&self) -> &[Queued] {
        &self.reservations
    }

    pub(super) fn reserve(&mut self, reservation: Reservation) -> Outcome {
        let place = self.reservations.iter().position(|it| it.reservation.id == reservation.id);
        let queued = Queued { reservation: Arc::new(reservation), renewed: self.index };
        match place {
            Some(place) => self.reservations[place] = queued,
            None if self.reservations.len() < MAX_RESERVATIONS => self.reservations.push(queued),
            None => return self.refused(Refusal::Full(bound::RESERVATIONS)),
        }
        Outcome::Committed(self.index)
    }

    pub(super) fn unreserve(&mut self, id: u64, seen: u64) -> Outcome {
        self.reservations.retain(|it| it.reservation.id != id || it.renewed > seen);
        Outcome::Committed(self.index)
    }
}
