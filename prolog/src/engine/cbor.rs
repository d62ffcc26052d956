//! The host calls of `library(cbor)`: the codec for CBOR of other programs.

use crate::terms::errors::{self, Ball};
use synod_term::{Term, data};

/// Decodes bytes, which are a string of the characters 0 to 255.
pub(super) fn decode(bytes: &Term) -> Result<Term, Ball> {
    let bytes = bytes_of(bytes)?;
    data::decode(&bytes).map(spell_empty_bytes).map_err(|error| {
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
    let text = chars.as_text().filter(|_| !matches!(chars, Term::Atom(_)));
    let text = text.ok_or_else(|| errors::domain("bytes", chars.clone()))?;
    let byte =
        |c: char| u8::try_from(u32::from(c)).map_err(|_| errors::domain("bytes", chars.clone()));
    text.chars().map(byte).collect()
}

fn spell_empty_bytes(mut item: Term) -> Term {
    let mut pending = vec![&mut item];
    while let Some(part) = pending.pop() {
        if matches!(part, Term::Compound(name, args) if &**name == "bytes" && *args == [Term::EMPTY])
        {
            *part = Term::structure("bytes", [Term::String("".into())]);
        }
        pending.extend(part.parts_mut());
    }
    item
}
