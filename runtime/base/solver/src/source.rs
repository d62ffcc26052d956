//! The clauses in the text of a library.

use synod_term::Term;
use synod_term::text::{Dialect, PieceKind, Pieces, read};

/// Returns the clauses of a text that are written with the standard operators, and the texts of all others.
pub fn read_clauses(text: &str) -> (Vec<Term>, Vec<&str>) {
    let (mut clauses, mut unreadable) = (Vec::new(), Vec::new());
    let (mut pieces, mut begin) = (Pieces::new(text), None);
    while let Some((kind, piece)) = pieces.next() {
        let (rest, end) = (pieces.rest(), text.len() - pieces.rest().len());
        if kind == PieceKind::Comment || piece.trim().is_empty() {
            continue;
        }
        let clause = &text[*begin.get_or_insert(end - piece.len())..end];
        if piece == "."
            && !clause.ends_with("..")
            && rest.chars().next().is_none_or(char::is_whitespace)
        {
            match read(clause, Dialect::Scryer) {
                Ok(term) => clauses.push(term),
                Err(_) => unreadable.push(clause),
            }
            begin = None;
        }
    }
    (clauses, unreadable)
}
