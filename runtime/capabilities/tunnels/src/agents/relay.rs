//! The way of an agent's datagrams to the node that sends them: a queue and a stream for each such node.
//!
//! The answers of one batch are written together, and those that arrive together are sent together. An agent that answers
//! faster than the stream carries waits for room in the queue, but not for a peer that takes nothing.

use super::here::Exit;
use super::message::{self, SpaceId};
use crate::table::Table;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use synod_bridge::{PeerId, Stream};
use synod_capability::Host;
use synod_net::framing::{has_message, push_message, read_message};
use synod_net::{Net, Place};
use synod_udp_shim::{AgentDatagram, Unsent, UnsentCount};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

pub(crate) const STREAM: &str = "synod/tunnel-send/1";
/// Bytes that wait for one node, at most.
const MAX_QUEUED_BYTES: usize = 4 << 20;
/// A write ends with the message that passes this size. A read has no more.
const CHUNK_BYTES: usize = 32 << 10;
/// How long an agent waits for room in a queue. After that, none waits until the stream has taken something.
const ROOM_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a peer may take to accept the stream or a write, or to send its first datagram.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// Messages that are written together.
struct Chunk {
    bytes: Vec<u8>,
    datagrams: usize,
    _room: OwnedSemaphorePermit,
}

struct Queue {
    chunks: UnboundedSender<Chunk>,
    room: Arc<Semaphore>,
    is_stalled: Arc<AtomicBool>,
}

/// Both ends of the streams.
#[derive(Default)]
pub(crate) struct Relay {
    queues: Mutex<BTreeMap<PeerId, Arc<Queue>>>,
    /// What was given up after its agent had handed it over.
    unsent: Arc<Mutex<UnsentCount>>,
}

impl Relay {
    /// Queues datagrams for a node. Returns those for which there is no room.
    pub(super) async fn send(
        &self,
        net: &Arc<Net>,
        place: Place,
        space: SpaceId,
        mut datagrams: &[AgentDatagram],
    ) -> Option<Unsent> {
        while !datagrams.is_empty() {
            let (mut bytes, mut len) = (Vec::new(), 0);
            while let Some(one) = datagrams.get(len).filter(|_| bytes.len() < CHUNK_BYTES) {
                if let Err(e) = push_message(&mut bytes, &message::encode(&space, one)) {
                    return Unsent::all(datagrams, e);
                }
                len += 1;
            }
            if self.queue(net, &place).push(bytes, len).await.is_none() {
                let why = format!("too many datagrams are queued for the node {}", place.node);
                return Unsent::all(datagrams, why);
            }
            datagrams = &datagrams[len..];
        }
        None
    }

    /// The warning that `synod status` shows.
    pub(crate) fn warning(&self) -> Option<String> {
        let unsent = self.unsent.lock();
        let (count, why) = unsent.recent()?;
        Some(format!("{count} datagrams of agents were not sent: {why}"))
    }

    /// Returns the queue for a node. When a stream ends, what waits for it is lost, and the next datagram opens another.
    fn queue(&self, net: &Arc<Net>, place: &Place) -> Arc<Queue> {
        let mut all = self.queues.lock();
        all.retain(|_, queue| !queue.chunks.is_closed());
        Arc::clone(all.entry(place.peer).or_insert_with(|| {
            let ((chunks, waiting), is_stalled) = (unbounded_channel(), Arc::default());
            let writer = Writer { waiting, is_stalled: Arc::clone(&is_stalled), writing: 0 };
            // On the thread that owns the connection, so that no other is woken in between.
            let runtime = net.bridge().map_or_else(Handle::current, |it| it.runtime().clone());
            runtime.spawn(writer.run(Arc::downgrade(net), place.clone(), Arc::clone(&self.unsent)));
            Arc::new(Queue { chunks, room: Arc::new(Semaphore::new(MAX_QUEUED_BYTES)), is_stalled })
        }))
    }

