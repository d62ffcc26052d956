//! Takes over new versions of the space's modules. Each takes effect at its position in the log: the old engine
//! handles what is before it, and a fresh one what comes after.

use super::Task;
use crate::agent::request::LoadReason;
use crate::agent::triggers::Item;
use crate::engine::Engine;

impl Task {
    /// Returns the next batch for an engine with its modules. `None` if nothing waits, or if it is for a fresh
    /// engine.
    pub(super) async fn next_batch_for(
        &mut self,
        engine: &Engine,
        is_new: &mut bool,
    ) -> Option<Vec<Item>> {
        if let Some(at) = engine.newer_module().await
            && self.has_handled(at)
        {
            return self.renew_for_modules();
        }
        let items = self.next_batch(is_new).await;
        // Checked after the items were read, so that no module is missed that was published before one of them.
        let Some(at) = engine.newer_module().await else { return items };
        let Some(mut items) = items else {
            return if self.has_handled(at) { self.renew_for_modules() } else { None };
        };
        let is_before = |item: &&Item| item.position.is_none_or(|(stands, _)| stands.index < at);
        let behind = items.split_off(items.iter().take_while(is_before).count());
        self.put_back_positioned(behind);
        if items.is_empty() { self.renew_for_modules() } else { Some(items) }
    }

    /// Updates the index at which a fresh engine begins.
    pub(super) fn update_next_index(&self) {
        let suspect = self.suspects.front().and_then(|item| item.position);
        let next = suspect.map_or(self.scan.next(), |(at, _)| at).index;
        let waits = next <= self.space.feed().applied();
        self.status().set_next_index(if waits { next } else { 0 });
    }

    /// Whether everything before an index has been handled.
    fn has_handled(&self, index: u64) -> bool {
        self.is_started && self.suspects.is_empty() && self.scan.next().index > index
    }

    /// Starts a fresh engine with the current modules, which takes over.
    fn renew_for_modules(&mut self) -> Option<Vec<Item>> {
        if self.next_engine.is_none() {
            self.log("info", "a module was published anew: a fresh engine takes it over");
            self.begin_load(LoadReason::Renew, None);
        }
        None
    }
}
