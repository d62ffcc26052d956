//! Syntax errors in words. The machine's reader only says that a clause could not be read, and where it stopped.

use super::SYMBOLS;
use super::clauses::ends_clause;
use super::source_text::offset_of;
use synod_term::text::{self, Dialect, Fault, PieceKind, Pieces};

/// Returns the place and the cause of the syntax error in the clause that begins at `from`. `None` if Synod's own
/// reader finds none, or may be wrong because the clause has operators of the program, which it does not know. A
/// typed goal needs no full stop.
pub(crate) fn error_in(
    text: &str,
    from: usize,
    needs_stop: bool,
    is_own_operator: impl Fn(&str) -> bool,
) -> Option<(usize, String)> {
    let clause = text.get(from..)?;
    if clause.trim().is_empty() {
        return open_comment(text);
    }
    let end = match scan(clause) {
        Ok(end) => end,
        Err((at, what)) => return Some((from + at, what)),
    };
    let whole = end.map_or(clause, |end| &clause[..=end]);
    let error = match (text::read(whole, Dialect::Scryer), end) {
        (Err(error), _) if error.what != Fault::EndOfText => error,
        (Err(_), Some(end)) if !names(&clause[..end]).any(&is_own_operator) => {
            return Some((from + end, "a term is missing before the full stop".to_owned()));
        }
        (_, Some(_)) => return None,
        (Err(_), None) if !needs_stop && !names(clause).any(&is_own_operator) => {
            return Some((from + clause.len(), "a term is missing at the end".to_owned()));
        }
        (_, None) if !needs_stop => return None,
        (_, None) => {
            return Some((from, "the clause has no end: a full stop is missing".to_owned()));
        }
    };
    let at = offset_of(clause, error.line, error.column);
    let behind = clause[at..].find(char::is_whitespace).map_or(clause.len(), |end| at + end);
    if names(&clause[..behind]).any(is_own_operator) {
        return None;
    }
    Some((from + at, in_words(clause, at, &error.what)))
}

/// The names in a text, also those of symbols.
fn names(text: &str) -> impl Iterator<Item = &str> {
    let words =
        Pieces::new(text).filter(|(kind, _)| *kind == PieceKind::Word).map(|(_, word)| word);
    let symbols = text.split(|c| !SYMBOLS.contains(c)).filter(|name| !name.is_empty());
    words.chain(symbols)
}

fn in_words(clause: &str, at: usize, what: &Fault) -> String {
    let is_first = clause[..at].rsplit('\n').next().is_some_and(|before| before.trim().is_empty());
    match what {
        Fault::Unexpected { .. }
            if clause[at..].starts_with('|') && clause[..at].contains("-->") =>
        {
            format!(
                "{what}: write ; between alternatives, or put `:- use_module(library(dcgs)).` before it"
            )
        }
        Fault::Unexpected { .. } if clause[at..].starts_with("=>") => {
            format!("{what}: rules with => are not supported, so write `Head :- Guard, !, Body`")
        }
        Fault::Unexpected { .. }
            if ["=@=", "\\=@="].iter().any(|op| clause[at..].starts_with(op)) =>
        {
            format!("{what}: `:- use_module(library(swi)).` declares this operator")
        }
        Fault::Unexpected { found, expected } if *expected != "a term" && is_first && at > 0 => {
            format!(
                "unexpected {found}: the line before needs a comma, an operator or a full stop at its end"
            )
        }
        Fault::Character(quote @ ('“' | '”' | '„' | '‘' | '’' | '´')) => {
            format!("{quote} is a typographic quote: write \" or '")
        }
        Fault::Unexpected { .. } if clause[..at].ends_with(['\'', '"']) => {
            format!("{what}: a quote inside of quotes is written twice")
        }
        Fault::Unexpected { .. }
            if clause[..at].ends_with(|c: char| c.is_ascii_digit())
                && clause[at..].starts_with(['e', 'E']) =>
        {
            format!("{what}: a number with an exponent needs a fraction, as in 1.0e-6")
        }
        what => what.to_string(),
    }
}

/// Finds the comment that a text ends in.
fn open_comment(text: &str) -> Option<(usize, String)> {
    let mut at = 0;
    let (_, last) = Pieces::new(text).inspect(|(_, piece)| at += piece.len()).last()?;
    let is_open = last.starts_with("/*") && (last.len() < 4 || !last.ends_with("*/"));
    is_open.then(|| (at - last.len(), "the comment has no end: */ is missing".to_owned()))
}

/// Returns the offset of the full stop that ends a clause, if there is one. The error is the bracket, the quote or the comment that it does not
/// close, or a bracket that it does not open.
fn scan(clause: &str) -> Result<Option<usize>, (usize, String)> {
    let mut open: Vec<(usize, &str)> = Vec::new();
    let mut end = None;
    let (mut at, mut before, mut long_text) = (0, ' ', None);
    let mut pieces = Pieces::new(clause);
    while let Some((kind, piece)) = pieces.next() {
        let (start, rest) = (at, pieces.rest());
        at += piece.len();
        match (kind, piece) {
            (PieceKind::Comment, _) if piece.starts_with("/*") && !piece.ends_with("*/") => {
                return Err((start, "the comment has no end: */ is missing".to_owned()));
            }
            (PieceKind::Quoted, _) => {
                let quote = &piece[..1];
                let missing = |at| Err((at, format!("the closing {quote} is missing")));
                if rest.is_empty() && (piece.len() == 1 || !piece.ends_with(quote)) {
                    return missing(long_text.unwrap_or(start));
                }
                if piece.contains('\n') {
                    long_text = long_text.or(Some(start));
                }
            }
            (PieceKind::Other, "(" | "[" | "{") => open.push((start, piece)),
            (PieceKind::Other, ")" | "]" | "}") => match open.pop() {
                None => return Err((start, format!("{piece} closes no bracket"))),
                Some((_, bracket)) if closing(bracket) == piece => {}
                Some((at, bracket)) => {
                    let what = format!(
                        "{bracket} is closed by {piece}: a {} is missing",
                        closing(bracket)
                    );
                    return Err((at, what));
                }
            },
            (PieceKind::Other, _) if ends_clause(piece, before, rest) => {
                end = Some(start);
                break;
            }
            _ => {}
        }
        before = piece.chars().next_back().unwrap_or(' ');
    }
    match open.pop() {
        Some((at, bracket)) => Err((at, format!("{bracket} is not closed before the clause ends"))),
        None => Ok(end),
    }
}

fn closing(bracket: &str) -> &'static str {
    match bracket {
        "(" => ")",
        "[" => "]",
        _ => "}",
    }
}
