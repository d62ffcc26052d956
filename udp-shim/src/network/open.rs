//! Opens what a tunnel needs privileges for: the sockets that capture and send, routes, rules and claims.

use super::claim::{CLEANUP_TIMEOUT, Claim, claim_error};
use super::kernel_config::{KernelConfig, Rules};
use super::local_segment::routes_of_host;
use super::mirror::Mirror;
use super::multicast_interface::MulticastInterface;
use super::remark::{Cause, NO_ROUTE_LED, Remark};
use super::rules::Redirected;
use super::sockets::{raw_sender, segment_sender};
use super::{
    Capture, Mode, Namespace, NetworkError, NetworkSpec, NetworkState, Tool, interface_sender,
    kernel, netlink, remove_leftovers,
};
use crate::interface::Interfaces;
use crate::join::{Join, JoinError};
use crate::privileges;
use crate::spec::{Interface, JoinSpec};
use crate::tunnel::{GroupsError, MAX_DESTINATIONS, SUBNET_BROADCAST};
use parking_lot::Mutex;
use socket2::Socket;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Instant;

/// What those should know who get `redirect` without having asked for it.
const REDIRECT_COST: &str =
    " (listeners that are bound to an interface, as Java's are, hear nothing, not even this host)";

/// The broadcast address of `lo`.
const LO_BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);

/// The open sockets and their configuration. Dropping it removes the configuration.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) mode: Mode,
    pub(super) remarks: Vec<Remark>,
    /// One for each destination, in order, or one for each family.
    pub(super) captures: Vec<Capture>,
    /// The raw sockets, which send intercepted datagrams again, or send from other hosts' addresses.
    pub(super) raws: Vec<Socket>,
    pub(super) config: Option<KernelConfig>,
    /// The claims on what is captured. They are dropped last.
    pub(super) claims: Vec<Claim>,
}

impl Opened {
    pub(super) fn open(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        let deadline = Instant::now() + CLEANUP_TIMEOUT;
        // Leftovers of killed nodes, which no file of this node lists, would also intercept datagrams.
        let leftovers = find_tool().is_ok().then(remove_leftovers);
        let claims = Claim::destinations(&spec.groups, deadline)
            .map_err(|(what, e)| claim_error(&what, e))?;
        let mut opened = Self::best(spec)?;
        opened.claims = claims;
        let remark = leftovers.and_then(|leftovers| match leftovers {
            Ok(leftovers) if leftovers.is_empty() => None,
            Ok(leftovers) => {
                Some(format!("removed what a killed node had left in the kernel: {leftovers}"))
            }
            Err(e) => Some(format!("cannot check for kernel changes left by killed nodes: {e}")),
        });
        opened.remarks.extend(remark.map(Remark::plain));
        Ok(opened)
    }

    /// Opens the requested mode, or the best that works.
    fn best(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        let ipv6 = spec.groups.groups().last().filter(|group| group.is_ipv6());
        match (spec.capture, ipv6) {
            (Some(mode), _) => Self::by(mode, spec),
            (None, Some(group)) => Self::by(Mode::Mirror, spec).map_err(|why| {
                NetworkError::Cannot(format!(
                    "{}; but mirror is unavailable: {why}",
                    GroupsError::TakesMirror(*group)
                ))
            }),
            (None, None) => match spec.groups.destinations() {
                Err(GroupsError::TooManyPairs(pairs)) => {
                    Self::by(Mode::Mirror, spec).map_err(|why| {
                        NetworkError::Cannot(format!(
                            "{pairs} pairs of a group and a port need `mirror`, which is \
                             unavailable: {why}. Or name only the ports that the application \
                             uses: other captures carry {MAX_DESTINATIONS} pairs a tunnel"
                        ))
                    })
                }
                _ => Self::with_fallback(Mode::Mirror, spec),
            },
        }
    }

    fn with_fallback(mode: Mode, spec: &NetworkSpec) -> Result<Self, NetworkError> {
        match (Self::by(mode, spec), mode.fallback()) {
            // The other modes capture a broadcast when it comes back in, which the firewall prevents as well.
            (Err(why @ NetworkError::FirewallDrops(_)), _) if spec.groups.has_broadcast() => {
                Err(NetworkError::Cannot(format!("broadcast cannot be carried while {why}")))
            }
            (Err(why), Some(next)) => {
                let mut opened = Self::with_fallback(next, spec)?;
                if opened.mode == next {
                    let (by, better) = (next.name(), mode.name());
                    let cost = if next == Mode::Redirect { REDIRECT_COST } else { "" };
                    let text = format!(
                        "it captures by {by}{cost}, because {better} is unavailable: {why}"
                    );
                    opened.remarks.insert(0, Remark { cause: Cause::of(&why), text });
                }
                Ok(opened)
            }
            (opened, _) => opened,
        }
    }

