//! The socket by which the datagrams of agents leave a host.

use crate::buffers::raise_send_buffer;
use crate::join::{JoinError, voice_v6};
use crate::network::gso::{gso_run, send_as_one};
use crate::spec::{Interface, JoinSpec};
use crate::unsent::Unsent;
use socket2::SockRef;
use std::io;
use std::net::{SocketAddr, UdpSocket};

/// A socket that only sends, from a port that other sockets may share.
#[derive(Debug)]
pub struct Voice {
    group: SocketAddr,
    interface: Interface,
    port: u16,
    socket: UdpSocket,
}

impl Voice {
    /// Opens one for a group and its sources.
    pub fn open(group: SocketAddr, interface: Interface, port: u16) -> Result<Self, JoinError> {
        let socket = match group {
            SocketAddr::V4(group) => JoinSpec::new(group, interface.clone()).voice_at(port)?,
            SocketAddr::V6(_) => voice_v6(&interface, port)?,
        };
        // A small buffer only has the socket replaced more often.
        drop(raise_send_buffer(&SockRef::from(&socket)));
        Ok(Self { group, interface, port, socket })
    }

    /// The group for which it was opened.
    pub fn group(&self) -> SocketAddr {
        self.group
    }

    /// Sends datagrams to one destination, in their order and without blocking.
    pub fn send(&mut self, to: SocketAddr, mut datagrams: &[&[u8]]) -> Result<(), Unsent> {
        let (mut count, mut why) = (0, String::new());
        while !datagrams.is_empty() {
            // The rules that capture a group's datagrams have to see each of them.
            let len = if to == self.group { 1 } else { gso_run(datagrams) };
            let (run, later) = datagrams.split_at(len);
            datagrams = later;
            if send_as_one(&self.socket, (to, 0), run) {
                continue;
            }
            for e in run.iter().filter_map(|bytes| self.send_one(to, bytes).err()) {
                (count, why) = (count + 1, e.to_string());
            }
        }
        if count == 0 { Ok(()) } else { Err(Unsent { count, to, why }) }
    }

    fn send_one(&mut self, to: SocketAddr, bytes: &[u8]) -> io::Result<usize> {
        match self.socket.send_to(bytes, to) {
            // Datagrams for a host that is gone stay in the buffer for seconds, and must not hold up those for others.
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                let fresh = Self::open(self.group, self.interface.clone(), self.port);
                *self = fresh.map_err(io::Error::other)?;
                self.socket.send_to(bytes, to)
            }
            sent => sent,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn datagrams_arrive_whole_and_in_order_and_a_refused_one_is_counted() {
        let receiver = UdpSocket::bind("127.0.0.1:0").unwrap();
        receiver.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let (to, group) = (receiver.local_addr().unwrap(), "239.0.0.2:20005".parse().unwrap());
        let lengths = [5, 5, 5, 2, 0, 0, 9, 70_000, 3, 3].into_iter().chain([7; 70]);
        let all: Vec<Vec<u8>> = lengths.zip(0..).map(|(len, n)| vec![n; len]).collect();
        let mut voice = Voice::open(group, Interface::ByRoute, 0).unwrap();
        let unsent = voice.send(to, &all.iter().map(Vec::as_slice).collect::<Vec<_>>());
        assert_eq!(unsent.unwrap_err().count, 1);
        let mut buffer = [0; 100];
        for sent in all.iter().filter(|it| it.len() < 70_000) {
            let len = receiver.recv(&mut buffer).unwrap();
            assert_eq!(buffer[..len], *sent);
        }
    }
}
