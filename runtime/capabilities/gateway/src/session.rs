//! What a page does with its host: its listeners and streams.

use crate::outbox::Outbox;
use crate::pages::{Claim, Pages, Relays};
use crate::stream::{End, carry, linger};
use crate::wire::{Dialect, MAX_DATA, Opened, Reply, Request, Target};
use bytes::Bytes;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use synod_bridge::raw::{Host, Incoming, Stream, StreamProtocol};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Streams of a page, with those that are being opened or closed.
const MAX_STREAMS: usize = 256;
/// Streams that the page has closed, and that wait for their peers to do so.
const MAX_LINGERING: usize = 64;
const MAX_LISTENERS: usize = 64;
const MAX_PROTOCOL_BYTES: usize = 255;
/// Messages that wait to be written to a stream.
const MAX_WRITES: usize = 2;
/// How long a peer may take to read a message. The page's other messages wait meanwhile.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the streams of a page that has gone may take to write what is left.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Session {
    pages: Arc<Pages>,
    claim: Claim,
    host: Host,
    outbox: Outbox,
    incoming: mpsc::Receiver<Incoming>,
    /// The protocols that are accepted, and whether their streams have frames.
    listeners: HashMap<String, bool>,
    streams: HashMap<u64, Writes>,
    /// The tasks of the streams, which return their ids.
    carriers: JoinSet<u64>,
    dials: JoinSet<Dialed>,
    /// A place for each stream. It is free before the page is told of the end, which may open the next one at once.
    places: Arc<Semaphore>,
    lingering: Arc<Semaphore>,
    next_id: u64,
}

struct Writes {
    sender: mpsc::Sender<Bytes>,
    /// Its protocol, if a peer has opened it.
    listener: Option<StreamProtocol>,
}

pub(crate) struct Dialed {
    peer: String,
    protocol: String,
    frames: bool,
    place: OwnedSemaphorePermit,
    /// No stream if only a connection was wanted.
    result: Result<Option<Stream>, String>,
}

/// What happens without the page.
pub(crate) enum Event {
    Incoming(Incoming),
    Dialed(Dialed),
    Ended(u64),
}

impl Session {
    /// Starts the host of a page, and tells the page who it is.
    pub(crate) async fn start(
        pages: Arc<Pages>,
        (key, port): (&str, u16),
        relays: Relays,
        outbox: Outbox,
    ) -> Result<Self, String> {
        let (claim, host, incoming) = pages.start(key, port, relays).await?;
        let addresses: Vec<_> = host.addresses().await.iter().map(ToString::to_string).collect();
        let (is_public, peer, key) = (pages.are_public(), &host.id().to_string(), claim.key.text());
        outbox.send(Reply::Identify { is_public, peer, addresses: &addresses, key }).await;
        if outbox.dialect != Dialect::One {
            outbox.send(Reply::Access(is_public)).await;
        }
        let (listeners, streams, carriers, dials) = Default::default();
        Ok(Self {
            pages,
            claim,
            host,
            outbox,
            incoming,
            listeners,
            streams,
            carriers,
            dials,
            places: Arc::new(Semaphore::new(MAX_STREAMS)),
            lingering: Arc::new(Semaphore::new(MAX_LINGERING)),
            next_id: 0,
        })
    }

    /// Waits for an event. Nothing is lost if it is cancelled.
    pub(crate) async fn next(&mut self) -> Event {
        tokio::select! {
            Some(incoming) = self.incoming.recv() => Event::Incoming(incoming),
            Some(Ok(dialed)) = self.dials.join_next() => Event::Dialed(dialed),
            Some(Ok(id)) = self.carriers.join_next() => Event::Ended(id),
            else => std::future::pending().await,
        }
    }

    pub(crate) async fn handle_event(&mut self, event: Event) {
        match event {
            Event::Incoming(Incoming { peer, protocol, stream, .. }) => {
                let frames = self.listeners.get(protocol.as_ref()).copied();
                let Some((frames, place)) = frames.zip(self.place()) else { return };
                let (id, peer) = (self.next_id, &peer.to_string());
                self.outbox
                    .send(Reply::Accepted(Opened { id, peer, protocol: protocol.as_ref() }))
                    .await;
                self.add(stream, place, frames, Some(protocol));
            }
            Event::Dialed(Dialed { ref peer, ref protocol, frames, place, result }) => match result
            {
                Ok(Some(stream)) => {
                    self.outbox
                        .send(Reply::Connected(Opened { id: self.next_id, peer, protocol }))
                        .await;
                    self.add(stream, place, frames, None);
                }
                Ok(None) => {}
                Err(ref why) => self.outbox.send(Reply::Refused { peer, protocol, why }).await,
            },
            Event::Ended(id) => drop(self.streams.remove(&id)),
        }
    }

    /// Follows a message of the page. Fails if the page cannot go on.
    pub(crate) async fn handle_message(&mut self, message: &Bytes) -> Result<(), String> {
        match self.outbox.dialect.decode(message) {
            Ok(Request::Data(_, data)) if data.len() > MAX_DATA => {
                return Err(format!(
                    "a message has {} bytes of data, and the limit is {MAX_DATA}",
                    data.len()
                ));
            }
            Ok(request) => self.handle_request(request).await,
            Err(why) => self.outbox.send(Reply::Error(&why)).await,
        }
        Ok(())
    }

