//! Rejoining a space whose log has lost acknowledged data on this node.
//!
//! With its old member id the node could vote twice in a term, or for a candidate that lacks what the node has
//! acknowledged. So the other members admit it under a new id, as a learner without data, and remove the old one. The
//! damaged data is kept aside.

use super::closed::Closed;
use super::opening::{JOIN_TIMEOUT, disk_error, open_blocking};
use super::{Inner, Node};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, Weak};
use std::time::{Duration, Instant};
use synod_api::hex::{fixed, hex, unhex};
use synod_api::{DATA_LOSS, ErrorBody};
use synod_core::apply::Membership;
use synod_net::{Joined, Lost, Net, rejoin};
use synod_space::{OpenSpaceError, Space};
use synod_store::folder::{FolderError, MemberFile, genesis_id, how_to_read, random};

/// How long a starting node tries to rejoin before it goes on without the space.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// The first pause between two attempts. Each further one is twice as long, up to the maximum.
const MIN_RETRY_INTERVAL: Duration = Duration::from_secs(1);
const MAX_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// What is wrong with a space that [`has_lost_members`].
pub(super) const MEMBERS_LOST: &str =
    "its log goes back to when this node was alone in it, and others were let in since";
/// The interval at which `member.json` is compared with the membership.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Node {
    /// Rejoins a space that cannot be opened because of lost data. If that takes too long, the node goes on without the
    /// space, which stays closed until a later attempt succeeds.
    pub(super) async fn rejoin_closed(
        &self,
        name: &str,
        id: [u8; 32],
        member: MemberFile,
        why: OpenSpaceError,
    ) {
        tracing::error!(
            "the space {name} cannot be opened: {why}; the other members are asked to let this node in anew"
        );
        let nonce = match random() {
            Ok(nonce) => nonce,
            Err(e) => return self.close_space(name, Closed::permanently(id, e.to_string())),
        };
        let lost = LostSpace { name: name.to_owned(), id, member, nonce, why: why.to_string() };
        self.close_space(name, lost.closed("they are being asked"));
        let until = Instant::now() + START_TIMEOUT;
        loop {
            match self.try_rejoin(&lost).await {
                Attempt::Opened(_) | Attempt::Left => return,
                Attempt::Failed(why) if Instant::now() >= until => {
                    let closed = lost.closed(&why);
                    tracing::error!("the space {name} is closed: {}", closed.why);
                    self.close_space(name, closed);
                    break;
                }
                Attempt::Failed(_) => tokio::time::sleep(MIN_RETRY_INTERVAL).await,
            }
        }
        tokio::spawn(retry_rejoin(Arc::downgrade(&self.0), lost));
    }

    async fn try_rejoin(&self, lost: &LostSpace) -> Attempt {
        let LostSpace { name, id, member, nonce, .. } = lost;
        let net = match self.net().await {
            Ok(net) => net,
            // Another node has this one's identity.
            Err(_) if self.why_offline().is_some() => return Attempt::Left,
            Err(e) => return Attempt::Failed(e.message),
        };
        let joined = match self.request_rejoin(*id, member, *nonce, &net).await {
            Ok(joined) => joined,
            Err(why) => return Attempt::Failed(why),
        };
        let opened = {
            // The space may have been left meanwhile.
            let _guard = self.0.space_changes.lock().await;
            if !self.is_closed(name) {
                return Attempt::Left;
            }
            let opened = self.open_rejoined(name, *id, (joined, *nonce), &net).await;
            if opened.is_ok() {
                self.mark_open(name);
            }
            opened
        };
        match opened {
            Ok((space, member)) => {
                wait_until_member(&space, &member).await;
                Attempt::Opened(space)
            }
            Err(e) => Attempt::Failed(e.message),
        }
    }

    /// Opens a space with an empty log, as a new member.
    async fn open_rejoined(
        &self,
        name: &str,
        id: [u8; 32],
        joined: (Joined, [u8; 16]),
        net: &Arc<Net>,
    ) -> Result<(Space, MemberFile), ErrorBody> {
        let (aside, member) = self.replace_folder(name, id, joined).map_err(|e| disk_error(&e))?;
        log_aside(name, &member, &aside);
        self.0.rejoins.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let (folder, _) = self.0.folder.space(name).map_err(|e| disk_error(&e))?;
        let open =
            self.space_options(name, id, folder, &member, net).map_err(|e| disk_error(&e))?;
        let space = open_blocking(open).await?;
        self.add_space(space.clone(), &member, net)?;
        Ok((space, member))
    }

    async fn request_rejoin(
        &self,
        space: [u8; 32],
        member: &MemberFile,
        nonce: [u8; 16],
        net: &Net,
    ) -> Result<Joined, String> {
        let damaged = || "its member.json is not as written".to_owned();
        let contact = |(&id, text): (&u64, &String)| Some((id, Bytes::from(unhex(text)?)));
        let contacts: Option<BTreeMap<u64, Bytes>> = member.contacts.iter().map(contact).collect();
        let contacts = contacts.ok_or_else(damaged)?;
        let key = fixed(&member.key).ok_or_else(damaged)?;
        let lost = Lost { space, key, generation: member.generation, contacts: &contacts };
        rejoin(net, &self.0.folder.name, lost, nonce).await
    }

    /// Moves the space's folder aside and creates one for the new member.
    fn replace_folder(
        &self,
        name: &str,
        id: [u8; 32],
        (joined, nonce): (Joined, [u8; 16]),
    ) -> Result<(PathBuf, MemberFile), FolderError> {
        let member = member_file(&joined, &nonce);
        let _guard = self.0.member_files.lock().unwrap_or_else(PoisonError::into_inner);
        Ok((self.0.folder.begin_anew(name, id, &member)?, member))
    }

    /// Rejoins an open space that has lost data, and restarts its agents.
    async fn rejoin_open(&self, space: &Space, mut member: MemberFile) -> Result<(), ErrorBody> {
        let (name, id, net) = (space.name().to_owned(), space.id(), self.net().await?);
        // A folder from before the others joined knows nobody else to ask.
        if let Some((witness, peer)) = space.witness_of_loss() {
            member.contacts.insert(witness, hex(&peer));
            let _guard = self.0.member_files.lock().unwrap_or_else(PoisonError::into_inner);
            if self.has_opened(space)
                && let Err(e) = self.0.folder.become_member(&name, &member)
            {
                warn_unsaved(space, &e);
            }
        }
        // Read now, since agents end when they see that the old member has been removed.
        let agents = self.0.agents.run_requests_of(&name);
        let nonce = random().map_err(|e| disk_error(&e))?;
        let (mut pause, mut is_reported) = (MIN_RETRY_INTERVAL, false);
        let joined = loop {
            match self.request_rejoin(id, &member, nonce, &net).await {
                Ok(joined) => break joined,
                Err(why) if is_reported => tracing::debug!("{name} is not rejoined yet: {why}"),
                Err(why) => {
                    tracing::warn!("the space {name} is not rejoined yet: {why}; trying again");
                    is_reported = true;
                }
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => pause = (pause * 2).min(MAX_RETRY_INTERVAL),
                () = self.stop_requested() => return Ok(()),
            }
            if !self.has_opened(space) {
                return Ok(());
            }
        };
        let why = "it is being rejoined: ask again in a moment".to_owned();
        self.close_space(&name, Closed { id: Some(id), why, is_rejoining: true });
        self.0.agents.end_agents_of(&name).await;
        net.remove_space(id);
        self.forget_space(&name);
        let closing = space.clone();
        drop(tokio::task::spawn_blocking(move || closing.close()).await);
        match self.open_rejoined(&name, id, (joined, nonce), &net).await {
            Ok((space, member)) => wait_until_member(&space, &member).await,
            Err(e) => {
                self.close_space(&name, Closed::permanently(id, e.message.clone()));
                return Err(e);
            }
        }
        for run in agents {
            let agent = run.name.clone().unwrap_or_default();
            if let Err(e) = self.run_agent(run).await {
                tracing::error!("the agent {agent} was not restarted: {}", e.message);
            }
        }
        if let Ok(space) = self.space(Some(&name)) {
            self.0.agents.autostart_in(&space);
        }
        // Last, since clients that follow an agent's log wait for this and then expect the agent to run.
        self.mark_open(&name);
        Ok(())
    }

    /// The warnings about lost data.
    pub(super) fn loss_warnings(&self) -> Vec<String> {
        let lost = self.0.folder.with_lost_writes().into_iter().map(|folder| {
            format!(
                "{DATA_LOSS}{} has committed writes that its space has lost, as when a voter was started \
                 from an old copy. Read them with {}. Remove that folder to end this warning",
                folder.display(),
                how_to_read(&folder)
            )
        });
        let unreadable = self.spaces().into_iter().filter_map(|(name, space)| {
            Some(format!(
                "{DATA_LOSS}the log of {name} cannot be read here, so members that lack it do not catch up while this \
                 node leads: {}. If another voter has it, `synod space transfer NODE --space {name}`, and start this \
                 node again, which then joins anew. If none has, save the facts while this node runs (`synod facts`)",
                space.why_unreadable()?
            ))
        });
        let forked = self.0.folder.with_other_history().into_iter().map(|name| {
            format!(
                "{DATA_LOSS}this node has committed writes of {name} that the leader lacks. If most voters say so, none \
                 can join anew: choose one of the two histories (\"Two histories after a rollback\" in docs/spaces.md)"
            )
        });
        let elsewhere = self.spaces().into_iter().filter_map(|(name, space)| {
            let nodes = Some(space.others_with_lost_writes().join(", ")).filter(|it| !it.is_empty())?;
            Some(format!(
                "{DATA_LOSS}{name} has lost committed writes, as when a voter was started from an old copy. They are \
                 kept on {nodes}: `synod status` there says how to read them, and how to end this warning"
            ))
        });
        lost.chain(forked).chain(elsewhere).chain(unreadable).collect()
    }

    /// Has the other members of a space warn for as long as this node keeps writes that it has lost.
    fn report_lost_writes(&self, space: &Space) {
        let is_its = |folder: &PathBuf| genesis_id(folder).is_ok_and(|id| id == space.id());
        space.set_lost_writes(self.0.folder.with_lost_writes().iter().any(is_its));
    }

    /// Has another voter lead a space, if this node does and there is one.
    async fn give_up_lead(&self, space: &Space, me: u64) {
        let Some(net) = self.0.net.get().filter(|_| space.leader().leader == Some(me)) else {
            return;
        };
        if let Err(e) = self.transfer_leadership(space, me, net).await {
            tracing::warn!("this node still leads the space {}: {}", space.name(), e.message);
        }
    }

    pub(super) fn forget_space(&self, name: &str) {
        self.0.spaces.write().unwrap_or_else(PoisonError::into_inner).remove(name);
    }

    /// Whether this handle is that of an open space.
    pub(super) fn has_opened(&self, space: &Space) -> bool {
        self.spaces().get(space.name()).is_some_and(|open| open.is(space))
    }

    /// Brings `member.json` up to date without waiting for [`watch_membership`].
    pub(super) fn save_members_at_once(&self, space: &Space) {
        match self.0.folder.membership(space.name()) {
            Ok(Some(mut member)) => self.save_members(space, &mut member),
            Ok(None) => {}
            Err(e) => warn_unsaved(space, &e),
        }
    }

    /// Writes the members to `member.json`, for the case that the log is lost.
    fn save_members(&self, space: &Space, member: &mut MemberFile) {
        if members_to_save(space, member).is_none() {
            return;
        }
        let _guard = self.0.member_files.lock().unwrap_or_else(PoisonError::into_inner);
        // Read again, so as not to replace what was saved meanwhile by something older.
        let Some(now) = members_to_save(space, member) else { return };
        // If the space has been replaced, the file belongs to the new one.
        if self.has_opened(space) {
            match self.0.folder.become_member(space.name(), &now) {
                Ok(()) => *member = now,
                Err(e) => warn_unsaved(space, &e),
            }
        }
    }
}

