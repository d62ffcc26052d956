//! Taking part in a network: this node's claim is written to the space, in a transaction that depends on all others. So
//! the first claim of an address counts, whichever nodes make one at the same time.

use super::addresses::{choose, network};
use super::claim::{Claim, Claimed, predicate, read_claims, read_claims_where, read_key};
use super::config::Config;
use super::plane::Key;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;
use synod_core::command::Op;
use synod_core::kb::End;
use synod_core::transaction::Draft;
use synod_net::Net;
use synod_space::{Committed, Links, Space, commit_draft, proposal_error};
use synod_store::folder::random;
use synod_udp_shim::network::{Prefix, routed};
use tokio::time::sleep;

/// How often a claim is tried while others are made.
const MAX_ATTEMPTS: usize = 50;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// An address that a user wants, perhaps with the network's range.
pub(crate) type Wanted = (Ipv4Addr, Option<u8>);

/// Reads an address that a user wants.
pub(crate) fn read_wanted(text: &str) -> Result<Wanted, ErrorBody> {
    let address = match text.parse::<Prefix>() {
        Ok(Prefix { address: IpAddr::V4(address), bits }) => Some((address, Some(bits))),
        Ok(_) => None,
        Err(_) => text.parse().ok().map(|address| (address, None)),
    };
    address.ok_or_else(|| {
        error(
            Code::Address,
            format!("{text:?} is not a valid address: write 10.10.10.1, or 10.10.10.1/24"),
        )
    })
}

/// Claims an address for this node. Returns it. A claim that it has already is kept if it fits.
pub(crate) async fn claim(
    net: &Arc<Net>,
    space: &Space,
    config: &Config,
    key: Key,
    wanted: Option<Wanted>,
) -> Result<Prefix, ErrorBody> {
    let id = space.id();
    let random = random().map_err(|e| error(Code::Internal, e.to_string()))?;
    let random = u16::from_be_bytes([random[0], random[1]]);
    for _ in 0..MAX_ATTEMPTS {
        let (version, all) = claims_of(space, &config.name).await?;
        let membership = space.membership();
        let is_member = |it: &Claimed| membership.of_peer(&it.claim.peer.to_bytes()).is_some();
        let (own, others): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| it.claim.peer == net.me());
        let (others, gone): (Vec<_>, Vec<_>) = others.into_iter().partition(is_member);
        let others: Vec<Claim> = others.into_iter().map(|it| it.claim).collect();
        let node_of =
            |peer: PeerId| membership.of_peer(&peer.to_bytes()).map(|(_, member)| &member.node);
        let is_namesake =
            |node: &&String| node_of(net.me()).is_some_and(|own| own.eq_ignore_ascii_case(node));
        let namesake = others.iter().filter_map(|it| node_of(it.peer)).find(is_namesake);
        if let Some(node) = namesake.filter(|_| own.is_empty()) {
            let text = format!(
                "{node} takes part, and has this node's name in DNS, which ignores case: start \
                 this node on a new data folder, with another --node"
            );
            return Err(error(Code::Address, text));
        }
        let own_address = own.first().map(|own| own.claim.address);
        let kept = own_address.and_then(|address| match address.address {
            IpAddr::V4(ip) => Some((ip, Some(address.bits))),
            IpAddr::V6(_) => None,
        });
        let routed = routed()
            .map_err(|e| error(Code::Net, format!("cannot read this host's routes: {e}")))?;
        // The network's own device leads to its range, also after others have withdrawn this node's claim.
        let own_range = config.address().ok().or(own_address).map(network);
        let mut routed: Vec<Prefix> =
            routed.into_iter().filter(|it| Some(*it) != own_range).collect();
        // Peers behind the default route would be cut off.
        let connections = net.bridge().map(|bridge| bridge.connections()).unwrap_or_default();
        let peers = connections.iter().filter_map(|it| it.host()).filter(IpAddr::is_ipv4);
        let peers = peers.filter(|ip| own_range.is_none_or(|range| !range.contains(*ip)));
        routed.extend(peers.map(|address| Prefix { address, bits: 32 }));
        let address = choose(&others, wanted.or(kept), &routed, random);
        let address = address.map_err(|e| error(Code::Address, e.to_string()))?;
        if let Some(guest) =
            config.guests.iter().find(|it| others.iter().any(|of| of.has(it.address)))
        {
            let text = format!(
                "{}, the address of the guest {}, is now used by another member",
                guest.address, guest.name
            );
            return Err(error(Code::Address, text));
        }
        if let Some(why) = overlap(config, address, &others) {
            return Err(error(Code::Address, why));
        }
        let mut claim = Claim {
            network: config.name.clone(),
            node: net.node().to_owned(),
            peer: net.me(),
            address,
            key,
            port: config.port,
            routes: config.routes(),
            signature: Vec::new(),
        };
        let internal = |e: synod_term::TermError| error(Code::Internal, e.to_string());
        claim.signature = net.sign(&claim.statement(&id).map_err(internal)?);
        if gone.is_empty() && matches!(own.as_slice(), [own] if own.claim == claim) {
            return Ok(address);
        }
        let retract = |it: &Claimed| Op::Retract { predicate: predicate(), order: it.order };
        let mut ops: Vec<Op> = own.iter().chain(&gone).map(retract).collect();
        let fact = claim.term().encode().map_err(internal)?.into();
        ops.push(Op::Assert { end: End::Last, fact });
        if commit(space, Draft { version, reads: vec![read_key()], ops }).await? {
            return Ok(address);
        }
        sleep(RETRY_INTERVAL).await;
    }
    Err(error(Code::Busy, "conflict with other nodes that are joining the network: try again"))
}

