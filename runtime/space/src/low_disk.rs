//! What a space still does when its disk has less room than is kept free.

use super::{Ended, NotProposed, Reply, Space, Unavailable};
use synod_core::command::Command;
use tokio::sync::oneshot;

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
        let (sender, ended) = oneshot::channel();
        let proposed = match self.check_writes() {
            Ok(()) | Err(Unavailable::DiskFull(_)) => {
                self.enqueue(Command::Release { agent, epoch }.encode(), Reply::Once(sender))
            }
            Err(why) => Err(NotProposed::from(why)),
        };
        match proposed {
            Ok(()) => ended.await.ok().map(|(_, ended)| ended),
            Err(why) => Some(Ended::NotProposed(why)),
        }
    }
}
