//! Whether applications can reply to a peer's host directly: by unrequested UDP datagrams to any port, through all
//! firewalls. This is probed at intervals.

use crate::detours::source_for;
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_bridge::{PeerId, Stream};
use synod_net::{Net, receive_json, send_json};
use synod_store::folder::random;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

/// The protocol of the streams that coordinate a probe.
pub(crate) const STREAM: &str = "synod/udp/1";
/// How often a host is probed.
const PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// The datagrams of one probe, and the time between them.
const PROBE_DATAGRAMS: usize = 5;
const DATAGRAM_INTERVAL: Duration = Duration::from_millis(50);
/// After so many streams without an answer, a peer is taken for one without this protocol.
const UNANSWERED_PROBES: usize = 3;
/// How long the probed node waits for a datagram.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(1);

/// What the prober is to send, and the port to send it to.
#[derive(Debug, Serialize, Deserialize)]
struct Target {
    port: u16,
    word: String,
}

/// The last probe of each peer's host.
#[derive(Debug, Default)]
pub(super) struct Reachability(Mutex<BTreeMap<PeerId, Probe>>);

#[derive(Debug)]
struct Probe {
    /// The last result; none until the first probe has ended.
    is_reachable: Option<bool>,
    started: Instant,
    /// The addresses that the peer's record had at the start.
    listed: Vec<Ipv4Addr>,
    /// Those at which a datagram has arrived.
    proven: Vec<Ipv4Addr>,
}

impl Reachability {
    /// Whether the last probe has reached a peer's host, and at which of the addresses in its record, `listed`. Starts
    /// another probe if that one is too old.
    pub(super) fn check(
        self: &Arc<Self>,
        net: &Arc<Net>,
        peer: PeerId,
        host: Ipv4Addr,
        listed: Vec<Ipv4Addr>,
    ) -> (bool, Vec<Ipv4Addr>) {
        let mut probes = self.0.lock();
        let last = probes.get(&peer);
        let is_reachable = last.and_then(|probe| probe.is_reachable);
        let mut proven = last.map(|probe| probe.proven.clone()).unwrap_or_default();
        proven.retain(|address| listed.contains(address));
        let is_current = |probe: &Probe| match probe.started.elapsed() {
            age if probe.listed == listed => age < PROBE_INTERVAL,
            age => age < RECEIVE_TIMEOUT,
        };
        if !last.is_some_and(is_current) {
            // This also removes peers that have left.
            probes.retain(|_, probe| probe.started.elapsed() < 2 * PROBE_INTERVAL);
            let (started, proven) = (Instant::now(), proven.clone());
            probes.insert(peer, Probe { is_reachable, started, listed: listed.clone(), proven });
            tokio::spawn(Arc::clone(self).renew(Arc::clone(net), peer, host, listed));
        }
        (is_reachable == Some(true), proven)
    }

    async fn renew(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        host: Ipv4Addr,
        listed: Vec<Ipv4Addr>,
    ) {
        let Ok(is_reachable) = verdict(|| probe(&net, peer, host)).await else {
            // The next check starts another probe.
            return drop(self.0.lock().remove(&peer));
        };
        self.0.lock().entry(peer).and_modify(|probe| probe.is_reachable = Some(is_reachable));
        // A connection may use any address of a card, while applications send from its first. What has another route
        // here would not pass the check of its reverse path.
        let card = source_for(host);
        let on_card = listed.into_iter().filter(|address| source_for(*address) == card);
        let (net, mut proven) = (&net, Vec::new());
        if is_reachable {
            let probes = on_card.map(|address| async move {
                let has_arrived =
                    address == host || probe(net, peer, address).await.unwrap_or(false);
                has_arrived.then_some(address)
            });
            proven.extend(join_all(probes).await.into_iter().flatten());
        }
        self.0.lock().entry(peer).and_modify(|probe| probe.proven = proven);
    }

    /// The result of the last probe of a peer's host, if there is one.
    pub(super) fn last(&self, peer: PeerId) -> Option<bool> {
        self.0.lock().get(&peer)?.is_reachable
    }

    /// Whether the first probe of a peer's host has ended, or none was started.
    pub(super) fn is_known(&self, peer: PeerId) -> bool {
        self.0.lock().get(&peer).is_none_or(|probe| probe.is_reachable.is_some())
    }
}

/// Probes, and again if the stream ends without an answer: it may have ended with one of two connections to the peer. If
/// it always does, the peer's build does not have this protocol, and the existing connection has to be proof enough.
async fn verdict<F: Future<Output = io::Result<bool>>>(
    mut probe: impl FnMut() -> F,
) -> io::Result<bool> {
    for _ in 0..UNANSWERED_PROBES {
        match probe().await {
            Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => sleep(DATAGRAM_INTERVAL).await,
            result => return result,
        }
    }
    Ok(true)
}

async fn probe(net: &Net, peer: PeerId, host: Ipv4Addr) -> io::Result<bool> {
    // A stream that ends with its connection looks like one of a build without this protocol.
    net.settled(peer).await;
    let bridge = net.bridge().ok_or(io::ErrorKind::NetworkDown)?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    let Target { port, word } = receive_json(&mut stream).await?;
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    let send = async {
        for _ in 0..PROBE_DATAGRAMS {
            // A datagram that cannot be sent is one that does not arrive.
            drop(socket.send_to(word.as_bytes(), (host, port)).await);
            sleep(DATAGRAM_INTERVAL).await;
        }
        std::future::pending::<()>().await;
    };
    tokio::select! {
        result = receive_json(&mut stream) => result,
        () = send => Ok(false),
    }
}

/// Goes through a probe without datagrams, which shows only that the connection with a peer carries data both ways.
pub(super) async fn round_trip(net: &Net, peer: PeerId) -> io::Result<()> {
    let bridge = net.bridge().ok_or(io::ErrorKind::NetworkDown)?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    match receive_json::<Target>(&mut stream).await {
        // A build without this protocol answers by ending the stream.
        Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
        Err(e) => Err(e),
        // The peer would count a stream that ends early as refused.
        Ok(_) => receive_json::<bool>(&mut stream).await.map(drop),
    }
}

/// Waits for a peer's datagram, and reports whether it has arrived.
pub(crate) async fn serve(mut stream: Stream) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    let word = hex(&random().map_err(io::Error::other)?);
    let target = Target { port: socket.local_addr()?.port(), word };
    send_json(&mut stream, &target).await?;
    let received = timeout(RECEIVE_TIMEOUT, async {
        let mut buffer = [0; 64];
        loop {
            // Errors are about datagrams that were sent from here.
            let Ok((len, _)) = socket.recv_from(&mut buffer).await else { continue };
            if buffer[..len] == *target.word.as_bytes() {
                return;
            }
        }
    });
    send_json(&mut stream, &received.await.is_ok()).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;

    #[tokio::test]
    async fn one_stream_that_ends_does_not_make_a_host_reachable() {
        let ended = || Err(io::ErrorKind::UnexpectedEof.into());
        let mut results = [ended(), Ok(false)].into_iter();
        assert!(!verdict(|| ready(results.next().unwrap())).await.unwrap());
        assert!(verdict(|| ready(ended())).await.unwrap(), "a build without the protocol");
    }
}
