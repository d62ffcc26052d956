//! The messages that wait for a page. Who has more for it waits, too, so a page that does not read holds up its peers by
//! their own flow control.

use crate::wire::{Dialect, Reply};
use bytes::Bytes;
use tokio::sync::mpsc;

const MAX_WAITING: usize = 8;

#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    pub(crate) dialect: Dialect,
    sender: mpsc::Sender<Bytes>,
}

impl Outbox {
    pub(crate) fn new(dialect: Dialect) -> (Self, mpsc::Receiver<Bytes>) {
        let (sender, receiver) = mpsc::channel(MAX_WAITING);
        (Self { dialect, sender }, receiver)
    }

    /// Waits for room. The message is dropped if the page has gone.
    pub(crate) async fn send(&self, reply: Reply<'_>) {
        if let Ok(room) = self.sender.reserve().await {
            room.send(self.dialect.encode(reply));
        }
    }
}
