//! A network that runs: its device, its thread, and what is known of its members.

mod catching_up;
mod following;
mod rescue;
pub(super) mod streams;
mod transit;

use super::addresses::{ipv6, resolver};
use super::claim::Claim;
use super::config::{Config, Guest};
use super::device::Device;
use super::plane::{Key, Plane};
use super::rotation::Rotation;
use super::socket::{Batch, bind};
use super::worker::{Interface, Outgoing, Siblings, Worker};
use catching_up::catch_up;
use following::follow;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use streams::{carry, queue};
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{Carried, PeerId};
use synod_capability::Host;
use synod_net::Net;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::network::{
    DeviceSpec, Gateway, Gateways, Prefix, Resolver, is_device_address, routed,
};
use tokio::sync::Notify;
use tokio::sync::mpsc::Receiver;
use tokio::task::AbortHandle;

/// How often what the kernel refused is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// What a device connects, beside the members themselves.
#[derive(Debug, Default)]
pub(super) struct Connections {
    last: Option<Attempt>,
    /// Those of this process, if it has no monitor.
    own: Gateways,
}

/// What a device was last set to connect.
#[derive(Debug)]
struct Attempt {
    gateway: Gateway,
    /// The host's routes before it. Once they differ, another program may have replaced one of the device.
    routed: Vec<Prefix>,
    at: Instant,
    result: Result<(), String>,
}

/// A network that is open.
#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) config: Config,
    /// Those that take part by this node.
    pub(crate) guests: Mutex<Vec<Guest>>,
    /// This node's address, with the network's range.
    pub(crate) address: Prefix,
    pub(crate) ipv6: Prefix,
    /// Whether the device has that address. A host may be without IPv6.
    pub(crate) has_ipv6: bool,
    pub(crate) space: [u8; 32],
    /// This node's id and name.
    pub(crate) me: PeerId,
    pub(crate) node: String,
    pub(crate) key: Key,
    pub(crate) worker: Worker,
    pub(crate) rotation: Rotation,
    /// The other members, as the space has them.
    pub(crate) members: Mutex<Vec<Claim>>,
    /// Those that have said that they accept no direct path.
    pub(crate) relay_only: Mutex<BTreeSet<PeerId>>,
    monitor: Option<Arc<Monitor>>,
    /// What is to be sent by streams, until the task that does it has begun.
    streamed: Mutex<Option<Receiver<Outgoing>>>,
    /// What the device connects.
    pub(super) connections: Mutex<Connections>,
    /// Notified when the user wants something that the task is to do.
    pub(crate) wanted: Arc<Notify>,
    /// Why this node does not take part as it should.
    pub(crate) trouble: Mutex<Option<String>>,
    task: Mutex<Option<AbortHandle>>,
    /// Shared with those who use its [transit] addresses.
    leases: Arc<()>,
}

impl AsRef<Rotation> for Running {
    fn as_ref(&self) -> &Rotation {
        &self.rotation
    }
}

impl Running {
    /// Opens the device and the socket of a network. Blocks.
    pub(crate) fn open(
        config: Config,
        (me, node): (PeerId, String),
        keys: PathBuf,
        monitor: Option<Arc<Monitor>>,
        siblings: Siblings,
    ) -> Result<Self, ErrorBody> {
        let (address, space) = (config.address()?, config.space_id()?);
        let ipv6 = ipv6(&space, &config.name, me);
        let IpAddr::V4(ip) = address.address else {
            return Err(error(Code::Address, "a network needs an IPv4 address"));
        };
        let rotation = Rotation::open(keys)?;
        let mut plane = Plane::new(config.secret()?, ip);
        let own = [Prefix::of(ip.into()), Prefix::of(ipv6.address)];
        plane.set_own(own.into_iter().chain(config.ranges()).collect());
        plane.set_socket(config.port, address);
        plane.set_relay_only(config.relay_only);
        let key = plane.key();
        let addresses = vec![address, ipv6];
        let resolver = Resolver { address: resolver(address), domain: config.domain() };
        let spec = DeviceSpec { name: config.device(), addresses, resolver: Some(resolver) };
        let device = match &monitor {
            Some(monitor) => monitor.open_device(&spec),
            None => spec.open().map_err(|e| e.to_string()),
        };
        let failed = |why: String| {
            error(Code::Net, format!("the network device {} cannot be created: {why}", spec.name))
        };
        let device = Device::new(device.map_err(failed)?, plane.drops());
        let has_ipv6 = is_device_address(ipv6.address);
        if !has_ipv6 {
            plane.set_lacking(ipv6.address);
        }
        let no_socket = |e: std::io::Error| {
            let how = format!("`synod net set {} --port N` sets another port", config.name);
            error(Code::Net, format!("port {}: {e}: {how}", config.port))
        };
        let batch = bind(config.port).and_then(|socket| Batch::new(socket, plane.drops()));
        let batch = batch.map_err(no_socket)?;
        let (sender, streamed) = queue();
        let worker = Worker::start(plane, Some(Interface::new(device, sender)), batch, siblings)
            .map_err(|e| failed(e.to_string()))?;
        let (members, relay_only, trouble, task, connections) = Default::default();
        let guests = Mutex::new(config.guests.clone());
        Ok(Self {
            config,
            guests,
            address,
            ipv6,
            has_ipv6,
            space,
            me,
            node,
            key,
            worker,
            rotation,
            members,
            relay_only,
            monitor,
            streamed: Mutex::new(Some(streamed)),
            connections,
            wanted: Arc::default(),
            trouble,
            task,
            leases: Arc::default(),
        })
    }

