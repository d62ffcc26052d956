//! The WebSocket transport, by which browsers reach a node.

use crate::address::resolve;
use crate::{Error, tcp};
use libp2p::core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent};
use libp2p::futures::future::BoxFuture;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, Transport};
use libp2p_websocket::tls;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::{fmt, io};

/// The largest WebSocket message. It is buffered before the peer has said who it is.
const MAX_MESSAGE: usize = 1 << 20;

/// What a node shows at its secure WebSocket addresses.
#[derive(Clone)]
pub struct Certificate {
    /// The certificates as DER, its own first. The node trusts them when it dials, beside Mozilla's roots.
    pub chain: Vec<Vec<u8>>,
    /// The private key as DER: PKCS #8, PKCS #1 or SEC 1, as a PEM parser has found it.
    pub key: Vec<u8>,
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificate").finish_non_exhaustive()
    }
}

pub(crate) fn is_secure(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Tls | Protocol::Wss(_)))
}

pub(crate) fn transport(
    certificate: Option<&Certificate>,
) -> Result<libp2p_websocket::Config<NamedTcp>, Error> {
    let mut transport = libp2p_websocket::Config::new(NamedTcp(tcp::transport()));
    transport.set_max_data_size(MAX_MESSAGE);
    if let Some(certificate) = certificate {
        let config = tls(certificate).map_err(|error| Error::Certificate(error.to_string()))?;
        transport.set_tls_config(config);
    }
    Ok(transport)
}

fn tls(Certificate { chain, key }: &Certificate) -> Result<tls::Config, tls::Error> {
    let chain: Vec<_> = chain.iter().cloned().map(tls::Certificate::new).collect();
    let mut config = tls::Config::builder();
    for certificate in &chain {
        config.add_trust(certificate)?;
    }
    config.server(tls::PrivateKey::new(key.clone()), chain)?;
    Ok(config.finish())
}

/// TCP that also dials DNS names. libp2p's own would bring a resolver that does not ask the system's.
pub(crate) struct NamedTcp(libp2p::tcp::tokio::Transport);

impl Transport for NamedTcp {
    type Output = libp2p::tcp::tokio::TcpStream;
    type Error = io::Error;
    type ListenerUpgrade = <libp2p::tcp::tokio::Transport as Transport>::ListenerUpgrade;
    type Dial = BoxFuture<'static, io::Result<Self::Output>>;

    fn listen_on(
        &mut self,
        id: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        self.0.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.0.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        let options = DialOpts { port_use: PortUse::New, ..options };
        Ok(Box::pin(async move {
            let mut dialed = Err(io::Error::new(io::ErrorKind::NotFound, "no such host"));
            for address in resolve(address).await {
                dialed = tcp::transport().dial(address, options).map_err(io::Error::other)?.await;
                if dialed.is_ok() {
                    break;
                }
            }
            dialed
        }))
    }

    fn poll(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut self.0).poll(cx)
    }
}
