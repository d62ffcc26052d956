//! Reads the datagrams that `udp_broadcast` of SWI-Prolog sends.

use synod_term::swi::{self, DatagramError, Swi};
use synod_term::text::{self, Dialect};

/// Returns the encoded term of a datagram of SWI-Prolog, or `None` for any other datagram.
pub(crate) fn swi_term(bytes: &[u8], is_swi: bool) -> Result<Option<Vec<u8>>, String> {
    match swi_message(bytes, is_swi) {
        Ok(Swi::Send(term) | Swi::Request { term, .. } | Swi::Reply { term, .. }) => {
            term.encode().map(Some).map_err(|e| e.to_string())
        }
        Err(DatagramError::NotSwi) => Ok(None),
        Err(e) => Err(format!("cannot decode a datagram of SWI-Prolog: {e}")),
    }
}

/// Reads a datagram of SWI-Prolog. Unless the agent runs on that, dicts and their like are refused, and so arrive as bytes.
pub fn swi_message(bytes: &[u8], is_swi: bool) -> Result<Swi, DatagramError> {
    let message = swi::read(bytes)?;
    let (Swi::Send(term) | Swi::Request { term, .. } | Swi::Reply { term, .. }) = &message;
    let mut pending = if is_swi { Vec::new() } else { vec![term] };
    while let Some(part) = pending.pop() {
        if part.reserved().is_some() {
            let latin: String = bytes.iter().copied().map(char::from).collect();
            text::read(latin.split_once('\n').unwrap_or_default().1, Dialect::Swi)?;
            break;
        }
        pending.extend(part.parts());
    }
    Ok(message)
}
