//! The machine collects no atoms, so an engine that has received many is renewed.

use crate::frame::Renewal;
use std::collections::HashSet;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher;

/// New atoms after which an engine is renewed. The machine keeps each of them, and each slows down the next one.
const MAX_NEW_ATOMS: usize = 20_000;
/// Atoms of at most this many bytes need no entry in the machine's table.
const INLINE_ATOM_BYTES: usize = 6;

#[derive(Default)]
pub(crate) struct Atoms {
    /// Hashes of the atoms that the machine has received.
    atoms: HashSet<u64>,
    hasher: RandomState,
}

impl Atoms {
    /// Counts the atoms of a canonical text that are new to the machine.
    pub(crate) fn count_atoms(&mut self, text: &str) {
        if self.atoms.len() > MAX_NEW_ATOMS {
            return;
        }
        let bytes = text.as_bytes();
        let mut at = 0;
        while at < bytes.len() {
            let quote = bytes[at];
            at += 1;
            if quote != b'\'' && quote != b'"' {
                continue;
            }
            let from = at;
            while at < bytes.len() && bytes[at] != quote {
                at += if bytes[at] == b'\\' { 2 } else { 1 };
            }
            let name = &bytes[from..at.min(bytes.len())];
            at += 1;
            if quote == b'\'' && name.len() > INLINE_ATOM_BYTES {
                self.atoms.insert(self.hasher.hash_one(name));
            }
        }
    }

    pub(crate) fn renewal(&self) -> Option<Renewal> {
        let count = self.atoms.len();
        (count > MAX_NEW_ATOMS).then_some(Renewal::Atoms { count: count as u64 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_atoms_are_counted_once_and_strings_not_at_all() {
        let mut policy = Atoms::default();
        policy.count_atoms(r"['account'('short',1),'account'('another atom',2)]");
        policy.count_atoms(r#"['account'("a string with 'quoted words' inside",'it\'s long')]"#);
        // account, another atom, it\'s long
        assert_eq!(policy.atoms.len(), 3);
        for n in 0..2 * MAX_NEW_ATOMS {
            policy.count_atoms(&format!("['number {n}']"));
        }
        assert_eq!(policy.atoms.len(), MAX_NEW_ATOMS + 1);
    }
}