/// Returns what `member.json` should contain, if that differs from `member`.
fn members_to_save(space: &Space, member: &MemberFile) -> Option<MemberFile> {
    let membership = space.membership();
    let contact = |(&id, m): (&u64, &synod_core::apply::Member)| (id, hex(&m.peer));
    let contacts: BTreeMap<u64, String> = membership.members().iter().map(contact).collect();
    let now = MemberFile { contacts, generation: space.generation(), ..member.clone() };
    // The log may not have reached, or may have lost, the admission of members that are in the file.
    let is_behind = now.contacts.is_empty() || has_later_members(member, &membership);
    (now != *member && !is_behind).then_some(now)
}

fn warn_unsaved(space: &Space, why: &FolderError) {
    tracing::warn!("the members of the space {} cannot be saved: {why}", space.name());
}

/// A space that cannot be opened because of lost data.
struct LostSpace {
    name: String,
    id: [u8; 32],
    member: MemberFile,
    /// Identifies all attempts as the same admission.
    nonce: [u8; 16],
    why: String,
}

/// The result of an attempt to rejoin a space.
enum Attempt {
    Opened(Space),
    /// The user has left the space meanwhile.
    Left,
    /// The other members have not admitted this node, or the space cannot be opened.
    Failed(String),
}

impl LostSpace {
    fn closed(&self, result: &str) -> Closed {
        let Self { name, why, .. } = self;
        let why = format!(
            "{why}. Its members are asked to let this node in anew, again and again until a quorum of them can be \
             reached; {result}. If most voters' logs are damaged, `synod log repair` mends them without loss; if they are \
             gone, run `synod space recover {name}` on a member that has its own. After a recovery, `synod space leave {name}` \
             and join by a new ticket"
        );
        Closed { id: Some(self.id), why, is_rejoining: true }
    }
}

