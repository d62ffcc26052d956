//! Generated peers for an introducer. One host may not have so many connections, so they register without the network.

pub use crate::client::SAMPLE_SIZE;
use crate::registry::Registry;
use crate::server::Server;
use crate::wire::{PROTOCOL, Register};
use crate::{NAMESPACE, client, rules, store};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};
use synod_bridge::peer_record::{self, Format};
use synod_bridge::raw::Host;
use synod_bridge::{Identity, Multiaddr, PeerId, Protocol};

/// The most registrations of an introducer.
pub const MAX_REGISTRATIONS: i64 = rules::LIMITS.all;
/// The registrations that are under way at a time.
pub const AT_ONCE: usize = 512;

/// Returns a new peer, its network, and its request. The addresses are in the block that is reserved for benchmarks.
fn request(n: u32) -> (PeerId, String, Register) {
    let identity = Identity::generate();
    let ip = Protocol::Ip4((0xc612_0000 + n % (1 << 17)).into());
    let tcp = Multiaddr::from(ip.clone()).with(Protocol::Tcp(4001));
    let quic = Multiaddr::from(ip).with(Protocol::Udp(4001)).with(Protocol::QuicV1);
    let network = rules::network_of(&tcp);
    let record = peer_record::sign(&identity, vec![tcp, quic], Format::Rust);
    (identity.id(), network, Register { namespace: Some(NAMESPACE.into()), record, ttl: None })
}

/// Registers peers in a data folder whose node is down. Returns the time that this took, and the bytes of the file.
pub async fn fill(data: &Path, count: u32) -> Result<(Duration, u64), Box<dyn Error>> {
    let file = &data.join(store::FILE);
    let mut requests = Vec::new();
    for n in 0..count {
        requests.push(request(n));
        // Lets Ctrl-C in.
        tokio::task::consume_budget().await;
    }
    let server = &Server::new(Registry::open(file)?);
    let started = Instant::now();
    let registered = stream::iter(requests).map(Ok).try_for_each_concurrent(
        AT_ONCE,
        |(peer, network, request)| async move {
            server.register(peer, &network, request).await.map(drop)
        },
    );
    registered.await?;
    let time = started.elapsed();
    server.registry.close().await;
    Ok((time, std::fs::metadata(file)?.len()))
}

/// Asks an introducer for peers as a node does, and counts them.
pub async fn discover(host: &Host, introducer: PeerId) -> Result<usize, Box<dyn Error>> {
    Ok(client::sample(|| host.open(introducer, PROTOCOL)).await?.len())
}
