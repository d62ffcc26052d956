//! Divides a source text into its clauses without reading them, so that it needs to know no operators.

use super::SYMBOLS;
use synod_term::text::Pieces;

/// Returns each clause with the comments and blanks before it, and last what follows the last full stop. Together they are
/// the text.
pub(crate) fn clauses(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let (mut pieces, mut before) = (Pieces::new(text), ' ');
        while let Some((_, piece)) = pieces.next() {
            if ends_clause(piece, before, pieces.rest()) {
                break;
            }
            before = piece.chars().next_back().unwrap_or(' ');
        }
        let clause = &text[..text.len() - pieces.rest().len()];
        text = pieces.rest();
        (!clause.is_empty()).then_some(clause)
    })
}

/// Whether a piece of code between `before` and `rest` is the full stop of a clause.
pub(crate) fn ends_clause(piece: &str, before: char, rest: &str) -> bool {
    let is_last = rest.chars().next().is_none_or(|c| c.is_whitespace() || c == '%');
    piece == "." && is_last && !SYMBOLS.contains(before)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::{code, layout};

    #[test]
    fn only_a_full_stop_ends_a_clause() {
        let parts = ["a('. ', 0'. , 1.5) :- X =.. Y.", "% b. \n/* c. */ d.", "\ne"];
        assert_eq!(clauses(&parts.concat()).collect::<Vec<_>>(), parts);
        assert_eq!(layout(parts[1]), "% b. \n/* c. */ ");
        assert_eq!(code(parts[1]).collect::<String>(), "d.");
    }
}