impl Closed {
    fn permanently(id: [u8; 32], why: String) -> Self {
        let why = format!("{why}; mend that and start the node again");
        Self { id: Some(id), why, is_rejoining: false }
    }
}

/// Tries to rejoin a closed space until that succeeds or the user leaves the space.
async fn retry_rejoin(node: Weak<Inner>, lost: LostSpace) {
    let mut pause = MIN_RETRY_INTERVAL;
    loop {
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(MAX_RETRY_INTERVAL);
        let Some(node) = node.upgrade().map(Node) else { return };
        if !node.is_closed(&lost.name) {
            return;
        }
        match node.try_rejoin(&lost).await {
            Attempt::Opened(space) => return node.0.agents.autostart_in(&space),
            Attempt::Left => return,
            Attempt::Failed(why) => {
                tracing::debug!("{} is not rejoined yet: {why}", lost.name);
                if node.is_closed(&lost.name) {
                    node.close_space(&lost.name, lost.closed(&why));
                }
            }
        }
    }
}

/// Returns the contents of `member.json` for a space that this node has joined.
pub(super) fn member_file(joined: &Joined, nonce: &[u8; 16]) -> MemberFile {
    MemberFile {
        member: joined.member,
        nonce: hex(nonce),
        key: hex(&joined.key),
        generation: joined.generation,
        contacts: joined.members.iter().map(|(&id, peer)| (id, hex(peer))).collect(),
    }
}

