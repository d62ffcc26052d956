//! The network side of a node: peers, gossip, calls, readiness.

use super::silence::{absent_members, is_reachable};
use super::{Inner, LOCAL, Node, copies, namesakes};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{
    Code, ConnectionInfo, ErrorBody, GoalEvent, GoalRequest, KnownPeer, ListenerInfo, MeInfo,
    NetInfo, NodeRecord, PeerEvent, PeerStats, Ready, SpaceInfo, TopicMessage, error,
};
use synod_core::apply::{Member, MemberRole};
use synod_net::{Net, NetError, Service};
use synod_space::{Reading, Space};
use tokio::sync::mpsc;

/// The entries of the peer log that may wait for a client. The journal holds the others.
const MAX_WAITING_ENTRIES: usize = 64;
/// How often a client that follows the peer log looks whether the node has joined the network.
const JOIN_CHECK_INTERVAL: Duration = Duration::from_millis(200);

tokio::task_local! {
    /// Set while a request is answered that must not make the node join the network.
    static STAYS_OUT: ();
}

impl Node {
    /// Does work that may use the network only if the node has joined it already.
    pub(crate) async fn without_joining<T>(work: impl Future<Output = T>) -> T {
        STAYS_OUT.scope((), work).await
    }

    /// Returns the network. The first call joins it.
    pub(crate) async fn net(&self) -> Result<Arc<Net>, ErrorBody> {
        self.check_identity()?;
        if !self.0.net.initialized() && STAYS_OUT.try_with(|()| ()).is_ok() {
            let text = "this node has not joined the network, and only its administrator can have it \
                        join, as by `synod peer id`";
            return Err(error(Code::Forbidden, text));
        }
        let Inner { folder, net_config, agents, parts, .. } = &*self.0;
        let start = || async {
            let mut services: Vec<Arc<dyn Service>> = vec![Arc::new(agents.clone())];
            services.push(Arc::new(namesakes::Answering(Arc::downgrade(&self.0))));
            services.extend(parts.iter().map(|part| Arc::clone(part) as Arc<dyn Service>));
            let net = Net::start(folder, net_config, services).await?;
            tokio::spawn(copies::watch_identity(Arc::downgrade(&self.0), Arc::clone(&net)));
            Ok::<_, NetError>(net)
        };
        let net = self.0.net.get_or_try_init(start).await;
        net.cloned().map_err(|e| error(Code::Net, e.to_string()))
    }

    /// Returns this node's identity in the network, and joins it.
    pub async fn peer_id(&self) -> Result<MeInfo, ErrorBody> {
        Ok(self.net().await?.me_info().await)
    }

    /// Returns the address book, which is empty until the node joins the network.
    pub async fn known_peers(&self) -> Vec<KnownPeer> {
        match self.0.net.get() {
            Some(net) => net.known_peers().await,
            None => Vec::new(),
        }
    }

    /// Returns the listeners, of which there are none until the node joins the network.
    pub async fn listeners(&self) -> Vec<ListenerInfo> {
        match self.0.net.get() {
            Some(net) => net.listeners().await,
            None => Vec::new(),
        }
    }

    /// Returns what has happened with peers, and what happens if it is to follow. Reading it opens no port.
    pub fn peer_log(&self, follow: bool) -> mpsc::Receiver<PeerEvent> {
        let (sender, events) = mpsc::channel(MAX_WAITING_ENTRIES);
        let node = Arc::downgrade(&self.0);
        tokio::spawn(async move {
            while let Some(net) = node.upgrade().map(|node| node.net.get().cloned()) {
                match net {
                    Some(net) => return net.send_log(sender, follow),
                    None if !follow || sender.is_closed() => return,
                    None => tokio::time::sleep(JOIN_CHECK_INTERVAL).await,
                }
            }
        });
        events
    }

    /// Returns the open connections.
    pub async fn connections(&self) -> Vec<ConnectionInfo> {
        match self.0.net.get() {
            Some(net) => net.connections().await,
            None => Vec::new(),
        }
    }

    /// Returns the counters of the network.
    pub fn peer_stats(&self) -> PeerStats {
        self.0.net.get().map(|net| net.stats()).unwrap_or_default()
    }

