//! Where no UDP gets through, the datagrams of a network travel in the connection between the nodes.

use super::Running;
use crate::admission::space_shared_with;
use crate::plane::{Reason, is_data};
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
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The protocol in which they travel.
pub(crate) const STREAM: &str = "synod/network-packets/1";
/// Datagrams that wait for a stream. Others are lost, as on any path that is too slow.
const MAX_WAITING: usize = 4096;
/// Their bytes, for each member: a burst of small ones fits, and large ones do not wait for long.
const MAX_WAITING_BYTES: usize = 512 << 10;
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
    /// Whether it accepts no direct path. It is not in its claim, which 0.2.0 would not read then.
    #[serde(default)]
    relay_only: bool,
}

/// A datagram, and its share of the bytes that may wait.
type Waiting = (Vec<u8>, OwnedSemaphorePermit);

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
    let mut streams: HashMap<PeerId, (Sender<Waiting>, Arc<Semaphore>)> = HashMap::new();
    while let Some((key, datagram)) = datagrams.recv().await {
        let Some(running) = running.upgrade() else { return };
        let drops = running.worker.drops();
        let peer = running.members.lock().iter().find(|it| it.key == key).map(|it| it.peer);
        let Some(peer) = peer else {
            drops.add(Reason::NoMember, is_data(&datagram).into());
            continue;
        };
        let open = || {
            let (sender, mut receiver) = channel(MAX_WAITING);
            let hello = Hello {
                space: hex(&running.space),
                network: running.config.name.clone(),
                relay_only: running.config.relay_only,
            };
            let (net, drops) = (Arc::clone(&net), drops.clone());
            tokio::spawn(async move {
                if let Err(e) = write(&net, peer, hello, &mut receiver).await {
                    tracing::debug!("a stream for a private network has ended: {e}");
                }
                receiver.close();
                while let Ok((datagram, _)) = receiver.try_recv() {
                    drops.add(Reason::StreamFull, is_data(&datagram).into());
                }
            });
            (sender, Arc::new(Semaphore::new(MAX_WAITING_BYTES)))
        };
        let stream = streams.entry(peer).or_insert_with(open);
        if stream.0.is_closed() {
            *stream = open();
        }
        let (sender, room) = stream;
        let share = Arc::clone(room).try_acquire_many_owned(datagram.len() as u32);
        if !share.is_ok_and(|share| sender.try_send((datagram, share)).is_ok()) {
            drops.add(Reason::StreamFull, 1);
        }
    }
}

impl Running {
    /// Notes what a member says of itself, so that it is not looked for where it does not listen.
    fn note_relay_only(&self, peer: PeerId, is_relay_only: bool) {
        let mut all = self.relay_only.lock();
        let has_changed = if is_relay_only { all.insert(peer) } else { all.remove(&peer) };
        if has_changed {
            self.wanted.notify_one();
        }
    }

    /// Whether a member accepts no direct path. One that is not connected could not say that this has ended.
    pub(super) fn is_relay_only(&self, net: &Net, peer: PeerId) -> bool {
        self.relay_only.lock().contains(&peer) && net.is_connected(&peer.to_bytes())
    }
}

async fn write(
    net: &Net,
    peer: PeerId,
    hello: Hello,
    datagrams: &mut Receiver<Waiting>,
) -> io::Result<()> {
    let bridge = net.bridge().ok_or_else(|| io::Error::other("there is no network"))?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    send_json(&mut stream, &hello).await?;
    while let Ok(Some((datagram, _share))) = timeout(IDLE, datagrams.recv()).await {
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
        let running = find(id, &hello.network)?;
        running.note_relay_only(peer, hello.relay_only);
        running.worker.deliver(datagram);
    }
}
