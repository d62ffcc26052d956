//! What a row of a file yields, whatever its format.

use synod_term::Term;

/// The number of a row's line, and its event or what is wrong with it.
pub(super) type Row = (usize, Result<Term, String>);
