//! Lists of characters that a program has written as lists. The machine does not tell them from strings, but
//! `library(swi)` writes `[x,y]` as a list if it knows that the program has written one.

use super::clauses::clauses;
use std::collections::BTreeSet;
use synod_term::Term;
use synod_term::text::{self, Dialect, PieceKind, Pieces};

/// Returns the texts of the lists of one-character atoms, sorted, without those that the text also has in double quotes.
pub(crate) fn char_lists(text: &str) -> Vec<String> {
    let (mut lists, mut strings) = (BTreeSet::new(), BTreeSet::new());
    let mut pieces = Pieces::new(text);
    while let Some((kind, piece)) = pieces.next() {
        match kind {
            PieceKind::Quoted if piece.starts_with('"') => strings.extend(content(piece)),
            PieceKind::Other if piece == "[" => lists.extend(list(pieces.clone())),
            _ => {}
        }
    }
    lists.difference(&strings).cloned().collect()
}

/// Returns the lists that only their own clause tells from strings, with the offset at which it ends.
pub(crate) fn clause_lists(text: &str) -> Vec<(usize, String)> {
    let everywhere = char_lists(text);
    let (mut lists, mut end) = (Vec::new(), 0);
    for clause in clauses(text) {
        end += clause.len();
        let own = char_lists(clause).into_iter();
        let own = own.filter(|list| everywhere.binary_search(list).is_err());
        lists.extend(own.map(|list| (end, list)));
    }
    lists
}

/// Returns the characters of a list, whose pieces behind its bracket these are.
fn list(pieces: Pieces<'_>) -> Option<String> {
    let mut pieces = pieces.filter(|(_, piece)| !piece.trim().is_empty());
    let mut characters = String::new();
    loop {
        let item = match pieces.next()? {
            (PieceKind::Quoted, piece) if piece.starts_with('\'') => content(piece)?,
            (PieceKind::Word, piece) if piece.starts_with(char::is_lowercase) => piece.to_owned(),
            (PieceKind::Other, piece) if !"[](){}|,\"`".contains(piece) => piece.to_owned(),
            _ => return None,
        };
        let mut letters = item.chars();
        characters.push(letters.next()?);
        match (letters.next(), pieces.next()?.1) {
            (None, ",") => {}
            (None, "]") => return Some(characters),
            _ => return None,
        }
    }
}

/// Returns the text of a quoted item.
fn content(quoted: &str) -> Option<String> {
    match text::read(quoted, Dialect::Scryer) {
        Ok(Term::Atom(text) | Term::String(text)) => Some(text.into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_characters_are_found_and_others_are_not() {
        let text =
            "p([x,y], ['A', b ], [a|T], [ab], [1], [X], [], \"zz\", [z,z], ['''', '\\n']). % [c,d]
q('[e,f]', 0'[, [g], [+, -], '\\0\\', [h]).";
        assert_eq!(char_lists(text), ["'\n", "+-", "Ab", "g", "h", "xy"]);
        assert_eq!(char_lists("[a,"), [""; 0]);
        assert_eq!(clause_lists("p([a], [b]). q(\"a\"). r([a], \"a\")."), [(12, "a".to_owned())]);
    }
}
