//! What boxes tell each other: beacons on their LAN, and notices through the tunnel. Numbers are big-endian, and a list
//! follows the number of its items, in two bytes.
//!
//! ```text
//! beacon = (3 / 4) tunnel id boot:8 count:8 flags:1 mac:6 address:4 site:8 [alias] [spoken] +(rules:4) signature
//! alias  = site:8 device:4 address:4 [port:2] +(id is_offer:1 [description:4])
//! spoken = device:4 mac:6 silence:4 +(number:2)
//! id     = mac:6 number:2                       all zero if there is none
//! notice = (1 / 2) member:4 [lan]
//! lan    = site:8 is_forwarder:1 [address:4 bits:1] [device:4 slot:2 +(id name)]
//!          +(tells_aliases:1 [site:8 device:4 alias:4] [callback:4 port:2] [proxied:4 port:2])
//! ```
//!
//! Only the later version of each has the parts marked with `+`.

use super::device_id::DeviceId;
use super::packet::Mac;
use ipnet::Ipv4Net;
use std::net::{Ipv4Addr, SocketAddrV4};

/// Earlier versions are the beacons of hosts, which have the same port.
const BEACON: u8 = 3;
const NOTICE: u8 = 1;
const IS_FORWARDER: u8 = 1;
const IS_CUT_OFF: u8 = 2;

/// Bytes of a device's name, at most.
const MAX_DEVICE_NAME_BYTES: usize = 64;
const NO_ID: DeviceId = DeviceId { mac: [0; 6], number: 0 };

/// The version of a beacon or a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// That of 0.3.0, which knows devices only by their addresses.
    Addresses = 0,
    /// The next version, with their ids.
    Ids = 1,
}

/// Names a LAN among all of a tunnel, whichever of its boxes forwards. A host without `--lan` is a site of its own.
pub type SiteId = u64;

/// A device of another site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Far {
    /// Its site.
    pub site: SiteId,
    /// Its address there; 0.0.0.0 since another device has got that.
    pub device: Ipv4Addr,
}

/// The address of a far device on a LAN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alias {
    /// The device.
    pub far: Far,
    /// Its address here.
    pub address: Ipv4Addr,
    /// The ports of the HTTP servers that it has announced by SSDP or WS-Discovery.
    pub ports: Vec<u16>,
    /// The digests of the ports and paths in these announcements.
    pub descriptions: Vec<u32>,
    /// The device's id, if its box has told one.
    pub id: Option<DeviceId>,
    /// Whether no device is known at the far address, and the alias has never been used. Such an alias yields to others.
    pub is_offer: bool,
}

impl Alias {
    pub(super) fn new(far: Far, address: Ipv4Addr) -> Self {
        Self {
            far,
            address,
            ports: Vec::new(),
            descriptions: Vec::new(),
            id: None,
            is_offer: false,
        }
    }
}

/// A device that has spoken on the tunnel, in a [`SiteBeacon`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spoken {
    pub(super) address: Ipv4Addr,
    pub(super) mac: Mac,
    /// In seconds.
    pub(super) silence: u32,
    pub(super) number: Option<u16>,
}

/// A box's sign of life on its LAN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteBeacon {
    /// The tunnel's name.
    pub tunnel: String,
    /// The node's id.
    pub id: Vec<u8>,
    /// A number that is greater after each restart of the node, and one that is greater for each beacon.
    pub number: (u64, u64),
    /// Whether it forwards for this LAN.
    pub is_forwarder: bool,
    /// Whether it reaches no other site.
    pub is_cut_off: bool,
    /// The hardware address of its interface.
    pub mac: Mac,
    /// Its address.
    pub address: Ipv4Addr,
    /// The LAN's id.
    pub site: SiteId,
    /// Some of the forwarder's aliases, for the box that will take its place. Its next beacons have the others.
    pub aliases: Vec<Alias>,
    /// Likewise devices that have spoken.
    pub devices: Vec<Spoken>,
    /// The digest of the owner's rules at this box.
    pub rules: Option<u32>,
}

/// What a box tells the boxes of other sites.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notice {
    /// Its address in the private network, if it has one.
    pub member: Option<Ipv4Addr>,
    /// Its LANs.
    pub lans: Vec<NoticedLan>,
}

