//! The time of a space.

use super::{Ended, Space};
use synod_core::command::Command;

impl Space {
    /// The time by the clocks of the voters, in microseconds since 1970.
    pub fn time(&self) -> u64 {
        self.inner.shared.clock.time()
    }

    /// The time, if it is sure enough to delete by.
    pub fn sure_time(&self) -> Option<u64> {
        self.inner.shared.clock.sure_time(self.retention())
    }

    /// Sets the time of the log to the present, on a person's word that the clocks are right.
    pub async fn correct_time(&self) -> Option<Ended> {
        self.inner.shared.clock.believe();
        self.commit(&Command::CorrectTime).await
    }
}
