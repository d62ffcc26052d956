//! Spaces of several nodes: creating, joining and leaving them, their tickets and members.

use super::closed::is_damage;
use super::histories::watch_histories;
use super::opening::{check_name, disk_error, open_blocking};
use super::recovering::renew_engines;
use super::rejoining::{
    MEMBERS_LOST, has_lost_members, member_file, wait_until_member, watch_membership,
};
use super::{LOCAL, Node, StartError, founding, observing, silence, stopping_error};
use bytes::Bytes;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use synod_api::hex::{fixed, hex, unhex};
use synod_api::{
    Code, ErrorBody, MemberInfo, Members, Recovered, Retained, TicketInfo, error, rfc3339,
};
use synod_core::apply::{MemberRole, Outcome};
use synod_core::command::{Admit, Command, IssueTicket};
use synod_core::group::LeaderRequest;
use synod_core::retention::{Retention, RetentionError};
use synod_core::time::Time;
use synod_net::Net;
use synod_net::ticket::{MAX_ADDRESSES, Ticket};
use synod_space::{
    Ended, FOUNDER, Leader, LocalMember, MarkSchedule, OBSERVER_ERROR, OpenSpace, OpenSpaceError,
    Space, Unavailable, proposal_error,
};
use synod_store::folder::{FolderError, MemberFile, random, random_key};
use tokio::task::spawn_blocking;

/// The default validity of a ticket.
const TICKET_TIME: Duration = Duration::from_secs(24 * 3600);
/// The default number of nodes that a ticket admits.
const TICKET_USES: u32 = 100;
const NO_LOG_YET: &str = "this node is admitted, but has no connection with the space's leader yet, and keeps trying. If \
    both are behind NAT, they need a relay: start a node that both can reach with --introducer, and give it to both \
    by `synod peer add ADDRESS`";

/// What to do about a space without a leader, whose recovery this node may not have heard of.
const IF_RECOVERED: &str = "if the space was recovered without this node, `synod peer connect` an address of the survivor, \
                            then leave the space, and join it by a new ticket";

impl Node {
    /// Opens all spaces but `local`.
    pub(super) async fn open_memberships(&self) -> Result<(), StartError> {
        for (name, member) in self.0.folder.memberships()? {
            let space = self.0.folder.existing_space(&name);
            let known_id = space.as_ref().ok().map(|(_, id)| *id);
            if let Some(why) = self.why_offline() {
                self.close_copied_space(&name, known_id, why);
                continue;
            }
            let (member, (folder, id)) = match (member, space) {
                (Ok(member), Ok(space)) => (member, space),
                (Err(e), _) | (_, Err(e)) => {
                    self.close_unreadable(&name, known_id, &e);
                    continue;
                }
            };
            if self.close_if_second(&name, id) {
                continue;
            }
            if let Some(why) = self.0.folder.restored(&name)? {
                self.open_restored(&name, &member, why).await?;
                continue;
            }
            let net = self.net().await.map_err(|e| StartError::Net(e.message))?;
            let genesis = folder.join("genesis.json");
            let open = match self.space_options(&name, id, folder, &member, &net) {
                Ok(open) => open,
                Err(e) => {
                    self.close_unreadable(&name, known_id, &e);
                    continue;
                }
            };
            let opened = spawn_blocking(move || open.open()).await;
            let opened = opened.map_err(|e| StartError::Net(e.to_string()))?;
            let failed = |e: ErrorBody| StartError::Net(e.message);
            let me = hex(&net.me().to_bytes());
            let is_shared = member.contacts.values().any(|peer| *peer != me);
            let opened = match opened {
                // Opening alone cannot detect this loss.
                Ok(space) if is_shared && has_lost_members(&space, &member) => {
                    drop(spawn_blocking(move || space.close()).await);
                    Err(OpenSpaceError::Shortened(MEMBERS_LOST.to_owned()))
                }
                opened => opened,
            };
            match opened {
                Ok(space) => self.add_space(space, &member, &net).map_err(failed)?,
                Err(why) if why.is_data_loss() && is_shared => {
                    self.rejoin_closed(&name, id, member, why).await;
                }
                Err(why) if why.is_of_other_space() => {
                    let why = format!("it is damaged, or not that of this log ({why})");
                    self.close_unreadable(&name, None, &FolderError::Damaged(genesis, why));
                }
                Err(why) if is_damage(&why) => self.close_damaged(&name, id, &why),
                Err(why) => return Err(StartError::Space { name, why }),
            }
        }
        self.open_observations().await
    }

