//! Streams that peers have opened, and JSON messages on streams.

use super::service::Service;
use super::{Net, gossip_keys, join, keys, observing, roll, snapshot, standing, vouchers};
use std::io;
use std::sync::Arc;
use synod_bridge::{PeerId, Stream};

/// A service, and the name of one of its protocols.
type Protocol = (Arc<dyn Service>, &'static str);

/// Finds the service for a protocol.
pub(super) fn service(services: &[Arc<dyn Service>], name: &str) -> Option<Protocol> {
    services.iter().find_map(|service| {
        let protocol = service.protocols().iter().find(|protocol| **protocol == name)?;
        Some((Arc::clone(service), *protocol))
    })
}

/// Serves a stream that a peer has opened.
pub(super) async fn serve(
    net: Arc<Net>,
    peer: PeerId,
    name: &str,
    service: Option<Protocol>,
    stream: Stream,
) {
    let served = match name {
        join::STREAM => join::serve(&net, peer, stream).await,
        join::OBSERVER_STREAM => join::serve_observer(&net, peer, stream).await,
        observing::STREAM => observing::serve(&net, peer, stream).await,
        gossip_keys::STREAM => gossip_keys::serve(&net, peer, stream).await,
        roll::LEAVE_STREAM => roll::serve_leave(&net, peer, stream).await,
        vouchers::STREAM => vouchers::serve(&net, stream).await,
        keys::STREAM => keys::serve(&net, peer, stream).await,
        standing::STREAM => standing::serve(&net, peer, stream).await,
        snapshot::STREAM => snapshot::receive(&net, peer, stream).await,
        _ => match service {
            Some((service, protocol)) => {
                service.serve(Arc::clone(&net), peer, protocol, stream).await
            }
            None => Err(io::Error::other("there is nothing of that name here")),
        },
    };
    if let Err(e) = served {
        net.routes.refuse();
        tracing::debug!("{peer} opened a stream for {name}: {e}");
    }
}
