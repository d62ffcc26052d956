//! A tunnel's part of this host: the sockets that capture and send, and the kernel's configuration for them.
//!
//! The configuration is installed when a [`Network`] is opened, and removed when it is closed or dropped. A file lists
//! it, and is written first. So [`restore`] can remove it if the process was killed.
//!
//! What needs privileges (`open.rs`) happens in this process, or in a [`monitor`] process, which passes the sockets on.
//! There are three modes:
//!
//! - **Redirect** intercepts what applications of this host send to a group, whatever interface, address or options
//!   they use, and sends it again: on `lo` for the applications here, and to the segment. It needs CAP_NET_ADMIN and CAP_NET_RAW, and `nft`
//!   or `iptables`. As long as the rules are installed and no process serves them,
//!   nothing that is sent to the group arrives here.
//! - **Mirror** makes the kernel copy what applications send to a group. The datagrams themselves go their
//!   way as without a tunnel. Those of other hosts arrive on a network interface, from their own
//!   sources. It needs the same privileges, and `nft`.
//! - **Join** is a membership like an application's. It needs no privilege and intercepts nothing. It receives what
//!   arrives on the interface, and a route to the group must exist.
//!
//! Observed on Linux 6.18: a datagram with a source in 127.64.0.0/10 reaches members on `lo` and on other interfaces,
//! with `rp_filter` 0, 1 and 2. An application that is bound to an interface's address can exchange datagrams with such
//! a source. A datagram that is sent again with its original addresses is redirected again, endlessly, unless it is
//! untracked.

mod beacon;
mod capture;
mod cards;
mod claim;
mod device;
mod files;
mod firewall;
mod firewall_watch;
mod forwarding;
mod gateway;
pub(crate) mod gso;
mod inject;
mod interface_sender;
mod kernel_config;
pub mod lan;
mod leftovers;
mod links;
mod listeners;
mod local_segment;
mod members;
mod membership;
mod mirror;
mod mode;
pub mod monitor;
mod multicast_interface;
mod namespace;
mod netlink;
mod obstacles;
mod open;
mod own_rules;
mod owned_table;
mod prefix;
mod probe;
mod programs;
mod remark;
mod retained;
mod rule_watch;
mod rules;
mod ruleset;
mod sockets;
mod state;
mod upkeep;

pub use beacon::{BEACON_PORT, BeaconSocket};
pub use capture::{Capture, Captured};
pub use cards::cards_for;
pub use device::{
    DEVICE_MTU, DeviceSpec, MAX_DEVICE_NAME, OpenDevice, Resolver, is_device_address,
    is_device_name,
};
pub use files::raise_open_files;
pub use firewall::loopback_problem;
pub use firewall_watch::FirewallWatch;
pub use gateway::{Gateway, Gateways};
pub use gso::Foreign;
pub use inject::{Injector, try_recv_reply};
pub use leftovers::{Leftovers, left_over, remove_leftovers, restore};
pub use links::dropped_by;
pub use local_segment::LocalSegment;
pub use mode::Mode;
pub use namespace::Namespace;
pub use netlink::routed;
pub use prefix::ParsePrefixError;
pub use prefix::Prefix;
pub use retained::Kept;
pub use rules::{DEVICE_PREFIX, REDIRECT_MARK, Tcp, Tool};
pub use state::NetworkState;
pub use upkeep::{UPKEEP_INTERVAL, Upkeep};

use crate::interface::Interfaces;
use crate::join::JoinError;
use crate::spec::Interface;
use crate::tunnel::{Family, Groups, SUBNET_BROADCAST};
use claim::Claim;
use firewall_watch::Prober;
use interface_sender::InterfaceSender;
use kernel_config::KernelConfig;
use membership::Membership;
use monitor::{Lease, PortBinder};
use multicast_interface::MulticastInterface;
use open::Opened;
use parking_lot::Mutex;
use remark::{Cause, NO_INTERFACE, Remark};
use socket2::Socket;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The configuration of a tunnel on this host.
#[derive(Clone, Debug)]
pub struct NetworkSpec {
    /// The groups and ports that the tunnel carries.
    pub groups: Groups,
    /// The node's virtual address.
    pub address: Ipv4Addr,
    /// How to capture; by default, the best mode that works.
    pub capture: Option<Mode>,
    /// The time-to-live of what is delivered here, or 0 for that of its sender.
    pub ttl: u8,
    /// Letters and digits that identify this tunnel's rules on this host.
    pub tag: String,
    /// The file that lists the kernel's configuration.
    pub state: PathBuf,
    /// How long a source may be silent before it is forgotten.
    pub idle: Duration,
    /// Where connections to other nodes' virtual addresses are redirected. By default they are refused.
    pub tcp: Option<Tcp>,
}

