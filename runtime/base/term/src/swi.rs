//! The datagrams of SWI-Prolog's `library(udp_broadcast)`: `%-prolog-`, a line break, and a term
//! in canonical text, in ISO-8859-1.
//!
//! Terms are read and written with their spellings, and what only SWI-Prolog has is a reserved compound. `'.'/2`, which is
//! not a list there, is rejected. SWI-Prolog writes no operators; text with operators is read with those of ISO.
//!
//! Replies of Scryer, which has no spellings, repeat terms as they were in the request ([`Asked`]). The output is ASCII:
//! characters beyond ISO-8859-1 can only be sent escaped.
//!
//! An application can replace the codec, so a datagram without the magic line may contain anything. It is
//! [`DatagramError::NotSwi`], and has to be passed on as bytes.

mod request;

pub use request::Asked;

use super::text::{self, Dialect, SyntaxError, WriteOptions};
use super::{Term, TermError};

/// The first line of each datagram. (The library's documentation differs.)
const MAGIC: &[u8] = b"%-prolog-\n";

/// The maximum length of a datagram that the library receives, in bytes.
pub const MAX_RECEIVED_BYTES: usize = 65_535;
/// The maximum length of a datagram in IPv4, in bytes.
pub const MAX_SENT_BYTES: usize = 65_507;

/// A message of the library. Its two terms share their variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Swi {
    /// `send(Term)`, to all receivers.
    Send(Term),
    /// `request(Id, Term)`; receivers reply with their solutions.
    Request {
        /// The id, which replies repeat.
        id: Term,
        /// The goal.
        term: Term,
    },
    /// `reply(Id, Term)`, one solution.
    Reply {
        /// The id of the request.
        id: Term,
        /// The goal, instantiated.
        term: Term,
    },
}

/// Why a datagram cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatagramError {
    /// The magic line is missing.
    #[error("not in the form of SWI-Prolog's udp_broadcast")]
    NotSwi,
    /// The text is not a term.
    #[error("{0}")]
    Syntax(#[from] SyntaxError),
    /// The term is not one of the three messages.
    #[error("neither send/1, request/2 nor reply/2")]
    NotAMessage,
    /// Longer than [`MAX_RECEIVED_BYTES`] or [`MAX_SENT_BYTES`].
    #[error("longer than a datagram")]
    TooLong,
    /// SWI-Prolog would read another term.
    #[error("'[|]'/2 is SWI-Prolog's list cell")]
    ListCell,
    /// The term is invalid.
    #[error("{0}")]
    Term(#[from] TermError),
}

/// Reads the message in a datagram.
pub fn read(datagram: &[u8]) -> Result<Swi, DatagramError> {
    let Term::Compound(name, args) = text::read_as_written(&text_of(datagram)?, Dialect::Swi)?
    else {
        return Err(DatagramError::NotAMessage);
    };
    let mut args = args.into_iter();
    match (&*name, args.next(), args.next(), args.next()) {
        ("send", Some(term), None, _) => Ok(Swi::Send(term)),
        ("request", Some(id), Some(term), None) => Ok(Swi::Request { id, term }),
        ("reply", Some(id), Some(term), None) => Ok(Swi::Reply { id, term }),
        _ => Err(DatagramError::NotAMessage),
    }
}

fn text_of(datagram: &[u8]) -> Result<String, DatagramError> {
    let text = datagram.strip_prefix(MAGIC).ok_or(DatagramError::NotSwi)?;
    if datagram.len() > MAX_RECEIVED_BYTES {
        return Err(DatagramError::TooLong);
    }
    // The bytes of ISO-8859-1 are the numbers of its characters.
    Ok(text.iter().map(|byte| char::from(*byte)).collect())
}

/// Writes a message as a datagram.
pub fn write(message: &Swi) -> Result<Vec<u8>, DatagramError> {
    let (name, terms) = match message {
        Swi::Send(term) => ("send", vec![term]),
        Swi::Request { id, term } => ("request", vec![id, term]),
        Swi::Reply { id, term } => ("reply", vec![id, term]),
    };
    let mut text = String::with_capacity(256);
    for (n, term) in terms.into_iter().enumerate() {
        if has_swi_cell(term) {
            return Err(DatagramError::ListCell);
        }
        text.push_str(if n == 0 { name } else { "," });
        text.push_str(if n == 0 { "(" } else { "" });
        text::write(term, &mut text, WriteOptions::SWI);
    }
    text.push(')');
    if MAGIC.len() + text.len() > MAX_SENT_BYTES {
        return Err(DatagramError::TooLong);
    }
    Ok([MAGIC, text.as_bytes()].concat())
}

fn has_swi_cell(term: &Term) -> bool {
    let mut pending = vec![term];
    while let Some(term) = pending.pop() {
        if matches!(term, Term::Compound(name, args) if &**name == "[|]" && args.len() == 2) {
            return true;
        }
        pending.extend(term.parts());
    }
    false
}

#[cfg(test)]
mod tests;
