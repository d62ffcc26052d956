//! The arguments of `datagram_send/2` and `udp_send/2`.

use super::heard::{Cause, address};
use super::{Effect, MAX_UDP_BYTES, Trigger};
use crate::terms::arguments::{bytes_of, chars, encoded_within};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// The largest payload of UDP over IPv4.
const MAX_DATAGRAM_BYTES: usize = 65_507;

impl Effect {
    /// Returns the effect of `datagram_send(To, Data)`, in the handler of a trigger or elsewhere.
    pub fn datagram(to: &Term, data: &Term, trigger: Option<&Trigger>) -> Result<Self, Ball> {
        let to = address(to).ok_or_else(|| wrong("udp_address", to))?;
        let bytes = payload(data).ok_or_else(|| wrong("bytes", data))?;
        if bytes.len() > MAX_DATAGRAM_BYTES {
            return Err(errors::resource("datagram_bytes"));
        }
        Ok(Self::Datagram { to, bytes, cause: trigger.and_then(cause) })
    }

    /// The same for `udp_send(To, Term)`.
    pub fn udp(to: &Term, term: &Term, trigger: Option<&Trigger>) -> Result<Self, Ball> {
        let scope = match to {
            Term::Compound(..) => address(to).ok_or_else(|| wrong("udp_address", to))?.to_string(),
            scope => chars(scope),
        };
        let term = encoded_within(term, MAX_UDP_BYTES, "sent_term_bytes")?;
        Ok(Self::UdpSend { scope, term, cause: trigger.and_then(cause) })
    }
}

fn cause(trigger: &Trigger) -> Option<Cause> {
    Some(trigger.heard()?.as_cause(trigger.position().is_some()))
}

fn wrong(domain: &str, culprit: &Term) -> Ball {
    let mut pending = vec![culprit];
    while let Some(part) = pending.pop() {
        if let Term::Var(_) = part {
            return errors::error(Term::atom("instantiation_error"));
        }
        pending.extend(part.parts());
    }
    errors::domain(domain, culprit.clone())
}

fn payload(data: &Term) -> Option<Vec<u8>> {
    match arguments(data, "bytes")? {
        [Term::List(items)] if matches!(items.first(), None | Some(Term::Integer(_))) => {
            items.iter().map(integer).collect()
        }
        [string] => bytes_of(string),
    }
}

fn arguments<'a, const N: usize>(term: &'a Term, name: &str) -> Option<&'a [Term; N]> {
    match term {
        Term::Compound(known, all) if **known == *name => all.as_slice().try_into().ok(),
        _ => None,
    }
}

fn integer<T: TryFrom<i64>>(term: &Term) -> Option<T> {
    if let Term::Integer(n) = term { T::try_from(*n).ok() } else { None }
}
