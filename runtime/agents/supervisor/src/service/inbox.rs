//! Messages from agents of other nodes.

use std::io;
use synod_bridge::{PeerId, Stream};
use synod_context::Context;
use synod_net::Net;
use synod_net::framing::read_message;
use synod_prolog::frame::MAX_SENT_BYTES;
use synod_remote::outbox::{OPEN_TIMEOUT, OVERHEAD, decode_message, read_hello};
use tokio::time::timeout;

/// Bytes of a message, at most.
const MAX_MESSAGE_BYTES: usize = MAX_SENT_BYTES + OVERHEAD;

/// Receives the messages of a peer.
pub(crate) async fn receive_messages(
    context: &Context,
    net: &Net,
    peer: PeerId,
    mut stream: Stream,
) -> io::Result<()> {
    let hello = timeout(OPEN_TIMEOUT, read_message(&mut stream, MAX_MESSAGE_BYTES)).await;
    let hello = hello.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
    let membership_proofs = read_hello(&hello).map_err(io::Error::other)?;
    let rights = net.rights_of(peer, &membership_proofs);
    let rights = rights.ok_or_else(|| io::Error::other("it shares no space with this node"))?;
    loop {
        let bytes = read_message(&mut stream, MAX_MESSAGE_BYTES).await?;
        let (to, from, term) = decode_message(&bytes).map_err(io::Error::other)?;
        if !context.send(&to, &from, term, &rights) {
            net.count_refusal("message");
            tracing::debug!("{peer} sent something to {to}, which runs in no space of both here");
        }
    }
}
