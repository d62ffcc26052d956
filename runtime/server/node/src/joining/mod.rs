//! How a node comes by spaces of several nodes, and leaves them.

mod founding;
mod observing;
mod rejoining;
pub(super) mod reopening;

use super::members::Roster;
use super::members::changing::{keep_quorum_without, transfer_leadership};
use super::members::histories::{two_histories, watch_histories};
use super::network::Network;
use super::outcome::stopping_error;
use super::running::renew_engines;
use super::spaces::closed::Closed;
use super::spaces::gone::resume_if_gone;
use super::spaces::left_keys::destroy_left_keys;
use super::spaces::local::renew_local;
use super::spaces::opening::{
    JOIN_TIMEOUT, check_name, open_blocking, wait_for_leader, wait_until_member,
};
use super::spaces::{Spaces, member_file};
use super::stop::Stop;
use founding::{check_is_first, mark_unconfirmed};
use futures_util::future::BoxFuture;
use observing::add_observed;
use rejoining::watch_membership;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_api::{Code, ErrorBody, Members, error};
use synod_capability::{PrepareSpace, SoleMember};
use synod_core::apply::Outcome;
use synod_core::command::{Admit, Command};
use synod_core::group::LeaderRequest;
use synod_net::Net;
use synod_net::ticket::Ticket;
use synod_space::{Ended, FOUNDER, Space, Unavailable, proposal_error};
use synod_store::folder::{
    LOCAL, MemberFile, ObserverFile, PlaceText, genesis_id, random, random_key,
};
use synod_supervisor::Agents;
use synod_supervisor::placement;
use tokio::task::spawn_blocking;

/// How long the node waits until it leads a prepared space.
const LEAD_TIMEOUT: Duration = Duration::from_secs(10);

/// What to do about a space without a leader, whose recovery this node may not have heard of.
const IF_RECOVERED: &str = "if the space was recovered without this node, `synod peer connect` an address of the survivor, \
                            then leave the space, and join it by a new ticket";

/// Creates, joins, observes and leaves spaces.
pub struct Memberships {
    spaces: Arc<Spaces>,
    network: Arc<Network>,
    agents: Agents,
    stop: Arc<Stop>,
    /// How often a space was joined anew since the start.
    pub(super) rejoins: AtomicU64,
}

impl Memberships {
    pub(crate) fn new(
        spaces: &Arc<Spaces>,
        network: &Arc<Network>,
        agents: &Agents,
        stop: &Arc<Stop>,
    ) -> Arc<Self> {
        let (spaces, network, stop) = (Arc::clone(spaces), Arc::clone(network), Arc::clone(stop));
        Arc::new(Self { spaces, network, agents: agents.clone(), stop, rejoins: AtomicU64::new(0) })
    }