    pub(super) fn space_options(
        &self,
        name: &str,
        id: [u8; 32],
        folder: std::path::PathBuf,
        member: &MemberFile,
        net: &Arc<Net>,
    ) -> Result<OpenSpace, FolderError> {
        let damaged =
            || FolderError::Damaged(folder.join("member.json"), "not as written".to_owned());
        let contact = |(&id, text): (&u64, &String)| Some((id, Bytes::from(unhex(text)?)));
        let contacts = member.contacts.iter().map(contact).collect::<Option<_>>();
        let me = LocalMember {
            member: member.member,
            peer: net.me().to_bytes().into(),
            key: fixed(&member.key).ok_or_else(damaged)?,
            generation: member.generation,
            contacts: contacts.ok_or_else(damaged)?,
        };
        Ok(OpenSpace {
            name: name.to_owned(),
            id,
            min_free: self.0.min_free,
            busy_poll: self.0.busy_poll,
            node: self.0.folder.name.clone(),
            seed: random()?,
            me,
            observes: None,
            mark_schedule: MarkSchedule::default(),
            links: Arc::clone(net) as Arc<dyn synod_space::Links>,
            folder,
        })
    }

    pub(super) fn add_space(
        &self,
        space: Space,
        member: &MemberFile,
        net: &Arc<Net>,
    ) -> Result<(), ErrorBody> {
        let key = fixed(&member.key);
        let key = key.ok_or_else(|| error(Code::Damaged, "the space's key is none"))?;
        net.add_space(space.clone(), key);
        tokio::spawn(renew_engines(Arc::downgrade(&self.0), space.clone()));
        if member.member == FOUNDER {
            tokio::spawn(propose_founder(
                space.clone(),
                member.clone(),
                net.me().to_bytes().into(),
                self.name(),
            ));
        }
        let watching = watch_membership(Arc::downgrade(&self.0), space.clone(), member.clone());
        self.insert_space(space.clone());
        tokio::spawn(watching);
        tokio::spawn(founding::confirm(Arc::downgrade(&self.0), space.clone()));
        tokio::spawn(watch_histories(Arc::downgrade(&self.0), space));
        Ok(())
    }

    pub(super) fn insert_space(&self, space: Space) {
        if space.name() != LOCAL {
            self.mark_opened(space.name());
        }
        let mut spaces = self.0.spaces.write().unwrap_or_else(PoisonError::into_inner);
        spaces.insert(space.name().to_owned(), space);
    }

    /// Whether a space of this name is open.
    pub fn has_space(&self, name: &str) -> bool {
        self.spaces().contains_key(name)
    }

    pub(super) fn name(&self) -> String {
        self.0.folder.name.clone()
    }

    /// Creates a space with this node as its only member. Unless it `is_separate`, its peers must have none of that name.
    pub async fn create_space(&self, name: &str, is_separate: bool) -> Result<Members, ErrorBody> {
        check_name(name)?;
        let _guard = self.0.space_changes.lock().await;
        self.check_name_is_free(name)?;
        let _adding = self.begin_adding(name)?;
        let net = self.net().await?;
        let is_confirmed = is_separate || self.check_is_first(&net, name).await?;
        let member = MemberFile {
            member: FOUNDER,
            nonce: hex(&random().map_err(|e| disk_error(&e))?),
            key: hex(&random_key().map_err(|e| disk_error(&e))?),
            generation: 0,
            contacts: Default::default(),
        };
        let (folder, id) = self.0.folder.space(name).map_err(|e| disk_error(&e))?;
        if !is_confirmed {
            self.mark_unconfirmed(name, "")?;
        }
        self.0.folder.become_member(name, &member).map_err(|e| disk_error(&e))?;
        let open =
            self.space_options(name, id, folder, &member, &net).map_err(|e| disk_error(&e))?;
        let space = open_blocking(open).await?;
        self.add_space(space.clone(), &member, &net)?;
        propose_founder(space.clone(), member, net.me().to_bytes().into(), self.name()).await;
        space.wait_for_level().await;
        self.members(Some(name)).await
    }

