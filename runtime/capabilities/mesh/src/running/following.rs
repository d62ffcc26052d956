//! The task that follows a space for one of its networks: who takes part, where each may be reached, and which key counts.

use super::Running;
use super::transit::block;
use crate::addresses::{network, resolver};
use crate::candidates::{Known, candidates, outside};
use crate::claim::{Claim, read_claims};
use crate::config::Guest;
use crate::join::claim;
use crate::plane::{Addresses, Key, Names, PeerConfig};
use crate::rotation::Group;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;
use synod_capability::Host;
use synod_net::{Net, Place};
use synod_space::Space;
use synod_udp_shim::network::Prefix;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// How often the addresses of peers' hosts are looked up.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(2);
/// The least time between two looks at a busy space.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
/// How long a network that opens waits for its space to say who takes part.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Who takes part in a network, according to its space.
struct View {
    /// The other members.
    members: Vec<Claim>,
    own: Option<Claim>,
    /// The first of all that is connected. It does what one member has to do.
    first: Option<PeerId>,
    /// Whether there are claims of nodes that are no members any more.
    is_stale: bool,
    /// Whether this node is a member of the space.
    is_member: bool,
}

/// Follows the space until the network is closed.
pub(crate) async fn follow(running: Weak<Running>, net: Arc<Net>, host: Arc<dyn Host>) {
    loop {
        let Some(this) = running.upgrade() else { return };
        let space = this.config.space_on(&*host);
        // Before the space is read, so that no change is missed.
        let applied = space.as_ref().ok().map(|space| space.feed().follow());
        let wanted = Arc::clone(&this.wanted);
        let updated = match &space {
            Ok(space) => this.update(&net, space).await,
            Err(why) if why.code == Code::NotFound => {
                this.drop_members(&net).await.and(Err(why.clone()))
            }
            Err(why) => Err(why.clone()),
        };
        let trouble = updated.err().map(|why| why.message);
        if *this.trouble.lock() != trouble {
            if let Some(why) = &trouble {
                tracing::warn!("network {}: {why}", this.config.name);
            }
            *this.trouble.lock() = trouble;
        }
        drop(this);
        sleep(MIN_INTERVAL).await;
        let changed = async {
            let changed = match applied {
                Some(mut applied) => applied.changed().await.is_ok(),
                None => false,
            };
            if !changed {
                // The space is closed, or is not there yet.
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            () = changed => {}
            () = wanted.notified() => {}
            () = sleep(LOOKUP_INTERVAL) => {}
        }
    }
}

impl Running {
    /// Learns who takes part, before anybody can ask: until its first update the network would seem to have no members.
    pub(crate) async fn learn_members(&self, net: &Net, host: &dyn Host) {
        let Ok(space) = self.config.space_on(host) else { return };
        if let Ok(Some(view)) = timeout(MEMBERS_TIMEOUT, self.view(net, &space)).await {
            self.set_nodes(&view.members);
            *self.members.lock() = view.members;
        }
    }

    fn set_nodes(&self, members: &[Claim]) {
        let node = |it: &Claim| (it.key, Place { peer: it.peer, node: it.node.clone() });
        self.worker.set_nodes(members.iter().map(node).collect());
    }

    /// Takes over what the space says now.
    async fn update(self: &Arc<Self>, net: &Arc<Net>, space: &Space) -> Result<(), ErrorBody> {
        // While the space is closed, what is known of the members counts.
        let Some(view) = self.view(net, space).await else {
            return self.lead_to(self.members()).await;
        };
        let connected: Vec<PeerId> = view
            .members
            .iter()
            .map(|claim| claim.peer)
            .filter(|peer| net.is_connected(&peer.to_bytes()))
            .collect();
        let group = Group {
            net,
            space,
            network: &self.config.name,
            connected: &connected,
            is_first: view.first == Some(self.me),
        };
        let keys = self.rotation.follow(group).await;
        let lacks_key = keys.is_empty() && !view.members.is_empty();
        self.tell_bridge(net, &view.members);
        self.configure(net, &view.members, &keys).await;
        let led = self.lead_to(view.members.clone()).await;
        *self.members.lock() = view.members;
        if !view.is_member {
            let recovered = if space.superseded_by().is_some() {
                ", which was recovered without it"
            } else {
                ""
            };
            let text =
                format!("this node is not a member of the space {}{recovered}", space.name());
            return Err(error(Code::Removed, text));
        }
        let config = self.current_config();
        let is_claimed = view.own.is_some_and(|own| {
            own.address == self.address
                && own.key == self.key
                && own.port == config.port
                && own.routes == config.routes()
        });
        self.rotation.advance(group).await?;
        if let (IpAddr::V4(ip), true) = (self.address.address, !is_claimed || view.is_stale) {
            // Whoever is first also withdraws what removed members have claimed.
            let wanted = Some((ip, Some(self.address.bits)));
            claim(net, space, &config, self.key, wanted).await?;
        }
        led?;
        if lacks_key {
            let text = "it waits for the network's key: no member that has it is connected";
            return Err(error(Code::NoQuorum, text));
        }
        Ok(())
    }

    /// Admits no member any more: without the space, this node would never hear that one of them is removed.
    async fn drop_members(self: &Arc<Self>, net: &Net) -> Result<(), ErrorBody> {
        self.configure(net, &[], &[]).await;
        self.members.lock().clear();
        self.lead_to(Vec::new()).await
    }

    async fn lead_to(self: &Arc<Self>, members: Vec<Claim>) -> Result<(), ErrorBody> {
        let this = Arc::clone(self);
        match spawn_blocking(move || this.connect(&members)).await {
            Ok(Err(why)) => Err(error(Code::Net, why)),
            _ => Ok(()),
        }
    }

    async fn view(&self, net: &Net, space: &Space) -> Option<View> {
        let (_, claims) = read_claims(space, &self.config.name).await?;
        let membership = space.membership();
        let is_member = space.admits(&self.me.to_bytes());
        let mut view =
            View { members: Vec::new(), own: None, first: None, is_stale: false, is_member };
        for mut claim in claims.into_iter().map(|claimed| claimed.claim) {
            let peer = claim.peer.to_bytes();
            let Some((_, member)) = membership.of_peer(&peer) else {
                view.is_stale = true;
                continue;
            };
            if claim.peer == self.me || net.is_connected(&peer) {
                view.first.get_or_insert(claim.peer);
            }
            if claim.peer == self.me {
                view.own = Some(claim);
            } else if is_member && space.admits(&peer) {
                claim.node.clone_from(&member.node);
                view.members.push(claim);
            }
        }
        Some(view)
    }

    /// Tells the data plane of the members. Without the network's key nobody would answer.
    async fn configure(&self, net: &Net, members: &[Claim], keys: &[Key]) {
        let inside = [network(self.address), self.ipv6];
        let outside = outside(net, self.config.port, &inside).await;
        let connected = members.iter().filter(|it| net.is_connected(&it.peer.to_bytes()));
        let connected: Vec<Key> = connected.map(|it| it.key).collect();
        let outside = self.worker.with_spare(outside, &connected);
        self.set_nodes(members);
        let known = Known::of(net).await;
        let peer = |claim: &Claim| {
            let mut addresses = [claim.ip(), self.ipv6_of(claim.peer)].map(Prefix::of).to_vec();
            addresses.extend(claim.routes.iter().copied().chain(block(claim.ip())));
            let candidates = candidates(net, &known, claim.peer, claim.port, &inside);
            (
                claim.key,
                PeerConfig {
                    addresses,
                    candidates,
                    shared_keys: keys.to_vec(),
                    later_keys: self.rotation.later_keys(),
                    is_relay_only: self.is_relay_only(net, claim.peer),
                    has_stream: net.is_connected(&claim.peer.to_bytes()),
                    is_guest: false,
                },
            )
        };
        let with_key = members.iter().filter(|_| !keys.is_empty());
        let guest = |guest: &Guest| {
            let key = guest.public_key()?;
            let addresses = vec![Prefix::of(guest.address.into())];
            Some((key, PeerConfig { addresses, is_guest: true, ..PeerConfig::default() }))
        };
        let mut peers: BTreeMap<Key, PeerConfig> = with_key.map(peer).collect();
        let others =
            members.iter().map(|claim| (&claim.node, claim.ip(), self.ipv6_of(claim.peer)));
        let this = (&self.node, self.address.address, self.ipv6.address);
        let names = Names {
            resolver: resolver(self.address),
            domain: self.config.domain(),
            members: others.chain([this]).filter_map(named).collect(),
        };
        // Held until the plane has them, so that a guest that is removed meanwhile does not come back.
        let guests = self.guests.lock();
        peers.extend(guests.iter().filter_map(guest));
        self.worker.change(|plane| {
            plane.set_peers(&peers);
            plane.set_own(self.own_ranges());
            plane.set_outside(outside);
            plane.set_names(names);
        });
    }
}

fn named(of: (&String, IpAddr, IpAddr)) -> Option<(String, Addresses)> {
    match of {
        (node, IpAddr::V4(v4), IpAddr::V6(v6)) => Some((node.to_lowercase(), (v4, v6))),
        _ => None,
    }
}
