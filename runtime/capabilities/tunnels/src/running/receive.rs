//! The tasks that read a tunnel's sockets: those that capture, and those of stand-ins.

use super::Shared;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_udp_shim::MAX_DATAGRAM_BYTES;
use synod_udp_shim::network::{Capture, LocalAddresses, try_recv_reply};
use synod_udp_shim::tunnel::{Reason, StandIn};
use tokio::io::Interest;

/// The minimum time between two requests for this host's addresses.
const ADDRESSES_INTERVAL: Duration = Duration::from_secs(1);

/// Reads a capturing socket until the tunnel is closed.
pub(crate) async fn capture(shared: Arc<Shared>, capture: Capture) {
    let socket = capture.as_fd().try_clone_to_owned().map(UdpSocket::from);
    let socket = match socket.and_then(tokio::net::UdpSocket::from_std) {
        Ok(socket) => socket,
        Err(e) => return tracing::error!("tunnel {}: capturing has stopped: {e}", shared.name),
    };
    let mut dropped = capture.dropped();
    let (mut local, mut asked) = (LocalAddresses::now().unwrap_or_default(), Instant::now());
    loop {
        if let Err(e) = socket.readable().await {
            return tracing::error!("tunnel {}: capturing has stopped: {e}", shared.name);
        }
        let mut batch = shared.spare().pop().unwrap_or_default();
        let at = Instant::now();
        let mut is_received = false;
        // The error only says that the socket is empty.
        let _ = socket.try_io(Interest::READABLE, || {
            capture.try_recv_many(&mut batch)?;
            is_received = true;
            // Unless the batch is full, the socket is empty, and `readable` has to wait for the kernel again.
            if batch.is_full() { Ok(()) } else { Err(io::ErrorKind::WouldBlock.into()) }
        });
        let are_several = batch.are_several();
        if is_received {
            if capture.receives_other_hosts() {
                // A member of the group also receives what other hosts send. Their own nodes capture that.
                let others = batch.retain(|source| {
                    if !local.contains(source.ip()) && asked.elapsed() >= ADDRESSES_INTERVAL {
                        local = LocalAddresses::now().unwrap_or_default();
                        asked = Instant::now();
                    }
                    local.contains(source.ip())
                });
                if others > 0 {
                    shared.lock().tunnel.count_drops(Reason::OtherHost, others);
                }
            }
            shared.send_captured(at, &batch);
            if let Some(to) = capture.to().filter(|_| capture.is_taken()) {
                // The tasks that write to the peers run first, since datagrams take longer to get there.
                tokio::task::yield_now().await;
                shared.injector.segment().send_on(batch.for_other_hosts());
                let datagrams = batch.all().filter_map(|one| match one.source {
                    SocketAddr::V4(source) => Some((source, one.bytes, one.ttl)),
                    SocketAddr::V6(_) => None,
                });
                let failed = shared.injector.put_back(to, datagrams);
                if failed > 0 {
                    shared.lock().tunnel.count_drops(Reason::Undelivered, failed);
                }
            }
            // The kernel drops datagrams only if the socket's buffer is full.
            let now = if are_several { capture.dropped() } else { dropped };
            if now != dropped {
                let more = u64::from(now.wrapping_sub(dropped));
                shared.lock().tunnel.count_drops(Reason::Kernel, more);
                dropped = now;
            }
        }
        shared.spare().push(batch);
        if are_several {
            tokio::task::yield_now().await;
            // Under load, an application that waits for this processor may send more first: larger batches cost less.
            std::thread::yield_now();
        }
    }
}

/// Receives what applications send to a stand-in, until the tunnel is closed.
pub(super) async fn replies(
    shared: Weak<Shared>,
    stand_in: StandIn,
    socket: tokio::net::UdpSocket,
) {
    let mut buffer = vec![0; MAX_DATAGRAM_BYTES];
    loop {
        // Errors are about datagrams that the stand-in has sent.
        let reply = socket.async_io(Interest::READABLE, || try_recv_reply(&socket, &mut buffer));
        let Ok((len, source, ttl)) = reply.await else { continue };
        let Some(shared) = shared.upgrade() else { return };
        shared.reply_to_stand_in(stand_in, source, &buffer[..len], ttl);
    }
}
