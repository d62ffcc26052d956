//! Messages between node and monitor. Each message has exactly one encoding.
//!
//! ```text
//! message  = version kind …            numbers are big-endian, a text follows its length
//! node:      0 restore    1 open    2 close    3 join       4 bind    5 device    6 gateway    7 probe
//!            8 tap        9 translate         10 untranslate           11 count
//! monitor: 128 more     129 opened 130 done  131 restored 132 device  133 blocked  134 counted  255 failed
//! ```
//! Sockets come with a reply, or with `more` messages before it.

use super::encoding::{
    MAX_TEXT_BYTES, Reader, Refused, VERSION, parse_bool, read_ports, write_ports, write_text,
};
use super::lan_message::{
    read_counted, read_tap, read_translation, write_counted, write_tap, write_translation,
};
use crate::network::lan::TapSpec;
use crate::network::open::table_name;
use crate::network::probe::MAX_SOURCES;
use crate::network::state::is_synod_table;
use crate::network::{DeviceSpec, Gateway, MAX_DEVICE_NAME, Mode, Prefix, Resolver, Tcp};
use crate::site::{Translation, Usage};
use crate::spec::JoinSpec;
use crate::tunnel::{Groups, MAX_NAME_BYTES, is_virtual};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

/// Bytes of a message, at most.
pub const MAX_MESSAGE_BYTES: usize = 128 << 10;
/// Bytes of a domain's name, at most (RFC 1035).
const MAX_DOMAIN_BYTES: usize = 253;
/// Texts of a reply, at most. Further ones are omitted.
const MAX_TEXTS: usize = 24;
/// Bytes of a [`JoinSpec`] as text, at most.
const MAX_SPEC_BYTES: usize = 64;

/// A request of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// To remove what a killed node of this folder has left.
    Restore,
    /// To open a tunnel's part of this host.
    Open(Open),
    /// To close the network with this number.
    Close(u32),
    /// To join a group.
    Join(JoinSpec),
    /// To bind a stand-in's socket to a privileged port, for the network with this number.
    Bind(u32, SocketAddrV4),
    /// To create the device of a private network.
    Device(DeviceSpec),
    /// To set which ranges it leads to, and which are behind this host.
    Gateway(Gateway),
    /// To say what a firewall blocks of what the network with this number delivers from these addresses.
    Probe(u32, Vec<Ipv4Addr>),
    /// To open the sockets of a LAN.
    Tap(TapSpec),
    /// To replace the rules of a tunnel that serves LANs.
    Translate(Translation),
    /// To remove those with this tag.
    Untranslate(String),
    /// To say what the rules with this tag have counted.
    Count(String),
}

/// The arguments of [`Request::Open`], as in [`NetworkSpec`](crate::network::NetworkSpec).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Open {
    /// The name of the tunnel, and of its state file.
    pub name: String,
    /// Letters and digits that identify its rules.
    pub tag: String,
    /// The groups and ports that the tunnel carries.
    pub groups: Groups,
    /// The node's virtual address.
    pub address: Ipv4Addr,
    /// The mode, or none for the best that works.
    pub capture: Option<Mode>,
    /// How many seconds a source may be silent before it is forgotten.
    pub idle: u32,
    /// Where connections to other nodes' virtual addresses are redirected.
    pub tcp: Option<Tcp>,
}

/// A reply of a monitor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Sockets that belong to the next reply.
    More,
    /// The network is open. The sockets are the capturing ones, in order, then the raw ones.
    Opened {
        /// Its number.
        id: u32,
        /// The mode in which it captures.
        mode: Mode,
        /// The number of raw sockets.
        raws: u8,
        /// Remarks for people.
        remarks: Vec<String>,
    },
    /// The request succeeded. The sockets are the requested ones.
    Done,
    /// The result for each state file.
    Restored(Vec<Restored>),
    /// The device is open. Its file is the only one.
    Device {
        /// As in [`OpenDevice`](crate::network::OpenDevice).
        joins_udp: bool,
    },
    /// A firewall blocks this.
    Blocked(String),
    /// The bytes of each transit address.
    Counted(Vec<(Ipv4Addr, Usage)>),
    /// The request failed for this reason.
    Failed(String),
}

/// A state file, and whether its configuration was there to be removed, or an error.
pub type Restored = (String, Result<bool, String>);

/// A request or a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// From the node.
    Request(Request),
    /// From the monitor.
    Answer(Answer),
}

impl Message {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = vec![VERSION];
        match self {
            Self::Request(request) => write_request(&mut w, request),
            Self::Answer(answer) => write_answer(&mut w, answer),
        }
        w
    }

    /// Decodes a message. It must be valid, and identical to what [`encode`](Self::encode) returns.
    pub fn decode(bytes: &[u8]) -> Result<Self, Refused> {
        let mut r = Reader(bytes);
        match r.u8()? {
            VERSION => {}
            other => return Err(Refused::Version(other)),
        }
        let message = match r.u8()? {
            kind @ ..128 => Self::Request(read_request(kind, &mut r)?),
            kind => Self::Answer(read_answer(kind, &mut r)?),
        };
        // This rejects trailing bytes and alternative encodings.
        if bytes.len() > MAX_MESSAGE_BYTES || message.encode() != bytes {
            return Err(Refused::Malformed);
        }
        Ok(message)
    }
}

