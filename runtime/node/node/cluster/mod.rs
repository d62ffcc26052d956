//! A node as one of several replicas that are started alike. [`forming`] decides whether it founds their space or joins it.

mod answering;
mod contacts;
mod wire;

use super::cluster_config::ClusterConfig;
use super::joining::Memberships;
use super::spaces::Spaces;
use super::spaces::opening::check_name;
use contacts::Contact;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use synod_agents::Agents;
use synod_api::lacks_space;
use synod_bridge::PeerId;
use synod_capability::lock;
use synod_core::apply::MemberRole;
use synod_core::group::forming::{self, Standing, Step};
use synod_net::Net;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use wire::Key;

const INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a failed attempt to join, each of which may leave a ticket open.
const JOIN_PAUSE: Duration = Duration::from_secs(1);
/// How often the log says what the replica waits for.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

type Others = BTreeMap<PeerId, (String, Standing<PeerId>)>;
type Contacts = [watch::Receiver<Contact>];

/// This node's part in a cluster.
pub struct Cluster {
    config: ClusterConfig,
    key: Key,
    spaces: Weak<Spaces>,
    standing: Mutex<Standing<PeerId>>,
    /// Why it lacks the space.
    waits_for: Mutex<String>,
}

impl Cluster {
    pub(super) fn new(config: ClusterConfig, spaces: &Arc<Spaces>) -> Result<Arc<Self>, String> {
        check_name(&config.space).map_err(|e| e.message)?;
        if config.peers.len() < config.voters {
            let (voters, peers) = (config.voters, config.peers.len());
            return Err(format!(
                "{voters} replicas are to vote, and --cluster-peer names {peers}: list all, this one too"
            ));
        }
        spaces.cluster.get_or_init(|| (config.space.clone(), config.voters));
        Ok(Arc::new(Self {
            key: Key::new(&config.read_key()?, &config.space),
            config,
            spaces: Arc::downgrade(spaces),
            standing: Mutex::new(Standing::Lacks(None)),
            waits_for: Mutex::new("this node is contacting the other replicas".to_owned()),
        }))
    }

    /// Keeps what is meant for the cluster out of `local` until the space is there.
    pub(super) fn become_default(&self, spaces: &Spaces, agents: &Agents) -> Result<(), String> {
        spaces.anticipate(&self.config.space, agents).map_err(|e| e.message)
    }

    /// Says why it cannot serve yet. Once all replicas can, any one may be replaced.
    pub fn why_unformed(&self) -> Option<String> {
        let (spaces, ClusterConfig { space: name, voters: wanted, .. }) =
            (self.spaces.upgrade()?, &self.config);
        let Ok(space) = spaces.get(Some(name)) else {
            let why = lacks_space(name, &lock(&self.waits_for));
            // A closed one says why itself.
            return (!spaces.closed.has(name) || !spaces.folder.has_space(name)).then_some(why);
        };
        let membership = space.membership();
        let voters = membership.members().values().filter(|it| it.part == MemberRole::Voter);
        let (count, votes) =
            (voters.clone().count(), voters.clone().any(|it| it.node == spaces.folder.name));
        let is_formed = count >= *wanted || votes && !forming::is_forming(&membership, *wanted);
        (!is_formed).then(|| format!("the space {name} has {count} of its {wanted} voters"))
    }

    /// Whether an agent can be started in its space.
    pub fn can_serve(&self) -> bool {
        let space = self.spaces.upgrade().and_then(|it| it.get(Some(&self.config.space)).ok());
        space.is_some_and(|it| it.leader().leader.is_some() && it.check_requests().is_ok())
            && self.why_unformed().is_none()
    }

