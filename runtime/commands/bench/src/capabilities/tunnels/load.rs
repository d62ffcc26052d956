//! A load of datagrams, sent on one host and counted on another.

use crate::Latencies;
use std::io;
use std::net::{SocketAddrV4, UdpSocket};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use synod_cli::Failure;

/// How long to wait for another datagram after the last one.
const RECEIVE_TIMEOUT: Duration = Duration::from_millis(400);
/// How often the datagrams that are due are sent.
const SEND_INTERVAL: Duration = Duration::from_millis(1);
/// The limits of the search for the highest rate, in datagrams per second.
const MIN_RATE: f64 = 5_000.0;
const MAX_RATE: f64 = 1_000_000.0;
/// The number of steps of the binary search between a rate without loss and one with loss.
const SEARCH_STEPS: usize = 4;
/// The length of a datagram's header: the number of the measurement, and the time of sending.
const HEAD_BYTES: usize = 16;

/// The sockets at both ends, and the group.
pub(crate) struct Load<'a> {
    pub(crate) sender: &'a UdpSocket,
    pub(crate) member: &'a UdpSocket,
    pub(crate) to: SocketAddrV4,
}

/// The result of sending a load.
pub(crate) struct Sent {
    pub(crate) sent: u64,
    pub(crate) arrived: u64,
    took: Duration,
    pub(crate) times: Latencies,
}

impl Sent {
    /// The rate of sending, in datagrams per second.
    pub(crate) fn rate(&self) -> f64 {
        self.sent as f64 / self.took.as_secs_f64()
    }
}

impl Load<'_> {
    /// Finds the highest rate without loss, in datagrams per second.
    pub(crate) fn max_rate(&self, len: usize, time: Duration) -> Result<f64, Failure> {
        let (mut good, mut rate) = (0.0, MIN_RATE);
        let mut bad = loop {
            let sent = self.send(len, rate, time)?;
            if sent.arrived < sent.sent {
                break rate;
            }
            good = sent.rate();
            // The sender itself is not faster.
            if good < rate * 0.9 || rate >= MAX_RATE {
                return Ok(good);
            }
            rate *= 2.0;
        };
        for _ in 0..SEARCH_STEPS {
            rate = f64::midpoint(good, bad);
            let sent = self.send(len, rate, time)?;
            let reached = sent.rate();
            match sent.arrived < sent.sent {
                true => bad = rate,
                false => good = good.max(reached),
            }
        }
        Ok(good)
    }

    /// Sends at a rate for some time, and waits for the datagrams to arrive.
    pub(crate) fn send(&self, len: usize, rate: f64, time: Duration) -> Result<Sent, Failure> {
        let all = (rate * time.as_secs_f64()) as u64;
        self.burst_of(len, all, |started| (started.elapsed().as_secs_f64() * rate) as u64)
    }

    /// Sends datagrams as fast as possible.
    pub(crate) fn burst(&self, len: usize, all: u64) -> Result<Sent, Failure> {
        self.burst_of(len, all, |_| all)
    }

    fn burst_of(
        &self,
        len: usize,
        all: u64,
        due: impl Fn(Instant) -> u64,
    ) -> Result<Sent, Failure> {
        let failed = |e: io::Error| Failure::error(format!("a datagram: {e}"));
        // Late datagrams of one measurement are not counted in the next.
        static MEASURED: AtomicU64 = AtomicU64::new(0);
        let which = MEASURED.fetch_add(1, Ordering::Relaxed).to_le_bytes();
        let (epoch, is_over) = (Instant::now(), AtomicBool::new(false));
        self.member.set_read_timeout(Some(RECEIVE_TIMEOUT)).map_err(failed)?;
        std::thread::scope(|scope| {
            let received = scope.spawn(|| receive(self.member, (which, all), epoch, &is_over));
            let mut bytes = vec![0; len.max(HEAD_BYTES)];
            bytes[..8].copy_from_slice(&which);
            let (started, mut sent) = (Instant::now(), 0);
            while sent < all {
                let until = due(started).min(all);
                while sent < until {
                    let now = u64::try_from(epoch.elapsed().as_nanos()).unwrap_or(u64::MAX);
                    bytes[8..HEAD_BYTES].copy_from_slice(&now.to_le_bytes());
                    if let Err(e) = self.sender.send_to(&bytes, self.to) {
                        is_over.store(true, Ordering::Relaxed);
                        return Err(failed(e));
                    }
                    sent += 1;
                }
                if sent < all {
                    std::thread::sleep(SEND_INTERVAL);
                }
            }
            let took = started.elapsed();
            is_over.store(true, Ordering::Relaxed);
            let received =
                received.join().unwrap_or_else(|_| Err(io::Error::other("its thread panicked")));
            let (arrived, times) = received.map_err(failed)?;
            Ok(Sent { sent, arrived, took, times })
        })
    }
}

/// Counts datagrams until all have arrived, or none arrives for [`RECEIVE_TIMEOUT`].
fn receive(
    member: &UdpSocket,
    (which, all): ([u8; 8], u64),
    epoch: Instant,
    is_over: &AtomicBool,
) -> io::Result<(u64, Latencies)> {
    let (mut buffer, mut times, mut arrived) = (vec![0; 1 << 16], Latencies::default(), 0);
    while arrived < all {
        match member.recv(&mut buffer) {
            Ok(len) if len >= HEAD_BYTES && buffer[..8] == which => {
                arrived += 1;
                let mut at = [0; 8];
                at.copy_from_slice(&buffer[8..HEAD_BYTES]);
                let at = Duration::from_nanos(u64::from_le_bytes(at));
                times.add(epoch.elapsed().saturating_sub(at));
            }
            Ok(_) => {}
            // With a timeout, a signal such as SIGCHLD ends the call.
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                if is_over.load(Ordering::Relaxed) {
                    break;
                }
            }
            Err(e) => return Err(e),
        }
    }
    Ok((arrived, times))
}
