//! The modules that are published in a space. Two nodes may publish under one name at the same time, and a command may
//! arrive twice. So each command names the publication that it replaces, and only the first to name it takes effect. The
//! caller passes the index of the command.

use super::outcome::{Outcome, Refusal, bound};
use std::collections::BTreeMap;

/// The maximum number of modules in a space.
pub const MAX_MODULES: usize = 1024;
/// The maximum total size of the texts of all modules, in bytes.
pub const MAX_TOTAL_MODULE_BYTES: usize = 64 << 20;

/// A published module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Module {
    /// Its Prolog text.
    pub text: String,
    /// The index at which it was published.
    pub index: u64,
    /// The index at which it was published before, or 0, as its command stated.
    pub(super) after: u64,
}

/// The modules of a space.
#[derive(Clone, Debug, Default)]
pub(super) struct Modules {
    by_name: BTreeMap<String, Module>,
}

impl Modules {
    pub(super) fn by_name(&self) -> &BTreeMap<String, Module> {
        &self.by_name
    }

    pub(super) fn publish(
        &mut self,
        name: String,
        text: String,
        after: u64,
        index: u64,
    ) -> Outcome {
        if let Some(known) = self.by_name.get(&name)
            && known.after == after
            && known.text == text
        {
            return Outcome::Committed(known.index);
        }
        if self.by_name.get(&name).map_or(0, |known| known.index) != after {
            return Outcome::Refused(index, Refusal::StaleModule);
        }
        let others = self.by_name.iter().filter(|(other, _)| **other != name);
        let (len, bytes) =
            others.fold((0, 0), |(len, bytes), (_, known)| (len + 1, bytes + known.text.len()));
        if len >= MAX_MODULES {
            return Outcome::Refused(index, Refusal::Full(bound::MODULES));
        }
        if bytes + text.len() > MAX_TOTAL_MODULE_BYTES {
            return Outcome::Refused(index, Refusal::Full(bound::MODULE_BYTES));
        }
        self.by_name.insert(name, Module { text, index, after });
        Outcome::Committed(index)
    }

    /// Adds a module from a snapshot. Returns false if it already exists.
    pub(super) fn restore(&mut self, name: String, module: Module) -> bool {
        self.by_name.insert(name, module).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_command_that_names_a_publication_replaces_it() {
        let mut modules = Modules::default();
        let mut publish =
            |text: &str, after, index| modules.publish("m".into(), text.into(), after, index);
        assert_eq!(publish("a.", 0, 1), Outcome::Committed(1));
        assert_eq!(publish("b.", 1, 2), Outcome::Committed(2));
        assert_eq!(publish("c.", 1, 3), Outcome::Refused(3, Refusal::StaleModule));
        assert_eq!(publish("b.", 1, 4), Outcome::Committed(2), "a copy has the first one's index");
        assert_eq!(modules.by_name()["m"].text, "b.");
    }
}
