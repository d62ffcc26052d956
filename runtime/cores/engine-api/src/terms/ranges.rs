//! The bounds of `ascending/3` and `descending/3`.

use synod_core::kb::Range;
use synod_term::Term;

/// Leaves out of a range the keys for which a comparison with a value, such as `>=` or `@<`, does not hold.
pub fn narrow(range: &mut Range, test: &str, value: &Term) {
    if !test.starts_with('@') {
        range.keep_numbers();
    }
    match test.contains('>') {
        true => range.start_at(value.clone(), test.contains('=')),
        false => range.end_at(value.clone(), test.contains('=')),
    }
}
