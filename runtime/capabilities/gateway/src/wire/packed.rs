//! The dialects 1 and 1.1. Numbers are big-endian. A text has two bytes of length before it, unless it is the last field.

use super::{Dialect, Opened, Reply, Request, access};
use bytes::{Buf, Bytes};

struct Fields(Bytes);

impl Fields {
    fn take(&mut self, count: usize) -> Result<Bytes, String> {
        match self.0.len() >= count {
            true => Ok(self.0.split_to(count)),
            false => Err("the message ends too soon".to_owned()),
        }
    }

    fn flag(&mut self) -> Result<bool, String> {
        Ok(self.take(1)?.get_u8() != 0)
    }

    fn short(&mut self) -> Result<u16, String> {
        Ok(self.take(2)?.get_u16())
    }

    fn id(&mut self) -> Result<u64, String> {
        Ok(self.take(8)?.get_u64())
    }

    fn text(&mut self) -> Result<String, String> {
        let length = self.short()?;
        Self(self.take(length.into())?).rest()
    }

    fn rest(self) -> Result<String, String> {
        String::from_utf8(self.0.into()).map_err(|_| "a string is not valid UTF-8".to_owned())
    }
}

pub(super) fn decode(dialect: Dialect, kind: u8, body: Bytes) -> Result<Request, String> {
    let mut body = Fields(body);
    Ok(match kind {
        0 if dialect == Dialect::One => Request::Start { port: 0, key: body.rest()? },
        0 => Request::Start { port: body.short()?, key: body.rest()? },
        1 => Request::Listen { frames: body.flag()?, protocol: body.rest()? },
        2 => Request::Stop { retain: body.flag()?, protocol: body.rest()? },
        3 if body.0.len() > 8 => return Err("an id has 8 bytes, and nothing follows it".to_owned()),
        3 => Request::Close(body.id()?),
        4 if body.0.len() == 8 => return Err("there is no data after the id".to_owned()),
        4 => Request::Data(body.id()?, body.0),
        _ => Request::Connect {
            frames: body.flag()?,
            relay: body.flag()?,
            protocol: body.text()?,
            peer: body.rest()?,
        },
    })
}

pub(super) fn encode(dialect: Dialect, reply: Reply<'_>, out: &mut Vec<u8>) {
    let last: &[u8] = match reply {
        Reply::Identify { is_public, peer, addresses, key } => {
            out.push(is_public.into());
            text(peer, out);
            text(&serde_json::Value::from(addresses).to_string(), out);
            if dialect == Dialect::One {
                key.as_bytes()
            } else {
                text(key, out);
                // The newest version of the original, of which its pages would tell.
                b""
            }
        }
        Reply::Accepted(Opened { id, peer, protocol })
        | Reply::Connected(Opened { id, peer, protocol }) => {
            out.extend(id.to_be_bytes());
            text(peer, out);
            protocol.as_bytes()
        }
        Reply::Closed(id, why) => {
            out.extend(id.to_be_bytes());
            why.as_bytes()
        }
        Reply::Data(id, data) => {
            out.extend(id.to_be_bytes());
            data
        }
        Reply::Refused { peer, protocol, why } => {
            text(peer, out);
            text(protocol, out);
            why.as_bytes()
        }
        Reply::ListenRefused(last, _)
        | Reply::Stopped(last)
        | Reply::Error(last)
        | Reply::Listening(last) => last.as_bytes(),
        Reply::Access(is_public) => &[access(is_public)],
    };
    out.extend_from_slice(last);
}

/// Writes as much of a text as its length can say.
fn text(text: &str, out: &mut Vec<u8>) {
    let length = u16::try_from(text.len()).unwrap_or(u16::MAX);
    out.extend(length.to_be_bytes());
    out.extend_from_slice(&text.as_bytes()[..length.into()]);
}