    /// Issues a ticket for a space.
    pub async fn issue_ticket(
        &self,
        space: Option<&str>,
        uses: Option<u32>,
        seconds: Option<u64>,
    ) -> Result<TicketInfo, ErrorBody> {
        let (space, net) = (self.shared_space(space)?, self.net().await?);
        let secret = random().map_err(|e| disk_error(&e))?;
        let time = seconds.map_or(TICKET_TIME, Duration::from_secs);
        let until = (Time(space.time()) + time).as_micros();
        let uses = uses.unwrap_or(TICKET_USES);
        let mut addresses = Vec::new();
        if let Some(bridge) = net.bridge() {
            let useful =
                synod_bridge::most_useful(synod_net::listening(bridge).await, MAX_ADDRESSES);
            addresses = useful.iter().map(ToString::to_string).collect();
        }
        let ticket = Ticket {
            space: space.id(),
            name: space.name().to_owned(),
            secret,
            peer: net.me().to_bytes(),
            addresses,
            network: net.network.clone(),
        };
        let issue = Command::IssueTicket(IssueTicket { hash: ticket.hash(), until, uses });
        super::committed(space.commit(&issue).await)?;
        let (ticket, until) = (ticket.to_text(), rfc3339::format(until));
        Ok(TicketInfo { ticket, space: space.name().to_owned(), uses, until })
    }

    /// Revokes all valid tickets of a space.
    pub async fn revoke_tickets(&self, space: Option<&str>) -> Result<(), ErrorBody> {
        let space = self.shared_space(space)?;
        // Includes those that were issued on other nodes before this call.
        let after = space.read_index().await.unwrap_or_else(|| space.feed().applied());
        let revoke = Command::RevokeTickets { hashes: Vec::new(), after };
        super::committed(space.commit(&revoke).await).map(drop)
    }

    /// Joins the space of a ticket, by default under the name that it has on the node that issued the ticket.
    pub async fn join_space(&self, ticket: &str, name: Option<&str>) -> Result<Members, ErrorBody> {
        let ticket = Ticket::parse(ticket)
            .map_err(|why| error(Code::Ticket, format!("the ticket: {why}")))?;
        let name = name.unwrap_or(&ticket.name).to_owned();
        check_name(&name)?;
        let _guard = self.0.space_changes.lock().await;
        if let Some(known) = self.spaces().values().find(|space| space.id() == ticket.space) {
            if known.is_observed() {
                return Err(observing::observer_error(known));
            }
            let is_foreign = known.membership().of_peer(&ticket.peer).is_none();
            let apart = || self.two_histories(known.name()).filter(|_| is_foreign);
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
            let mut members = self.members(Some(known.name())).await?;
            if members.leader.is_none() {
                members.remarks.push(format!("this node is a member already; {IF_RECOVERED}"));
            }
            return Ok(members);
        }
        self.check_not_closed(ticket.space)?;
        self.check_name_is_free_or_gone(&name)?;
        let _adding = self.begin_adding(&name)?;
        let net = self.net().await?;
        let nonce = self.0.folder.join_nonce(ticket.space).map_err(|e| disk_error(&e))?;
        let joined = synod_net::join(&net, &ticket, &self.name(), nonce).await;
        let joined = joined.map_err(|e| error(Code::Join, e.to_string()))?;
        let member = member_file(&joined, &nonce);
        let folder = self.0.folder.join_space(&name, ticket.space, &member);
        let folder = folder.map_err(|e| disk_error(&e))?;
        // The folder of an earlier membership may have been removed by hand.
        self.0.folder.forget_last_index(&ticket.space);
        let open = self
            .space_options(&name, ticket.space, folder, &member, &net)
            .map_err(|e| disk_error(&e))?;
        let space = open_blocking(open).await?;
        self.add_space(space.clone(), &member, &net)?;
        wait_until_member(&space, &member).await;
        self.resume_if_gone(&space);
        let mut members = self.members(Some(&name)).await?;
        let agents = self.agents().await.into_iter();
        let stopped = agents.filter(|agent| agent.space == name && agent.state == "stopped");
        members.remarks.extend(stopped.map(|agent| {
            let agent = agent.name;
            format!(
                "the agent {agent} is stopped since this node left {name}: `synod run` it again"
            )
        }));
        Ok(members)
    }

    /// Transfers the leadership of a space to another voter. Active, connected voters with the least lag are tried
    /// first.
    pub(super) async fn transfer_leadership(
        &self,
        space: &Space,
        me: u64,
        net: &Net,
    ) -> Result<(), ErrorBody> {
        let (membership, reached) = (space.membership(), space.member_progress());
        let voters = membership.members().iter().filter(|(_, m)| m.part == MemberRole::Voter);
        let mut others: Vec<_> = voters.filter(|(id, _)| **id != me).collect();
        let follows = |id: &u64| reached.get(id).is_some_and(|reached| reached.active);
        let lag = |id: &u64| reached.get(id).map_or(u64::MAX, |reached| reached.lag);
        others.sort_by_key(|(id, m)| (!follows(id), !net.is_connected(&m.peer), lag(id)));
        let mut refused = Ok(());
        for (&id, _) in others {
            match space.ask(LeaderRequest::Transfer(id)).await {
                Ok(()) => return Ok(()),
                Err(why) => refused = Err(error(Code::Refused, why)),
            }
        }
        refused
    }

