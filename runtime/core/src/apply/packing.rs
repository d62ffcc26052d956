//! States that pack their own facts. A reader of the log has a state of its own, which may grow as large as that of the space.

use super::State;
use crate::kb::{LOOSE_BYTES, Packing, Table};
use std::fmt::Debug;
use std::sync::Arc;

/// The memory of new facts after which tables are written. No engine has a copy of them, and most readers end before.
const DISTANCE: usize = 8 * LOOSE_BYTES;

/// Where tables are kept.
pub trait TableStore: Debug + Send + Sync {
    /// Writes a table and opens it. `None` leaves its facts where they are.
    fn write(&self, packing: &Packing) -> Option<Arc<Table>>;
}

impl State {
    /// Has applying a command write tables now and then, which blocks.
    pub fn pack_into(&mut self, store: Arc<dyn TableStore>) {
        (self.table_store, self.asserted_bytes) = (Some(store), 0);
    }

    /// Writes the tables that are due, as far as its store takes them.
    pub fn pack(&mut self) {
        self.asserted_bytes = 0;
        let Some(store) = &self.table_store else { return };
        while let due @ [_, ..] = &*self.kb.packings(self.index, LOOSE_BYTES, 0) {
            for packing in due {
                let Some(table) = store.write(packing) else { return };
                self.kb.adopt(packing, table);
            }
        }
    }

    pub(super) fn pack_if_due(&mut self) {
        if self.asserted_bytes >= DISTANCE {
            self.pack();
        }
    }

    /// See [`Kb::adopt`](crate::kb::Kb::adopt).
    pub fn adopt(&mut self, packing: &Packing, table: Arc<Table>) {
        self.kb.adopt(packing, table);
    }
}
