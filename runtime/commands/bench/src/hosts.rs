//! Network namespaces that act as hosts on one network segment. They are removed when [`Hosts`] is dropped.

use super::node::{BenchNode, Folder};
use crate::{Impairment, LossyLink};
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use synod_cli::Failure;

/// A receive buffer that is large enough for every measurement.
const BUFFER_BYTES: usize = 64 << 20;

/// Hosts on one segment.
#[derive(Debug)]
pub struct Hosts {
    prefix: String,
    count: usize,
}

impl Hosts {
    /// Creates hosts, each with an interface on the segment and a route for all multicast groups.
    pub fn create(count: usize) -> Result<Self, Failure> {
        let hosts = Self { prefix: format!("synb{}", std::process::id() % 1_000_000), count };
        let switch = hosts.switch();
        ip(&format!("netns add {switch}"))?;
        ip(&format!("-n {switch} link add br0 type bridge mcast_snooping 0"))?;
        ip(&format!("-n {switch} link set br0 up"))?;
        for n in 0..count {
            let host = hosts.name(n);
            ip(&format!("netns add {host}"))?;
            ip(&format!("-n {host} link set lo up"))?;
            ip(&format!("-n {switch} link add h{n} type veth peer name eth netns {host}"))?;
            ip(&format!("-n {switch} link set h{n} master br0 up"))?;
            ip(&format!("-n {host} addr add {}/24 dev eth", Self::address(n)))?;
            ip(&format!("-n {host} link set eth up"))?;
            ip(&format!("-n {host} route add 239.0.0.0/8 dev eth"))?;
        }
        Ok(hosts)
    }

    /// The address of a host.
    pub fn address(n: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, u8::try_from(n + 1).unwrap_or(u8::MAX))
    }

    /// A command that runs on a host.
    pub fn command(&self, n: usize, program: &std::ffi::OsStr) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.name(n)]).arg(program).stdin(Stdio::null());
        command
    }

    /// Starts the node of a host, which connects with that of the first.
    pub fn node(&self, folder: &Folder, n: usize) -> Result<BenchNode, Failure> {
        self.numbered_node(folder, n, n)
    }

    /// The same, with another number for its name and its data.
    pub fn numbered_node(
        &self,
        folder: &Folder,
        n: usize,
        number: usize,
    ) -> Result<BenchNode, Failure> {
        let synod = std::env::current_exe().map_err(Failure::of)?;
        let [own, first] = [n, 0].map(|n| format!("/ip4/{}/tcp/4001", Self::address(n)));
        let mut arguments = vec!["--listen", &own];
        if n > 0 {
            arguments.extend(["--peer", &first]);
        }
        BenchNode::start_by(self.command(n, synod.as_os_str()), folder, number, &arguments)
    }

    /// Opens a socket that is a member of a group.
    pub fn member(&self, n: usize, to: SocketAddrV4) -> Result<UdpSocket, Failure> {
        self.on(n, || {
            let socket = socket()?;
            socket.set_reuse_address(true)?;
            rustix::net::sockopt::set_socket_recv_buffer_size_force(&socket, BUFFER_BYTES)?;
            socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, to.port()).into())?;
            socket.join_multicast_v4(to.ip(), &Ipv4Addr::UNSPECIFIED)?;
            Ok(socket.into())
        })
    }

    /// Opens a socket that sends.
    pub fn sender(&self, n: usize) -> Result<UdpSocket, Failure> {
        self.on(n, || UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)))
    }

    /// Opens a socket on a host. It remains there after the thread has ended.
    pub fn on<T: Send>(
        &self,
        n: usize,
        open: impl FnOnce() -> std::io::Result<T> + Send,
    ) -> Result<T, Failure> {
        let path = format!("/run/netns/{}", self.name(n));
        let opened = std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                let host = File::open(&path)?;
                rustix::thread::move_into_link_name_space(host.as_fd(), None)?;
                open()
            });
            thread.join().unwrap_or_else(|_| Err(std::io::Error::other("its thread has died")))
        });
        opened.map_err(|e| Failure::error(format!("a socket on host {n}: {e}")))
    }

    /// Changes a host by these arguments of `ip`.
    pub fn change(&self, n: usize, arguments: &str) -> Result<(), Failure> {
        ip(&format!("-n {} {arguments}", self.name(n)))
    }

    /// Has the switch pass no multicast from now on, as a router does. Nodes would leave that to the segment.
    pub fn stop_multicast(&self) -> Result<(), Failure> {
        let stop = |n| {
            ip(&format!("-n {} link set h{n} type bridge_slave mcast_flood off", self.switch()))
        };
        (0..self.count).try_for_each(stop)
    }

    /// Takes a host off the segment, and connects it with the interface `lan` of another. Each such LAN is 192.168.1.0/24.
    pub fn put_behind(&self, n: usize, other: usize) -> Result<(), Failure> {
        self.change(n, "link del eth")?;
        self.change(
            other,
            &format!("link add lan type veth peer name eth netns {}", self.name(n)),
        )?;
        for (host, interface, last) in [(other, "lan", 2), (n, "eth", 10)] {
            self.change(host, &format!("addr add 192.168.1.{last}/24 dev {interface}"))?;
            self.change(host, &format!("link set {interface} up"))?;
        }
        self.change(n, "route add 239.0.0.0/8 dev eth")
    }

    /// Leads what two hosts send each other through a third, which delays and loses packets.
    pub fn impair(
        &self,
        [a, b]: [usize; 2],
        router: usize,
        how: Impairment,
    ) -> Result<LossyLink, Failure> {
        self.on(router, || std::fs::write("/proc/sys/net/ipv4/ip_forward", "1"))?;
        let link = LossyLink::start(&self.name(router), &["eth"], how).map_err(Failure::of)?;
        for (from, to) in [(a, b), (b, a)] {
            let [to, by] = [to, router].map(Self::address);
            // Linux's default. BBR would hide what loss does to most hosts' TCP.
            self.change(from, &format!("route add {to} via {by} congctl cubic"))?;
        }
        Ok(link)
    }

    fn name(&self, n: usize) -> String {
        format!("{}h{n}", self.prefix)
    }

    fn switch(&self) -> String {
        format!("{}s", self.prefix)
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        for n in 0..self.count {
            drop(ip(&format!("netns del {}", self.name(n))));
        }
        drop(ip(&format!("netns del {}", self.switch())));
    }
}

fn socket() -> std::io::Result<socket2::Socket> {
    socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None)
}

fn ip(arguments: &str) -> Result<(), Failure> {
    let output = Command::new("ip").args(arguments.split(' ')).stdin(Stdio::null()).output();
    let output = output.map_err(|e| Failure::error(format!("`ip` cannot be run: {e}")))?;
    if output.status.success() {
        return Ok(());
    }
    let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(Failure::error(format!(
        "`ip {arguments}`: {why}; creating network namespaces requires root"
    )))
}
