//! The application of `synod bench chain`: it multicasts numbered datagrams on loopback, and times their answers.

use super::GROUP;
use crate::latency::{Latencies, Load};
use rustix::net::sockopt;
use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, UdpSocket};
use std::time::{Duration, Instant};
use synod_term::cbor::Reader;

/// After this long without any answer, all datagrams in flight count as unanswered.
const PATIENCE: Duration = Duration::from_secs(5);
const BUFFER_BYTES: usize = 8 << 20;
const CURRENCIES: u32 = 1000;
const DEVICES: u32 = 300;

/// What the datagrams say. Each answer repeats the number of its datagram.
#[derive(Clone, Copy)]
pub(super) enum Payload {
    Price,
    CborPrice,
    DeviceReport,
}

impl Payload {
    fn datagram(self, n: u32) -> Vec<u8> {
        match self {
            Self::Price => format!("c{} {n}", n % CURRENCIES).into_bytes(),
            // The map {"cents": n, "currency": "c123"}.
            Self::CborPrice => {
                let name = format!("c{:03}", n % CURRENCIES);
                [b"\xa2\x65cents\x1a", &n.to_be_bytes()[..], b"\x68currency\x64", name.as_bytes()]
                    .concat()
            }
            // Each device changes its state at every 20th report, and is too hot in 5 of 65.
            Self::DeviceReport => {
                let device = n % DEVICES;
                let age = n / DEVICES + device;
                let state = ["on", "idle", "off"][(age / 20 % 3) as usize];
                format!("d{device} state={state} degrees={} report={n}", 20 + age % 65).into_bytes()
            }
        }
    }

    fn answered(self, answer: &[u8]) -> Option<u32> {
        match self {
            // The array ["ok", n].
            Self::CborPrice => Reader::new(answer.strip_prefix(b"\x82\x62ok")?).uint32().ok(),
            Self::Price | Self::DeviceReport => {
                str::from_utf8(answer).ok()?.strip_prefix("ok ")?.rsplit(' ').next()?.parse().ok()
            }
        }
    }
}

pub(super) struct Sender {
    socket: UdpSocket,
    port: u16,
    payload: Payload,
    /// The number of datagrams so far. It goes on from turn to turn, so that a late answer is not taken for another.
    pub(super) sent: u32,
    pub(super) answered: u32,
}

impl Sender {
    pub(super) fn open(port: u16, payload: Payload) -> io::Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        sockopt::set_ip_multicast_if(&socket, &Ipv4Addr::LOCALHOST)?;
        // Only root may exceed `net.core.rmem_max`.
        sockopt::set_socket_recv_buffer_size_force(&socket, BUFFER_BYTES)
            .or_else(|_| sockopt::set_socket_recv_buffer_size(&socket, BUFFER_BYTES))?;
        socket.set_read_timeout(Some(PATIENCE))?;
        Ok(Self { socket, port, payload, sent: 0, answered: 0 })
    }

    /// The number of datagrams so far that were not answered in time.
    pub(super) fn unanswered(&self) -> u32 {
        self.sent - self.answered
    }

    /// Keeps `in_flight` datagrams unanswered for some time, and then waits for the rest. The rate includes that wait, up to
    /// the last answer.
    pub(super) fn turn(&mut self, in_flight: usize, time: Duration) -> io::Result<Load> {
        let (mut open, mut latencies) = (HashMap::new(), Latencies::default());
        let (start, mut buffer) = (Instant::now(), [0; 256]);
        let mut last = start + time;
        loop {
            while open.len() < in_flight && start.elapsed() < time {
                let datagram = self.payload.datagram(self.sent);
                open.insert(self.sent, Instant::now());
                self.socket.send_to(&datagram, (GROUP, self.port))?;
                self.sent += 1;
            }
            if open.is_empty() {
                let rate = latencies.count() as f64 / (last - start).as_secs_f64();
                return Ok(Load { latencies, rate });
            }
            match self.socket.recv(&mut buffer) {
                Ok(len) => {
                    let number = self.payload.answered(&buffer[..len]);
                    if let Some(sent) = number.and_then(|n| open.remove(&n)) {
                        let now = Instant::now();
                        latencies.add(now - sent);
                        last = last.max(now);
                        self.answered += 1;
                    }
                }
                Err(e) if e.kind() == ErrorKind::WouldBlock => open.clear(),
                // With a timeout, a signal such as SIGCHLD ends the call.
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
    }
}
