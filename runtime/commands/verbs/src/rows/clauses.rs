//! The clauses of a Prolog file, as data.

use super::cell::as_data;
use super::decode::line_feeds;
use super::read::{ReadError, Row};
use super::source::Source;
use std::io::Read;
use synod_term::text::{self, Dialect, PieceKind, Pieces};
use synod_term::{MAX_TEXT_BYTES, Term};

/// Directives that change nothing in the facts of a file.
const DECLARATIONS: [&str; 7] =
    ["dynamic", "discontiguous", "multifile", "module", "use_module", "replicated", "encoding"];

/// Passes each clause to `take`, as long as that returns true.
pub(crate) fn read_clauses(
    mut source: Source<impl Read>,
    mut take: impl FnMut(Row) -> bool,
) -> Result<(), ReadError> {
    loop {
        let mut rest = source.text.as_str();
        loop {
            let (start, end) = next_clause(rest, source.has_ended);
            source.before += line_feeds(&rest[..start]);
            let Some(end) = end else {
                rest = &rest[start..];
                break;
            };
            let (line, clause) = (source.before + 1, &rest[start..end]);
            if clause == "end_of_file." || !is_declaration(clause) && !take(parse(line, clause)) {
                return Ok(());
            }
            source.before += line_feeds(clause);
            rest = &rest[end..];
        }
        source.text = rest.to_owned();
        let why = match source.has_ended {
            true if source.text.is_empty() => return Ok(()),
            true => "this does not end with a full stop: is the file cut off?".to_owned(),
            false if source.can_grow() => {
                source.fill()?;
                continue;
            }
            false => format!("no full stop follows within {} MiB", MAX_TEXT_BYTES >> 20),
        };
        return Err(ReadError { line: source.before + 1, why });
    }
}

/// Returns where the first clause of a text begins, and where it ends if it does.
fn next_clause(text: &str, is_whole: bool) -> (usize, Option<usize>) {
    let (mut start, mut at, mut is_after_symbol) = (0, 0, false);
    for (kind, piece) in Pieces::new(text) {
        let end = at + piece.len();
        if end == text.len() && !is_whole {
            break;
        }
        let is_layout = match kind {
            PieceKind::Comment => piece.starts_with('%') || piece[2..].ends_with("*/"),
            PieceKind::Other => piece.trim_ascii().is_empty(),
            _ => false,
        };
        if is_layout && start == at {
            start = end;
        } else if piece == "." && !is_after_symbol {
            if matches!(text.as_bytes().get(end), None | Some(b' ' | b'\t'..=b'\r' | b'%')) {
                return (start, Some(end));
            }
        } else if kind == PieceKind::Quoted
            && let Some((n, _)) =
                piece.match_indices('\n').find(|(n, _)| !piece[..*n].ends_with('\\'))
        {
            // A quote is missing. Otherwise all text behind it would be taken for code, and the reverse.
            return (start, Some(at + n));
        }
        is_after_symbol =
            matches!(piece.as_bytes(), [byte] if b"#$&*+-./:<=>?@^~\\".contains(byte));
        at = end;
    }
    (start, None)
}

fn is_declaration(clause: &str) -> bool {
    let Some(goal) = clause.strip_prefix(":-").map(str::trim_start) else { return false };
    // Without its full stop, it would take the next fact with it. Not all of the names are operators.
    let is_term = |rest: &str| text::read(rest, Dialect::Scryer).is_ok();
    let mut pieces = Pieces::new(goal);
    pieces.next().is_some_and(|(_, name)| DECLARATIONS.contains(&name)) && is_term(pieces.rest())
}

fn parse(line: usize, clause: &str) -> Row {
    let is_code = |term: &Term| matches!(term.predicate(), Some((":-" | "-->" | "?-", _)));
    match text::read_named_as_written(clause, Dialect::Scryer) {
        // What is wrong with it is not its variables.
        Ok(read) if is_code(&read.term) => (line, Ok(read.term)),
        Ok(read) => (line, as_data(read)),
        Err(e) => (line + e.line - 1, Err(format!("syntax error: {}", e.what))),
    }
}
