//! Terms as the text that the host and the machine exchange.

use synod_term::Term;
use synod_term::text::{self, Dialect, WriteOptions};

/// Reads what the machine wrote. Canonical text preserves every term but a cyclic one, which the host call detects.
pub(super) fn read(text: &str) -> Result<Term, text::SyntaxError> {
    text::read_with_terms(text, Dialect::Scryer)
}

/// Appends a term in a form that the machine reads as the same term.
pub(super) fn write(term: &Term, out: &mut String) {
    text::write(term, out, WriteOptions::default());
}

/// Characters of atoms such as `=..`. A full stop behind one of them ends no clause.
pub(super) const SYMBOLS: &str = "+-*/\\^<>=~:.?@#&$";