/// Why the ranges behind this host cannot be reached by the network.
fn overlap(config: &Config, address: Prefix, others: &[Claim]) -> Option<String> {
    let taken = |range: &Prefix| {
        others.iter().find_map(|claim| {
            let other = claim.routes.iter().find(|other| other.overlaps(range))?;
            Some(format!("{range} overlaps with {other}, which {} leads to", claim.node))
        })
    };
    let ranges = config.ranges();
    let own = ranges.iter().find(|range| range.overlaps(&address));
    own.map(|range| format!("{range} overlaps with the network itself, {}", network(address)))
        .or_else(|| ranges.iter().find_map(taken))
}

/// The names of the networks in which other members of the space take part.
pub(crate) async fn networks_of_others(net: &Net, space: &Space) -> BTreeSet<String> {
    let (_, all) = read_claims_where(space, |_| true).await.unwrap_or_default();
    let membership = space.membership();
    let claims = all.into_iter().map(|it| it.claim).filter(|it| it.peer != net.me());
    claims
        .filter(|it| membership.of_peer(&it.peer.to_bytes()).is_some())
        .map(|it| it.network)
        .collect()
}

/// Withdraws this node's claim.
pub(crate) async fn withdraw(net: &Net, space: &Space, network: &str) -> Result<(), ErrorBody> {
    for _ in 0..MAX_ATTEMPTS {
        let (version, all) = claims_of(space, network).await?;
        let own = all.iter().filter(|it| it.claim.peer == net.me());
        let ops = own.map(|it| Op::Retract { predicate: predicate(), order: it.order });
        let ops: Vec<Op> = ops.collect();
        if ops.is_empty() || commit(space, Draft { version, reads: vec![read_key()], ops }).await? {
            return Ok(());
        }
        sleep(RETRY_INTERVAL).await;
    }
    Err(error(Code::Busy, "conflict with other nodes that are joining the network: try again"))
}

/// As [`read_claims`]. The error is that the space is closed.
pub(crate) async fn claims_of(
    space: &Space,
    network: &str,
) -> Result<(u64, Vec<Claimed>), ErrorBody> {
    let closed = || error(Code::Stopping, "the node is shutting down: try again when it is up");
    read_claims(space, network).await.ok_or_else(closed)
}

/// Commits a draft. Returns false if it has to be made anew.
pub(crate) async fn commit(space: &Space, draft: Draft) -> Result<bool, ErrorBody> {
    match commit_draft(space, &[], draft).await {
        Committed::At(index) => {
            space.wait_for_index(index).await;
            Ok(true)
        }
        // After an unknown outcome, the next look at the claims shows it.
        Committed::Conflict(_) | Committed::Unknown(_) => Ok(false),
        Committed::Refused(why) => Err(why),
        Committed::NotProposed(why) => Err(proposal_error(&why)),
    }
}
