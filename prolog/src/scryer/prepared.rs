//! The boot libraries with their clauses expanded and normalised ahead of time, which saves that work at each start.
//!
//! The test `prepared::the_prepared_libraries_are_current` writes the file, and `compile_at_boot/2` of
//! `synod_normal` reads it. Directives, dynamic clauses and a few others stay as they were written.

use crate::library::AT_BOOT;

const PREPARED: &str = include_str!("../../lib/scryer/prepared.txt");

/// What precedes the name of each library in the file.
pub const HEADING: &str = "\n%%%% ";

/// Returns the first line of the file, which identifies the sources that it was made from.
pub fn first_line() -> String {
    let mut hash = blake3::Hasher::new();
    for (name, text) in AT_BOOT {
        hash.update(name.as_bytes()).update(text.as_bytes());
    }
    format!("% Generated; do not edit. The hash of the sources is {}.", hash.finalize())
}

/// Returns the name and text of each boot library, in order. While a change to the sources has not been prepared yet,
/// these are the sources.
pub(super) fn libraries() -> Vec<(&'static str, &'static str)> {
    let mut sections = PREPARED.split(HEADING);
    let is_current = sections.next() == Some(&first_line());
    let prepared: Vec<_> =
        sections.filter(|_| is_current).filter_map(|section| section.split_once('\n')).collect();
    let best = |source: &(&'static str, &'static str)| {
        *prepared.iter().find(|(name, _)| *name == source.0).unwrap_or(source)
    };
    AT_BOOT.iter().map(best).collect()
}