/// The reason why a tunnel cannot be opened on this host.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// Something that the mode needs is missing.
    #[error("{0}")]
    Cannot(String),
    /// No network interface can carry multicast.
    #[error("{NO_INTERFACE}")]
    NoInterface,
    /// A firewall drops what `mirror` would deliver. The text says what it drops.
    #[error("{0}; if it admits the peers' addresses, add the tunnel with `--capture mirror`")]
    FirewallDrops(String),
    /// A group cannot be joined.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// A system call failed.
    #[error("{what}: {why}")]
    Kernel {
        /// What the call was for.
        what: String,
        /// Its error.
        why: io::Error,
    },
    /// A command failed.
    #[error("`{command}` failed: {stderr}")]
    Command {
        /// The command.
        command: String,
        /// Its error output.
        stderr: String,
    },
    /// The file that lists the configuration cannot be used.
    #[error("{}: {why}", path.display())]
    State {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
}

/// A tunnel's part of this host. Dropping it removes the kernel's configuration.
#[derive(Debug)]
pub struct Network {
    /// Dropped first, so that nothing is redirected to closed sockets.
    installed: Installed,
    mode: Mode,
    /// The IPv4 groups, to which Synod's routes may lead.
    groups: Vec<Ipv4Addr>,
    has_lo: bool,
    /// The group of which the socket for beacons is a member.
    beacon_group: Option<Ipv4Addr>,
    /// The address at which sockets listen to the broadcasts of a subnet, if they do.
    subnet_broadcast: Option<IpAddr>,
    remarks: Vec<String>,
    /// One for each of the remarks.
    causes: Vec<Cause>,
    captures: Vec<Capture>,
    beacons: Option<BeaconSocket>,
    injector: Arc<Injector>,
    firewall: Option<Arc<FirewallWatch>>,
}

/// The kernel's configuration, by the process that installed it, and the claims on the groups.
#[derive(Debug)]
enum Installed {
    /// By this process. The claims are dropped last.
    Here { config: Arc<Mutex<Option<KernelConfig>>>, _claims: Vec<Claim> },
    /// By the monitor.
    ByMonitor { lease: Lease },
}

impl Network {
    /// Opens the sockets, and installs their configuration, in this process.
    pub fn open(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        let members = join_on_lo(spec)?;
        let Opened { mode, remarks, captures, raws, config, claims } = Opened::open(spec)?;
        let installed = Installed::Here { config: Arc::new(Mutex::new(config)), _claims: claims };
        Self::with(spec, mode, (remarks, captures), (members, raws, None), installed)
    }

