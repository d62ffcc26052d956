//! The host calls of `library(cbor)`: the codec for CBOR of other programs.

use crate::terms::errors::{self, Ball};
use synod_term::{Term, data};

/// Decodes bytes, which are a string of the characters 0 to 255.
pub(super) fn decode(bytes: &Term) -> Result<Term, Ball> {
    let bytes = bytes_of(bytes)?;
    data::decode(&bytes).map_err(|error| {
        let what = Term::structure("cbor", [Term::string(error.to_string())]);
        errors::error(Term::structure("syntax_error", [what]))
    })
}

/// Encodes a term as such a string.
pub(super) fn encode(term: &Term) -> Result<Term, Ball> {
    let bytes = data::encode(term)
        .map_err(|error| errors::domain("cbor", Term::string(error.to_string())))?;
    Ok(Term::string(bytes.iter().map(|byte| char::from(*byte)).collect::<String>()))
}

fn bytes_of(chars: &Term) -> Result<Vec<u8>, Ball> {
    let text = match chars {
        Term::String(text) => &**text,
        Term::List(items) if items.is_empty() => "",
        other => return Err(errors::domain("bytes", other.clone())),
    };
    let byte =
        |c: char| u8::try_from(u32::from(c)).map_err(|_| errors::domain("bytes", chars.clone()));
    text.chars().map(byte).collect()
}
