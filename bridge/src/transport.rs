//! The transports: TCP, WebSocket, QUIC and relays, encrypted and multiplexed.

use crate::Error;
use crate::limits::SETUP_TIMEOUT;
use crate::muxer::{MuxerGuard, SpawnedMuxer};
use crate::psk::PrivateKey;
use crate::websocket::{self, Certificate, is_websocket};
use libp2p::core::ConnectedPoint;
use libp2p::core::muxing::{StreamMuxer, StreamMuxerBox};
use libp2p::core::transport::{Boxed, OrTransport, Transport as _};
use libp2p::core::upgrade::Version;
use libp2p::futures::{AsyncRead, AsyncWrite};
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::pnet::PnetConfig;
use libp2p::{Multiaddr, PeerId, noise, quic, relay, tcp, yamux};
use std::net::IpAddr;

pub(crate) type Transport = Boxed<(PeerId, StreamMuxerBox)>;

/// Builds the transport and the behaviour for relayed connections. Both spawn tasks on the runtime that polls them.
pub(crate) fn build(
    key: &Keypair,
    private: Option<PrivateKey>,
    certificate: Option<&Certificate>,
    guard: &MuxerGuard,
) -> Result<(Transport, relay::client::Behaviour), Error> {
    let noise = || noise::Config::new(key).map_err(|error| Error::Noise(error.to_string()));
    let (relayed, relay) = relay::client::new(key.public().to_peer_id());
    let relayed = relayed
        .upgrade(Version::V1Lazy)
        .authenticate(noise()?)
        .multiplex(yamux::Config::default())
        .timeout(SETUP_TIMEOUT)
        .map(spawn_muxer(guard));
    let tcp = OrTransport::new(tcp(), websocket::transport(certificate)?);
    let boxed = if let Some(key) = private {
        let key = key.shared();
        // The key covers TCP and WebSockets only, so there is no QUIC.
        let tcp = tcp
            .and_then(move |socket, _| PnetConfig::new(key).handshake(socket))
            .upgrade(Version::V1Lazy)
            .authenticate(noise()?)
            .multiplex(yamux::Config::default())
            .timeout(SETUP_TIMEOUT)
            .map(spawn_muxer(guard));
        OrTransport::new(relayed, tcp).map(|either, _| either.into_inner()).boxed()
    } else {
        let tcp = tcp
            .upgrade(Version::V1Lazy)
            .authenticate(noise()?)
            .multiplex(yamux::Config::default())
            .timeout(SETUP_TIMEOUT)
            .map(spawn_muxer(guard));
        let quic = quic::tokio::Transport::new(quic::Config::new(key))
            .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)));
        let tcp = OrTransport::new(relayed, tcp).map(|either, _| either.into_inner());
        OrTransport::new(tcp, quic).map(|either, _| either.into_inner()).boxed()
    };
    Ok((boxed, relay))
}

pub(crate) fn tcp() -> tcp::tokio::Transport {
    tcp::tokio::Transport::new(tcp::Config::default().nodelay(true))
}

/// Returns a function that moves a muxer to a task of its own.
fn spawn_muxer<M>(
    guard: &MuxerGuard,
) -> impl FnOnce((PeerId, M), ConnectedPoint) -> (PeerId, StreamMuxerBox) + Clone + Send + 'static
where
    M: StreamMuxer + Send + Unpin + 'static,
    M::Substream: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    M::Error: Send + Sync + 'static,
{
    let guard = guard.clone();
    move |(peer, muxer), _| (peer, StreamMuxerBox::new(SpawnedMuxer::start(muxer, guard)))
}

pub(crate) fn is_quic(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Quic | Protocol::QuicV1 | Protocol::Udp(_)))
}

/// Fails if a TCP address is in use. libp2p would not: its sockets set `SO_REUSEPORT`, so two nodes on one port would
/// each get some of the connections.
pub(crate) fn check_free(address: &Multiaddr) -> std::io::Result<()> {
    let mut host = None;
    for part in address {
        match (part, host) {
            (Protocol::Ip4(ip), _) => host = Some(IpAddr::V4(ip)),
            (Protocol::Ip6(ip), _) => host = Some(IpAddr::V6(ip)),
            (Protocol::Tcp(port), Some(host)) if port != 0 => {
                return std::net::TcpListener::bind((host, port)).map(drop);
            }
            _ => {}
        }
    }
    Ok(())
}

/// Replaces a DNS name by its IP addresses, as the system resolves them. Returns nothing if it does not.
pub(crate) async fn resolve(address: Multiaddr) -> Vec<Multiaddr> {
    // Its handshakes need the name. The transport below them resolves it.
    if is_websocket(&address) {
        return vec![address];
    }
    let named = address.iter().enumerate().find_map(|(at, part)| match part {
        Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) => {
            Some((at, name.to_string()))
        }
        _ => None,
    });
    let Some((at, name)) = named else {
        return vec![address];
    };
    let Ok(found) = tokio::net::lookup_host((name.as_str(), 0)).await else {
        return Vec::new();
    };
    let (four, six) = match address.iter().nth(at) {
        Some(Protocol::Dns4(_)) => (true, false),
        Some(Protocol::Dns6(_)) => (false, true),
        _ => (true, true),
    };
    found
        .map(|found| found.ip())
        .filter(|ip| if ip.is_ipv4() { four } else { six })
        .filter_map(|ip| address.replace(at, |_| Some(Protocol::from(ip))))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_name_becomes_its_addresses() {
        let address = |text: &str| text.parse::<Multiaddr>().unwrap();
        let found = resolve(address("/dns4/localhost/tcp/4001")).await;
        assert_eq!(found, [address("/ip4/127.0.0.1/tcp/4001")]);
        let plain = address("/ip4/10.0.0.1/tcp/1");
        assert_eq!(resolve(plain.clone()).await, [plain]);
        assert!(resolve(address("/dns4/nobody.invalid/tcp/1")).await.is_empty());
    }
}
