//! Terms in requests.

use super::ApiError;
use synod_api::{Code, Problem};
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// Parses a Prolog term, in normal form or as SWI-Prolog has it. The error has the place of a syntax error.
pub fn read_text(text: &str, as_written: bool) -> Result<Term, ApiError> {
    let read = if as_written { text::read_as_written } else { text::read };
    read(text, Dialect::Scryer).map_err(|error| {
        let what = format!("syntax error: {}", error.what);
        let at = format!("line {}, column {}", error.line, error.column);
        let mut refusal = ApiError::new(Code::Syntax, format!("{at}: {what}"));
        refusal.0.problems.push(Problem {
            severity: "error".to_owned(),
            file: String::new(),
            line: u32::try_from(error.line).unwrap_or(0),
            column: u32::try_from(error.column).unwrap_or(0),
            text: what,
        });
        refusal
    })
}

/// Returns the text of an atom or a string that a program has passed; an empty one for other terms.
pub fn text_of(term: &Term) -> &str {
    match term {
        Term::Atom(text) | Term::String(text) => text,
        _ => "",
    }
}
