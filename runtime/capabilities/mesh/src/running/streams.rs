//! Where no UDP gets through, the datagrams of a network travel in the connection between the nodes.

use super::Running;
use crate::admission::space_shared_with;
use crate::worker::Outgoing;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::hex::hex;
use synod_bridge::{PeerId, Stream};
use synod_net::framing::{read_message, write_message};
use synod_net::{Net, receive_json, send_json};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::timeout;

/// The protocol in which they travel.
pub(crate) const STREAM: &str = "synod/network-packets/1";
/// Datagrams that wait for a stream. Others are lost, as on any path that is too slow.
const MAX_WAITING: usize = 256;
/// Bytes of a datagram, at most.
const MAX_DATAGRAM: usize = 2048;
/// A stream that nobody needs for so long is closed.
const IDLE: Duration = Duration::from_secs(60);

/// What the sender says first.
#[derive(Debug, Serialize, Deserialize)]
struct Hello {
    /// The space's id.
    space: String,
    network: String,
}

/// Returns the two ends of the queue for a network's datagrams.
pub(crate) fn queue() -> (Sender<Outgoing>, Receiver<Outgoing>) {
    channel(MAX_WAITING)
}

/// Sends datagrams by streams to their members, until the network is closed.
pub(crate) async fn carry(
    running: Weak<Running>,
    net: Arc<Net>,
    mut datagrams: Receiver<Outgoing>,
) {
    let mut streams: HashMap<PeerId, Sender<Vec<u8>>> = HashMap::new();
    while let Some((key, datagram)) = datagrams.recv().await {
        let Some(running) = running.upgrade() else { return };
        let members = running.members();
        let Some(peer) = members.iter().find(|claim| claim.key == key).map(|claim| claim.peer)
        else {
            continue;
        };
        let open = || {
            let (sender, receiver) = channel(MAX_WAITING);
            let hello = Hello { space: hex(&running.space), network: running.config.name.clone() };
            let net = Arc::clone(&net);
            tokio::spawn(async move {
                if let Err(e) = write(&net, peer, hello, receiver).await {
                    tracing::debug!("a stream for a private network has ended: {e}");
                }
            });
            sender
        };
        let stream = streams.entry(peer).or_insert_with(open);
        if let Err(TrySendError::Closed(datagram)) = stream.try_send(datagram) {
            *stream = open();
            // There is room in a new one.
            drop(stream.try_send(datagram));
        }
    }
}

async fn write(
    net: &Net,
    peer: PeerId,
    hello: Hello,
    mut datagrams: Receiver<Vec<u8>>,
) -> io::Result<()> {
    let bridge = net.bridge().ok_or_else(|| io::Error::other("there is no network"))?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    send_json(&mut stream, &hello).await?;
    while let Ok(Some(datagram)) = timeout(IDLE, datagrams.recv()).await {
        write_message(&mut stream, &datagram).await?;
    }
    Ok(())
}

/// Takes the datagrams that a member sends by a stream. `find` returns a network of a space.
pub(crate) async fn serve(
    net: &Net,
    peer: PeerId,
    mut stream: Stream,
    find: impl Fn([u8; 32], &str) -> io::Result<Arc<Running>>,
) -> io::Result<()> {
    let hello: Hello = receive_json(&mut stream).await?;
    let id = space_shared_with(peer, &hello.space, net)?;
    loop {
        let datagram = read_message(&mut stream, MAX_DATAGRAM).await?;
        // Looked up each time, so that a stream keeps no network open.
        find(id, &hello.network)?.worker.deliver(datagram);
    }
}
