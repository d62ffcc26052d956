//! What agents are told of tunnels: who has captured a datagram that a socket receives, and whether anybody orders
//! datagrams into a space.
//!
//! Nodes say that in an item of their records in the directory: `>NAME SPACE SITE`, with the beginning of the space's id.
//! That is no valid name of a tunnel, so nodes that do not know such items ignore them.

use super::table::Table;
use super::{Open, Running};
use crate::types::TunnelRequest;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Weak;
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_bridge::PeerId;
use synod_net::{Net, Place};
use synod_space::Space;
use synod_udp_shim::network::LocalAddresses;
use synod_udp_shim::tunnel::Origin;

/// For how long origins are kept. Finding one costs more than a datagram does.
const KEEP_TIME: Duration = Duration::from_millis(100);

/// The origins of an open tunnel's latest sources, by the space that was asked about.
#[derive(Default)]
pub(super) struct Known {
    all: BTreeMap<([u8; 32], Ipv4Addr), Origin>,
    since: Option<Instant>,
}

/// Returns the item of a tunnel that orders datagrams, or names its site.
pub(super) fn item(running: &Running) -> Option<String> {
    let ordering = running.open.as_ref().ok()?.shared.ordering.as_ref();
    let (space, site) = (ordering.and_then(|it| it.space.id), running.request.site.as_deref());
    (space.is_some() || site.is_some()).then(|| {
        let space = space.as_ref().map(short).unwrap_or_default();
        format!(">{} {space} {}", running.request.name, site.unwrap_or_default())
    })
}

/// Returns the tunnel, the space and the site of such an item.
fn read(item: &str) -> Option<[&str; 3]> {
    item.strip_prefix('>')?.splitn(3, ' ').collect::<Vec<_>>().try_into().ok()
}

fn short(space: &[u8; 32]) -> String {
    hex(&space[..8])
}

/// Whether a member of a space orders datagrams into it, or is not known not to.
pub(super) fn is_ordered_into(table: &Table, net: Option<&Weak<Net>>, space: &Space) -> bool {
    if table.lock().values().any(|it| it.open.as_ref().is_ok_and(|it| orders(it, space))) {
        return true;
    }
    let Some(net) = net.and_then(Weak::upgrade) else { return false };
    let (membership, id) = (space.membership(), short(&space.id()));
    let peers = membership.members().values().filter_map(|it| PeerId::from_bytes(&it.peer).ok());
    peers.filter(|peer| *peer != net.me()).any(|peer| {
        net.nodes().record_of(peer).is_none_or(|record| {
            record.tunnels.iter().filter_map(|it| read(it)).any(|it| it[1] == id)
        })
    })
}

/// Where a datagram for a group comes from, if a tunnel carries the group.
pub(super) fn origin_of(
    table: &Table,
    net: Option<&Weak<Net>>,
    space: &Space,
    group: SocketAddrV4,
    source: Ipv4Addr,
) -> Option<Origin> {
    let mut all = table.lock();
    let mut open = all.values_mut().filter_map(|it| Some((&it.request, it.open.as_mut().ok()?)));
    let (request, open) = open.find(|(_, it)| it.shared.carries(group.into()))?;
    if open.origins.since.is_none_or(|at| at.elapsed() >= KEEP_TIME) {
        open.origins = Known { all: BTreeMap::new(), since: Some(Instant::now()) };
    }
    if let Some(known) = open.origins.all.get(&(space.id(), source)) {
        return Some(known.clone());
    }
    let origin = find(&*net?.upgrade()?, (request, open), space, source);
    open.origins.all.insert((space.id(), source), origin.clone());
    Some(origin)
}

fn find(
    net: &Net,
    (request, open): (&TunnelRequest, &Open),
    space: &Space,
    source: Ipv4Addr,
) -> Origin {
    let Some(Place { peer, node }) = capturer(net, open, source) else {
        let is_local = || {
            source.is_loopback() || LocalAddresses::now().is_ok_and(|it| it.contains(source.into()))
        };
        let is_ordered = orders(open, space) && (open.lans.is_some() || is_local());
        return Origin { node: net.node().to_owned(), site: request.site.clone(), is_ordered };
    };
    let record = net.nodes().record_of(peer);
    let mut items = record.iter().flat_map(|it| &it.tunnels).filter_map(|it| read(it));
    let [_, ordered, site] = items.find(|it| it[0] == request.name).unwrap_or_default();
    let site = Some(site.to_owned()).filter(|it| !it.is_empty());
    Origin { node, site, is_ordered: ordered == short(&space.id()) }
}

pub(super) fn orders(open: &Open, space: &Space) -> bool {
    open.shared.ordering.as_ref().is_some_and(|it| it.space.is(space))
}

/// The peer that captures what comes from a source: by a stand-in, an alias, or the address of its own host.
fn capturer(net: &Net, open: &Open, source: Ipv4Addr) -> Option<Place> {
    let lans = open.lans.iter().flat_map(|it| it.reports());
    let alias = lans.flat_map(|it| it.aliases).find(|it| it.device.alias.address == source);
    let address = alias.and_then(|it| it.peer).or_else(|| open.shared.capturer_of(source));
    let mut peers = open.shared.peers().into_iter();
    let found = match address {
        Some(address) => peers.find(|it| it.address == address),
        None => peers
            .find(|it| it.address == source || net.host_addresses(it.place.peer).contains(&source)),
    };
    found.map(|it| it.place)
}