    /// Adds what needs no privileges.
    fn with(
        spec: &NetworkSpec,
        mode: Mode,
        (mut remarks, mut captures): (Vec<Remark>, Vec<Capture>),
        (members, raws, binder): (Vec<Socket>, Vec<Socket>, Option<PortBinder>),
        installed: Installed,
    ) -> Result<Self, NetworkError> {
        let (raw, onward, sender) = match mode.delivers_on_interface() {
            true => {
                let sender = InterfaceSender::new(raws, &spec.groups)?;
                (None, None, Some(Arc::new(sender)))
            }
            false => {
                let mut raws = raws.into_iter();
                (raws.next(), raws.next(), None)
            }
        };
        let groups = spec.groups.ipv4();
        let is_heard = !remarks.iter().any(|remark| remark.cause == Cause::FirewallDrops);
        let segment = Arc::new(LocalSegment::new(mode, spec.groups.groups(), is_heard, onward)?);
        let beacons = BeaconSocket::of(&spec.groups, &segment)?;
        let injector = Arc::new(Injector::new(members, spec.ttl, raw, sender, segment, binder));
        if let Some(group) = groups.first() {
            remarks.extend(loopback_problem(*group)?.map(Remark::plain));
        }
        let has_lo = spec.groups.has_lo();
        for capture in &mut captures {
            if let Some(group) = joined_group(capture) {
                let settled = membership::settle_lo(capture.as_fd(), group, has_lo);
                settled.map_err(kernel(format!("joining {group} on lo")))?;
            } else if !has_lo {
                capture.skip_broadcast_on_lo();
            }
        }
        let beacon_group = beacons.as_ref().filter(|one| one.hears()).map(BeaconSocket::group);
        let beacon_group = beacon_group.filter(Ipv4Addr::is_multicast);
        let is_of_subnet = |one: &&Capture| one.to().is_some_and(|to| *to.ip() == SUBNET_BROADCAST);
        let subnet_broadcast = captures.iter().find(is_of_subnet).and_then(Capture::address);
        let prober = mode.delivers_on_interface().then(|| match &installed {
            Installed::Here { config, .. } => Prober::Here(Arc::clone(config)),
            Installed::ByMonitor { lease } => Prober::Monitor(lease.probe()),
        });
        let firewall = prober.map(|prober| Arc::new(FirewallWatch::new(prober)));
        let (causes, remarks) = remarks.into_iter().map(|it| (it.cause, it.text)).unzip();
        Ok(Self {
            installed,
            mode,
            groups,
            has_lo,
            beacon_group,
            subnet_broadcast,
            remarks,
            causes,
            captures,
            beacons,
            injector,
            firewall,
        })
    }

    /// The mode in which it captures.
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Remarks for people, from when it was opened: why this mode was chosen, and what may prevent datagrams from
    /// arriving.
    pub fn remarks(&self) -> &[String] {
        &self.remarks
    }

    /// These remarks, and those on what has changed since: interfaces, routes, the firewall, and the groups' members.
    pub fn current_remarks(&self) -> Vec<String> {
        let groups: Vec<IpAddr> = self.groups.iter().copied().map(IpAddr::V4).collect();
        let current = |(remark, cause): (&String, &Cause)| {
            if *cause != Cause::NoInterface || MulticastInterface::of(&groups).is_err() {
                return remark.clone();
            }
            // It does not change by itself: running programs have joined on `lo`, and may hear nothing elsewhere.
            format!(
                "it captures by {}, because no network interface but lo was up when it was opened; one is now: to \
                 use mirror, start the node again (synod down, synod up), and then the programs that use the groups",
                self.mode
            )
        };
        let mut remarks: Vec<String> = self.remarks.iter().zip(&self.causes).map(current).collect();
        remarks.extend(obstacles::loopback_down());
        if self.mode.has_segment() && !self.causes.contains(&Cause::NoRoute) {
            remarks.extend(obstacles::missing_route(&groups));
        }
        remarks.extend(self.firewall.as_ref().and_then(|firewall| firewall.blocked()));
        if let Some(sender) = self.injector.interface_sender() {
            remarks.extend(sender.unserved(self.beacon_group));
            remarks.extend(sender.stand_ins_on_lo());
        }
        let (heard, now) = (self.subnet_broadcast, self.injector.segment().broadcast());
        remarks.extend(heard.zip(now).and_then(|(heard, now)| obstacles::other_subnet(heard, now)));
        remarks
    }

    /// The watch for a firewall, if datagrams are delivered on a network interface.
    pub fn firewall(&self) -> Option<Arc<FirewallWatch>> {
        self.firewall.clone()
    }

    /// Moves the capturing sockets to the caller.
    pub fn take_captures(&mut self) -> Vec<Capture> {
        std::mem::take(&mut self.captures)
    }

