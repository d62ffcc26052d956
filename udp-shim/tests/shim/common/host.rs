//! A host of a test's own, which is a network namespace. Tests run once with each program that can install rules.

use super::TIMEOUT;
use crate::support::{in_namespace, installed, skip};
use rustix::event::{PollFd, PollFlags, poll};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsFd, AsRawFd};
use std::process::Command;
use synod_udp_shim::MAX_DATAGRAM_BYTES;
use synod_udp_shim::network::{Capture, Captured, Mode, Network, NetworkSpec, try_recv_reply};
use synod_udp_shim::tunnel::{Groups, IDLE, virtual_address};

pub(crate) const GROUP: Ipv4Addr = Ipv4Addr::new(239, 0, 0, 2);
pub(crate) const TO: SocketAddrV4 = SocketAddrV4::new(GROUP, 20005);
pub(crate) const NIC: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// A veth pair: what leaves by `va` arrives at `vb`.
pub(crate) const CABLE: &str = "ip link add va type veth peer name vb
     ip addr add 10.9.0.1/24 dev va; ip link set va up; ip link set vb up";

/// The name of the only program that a test may use.
const TOOL: &str = "SYNOD_TEST_TOOL";

/// Runs a test with each program that is installed, in a namespace where `PATH` leads to no other.
pub(crate) fn by_each_tool(test: &str, setup: &str, body: impl Fn()) {
    let inside = std::env::var(TOOL).ok();
    let tools = ["nft", "iptables"].into_iter().filter(|tool| installed(tool));
    let tools: Vec<&str> =
        tools.filter(|tool| inside.as_ref().is_none_or(|inside| inside == tool)).collect();
    if tools.is_empty() {
        return skip(test, "neither nft nor iptables is installed");
    }
    for tool in tools {
        // The folder becomes the search path, in which a colon separates folders.
        let name = test.replace("::", "-");
        let folder =
            std::env::temp_dir().join(format!("synod-{name}-{tool}-{}", std::process::id()));
        let path = folder.display();
        // The set-up has the complete path, the test only what it needs.
        let setup = format!(
            "{setup}\nmkdir -p {path}
             for program in {tool} ip conntrack nsenter; do
                 if command -v $program >/dev/null; then ln -sf $(command -v $program) {path}/; fi
             done
             export PATH={path} {TOOL}={tool}"
        );
        in_namespace(test, &setup, &body);
        let _ = std::fs::remove_dir_all(&folder);
    }
}

/// Runs a test on a host with `nft`, the [cable](CABLE) and a default route.
pub(crate) fn mirroring(test: &str, setup: &str, body: impl FnOnce()) {
    if !installed("nft") {
        return skip(test, "nft is not installed");
    }
    in_namespace(test, &format!("{CABLE}\nip route add default via 10.9.0.2\n{setup}"), body);
}

/// Makes `vb` the interface of another host, 10.9.0.2, and runs code there. The host lasts as long as its sockets.
#[allow(unsafe_code)]
pub(crate) fn neighbour<T: Send>(make: impl FnOnce() -> T + Send) -> T {
    let there = || {
        // SAFETY: it changes nothing but the network of this thread.
        assert_eq!(unsafe { libc::unshare(libc::CLONE_NEWNET) }, 0);
        let thread = rustix::thread::gettid().as_raw_nonzero();
        let (host, thread) =
            (format!("--net=/proc/{}/ns/net", std::process::id()), thread.to_string());
        let moved = Command::new("nsenter")
            .args([&host, "ip", "link", "set", "vb", "netns", &thread])
            .status();
        assert!(moved.unwrap().success());
        ["addr add 10.9.0.2/24 dev vb", "link set vb up", "route add default dev vb"]
            .into_iter()
            .for_each(ip);
        wait_for_carrier("vb");
        make()
    };
    let made = std::thread::scope(|scope| scope.spawn(there).join().unwrap());
    wait_for_carrier("va");
    made
}

/// The kernel sends nothing by an interface until it has noticed that.
fn wait_for_carrier(name: &str) {
    let shown = || Command::new("ip").args(["link", "show", name]).output().unwrap().stdout;
    let started = std::time::Instant::now();
    while !String::from_utf8_lossy(&shown()).contains("state UP") {
        assert!(started.elapsed() < TIMEOUT, "{name} has no carrier");
    }
}

/// Whether a program is missing that the set-up needs; then the test is skipped.
pub(crate) fn lacks(test: &str, program: &str) -> bool {
    // Inside the namespace the set-up is done, and the path is short.
    let is_missing = std::env::var_os(TOOL).is_none() && !installed(program);
    if is_missing {
        skip(test, &format!("{program} is not installed"));
    }
    is_missing
}

pub(crate) fn me() -> Ipv4Addr {
    virtual_address(b"me")
}

/// A tunnel with one group and two ports.
pub(crate) fn spec(name: &str, capture: Mode) -> NetworkSpec {
    let file = format!("synod-{name}-{}.network", std::process::id());
    NetworkSpec {
        groups: Groups::new(vec![GROUP.into()], vec!["20005-20006".parse().unwrap()]).unwrap(),
        address: me(),
        capture: Some(capture),
        ttl: 0,
        tag: "test".to_owned(),
        state: std::env::temp_dir().join(file),
        idle: IDLE,
        tcp: None,
    }
}