    /// Returns the members of the space of this name, or of the default one.
    pub async fn roster(&self, name: Option<&str>) -> Result<Roster<'_>, ErrorBody> {
        let (space, net) = (self.spaces.shared(name)?, self.network.join().await?);
        Ok(Roster { spaces: &self.spaces, space, net })
    }

    async fn members_of(&self, name: &str) -> Result<Members, ErrorBody> {
        self.roster(Some(name)).await?.list().await
    }

    /// Creates a space with this node as its only member. Unless it `is_separate`, its peers must have none of that name.
    pub fn create<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
        is_separate: bool,
    ) -> BoxFuture<'a, Result<Members, ErrorBody>> {
        Box::pin(async move {
            check_name(name)?;
            let _guard = self.spaces.changes.lock().await;
            self.spaces.check_name_is_free(name)?;
            let _adding = self.spaces.begin_adding(name, &self.agents)?;
            let net = self.network.join().await?;
            let is_confirmed = is_separate
                || check_is_first(&self.spaces, &self.network.config, &net, name).await?;
            let member = MemberFile {
                member: FOUNDER,
                nonce: hex(&random()?),
                key: hex(&random_key()?),
                generation: 0,
                contacts: Default::default(),
                vouchers: Vec::new(),
            };
            let (folder, id) = self.spaces.folder.space(name)?;
            if !is_confirmed {
                mark_unconfirmed(&self.spaces, name, "")?;
            }
            self.spaces.folder.become_member(name, &member)?;
            let space = self.open_as_member(name, id, folder, &member, &net).await?;
            propose_founder(space.clone(), member, net).await;
            space.levels().wait_for_level().await;
            self.members_of(name).await
        })
    }

    /// Joins the space of a ticket, by default under the name that it has on the node that issued the ticket.
    pub fn join<'a>(
        self: &'a Arc<Self>,
        ticket: &'a str,
        name: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Members, ErrorBody>> {
        Box::pin(async move {
            let (ticket, name) = read_ticket(ticket, name)?;
            let _guard = self.spaces.changes.lock().await;
            if let Some(known) = self.spaces.all().values().find(|space| space.id() == ticket.space)
            {
                if known.is_observed() {
                    return Err(observing::observer_error(known));
                }
                let is_foreign = known.membership().of_peer(&ticket.peer).is_none();
                let apart = || two_histories(&self.spaces, known.name()).filter(|_| is_foreign);
                if let Some(two) = known.divergence_warning().or_else(apart) {
                    let name = known.name();
                    let text = format!(
                        "this node is a member of the space already, as {name}, and {two}: if the ticket is of the \
                     other, `synod space leave {name}` first, then join it"
                    );
                    return Err(error(Code::Exists, text));
                }
                known.check_requests().map_err(|why| why.body())?;
                // Joining twice is no error, so that `synod run --join` can be repeated.
                let mut members = self.members_of(known.name()).await?;
                if members.leader.is_none() {
                    members.remarks.push(format!("this node is a member already; {IF_RECOVERED}"));
                }
                return Ok(members);
            }
            self.spaces.closed.check_lacks(ticket.space)?;
            self.spaces.check_name_is_free_or_gone(&name)?;
            let _adding = self.spaces.begin_adding(&name, &self.agents)?;
            let net = self.network.join().await?;
            let nonce = self.spaces.folder.join_nonce(ticket.space)?;
            let joined = synod_net::join(&net, &ticket, &self.spaces.folder.name, nonce).await;
            let joined = joined.map_err(|e| error(Code::Join, e.to_string()))?;
            let member = member_file::of_joined(&joined, &nonce);
            let folder = self.spaces.folder.join_space(&name, ticket.space, &member)?;
            // The folder of an earlier membership may have been removed by hand.
            self.spaces.folder.last_indexes().forget(&ticket.space);
            let space = self.open_as_member(&name, ticket.space, folder, &member, &net).await?;
            wait_until_member(&space, &member).await;
            resume_if_gone(&self.spaces, &self.agents, &space);
            let mut members = self.members_of(&name).await?;
            let agents = self.agents.list().await.into_iter();
            let stopped = agents.filter(|agent| agent.space == name && agent.state == "stopped");
            members.remarks.extend(stopped.map(|agent| {
                let agent = agent.name;
                format!(
                    "the agent {agent} is stopped since this node left {name}: `synod run` it again"
                )
            }));
            Ok(members)
        })
    }

    /// Observes the space of a ticket, by default under the name that it has on the node that issued the ticket.
    pub fn observe<'a>(
        &'a self,
        ticket: &'a str,
        name: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Members, ErrorBody>> {
        Box::pin(async move {
            let (ticket, name) = read_ticket(ticket, name)?;
            let _guard = self.spaces.changes.lock().await;
            if let Some(known) = self.spaces.all().values().find(|space| space.id() == ticket.space)
            {
                if !known.is_observed() {
                    let text = format!(
                        "this node is a member of the space, as {}, so it does not need to observe it",
                        known.name()
                    );
                    return Err(error(Code::Exists, text));
                }
                observing::observe_again(known, &*self.network.join().await?, &ticket).await?;
                return self.members_of(known.name()).await;
            }
            self.spaces.closed.check_lacks(ticket.space)?;
            self.spaces.check_name_is_free_or_gone(&name)?;
            let _adding = self.spaces.begin_adding(&name, &self.agents)?;
            let net = self.network.join().await?;
            let followed = synod_net::follow(&net, &ticket, &self.spaces.folder.name).await;
            let followed = followed.map_err(|e| error(Code::Join, e.to_string()))?;
            let observer = ObserverFile {
                key: hex(&followed.key),
                at: PlaceText::of(&followed.anchor.place),
                voters: followed.anchor.voters.iter().map(|peer| hex(peer)).collect(),
            };
            let folder = self.spaces.folder.observe_space(&name, ticket.space, &observer)?;
            let (open, key) =
                self.spaces.opener.as_observer(&name, ticket.space, folder, &observer, &net)?;
            let space = open_blocking(open).await?;
            add_observed(&self.spaces, space.clone(), &observer, key, &net).await;
            resume_if_gone(&self.spaces, &self.agents, &space);
            let mut applied = space.feed().follow();
            let begun = applied.wait_for(|index| *index >= followed.anchor.place.chain.index);
            if tokio::time::timeout(JOIN_TIMEOUT, begun).await.is_err() {
                let generation = followed.generation;
                tracing::warn!(
                    "the space {name} (generation {generation}) is observed, but its log is arriving \
                 slowly or not at all"
                );
            }
            self.members_of(&name).await
        })
    }

    /// Has a space prepared, as from a backup, and opens it with this node as its only member.
    pub(super) async fn add_prepared(
        self: &Arc<Self>,
        name: &str,
        prepare: PrepareSpace,
    ) -> Result<Members, ErrorBody> {
        check_name(name)?;
        let _guard = self.spaces.changes.lock().await;
        self.spaces.check_name_is_free_or_gone(name)?;
        let _adding = self.spaces.begin_adding(name, &self.agents)?;
        let net = self.network.join().await?;
        let me = SoleMember { peer: net.me().to_bytes(), node: self.spaces.folder.name.clone() };
        let (folder, of) = (Arc::clone(&self.spaces.folder), name.to_owned());
        let prepared = spawn_blocking(move || {
            let to = folder.prepared().begin(&of)?;
            let prepared = prepare(&to, me).and_then(|()| Ok(folder.prepared().add(&of)?));
            if prepared.is_err()
                && let Err(e) = folder.prepared().discard(&of)
            {
                tracing::warn!("cannot remove the partly prepared folder of the space {of}: {e}");
            }
            prepared
        });
        let folder = prepared.await.map_err(|_| stopping_error())??;
        let id = genesis_id(&folder)?;
        let member = self.spaces.folder.membership(name)?;
        let member =
            member.ok_or_else(|| error(Code::Damaged, format!("{name} has no members")))?;
        let space = self.open_as_member(name, id, folder, &member, &net).await?;
        wait_for_leader(&space, LEAD_TIMEOUT).await;
        resume_if_gone(&self.spaces, &self.agents, &space);
        self.members_of(name).await
    }

    /// Leaves a space, and returns where its data is kept: nowhere, if its folder is gone.
    pub fn leave<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<String, ErrorBody>> {
        Box::pin(async move {
            self.spaces.begin_leaving(name)?;
            if self.spaces.closed.has(name) && !self.spaces.is_open(name) {
                // A task that rejoins the space could open it.
                let _guard = self.spaces.changes.lock().await;
                if self.spaces.closed.remove(name) {
                    placement::disable_in(&self.agents, name)
                        .map_err(|why| error(Code::Disk, why))?;
                    let aside = match self.spaces.folder.has_space(name) {
                        true => self.spaces.folder.archive_space(name),
                        false => {
                            self.spaces.folder.opened().unmark(name).map(|()| Default::default())
                        }
                    }?;
                    if name == LOCAL {
                        renew_local(&self.spaces).await?;
                    }
                    return Ok(aside.display().to_string());
                }
            }
            let roster = self.roster(Some(name)).await?;
            let Roster { space, net, .. } = &roster;
            if space.is_observed() {
                net.leave_observed(space).await;
                return put_aside(&self.spaces, name, roster.space).await;
            }
            // If this node is no longer a member, it cannot ask the leader to be removed.
            let is_out = matches!(
                space.check_requests(),
                Err(Unavailable::Removed(_)
                    | Unavailable::Superseded(_)
                    | Unavailable::Restored(_))
            );
            let is_gone = is_out || space.divergence_warning().is_some();
            if let Some(me) = roster.own_id().filter(|_| !is_gone) {
                let others = space.membership().members().len() > 1;
                keep_quorum_without(&roster, me).await?;
                if others && space.leader().leader == Some(me) {
                    transfer_leadership(space, me, net).await?;
                }
                if others {
                    let refused = |why| match space.leaderless_for() {
                        Some(_) => error(Code::Refused, format!("{why}; {IF_RECOVERED}")),
                        None => error(Code::Refused, why),
                    };
                    space.ask(LeaderRequest::Remove(me)).await.map_err(refused)?;
                }
            }
            for agent in self.agents.list().await.iter().filter(|agent| agent.space == name) {
                self.agents.stop(&agent.name).await?;
            }
            net.remove_space(space.id());
            put_aside(&self.spaces, name, roster.space).await
        })
    }

    /// Moves the folder of a space aside from which this node was removed, and returns where. Unlike
    /// [`Self::leave`], it keeps the space's agents, which resume when the node has joined again.
    pub(super) async fn make_room(&self, space: Space, net: &Net) -> Result<String, ErrorBody> {
        let (name, _guard) = (space.name().to_owned(), self.spaces.changes.lock().await);
        if !self.spaces.has_opened(&space) {
            return Err(error(Code::NotFound, format!("the space {name} was left meanwhile")));
        }
        let why = "this node was removed from it, and is joining again".to_owned();
        self.spaces.closed.insert(&name, Closed { id: None, why, is_rejoining: true });
        self.agents.end_agents_of(&space).await;
        net.remove_space(space.id());
        put_aside(&self.spaces, &name, space).await
    }

    async fn open_as_member(
        self: &Arc<Self>,
        name: &str,
        id: [u8; 32],
        folder: PathBuf,
        member: &MemberFile,
        net: &Arc<Net>,
    ) -> Result<Space, ErrorBody> {
        let open = self.spaces.opener.as_member(name, id, folder, member, net)?;
        let space = open_blocking(open).await?;
        self.add_space(space.clone(), member, net)?;
        Ok(space)
    }

    /// Serves a space that was opened, and starts the tasks that watch it.
    fn add_space(
        self: &Arc<Self>,
        space: Space,
        member: &MemberFile,
        net: &Arc<Net>,
    ) -> Result<(), ErrorBody> {
        let key = fixed(&member.key);
        let key =
            key.ok_or_else(|| error(Code::Damaged, "the space's key in member.json is invalid"))?;
        net.add_space(space.clone(), key, member.vouchers.clone());
        let weak = Arc::downgrade(self);
        tokio::spawn(renew_engines(move || Some(weak.upgrade()?.agents.clone()), space.clone()));
        if member.member == FOUNDER {
            tokio::spawn(propose_founder(space.clone(), member.clone(), Arc::clone(net)));
        }
        self.spaces.insert(space.clone());
        tokio::spawn(watch_membership(Arc::downgrade(self), space.clone(), member.clone()));
        let (spaces, agents) = (Arc::downgrade(&self.spaces), self.agents.clone());
        tokio::spawn(founding::confirm(spaces.clone(), agents, Arc::clone(net), space.clone()));
        tokio::spawn(watch_histories(spaces, Arc::clone(net), space));
        Ok(())
    }
}