fn write_request(w: &mut Vec<u8>, request: &Request) {
    match request {
        Request::Restore => w.push(0),
        Request::Open(Open { name, tag, groups, address, capture, idle, tcp }) => {
            w.push(1);
            write_text(w, name);
            write_text(w, tag);
            // A `Groups` has fewer than 2^16 groups.
            let of = |groups: &[IpAddr]| (groups.len() as u16).to_be_bytes();
            let (ipv4, ipv6) = groups.groups().split_at(groups.ipv4().len());
            for groups in [ipv4, ipv6] {
                w.extend(of(groups));
                for group in groups {
                    match group {
                        IpAddr::V4(group) => w.extend(group.octets()),
                        IpAddr::V6(group) => w.extend(group.octets()),
                    }
                }
            }
            write_ports(w, groups.ports());
            w.extend([groups.has_broadcast(), groups.has_lo()].map(u8::from));
            w.extend(address.octets());
            write_text(w, capture.map_or("", Mode::name));
            w.extend(idle.to_be_bytes());
            w.push(u8::from(tcp.is_some()));
            if let Some(Tcp { ports, to }) = tcp {
                write_ports(w, ports);
                w.extend(to.to_be_bytes());
            }
        }
        Request::Close(id) => {
            w.push(2);
            w.extend(id.to_be_bytes());
        }
        Request::Join(spec) => {
            w.push(3);
            write_text(w, &spec.to_string());
        }
        Request::Bind(id, at) => {
            w.push(4);
            w.extend(id.to_be_bytes());
            w.extend(at.ip().octets());
            w.extend(at.port().to_be_bytes());
        }
        Request::Device(DeviceSpec { name, addresses, resolver }) => {
            w.push(5);
            write_text(w, name);
            write_prefixes(w, addresses);
            w.push(u8::from(resolver.is_some()));
            if let Some(Resolver { address, domain }) = resolver {
                w.extend(address.octets());
                write_text(w, domain);
            }
        }
        Request::Gateway(Gateway { device, to, behind }) => {
            w.push(6);
            write_text(w, device);
            write_prefixes(w, to);
            write_prefixes(w, behind);
        }
        Request::Probe(id, sources) => {
            w.push(7);
            w.extend(id.to_be_bytes());
            w.push(sources.len() as u8);
            w.extend(sources.iter().flat_map(Ipv4Addr::octets));
        }
        Request::Tap(spec) => {
            w.push(8);
            write_tap(w, spec);
        }
        Request::Translate(translation) => {
            w.push(9);
            write_translation(w, translation);
        }
        Request::Count(tag) => {
            w.push(11);
            write_text(w, tag);
        }
        Request::Untranslate(tag) => {
            w.push(10);
            write_text(w, tag);
        }
    }
}

fn write_prefixes(w: &mut Vec<u8>, all: &[Prefix]) {
    w.extend((all.len() as u16).to_be_bytes());
    all.iter().for_each(|one| write_text(w, &one.to_string()));
}

fn read_request(kind: u8, r: &mut Reader<'_>) -> Result<Request, Refused> {
    Ok(match kind {
        0 => Request::Restore,
        1 => Request::Open(read_open(r)?),
        2 => Request::Close(r.u32()?),
        3 => {
            let spec = r.text(MAX_SPEC_BYTES)?;
            let spec: Result<JoinSpec, _> = spec.parse();
            Request::Join(spec.map_err(|e| Refused::Forbidden(e.to_string()))?)
        }
        4 => Request::Bind(r.u32()?, SocketAddrV4::new(r.address()?, r.u16()?)),
        5 => {
            let name = r.text(MAX_DEVICE_NAME)?.to_owned();
            let addresses = read_prefixes(r)?;
            let resolver = match parse_bool(r.u8()?)? {
                true => {
                    let address = r.address()?;
                    let domain = r.text(MAX_DOMAIN_BYTES)?.to_owned();
                    Some(Resolver { address, domain })
                }
                false => None,
            };
            let spec = DeviceSpec { name, addresses, resolver };
            match spec.problem() {
                Some(why) => return Err(Refused::Forbidden(why)),
                None => Request::Device(spec),
            }
        }
        6 => {
            let device = r.text(MAX_DEVICE_NAME)?.to_owned();
            let gateway = Gateway { device, to: read_prefixes(r)?, behind: read_prefixes(r)? };
            match gateway.problem() {
                Some(why) => return Err(Refused::Forbidden(why)),
                None => Request::Gateway(gateway),
            }
        }
        7 => {
            let (id, count) = (r.u32()?, usize::from(r.u8()?));
            if count > MAX_SOURCES {
                return Err(Refused::Malformed);
            }
            Request::Probe(id, (0..count).map(|_| r.address()).collect::<Result<_, _>>()?)
        }
        8 => Request::Tap(read_tap(r)?),
        9 => Request::Translate(read_translation(r)?),
        11 => Request::Count(r.text(MAX_NAME_BYTES)?.to_owned()),
        10 => Request::Untranslate(r.text(MAX_NAME_BYTES)?.to_owned()),
        _ => return Err(Refused::Malformed),
    })
}

