//! Sends consecutive datagrams of another host's application as one packet, by generic segmentation offload (GSO). The
//! kernel splits it at the receiving sockets, which costs little more than one datagram.
//!
//! A raw socket cannot do that, and a UDP socket sends from the port that it is bound to, which applications here could
//! then not use. So one UDP socket, on a port that the kernel chose, sends all batches, and a rule sets their ports.
//! The source port arrives as the destination port, and the destination port as a number in the traffic class.

use super::rules::MARK;
use super::set_transparent;
use crate::join::{MAX_DATAGRAM_BYTES, RECEIVE_BUFFER_BYTES};
use crate::sys::{self, GsoBatch};
use crate::tunnel::{Family, Groups};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, IoSlice};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsFd;

/// The mark of a batch that was sent.
const SENT: u32 = MARK - 2;
/// The mark of a batch whose ports are set.
const PORTS_SET: u32 = MARK - 1;
/// Ports that the traffic class can distinguish: it has six bits (RFC 2474).
const MAX_PORTS: usize = 64;

/// Matches what Synod delivers for other hosts, in batches or not.
pub(super) fn own_marks() -> String {
    format!("meta mark {SENT}-{MARK}")
}

/// The rule that sets the ports of what this port sends, before conntrack.
pub(super) fn set_ports_rule(ip: &str, from: u16, to: &Groups) -> String {
    let numbers = ports(to).enumerate().map(|(n, port)| format!("{n} : {port}"));
    let numbers: Vec<String> = numbers.collect();
    format!(
        "meta mark {SENT} udp sport {from} udp sport set udp dport udp dport set {ip} dscp map {{ {} }} \
         {ip} dscp set 0 meta mark set {PORTS_SET} notrack accept\n",
        numbers.join(", ")
    )
}

/// The ports to which batches can be sent.
fn ports(to: &Groups) -> impl Iterator<Item = u16> {
    to.ports().iter().flat_map(|ports| ports.first()..=ports.last()).take(MAX_PORTS)
}

#[derive(Debug)]
pub(super) struct GsoSender {
    socket: Socket,
    ports: Vec<u16>,
}