    /// Opens a mode.
    pub(super) fn by(mode: Mode, spec: &NetworkSpec) -> Result<Self, NetworkError> {
        match mode {
            Mode::Lo | Mode::Join if spec.tcp.is_some() => Err(NetworkError::Cannot(format!(
                "TCP needs the firewall rules of `mirror` or `redirect`, and `{mode}` has none: \
                 leave `--tcp` out"
            ))),
            Mode::Lo if spec.groups.has_broadcast() => {
                let why = "`lo` captures only groups: broadcast needs `mirror` or `join`";
                Err(NetworkError::Cannot(why.to_owned()))
            }
            Mode::Redirect if spec.groups.groups().is_empty() => {
                let why = "it diverts groups, and this tunnel has none: broadcast alone needs \
                    `mirror` or `join`";
                Err(NetworkError::Cannot(format!("`redirect` is of no use here: {why}")))
            }
            Mode::Lo => Self::lo(spec),
            Mode::Join => Self::join(spec),
            Mode::Redirect => Self::redirect(spec),
            Mode::Mirror => Self::mirror(spec).map_err(|why| match why {
                NetworkError::Command { stderr, .. }
                    if stderr.contains("rule: Operation not permitted") =>
                {
                    let why =
                        "the kernel lets no rule rewrite packets here, as in a user namespace";
                    NetworkError::Cannot(why.to_owned())
                }
                why => why,
            }),
        }
    }

    fn lo(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        let mut captures = Vec::new();
        for to in destinations(spec)? {
            let join = Join::open(&JoinSpec::new(to, Interface::Name("lo".into())))?;
            let capture = Capture::joined(to, Mode::Lo, join.into_socket());
            captures.push(capture.map_err(kernel(format!("opening a socket for {to}")))?);
        }
        Ok(Self { captures, ..Self::empty(Mode::Lo) })
    }

    fn join(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        let (mut captures, mut remarks) = (Vec::new(), Vec::new());
        for to in destinations(spec)? {
            let join = match Join::open(&JoinSpec::new(actual(spec, to)?, Interface::ByRoute)) {
                Err(JoinError::NoRoute(_)) => {
                    let text = format!(
                        "{NO_ROUTE_LED} {0} when the tunnel was opened: until there is a route, \
                         its datagrams are not carried, except by `--lo`; `ip route add {0}/32 \
                         dev lo` lets applications that choose no interface send",
                        to.ip()
                    );
                    remarks.push(Remark { cause: Cause::NoRoute, text });
                    Join::open(&JoinSpec::new(to, Interface::Name("lo".into())))?
                }
                join => join?,
            };
            remarks.extend(
                join.warnings().iter().map(|warning| Remark::plain(format!("{to}: {warning}"))),
            );
            let capture = Capture::joined(to, Mode::Join, join.into_socket());
            captures.push(capture.map_err(kernel(format!("opening a socket for {to}")))?);
        }
        remarks.dedup();
        Ok(Self { remarks, captures, ..Self::empty(Mode::Join) })
    }

    fn redirect(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        let tool = find_tool().map_err(NetworkError::Cannot)?;
        if tool != Tool::Nft && spec.tcp.is_some() {
            let why = "TCP is carried by rules of `nft`, but only `iptables` is installed: \
                `apt-get install nftables`";
            return Err(NetworkError::Cannot(why.to_owned()));
        }
        let (mut captures, mut redirects) = (Vec::new(), Vec::new());
        let routes = routes_of_host(spec.groups.groups())?;
        for to in destinations(spec)? {
            if !to.ip().is_multicast() {
                let join = Join::open(&JoinSpec::new(actual(spec, to)?, Interface::ByRoute))?;
                let capture = Capture::joined(to, Mode::Join, join.into_socket());
                captures.push(capture.map_err(kernel(format!("opening a socket for {to}")))?);
                continue;
            }
            let opened = Capture::redirected(to);
            let capture = opened.map_err(kernel(format!("opening a socket for {to}")))?;
            let port = capture.port().map_err(kernel("asking for a port"))?;
            let has_lo = spec.groups.has_lo() || routes.get(to.ip()) == Some(&netlink::LO);
            redirects.push(Redirected { to, port, has_lo });
            captures.push(capture);
        }
        let raws = [raw_sender(), segment_sender(spec.address)].into_iter();
        let raws =
            raws.collect::<Result<_, _>>().map_err(kernel("opening the sockets that send"))?;
        let state = NetworkState {
            tool,
            table: table_name(&spec.tag),
            namespace: Some(Namespace::here().map_err(kernel("asking for the namespace"))?),
            routes: spec.groups.ipv4(),
            address: spec.address,
        };
        let (config, remarks) = KernelConfig::install(
            state,
            &spec.state,
            (Rules::Redirect(redirects), tcp_script(spec)),
        )?;
        let (config, remarks) = (Some(config), remarks.into_iter().map(Remark::plain).collect());
        Ok(Self { remarks, captures, raws, config, ..Self::empty(Mode::Redirect) })
    }