/// A LAN in a [`Notice`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NoticedLan {
    /// Its id.
    pub site: SiteId,
    /// Whether the box forwards for it.
    pub is_forwarder: bool,
    /// Its subnets, by which a datagram's source tells its LAN.
    pub subnets: Vec<Ipv4Net>,
    /// The devices that can be reached, in the order of their addresses.
    pub devices: Vec<NoticedDevice>,
    /// Whether the LAN has aliases, and the notice has a version that tells them.
    pub tells_aliases: bool,
    /// The aliases there, which other boxes put into the URLs that they send.
    pub aliases: Vec<(Far, Ipv4Addr)>,
    /// Where its devices take events of UPnP.
    pub callbacks: Vec<SocketAddrV4>,
    /// The callbacks of other sites whose events the box translates, by their aliases.
    pub proxied: Vec<SocketAddrV4>,
}

/// A device in a [`Notice`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoticedDevice {
    pub(super) address: Ipv4Addr,
    pub(super) slot: u16,
    pub(super) id: Option<DeviceId>,
    pub(super) name: String,
}

impl NoticedLan {
    pub(super) fn device(&self, address: Ipv4Addr) -> Option<&NoticedDevice> {
        self.devices.get(self.devices.binary_search_by_key(&address, |it| it.address).ok()?)
    }
}

/// A name that a device has chosen, without what could steer a terminal or reorder a line.
pub(super) fn plain_name(bytes: &[u8]) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || c.is_ascii_graphic() || c == ' ';
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_DEVICE_NAME_BYTES)]);
    text.chars().map(|c| if is_plain(c) { c } else { '?' }).collect()
}

/// FNV-1a. Digests are stored and sent, so they must be the same in each release.
pub(super) fn digest(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

impl SiteBeacon {
    /// Encodes all but the signature.
    pub fn signed_part(&self, format: Format) -> Vec<u8> {
        let (mut w, has_ids) = (vec![BEACON + format as u8], format == Format::Ids);
        write_list(&mut w, self.tunnel.as_bytes(), |w, byte| w.push(*byte));
        write_list(&mut w, &self.id, |w, byte| w.push(*byte));
        w.extend(self.number.0.to_be_bytes());
        w.extend(self.number.1.to_be_bytes());
        w.push(u8::from(self.is_forwarder) * IS_FORWARDER + u8::from(self.is_cut_off) * IS_CUT_OFF);
        w.extend(self.mac);
        w.extend(self.address.octets());
        w.extend(self.site.to_be_bytes());
        write_list(&mut w, &self.aliases, |w, alias| {
            write_alias(w, &(alias.far, alias.address));
            write_list(w, &alias.ports, |w, port| w.extend(port.to_be_bytes()));
            if has_ids {
                write_id(w, alias.id);
                w.push(alias.is_offer.into());
                write_list(w, &alias.descriptions, |w, it| w.extend(it.to_be_bytes()));
            }
        });
        write_list(&mut w, &self.devices, |w, Spoken { address, mac, silence, number }| {
            w.extend(address.octets());
            w.extend(mac);
            w.extend(silence.to_be_bytes());
            if has_ids {
                w.extend(number.unwrap_or_default().to_be_bytes());
            }
        });
        if has_ids {
            w.extend(self.rules.unwrap_or_default().to_be_bytes());
        }
        w
    }

    /// Parses a beacon. Returns it with its signed part and its signature, which the caller must verify.
    pub fn read(bytes: &[u8]) -> Option<(Self, &[u8], &[u8])> {
        let r = &mut Reader(bytes);
        let has_ids = r.has_ids(BEACON)?;
        let tunnel = String::from_utf8(r.list(Reader::u8)?).ok()?;
        let (id, number, flags) = (r.list(Reader::u8)?, (r.u64()?, r.u64()?), r.u8()?);
        let (mac, address, site) = (r.array()?, r.address()?, r.u64()?);
        let aliases = r.list(|r| {
            let (far, address) = r.alias()?;
            let mut alias = Alias { ports: r.list(Reader::u16)?, ..Alias::new(far, address) };
            if has_ids {
                (alias.id, alias.is_offer) = (known(r.id()?), r.u8()? != 0);
                alias.descriptions = r.list(Reader::u32)?;
            }
            Some(alias)
        })?;
        let devices = r.list(|r| {
            let (address, mac, silence) = (r.address()?, r.array()?, r.u32()?);
            Some(Spoken {
                address,
                mac,
                silence,
                number: if has_ids { Some(r.u16()?) } else { None },
            })
        })?;
        let rules = if has_ids { Some(r.u32()?) } else { None };
        let (is_forwarder, is_cut_off) = (flags & IS_FORWARDER != 0, flags & IS_CUT_OFF != 0);
        let beacon = Self {
            tunnel,
            id,
            number,
            is_forwarder,
            is_cut_off,
            mac,
            address,
            site,
            aliases,
            devices,
            rules,
        };
        let (part, signature) = bytes.split_at(bytes.len() - r.0.len());
        Some((beacon, part, signature))
    }
}

impl Notice {
    /// Encodes it.
    pub fn encode(&self, format: Format) -> Vec<u8> {
        let (mut w, has_ids) = (vec![NOTICE + format as u8], format == Format::Ids);
        w.extend(self.member.unwrap_or(Ipv4Addr::UNSPECIFIED).octets());
        write_list(&mut w, &self.lans, |w, lan| {
            w.extend(lan.site.to_be_bytes());
            w.push(lan.is_forwarder.into());
            write_list(w, &lan.subnets, |w, subnet| {
                w.extend(subnet.addr().octets());
                w.push(subnet.prefix_len());
            });
            write_list(w, &lan.devices, |w, NoticedDevice { address, slot, id, name }| {
                w.extend(address.octets());
                w.extend(slot.to_be_bytes());
                if has_ids {
                    write_id(w, *id);
                    write_list(w, name.as_bytes(), |w, byte| w.push(*byte));
                }
            });
            if has_ids {
                w.push(lan.tells_aliases.into());
                write_list(w, &lan.aliases, write_alias);
                for sockets in [&lan.callbacks, &lan.proxied] {
                    write_list(w, sockets, |w, socket| {
                        w.extend(socket.ip().octets());
                        w.extend(socket.port().to_be_bytes());
                    });
                }
            }
        });
        w
    }

    /// Parses a notice.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let r = &mut Reader(bytes);
        let has_ids = r.has_ids(NOTICE)?;
        let member = Some(r.address()?).filter(|member| !member.is_unspecified());
        let lans = r.list(|r| {
            let (site, is_forwarder) = (r.u64()?, r.u8()? != 0);
            let subnets = r.list(|r| Ipv4Net::new(r.address()?, r.u8()?).ok())?;
            let devices = r.list(|r| {
                let (address, slot) = (r.address()?, r.u16()?);
                let (id, name) = match has_ids {
                    true => (known(r.id()?), plain_name(&r.list(Reader::u8)?)),
                    false => (None, String::new()),
                };
                Some(NoticedDevice { address, slot, id, name })
            })?;
            let mut lan =
                NoticedLan { site, is_forwarder, subnets, devices, ..NoticedLan::default() };
            if has_ids {
                (lan.tells_aliases, lan.aliases) = (r.u8()? != 0, r.list(Reader::alias)?);
                (lan.callbacks, lan.proxied) = (r.list(Reader::socket)?, r.list(Reader::socket)?);
            }
            Some(lan)
        })?;
        r.0.is_empty().then_some(Self { member, lans })
    }
}

