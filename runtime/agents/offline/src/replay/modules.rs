//! The published texts of a space's modules. A program handles an event with those that were published before it.

use std::collections::BTreeMap;
use synod_core::kb::Kb;
use synod_programs::versions;
use synod_programs::versions::ModuleVersion;

/// Published texts, as far back as they are needed.
#[derive(Debug, Default)]
pub(super) struct Modules {
    /// Each module's texts, by the index at which they were published.
    texts: BTreeMap<String, BTreeMap<u64, String>>,
    /// The recorded versions, which programs name as `NAME@PIN`.
    versions: BTreeMap<String, Vec<ModuleVersion>>,
    /// The facts that they were read from.
    facts: usize,
    /// The index of the event to be handled.
    at: u64,
    /// What `use_module(remote(Agent))` brings, by the agent's name.
    pub(super) remote: BTreeMap<String, Vec<String>>,
}

impl Modules {
    /// Adds a text that was published at an index. Texts that were replaced before `handled` are dropped.
    pub(super) fn publish(&mut self, name: String, text: String, index: u64, handled: u64) {
        let texts = self.texts.entry(name).or_default();
        let first = texts.range(..=handled).next_back().map_or(0, |(index, _)| *index);
        texts.retain(|index, _| *index >= first);
        texts.insert(index, text);
    }

    /// Sets the index of the event to be handled.
    pub(super) fn set_index(&mut self, index: u64) {
        self.at = index;
    }

    /// Reads the recorded versions from the facts, if there are others than before.
    pub(super) fn update_versions(&mut self, kb: &Kb) {
        let facts = versions::count_in(kb);
        if facts != self.facts {
            self.facts = facts;
            self.versions = versions::all_in(kb);
        }
    }

    /// Returns the text of a module for that event, and the index at which it was published.
    pub(super) fn get(&self, name: &str) -> Option<(u64, &str)> {
        if let Some((module, pin)) = name.split_once('@') {
            let version = versions::pinned(self.versions.get(module)?, pin)?;
            return Some((version.index, &version.text));
        }
        let (index, text) = self.texts.get(name)?.range(..self.at).next_back()?;
        Some((*index, text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_handled_with_what_was_published_before_it() {
        let mut modules = Modules::default();
        let mut publish = |index: u64, handled| {
            modules.publish("m".into(), format!("text {index}"), index, handled);
            let mut get = |at| {
                modules.set_index(at);
                modules.get("m").map(|(index, _)| index)
            };
            [3, 4, 6, 10].map(&mut get)
        };
        assert_eq!(publish(3, 0), [None, Some(3), Some(3), Some(3)]);
        assert_eq!(publish(5, 2), [None, Some(3), Some(5), Some(5)]);
        assert_eq!(publish(9, 7), [None, None, Some(5), Some(9)], "3 is no longer asked for");
    }
}
