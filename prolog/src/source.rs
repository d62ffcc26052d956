//! The files of a program as text, for any machine.

use std::borrow::Cow;
use synod_term::plain_text::{Flaw, TextError, decode, decode_latin1};
use synod_term::text::{PieceKind, Pieces};

/// The names of ISO 8859-1 in `:- encoding(NAME).`
const LATIN_1: [&str; 4] = ["iso_latin_1", "latin_1", "latin1", "iso-8859-1"];

/// The part of a file in which its encoding can be declared.
const MAX_HEAD_BYTES: usize = 4096;

/// Returns the text of a program's file. A declaration such as `:- encoding(iso_latin_1).` counts if it stands before
/// the first other clause.
pub fn decoded(bytes: &[u8]) -> Result<Cow<'_, str>, TextError> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_HEAD_BYTES)]);
    let code: String = code(&head).collect();
    let declared = code.strip_prefix(":-encoding(").and_then(|rest| rest.split(')').next());
    let declared = declared.unwrap_or_default().trim_matches('\'').to_lowercase();
    // A text that has been decoded, as for another node, still has its declaration.
    match LATIN_1.contains(&&*declared) && std::str::from_utf8(bytes).is_err() {
        true => Ok(decode_latin1(bytes)),
        false => decode(bytes),
    }
}

/// Returns what is said of a program's file that is no text.
pub(crate) fn advice(flaw: Flaw) -> String {
    let other = match flaw {
        Flaw::Malformed(_) => {
            ", or declare its encoding in the first line: `:- encoding(iso_latin_1).`"
        }
        Flaw::Binary => "",
    };
    format!("{flaw}: save the file as UTF-8{other}")
}

/// Returns the text of any file, with the lines and columns that a machine counts.
pub fn text_of(bytes: &[u8]) -> String {
    with_line_feeds(&decoded(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes)))
}

/// Returns the pieces of a text that are neither comments nor blanks.
pub(crate) fn code(text: &str) -> impl Iterator<Item = &str> {
    Pieces::new(text).filter(|piece| !is_layout(piece)).map(|(_, piece)| piece)
}

/// Returns the comments and blanks with which a text begins.
pub(crate) fn layout(text: &str) -> &str {
    &text[..Pieces::new(text).take_while(is_layout).map(|(_, piece)| piece.len()).sum()]
}

fn is_layout((kind, piece): &(PieceKind, &str)) -> bool {
    *kind == PieceKind::Comment || piece.trim().is_empty()
}

/// Returns a text in which line feeds stand for CR LF and CR.
pub(crate) fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}
