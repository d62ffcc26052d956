//! A node as one of several replicas that are started alike. [`forming`] decides whether it founds their space or joins it,
//! and whether it serves the space that it has.
//!
//! Replicas that have all lost their data cannot tell that from their first start. So they found a space only while a person
//! asks one of them to. A flag would not do, since it stays in the settings.

mod answering;
mod comparing;
mod contacts;
mod wire;

use super::cluster_config::ClusterConfig;
use super::joining::Memberships;
use super::spaces::Spaces;
use super::spaces::confirmation::Confirmation;
use super::spaces::opening::check_name;
use comparing::Roll;
use contacts::Contact;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error, lacks_space};
use synod_bridge::PeerId;
use synod_core::apply::MemberRole;
use synod_core::group::forming::{self, Standing, Step};
use synod_net::Net;
use synod_space::{Space, Unavailable};
use synod_supervisor::Agents;
use tokio::time::{Instant, sleep};
use wire::Key;

const INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a failed attempt to join, each of which may leave a ticket open.
const JOIN_PAUSE: Duration = Duration::from_secs(1);
/// How often the log says what the replica waits for.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// How long a request to create the space waits for the replicas.
const FORMING_TIME: Duration = Duration::from_secs(30);
const LEFT: &str = "this node has left the space, and joins again at its next start";

type Others = BTreeMap<PeerId, (String, Standing<PeerId>)>;

/// What the other replicas have answered.
#[derive(Default)]
struct Survey {
    others: Others,
    /// Why some answers are missing.
    troubles: Vec<String>,
    /// Whether a person waits at one of them for a new space.
    is_asked: bool,
}

/// This node's part in a cluster.
pub struct Cluster {
    config: ClusterConfig,
    key: Key,
    spaces: Weak<Spaces>,
    standing: Mutex<Standing<PeerId>>,
    /// Why it lacks the space.
    waits_for: Mutex<String>,
    /// Each request that waits for a new space holds a clone.
    askers: Arc<()>,
    roll: Mutex<Roll>,
    confirmation: Arc<Confirmation>,
}