/// Returns a ticket, and the name that its space is to have here.
fn read_ticket(text: &str, name: Option<&str>) -> Result<(Ticket, String), ErrorBody> {
    let ticket =
        Ticket::parse(text).map_err(|why| error(Code::Ticket, format!("the ticket: {why}")))?;
    let name = name.unwrap_or(&ticket.name).to_owned();
    check_name(&name)?;
    Ok((ticket, name))
}

/// Closes a space and moves its folder aside.
async fn put_aside(spaces: &Spaces, name: &str, space: Space) -> Result<String, ErrorBody> {
    // This is the last chance; an error is logged.
    drop(destroy_left_keys(spaces, &space).await);
    spaces.forget(name);
    drop(spawn_blocking(move || space.close()).await);
    let _guard = spaces.member_files.lock();
    let aside = spaces.folder.archive_space(name)?;
    Ok(aside.display().to_string())
}

/// Commits the first member of a space. Doing this twice has no effect.
async fn propose_founder(space: Space, member: MemberFile, net: Arc<Net>) {
    let Some(nonce) = fixed(&member.nonce) else { return };
    if space.membership().last_id() > 0 {
        return;
    }
    let (peer, node) = (net.me().to_bytes().into(), net.node().to_owned());
    let admit = Admit { peer, node, nonce, ticket: None, after: 0 };
    match space.commit(&Command::Admit(admit)).await {
        Some(Ended::Applied(Outcome::Committed(_))) | None => {}
        Some(Ended::Applied(Outcome::Refused(_, why))) => {
            tracing::debug!("the space {} has its founder: {why}", space.name());
        }
        Some(Ended::NotProposed(why)) => {
            tracing::error!(
                "the space {} was not founded: {}",
                space.name(),
                proposal_error(&why).message
            );
        }
    }
}
