//! The dialect 2: MessagePack maps. The id of a stream is a decimal string, since JavaScript has no numbers that large.

use super::{Opened, Reply, Request, access};
use bytes::Bytes;
use rmp::Marker;
use rmp::encode::{self, ValueWriteError};
use serde::Deserialize;

/// How deep values of unknown keys may be nested.
const MAX_DEPTH: usize = 8;

/// The keys of all requests. JavaScript sends nil for what is undefined.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Fields<'a> {
    port: Option<u16>,
    peer_key: Option<String>,
    bool_param: Option<bool>,
    protocol: Option<String>,
    #[serde(rename = "conID")]
    id: Option<&'a str>,
    data: Option<&'a [u8]>,
    frames: Option<bool>,
    relay: Option<bool>,
    prot: Option<String>,
    #[serde(rename = "peerID")]
    peer: Option<String>,
    add: Option<Vec<String>>,
    remove: Option<Vec<String>>,
}

pub(super) fn is_map(body: &[u8]) -> bool {
    let marker = body.first().copied().map(Marker::from_u8);
    matches!(marker, Some(Marker::FixMap(_) | Marker::Map16 | Marker::Map32))
}

/// Whether all of a body is a map with the key `peerKey`. A port of the dialect 1.1 can begin like a map.
pub(super) fn is_start(mut body: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Start {
        #[serde(rename = "peerKey", deserialize_with = "Deserialize::deserialize")]
        _key: serde::de::IgnoredAny,
    }
    if !is_map(body) {
        return false;
    }
    let mut reader = rmp_serde::Deserializer::new(&mut body);
    reader.set_max_depth(MAX_DEPTH);
    Start::deserialize(&mut reader).is_ok() && body.is_empty()
}

pub(super) fn decode(kind: u8, body: &Bytes) -> Result<Request, String> {
    if !is_map(body) {
        return Err("no MessagePack map follows the type".to_owned());
    }
    let mut reader = rmp_serde::Deserializer::from_read_ref(&body[..]);
    reader.set_max_depth(MAX_DEPTH);
    let fields = Fields::deserialize(&mut reader).map_err(|e| e.to_string())?;
    let id = || fields.id.and_then(|id| id.parse().ok()).ok_or("conID is not a decimal string");
    let flag = fields.bool_param.unwrap_or_default();
    Ok(match kind {
        0 => Request::Start {
            port: fields.port.unwrap_or_default(),
            key: fields.peer_key.unwrap_or_default(),
        },
        1 => Request::Listen {
            frames: flag,
            protocol: fields.protocol.ok_or("protocol is missing")?,
        },
        2 => {
            Request::Stop { retain: flag, protocol: fields.protocol.ok_or("protocol is missing")? }
        }
        3 => Request::Close(id()?),
        4 => Request::Data(id()?, body.slice_ref(fields.data.ok_or("data is missing")?)),
        5 => Request::Connect {
            frames: fields.frames.unwrap_or_default(),
            relay: fields.relay.unwrap_or_default(),
            protocol: fields.prot.ok_or("prot is missing")?,
            peer: fields.peer.ok_or("peerID is missing")?,
        },
        _ => {
            Request::Friends([fields.add, fields.remove].into_iter().flatten().flatten().collect())
        }
    })
}

enum Value<'a> {
    Flag(bool),
    Number(u8),
    Id(u64),
    Text(&'a str),
    Texts(&'a [String]),
    Data(&'a [u8]),
}

pub(super) fn encode(reply: Reply<'_>, out: &mut Vec<u8>) {
    use Value::{Data, Flag, Id, Number, Text, Texts};
    let fields: &[(&str, Value<'_>)] = match reply {
        Reply::Identify { is_public, peer, addresses, key } => &[
            ("publicPeer", Flag(is_public)),
            ("hasNat", Flag(!is_public)),
            ("peerID", Text(peer)),
            ("addresses", Texts(addresses)),
            ("peerKey", Text(key)),
            ("currentVersion", Text("")),
        ],
        Reply::Accepted(Opened { id, peer, protocol })
        | Reply::Connected(Opened { id, peer, protocol }) => {
            &[("conID", Id(id)), ("peerID", Text(peer)), ("protocol", Text(protocol))]
        }
        Reply::Closed(id, why) => &[("conID", Id(id)), ("reason", Text(why))],
        Reply::Data(id, data) => &[("conID", Id(id)), ("data", Data(data))],
        Reply::ListenRefused(protocol, why) => &[("prot", Text(protocol)), ("reason", Text(why))],
        Reply::Stopped(protocol) => &[("prot", Text(protocol))],
        // The original's server writes `reaon`, and its client reads `reason`.
        Reply::Refused { peer, protocol, why } => &[
            ("peerID", Text(peer)),
            ("protocol", Text(protocol)),
            ("reason", Text(why)),
            ("reaon", Text(why)),
        ],
        Reply::Error(why) => &[("message", Text(why))],
        Reply::Listening(protocol) => &[("protocol", Text(protocol))],
        Reply::Access(is_public) => &[("access", Number(access(is_public)))],
    };
    // Writing to memory cannot fail.
    drop(write_map(fields, out));
}

fn write_map(fields: &[(&str, Value<'_>)], out: &mut Vec<u8>) -> Result<(), ValueWriteError> {
    encode::write_map_len(out, fields.len() as u32)?;
    for (key, value) in fields {
        encode::write_str(out, key)?;
        match value {
            Value::Flag(flag) => out.push(if *flag { Marker::True } else { Marker::False }.to_u8()),
            Value::Number(number) => out.push(Marker::FixPos(*number).to_u8()),
            Value::Id(id) => encode::write_str(out, &id.to_string())?,
            Value::Text(text) => encode::write_str(out, text)?,
            Value::Texts(texts) => {
                encode::write_array_len(out, texts.len() as u32)?;
                texts.iter().try_for_each(|text| encode::write_str(out, text))?;
            }
            Value::Data(data) => encode::write_bin(out, data)?,
        }
    }
    Ok(())
}