    /// Follows the space and the network of nodes until it is closed.
    pub(crate) fn follow(self: &Arc<Self>, net: &Arc<Net>, host: &Arc<dyn Host>) {
        let task = follow(Arc::downgrade(self), Arc::clone(net), Arc::clone(host));
        if let Some(streamed) = self.streamed.lock().take() {
            tokio::spawn(carry(Arc::downgrade(self), Arc::clone(net), streamed));
        }
        tokio::spawn(catch_up(Arc::downgrade(self), Arc::clone(net)));
        tokio::spawn(rescue::rescue(Arc::downgrade(self), Arc::clone(net)));
        *self.task.lock() = Some(tokio::spawn(task).abort_handle());
    }

    /// Tells the bridge which addresses lead to which member, so that it connects with them outside of this network.
    fn tell_bridge(&self, net: &Net, members: &[Claim]) {
        let Some(bridge) = net.bridge() else { return };
        let members: Vec<_> =
            members.iter().map(|it| (it.clone(), self.ipv6_of(it.peer))).collect();
        bridge.set_overlay(&self.config.name, move |peer, ip| {
            let (member, ipv6) = members.iter().find(|(it, _)| it.peer == peer)?;
            if ip == member.ip() || ip == *ipv6 {
                return Some(Carried::Own);
            }
            member.routes.iter().any(|range| range.contains(ip)).then_some(Carried::Behind)
        });
    }

    /// Has the device lead to the ranges behind other members, if this host uses them, and lets them reach those behind it.
    /// A range that the host reaches another way is left to that for as long. Blocks.
    pub(super) fn connect(&self, members: &[Claim]) -> Result<(), String> {
        let shared = members.iter().flat_map(|claim| shared(&claim.routes, self));
        let blocks =
            members.iter().filter(|_| self.is_leased()).filter_map(|it| transit::block(it.ip()));
        let to: BTreeSet<Prefix> =
            shared.filter(|_| self.config.accepts).copied().chain(blocks).collect();
        let routed = match to.is_empty() && self.config.ranges.is_empty() {
            true => Vec::new(),
            false => routed().map_err(|e| format!("cannot read this host's routes: {e}"))?,
        };
        let led = self.connections.lock().last.as_ref().map(|last| last.gateway.to.clone());
        let others = without(routed.clone(), &led.unwrap_or_default());
        let rival = |range: &Prefix| others.iter().find(|other| other.overlaps(range));
        let free = to.iter().filter(|range| rival(range).is_none()).copied().collect();
        let (device, behind) = (self.config.device(), self.config.ranges());
        self.set_gateway(Gateway { device, to: free, behind }, routed)?;
        match to.iter().find_map(|range| Some((range, rival(range)?))) {
            Some((range, other)) => Err(format!(
                "{range} overlaps with {other}, to which this host already has a route: the \
                 network routes this range once that route is gone"
            )),
            None => Ok(()),
        }
    }

    /// Undoes what [`Self::connect`] has done.
    pub(super) fn disconnect(&self) {
        let nothing = Gateway { device: self.config.device(), ..Gateway::default() };
        if let Err(why) = self.set_gateway(nothing, Vec::new()) {
            tracing::debug!("network {}: {why}", self.config.name);
        }
    }

    fn set_gateway(&self, gateway: Gateway, routed: Vec<Prefix>) -> Result<(), String> {
        let mut connections = self.connections.lock();
        match &connections.last {
            None if gateway.to.is_empty() && gateway.behind.is_empty() => return Ok(()),
            Some(last)
                if (&last.gateway, &last.routed) == (&gateway, &routed)
                    && (last.result.is_ok() || last.at.elapsed() < RETRY_INTERVAL) =>
            {
                return last.result.clone();
            }
            _ => {}
        }
        let result = match &self.monitor {
            Some(monitor) => monitor.set_gateway(&gateway),
            None => connections.own.set(&gateway).map_err(|e| e.to_string()),
        };
        connections.last =
            Some(Attempt { gateway, routed, at: Instant::now(), result: result.clone() });
        result
    }

    /// Ends the task that follows the space. The device closes when this is dropped.
    pub(crate) fn stop(&self) {
        if let Some(task) = self.task.lock().take() {
            task.abort();
        }
    }

    /// The address of a member over IPv6.
    pub(crate) fn ipv6_of(&self, peer: PeerId) -> IpAddr {
        ipv6(&self.space, &self.config.name, peer).address
    }

    /// The configuration, with the guests of now.
    pub(crate) fn current_config(&self) -> Config {
        self.config.with_guests(self.guests.lock().clone())
    }

    pub(crate) fn members(&self) -> Vec<Claim> {
        self.members.lock().clone()
    }

    pub(crate) fn trouble(&self) -> Option<String> {
        match self.worker.has_ended() {
            true => Some(format!(
                "the network device {} was removed by another program: restart the node",
                self.config.device()
            )),
            false => self.trouble.lock().clone(),
        }
    }
}

/// Takes one route to each of some ranges out of a host's routes. A second one to the same range stays.
fn without(mut routed: Vec<Prefix>, ranges: &[Prefix]) -> Vec<Prefix> {
    for range in ranges {
        if let Some(at) = routed.iter().position(|route| route == range) {
            routed.swap_remove(at);
        }
    }
    routed
}

/// The ranges behind a member's host, without its guests, which are inside of the network.
pub(crate) fn shared<'a>(
    routes: &'a [Prefix],
    running: &'a Running,
) -> impl Iterator<Item = &'a Prefix> {
    routes.iter().filter(|range| !range.overlaps(&running.address))
}