fn known(id: DeviceId) -> Option<DeviceId> {
    (id != NO_ID).then_some(id)
}

fn write_id(w: &mut Vec<u8>, id: Option<DeviceId>) {
    let DeviceId { mac, number } = id.unwrap_or(NO_ID);
    w.extend(mac);
    w.extend(number.to_be_bytes());
}

fn write_alias(w: &mut Vec<u8>, (far, address): &(Far, Ipv4Addr)) {
    w.extend(far.site.to_be_bytes());
    w.extend(far.device.octets());
    w.extend(address.octets());
}

fn write_list<T>(w: &mut Vec<u8>, items: &[T], write: impl Fn(&mut Vec<u8>, &T)) {
    let count = u16::try_from(items.len()).unwrap_or(u16::MAX);
    w.extend(count.to_be_bytes());
    items.iter().take(count.into()).for_each(|item| write(w, item));
}

struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*taken)
    }

    fn u8(&mut self) -> Option<u8> {
        self.array().map(|[byte]| byte)
    }

    fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn address(&mut self) -> Option<Ipv4Addr> {
        self.array::<4>().map(Ipv4Addr::from)
    }

    /// Reads a version, which is `first` or the next.
    fn has_ids(&mut self, first: u8) -> Option<bool> {
        self.u8()?.checked_sub(first).filter(|it| *it <= 1).map(|it| it == 1)
    }

    fn id(&mut self) -> Option<DeviceId> {
        Some(DeviceId { mac: self.array()?, number: self.u16()? })
    }

    fn alias(&mut self) -> Option<(Far, Ipv4Addr)> {
        Some((Far { site: self.u64()?, device: self.address()? }, self.address()?))
    }

    fn socket(&mut self) -> Option<SocketAddrV4> {
        Some(SocketAddrV4::new(self.address()?, self.u16()?))
    }

    fn list<T>(&mut self, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.u16()?).map(|_| read(self)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEVICE: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 10);
    const ID: DeviceId = DeviceId { mac: [2, 0, 0, 0, 0, 9], number: 7 };

    #[test]
    fn a_beacon_has_these_bytes() {
        let far = Far { site: 9, device: DEVICE };
        let mut beacon = SiteBeacon {
            tunnel: "t".to_owned(),
            id: vec![7],
            number: (1, 2),
            is_forwarder: true,
            is_cut_off: false,
            mac: [2, 0, 0, 0, 0, 1],
            address: [192, 168, 1, 2].into(),
            site: 3,
            aliases: vec![Alias { ports: vec![80], ..Alias::new(far, [192, 168, 1, 200].into()) }],
            devices: vec![Spoken { address: DEVICE, mac: ID.mac, silence: 5, number: None }],
            rules: None,
        };
        let bytes = b"\x03\0\x01t\0\x01\x07\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02\x01\x02\0\0\0\0\x01\xc0\xa8\x01\x02\
            \0\0\0\0\0\0\0\x03\0\x01\0\0\0\0\0\0\0\x09\xc0\xa8\x01\x0a\xc0\xa8\x01\xc8\0\x01\0\x50\
            \0\x01\xc0\xa8\x01\x0a\x02\0\0\0\0\x09\0\0\0\x05";
        assert_eq!(beacon.signed_part(Format::Addresses), bytes);
        let signed = [&bytes[..], b"signature"].concat();
        assert_eq!(
            SiteBeacon::read(&signed),
            Some((beacon.clone(), &bytes[..], &b"signature"[..]))
        );
        assert!((0..bytes.len()).all(|end| SiteBeacon::read(&bytes[..end]).is_none()));

        (beacon.aliases[0].id, beacon.aliases[0].descriptions) = (Some(ID), vec![digest(b"a")]);
        (beacon.devices[0].number, beacon.rules) = (Some(7), Some(8));
        let (start, devices) = bytes[1..].split_at(bytes.len() - 17);
        let bytes = [
            b"\x04",
            start,
            b"\x02\0\0\0\0\x09\0\x07\0\0\x01\xe4\x0c\x29\x2c",
            devices,
            b"\0\x07\0\0\0\x08",
        ]
        .concat();
        assert_eq!(beacon.signed_part(Format::Ids), bytes);
        assert_eq!(SiteBeacon::read(&bytes).unwrap().0, beacon);
        assert!((0..bytes.len()).all(|end| SiteBeacon::read(&bytes[..end]).is_none()));
    }

    #[test]
    fn a_notice_has_these_bytes() {
        let subnets = vec!["192.168.1.2/24".parse().unwrap()];
        let lan = NoticedLan {
            site: 3,
            is_forwarder: true,
            subnets,
            devices: vec![NoticedDevice {
                address: DEVICE,
                slot: 266,
                id: None,
                name: String::new(),
            }],
            ..NoticedLan::default()
        };
        let mut notice = Notice { member: Some([10, 0, 0, 1].into()), lans: vec![lan] };
        let bytes = b"\x01\x0a\0\0\x01\0\x01\0\0\0\0\0\0\0\x03\x01\0\x01\xc0\xa8\x01\x02\x18\0\x01\xc0\xa8\x01\x0a\x01\x0a";
        assert_eq!(notice.encode(Format::Addresses), bytes);
        assert_eq!(Notice::read(bytes), Some(notice.clone()));
        assert!((0..bytes.len()).all(|end| Notice::read(&bytes[..end]).is_none()));

        let lan = &mut notice.lans[0];
        (lan.devices[0].id, lan.devices[0].name) = (Some(ID), "tv".to_owned());
        (lan.tells_aliases, lan.aliases) = (true, vec![(Far { site: 9, device: DEVICE }, DEVICE)]);
        lan.callbacks = vec![SocketAddrV4::new(DEVICE, 80)];
        assert_eq!(notice.encode(Format::Addresses), bytes);
        let more = b"\x02\0\0\0\0\x09\0\x07\0\x02tv\x01\0\x01\0\0\0\0\0\0\0\x09\xc0\xa8\x01\x0a\xc0\xa8\x01\x0a\
            \0\x01\xc0\xa8\x01\x0a\0\x50\0\0";
        let bytes = [b"\x02", &bytes[1..], more].concat();
        assert_eq!(notice.encode(Format::Ids), bytes);
        assert_eq!(Notice::read(&bytes), Some(notice));
        assert!((0..bytes.len()).all(|end| Notice::read(&bytes[..end]).is_none()));
    }
}
