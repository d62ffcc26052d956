//! A peer that is no node: it offers what a test tells it to, and sends it as badly as it is told.

use super::Peer;
use std::io;
use std::sync::Arc;
use synod_bridge::{Bridge, Config, Event, Identity, Stream};
use synod_files::pieces::Content;
use synod_files::wire::{Answer, Request, STREAM};
use synod_files::{Audience, Hash, Kind, Offer};
use synod_net::framing::write_message;
use synod_net::{receive_json, send_json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Runtime;

/// How it answers requests for pieces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Manner {
    Honest,
    WrongBytes,
    TooMany,
    Stalls,
    Denies,
}

pub(crate) struct Mock {
    bridge: Bridge,
    runtime: Runtime,
    _folder: tempfile::TempDir,
}

/// Returns the true offer of a file.
pub(crate) fn offer(name: &str, bytes: &[u8]) -> Offer {
    let (hash, name, size) = (Hash::of(bytes), name.to_owned(), bytes.len() as u64);
    Offer {
        hash,
        audience: Audience::Open,
        kind: Kind::File,
        name,
        size,
        total: size,
        private: false,
    }
}

async fn serve(
    mut stream: Stream,
    offers: &[Offer],
    data: &[u8],
    manner: Manner,
) -> io::Result<()> {
    if let Request::Find { .. } = receive_json(&mut stream).await? {
        return send_json(&mut stream, &offers).await;
    }
    let answer = if manner == Manner::Denies { Answer::No } else { Answer::Yes };
    send_json(&mut stream, &answer).await?;
    let mut outboard = Vec::new();
    let content = Content::hash(data, data.len() as u64, &mut outboard)?;
    loop {
        let (piece, mut encoded) = (stream.read_u64().await?.min(content.pieces() - 1), Vec::new());
        content.encode(piece, data, &outboard[..], &mut encoded)?;
        match manner {
            Manner::WrongBytes => *encoded.last_mut().unwrap() ^= 1,
            Manner::TooMany => encoded.resize(1 << 20, 0),
            Manner::Stalls => {
                stream.write_u32(encoded.len() as u32).await?;
                return std::future::pending().await;
            }
            Manner::Honest | Manner::Denies => {}
        }
        write_message(&mut stream, &encoded).await?;
    }
}

impl Mock {
    pub(crate) fn silent() -> Self {
        Self::new(Vec::new(), &[], Manner::Denies)
    }

    /// Whatever is looked for, it answers with these offers; whatever is read, with this data.
    pub(crate) fn new(offers: Vec<Offer>, data: &[u8], manner: Manner) -> Self {
        let (runtime, folder) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
        let inside = runtime.enter();
        let mut config =
            Config::new(Identity::of_folder(folder.path()).unwrap(), folder.path().into());
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
        config.mdns = false;
        let (bridge, mut events) = synod_bridge::start(config).unwrap();
        let has = Arc::new((offers, data.to_vec()));
        runtime.spawn(async move {
            while let Some(event) = events.recv().await {
                if let Event::Incoming { stream, .. } = event {
                    let has = Arc::clone(&has);
                    tokio::spawn(async move { serve(stream, &has.0, &has.1, manner).await });
                }
            }
        });
        drop(inside);
        Self { bridge, runtime, _folder: folder }
    }

    /// Has a node connect to it.
    pub(crate) fn meet(self, node: &Peer) -> Self {
        node.connect(&self.runtime.block_on(self.bridge.listening())[0].to_string());
        self
    }

    async fn open(&self, address: &str) -> Stream {
        let peer = match self.bridge.connections().first() {
            Some(connection) => connection.peer,
            None => self.bridge.connect(address.parse().unwrap()).await.unwrap(),
        };
        self.bridge.open(peer, STREAM).await.unwrap()
    }

    /// Sends a request on so many streams, which all stay open. Returns the answers.
    pub(crate) fn read(&self, node: &Peer, request: &Request, streams: usize) -> Vec<Answer> {
        let (address, mut open, mut answers) = (node.address(), Vec::new(), Vec::new());
        self.runtime.block_on(async {
            for _ in 0..streams {
                let mut stream = self.open(&address).await;
                send_json(&mut stream, request).await.unwrap();
                answers.push(receive_json(&mut stream).await.unwrap());
                open.push(stream);
            }
            open.clear();
        });
        answers
    }

    /// Sends bytes. Returns what comes until the node ends the stream.
    pub(crate) fn send(&self, node: &Peer, bytes: &[u8]) -> Vec<u8> {
        let (address, mut answer) = (node.address(), Vec::new());
        self.runtime.block_on(async {
            let mut stream = self.open(&address).await;
            stream.write_all(bytes).await.unwrap();
            stream.flush().await.unwrap();
            drop(stream.read_to_end(&mut answer).await);
        });
        answer
    }
}
