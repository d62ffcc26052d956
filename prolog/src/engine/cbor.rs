//! The host calls of `library(cbor)`: the codec for CBOR of other programs.

use crate::terms::arguments::bytes_of;
use crate::terms::errors::{self, Ball};
use synod_term::{Term, data};

/// Decodes bytes, which are a string of the characters 0 to 255.
pub(super) fn decode(bytes: &Term) -> Result<Term, Ball> {
    let bytes = bytes_of(bytes).ok_or_else(|| errors::domain("bytes", bytes.clone()))?;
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
