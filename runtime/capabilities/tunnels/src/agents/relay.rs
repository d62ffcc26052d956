//! The way of an agent's datagrams to the node that sends them: a queue and a stream for each such node. An agent never waits
//! for a peer. Each message on the stream is one datagram:
//!
//! ```text
//! space id (32 bytes) | group and port (6) | destination and port (6) | payload
//! ```
//!
//! With IPv6, both addresses are 0.0.0.0 there, and follow before the payload (16 bytes each).

use super::send_here;
use crate::table::Table;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use synod_bridge::{PeerId, Stream};
use synod_capability::Host;
use synod_net::framing::{read_message, write_message};
use synod_net::{Net, Place};
use synod_udp_shim::MAX_DATAGRAM_BYTES;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

pub(crate) const STREAM: &str = "synod/tunnel-send/1";
const HEAD_BYTES: usize = 32 + 6 + 6;
/// Datagrams and bytes that wait for one node, at most.
const MAX_QUEUED: usize = 16_384;
const MAX_QUEUED_BYTES: usize = 4 << 20;
/// How long a peer may take to accept the stream or a datagram, or to send its first datagram.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// A datagram of an agent.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outgoing {
    /// The id of the agent's space.
    pub(super) space: [u8; 32],
    /// Selects the tunnel.
    pub(super) group: SocketAddr,
    /// The group, or a source that has sent to the group.
    pub(super) to: SocketAddr,
    pub(super) bytes: Vec<u8>,
}

impl Outgoing {
    pub(super) fn is_for_group(&self) -> bool {
        self.to == self.group
    }

    fn encode(&self) -> Vec<u8> {
        let (mut head, mut v6) = (self.space.to_vec(), Vec::new());
        for at in [self.group, self.to] {
            match at.ip() {
                IpAddr::V4(ip) => head.extend(ip.octets()),
                IpAddr::V6(ip) => {
                    head.extend([0; 4]);
                    v6.extend(ip.octets());
                }
            }
            head.extend(at.port().to_be_bytes());
        }
        [&head[..], &v6, &self.bytes].concat()
    }

    fn decode(message: &[u8]) -> Option<Self> {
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
        Some(Self { space: *space, group, to, bytes: rest.to_vec() })
    }
}

/// A message, and its share of the queue's bytes.
type Queued = (Vec<u8>, OwnedSemaphorePermit);

struct Queue {
    messages: Sender<Queued>,
    room: Arc<Semaphore>,
}

#[derive(Default)]
pub(crate) struct Queues(Mutex<BTreeMap<PeerId, Queue>>);

impl Queues {
    pub(super) fn send(&self, net: &Arc<Net>, place: Place, one: &Outgoing) -> Result<(), String> {
        let full = format!("too many datagrams are queued for the node {}", place.node);
        let mut all = self.0.lock();
        all.retain(|_, queue| !queue.messages.is_closed());
        let queue = all.entry(place.peer).or_insert_with(|| {
            let ((messages, waiting), net) = (channel(MAX_QUEUED), Arc::downgrade(net));
            tokio::spawn(async move {
                if let Err(e) = write_all(net, &place, waiting).await {
                    tracing::warn!("datagrams of agents have not reached {}: {e}", place.node);
                }
            });
            Queue { messages, room: Arc::new(Semaphore::new(MAX_QUEUED_BYTES)) }
        });
        let message = one.encode();
        let room = Arc::clone(&queue.room).try_acquire_many_owned(message.len() as u32);
        room.ok().and_then(|room| queue.messages.try_send((message, room)).ok()).ok_or(full)
    }
}

/// Writes until the stream ends. What waits then is lost, and the next datagram opens another stream.
async fn write_all(net: Weak<Net>, place: &Place, mut waiting: Receiver<Queued>) -> io::Result<()> {
    let Some(net) = net.upgrade() else { return Ok(()) };
    let mut stream =
        timeout(PEER_TIMEOUT, net.open_to(place, STREAM)).await?.map_err(io::Error::other)?;
    drop(net);
    loop {
        let next = tokio::select! {
            next = waiting.recv() => next,
            // The peer never writes. Noticing its restart now saves the next datagram.
            _ = stream.read_u8() => None,
        };
        let Some((message, _room)) = next else { return Ok(()) };
        timeout(PEER_TIMEOUT, write_message(&mut stream, &message)).await??;
    }
}

/// Sends the datagrams of a peer's agents, as long as the peer is a member of their spaces.
pub(crate) async fn serve(
    table: &Table,
    host: &OnceLock<Arc<dyn Host>>,
    peer: PeerId,
    mut stream: Stream,
) -> io::Result<()> {
    let max_len = HEAD_BYTES + 32 + MAX_DATAGRAM_BYTES;
    let mut message = timeout(PEER_TIMEOUT, read_message(&mut stream, max_len)).await??;
    let mut reported = None;
    loop {
        let one = Outgoing::decode(&message).ok_or(io::ErrorKind::InvalidData)?;
        let mut spaces = host.get().map(|it| it.spaces()).unwrap_or_default();
        spaces.retain(|it| it.id() == one.space && it.admits(&peer.to_bytes()));
        let sent = send_here(
            table,
            &spaces.pop().ok_or(io::ErrorKind::PermissionDenied)?,
            Some(peer),
            &one,
        );
        if let Some(why) = sent.err().filter(|why| reported.as_ref() != Some(why)) {
            tracing::warn!("nothing was sent to {} for an agent of {peer}: {why}", one.to);
            reported = Some(why);
        }
        message = read_message(&mut stream, max_len).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_bytes_with_a_whole_head_are_one_datagram() {
        for len in 0..=u8::MAX {
            let message: Vec<u8> = (0..len).map(|n| n.wrapping_mul(len)).collect();
            let again = Outgoing::decode(&message).map(|one| one.encode());
            assert_eq!(again, (message.len() >= HEAD_BYTES).then_some(message));
        }
        let [group, to] = ["[ff02::99]:7", "[fe80::1]:9"].map(|it| it.parse().unwrap());
        let one = Outgoing { space: [1; 32], group, to, bytes: vec![5] };
        assert_eq!(Outgoing::decode(&one.encode()[..HEAD_BYTES + 31]), None);
        assert_eq!(Outgoing::decode(&one.encode()), Some(one));
    }
}