    fn mirror(spec: &NetworkSpec) -> Result<Self, NetworkError> {
        if find_tool().map_err(NetworkError::Cannot)? != Tool::Nft {
            let why =
                "it needs `nft`, but only `iptables` is installed: `apt-get install nftables`";
            return Err(NetworkError::Cannot(why.to_owned()));
        }
        let families = spec.groups.families();
        let (mut captures, mut ports, mut raws) = (Vec::new(), Vec::new(), Vec::new());
        for family in &families {
            let opened = Capture::mirrored(*family);
            let capture = opened.map_err(kernel("opening the socket that captures"))?;
            let senders = interface_sender::sockets(*family, spec.address);
            let (senders, batches) = senders.map_err(kernel("opening the sockets that send"))?;
            let port = capture.port().map_err(kernel("asking for a port"))?;
            for sender in &senders {
                sender.set_priority(port.into()).map_err(kernel("setting a priority"))?;
            }
            ports.push((*family, (port, batches)));
            captures.push(capture);
            raws.extend(senders);
        }
        let state = NetworkState {
            tool: Tool::Nft,
            table: table_name(&spec.tag),
            namespace: Some(Namespace::here().map_err(kernel("asking for the namespace"))?),
            routes: groups_without_route(&spec.groups.ipv4())?,
            address: Ipv4Addr::UNSPECIFIED,
        };
        let (own, to, idle) = (spec.address, spec.groups.clone(), spec.idle);
        let rules = Rules::Mirror(Mirror { own, to, ports, idle }, Mutex::default());
        let (config, remarks) =
            KernelConfig::install(state, &spec.state, (rules, tcp_script(spec)))?;
        // The fallback delivers on `lo`, which the firewall may allow.
        if let (Some(why), None) = (config.probe()?, spec.capture) {
            return Err(NetworkError::FirewallDrops(why));
        }
        let remarks = remarks.into_iter().map(Remark::plain).collect();
        Ok(Self { remarks, captures, raws, config: Some(config), ..Self::empty(Mode::Mirror) })
    }

    fn empty(mode: Mode) -> Self {
        let (remarks, captures, claims) = (Vec::new(), Vec::new(), Vec::new());
        Self { mode, remarks, captures, raws: Vec::new(), config: None, claims }
    }
}

/// The script for TCP, if the tunnel carries that.
fn tcp_script(spec: &NetworkSpec) -> Option<String> {
    spec.tcp.as_ref().map(|tcp| tcp.script(&table_name(&spec.tag), spec.address))
}

/// The destinations, each of which needs a socket.
pub(super) fn destinations(spec: &NetworkSpec) -> Result<Vec<SocketAddrV4>, NetworkError> {
    spec.groups.destinations().map_err(|e| NetworkError::Cannot(e.to_string()))
}

/// The address that a socket listens to for a destination. That of `lo` is in place of a subnet that there is not.
fn actual(spec: &NetworkSpec, to: SocketAddrV4) -> Result<SocketAddrV4, NetworkError> {
    if *to.ip() != SUBNET_BROADCAST {
        return Ok(to);
    }
    let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
    let index =
        match routes_of_host(spec.groups.groups())?.into_values().find(|it| *it != netlink::LO) {
            Some(index) => Some(index),
            None => MulticastInterface::of(spec.groups.groups()).ok().map(|found| found.index),
        };
    let interface = interfaces.non_loopback().find(|one| Some(one.index) == index);
    let broadcast = interface.and_then(|one| one.broadcasts().next());
    Ok(SocketAddrV4::new(broadcast.unwrap_or(LO_BROADCAST), to.port()))
}

/// The groups that have no route, or one that Synod has added.
fn groups_without_route(groups: &[Ipv4Addr]) -> Result<Vec<Ipv4Addr>, NetworkError> {
    let own = netlink::own_routes().map_err(kernel("listing the routes"))?;
    let mut without = Vec::new();
    for group in groups {
        let there = netlink::interface_to((*group).into()).map_err(kernel("asking for a route"))?;
        if there.is_none() || own.contains(&(*group, Ipv4Addr::UNSPECIFIED)) {
            without.push(*group);
        }
    }
    Ok(without)
}

/// The name of a tunnel's table or chains.
pub(super) fn table_name(tag: &str) -> String {
    format!("synod_{tag}")
}

/// Returns the program to redirect with. An error says what is missing, and how to install it.
pub(super) fn find_tool() -> Result<Tool, String> {
    if !privileges::are_held() {
        return Err("it needs CAP_NET_ADMIN and CAP_NET_RAW, which \
                    `sudo setcap cap_net_admin,cap_net_raw+ep $(command -v synod)` gives"
            .to_owned());
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_there = |tool: &Tool| {
        std::env::split_paths(&path).any(|folder| folder.join(tool.program()).is_file())
    };
    let tools = [Tool::Nft, Tool::Iptables];
    tools.into_iter().find(is_there).ok_or_else(|| {
        "it needs `nft` or `iptables`, and neither is installed: `apt-get install nftables`"
            .to_owned()
    })
}
