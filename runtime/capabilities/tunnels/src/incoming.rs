//! Frames of peers, by UDP, over streams and by gossip.

use super::link::EXCLUDED;
use super::running::Shared;
use super::signal::{MARKER, Signal};
use super::table::Table;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use synod_bridge::{PeerId, Stream};
use synod_capability::Recipient;
use synod_net::Place;
use synod_udp_shim::tunnel::{Frame, MAX_FRAME_BYTES, read_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How long a peer may take to send the first frame.
const FIRST_FRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a peer may take to read that it is excluded.
const EXCLUDED_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a stream waits for the record with its peer's proof of the key, which it may have overtaken, and how often it
/// looks.
const PROOF_TIMEOUT: Duration = Duration::from_secs(2);
const PROOF_INTERVAL: Duration = Duration::from_millis(10);
const READ_BYTES: usize = 128 << 10;

const NOT_ALLOWED: &str = "it is not among the peers of the tunnel";

impl Recipient for Table {
    fn receive(&self, from: &Place, messages: &[Vec<u8>]) {
        let find = |name: &str| self.find(name).filter(|shared| shared.allows(from.peer));
        // Frames that were split for the path are joined, since the kernel takes many datagrams faster than each by itself.
        let mut frames: Vec<Frame<'_>> = Vec::new();
        for bytes in messages {
            if let Some(signal) = Signal::read(bytes) {
                if let Some(shared) = signal.proof.and_then(|_| self.find(signal.tunnel)) {
                    shared.admitted.prove(from.peer, signal.proof);
                }
                find(signal.tunnel).inspect(|shared| shared.receive_signal(from, signal));
            } else if let Ok(frame) = read_frame(bytes) {
                match frames.last_mut().filter(|last| last.is_continued_by(&frame)) {
                    Some(last) => last.datagrams.extend(frame.datagrams),
                    None => frames.push(frame),
                }
            }
        }
        for frame in &frames {
            let Some(shared) = find(frame.head.tunnel) else { continue };
            // Stand-ins and probes start their tasks there.
            let _runtime = shared.bridge_runtime().enter();
            if !shared.has_peer(from.peer) && shared.admit(from.peer).is_err() {
                continue;
            }
            match self.lans_of(shared.name()) {
                Some(lans) => lans.deliver(from.peer, frame),
                None => shared.deliver(from.peer, frame),
            }
        }
    }
}

impl Table {
    /// Receives a peer's frames. The first one names the tunnel, and a malformed one ends the stream.
    pub(super) async fn serve_frames(
        &self,
        peer: PeerId,
        stream: Stream,
        is_resumed: &watch::Sender<bool>,
    ) -> io::Result<()> {
        let mut stream = BufReader::with_capacity(READ_BYTES, stream);
        let mut bytes = Vec::new();
        let first = read(&mut stream, &mut bytes);
        timeout(FIRST_FRAME_TIMEOUT, first).await.map_err(|_| io::ErrorKind::TimedOut)??;
        let first = read_frame(&bytes).map_err(io::Error::other)?;
        // What the peer has queued during a restart follows at once, and would end with the stream.
        drop(timeout(FIRST_FRAME_TIMEOUT, is_resumed.subscribe().wait_for(|is_so| *is_so)).await);
        let proven = async {
            while self.find(first.head.tunnel).is_some_and(|it| !it.admitted.is_proven(peer)) {
                sleep(PROOF_INTERVAL).await;
            }
        };
        drop(timeout(PROOF_TIMEOUT, proven).await);
        if self.find(first.head.tunnel).is_some_and(|shared| !shared.allows(peer)) {
            drop(timeout(EXCLUDED_TIMEOUT, exclude(&mut stream)).await);
            return Err(io::Error::other(NOT_ALLOWED));
        }
        let shared = self.admit(peer, first.head.tunnel).map_err(io::Error::other)?;
        let lans = self.lans_of(shared.name());
        let deliver = |frame: &Frame<'_>| match &lans {
            Some(lans) => lans.deliver(peer, frame),
            None => shared.deliver(peer, frame),
        };
        deliver(&first);
        shared.add_inbound(peer);
        let receive = async {
            loop {
                read(&mut stream, &mut bytes).await?;
                let frame =
                    read_frame(&bytes).ok().filter(|frame| shared.name() == frame.head.tunnel);
                let Some(frame) = frame else {
                    shared.count_malformed();
                    return Err(io::Error::other("invalid frame"));
                };
                deliver(&frame);
                if frame.datagrams.is_empty() && frame.head.sequence == MARKER {
                    shared.confirm_marker(peer);
                }
                if !shared.has_peer(peer) {
                    return Err(io::Error::other("its record does not name the tunnel"));
                }
            }
        };
        tokio::select! {
            ended = receive => ended,
            () = shared.closed() => Ok(()),
        }
    }

    /// Handles a gossiped frame.
    pub(super) fn receive_gossiped(
        &self,
        peer: PeerId,
        name: &str,
        bytes: &[u8],
    ) -> Result<(), String> {
        let Some(shared) = self.find(name) else { return Ok(()) };
        if !shared.allows(peer) {
            return Err(NOT_ALLOWED.to_owned());
        }
        let result = match read_frame(bytes) {
            Ok(frame) if shared.name() == frame.head.tunnel => {
                match self.lans_of(name) {
                    Some(lans) if shared.has_peer(peer) => lans.deliver(peer, &frame),
                    Some(_) => {}
                    None => shared.deliver_gossiped(peer, &frame),
                }
                return Ok(());
            }
            Ok(_) => Err("the frame belongs to another tunnel".to_owned()),
            Err(e) => Err(e.to_string()),
        };
        shared.count_malformed();
        result
    }

    /// Lets a peer take part in a tunnel.
    pub(super) fn admit(&self, peer: PeerId, name: &str) -> Result<Arc<Shared>, String> {
        let shared = self.find(name).ok_or("there is no such tunnel here")?;
        if !shared.allows(peer) {
            return Err(NOT_ALLOWED.to_owned());
        }
        shared.admit(peer).map(|()| shared)
    }
}

/// Tells a peer that it is excluded, and waits until it ends the stream: a reset from here could discard the byte.
async fn exclude(stream: &mut BufReader<Stream>) -> io::Result<()> {
    stream.write_u8(EXCLUDED).await?;
    stream.shutdown().await?;
    tokio::io::copy(stream, &mut tokio::io::sink()).await.map(drop)
}

/// Reads the next frame's bytes.
async fn read(stream: &mut BufReader<Stream>, bytes: &mut Vec<u8>) -> io::Result<()> {
    let len = stream.read_u32().await? as usize;
    if len > MAX_FRAME_BYTES {
        return Err(io::Error::other("a frame that is too long"));
    }
    bytes.resize(len, 0);
    stream.read_exact(bytes).await.map(drop)
}