    /// Leaves a space, and returns where its data is kept: nowhere, if its folder is gone.
    pub async fn leave_space(&self, name: &str) -> Result<String, ErrorBody> {
        if self.shared_names().contains(name) {
            self.keep_default()?;
        }
        if self.is_closed(name) && !self.has_space(name) {
            // A task that rejoins the space could open it.
            let _guard = self.0.space_changes.lock().await;
            if self.mark_open(name) {
                self.0.agents.disable_autostart_in(name).map_err(|why| error(Code::Disk, why))?;
                let aside = match self.0.folder.has_space(name) {
                    true => self.0.folder.archive_space(name),
                    false => self.0.folder.unmark_opened(name).map(|()| Default::default()),
                };
                let aside = aside.map_err(|e| disk_error(&e))?;
                if name == LOCAL {
                    self.renew_local().await?;
                }
                return Ok(aside.display().to_string());
            }
        }
        let space = self.shared_space(Some(name))?;
        let net = self.net().await?;
        if space.is_observed() {
            net.remove_observed(space.id()).await;
            return self.put_aside(name, space).await;
        }
        // If this node is no longer a member, it cannot ask the leader to be removed.
        let is_out = matches!(
            space.check_requests(),
            Err(Unavailable::Removed(_) | Unavailable::Superseded(_) | Unavailable::Restored(_))
        );
        let is_gone = is_out || space.divergence_warning().is_some();
        let me = self.own_member_id(&space, &net).filter(|_| !is_gone);
        if let Some(me) = me {
            let others = space.membership().members().len() > 1;
            self.keep_quorum_without(&space, me).await?;
            if others && space.leader().leader == Some(me) {
                self.transfer_leadership(&space, me, &net).await?;
            }
            if others {
                let refused = |why| match space.leaderless_for() {
                    Some(_) => error(Code::Refused, format!("{why}; {IF_RECOVERED}")),
                    None => error(Code::Refused, why),
                };
                space.ask(LeaderRequest::Remove(me)).await.map_err(refused)?;
            }
        }
        self.stop_agents_of(name).await?;
        net.remove_space(space.id());
        self.put_aside(name, space).await
    }

    /// Closes a space and moves its folder aside.
    async fn put_aside(&self, name: &str, space: Space) -> Result<String, ErrorBody> {
        // This is the last chance; an error is logged.
        drop(self.destroy_left_keys(&space).await);
        self.0.spaces.write().unwrap_or_else(PoisonError::into_inner).remove(name);
        drop(spawn_blocking(move || space.close()).await);
        let _guard = self.0.member_files.lock().unwrap_or_else(PoisonError::into_inner);
        let aside = self.0.folder.archive_space(name).map_err(|e| disk_error(&e))?;
        Ok(aside.display().to_string())
    }

    /// Sets how much of a space's log this node keeps.
    pub async fn retain(&self, name: &str, retain: &str) -> Result<Retained, ErrorBody> {
        let space = self.space(Some(name))?;
        let retention: Retention =
            retain.parse().map_err(|e: RetentionError| error(Code::BadRequest, e.to_string()))?;
        let behind = match retention {
            Retention::Everything => Vec::new(),
            _ => synod_agents::agents_behind(&space).await,
        };
        let done = spawn_blocking(move || space.retain(retention)).await;
        let done = done.map_err(|e| error(Code::Disk, e.to_string()))?;
        done.map_err(|e| error(Code::Disk, e.to_string()))?;
        Ok(Retained { space: name.to_owned(), retain: retention.to_string(), behind })
    }

    /// Stops all agents of a space.
    async fn stop_agents_of(&self, space: &str) -> Result<(), ErrorBody> {
        for agent in self.agents().await.iter().filter(|agent| agent.space == space) {
            self.stop_agent(&agent.name).await?;
        }
        Ok(())
    }

