//! Fetching the pieces of one file from several peers.

use super::Attempt;
use super::plan::Plan;
use crate::metrics::Fault;
use crate::pieces::{Content, MAX_ENCODED_BYTES};
use crate::store::Partial;
use crate::types::Audience;
use crate::wire::{Answer, Request, STEP_BYTES, STEP_TIMEOUT, STREAM};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{Bridge, Stream};
use synod_capability::blocking;
use synod_net::framing::read_message;
use synod_net::{Place, send_json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

/// The peers that are asked for one file at once.
const MAX_WORKERS: usize = 6;
/// The pieces that one peer is asked for before the first has come, and all peers together. They bound the memory.
const MAX_IN_FLIGHT: usize = 8;
const MAX_IN_FLIGHT_OF_ALL: usize = 16;
/// How often the pieces are recorded; also how long a piece is left to one peer while another has nothing to do.
const TICK: Duration = Duration::from_millis(500);
/// How long after the last piece lost peers are asked again, if there is no other. A node that has changed its address is
/// connected again after some 20 s.
const RETURN_TIME: Duration = Duration::from_secs(60);
const MAX_ANSWER_BYTES: usize = 64;

/// Why a worker has ended.
enum End {
    Peer(Fault),
    /// It would be the same with any peer.
    Here(ErrorBody),
}

impl From<Fault> for End {
    fn from(fault: Fault) -> Self {
        Self::Peer(fault)
    }
}

async fn in_time<T, E>(io: impl Future<Output = Result<T, E>>) -> Result<T, Fault> {
    timeout(STEP_TIMEOUT, io).await.map_err(|_| Fault::Slow)?.map_err(|_| Fault::Gone)
}

struct Transfer<'a> {
    attempt: &'a Attempt<'a>,
    partial: Arc<Partial>,
    plan: Mutex<Plan>,
    /// The sources that have a worker.
    working: Mutex<BTreeSet<usize>>,
    /// Wakes idle workers when pieces were given back.
    released: Notify,
    complete: Notify,
}

impl Attempt<'_> {
    /// Fetches what is missing of a file.
    pub(super) async fn transfer(&self, content: Content) -> Result<(), ErrorBody> {
        if self.fetch_pieces(content).await? {
            let audience = self.audience.clone();
            if self
                .files
                .in_store(move |store| store.drop_if_damaged(&audience, content.hash))
                .await?
            {
                self.fetch_pieces(content).await?;
            }
        }
        Ok(())
    }

    /// Returns whether the file has pieces of an earlier fetch, which may have been damaged since.
    async fn fetch_pieces(&self, content: Content) -> Result<bool, ErrorBody> {
        let turn = tokio::select! {
            turn = self.files.writers.lock(content.hash) => turn,
            stopped = self.job.stopped() => return Err(stopped),
        };
        let (store, audience) = (Arc::clone(&self.files.store), self.audience.clone());
        let opened = blocking(move || {
            let other_size =
                || error(Code::Unreachable, "a peer announced a wrong size for the file");
            match store.stored(&audience, content.hash) {
                (size, true) if size == content.size => return Ok(None),
                (_, true) => return Err(other_size()),
                _ => {}
            }
            let partial = Partial::open(store, &audience, content, turn)?.ok_or_else(other_size)?;
            let record = partial.record();
            if record.has(content.pieces() - 1) {
                partial.check_room()?;
            }
            Ok(Some((Arc::new(partial), Plan::new(content.pieces(), |piece| record.has(piece)))))
        });
        let Some((partial, plan)) = opened.await? else { return Ok(false) };
        let is_resumed = plan.missing() < content.pieces();
        let transfer = Transfer {
            attempt: self,
            partial: Arc::clone(&partial),
            plan: Mutex::new(plan),
            working: Mutex::default(),
            released: Notify::new(),
            complete: Notify::new(),
        };
        let ended = transfer.run().await;
        blocking(move || match ended {
            Ok(()) => partial.finish().map(|()| is_resumed),
            Err(e) => {
                if let Err(unsaved) = partial.save() {
                    tracing::warn!("the last pieces of a file are not recorded: {unsaved}");
                }
                Err(e)
            }
        })
        .await
    }
}

