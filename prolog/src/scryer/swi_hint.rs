//! Suggests the other engine to programs that use what only SWI-Prolog has. It need not be installed for that.

use crate::terms::arguments::arguments;
use synod_term::Term;

/// SWI-Prolog's libraries, predicates and functions, as `prolog/tests/swi/names.pl` prints them.
const NAMES: &str = include_str!("../../lib/scryer/swi_names.txt");

/// What a problem ends with if SWI-Prolog would not have it.
pub const HINT: &str = "SWI-Prolog has that: use `--engine swi`";

fn has(name: &str) -> bool {
    NAMES.split_ascii_whitespace().any(|known| known == name)
}

pub(super) fn has_predicate(name: &str, arity: u32) -> bool {
    has(&format!("{name}/{arity}"))
}

/// Whether SWI-Prolog would not have this problem with a program.
pub(super) fn solves(what: &Term) -> bool {
    let first = || arguments(what).first().map(ToString::to_string).unwrap_or_default();
    match what.predicate() {
        Some(("table_modes" | "single_sided" | "dynamic_table" | "circle", _)) => true,
        Some(("no_library" | "no_directive", 1)) => has(&first()),
        Some(("not_evaluable", 1)) => has(&format!("is({})", first())),
        _ => false,
    }
}

/// Whether a line with a syntax error looks like SWI-Prolog's own syntax.
pub(super) fn reads(line: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let has_part = |mark: char, fits: &dyn Fn(&str, &str) -> bool| {
        line.match_indices(mark).any(|(at, _)| {
            fits(line[..at].rsplit(|c| !is_word(c)).next().unwrap_or_default(), &line[at + 1..])
        })
    };
    let is_variable = |word: &str| word.starts_with(|c: char| c.is_uppercase() || c == '_');
    let is_number = |word: &str| word.starts_with(|c: char| c.is_ascii_digit());
    // The first stands for CHR's arrows, too.
    ["=>", "chr_", "{|", " as incremental", " as subsumptive"].iter().any(|it| line.contains(it))
        || has_part('{', &|tag, _| !tag.is_empty())
        || has_part('.', &|dict, key| is_variable(dict) && key.starts_with(is_word))
        || has_part('r', &|above, below| is_number(above) && is_number(below))
}
