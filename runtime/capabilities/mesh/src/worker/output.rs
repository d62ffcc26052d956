//! Where the packets of a data plane go: to the sockets, the streams, the device and the channels.

use crate::device::Device;
use crate::offload::Joiner;
use crate::plane::{Drops, Key, Output, Reason};
use crate::sockets::Sockets;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::mpsc::Sender;

/// A datagram for a member.
pub(crate) type Outgoing = (Key, Vec<u8>);

pub(super) struct Outlets {
    pub(super) sockets: Sockets,
    /// `None` for a plane that carries only channels.
    pub(super) interface: Option<Interface>,
    /// Packets of channels that have arrived and are not handled yet.
    pub(super) channels: Vec<(Key, Vec<u8>)>,
    pub(super) drops: Drops,
}

/// What only the plane of a private network has.
pub(crate) struct Interface {
    pub(super) device: Arc<Device>,
    joiner: Joiner,
    /// The way to the task that sends by streams.
    streams: Sender<Outgoing>,
}

impl Interface {
    pub(crate) fn new(device: Device, streams: Sender<Outgoing>) -> Self {
        Self { joiner: Joiner::new(device.joins_udp), device: Arc::new(device), streams }
    }
}

impl Outlets {
    pub(super) fn flush(&mut self) {
        if let Some(Interface { device, joiner, .. }) = &mut self.interface {
            joiner.flush(|packet| device.write(packet));
        }
        self.sockets.flush();
    }
}

impl Output for Outlets {
    fn send(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.sockets.add(to, datagram);
    }

    fn attempt(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.sockets.attempt(to, datagram);
    }

    /// If the task is behind, the datagram is lost.
    fn send_by_stream(&mut self, to: &Key, datagram: &[u8]) {
        let Some(Interface { streams, .. }) = &self.interface else { return };
        if streams.try_send((*to, datagram.to_vec())).is_err() {
            self.drops.add(Reason::StreamFull, 1);
        }
    }

    fn write(&mut self, packet: &[u8]) {
        if let Some(Interface { device, joiner, .. }) = &mut self.interface {
            joiner.add(packet, |packet| device.write(packet));
        }
    }

    fn receive_on_channel(&mut self, from: &Key, packet: &[u8]) {
        self.channels.push((*from, packet.to_vec()));
    }
}