impl Transfer<'_> {
    fn missing(&self) -> u64 {
        self.plan.lock().missing()
    }

    /// Keeps workers going until all pieces are there.
    async fn run(&self) -> Result<(), ErrorBody> {
        let Attempt { files, job, sources, .. } = self.attempt;
        let (mut workers, mut saving) = (FuturesUnordered::new(), FuturesUnordered::new());
        let mut ticks = interval_at(Instant::now() + TICK, TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut before, mut came_at) = (self.missing(), Instant::now());
        let mut wanted = before.min(MAX_WORKERS as u64) as usize;
        while self.missing() > 0 {
            while workers.len() < wanted {
                let mut working = self.working.lock();
                let chosen = sources.lock().choose(|n| working.contains(&n));
                let Some((n, place, failures)) = chosen else { break };
                working.insert(n);
                workers.push(self.work(n, place, failures).map(move |end| (n, end)));
            }
            if workers.is_empty() {
                if came_at.elapsed() < RETURN_TIME && sources.lock().recall() {
                    continue;
                }
                return Err(error(Code::Unreachable, sources.lock().faults()));
            }
            tokio::select! {
                biased;
                stopped = job.stopped() => return Err(stopped),
                () = self.complete.notified() => {}
                Some(saved) = saving.next() => saved?,
                _ = ticks.tick() => {
                    // Nothing comes: another peer may be quicker.
                    if std::mem::replace(&mut before, self.missing()) == self.missing() {
                        wanted = MAX_WORKERS.min(wanted + 1);
                    } else {
                        came_at = Instant::now();
                    }
                    if saving.is_empty() {
                        let partial = Arc::clone(&self.partial);
                        saving.push(blocking(move || partial.save()));
                    }
                }
                Some((n, end)) = workers.next() => {
                    self.working.lock().remove(&n);
                    self.plan.lock().release(n);
                    self.released.notify_waiters();
                    match end {
                        End::Here(e) => return Err(e),
                        End::Peer(fault) if sources.lock().failed(n, fault) => files.counters.count(fault),
                        End::Peer(_) => {}
                    }
                }
            }
        }
        Ok(())
    }

    /// Fetches from one peer until that fails. A piece is checked and written while the next one comes.
    async fn work(&self, n: usize, place: Place, failures: u32) -> End {
        if failures > 0 {
            sleep(TICK * failures).await;
        }
        let (sender, mut pieces) = mpsc::channel(1);
        let receive = async {
            let received = self.receive(n, &place, sender).await;
            received.err().unwrap_or(Fault::Gone)
        };
        let store = async {
            while let Some((piece, encoded)) = pieces.recv().await {
                self.store(n, &place, piece, encoded).await?;
            }
            Ok(())
        };
        // What has come before a fault is still stored.
        match tokio::try_join!(receive.map(Ok), store) {
            Ok((fault, ())) => fault.into(),
            Err(end) => end,
        }
    }

    async fn open(&self, n: usize, place: &Place) -> Result<Stream, Fault> {
        let Attempt { net, audience, sources, .. } = self.attempt;
        let tokens = net
            .tokens_for(place.peer, |space| *audience == Audience::Space(crate::Hash(space.id())));
        let (audience, hash) = (audience.clone(), self.partial.content.hash);
        let mut stream = in_time(net.open_to(place, STREAM)).await?;
        let connections = net.bridge().map(Bridge::connections).unwrap_or_default();
        if let Some(connection) = connections.into_iter().find(|it| it.peer == place.peer) {
            sources.lock().reached(n, connection.relay.map(|relay| relay.to_string()));
        }
        in_time(send_json(&mut stream, &Request::Read { audience, hash, tokens })).await?;
        let answer = in_time(read_message(&mut stream, MAX_ANSWER_BYTES)).await?;
        match serde_json::from_slice(&answer).map_err(|_| Fault::Invalid)? {
            Answer::Yes => Ok(stream),
            Answer::No => Err(Fault::Missing),
            Answer::Busy => Err(Fault::Gone),
        }
    }

    async fn receive(
        &self,
        n: usize,
        place: &Place,
        pieces: mpsc::Sender<(u64, Vec<u8>)>,
    ) -> Result<(), Fault> {
        let mut stream = self.open(n, place).await?;
        let mut asked = VecDeque::new();
        while let Ok(room) = pieces.reserve().await {
            let known = asked.len();
            while asked.len() < MAX_IN_FLIGHT.min(MAX_IN_FLIGHT_OF_ALL / self.working.lock().len())
            {
                let Some(piece) = self.plan.lock().take(n) else { break };
                asked.push_back(piece);
            }
            if asked.is_empty() && timeout(TICK, self.released.notified()).await.is_err() {
                let mut plan = self.plan.lock();
                asked.extend(std::iter::from_fn(|| plan.take_again(n)).take(MAX_IN_FLIGHT / 2));
            }
            if asked.len() > known {
                let new: Vec<u8> = asked.range(known..).flat_map(|it| it.to_be_bytes()).collect();
                in_time(stream.write_all(&new)).await?;
                in_time(stream.flush()).await?;
            }
            let Some(piece) = asked.pop_front() else { continue };
            let len = in_time(stream.read_u32()).await? as usize;
            if len > MAX_ENCODED_BYTES {
                return Err(Fault::Excess);
            }
            let mut encoded = vec![0; len];
            for step in encoded.chunks_mut(STEP_BYTES) {
                in_time(stream.read_exact(step)).await?;
            }
            room.send((piece, encoded));
        }
        Ok(())
    }

    async fn store(&self, n: usize, from: &Place, piece: u64, encoded: Vec<u8>) -> Result<(), End> {
        let (partial, content) = (Arc::clone(&self.partial), self.partial.content);
        let stored = blocking(move || {
            let Some(verified) = content.verify(piece, &encoded) else { return Ok(None) };
            let is_new = partial.put(piece, &verified)?;
            // The size is proven now, so a file that cannot fit need not fill the disk first.
            if is_new && piece > 0 && piece + 1 == content.pieces() {
                partial.check_room()?;
            }
            Ok(Some(is_new))
        });
        let bytes = content.piece_bytes(piece);
        if stored.await.map_err(End::Here)?.ok_or(Fault::Wrong)? {
            self.attempt.job.count(from.peer, bytes);
            self.attempt.files.counters.fetched.fetch_add(bytes, Relaxed);
        }
        let overtaken = self.plan.lock().done(n, piece);
        self.attempt.sources.lock().delivered(n, bytes, &overtaken);
        if self.missing() == 0 {
            self.complete.notify_one();
        }
        Ok(())
    }
}
