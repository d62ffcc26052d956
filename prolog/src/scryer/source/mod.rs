//! Source texts, before the machine reads them and after it has failed to.

mod bare_operators;
pub(super) mod char_lists;
pub(super) mod clauses;
mod grammar_text;
mod import_lists;
pub(super) mod includes;
pub(super) mod source_text;
pub(super) mod syntax;
pub(super) mod width;

/// Characters of atoms such as `=..`. A full stop behind one of them ends no clause.
const SYMBOLS: &str = "+-*/\\^<>=~:.?@#&$";
