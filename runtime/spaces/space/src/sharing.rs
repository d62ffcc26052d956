//! What others know of the thread that packs facts into tables.

use crate::mailbox::{Receiver, Sender, mailbox};
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use synod_core::apply::TableStore;
use synod_core::kb::{Packing, Table};
use synod_store::images::{Image, Images};
use tokio::sync::{oneshot, watch};

pub(crate) enum PackOrder {
    /// Write the tables that are due.
    Look,
    /// The same, and then a base. None if there are no tables.
    Base(oneshot::Sender<Option<Arc<Image>>>),
    Stop,
}

pub(crate) struct Sharing {
    pub(crate) orders: Sender<PackOrder>,
    /// Whether the newest base lacks tables or indexes that are being written. An engine would build its own.
    pub(crate) is_pending: watch::Sender<bool>,
    /// Why the last file could not be written.
    failure: Mutex<Option<String>>,
}

impl Sharing {
    pub(crate) fn new() -> (Arc<Self>, Receiver<PackOrder>) {
        let (orders, received) = mailbox();
        (
            Arc::new(Self {
                orders,
                is_pending: watch::Sender::new(false),
                failure: Mutex::default(),
            }),
            received,
        )
    }

    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    pub(crate) fn set_failure(&self, why: Option<String>) {
        let why = why.map(|why| format!("new facts stay in the memory of the node and of each engine, since no table was written: {why}"));
        let mut failure = self.failure.lock();
        if let (None, Some(why)) = (&*failure, &why) {
            tracing::warn!("{why}");
        }
        *failure = why;
    }
}

/// The tables of those who read the past.
pub(crate) struct PastTables {
    pub(crate) images: Arc<Images>,
    pub(crate) sharing: Arc<Sharing>,
    pub(crate) min_free: u64,
}

impl TableStore for PastTables {
    fn write(&self, packing: &Packing) -> Option<Arc<Table>> {
        let table = self.images.write_table(packing, self.min_free);
        // The packer removes unused files, and sleeps while it knows of none.
        drop(self.sharing.orders.send(PackOrder::Look));
        table.inspect_err(|e| tracing::warn!("facts of the past stay in memory: {e}")).ok()
    }
}

impl fmt::Debug for PastTables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PastTables").finish_non_exhaustive()
    }
}
