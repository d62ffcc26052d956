//! The numbers and texts of which the messages between node and monitor are made.

use crate::tunnel::Ports;
use std::net::Ipv4Addr;

/// The version of the protocol. Both sides are the same program, unless it was replaced while the node ran.
pub const VERSION: u8 = 7;
/// Bytes of a text, at most. Longer ones are truncated.
pub(super) const MAX_TEXT_BYTES: usize = 2048;

/// The reason why bytes are not a valid message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// They have another version.
    #[error("it speaks version {0}, and this is version {VERSION}: start the node again")]
    Version(u8),
    /// They are truncated, too long or malformed.
    #[error("it is not a valid message of this version")]
    Malformed,
    /// They request something that is not allowed.
    #[error("{0}")]
    Forbidden(String),
}

pub(super) fn parse_bool(byte: u8) -> Result<bool, Refused> {
    match byte {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(Refused::Malformed),
    }
}

/// Writes a text after its length, and truncates it if it is too long.
pub(super) fn write_text(w: &mut Vec<u8>, text: &str) {
    let end = (0..=MAX_TEXT_BYTES.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    let text = &text.as_bytes()[..end.unwrap_or(0)];
    w.extend((text.len() as u16).to_be_bytes());
    w.extend(text);
}

pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize) -> Result<&'a [u8], Refused> {
        let (taken, rest) = self.0.split_at_checked(len).ok_or(Refused::Malformed)?;
        self.0 = rest;
        Ok(taken)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], Refused> {
        self.take(N)?.try_into().map_err(|_| Refused::Malformed)
    }

    pub(super) fn u8(&mut self) -> Result<u8, Refused> {
        self.array().map(|[byte]| byte)
    }

    pub(super) fn u16(&mut self) -> Result<u16, Refused> {
        self.array().map(u16::from_be_bytes)
    }

    pub(super) fn u32(&mut self) -> Result<u32, Refused> {
        self.array().map(u32::from_be_bytes)
    }

    pub(super) fn address(&mut self) -> Result<Ipv4Addr, Refused> {
        self.array::<4>().map(Ipv4Addr::from)
    }

    pub(super) fn text(&mut self, max_bytes: usize) -> Result<&'a str, Refused> {
        let len = usize::from(self.u16()?);
        let bytes = if len > max_bytes { Err(Refused::Malformed) } else { self.take(len) }?;
        std::str::from_utf8(bytes).map_err(|_| Refused::Malformed)
    }
}

/// `Groups` and the node's arguments limit the number of ports.
pub(super) fn write_ports(w: &mut Vec<u8>, all: &[Ports]) {
    w.extend((all.len() as u16).to_be_bytes());
    for ports in all {
        w.extend(ports.first().to_be_bytes());
        w.extend(ports.last().to_be_bytes());
    }
}

pub(super) fn read_ports(r: &mut Reader<'_>) -> Result<Vec<Ports>, Refused> {
    let mut all = Vec::new();
    for _ in 0..r.u16()? {
        let ports = Ports::new(r.u16()?, r.u16()?);
        all.push(ports.map_err(|e| Refused::Forbidden(e.to_string()))?);
    }
    Ok(all)
}
