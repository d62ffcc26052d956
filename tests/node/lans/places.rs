//! Two or three sites behind NAT, which are all 192.168.1.0/24 and have a switch that snoops, and an introducer between them. Each
//! host is a network namespace, named by its site and the last number of its address: `a2`, `b10`.

use crate::group::Place;
use crate::mesh::has_tun;
use crate::nodes::namespace::Namespace;
use crate::nodes::sites::or_skip;
use crate::support::has_programs;
use crate::world::{Node, Process, TIMEOUT, World, wait_for};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::process::Command;
use std::sync::Arc;
use synod_bench::{Impairment, LossyLink};

const INTRODUCER: &str = "/ip4/203.0.113.1/tcp/4001";
/// The sites, each with the last number of its public address.
const SITES: [(&str, u8); 3] = [("a", 2), ("b", 3), ("c", 4)];
pub(super) const ALIASES: &str = "192.168.1.200-192.168.1.209";

pub(super) struct Places(BTreeMap<String, Place>);

impl Places {
    /// Makes the hosts, or skips the test.
    pub(super) fn new(test: &str, hosts: &[&str], programs: &[&str]) -> Option<Self> {
        (has_programs(test, programs) && has_tun(test)).then_some(())?;
        let mut places = Self(BTreeMap::new());
        places.add("net", or_skip(test, Namespace::new)?);
        places.sh(
            "net",
            "ip link add br0 type bridge; ip addr add 203.0.113.1/24 dev br0; ip link set br0 up",
        );
        let has_third = hosts.iter().any(|it| it.starts_with('c'));
        for (site, last) in SITES.into_iter().take(2 + usize::from(has_third)) {
            places.make(site);
            places.plug(site, "wan", "net", &format!("203.0.113.{last}"));
            places.sh(
                site,
                "ip link add br0 type bridge mcast_snooping 1 mcast_querier 1 mcast_query_response_interval 10
                 ip addr add 192.168.1.1/24 dev br0; ip link set br0 up; sysctl -qw net.ipv4.ip_forward=1
                 nft 'table ip nat { chain out { type nat hook postrouting priority 100; oifname wan masquerade; }
                      chain to { type filter hook input priority 0; iifname wan ct state new drop; }
                      chain through { type filter hook forward priority 0; iifname wan ct state new drop; }; }'",
            );
        }
        for host in hosts {
            let (site, last) = host.split_at(1);
            places.make(host);
            places.plug(host, "eth0", site, &format!("192.168.1.{last}"));
            places.sh(host, "ip route add default via 192.168.1.1");
        }
        Some(places)
    }

    pub(super) fn make(&mut self, host: &str) {
        self.add(host, Namespace::new().unwrap());
    }

    fn add(&mut self, host: &str, namespace: Arc<Namespace>) {
        let mut place = Place::at(host, "/ip4/0.0.0.0/tcp/4001", Some(namespace));
        let role =
            if host == "net" { "--introducer".to_owned() } else { format!("--peer={INTRODUCER}") };
        place.options.push(role);
        self.0.insert(host.to_owned(), place);
    }

    /// Has both routers give each connection of TCP a random port, which defeats its hole punching.
    pub(super) fn change_tcp_ports(&self) {
        for site in ["a", "b"] {
            self.sh(
                site,
                "nft insert rule ip nat out oifname wan meta l4proto tcp masquerade fully-random",
            );
        }
    }

    /// Leads what the sites send each other over a link with delay and loss.
    pub(super) fn impair(&self, how: Impairment) -> LossyLink {
        self.sh("net", "sysctl -qw net.ipv4.ip_forward=1");
        let link = LossyLink::start(&self.host("net").name, &["br0"], how).unwrap();
        for (site, own) in SITES.into_iter().filter(|it| self.0.contains_key(it.0)) {
            for (_, other) in SITES.into_iter().filter(|it| it.1 != own) {
                self.sh(site, &format!("ip route add 203.0.113.{other} via 203.0.113.1"));
            }
            self.sh(&format!("{site}2"), "ip route change default via 192.168.1.1 congctl cubic");
        }
        link
    }

    /// Connects a host with the bridge of another.
    pub(super) fn plug(&self, host: &str, interface: &str, switch: &str, address: &str) {
        let port = format!("{host}{interface}");
        self.host(host).link(interface, self.host(switch), &port).unwrap();
        self.host(switch).ip(&format!("link set dev {port} master br0")).unwrap();
        self.host(host).ip(&format!("addr add {address}/24 brd + dev {interface}")).unwrap();
    }

    pub(super) fn host(&self, host: &str) -> &Namespace {
        self.0[host].host.as_ref().unwrap()
    }

    pub(super) fn inside(&self, host: &str, program: &str) -> Command {
        self.host(host).command(program)
    }

    pub(super) fn sh(&self, host: &str, script: &str) -> String {
        self.host(host).sh(script)
    }

    /// Starts a script in the host's folder.
    pub(super) fn script(&self, host: &str, text: &str) -> Process {
        self.host(host).script(self.world(host).path(), ("HOST", host), text)
    }

    pub(super) fn on<T: Send>(&self, host: &str, make: impl FnOnce() -> T + Send) -> T {
        self.host(host).on(make)
    }

    /// A socket at a port of all addresses, which may broadcast, and is a member of a group if one is given.
    pub(super) fn socket(&self, host: &str, port: u16, group: Option<Ipv4Addr>) -> UdpSocket {
        let socket = self.on(host, || {
            let socket = UdpSocket::bind(SocketAddr::from(([0; 4], port))).unwrap();
            group.inspect(|group| socket.join_multicast_v4(group, &Ipv4Addr::UNSPECIFIED).unwrap());
            socket
        });
        socket.set_broadcast(true).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket
    }

    pub(super) fn world(&self, host: &str) -> &World {
        &self.0[host].world
    }

    pub(super) fn node(&self, host: &str) -> &Node {
        self.0[host].node()
    }

    pub(super) fn take(&mut self, host: &str) -> Node {
        self.0.get_mut(host).unwrap().take()
    }

    pub(super) fn start(&mut self, host: &str) {
        self.0.get_mut(host).unwrap().start();
    }

    /// Starts a host's node by a command of the caller.
    pub(super) fn start_by(&mut self, host: &str, mut command: Command) {
        command.env("SYNOD_NODE", host);
        self.0.get_mut(host).unwrap().start_by(command, Node::start);
    }

    /// Runs a verb. Returns whether it succeeded, and all that it has printed.
    pub(super) fn try_synod(&self, host: &str, line: &str) -> (bool, String) {
        let output = self.world(host).command(line.split(' ')).output().unwrap();
        (
            output.status.success(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }

    pub(super) fn synod(&self, host: &str, line: &str) -> String {
        let (has_succeeded, text) = self.try_synod(host, line);
        assert!(has_succeeded, "{line}: {text}");
        text
    }

    /// Starts nodes that are members of the space `home`, in which only the introducer votes.
    pub(super) fn at_home(&mut self, hosts: &[&str]) {
        self.start("net");
        self.synod("net", "space create home");
        self.synod("net", "space voters home 1");
        let ticket = self.node("net").ticket("home");
        for host in hosts {
            self.start(host);
            self.node(host).join(&ticket);
        }
    }

    /// Makes hosts the boxes of their LANs, in this order, and waits until all are connected.
    pub(super) fn serve(&mut self, boxes: &[&str], options: &str) {
        self.at_home(boxes);
        for host in boxes {
            self.sh(host, "sysctl -qw net.ipv4.ip_forward=0");
            self.synod(host, "net add home --space home");
            self.synod(
                host,
                &format!("tunnel add t --lan eth0 --space home --alias {ALIASES} {options}"),
            );
        }
        boxes.iter().for_each(|host| self.wait_peers(host, boxes.len() - 1));
    }

    /// Waits until a box exchanges datagrams and connections with so many peers.
    pub(super) fn wait_peers(&self, host: &str, count: usize) {
        wait_for("the peers of the tunnel", || {
            let tunnel = self.tunnel(host);
            let open =
                tunnel["peers"].as_array().unwrap().iter().filter(|peer| peer["open"] == true);
            let has_role = tunnel["lans"].as_array().is_none_or(|all| {
                all.iter().all(|it| it["role"] == "forwarder" || it["role"] == "standby")
            });
            open.count() == count && has_role
        });
    }

    pub(super) fn tunnel(&self, host: &str) -> Value {
        self.node(host).get("/v1/tunnels")[0].clone()
    }

    /// The alias that a box has for the far device with this last number.
    pub(super) fn alias(&self, host: &str, last: u8) -> Ipv4Addr {
        let find = || {
            let all = self.tunnel(host)["lans"][0]["aliases"].as_array().unwrap().clone();
            let found = all.into_iter().find(|it| it["device"] == format!("192.168.1.{last}"))?;
            found["alias"].as_str()?.parse().ok()
        };
        wait_for("an alias", || find().is_some());
        find().unwrap()
    }
}

impl Drop for Places {
    fn drop(&mut self) {
        // All nodes end while their routers are there.
        self.0.values_mut().filter(|place| place.is_running()).for_each(|place| drop(place.take()));
    }
}
