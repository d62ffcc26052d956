//! What a space still does when its disk has less room than is kept free.

use super::{Ended, NotProposed, Reply, Space, Unavailable};
use synod_core::command::Command;
use tokio::sync::oneshot;

/// The room on the disk that a command may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// What is above the reserve.
    Usual,
    /// The reserve as well, for the small commands that get a space out of this state.
    Reserve,
}

impl Space {
    /// Looks at the disk, and returns why writes are refused if that is for lack of room.
    pub fn why_disk_is_low(&self) -> Option<String> {
        self.inner.shared.recheck_disk();
        match self.check_writes() {
            Err(Unavailable::DiskFull(why)) => Some(why),
            _ => None,
        }
    }

    /// Releases an agent. This small command may use the room that is kept free, since no other node could take over an
    /// agent that cannot write here. `None` means that the outcome is unknown.
    pub async fn release_agent(&self, agent: String, epoch: u64) -> Option<Ended> {
        self.commit_using(Room::Reserve, &Command::Release { agent, epoch }).await
    }

    /// As [`Space::commit`], with a choice of the room that the command may use.
    pub(super) async fn commit_using(&self, room: Room, command: &Command) -> Option<Ended> {
        if room == Room::Usual {
            return self.commit(command).await;
        }
        let (sender, ended) = oneshot::channel();
        let proposed = match self.check_writes() {
            Ok(()) | Err(Unavailable::DiskFull(_)) => {
                self.propose_on_any_disk(command.encode(), Reply::Once(sender))
            }
            Err(why) => Err(NotProposed::from(why)),
        };
        match proposed {
            Ok(()) => ended.await.ok().map(|(_, ended)| ended),
            Err(why) => Some(Ended::NotProposed(why)),
        }
    }
}
