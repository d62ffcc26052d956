//! A datagram of an agent, as a message to the node that sends it:
//!
//! ```text
//! space id (32 bytes) | group and port (6) | destination and port (6) | payload
//! ```
//!
//! With IPv6, both addresses are 0.0.0.0 there, and follow before the payload (16 bytes each).

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use synod_udp_shim::{AgentDatagram, MAX_DATAGRAM_BYTES};

const HEAD_BYTES: usize = 32 + 6 + 6;
pub(super) const MAX_BYTES: usize = HEAD_BYTES + 32 + MAX_DATAGRAM_BYTES;

/// The id of an agent's space.
pub(super) type SpaceId = [u8; 32];

pub(super) fn encode(space: &SpaceId, one: &AgentDatagram) -> Vec<u8> {
    let (mut message, mut v6) = (Vec::with_capacity(HEAD_BYTES + one.bytes.len()), Vec::new());
    message.extend(space);
    for at in [one.group, one.to] {
        match at.ip() {
            IpAddr::V4(ip) => message.extend(ip.octets()),
            IpAddr::V6(ip) => {
                message.extend([0; 4]);
                v6.extend(ip.octets());
            }
        }
        message.extend(at.port().to_be_bytes());
    }
    message.extend(v6);
    message.extend(&one.bytes);
    message
}

pub(super) fn decode(message: &[u8]) -> Option<(SpaceId, AgentDatagram)> {
    let (space, rest) = message.split_first_chunk()?;
    let (group, rest) = rest.split_first_chunk()?;
    let (to, mut rest) = rest.split_first_chunk()?;
    let is_v6 = group[..4] == [0; 4];
    let mut address = |&[a, b, c, d, high, low]: &[u8; 6]| {
        let ip = match is_v6 {
            true => IpAddr::from(*rest.split_off(..16)?.first_chunk::<16>()?),
            false => Ipv4Addr::new(a, b, c, d).into(),
        };
        Some(SocketAddr::new(ip, u16::from_be_bytes([high, low])))
    };
    let (group, to) = (address(group)?, address(to)?);
    Some((*space, AgentDatagram { capturer: None, group, to, bytes: rest.to_vec() }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_bytes_with_a_whole_head_are_one_datagram() {
        for len in 0..=u8::MAX {
            let message: Vec<u8> = (0..len).map(|n| n.wrapping_mul(len)).collect();
            let again = decode(&message).map(|(space, one)| encode(&space, &one));
            assert_eq!(again, (message.len() >= HEAD_BYTES).then_some(message));
        }
        let [group, to] = ["[ff02::99]:7", "[fe80::1]:9"].map(|it| it.parse().unwrap());
        let one = AgentDatagram { capturer: None, group, to, bytes: vec![5] };
        let message = encode(&[1; 32], &one);
        assert_eq!(decode(&message[..HEAD_BYTES + 31]), None);
        assert_eq!(decode(&message), Some(([1; 32], one)));
    }
}
