//! States that pack their own facts. A reader of the log has a state of its own, which may grow as large as that of the space.
//! So it counts the memory of new facts, and moves them into tables when that is large. The caller reports each new fact, and
//! asks after each command whether packing is due.

use crate::kb::{FACT_OVERHEAD, Kb, LOOSE_BYTES, Packing, Table};
use std::fmt::Debug;
use std::sync::Arc;

/// The memory of new facts after which tables are written. No engine has a copy of them, and most readers end before.
const DISTANCE: usize = 8 * LOOSE_BYTES;

/// Where tables are kept.
pub trait TableStore: Debug + Send + Sync {
    /// Writes a table and opens it. `None` leaves its facts where they are.
    fn write(&self, packing: &Packing) -> Option<Arc<Table>>;
}

/// Where a state packs its facts by itself, and the memory of those that it has asserted since.
#[derive(Clone, Debug, Default)]
pub(super) struct Packer {
    store: Option<Arc<dyn TableStore>>,
    asserted_bytes: usize,
}

impl Packer {
    pub(super) fn new(store: Arc<dyn TableStore>) -> Self {
        Self { store: Some(store), asserted_bytes: 0 }
    }

    pub(super) fn count(&mut self, fact: &[u8]) {
        self.asserted_bytes += FACT_OVERHEAD + fact.len();
    }

    pub(super) fn is_due(&self) -> bool {
        self.asserted_bytes >= DISTANCE
    }

    /// Writes the tables that are due at an index, as far as the store takes them.
    pub(super) fn pack(&mut self, kb: &mut Kb, index: u64) {
        self.asserted_bytes = 0;
        let Some(store) = &self.store else { return };
        while let due @ [_, ..] = &*kb.packings(index, LOOSE_BYTES, 0) {
            for packing in due {
                let Some(table) = store.write(packing) else { return };
                kb.adopt(packing, table);
            }
        }
    }
}
