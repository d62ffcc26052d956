//! What boxes tell each other: beacons on their LAN, and notices through the tunnel. Numbers are big-endian, and a list
//! follows the number of its items, in two bytes.
//!
//! ```text
//! beacon = 3 tunnel id boot:8 count:8 flags:1 mac:6 address:4 site:8 [alias] [device:4 mac:6 silence:4] signature
//! alias  = site:8 device:4 address:4 [port:2]
//! notice = 1 member:4 [site:8 is_forwarder:1 [address:4 bits:1] [device:4 slot:2]]
//! ```

use super::packet::Mac;
use ipnet::Ipv4Net;
use std::net::Ipv4Addr;

/// Earlier versions are the beacons of hosts, which have the same port.
const BEACON: u8 = 3;
const NOTICE: u8 = 1;
const IS_FORWARDER: u8 = 1;
const IS_CUT_OFF: u8 = 2;

/// Names a LAN among all of a tunnel, whichever of its boxes forwards. A host without `--lan` is a site of its own.
pub type SiteId = u64;

/// A device of another site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Far {
    /// Its site.
    pub site: SiteId,
    /// Its address there.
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
    /// Likewise devices that have spoken, each with its interface and the seconds for which it has been silent.
    pub devices: Vec<(Ipv4Addr, Mac, u32)>,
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoticedLan {
    /// Its id.
    pub site: SiteId,
    /// Whether the box forwards for it.
    pub is_forwarder: bool,
    /// Its subnets, by which a datagram's source tells its LAN.
    pub subnets: Vec<Ipv4Net>,
    /// The devices that can be reached, in order, each with its slot.
    pub devices: Vec<(Ipv4Addr, u16)>,
}

impl SiteBeacon {
    /// Encodes all but the signature.
    pub fn signed_part(&self) -> Vec<u8> {
        let mut w = vec![BEACON];
        write_list(&mut w, self.tunnel.as_bytes(), |w, byte| w.push(*byte));
        write_list(&mut w, &self.id, |w, byte| w.push(*byte));
        w.extend(self.number.0.to_be_bytes());
        w.extend(self.number.1.to_be_bytes());
        w.push(u8::from(self.is_forwarder) * IS_FORWARDER + u8::from(self.is_cut_off) * IS_CUT_OFF);
        w.extend(self.mac);
        w.extend(self.address.octets());
        w.extend(self.site.to_be_bytes());
        write_list(&mut w, &self.aliases, |w, Alias { far, address, ports }| {
            w.extend(far.site.to_be_bytes());
            w.extend(far.device.octets());
            w.extend(address.octets());
            write_list(w, ports, |w, port| w.extend(port.to_be_bytes()));
        });
        write_list(&mut w, &self.devices, |w, (device, mac, silence)| {
            w.extend(device.octets());
            w.extend(mac);
            w.extend(silence.to_be_bytes());
        });
        w
    }

    /// Parses a beacon. Returns it with its signed part and its signature, which the caller must verify.
    pub fn read(bytes: &[u8]) -> Option<(Self, &[u8], &[u8])> {
        let r = &mut Reader(bytes.strip_prefix(&[BEACON])?);
        let tunnel = String::from_utf8(r.list(Reader::u8)?).ok()?;
        let (id, number, flags) = (r.list(Reader::u8)?, (r.u64()?, r.u64()?), r.u8()?);
        let (mac, address, site) = (r.array()?, r.address()?, r.u64()?);
        let aliases = r.list(|r| {
            let far = Far { site: r.u64()?, device: r.address()? };
            Some(Alias { far, address: r.address()?, ports: r.list(Reader::u16)? })
        })?;
        let devices =
            r.list(|r| Some((r.address()?, r.array()?, u32::from_be_bytes(r.array()?))))?;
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
        };
        let (part, signature) = bytes.split_at(bytes.len() - r.0.len());
        Some((beacon, part, signature))
    }
}

impl Notice {
    /// Encodes it.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = vec![NOTICE];
        w.extend(self.member.unwrap_or(Ipv4Addr::UNSPECIFIED).octets());
        write_list(&mut w, &self.lans, |w, lan| {
            w.extend(lan.site.to_be_bytes());
            w.push(lan.is_forwarder.into());
            write_list(w, &lan.subnets, |w, subnet| {
                w.extend(subnet.addr().octets());
                w.push(subnet.prefix_len());
            });
            write_list(w, &lan.devices, |w, (device, slot)| {
                w.extend(device.octets());
                w.extend(slot.to_be_bytes());
            });
        });
        w
    }

    /// Parses a notice.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let r = &mut Reader(bytes.strip_prefix(&[NOTICE])?);
        let member = Some(r.address()?).filter(|member| !member.is_unspecified());
        let lans = r.list(|r| {
            let (site, is_forwarder) = (r.u64()?, r.u8()? != 0);
            let subnets = r.list(|r| Ipv4Net::new(r.address()?, r.u8()?).ok())?;
            let devices = r.list(|r| Some((r.address()?, r.u16()?)))?;
            Some(NoticedLan { site, is_forwarder, subnets, devices })
        })?;
        r.0.is_empty().then_some(Self { member, lans })
    }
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

    fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn address(&mut self) -> Option<Ipv4Addr> {
        self.array::<4>().map(Ipv4Addr::from)
    }

    fn list<T>(&mut self, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.u16()?).map(|_| read(self)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEVICE: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 10);

    #[test]
    fn a_beacon_has_these_bytes() {
        let far = Far { site: 9, device: DEVICE };
        let beacon = SiteBeacon {
            tunnel: "t".to_owned(),
            id: vec![7],
            number: (1, 2),
            is_forwarder: true,
            is_cut_off: false,
            mac: [2, 0, 0, 0, 0, 1],
            address: [192, 168, 1, 2].into(),
            site: 3,
            aliases: vec![Alias { far, address: [192, 168, 1, 200].into(), ports: vec![80] }],
            devices: vec![(DEVICE, [2, 0, 0, 0, 0, 9], 5)],
        };
        let bytes = b"\x03\0\x01t\0\x01\x07\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02\x01\x02\0\0\0\0\x01\xc0\xa8\x01\x02\
            \0\0\0\0\0\0\0\x03\0\x01\0\0\0\0\0\0\0\x09\xc0\xa8\x01\x0a\xc0\xa8\x01\xc8\0\x01\0\x50\
            \0\x01\xc0\xa8\x01\x0a\x02\0\0\0\0\x09\0\0\0\x05";
        assert_eq!(beacon.signed_part(), bytes);
        let signed = [&bytes[..], b"signature"].concat();
        assert_eq!(SiteBeacon::read(&signed), Some((beacon, &bytes[..], &b"signature"[..])));
        assert!((0..bytes.len()).all(|end| SiteBeacon::read(&bytes[..end]).is_none()));
    }

    #[test]
    fn a_notice_has_these_bytes() {
        let subnets = vec!["192.168.1.2/24".parse().unwrap()];
        let lan = NoticedLan { site: 3, is_forwarder: true, subnets, devices: vec![(DEVICE, 266)] };
        let notice = Notice { member: Some([10, 0, 0, 1].into()), lans: vec![lan] };
        let bytes = b"\x01\x0a\0\0\x01\0\x01\0\0\0\0\0\0\0\x03\x01\0\x01\xc0\xa8\x01\x02\x18\0\x01\xc0\xa8\x01\x0a\x01\x0a";
        assert_eq!(notice.encode(), bytes);
        assert_eq!(Notice::read(bytes), Some(notice));
        assert!((0..bytes.len()).all(|end| Notice::read(&bytes[..end]).is_none()));
    }
}
