//! Answering peers.
//!
//! Any peer may ask, so the [`Server`] bounds what they can take: searches, open readers, and bytes a second. The caller
//! hands it each stream that a peer has opened, with the store to serve from.

use crate::access::may_have;
use crate::metrics::Counters;
use crate::pace::Pace;
use crate::pieces::MAX_ENCODED_BYTES;
use crate::store::{Opened, Store};
use crate::types::{Audience, Hash, Offer, Wanted};
use crate::wire::{Answer, MAX_OFFERS, MAX_REQUEST_BYTES, Request, STEP_BYTES, STEP_TIMEOUT};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use synod_bridge::{PeerId, Stream};
use synod_capability::blocking;
use synod_net::framing::read_message;
use synod_net::{Net, send_json};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// The streams on which pieces are sent. Each holds up to two pieces in memory.
const MAX_READERS: usize = 48;
/// The same for one peer.
const MAX_READERS_OF_PEER: usize = 16;
/// The searches that run at once. Others wait, as many as peers may open streams.
const MAX_SEARCHES: usize = 2;

#[derive(Debug)]
pub(crate) struct Server {
    readers: Mutex<BTreeMap<PeerId, usize>>,
    searches: Semaphore,
    pace: Mutex<Pace>,
    started: Instant,
}

/// The place of a stream among those that are served.
struct Slot<'a>(&'a Server, PeerId);

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut readers = self.0.readers.lock();
        readers.entry(self.1).and_modify(|count| *count -= 1);
        readers.retain(|_, count| *count > 0);
    }
}

impl Server {
    pub(crate) fn new() -> Self {
        let (readers, pace) = (Mutex::default(), Mutex::default());
        Self { readers, searches: Semaphore::new(MAX_SEARCHES), pace, started: Instant::now() }
    }

    fn admit(&self, peer: PeerId) -> Option<Slot<'_>> {
        let mut readers = self.readers.lock();
        let own = readers.get(&peer).copied().unwrap_or(0);
        if own >= MAX_READERS_OF_PEER || readers.values().sum::<usize>() >= MAX_READERS {
            return None;
        }
        readers.insert(peer, own + 1);
        Some(Slot(self, peer))
    }

    /// Serves a stream that a peer has opened.
    pub(crate) async fn answer(
        &self,
        store: &Arc<Store>,
        counters: &Counters,
        net: Arc<Net>,
        peer: PeerId,
        mut stream: Stream,
    ) -> io::Result<()> {
        let request = in_time(read_message(&mut stream, MAX_REQUEST_BYTES)).await?;
        match serde_json::from_slice(&request)? {
            Request::Find { wanted, tokens } => {
                let offers = self.offers(store, net, peer, wanted, tokens).await?;
                send_json(&mut stream, &offers).await?;
                in_time(stream.shutdown()).await
            }
            Request::Read { audience, hash, tokens } => {
                let may = || may_have(&net, peer, &tokens)(&audience);
                self.serve_pieces(store, counters, peer, (&audience, hash), may, stream).await
            }
        }
    }

    async fn offers(
        &self,
        store: &Arc<Store>,
        net: Arc<Net>,
        peer: PeerId,
        wanted: Wanted,
        tokens: Vec<[u8; 16]>,
    ) -> io::Result<Vec<Offer>> {
        let _turn = self.searches.acquire().await;
        let store = Arc::clone(store);
        let found = blocking(move || {
            let may = may_have(&net, peer, &tokens);
            let held = store.select(Some(&wanted), MAX_OFFERS, |offer| may(&offer.audience));
            Ok(held.into_iter().filter(|held| held.is_whole).map(|held| held.offer).collect())
        });
        found.await.map_err(io::Error::other)
    }

    async fn serve_pieces(
        &self,
        store: &Arc<Store>,
        counters: &Counters,
        peer: PeerId,
        (audience, hash): (&Audience, Hash),
        may: impl Fn() -> bool,
        mut stream: Stream,
    ) -> io::Result<()> {
        let Some(_slot) = self.admit(peer) else {
            return send_json(&mut stream, &Answer::Busy).await;
        };
        let (shared, of) = (Arc::clone(store), audience.clone());
        let opened = match may() {
            true => spawn_blocking(move || shared.open(&of, hash).ok()).await?,
            false => None,
        };
        let Some(opened) = opened.map(Arc::new) else {
            return send_json(&mut stream, &Answer::No).await;
        };
        send_json(&mut stream, &Answer::Yes).await?;
        let (mut requests, mut out) = tokio::io::split(stream);
        // The next piece is read from the disk while one is sent.
        let (sender, mut pieces) = mpsc::channel(1);
        let read = async {
            while let Ok(place) = sender.reserve().await {
                // A right can end, and a file be removed, while it is fetched.
                let Some(piece) = next_request(&mut requests).await.filter(|_| may()) else {
                    break;
                };
                let (opened, store, of) = (opened.clone(), store.clone(), audience.clone());
                let encoded = spawn_blocking(move || match store.stored(&of, hash) {
                    (_, true) => encode(&opened, piece).inspect_err(|_| {
                        if piece < opened.content.pieces()
                            && let Err(e) = store.repair(&of, opened.content)
                        {
                            tracing::warn!("a file cannot be served: {e}");
                        }
                    }),
                    _ => Err(ErrorKind::NotFound.into()),
                });
                place.send((piece, encoded.await??));
            }
            drop(sender);
            Ok(())
        };
        let write = async {
            while let Ok(Some((piece, message))) = timeout(STEP_TIMEOUT, pieces.recv()).await {
                if self.send(store, &mut out, &message).await.is_err() {
                    break;
                }
                counters.sent.fetch_add(opened.content.piece_bytes(piece), Relaxed);
            }
        };
        // A peer that has what it needs just goes away, so only what `read` finds is an error.
        tokio::select! {
            Err(e) = read => Err(e),
            () = write => Ok(()),
        }
    }

    async fn send(
        &self,
        store: &Store,
        out: &mut (impl AsyncWrite + Unpin),
        message: &[u8],
    ) -> io::Result<()> {
        for step in message.chunks(STEP_BYTES) {
            let (rate, now) = (store.room.limits().rate, self.started.elapsed());
            if rate > 0 {
                let wait = self.pace.lock().book(now, step.len(), rate);
                if wait > Duration::ZERO {
                    sleep(wait).await;
                }
            }
            in_time(out.write_all(step)).await?;
        }
        in_time(out.flush()).await
    }
}

async fn in_time<T>(io: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(STEP_TIMEOUT, io).await.map_err(|_| io::Error::from(ErrorKind::TimedOut))?
}

async fn next_request(requests: &mut (impl AsyncRead + Unpin)) -> Option<u64> {
    requests.read_u64().await.ok()
}

/// Returns the message with a piece.
fn encode(Opened { content, data, outboard }: &Opened, piece: u64) -> io::Result<Vec<u8>> {
    let mut message = Vec::with_capacity(4 + MAX_ENCODED_BYTES);
    message.extend([0; 4]);
    match outboard {
        Some(outboard) => content.encode(piece, data, outboard, &mut message)?,
        None => content.encode(piece, data, &[0u8; 0][..], &mut message)?,
    }
    let len = u32::try_from(message.len() - 4).map_err(io::Error::other)?;
    message[..4].copy_from_slice(&len.to_be_bytes());
    Ok(message)
}
