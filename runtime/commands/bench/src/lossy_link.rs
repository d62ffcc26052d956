//! A link with delay, loss and a limited rate. Not every kernel has netem, so a router's packets take a detour through a
//! tun device and a thread.

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tun_rs::{DeviceBuilder, SyncDevice};

/// A packet that would wait longer for a link of limited rate is dropped, as by a home router.
const MAX_QUEUE_TIME: Duration = Duration::from_millis(300);
/// The most packets that are on their way from one interface.
const MAX_PACKETS: usize = 20_000;
const MAX_PACKET_BYTES: usize = 1 << 16;
/// A device's routing table has this number plus the device's index.
const FIRST_TABLE: u32 = 1000;
/// The filter would drop the packets that return from the detour.
const SOURCE_FILTER: &str = "/proc/sys/net/ipv4/conf/all/rp_filter";

/// What a link does to the packets from each interface.
#[derive(Clone, Copy, Debug, Default)]
pub struct Impairment {
    /// The delay in one direction.
    pub delay: Duration,
    /// The part of the packets that is lost, from 0 to 1.
    pub loss: f64,
    /// The rate, if it is limited. The queue before the link holds 300 ms of it.
    pub bits_per_second: Option<u64>,
}

/// An impaired link. Dropping it makes the link perfect again.
#[derive(Debug)]
pub struct LossyLink {
    namespace: File,
    source_filter: String,
    /// The option of `ip` for the address family, and the rule.
    rules: Vec<(&'static str, String)>,
    /// Each thread ends when its pipe is closed.
    threads: Vec<(PipeWriter, JoinHandle<io::Result<()>>)>,
}

impl LossyLink {
    /// Impairs what a router forwards from these interfaces, each with a queue of its own. `namespace` is the router's name
    /// for `ip netns`. Packets for the router itself are not affected.
    pub fn start(namespace: &str, interfaces: &[&str], impairment: Impairment) -> io::Result<Self> {
        if !(0.0..=1.0).contains(&impairment.loss) || impairment.bits_per_second == Some(0) {
            let why = "the loss must be from 0 to 1, and the rate above 0";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let namespace = File::open(format!("/run/netns/{namespace}"))?;
        inside(&namespace, || {
            let mut link = Self {
                namespace: namespace.try_clone()?,
                source_filter: fs::read_to_string(SOURCE_FILTER)?,
                rules: Vec::new(),
                threads: Vec::new(),
            };
            fs::write(SOURCE_FILTER, "0")?;
            interfaces.iter().try_for_each(|interface| link.divert(interface, impairment))?;
            Ok(link)
        })
    }

    fn divert(&mut self, interface: &str, impairment: Impairment) -> io::Result<()> {
        // A rule would accept any name.
        ip(&format!("link show dev {interface}"))?;
        let device = DeviceBuilder::new().build_sync()?;
        device.set_nonblocking(true)?;
        let (name, table) = (device.name()?, FIRST_TABLE + device.if_index()?);
        fs::write(format!("/proc/sys/net/ipv4/conf/{name}/rp_filter"), "0")?;
        ip(&format!("link set {name} up txqueuelen {MAX_PACKETS}"))?;
        let wire = Wire::new(impairment, self.threads.len() as u64, Instant::now());
        let (stopped, stop) = io::pipe()?;
        self.threads.push((stop, thread::spawn(move || carry(&device, &stopped, wire))));
        let ipv6 = fs::read_to_string(format!("/proc/sys/net/ipv6/conf/{name}/disable_ipv6"));
        let has_ipv6 = ipv6.is_ok_and(|disabled| disabled.trim() == "0");
        for family in ["-4"].into_iter().chain(has_ipv6.then_some("-6")) {
            let rule = format!("iif {interface} table {table}");
            ip(&format!("{family} route add default dev {name} table {table}"))?;
            ip(&format!("{family} rule add {rule}"))?;
            self.rules.push((family, rule));
        }
        Ok(())
    }
}

impl Drop for LossyLink {
    fn drop(&mut self) {
        drop(inside(&self.namespace, || {
            for (family, rule) in &self.rules {
                ip(&format!("{family} rule del {rule}"))?;
            }
            fs::write(SOURCE_FILTER, &self.source_filter)
        }));
        // A device and its routes end with the thread.
        for (stop, thread) in self.threads.drain(..) {
            drop(stop);
            drop(thread.join());
        }
    }
}

/// The packets on their way, and when each arrives.
struct Wire {
    impairment: Impairment,
    random: fastrand::Rng,
    /// When the last packet will have left the queue.
    free_at: Instant,
    packets: VecDeque<(Instant, Vec<u8>)>,
}

impl Wire {
    fn new(impairment: Impairment, seed: u64, now: Instant) -> Self {
        let random = fastrand::Rng::with_seed(seed);
        Self { impairment, random, free_at: now, packets: VecDeque::new() }
    }

    fn push(&mut self, packet: &[u8], now: Instant) {
        let Impairment { delay, loss, bits_per_second } = self.impairment;
        if self.free_at > now + MAX_QUEUE_TIME || self.packets.len() >= MAX_PACKETS {
            return;
        }
        let seconds = bits_per_second.map_or(0.0, |rate| 8.0 * packet.len() as f64 / rate as f64);
        self.free_at = self.free_at.max(now) + Duration::from_secs_f64(seconds);
        if self.random.f64() >= loss {
            self.packets.push_back((self.free_at + delay, packet.to_vec()));
        }
    }
}

fn carry(device: &SyncDevice, stopped: &PipeReader, mut wire: Wire) -> io::Result<()> {
    let mut buffer = vec![0; MAX_PACKET_BYTES];
    loop {
        let now = Instant::now();
        while let Some((_, packet)) = wire.packets.pop_front_if(|(due, _)| *due <= now) {
            // A packet that the kernel refuses is one more loss.
            drop(device.send(&packet));
        }
        let wait = wire.packets.front().and_then(|(due, _)| Timespec::try_from(*due - now).ok());
        let mut files = [PollFd::new(device, PollFlags::IN), PollFd::new(stopped, PollFlags::IN)];
        rustix::io::retry_on_intr(|| poll(&mut files, wait.as_ref()))?;
        if !files[1].revents().is_empty() {
            return Ok(());
        }
        match device.recv(&mut buffer) {
            Ok(len) => wire.push(&buffer[..len], Instant::now()),
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => {}
            Err(e) => return Err(e),
        }
    }
}

/// Runs code on a thread in a network namespace.
fn inside<T: Send>(namespace: &File, run: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let thread = scope.spawn(|| {
            rustix::thread::move_into_link_name_space(namespace.as_fd(), None)?;
            run()
        });
        thread.join().unwrap_or_else(|_| Err(io::Error::other("a thread has died")))
    })
}

/// Runs `ip` in the namespace of this thread.
fn ip(arguments: &str) -> io::Result<()> {
    let output = Command::new("ip").args(arguments.split(' ')).stdin(Stdio::null()).output()?;
    if output.status.success() {
        return Ok(());
    }
    let why = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!("`ip {arguments}`: {}", why.trim())))
}