/// The next captured datagram, its source and its destination.
pub(crate) fn next(captures: &[Capture]) -> (Vec<u8>, SocketAddrV4, SocketAddrV4) {
    let mut waiting: Vec<PollFd<'_>> =
        captures.iter().map(|capture| PollFd::new(capture, PollFlags::IN)).collect();
    let ready = poll(&mut waiting, Some(&TIMEOUT.try_into().unwrap())).unwrap();
    assert!(ready > 0, "nothing is captured");
    let at = waiting.iter().position(|one| one.revents().contains(PollFlags::IN)).unwrap();
    let mut buffer = Box::new([0; MAX_DATAGRAM_BYTES]);
    let (len, source) = captures[at].try_recv(&mut buffer).unwrap();
    (buffer[..len].to_vec(), source, captures[at].to().unwrap())
}

/// The datagrams that a mirroring tunnel captures next, each with its source and destination.
pub(crate) fn next_batch(capture: &Capture) -> Vec<(Vec<u8>, SocketAddr, SocketAddr)> {
    captured(capture).datagrams().map(|(source, to, bytes)| (bytes.to_vec(), source, to)).collect()
}

/// What is captured next.
pub(crate) fn captured(capture: &Capture) -> Captured {
    wait_for_input(capture);
    let mut batch = Captured::default();
    capture.try_recv_many(&mut batch).unwrap();
    batch
}

fn wait_for_input(socket: impl AsFd) {
    let mut waiting = [PollFd::new(&socket, PollFlags::IN)];
    let ready = poll(&mut waiting, Some(&TIMEOUT.try_into().unwrap())).unwrap();
    assert!(ready > 0, "nothing arrives");
}

/// The time-to-live of the datagram that is captured next.
pub(crate) fn next_ttl(capture: &Capture) -> u8 {
    captured(capture).all().next().unwrap().ttl
}

/// Makes a socket tell [`ttl_of`].
pub(crate) fn with_ttl(socket: UdpSocket) -> UdpSocket {
    switch_on(&socket, libc::IP_RECVTTL, libc::IPV6_RECVHOPLIMIT);
    socket
}

/// Receives a datagram, and returns its time-to-live.
pub(crate) fn ttl_of(socket: &UdpSocket) -> u8 {
    wait_for_input(socket);
    try_recv_reply(socket, &mut [0; 99]).unwrap().2
}

/// Whether nothing more was captured.
pub(crate) fn nothing<'a>(captures: impl IntoIterator<Item = &'a Capture>) -> bool {
    let mut buffer = Box::new([0; MAX_DATAGRAM_BYTES]);
    let is_empty = |error: std::io::Error| error.kind() == ErrorKind::WouldBlock;
    captures.into_iter().all(|capture| capture.try_recv(&mut buffer).is_err_and(is_empty))
}

/// Sends the next captured datagram again, as a node does. Returns its source.
pub(crate) fn pass_on(network: &Network, captures: &[Capture]) -> SocketAddrV4 {
    let (bytes, source, to) = next(captures);
    assert_eq!(network.injector().put_back(to, [(source, &bytes[..], 1)].into_iter()), 0);
    source
}

pub(crate) fn recv(socket: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    let mut buffer = vec![0; 70_000];
    let (len, source) = socket.recv_from(&mut buffer).unwrap();
    (buffer[..len].to_vec(), source)
}

/// Whether no datagram is waiting.
pub(crate) fn silent(socket: &UdpSocket) -> bool {
    socket.set_nonblocking(true).unwrap();
    let is_silent = socket.recv_from(&mut [0; 9]).is_err();
    socket.set_nonblocking(false).unwrap();
    is_silent
}

/// A socket of an application.
pub(crate) fn bound(at: impl std::net::ToSocketAddrs) -> UdpSocket {
    let socket = UdpSocket::bind(at).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

/// Runs `ip`.
pub(crate) fn ip(arguments: &str) {
    assert!(
        Command::new("ip").args(arguments.split(' ')).status().unwrap().success(),
        "{arguments}"
    );
}

/// The index of `va`.
pub(crate) fn cable_index() -> u32 {
    let listed = Command::new("ip").args(["-o", "link", "show", "va"]).output().unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();
    listed.split(':').next().unwrap().parse().unwrap()
}

/// The number of packets that have arrived at `vb`.
pub(crate) fn cable_packets() -> u64 {
    let all = std::fs::read_to_string("/proc/thread-self/net/dev").unwrap();
    let line = all.lines().find_map(|line| line.trim().strip_prefix("vb:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

/// Sets a sysctl of all interfaces, present and future.
pub(crate) fn set_for_each_interface(switch: &str, value: u8) {
    for interface in std::fs::read_dir("/proc/sys/net/ipv4/conf").unwrap() {
        std::fs::write(interface.unwrap().path().join(switch), value.to_string()).unwrap();
    }
}

/// Enables errors for earlier datagrams, which the next call returns, as on a connected socket.
pub(crate) fn asks_for_errors(socket: &UdpSocket) {
    switch_on(socket, libc::IP_RECVERR, libc::IPV6_RECVERR);
}

/// Sets the option of a socket's family.
#[allow(unsafe_code)]
fn switch_on(socket: &UdpSocket, ipv4: libc::c_int, ipv6: libc::c_int) {
    let (level, option) = match socket.local_addr().unwrap() {
        SocketAddr::V4(_) => (libc::SOL_IP, ipv4),
        SocketAddr::V6(_) => (libc::SOL_IPV6, ipv6),
    };
    let on: libc::c_int = 1;
    // SAFETY: the kernel reads an integer, which outlives the call.
    let status = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            level,
            option,
            (&raw const on).cast(),
            size_of_val(&on) as libc::socklen_t,
        )
    };
    assert_eq!(status, 0);
}