/// Whether `member.json` has members that the log does not have yet.
fn has_later_members(member: &MemberFile, membership: &Membership) -> bool {
    member.contacts.keys().any(|id| *id > membership.last_id())
}

/// Whether a space elects itself because its log goes back to a time before the members in `member.json` were admitted.
pub(super) fn has_lost_members(space: &Space, member: &MemberFile) -> bool {
    space.was_sole_voter() && has_later_members(member, &space.membership())
}

/// Keeps `member.json` up to date while a space is open, and rejoins the space if it has lost data. Gives up the lead
/// if the log cannot be read.
pub(super) async fn watch_membership(node: Weak<Inner>, space: Space, mut member: MemberFile) {
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    let mut has_given_up = false;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = space.wait_for_log_loss() => {
                let Some(inner) = node.upgrade() else { return };
                if let Err(e) = Node(inner).rejoin_open(&space, member).await {
                    tracing::error!("the space {} was not rejoined: {}", space.name(), e.message);
                }
                return;
            }
        }
        let Some(node) = node.upgrade().map(Node) else { return };
        if !node.has_opened(&space) {
            return;
        }
        // Only once: writes wait during a transfer, and the others may be no better off.
        if !has_given_up && space.why_unreadable().is_some() {
            has_given_up = true;
            node.give_up_lead(&space, member.member).await;
        }
        node.save_members(&space, &mut member);
        node.report_lost_writes(&space);
    }
}

/// Waits until the log of a joined space has reached the admission of this node.
pub(super) async fn wait_until_member(space: &Space, member: &MemberFile) {
    let mut applied = space.feed().follow();
    let is_in = || space.membership().members().contains_key(&member.member);
    let begun = applied.wait_for(|_| is_in());
    if tokio::time::timeout(JOIN_TIMEOUT, begun).await.is_err() {
        let name = space.name();
        tracing::warn!("the space {name} was joined, but its log has not arrived yet");
    }
}

fn log_aside(name: &str, member: &MemberFile, aside: &std::path::Path) {
    tracing::error!(
        "the space {name} was rejoined, as member {}; its old data is in {}: keep that until you have seen that the \
         space lacks nothing",
        member.member,
        aside.display()
    );
}
