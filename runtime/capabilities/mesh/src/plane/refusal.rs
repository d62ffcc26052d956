//! What a host without IPv6 answers to packets for the address that it would have. Members cannot know that it lacks it, and
//! their programs try IPv4 only once they are refused.

use crate::offload::checksum::{add, fold};

const HEADER: usize = 40;
const ICMP6: u8 = 58;
/// Types of ICMPv6 below this are errors.
const FIRST_INFORMATION: u8 = 128;
/// Destination unreachable, since that is prohibited: the one that TCP does not wait out (RFC 4443).
const PROHIBITED: [u8; 8] = [1, 1, 0, 0, 0, 0, 0, 0];
/// Bytes of the packet that are returned, by which its sender finds the socket.
const QUOTED: usize = 256;

/// Returns the answer to a packet of IPv6. An error gets none.
pub(super) fn refusal(packet: &[u8]) -> Option<Vec<u8>> {
    let (header, payload) = packet.split_first_chunk::<HEADER>()?;
    if header[6] == ICMP6 && *payload.first()? < FIRST_INFORMATION {
        return None;
    }
    let quoted = &packet[..packet.len().min(QUOTED)];
    let [high, low] = ((PROHIBITED.len() + quoted.len()) as u16).to_be_bytes();
    let start = [0x60, 0, 0, 0, high, low, ICMP6, 64];
    let mut answer = [&start, &header[24..], &header[8..24], &PROHIBITED, quoted].concat();
    // The addresses, which the pseudo header begins with, come right before the message.
    let sum = !fold(add(add(0, &[high, low, 0, ICMP6]), &answer[8..]));
    answer[HEADER + 2..HEADER + 4].copy_from_slice(&sum.to_be_bytes());
    Some(answer)
}
