//! Messages to agents of other nodes.
//!
//! They are sent over one stream for each peer and space, in order, at most once:
//!
//! ```text
//! hello   = [1, [* membership_proof: bstr .size 16]]    proves which spaces the sender is a member of
//! message = [1, to: tstr, from: tstr, term: bstr]
//! ```
//!
//! Before each is its length: four bytes, big-endian.

use super::lookup::Location;
use super::stream::open_confirmed;
use super::wire::MAX_MEMBERSHIP_PROOFS;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_bridge::{PeerId, Stream};
use synod_net::framing::write_message;
use synod_net::{Net, name};
use synod_prolog::frame::MAX_SENT_BYTES;
use synod_term::Term;
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

/// The protocol of the stream.
pub const SEND: &str = "synod/agent/2";
/// Bytes of messages that may wait for a peer's agents of one space.
const MAX_QUEUED_BYTES: u32 = 8 << 20;
/// Messages that may wait for them.
const MAX_QUEUED: usize = 4096;
/// Bytes that a message counts besides its term.
pub const OVERHEAD: usize = 1024;
/// How long a stream may be unused before it is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long it may take to open a stream, or to receive a peer's hello.
pub const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
const VERSION: u64 = 1;

/// Messages that wait to be sent, for each peer and space.
#[derive(Default)]
pub struct Outbox(Mutex<HashMap<(PeerId, [u8; 32]), Queue>>);

/// Messages for a peer's agents of one space.
struct Queue {
    sender: mpsc::Sender<(Vec<u8>, OwnedSemaphorePermit)>,
    room: Arc<Semaphore>,
}

impl Outbox {
    /// Queues a term for an agent of another node. It may be lost on its way.
    pub fn send(
        &self,
        net: &Arc<Net>,
        location: &Location,
        to: &str,
        from: &str,
        term: &[u8],
    ) -> Result<(), String> {
        if term.len() > MAX_SENT_BYTES {
            let len = term.len();
            return Err(format!(
                "the term has {len} bytes, but a message can have at most {MAX_SENT_BYTES}"
            ));
        }
        let Some(space) = location.space else {
            return Err(format!("node {} shares no space with this one", location.place.node));
        };
        let full = || format!("the send queue for node {} is full", location.place.node);
        let bytes = encode_message(to, from, term);
        let cost = u32::try_from(bytes.len() + OVERHEAD).unwrap_or(u32::MAX);
        let mut queues = self.0.lock();
        queues.retain(|_, queue| !queue.sender.is_closed());
        let queue = queues.entry((location.place.peer, space)).or_insert_with(|| {
            let (sender, waiting) = mpsc::channel(MAX_QUEUED);
            tokio::spawn(send_queued(Arc::downgrade(net), location.clone(), waiting));
            Queue { sender, room: Arc::new(Semaphore::new(MAX_QUEUED_BYTES as usize)) }
        });
        let permit = Arc::clone(&queue.room).try_acquire_many_owned(cost).map_err(|_| full())?;
        queue.sender.try_send((bytes, permit)).map_err(|_| full())
    }
}

/// Sends a peer its messages, until none has been queued for a while. What cannot be sent is lost.
async fn send_queued(
    net: Weak<Net>,
    location: Location,
    mut waiting: mpsc::Receiver<(Vec<u8>, OwnedSemaphorePermit)>,
) {
    let mut stream: Option<Stream> = None;
    loop {
        let next = match timeout(IDLE_TIMEOUT, waiting.recv()).await {
            Ok(next) => next,
            Err(_) => {
                // The next sender finds the queue closed and makes another. What was queued meanwhile is still
                // sent.
                waiting.close();
                waiting.recv().await
            }
        };
        let Some((bytes, _room)) = next else { return };
        let Some(net) = net.upgrade() else { return };
        // A broken stream is noticed at the next write. That message is sent again over a new one.
        for _ in 0..2 {
            if stream.is_none() {
                stream = match timeout(OPEN_TIMEOUT, open_stream(&net, &location)).await {
                    Ok(Ok(stream)) => Some(stream),
                    Ok(Err(why)) => {
                        tracing::warn!("a message to node {} is lost: {why}", location.place.node);
                        break;
                    }
                    Err(_) => break,
                };
            }
            let Some(open) = &mut stream else { break };
            match write_message(open, &bytes).await {
                Ok(()) => break,
                Err(_) => stream = None,
            }
        }
    }
}

async fn open_stream(net: &Net, location: &Location) -> Result<Stream, String> {
    let Location { place, space } = location;
    let mut stream = open_confirmed(net, place, SEND).await?;
    // Only the membership proof for the agents' space, so that the messages reach no other.
    let mut membership_proofs = net.tokens_for(place.peer, |known| Some(known.id()) == *space);
    membership_proofs.truncate(MAX_MEMBERSHIP_PROOFS);
    let mut w = Writer::new();
    w.array(2).uint(VERSION).array(membership_proofs.len());
    for proof in &membership_proofs {
        w.bytes(proof);
    }
    write_message(&mut stream, w.as_slice()).await.map_err(|e| e.to_string())?;
    Ok(stream)
}

/// Reads the first message of a stream: the sender's membership proofs for its spaces.
pub fn read_hello(bytes: &[u8]) -> Result<Vec<[u8; 16]>, Error> {
    let mut r = Reader::new(bytes);
    r.array_of(2)?;
    version(&mut r)?;
    let len = r.array()?;
    if len > MAX_MEMBERSHIP_PROOFS {
        return Err(r.error(ErrorKind::TooMany { bound: MAX_MEMBERSHIP_PROOFS, of: "tokens" }));
    }
    let membership_proofs = (0..len).map(|_| r.fixed()).collect::<Result<_, _>>()?;
    r.end()?;
    Ok(membership_proofs)
}

fn encode_message(to: &str, from: &str, term: &[u8]) -> Vec<u8> {
    let mut w = Writer::new();
    w.array(4).uint(VERSION).text(to).text(from).bytes(term);
    w.into_vec()
}

/// Reads a message between agents: their two names, and the encoded term.
pub fn decode_message(bytes: &[u8]) -> Result<(String, String, &[u8]), Error> {
    let mut r = Reader::new(bytes);
    r.array_of(4)?;
    version(&mut r)?;
    let (to, from, term) = (name(&mut r)?, name(&mut r)?, r.bytes()?);
    if term.len() > MAX_SENT_BYTES {
        return Err(r.error(ErrorKind::TooMany { bound: MAX_SENT_BYTES, of: "bytes of a term" }));
    }
    if Term::check(term).is_err() {
        return Err(r.invalid("a term that cannot be read"));
    }
    r.end()?;
    Ok((to, from, term))
}

fn version(r: &mut Reader<'_>) -> Result<(), Error> {
    if r.uint()? == VERSION { Ok(()) } else { Err(r.invalid("an unsupported message version")) }
}
