//! The transports: TCP, WebSocket, QUIC and relays, encrypted and multiplexed.

use crate::Error;
use crate::limits::SETUP_TIMEOUT;
use crate::muxer::{MuxerGuard, SpawnedMuxer};
use crate::pacing::PacedMuxer;
use crate::psk::PrivateKey;
use crate::websocket;
use crate::websocket::Certificate;
use libp2p::core::ConnectedPoint;
use libp2p::core::muxing::{StreamMuxer, StreamMuxerBox};
use libp2p::core::transport::{Boxed, OrTransport, Transport as _};
use libp2p::core::upgrade::Version;
use libp2p::futures::{AsyncRead, AsyncWrite};
use libp2p::identity::Keypair;
use libp2p::pnet::PnetConfig;
use libp2p::{PeerId, noise, quic, relay, yamux};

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
    let tcp = OrTransport::new(crate::tcp::transport(), websocket::transport(certificate)?);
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
    Ok((boxed.map(|(peer, muxer), _| (peer, PacedMuxer::around(muxer))).boxed(), relay))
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