    /// Returns what repairs the configuration. Call this before the captures and the beacons are taken.
    pub fn upkeep(&self) -> io::Result<Upkeep> {
        let mut memberships = Vec::new();
        for capture in &self.captures {
            let membership = |group| Membership::new(capture.as_fd(), group, self.has_lo);
            memberships.extend(joined_group(capture).map(membership).transpose()?);
        }
        // With `redirect` the route leads to `lo`, and beacons do not.
        let beacons = self.beacons.as_ref().filter(|_| !self.mode.routes_to_lo());
        if let Some((beacons, group)) = beacons.zip(self.beacon_group) {
            memberships.push(Membership::new(beacons.as_fd(), group, false)?);
        }
        let config = match &self.installed {
            Installed::Here { config, .. } => Arc::clone(config),
            // The monitor repairs it.
            Installed::ByMonitor { .. } => Arc::default(),
        };
        Ok(Upkeep::new(
            memberships,
            config,
            self.injector.interface_sender(),
            Arc::clone(self.injector.segment()),
        ))
    }

    /// Moves the socket for beacons to the caller. There is none if they cannot reach a segment, as with IPv6 alone.
    pub fn take_beacons(&mut self) -> Option<BeaconSocket> {
        self.beacons.take()
    }

    /// Removes the configuration. Applications that joined a group through its route keep receiving it: returns the
    /// groups for which `kept` now holds a membership.
    pub fn close(self, kept: &mut Kept) -> Vec<Ipv4Addr> {
        let Self { installed, mode, groups, injector, .. } = self;
        drop(installed);
        injector.leave();
        kept.keep(if mode.routes_to_lo() { &groups } else { &[] })
    }

    /// The sender of datagrams on this host.
    pub fn injector(&self) -> &Arc<Injector> {
        &self.injector
    }
}

impl Drop for Installed {
    fn drop(&mut self) {
        if let Self::Here { config, .. } = self {
            // An `Upkeep` may share it.
            drop(config.lock().take());
        }
    }
}

/// The group of which a capturing socket is a member.
fn joined_group(capture: &Capture) -> Option<Ipv4Addr> {
    let group = capture.to().map(|to| *to.ip());
    group.filter(|group| capture.receives_other_hosts() && group.is_multicast())
}

/// Joins the groups on `lo`.
fn join_on_lo(spec: &NetworkSpec) -> Result<Vec<Socket>, NetworkError> {
    if spec.groups.groups().iter().any(IpAddr::is_ipv6)
        && let Some(why) = MulticastInterface::of(spec.groups.groups())?.ipv6_problem()
    {
        return Err(NetworkError::Cannot(why));
    }
    let members = sockets::join_groups(spec.groups.groups(), lo()?);
    members.map_err(kernel("opening the sockets that send"))
}

fn lo() -> Result<u32, NetworkError> {
    let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
    let lo = interfaces.find(&Interface::Name("lo".into()));
    let lo = lo.filter(|lo| lo.is_up).map(|lo| lo.index);
    lo.ok_or_else(|| {
        NetworkError::Cannot("interface lo is down: `ip link set dev lo up`".to_owned())
    })
}

/// Lets a socket use addresses that are not this host's.
fn set_transparent(socket: &Socket, family: Family) -> io::Result<()> {
    match family {
        Family::V4 => socket.set_ip_transparent_v4(true),
        Family::V6 => socket.set_ip_transparent_v6(true),
    }
}

fn kernel(what: impl Into<String>) -> impl FnOnce(io::Error) -> NetworkError {
    let what = what.into();
    move |why| NetworkError::Kernel { what, why }
}

/// The IPv4 addresses of this host. Datagrams from other addresses are captured by other hosts' nodes.
#[derive(Debug, Default)]
pub struct LocalAddresses(Vec<Ipv4Addr>);

impl LocalAddresses {
    /// Lists the current addresses.
    pub fn now() -> io::Result<Self> {
        Ok(Self(Interfaces::list()?.addresses()))
    }

    /// Whether an IPv4 address is this host's.
    pub fn contains(&self, address: IpAddr) -> bool {
        matches!(address, IpAddr::V4(ip) if ip.is_loopback() || self.0.contains(&ip))
    }
}