    /// Gets the space, and then keeps in touch with the other replicas.
    pub(super) async fn run(self: Arc<Self>, net: Arc<Net>, memberships: Arc<Memberships>) {
        let (Some(bridge), Some(spaces)) = (net.bridge(), self.spaces.upgrade()) else { return };
        let ClusterConfig { space: name, voters, peers, .. } = self.config.clone();
        let dial = || {
            peers.iter().map(|at| contacts::keep(bridge.clone(), at.clone())).collect::<Vec<_>>()
        };
        let (mut contacts, mut reported) = (dial(), Instant::now());
        while !spaces.folder.has_space(&name) {
            let (others, troubles) = self.survey(&net, &contacts).await;
            // One that is not listed would otherwise take a list of one for complete.
            let is_listed = contacts.iter().any(|it| matches!(*it.borrow(), Contact::Own));
            let listed = peers.len() + usize::from(peers.len() == 1 && !is_listed);
            let step = forming::next((net.me(), net.node()), listed, &others);
            let is_final = step == Step::NameTaken;
            let Err(why) = self.take(step, &net, &memberships, &others).await else { break };
            let why = [vec![why], troubles].concat().join("; ");
            if is_final || spaces.folder.has_space(&name) {
                let why = format!("{why}; the node tries again only at its next start");
                tracing::error!("{}", lacks_space(&name, &why));
                *lock(&self.waits_for) = why;
                return;
            }
            if reported.elapsed() >= REPORT_INTERVAL {
                tracing::warn!("{}", lacks_space(&name, &why));
                // A name may have led to the replica that has got its former address.
                (contacts, reported) = (
                    if contacts::are_distinct(&contacts) { contacts } else { dial() },
                    Instant::now(),
                );
            }
            *lock(&self.waits_for) = why;
            sleep(INTERVAL).await;
        }
        *lock(&self.standing) = Standing::Lacks(None);
        *lock(&self.waits_for) =
            "this node has left the space, and joins again at its next start".to_owned();
        loop {
            if let Ok(space) = spaces.get(Some(&name)) {
                contacts::forget_removed(bridge, &space.membership()).await;
                // A space that is joined anew after damage has lost its settings.
                if space.target_voters() != voters
                    && let Ok(Err(e)) =
                        spawn_blocking(move || space.set_target_voters(voters)).await
                {
                    tracing::warn!("the number of voters of {name} was not stored: {e}");
                }
            }
            sleep(UPKEEP_INTERVAL).await;
        }
    }

    async fn take(
        &self,
        step: Step<PeerId>,
        net: &Net,
        memberships: &Arc<Memberships>,
        others: &Others,
    ) -> Result<(), String> {
        *lock(&self.standing) = match step {
            Step::Join(id, _) => Standing::Has(id),
            Step::Wait(founder) => Standing::Lacks(founder),
            Step::Found | Step::Split | Step::NameTaken | Step::Namesakes(_) => {
                Standing::Lacks(None)
            }
        };
        match step {
            Step::Found => {
                memberships.create(&self.config.space, true).await.map(drop).map_err(|e| e.message)
            }
            Step::Join(_, members) => {
                let mut troubles = Vec::new();
                for peer in members {
                    let Err(why) = self.join(net, memberships, peer).await else { return Ok(()) };
                    troubles.push(format!("{} has not admitted this node: {why}", others[&peer].0));
                }
                *lock(&self.standing) = Standing::Lacks(None);
                sleep(JOIN_PAUSE).await;
                Err(troubles.join("; "))
            }
            Step::Wait(_) => Err(format!(
                "a new cluster needs all listed replicas, and {} of {} are reachable",
                others.len() + 1,
                self.config.peers.len()
            )),
            Step::NameTaken => Err(format!(
                "a member named {} is running: stop that, or start this one on an empty folder, with another --node",
                net.node()
            )),
            Step::Split => Err(
                "the others have different spaces of that name: `synod space leave` all but one"
                    .to_owned(),
            ),
            Step::Namesakes(name) => Err(format!(
                "two replicas are named {name}: start one on an empty folder, with another --node"
            )),
        }
    }

    async fn join(
        &self,
        net: &Net,
        memberships: &Arc<Memberships>,
        peer: PeerId,
    ) -> Result<(), String> {
        let answer = self.key.ask(net, peer, true).await.map_err(|e| e.to_string())?;
        let ticket = answer.ticket.ok_or("it has sent no ticket")??;
        memberships.join(&ticket, Some(&self.config.space)).await.map(drop).map_err(|e| e.message)
    }

    /// Returns the answers of the other replicas, and why some are missing.
    async fn survey(&self, net: &Net, contacts: &Contacts) -> (Others, Vec<String>) {
        let (mut asked, mut others, mut troubles) = (Vec::new(), BTreeMap::new(), Vec::new());
        for (address, contact) in self.config.peers.iter().zip(contacts) {
            match contact.borrow().clone() {
                Contact::Own => {}
                Contact::Failed(why) => troubles.push(why),
                Contact::Peer(peer) => {
                    asked.push(async move { (address, peer, self.key.ask(net, peer, false).await) })
                }
            }
        }
        for (address, peer, answer) in join_all(asked).await {
            match answer {
                Err(e) => troubles.push(format!("{address}: {e}")),
                Ok(it) if it.space.is_none() && it.terms != self.config.terms() => {
                    troubles.push(format!("{} has other settings: {}", it.node, it.terms));
                }
                Ok(it) => {
                    let lacks = Standing::Lacks(it.founder.and_then(|id| id.parse().ok()));
                    others.insert(peer, (it.node, it.space.map_or(lacks, Standing::Has)));
                }
            }
        }
        troubles.extend(
            (!contacts::are_distinct(contacts))
                .then(|| "two addresses lead to one replica".to_owned()),
        );
        (others, troubles)
    }
}