    /// Returns the members and observers of a space.
    pub async fn members(&self, space: Option<&str>) -> Result<Members, ErrorBody> {
        let space = self.shared_space(space)?;
        let net = self.net().await?;
        let me = self.own_member_id(&space, &net);
        let Leader { role, term, leader } = space.leader();
        let (membership, reached) = (space.membership(), space.member_progress());
        // Raft names a removed leader until the next election.
        let leader = leader.filter(|&id| membership.removed_at(id).is_none());
        let index = space.read_state(|state| state.index()).await.ok_or_else(stopping_error)?;
        let is_waiting =
            leader.is_none() && !space.is_observed() && membership.members().is_empty();
        let waiting = is_waiting.then(|| NO_LOG_YET.to_owned());
        let silent = silence::silent_members(&space);
        let stuck = silent.iter().filter_map(|id| membership.members().get(id));
        let stuck = stuck.filter(|member| net.is_connected(&member.peer));
        let remarks = waiting.into_iter().chain(stuck.map(|member| silence::remark(&member.node)));
        let stalled = silence::stalled_members(&space);
        let stalled = stalled.iter().filter_map(|id| membership.members().get(id));
        let remarks = remarks.chain(stalled.map(|member| silence::stall_remark(&member.node)));
        let info = |(&id, member): (&u64, &synod_core::apply::Member)| {
            let reached = reached.get(&id).filter(|_| Some(id) != me);
            // The record of a node that has just joined does not name the space yet.
            let is_there = match member.part {
                MemberRole::Voter => silence::is_reachable(&net, &space, &member.peer),
                _ => net.is_connected(&member.peer),
            };
            MemberInfo {
                id,
                node: member.node.clone(),
                peer: synod_bridge::PeerId::from_bytes(&member.peer)
                    .map_or_else(|_| hex(&member.peer), |peer| peer.to_string()),
                part: match member.part {
                    MemberRole::Admitted => "admitted",
                    MemberRole::Learner => "learner",
                    MemberRole::Voter if space.is_being_promoted(id) => "learner",
                    MemberRole::Voter => "voter",
                }
                .to_owned(),
                is_leader: leader == Some(id),
                is_here: me == Some(id),
                is_connected: me == Some(id) || is_there && !silent.contains(&id),
                lag: reached.map(|reached| reached.lag),
            }
        };
        Ok(Members {
            space: space.name().to_owned(),
            id: hex(&space.id()),
            role: role.to_owned(),
            term,
            leader,
            index,
            generation: membership.generation(),
            level: membership.level().0,
            recovered: membership.recovery().map(|recovery| Recovered {
                index: recovery.index,
                time: rfc3339::format(recovery.time),
                node: recovery.node.clone(),
                dropped: recovery.dropped.clone(),
            }),
            gone_on: space.superseded_by(),
            members: membership.members().iter().map(info).collect(),
            observers: observing::observers(&self.0.folder.name, &space, &net, index),
            remarks: remarks
                .chain(self.two_histories(space.name()))
                .chain(space.level_remark())
                .collect(),
        })
    }

    /// Asks the leader to promote or remove a member, or to transfer the leadership to it. `member` is an id or the
    /// name of a node.
    pub async fn change_member(
        &self,
        space: Option<&str>,
        action: &str,
        member: &str,
    ) -> Result<Members, ErrorBody> {
        let found = self.shared_space(space)?;
        if found.is_observed() {
            return Err(error(Code::Observer, OBSERVER_ERROR));
        }
        let membership = found.membership();
        let by_name = membership.members().iter().rev().find(|(_, m)| m.node == member);
        let id = member.parse().ok().or(by_name.map(|(&id, _)| id));
        let Some(id) = id else {
            let observers = self.net().await?.observers_of(&found.id());
            if observers.iter().any(|(node, ..)| node == member) {
                let text = observing::not_a_member(action, member, found.name());
                return Err(error(Code::Observer, text));
            }
            let text =
                format!("{member} is no member's node or id: `synod space members` lists them");
            return Err(error(Code::NotFound, text));
        };
        let ask = match action {
            "promote" => LeaderRequest::Promote(id),
            "remove" => return self.remove_member(&found, id).await,
            _ => LeaderRequest::Transfer(id),
        };
        found.ask(ask).await.map_err(|why| error(Code::Refused, why))?;
        self.members(space).await
    }

    pub(super) fn own_member_id(&self, space: &Space, net: &Net) -> Option<u64> {
        space.membership().of_peer(&net.me().to_bytes()).map(|(id, _)| id)
    }

    pub(super) fn check_name_is_free(&self, name: &str) -> Result<(), ErrorBody> {
        if let Some(closed) = self.closed().get(name) {
            return Err(error(Code::Exists, closed.error(name).message));
        }
        if self.spaces().contains_key(name) || self.0.folder.has_space(name) {
            let text = format!("there is a space {name} on this node: choose another name");
            return Err(error(Code::Exists, text));
        }
        Ok(())
    }
}

/// Commits the first member of a space. Doing this twice has no effect.
async fn propose_founder(space: Space, member: MemberFile, peer: Bytes, node: String) {
    let Some(nonce) = fixed(&member.nonce) else { return };
    if space.membership().last_id() > 0 {
        return;
    }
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