fn read_prefixes(r: &mut Reader<'_>) -> Result<Vec<Prefix>, Refused> {
    let count = r.u16()?;
    let read = |_| r.text(MAX_SPEC_BYTES)?.parse().map_err(|_| Refused::Malformed);
    (0..count).map(read).collect()
}

fn read_open(r: &mut Reader<'_>) -> Result<Open, Refused> {
    let forbidden = |text: String| Err(Refused::Forbidden(text));
    let (name, tag) = (r.text(MAX_NAME_BYTES)?, r.text(MAX_NAME_BYTES)?);
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    if name.is_empty() || !name.chars().all(is_plain) {
        return forbidden(format!("{name:?} is not a valid tunnel name"));
    }
    if !is_synod_table(&table_name(tag)) {
        return forbidden(format!("{tag:?} is not a valid tag for Synod's firewall rules"));
    }
    let mut groups = Vec::new();
    for _ in 0..r.u16()? {
        groups.push(IpAddr::V4(r.address()?));
    }
    for _ in 0..r.u16()? {
        groups.push(IpAddr::V6(r.array::<16>()?.into()));
    }
    let ports = read_ports(r)?;
    let groups = Groups::with_broadcast(groups, ports, parse_bool(r.u8()?)?);
    let groups = groups.map_err(|e| Refused::Forbidden(e.to_string()))?;
    let groups = groups.with_lo(parse_bool(r.u8()?)?);
    let address = r.address()?;
    if !is_virtual(address) {
        return forbidden(format!("{address} is no node's virtual address"));
    }
    let capture = match r.text(MAX_NAME_BYTES)? {
        "" => None,
        mode => Some(mode.parse().map_err(Refused::Forbidden)?),
    };
    let (name, tag, idle) = (name.to_owned(), tag.to_owned(), r.u32()?);
    let tcp = match parse_bool(r.u8()?)? {
        false => None,
        true => Some(Tcp { ports: read_ports(r)?, to: r.u16()? }),
    };
    if tcp.as_ref().is_some_and(|tcp| tcp.ports.is_empty()) {
        return Err(Refused::Malformed);
    }
    Ok(Open { name, tag, groups, address, capture, idle, tcp })
}

fn write_answer(w: &mut Vec<u8>, answer: &Answer) {
    match answer {
        Answer::More => w.push(128),
        Answer::Opened { id, mode, raws, remarks } => {
            w.push(129);
            w.extend(id.to_be_bytes());
            write_text(w, mode.name());
            w.push(*raws);
            let count = remarks.len().min(MAX_TEXTS);
            w.push(count as u8);
            remarks.iter().take(count).for_each(|remark| write_text(w, remark));
        }
        Answer::Done => w.push(130),
        Answer::Restored(all) => {
            w.push(131);
            let count = all.len().min(MAX_TEXTS / 2);
            w.push(count as u8);
            for (file, restored) in all.iter().take(count) {
                write_text(w, file);
                w.push(match restored {
                    Ok(was_there) => u8::from(*was_there),
                    Err(_) => 2,
                });
                write_text(w, restored.as_ref().err().map_or("", String::as_str));
            }
        }
        Answer::Device { joins_udp } => w.extend([132, u8::from(*joins_udp)]),
        Answer::Blocked(what) => {
            w.push(133);
            write_text(w, what);
        }
        Answer::Counted(all) => {
            w.push(134);
            write_counted(w, all);
        }
        Answer::Failed(why) => {
            w.push(255);
            write_text(w, why);
        }
    }
}

fn read_answer(kind: u8, r: &mut Reader<'_>) -> Result<Answer, Refused> {
    Ok(match kind {
        128 => Answer::More,
        129 => {
            let id = r.u32()?;
            let mode = r.text(MAX_NAME_BYTES)?.parse().map_err(|_| Refused::Malformed)?;
            let raws = r.u8()?;
            let count = r.u8()?;
            let remarks = (0..count).map(|_| Ok(r.text(MAX_TEXT_BYTES)?.to_owned()));
            Answer::Opened { id, mode, raws, remarks: remarks.collect::<Result<_, _>>()? }
        }
        130 => Answer::Done,
        131 => {
            let mut all = Vec::new();
            for _ in 0..r.u8()? {
                let file = r.text(MAX_TEXT_BYTES)?.to_owned();
                let (state, why) = (r.u8()?, r.text(MAX_TEXT_BYTES)?);
                let restored =
                    if state == 2 { Err(why.to_owned()) } else { Ok(parse_bool(state)?) };
                all.push((file, restored));
            }
            Answer::Restored(all)
        }
        132 => Answer::Device { joins_udp: parse_bool(r.u8()?)? },
        133 => Answer::Blocked(r.text(MAX_TEXT_BYTES)?.to_owned()),
        134 => Answer::Counted(read_counted(r)?),
        255 => Answer::Failed(r.text(MAX_TEXT_BYTES)?.to_owned()),
        _ => return Err(Refused::Malformed),
    })
}
