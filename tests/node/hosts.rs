//! Simulated hosts with a node each, connected by a tunnel.

use crate::group::Place;
use crate::nodes::sites::{Sites, or_skip};
use crate::world::{Node, Process, TIMEOUT, wait_for};
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::path::Path;
use std::process::Command;

pub(crate) const GROUP: Ipv4Addr = Ipv4Addr::new(239, 0, 0, 2);
pub(crate) const TO: SocketAddrV4 = SocketAddrV4::new(GROUP, 20005);
/// The largest payload of a UDP datagram.
pub(crate) const LARGEST: usize = 65_507;

/// Hosts with a node each.
pub(crate) struct Hosts {
    pub(crate) places: Vec<Place>,
    pub(crate) sites: Sites,
}

/// Returns hosts with connected nodes, or skips the test.
pub(crate) fn hosts(test: &str, count: usize) -> Option<Hosts> {
    hosts_on(test, count, Sites::new)
}

/// Two hosts with the tunnel, a member of the group on host 1, and another socket on host 0.
pub(crate) fn two_hosts(test: &str) -> Option<(Hosts, UdpSocket, UdpSocket)> {
    let hosts = hosts(test, 2)?;
    hosts.add_everywhere(&json!({}));
    let (member, private) = (hosts.member(1), hosts.socket(0, "0.0.0.0:0"));
    Some((hosts, member, private))
}

pub(crate) fn hosts_on(
    test: &str,
    count: usize,
    make: impl FnOnce(usize) -> Result<Sites, String>,
) -> Option<Hosts> {
    let mut hosts = Hosts::new(test, || make(count))?;
    (0..count).for_each(|n| hosts.start(n));
    Some(hosts)
}

impl Hosts {
    /// Returns hosts whose nodes do not run yet, or skips the test.
    pub(crate) fn new(test: &str, make: impl FnOnce() -> Result<Sites, String>) -> Option<Self> {
        or_skip(test, make).map(|sites| Self { places: sites.places(), sites })
    }

    /// Starts a node that has all others as its peers.
    pub(crate) fn start(&mut self, n: usize) {
        self.start_on(n, &self.sites.address(n));
    }

    pub(crate) fn start_on(&mut self, n: usize, address: &str) {
        let peers = (0..self.places.len()).filter(|peer| *peer != n);
        let place = &mut self.places[n];
        place.options = peers.map(|peer| format!("--peer={}", self.sites.address(peer))).collect();
        place.listen(address);
        place.start();
    }

    pub(crate) fn node(&self, n: usize) -> &Node {
        self.places[n].node()
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.places.iter().map(Place::node)
    }

    /// Takes a node out, to end it.
    pub(crate) fn take(&mut self, n: usize) -> Node {
        self.places[n].take()
    }

    /// Adds the tunnel `t` on a host, with further members of the request. It is open unless these say who takes part.
    pub(crate) fn add(&self, n: usize, more: Value) -> Value {
        let mut request = json!({"name": "t", "groups": [GROUP], "ports": ["20005-20006"]});
        request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        if ["key", "open", "peers", "space"].iter().all(|access| more.get(access).is_none()) {
            request["open"] = json!(true);
        }
        self.node(n).post("/v1/tunnels", &request)
    }

    /// Removes the tunnel `t` on a host.
    pub(crate) fn remove(&self, n: usize) -> Value {
        self.node(n).post("/v1/tunnels/t/remove", &json!({}))
    }

    pub(crate) fn tunnel(&self, n: usize) -> Value {
        self.node(n).get("/v1/tunnels")[0].clone()
    }

    /// Adds the tunnel on all hosts, and waits until all are connected.
    pub(crate) fn add_everywhere(&self, more: &Value) {
        let all = 0..self.places.len();
        all.clone().for_each(|n| drop(self.add(n, more.clone())));
        all.for_each(|n| self.wait_open(n));
    }

    pub(crate) fn wait_open(&self, n: usize) {
        wait_for("the peers of the tunnel", || {
            let tunnel = self.tunnel(n);
            let peers = tunnel["peers"].as_array().unwrap();
            peers.len() + 1 == self.places.len() && peers.iter().all(|peer| peer["open"] == true)
        });
    }

    /// Returns an application's socket that is a member of the group, opened as SWI-Prolog does.
    pub(crate) fn member(&self, n: usize) -> UdpSocket {
        self.sites.on(n, || {
            let kind = socket2::Type::DGRAM;
            let socket = socket2::Socket::new(socket2::Domain::IPV4, kind, None).unwrap();
            socket.set_reuse_address(true).unwrap();
            socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, TO.port()).into()).unwrap();
            socket.join_multicast_v4(&GROUP, &Ipv4Addr::UNSPECIFIED).unwrap();
            socket.set_read_timeout(Some(TIMEOUT)).unwrap();
            socket.into()
        })
    }

    /// Starts SWI-Prolog with this program and goal.
    pub(crate) fn swipl(&self, n: usize, program: &str, goal: &str) -> Process {
        let file = self.places[n].world.program("program.pl", program);
        let mut command = self.sites.inside(n, "swipl");
        command.args(["-q", "-g", goal, "-t", "halt", &file]);
        Process::start(command, true)
    }

    /// Returns an application's socket that is bound to this address.
    pub(crate) fn socket(&self, n: usize, at: &str) -> UdpSocket {
        let socket = self.sites.on(n, || UdpSocket::bind(at).unwrap());
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket
    }
}

pub(crate) fn receive(socket: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    let mut buffer = vec![0; LARGEST];
    let (len, source) = socket.recv_from(&mut buffer).unwrap();
    (buffer[..len].to_vec(), source)
}

pub(crate) fn is_silent(socket: &UdpSocket) -> bool {
    socket.set_nonblocking(true).unwrap();
    let is_silent = socket.recv_from(&mut [0; 9]).is_err();
    socket.set_nonblocking(false).unwrap();
    is_silent
}

pub(crate) fn pattern(len: usize) -> Vec<u8> {
    (0..len).map(|n| (n % 251) as u8).collect()
}

/// Runs a command. Returns whether it succeeded, and its output.
pub(crate) fn output_of(mut command: Command, arguments: &[&str], data: &Path) -> (bool, String) {
    let output = command.args(arguments).env("SYNOD_DATA", data).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}
