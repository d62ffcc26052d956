//! How the machine reads and writes at present.

use super::{plain, simple_goal};
use crate::engine::host;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_term::Term;
use synod_term::text::{Dialect, Read, read_named};

/// Bytes of a typed goal that may be solved without the machine.
const MAX_READ_BYTES: usize = 64 << 10;

#[derive(Clone, Default)]
pub(super) struct Notation {
    /// The operators that the machine knows now.
    pub(super) operators: Arc<BTreeSet<String>>,
    /// Whether the program has declared none.
    pub(super) has_standard_operators: bool,
    /// Whether `-` and the like are the standard's operators, and stay so.
    pub(super) has_fixed_operators: bool,
    /// Whether the program reads `"…"` as something other than characters.
    pub(super) has_other_quotes: bool,
}

impl Notation {
    /// Whether the quotes in a text mean here what they mean to the machine.
    pub(super) fn reads_quotes_of(&self, text: &str) -> bool {
        !self.has_other_quotes || !text.contains('"')
    }

    /// Reads a goal whose meaning no operator can change.
    pub(super) fn read_simple(&self, text: &str) -> Option<Read> {
        let (term, variables) = simple_goal::read(text).filter(|_| self.reads_quotes_of(text))?;
        Some(Read { term, variables })
    }

    /// Reads any goal as the machine would, if its operators are known.
    pub(super) fn read_standard(&self, text: &str) -> Option<Read> {
        let may = self.has_standard_operators && text.len() <= MAX_READ_BYTES;
        (may && self.reads_quotes_of(text)).then(|| read_named(text, Dialect::Scryer).ok())?
    }
}

impl host::Notation for Notation {
    fn write(&self, value: &Term) -> Option<String> {
        let mut text = String::new();
        let known =
            plain::Operators { names: &self.operators, are_fixed: self.has_fixed_operators };
        plain::write(value, known, &mut text).map(|()| text)
    }

    /// Removes the loader's warnings about singletons, which the check pass reports with columns, and about predicates that
    /// take the place of one of library(synod): a program may have had its own before the library did.
    fn program_output(&self, output: &[u8]) -> Vec<u8> {
        let is_of_library = |line: &[u8]| {
            let rest = std::str::from_utf8(line.strip_prefix(b"% Warning: overwriting ")?).ok()?;
            let export = format!("\n    {}", rest.split_once(" because")?.0);
            let library = crate::library::SYNOD;
            Some([',', ' '].iter().any(|end| library.contains(&format!("{export}{end}"))))
        };
        let lines = output.split_inclusive(|byte| *byte == b'\n');
        let is_kept = |line: &&[u8]| {
            !line.starts_with(b"% Warning: singleton variables")
                && is_of_library(line) != Some(true)
        };
        lines.filter(is_kept).flatten().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::Notation as _;

    #[test]
    fn only_predicates_of_the_library_are_overwritten_without_a_warning() {
        let warning = |name| format!("% Warning: overwriting {name} because the clauses differ\n");
        let output = ["send/2", "agent_log/3", "own/1"].map(warning).concat();
        assert_eq!(
            Notation::default().program_output(output.as_bytes()),
            warning("own/1").as_bytes()
        );
    }
}
