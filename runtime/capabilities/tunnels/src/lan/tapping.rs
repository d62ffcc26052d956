//! Waiting for the frames at a tap.

use std::io;
use std::net::UdpSocket;
use std::os::fd::{AsFd, BorrowedFd};
use synod_udp_shim::network::lan::Frames;
use tokio::io::Interest;

/// A tap that is registered with the runtime, which takes any socket for one of UDP.
pub(crate) struct Tap(tokio::net::UdpSocket);

impl Tap {
    pub(crate) fn new(socket: BorrowedFd<'_>) -> io::Result<Self> {
        tokio::net::UdpSocket::from_std(UdpSocket::from(socket.try_clone_to_owned()?)).map(Self)
    }

    pub(crate) async fn readable(&self) -> io::Result<()> {
        self.0.readable().await
    }

    /// Replaces the frames with those that wait, if any do.
    pub(crate) fn receive(&self, frames: &mut Frames) -> bool {
        let mut is_received = false;
        // An error says that the socket is empty, or that the interface is down, which its owner notices.
        drop(self.0.try_io(Interest::READABLE, || {
            frames.receive(self.0.as_fd())?;
            is_received = true;
            if frames.is_full() { Ok(()) } else { Err(io::ErrorKind::WouldBlock.into()) }
        }));
        is_received
    }
}