    async fn handle_request(&mut self, request: Request) {
        match request {
            Request::Start { .. } => {}
            Request::Listen { frames, protocol } => match self.listen(&protocol, frames) {
                Ok(()) => self.outbox.send(Reply::Listening(&protocol)).await,
                Err(why) => self.outbox.send(Reply::ListenRefused(&protocol, &why)).await,
            },
            Request::Stop { retain, protocol } => {
                if self.listeners.remove(&protocol).is_some() {
                    self.host.refuse(&protocol);
                    self.outbox.send(Reply::Stopped(&protocol)).await;
                    let is_of = |it: &Writes| {
                        it.listener.as_ref().is_some_and(|it| it.as_ref() == protocol)
                    };
                    self.streams.retain(|_, stream| retain || !is_of(stream));
                }
            }
            // Its task writes what is left, and answers.
            Request::Close(id) => drop(self.streams.remove(&id)),
            Request::Data(id, data) => {
                let stream = self.streams.get(&id).map(|stream| stream.sender.send(data));
                let is_taken = match stream {
                    Some(sent) => sent.await.is_ok(),
                    None => false,
                };
                if !is_taken {
                    self.outbox.send(Reply::Closed(id, "unknown connection")).await;
                }
            }
            Request::Connect { frames, relay, protocol, peer } => {
                if let Err(why) = self.connect(&peer, &protocol, frames, relay) {
                    self.outbox
                        .send(Reply::Refused { peer: &peer, protocol: &protocol, why: &why })
                        .await;
                }
            }
            Request::Friends(friends) => {
                if let Some(why) = friends.iter().find_map(|friend| Target::parse(friend).err()) {
                    self.outbox.send(Reply::Error(&format!("Friends: {why}"))).await;
                }
            }
        }
    }

    fn listen(&mut self, name: &str, frames: bool) -> Result<(), String> {
        let protocol = protocol_of(name)?;
        let is_new = !self.listeners.contains_key(name);
        if is_new && self.listeners.len() >= MAX_LISTENERS {
            return Err(format!("a page listens to at most {MAX_LISTENERS} protocols"));
        }
        if !is_new && self.outbox.dialect == Dialect::Two || !self.host.accept(protocol) {
            return Err(format!("already listening to {name}"));
        }
        self.listeners.insert(name.to_owned(), frames);
        Ok(())
    }

    fn connect(&mut self, peer: &str, name: &str, frames: bool, relay: bool) -> Result<(), String> {
        let Target { peer, mut addresses } = Target::parse(peer)?;
        let protocol = if relay { None } else { Some(protocol_of(name)?) };
        let place =
            self.place().ok_or_else(|| format!("a page has at most {MAX_STREAMS} streams"))?;
        let (pages, host, name) = (Arc::clone(&self.pages), self.host.clone(), name.to_owned());
        self.dials.spawn(async move {
            // A page that was loaded again has its key, and other ports.
            addresses.splice(..0, pages.addresses_of(&peer).await);
            let result = match (host.connect(peer, addresses).await, protocol) {
                (Ok(()), Some(protocol)) => host.open(peer, protocol).await.map(Some),
                (connected, _) => connected.map(|()| None),
            };
            Dialed { peer: peer.to_string(), protocol: name, frames, place, result }
        });
        Ok(())
    }

    fn place(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.places).try_acquire_owned().ok()
    }

    /// Carries a stream of which the page was told under the next id.
    fn add(
        &mut self,
        mut stream: Stream,
        place: OwnedSemaphorePermit,
        frames: bool,
        listener: Option<StreamProtocol>,
    ) {
        let (id, (sender, writes)) = (self.next_id, mpsc::channel(MAX_WRITES));
        self.next_id += 1;
        self.streams.insert(id, Writes { sender, listener });
        let (outbox, lingering) = (self.outbox.clone(), Arc::clone(&self.lingering));
        self.carriers.spawn(async move {
            let end = carry(id, &mut stream, frames, writes, &outbox, WRITE_TIMEOUT).await;
            let turn = lingering.try_acquire().ok().filter(|_| matches!(end, End::Page));
            let kept = turn.map(|turn| (turn, stream));
            drop(place);
            outbox.send(Reply::Closed(id, &end.reason())).await;
            if let Some((_turn, stream)) = kept {
                linger(stream, CLOSE_TIMEOUT).await;
            }
            id
        });
    }

    /// Ends the host, after its streams have written what the page has sent.
    pub(crate) async fn close(mut self) {
        self.host.stop_listening().await;
        drop((self.claim, self.streams, self.dials));
        let written = async { while self.carriers.join_next().await.is_some() {} };
        drop(timeout(CLOSE_TIMEOUT, written).await);
    }
}

fn protocol_of(name: &str) -> Result<StreamProtocol, String> {
    let is_plain = name.len() <= MAX_PROTOCOL_BYTES && !name.contains(char::is_control);
    let protocol = is_plain.then(|| StreamProtocol::try_from_owned(name.to_owned()).ok());
    protocol.flatten().ok_or_else(|| {
        format!(
            "a protocol must begin with /, as in /x/chat, and have at most {MAX_PROTOCOL_BYTES} \
             bytes"
        )
    })
}