impl Cluster {
    pub(super) fn new(config: ClusterConfig, spaces: &Arc<Spaces>) -> Result<Arc<Self>, String> {
        check_name(&config.space).map_err(|e| e.message)?;
        if config.peers.len() < config.voters {
            let (voters, peers) = (config.voters, config.peers.len());
            return Err(format!(
                "the cluster needs {voters} voters, but --cluster-peer names {peers}: list all \
                 replicas, including this one"
            ));
        }
        let confirmation = Arc::new(Confirmation::new(&config, &spaces.path_of(&config.space)));
        spaces.cluster.get_or_init(|| Arc::clone(&confirmation));
        Ok(Arc::new(Self {
            roll: Mutex::new(Roll::new(config.peers.len())),
            confirmation,
            askers: Arc::default(),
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

    /// Whether this is the space of the cluster, and the node has yet to get it.
    pub fn lacks(&self, name: &str) -> bool {
        self.config.space == name
            && self.spaces.upgrade().is_some_and(|it| !it.folder.has_space(name))
    }

    /// Lets the replicas found an empty space, unless one of them has the space. Waits until this one serves it.
    pub async fn form(&self) -> Result<(), ErrorBody> {
        let (_asker, begun) = (Arc::clone(&self.askers), Instant::now());
        while !self.can_serve() {
            if begun.elapsed() >= FORMING_TIME {
                let why = self.why_unformed().unwrap_or_else(|| "it has no leader".to_owned());
                return Err(error(Code::NoQuorum, format!("the cluster has not formed: {why}")));
            }
            sleep(INTERVAL / 5).await;
        }
        Ok(())
    }

    fn is_asked(&self) -> bool {
        Arc::strong_count(&self.askers) > 1
    }

    /// Says why it cannot serve yet. Once all replicas can, any one may be replaced.
    pub fn why_unformed(&self) -> Option<String> {
        let (spaces, ClusterConfig { space: name, voters: wanted, .. }) =
            (self.spaces.upgrade()?, &self.config);
        let Ok(space) = spaces.get(Some(name)) else {
            let why = lacks_space(name, &self.waits_for.lock());
            // A closed one says why itself.
            return (!spaces.closed.has(name) || !spaces.folder.has_space(name)).then_some(why);
        };
        let membership = space.membership();
        let voters = membership.members().values().filter(|it| it.part == MemberRole::Voter);
        let (count, votes) =
            (voters.clone().count(), voters.clone().any(|it| it.node == spaces.folder.name));
        // The space itself gives the reason, and says what to do.
        if space.voters().check_confirmed().is_err() {
            return Some(format!("this replica does not serve the space {name}"));
        }
        (count < *wanted && !votes)
            .then(|| format!("the space {name} has {count} of its {wanted} voters"))
    }

    /// Names the listed replicas that have another space, while this one serves.
    pub fn split_warning(&self) -> Option<String> {
        self.confirmation.split_warning()
    }

    /// Whether an agent can be started in its space.
    pub fn can_serve(&self) -> bool {
        let space = self.spaces.upgrade().and_then(|it| it.get(Some(&self.config.space)).ok());
        space.is_some_and(|it| it.leader().leader.is_some() && it.check_requests().is_ok())
            && self.why_unformed().is_none()
    }

    /// Gets the space, and keeps comparing it with that of the other replicas.
    pub(super) async fn run(self: Arc<Self>, net: Arc<Net>, memberships: Arc<Memberships>) {
        let (Some(bridge), Some(spaces)) = (net.bridge(), self.spaces.upgrade()) else { return };
        self.roll.lock().dial(bridge, &self.config.peers);
        let acquire = async {
            if !spaces.folder.has_space(&self.config.space)
                || self.make_room_if_removed(&spaces, &net, &memberships).await
            {
                self.acquire(&spaces, &net, &memberships).await;
            } else {
                *self.waits_for.lock() = LEFT.to_owned();
            }
        };
        tokio::join!(
            acquire,
            self.keep_asking(&spaces, &net, bridge),
            self.keep_judging(&spaces, &net)
        );
    }

    /// Moves the space aside if the node was removed from it before this start, so that it joins like a new replica. A
    /// node that is removed while it runs stays out, or `synod space remove` would be undone at once. Returns whether
    /// the space was moved.
    async fn make_room_if_removed(
        &self,
        spaces: &Spaces,
        net: &Net,
        memberships: &Memberships,
    ) -> bool {
        let name = &self.config.space;
        while let Ok(space) = spaces.get(Some(name)) {
            let is_removed = match space.check_requests() {
                Ok(()) if space.quorum_index().await.is_some() => break,
                Err(Unavailable::Removed(_)) => true,
                _ => self.hears_of_removal(net, &space).await,
            };
            // After a recovery, the node may have writes that the others lack.
            if is_removed && space.superseded_by().is_none() {
                let step = self.next_step(net, &self.survey(net).await.others);
                if matches!(step, Step::Join(id, _) if id == space.id()) {
                    let moved = memberships.make_room(space, net).await;
                    match &moved {
                        Ok(aside) => tracing::warn!(
                            "{name}: this node was removed, and joins again; its old data is in {aside}"
                        ),
                        Err(e) => tracing::error!("cannot rejoin the space {name}: {}", e.message),
                    }
                    return moved.is_ok();
                }
            }
            drop(space);
            sleep(INTERVAL).await;
        }
        false
    }

    /// Whether a listed replica says that it has removed this node. Members tell a removed one only in answer to its frames,
    /// and a learner without a leader may send none.
    async fn hears_of_removal(&self, net: &Net, space: &Space) -> bool {
        let own = space.membership().of_peer(&net.me().to_bytes()).map(|(id, _)| id);
        let contacts = self.roll.lock().contacts();
        let asked = contacts.into_iter().filter_map(|contact| match contact {
            Contact::Peer(peer) => Some(net.standing_of(space, peer)),
            _ => None,
        });
        let mut answers = join_all(asked).await.into_iter().flatten().flatten();
        own.is_some()
            && answers.any(|it| it.generation == space.generation() && it.has_removed == own)
    }

    /// Founds or joins the space, unless the node has it.
    async fn acquire(&self, spaces: &Spaces, net: &Net, memberships: &Arc<Memberships>) {
        let (name, mut reported) = (&self.config.space, Instant::now());
        while !spaces.folder.has_space(name) {
            let Survey { others, troubles, is_asked } = self.survey(net).await;
            let step = self.next_step(net, &others);
            let is_final = step == Step::NameTaken;
            let is_asked = is_asked || self.is_asked();
            let Err(why) = self.take(step, is_asked, net, memberships, &others).await else {
                break;
            };
            let why = [vec![why], troubles].concat().join("; ");
            if is_final || spaces.folder.has_space(name) {
                let why = format!("{why}; the node tries again only at its next start");
                tracing::error!("{}", lacks_space(name, &why));
                *self.waits_for.lock() = why;
                return;
            }
            if reported.elapsed() >= REPORT_INTERVAL {
                tracing::warn!("{}", lacks_space(name, &why));
                reported = Instant::now();
            }
            *self.waits_for.lock() = why;
            sleep(INTERVAL).await;
        }
        *self.standing.lock() = Standing::Lacks(None);
        *self.waits_for.lock() = LEFT.to_owned();
    }

    fn next_step(&self, net: &Net, others: &Others) -> Step<PeerId> {
        // One that is not listed would otherwise take a list of one for complete.
        let is_listed = self.roll.lock().contacts().iter().any(|it| matches!(it, Contact::Own));
        let peers = self.config.peers.len();
        forming::next((net.me(), net.node()), peers + usize::from(peers == 1 && !is_listed), others)
    }

    async fn take(
        &self,
        step: Step<PeerId>,
        is_asked: bool,
        net: &Net,
        memberships: &Arc<Memberships>,
        others: &Others,
    ) -> Result<(), String> {
        *self.standing.lock() = match step {
            Step::Join(id, _) => Standing::Has(id),
            Step::Wait(founder) => Standing::Lacks(founder),
            Step::Found | Step::Split | Step::NameTaken | Step::Namesakes(_) => {
                Standing::Lacks(None)
            }
        };
        match step {
            Step::Found | Step::Wait(Some(_)) if !is_asked => Err(format!(
                "no listed replica has it. For a new cluster, run `synod space create {}` on one of them. If they have \
                 lost their data, stop them, and `synod restore` a backup on one",
                self.config.space
            )),
            Step::Found => {
                memberships.create(&self.config.space, true).await.map(drop).map_err(|e| e.message)
            }
            Step::Join(_, members) => {
                let mut troubles = Vec::new();
                for peer in members {
                    let Err(why) = self.join(net, memberships, peer).await else { return Ok(()) };
                    troubles.push(format!("{} has not admitted this node: {why}", others[&peer].0));
                }
                *self.standing.lock() = Standing::Lacks(None);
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
                "the others have different spaces of that name: keep one, and start the replicas of the others on empty data folders"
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

    async fn survey(&self, net: &Net) -> Survey {
        let contacts = self.roll.lock().contacts();
        let (mut asked, mut survey) = (Vec::new(), Survey::default());
        let Survey { others, troubles, is_asked } = &mut survey;
        for (address, contact) in self.config.peers.iter().zip(contacts) {
            match contact {
                Contact::Own => {}
                Contact::Untried => troubles.push(format!("no connection with {address} yet")),
                Contact::Failed(why) => troubles.push(why),
                Contact::Peer(peer) => asked.push(async move {
                    let answer = self.key.ask(net, peer, false).await;
                    // At once, since another replica may be slow to answer.
                    self.roll.lock().note(peer, answer.as_ref().ok());
                    (address, peer, answer)
                }),
            }
        }
        for (address, peer, answer) in join_all(asked).await {
            match answer {
                Err(e) => troubles.push(format!("{address}: {e}")),
                Ok(it) if it.space.is_none() && it.terms != self.config.terms() => {
                    troubles.push(format!("{} has other settings: {}", it.node, it.terms));
                }
                Ok(it) => {
                    *is_asked |= it.is_asked;
                    let lacks = Standing::Lacks(it.founder.and_then(|id| id.parse().ok()));
                    others.insert(peer, (it.node, it.space.map_or(lacks, Standing::Has)));
                }
            }
        }
        troubles.extend(
            (!self.roll.lock().are_distinct())
                .then(|| "two --cluster-peer addresses lead to one replica".to_owned()),
        );
        survey
    }
}
