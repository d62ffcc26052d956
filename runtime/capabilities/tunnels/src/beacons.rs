//! Beacons of a tunnel, by which nodes on the same network segment find each other. Each has received what was sent to
//! the segment, so they do not send it to each other.

use super::running::Shared;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::sync::{Arc, Weak};
use synod_net::Net;
use synod_net::signature::is_signed_by;
use synod_space::Links;
use synod_udp_shim::MAX_DATAGRAM_BYTES;
use synod_udp_shim::network::BeaconSocket;
use synod_udp_shim::site::SiteBeacon;
use synod_udp_shim::tunnel::segment::{BEACON_INTERVAL, Beacon};
use tokio::io::Interest;
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior, interval};

/// The maximum number of beacons that are verified in one interval, since each verification takes time.
const MAX_VERIFIED: u32 = 512;
/// The maximum number of the peers' groups to which a beacon is sent.
const MAX_GROUPS: usize = 16;

/// Sends and receives beacons until the tunnel is closed.
pub(super) async fn exchange(shared: Arc<Shared>, socket: BeaconSocket, net: Weak<Net>, boot: u64) {
    let new_node = Notify::new();
    let send = send(&shared, &socket, &new_node, &net, boot);
    if !socket.hears() {
        return send.await;
    }
    tokio::join!(send, receive(&shared, &socket, &new_node));
}

/// Sends a beacon at intervals, and at once for a new node, which may not have received one yet.
async fn send(
    shared: &Shared,
    socket: &BeaconSocket,
    new_node: &Notify,
    net: &Weak<Net>,
    boot: u64,
) {
    let mut ticks = interval(BEACON_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for count in 0.. {
        tokio::select! {
            _ = ticks.tick() => {}
            () = new_node.notified() => {}
        }
        let Some(net) = net.upgrade() else { return };
        let id = net.me().to_bytes();
        let beacon = Beacon {
            tunnel: shared.name().to_owned(),
            id,
            boot,
            count,
            redirects: shared.redirects(),
        };
        let Some(mut bytes) = beacon.signed_part() else { return };
        let signature = net.sign(&bytes);
        bytes.extend_from_slice(&signature);
        // A peer with other groups listens elsewhere. The beacon that follows tells of errors.
        for group in shared.beacon_groups(&net).into_iter().take(MAX_GROUPS) {
            drop(socket.say_also_to(group, &bytes));
        }
        match socket.say(&bytes) {
            Ok(()) if socket.hears() => shared.expect_beacon(),
            Ok(()) => {}
            Err(e) => tracing::debug!("tunnel {}: no beacon was sent: {e}", shared.name()),
        }
    }
}

async fn receive(shared: &Shared, socket: &BeaconSocket, new_node: &Notify) {
    let readable = socket.as_fd().try_clone_to_owned().map(UdpSocket::from);
    let readable = match readable.and_then(tokio::net::UdpSocket::from_std) {
        Ok(readable) => readable,
        Err(e) => return tracing::error!("tunnel {}: cannot receive beacons: {e}", shared.name()),
    };
    let mut buffer = Box::new([0; MAX_DATAGRAM_BYTES]);
    let (mut since, mut count) = (Instant::now(), 0);
    loop {
        let received: io::Result<(usize, SocketAddr)> =
            readable.async_io(Interest::READABLE, || socket.try_recv(&mut buffer)).await;
        let Ok((len, source)) = received else {
            tokio::task::yield_now().await;
            continue;
        };
        if since.elapsed() >= BEACON_INTERVAL {
            (since, count) = (Instant::now(), 0);
        }
        count += 1;
        if count > MAX_VERIFIED
            || !(socket.group().is_multicast() || shared.is_on_segment(source.ip()))
        {
            continue;
        }
        if let Some((beacon, part, signature)) = SiteBeacon::read(&buffer[..len])
            && beacon.tunnel == shared.name()
            && is_signed_by(&beacon.id, part, signature)
        {
            shared.add_box(&beacon);
        }
        if let Some((beacon, part, signature)) = Beacon::read(&buffer[..len])
            && beacon.tunnel == shared.name()
            && is_signed_by(&beacon.id, part, signature)
            && shared.add_beacon(&beacon)
        {
            new_node.notify_one();
        }
    }
}