    /// Sends the datagrams of a peer's agents, as long as the peer is a member of their spaces. `node` is this node's name.
    pub(crate) async fn serve(
        &self,
        table: &Table,
        host: &OnceLock<Arc<dyn Host>>,
        node: &str,
        peer: PeerId,
        stream: Stream,
    ) -> io::Result<()> {
        let mut stream = BufReader::with_capacity(CHUNK_BYTES, stream);
        let mut arrived = timeout(PEER_TIMEOUT, read_arrived(&mut stream)).await??;
        loop {
            for (id, run) in arrived {
                let mut spaces = host.get().map(|it| it.spaces()).unwrap_or_default();
                spaces.retain(|it| it.id() == id && it.admits(&peer.to_bytes()));
                let space = spaces.pop().ok_or(io::ErrorKind::PermissionDenied)?;
                let unsent = match Exit::find(table, &space, run[0].group, Some(peer)) {
                    Ok(exit) => exit.send(&run),
                    Err(why) => Vec::from_iter(Unsent::all(&run, why)),
                };
                // All members of this name get the datagrams, and only one can send them.
                let namesakes =
                    || space.membership().members().values().filter(|it| it.node == node).count();
                for Unsent { count, to, why } in unsent.into_iter().filter(|_| namesakes() < 2) {
                    if self.unsent.lock().add(count, &why) {
                        tracing::warn!("nothing was sent to {to} for an agent of {peer}: {why}");
                    }
                }
            }
            arrived = read_arrived(&mut stream).await?;
        }
    }
}

impl Queue {
    async fn push(&self, bytes: Vec<u8>, datagrams: usize) -> Option<()> {
        let len = bytes.len() as u32;
        let room = match Arc::clone(&self.room).try_acquire_many_owned(len) {
            Ok(room) => room,
            Err(_) if self.is_stalled.load(Relaxed) => return None,
            Err(_) => {
                let room = timeout(ROOM_TIMEOUT, Arc::clone(&self.room).acquire_many_owned(len));
                room.await.inspect_err(|_| self.is_stalled.store(true, Relaxed)).ok()?.ok()?
            }
        };
        self.chunks.send(Chunk { bytes, datagrams, _room: room }).ok()
    }
}

/// The task that writes one queue to its stream.
struct Writer {
    waiting: UnboundedReceiver<Chunk>,
    is_stalled: Arc<AtomicBool>,
    /// The datagrams of the write that is under way.
    writing: usize,
}

impl Writer {
    async fn run(mut self, net: Weak<Net>, place: Place, unsent: Arc<Mutex<UnsentCount>>) {
        let ended = self.write_all(net, &place).await;
        self.waiting.close();
        let mut lost = self.writing;
        while let Ok(chunk) = self.waiting.try_recv() {
            lost += chunk.datagrams;
        }
        if lost > 0 {
            let why = ended.err().unwrap_or_else(|| io::ErrorKind::ConnectionReset.into());
            tracing::warn!("{lost} datagrams of agents have not reached {}: {why}", place.node);
            unsent.lock().add(lost, &format!("the node {} was out of reach: {why}", place.node));
        }
    }

    /// Writes until the stream ends.
    async fn write_all(&mut self, net: Weak<Net>, place: &Place) -> io::Result<()> {
        let Some(net) = net.upgrade() else { return Ok(()) };
        let mut stream =
            timeout(PEER_TIMEOUT, net.open_to(place, STREAM)).await?.map_err(io::Error::other)?;
        drop(net);
        loop {
            let next = tokio::select! {
                next = self.waiting.recv() => next,
                // The peer never writes. Noticing its restart now saves the next datagram.
                _ = stream.read_u8() => None,
            };
            let Some(chunk) = next else { return Ok(()) };
            self.writing = chunk.datagrams;
            let write = async {
                stream.write_all(&chunk.bytes).await?;
                stream.flush().await
            };
            timeout(PEER_TIMEOUT, write).await??;
            self.writing = 0;
            self.is_stalled.store(false, Relaxed);
        }
    }
}

/// Waits for a datagram, and returns it with those that have arrived behind it, in runs of one space and group.
async fn read_arrived(
    stream: &mut BufReader<Stream>,
) -> io::Result<Vec<(SpaceId, Vec<AgentDatagram>)>> {
    let mut runs: Vec<(SpaceId, Vec<AgentDatagram>)> = Vec::new();
    while runs.is_empty() || has_message(stream.buffer()) {
        let bytes = read_message(stream, message::MAX_BYTES).await?;
        let (space, one) = message::decode(&bytes).ok_or(io::ErrorKind::InvalidData)?;
        match runs.last_mut() {
            Some((id, run)) if *id == space && run[0].group == one.group => run.push(one),
            _ => runs.push((space, vec![one])),
        }
    }
    Ok(runs)
}