/// Opens a socket for batches. As for [raw sockets](super::interface_sender::raw), its mark cannot be removed without
/// CAP_NET_RAW.
pub(super) fn socket(family: Family, at: SocketAddr) -> io::Result<Socket> {
    let domain = if family == Family::V6 { Domain::IPV6 } else { Domain::IPV4 };
    let socket = Socket::new(domain, Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
    set_transparent(&socket, family)?;
    socket.set_mark(SENT)?;
    socket.bind(&at.into())?;
    socket.set_send_buffer_size(RECEIVE_BUFFER_BYTES)?;
    Ok(socket)
}

impl GsoSender {
    pub(super) fn new(socket: Socket, to: &Groups) -> Self {
        Self { socket, ports: ports(to).collect() }
    }

    /// The number of datagrams, from the first on, that can be one batch; 1 if the first has to be sent alone.
    pub(super) fn run(&self, datagrams: &[Foreign<'_>]) -> usize {
        let Some(first) = datagrams.first() else { return 0 };
        // With IPv4 the raw socket tells the rules to capture replies to a source. With IPv6 all replies are captured.
        let is_plain = first.to.ip().is_multicast() && !(first.is_led && first.to.is_ipv4());
        if !is_plain || first.source.port() == 0 || !self.ports.contains(&first.to.port()) {
            return 1;
        }
        let what = |one: &Foreign<'_>| (one.source, one.to, one.ttl, one.is_led);
        let same =
            datagrams.iter().take(MAX_GSO_DATAGRAMS).take_while(|one| what(one) == what(first));
        gso_run(&same.map(|one| one.bytes).collect::<Vec<_>>())
    }

    /// Sends a batch on an interface. This fails if the kernel requires single datagrams, as for those that are longer
    /// than the interface's MTU.
    pub(super) fn send(&self, run: &[Foreign<'_>], interface: u32) -> io::Result<()> {
        let [first, ..] = run else { return Ok(()) };
        let number = self.ports.iter().position(|port| *port == first.to.port());
        let number = number.ok_or(io::ErrorKind::InvalidInput)? as u8;
        let datagrams: Vec<_> = run.iter().map(|one| IoSlice::new(one.bytes)).collect();
        let batch = GsoBatch {
            datagrams: &datagrams,
            len: first.bytes.len() as u16,
            to: SocketAddr::new(first.to.ip(), first.source.port()),
            from: Some((interface, first.source.ip())),
            ttl: first.ttl,
            traffic_class: number << 2,
        };
        sys::send_gso(self.socket.as_fd(), &batch)
    }
}

/// Datagrams in one GSO packet, at most (`UDP_MAX_SEGMENTS`).
pub(super) const MAX_GSO_DATAGRAMS: usize = 64;

/// The number of datagrams, from the first on, that fit in one GSO packet. They have equal lengths; only the last may
/// be shorter.
pub(crate) fn gso_run(datagrams: &[&[u8]]) -> usize {
    let Some(len) = datagrams.first().map(|bytes| bytes.len()).filter(|len| *len > 0) else {
        return datagrams.len().min(1);
    };
    let most = (MAX_DATAGRAM_BYTES / len).clamp(1, MAX_GSO_DATAGRAMS).min(datagrams.len());
    let same = datagrams[..most].iter().take_while(|bytes| bytes.len() == len).count();
    let ends_shorter =
        datagrams[..most].get(same).is_some_and(|bytes| (1..len).contains(&bytes.len()));
    same + usize::from(ends_shorter)
}

/// Sends a [run](gso_run) as one packet, with a time-to-live or else 0. Returns false if its datagrams have to be sent one by
/// one.
pub(crate) fn send_as_one(socket: &UdpSocket, (to, ttl): (SocketAddr, u8), run: &[&[u8]]) -> bool {
    let [first, _, ..] = run else { return false };
    let parts: Vec<IoSlice<'_>> = run.iter().map(|bytes| IoSlice::new(bytes)).collect();
    let len = u16::try_from(first.len()).unwrap_or(u16::MAX);
    let batch = GsoBatch { datagrams: &parts, len, to, from: None, ttl, traffic_class: 0 };
    sys::send_gso(socket.as_fd(), &batch).is_ok()
}

/// A datagram of another host.
#[derive(Clone, Copy, Debug)]
pub struct Foreign<'a> {
    /// The source.
    pub source: SocketAddr,
    /// The destination: a group, or an application of this host.
    pub to: SocketAddr,
    /// The payload.
    pub bytes: &'a [u8],
    /// The time-to-live that it was sent with.
    pub ttl: u8,
    /// Whether to capture what applications here send to its source.
    pub is_led: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn datagrams_of_one_length_are_one_piece() {
        let piece = |lens: &[usize]| {
            let all: Vec<Vec<u8>> = lens.iter().map(|len| vec![0; *len]).collect();
            gso_run(&all.iter().map(|bytes| &bytes[..]).collect::<Vec<_>>())
        };
        assert_eq!(piece(&[]), 0);
        assert_eq!(piece(&[0, 0]), 1, "there is no piece of nothing");
        assert_eq!(piece(&[5, 5, 5, 6]), 3);
        assert_eq!(piece(&[5, 5, 2, 5]), 3, "the last may be shorter");
        assert_eq!(piece(&[5, 5, 0]), 2);
        assert_eq!(piece(&[5, 6]), 1);
        assert_eq!(piece(&[1400; 100]), 46, "no more than a datagram has bytes");
        assert_eq!(piece(&[100; 100]), MAX_GSO_DATAGRAMS);
        assert_eq!(piece(&[65_507, 65_507]), 1);
        assert_eq!(piece(&[40_000, 30_000]), 1);
    }
}