    /// Returns the directory of nodes.
    pub fn directory(&self) -> Vec<NodeRecord> {
        self.0.net.get().map(|net| net.records()).unwrap_or_default()
    }

    /// Connects to the peer at an address and returns its id.
    pub async fn connect_peer(&self, address: &str) -> Result<String, ErrorBody> {
        self.net().await?.connect(address).await
    }

    /// Closes the connections with a peer.
    pub async fn disconnect_peer(&self, peer: &str) -> Result<String, ErrorBody> {
        self.net().await?.disconnect(peer).await
    }

    /// Keeps a connection to the peer at an address.
    pub async fn add_peer(&self, address: &str) -> Result<Option<String>, ErrorBody> {
        self.net().await?.add(address).await
    }

    /// Forgets a peer or an address.
    pub async fn forget_peer(&self, what: &str) -> Result<Option<String>, ErrorBody> {
        self.net().await?.forget(what).await
    }

    /// Gossips a term.
    pub fn publish(&self, topic: &str, from: &str, term: &[u8]) -> Result<(), ErrorBody> {
        self.0.agents.publish(topic, from, term)
    }

    /// Subscribes to a topic.
    pub fn subscribe(&self, topic: &str) -> Result<mpsc::Receiver<TopicMessage>, ErrorBody> {
        self.0.agents.listen(topic)
    }

    /// Solves a goal on the node where the agent runs.
    pub async fn call(&self, goal: GoalRequest) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
        self.0.agents.call(goal).await
    }

    /// Whether this node is ready: each space has a leader, this node has applied all writes that were acknowledged
    /// before the call, and each agent that it keeps runs or stands by.
    pub async fn ready(&self) -> Ready {
        let spaces = self.spaces();
        let reasons = spaces.values().map(async |space: &Space| {
            let name = space.name();
            if let Err(why) = space.check_reads(Reading::Newest) {
                return Some(format!("the space {name}: {why}"));
            }
            if let Some(follows) = space.observer_status() {
                let is_there = space.read_index().await.is_some();
                let why = "no voter has said how far the space is".to_owned();
                let why = follows.trouble.or_else(|| (!is_there).then_some(why));
                return why.map(|why| format!("the space {name}: {why}"));
            }
            if space.leader().leader.is_none() {
                return Some(format!("the space {name} has no leader that this node knows"));
            }
            let caught_up = space.read_index().await.is_some();
            (!caught_up).then(|| format!("this node has not caught up with the space {name}"))
        });
        let why = futures_util::future::join_all(reasons).await.into_iter().flatten();
        let closed = self.closed_infos().into_iter();
        let closed = closed
            .filter_map(|space| Some(format!("the space {}: {}", space.name, space.read_only?)));
        let why = why.chain(self.why_coming());
        let why: Vec<String> = why.chain(closed).chain(self.0.agents.failed_starts()).collect();
        Ready { ready: why.is_empty(), why }
    }

    pub(super) fn net_info(&self) -> Option<NetInfo> {
        self.0.net.get().map(|net| net.info())
    }

    /// Adds the leader and the number of reachable voters to the status of a space.
    pub(super) fn with_members(&self, space: &Space, info: SpaceInfo) -> SpaceInfo {
        if space.name() == LOCAL {
            return info;
        }
        let (membership, leader) = (space.membership(), space.leader().leader);
        let Some(net) = self.0.net.get() else { return info };
        let me = net.me().to_bytes();
        let voters: Vec<_> = membership
            .members()
            .iter()
            .filter(|(_, member)| member.part == MemberRole::Voter)
            .collect();
        let absent = absent_members(space);
        let is_there = |id: &u64, peer: &[u8]| {
            peer == me || is_reachable(net, space, peer) && !absent.contains(id)
        };
        let reachable = voters.iter().filter(|(id, member)| is_there(id, &member.peer)).count();
        let leader = leader.and_then(|id| membership.members().get(&id)).map(|m| m.node.clone());
        let progress = space.member_progress();
        let lag =
            |(id, member): (&u64, &Member)| Some((member.node.clone(), progress.get(id)?.lag));
        let others = membership.members().iter().filter(|(_, member)| member.peer != me);
        SpaceInfo {
            followers: others.filter_map(lag).collect(),
            leader,
            voters: voters.len() as u64,
            voters_reachable: reachable as u64,
            ..info
        }
    }
}
