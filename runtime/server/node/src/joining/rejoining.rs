//! Rejoining a space whose log has lost acknowledged data on this node.
//!
//! With its old member id the node could vote twice in a term, or for a candidate that lacks what the node has
//! acknowledged. So the other members admit it under a new id, as a learner without data, and remove the old one. The
//! damaged data is kept aside.

use super::Memberships;
use crate::members::changing::transfer_leadership;
use crate::network::Network;
use crate::spaces::closed::Closed;
use crate::spaces::losses::report_lost_writes;
use crate::spaces::member_file::{key_and_contacts, save_members, warn_unsaved};
use crate::spaces::opening::wait_until_member;
use crate::spaces::{Spaces, member_file};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::ErrorBody;
use synod_api::hex::hex;
use synod_net::{Joined, Lost, Net, rejoin};
use synod_space::{OpenSpaceError, Space};
use synod_store::folder::{FolderError, MemberFile, random};
use synod_supervisor::placement;

/// How long a starting node tries to rejoin before it goes on without the space.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// The first pause between two attempts. Each further one is twice as long, up to the maximum.
const MIN_RETRY_INTERVAL: Duration = Duration::from_secs(1);
const MAX_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// The interval at which `member.json` is compared with the membership.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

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
            "{why}. The other members are asked to readmit this node, repeatedly until a quorum \
             of them can be reached; {result}. If most voters' logs are damaged, `synod log \
             repair` repairs them without loss; if they are gone, run `synod space recover \
             {name}` on a member whose log is intact. After a recovery, `synod space leave \
             {name}` and join by a new ticket"
        );
        Closed { id: Some(self.id), why, is_rejoining: true }
    }
}

impl Closed {
    fn permanently(id: [u8; 32], why: String) -> Self {
        let why = format!("{why}; fix the problem and restart the node");
        Self { id: Some(id), why, is_rejoining: false }
    }
}

/// Rejoins a space that cannot be opened because of lost data. If that takes too long, the node goes on without the
/// space, which stays closed until a later attempt succeeds.
pub(super) async fn rejoin_closed(
    memberships: &Arc<Memberships>,
    name: &str,
    id: [u8; 32],
    member: MemberFile,
    why: OpenSpaceError,
) {
    tracing::error!(
        "the space {name} cannot be opened: {why}; the other members are asked to readmit this \
         node"
    );
    let spaces = &memberships.spaces;
    let nonce = match random() {
        Ok(nonce) => nonce,
        Err(e) => return spaces.closed.insert(name, Closed::permanently(id, e.to_string())),
    };
    let lost = LostSpace { name: name.to_owned(), id, member, nonce, why: why.to_string() };
    spaces.closed.insert(name, lost.closed("no answer yet"));
    let until = Instant::now() + START_TIMEOUT;
    loop {
        match try_rejoin(memberships, &lost).await {
            Attempt::Opened(_) | Attempt::Left => return,
            Attempt::Failed(why) if Instant::now() >= until => {
                let closed = lost.closed(&why);
                tracing::error!("the space {name} is closed: {}", closed.why);
                spaces.closed.insert(name, closed);
                break;
            }
            Attempt::Failed(_) => tokio::time::sleep(MIN_RETRY_INTERVAL).await,
        }
    }
    tokio::spawn(retry_rejoin(Arc::downgrade(memberships), lost));
}

async fn try_rejoin(memberships: &Arc<Memberships>, lost: &LostSpace) -> Attempt {
    let Memberships { spaces, network, .. } = &**memberships;
    let LostSpace { name, id, member, nonce, .. } = lost;
    let net = match network.join().await {
        Ok(net) => net,
        // Another node has this one's identity.
        Err(_) if network.why_offline().is_some() => return Attempt::Left,
        Err(e) => return Attempt::Failed(e.message),
    };
    let joined = match request_rejoin(*id, member, *nonce, &net).await {
        Ok(joined) => joined,
        Err(why) => return Attempt::Failed(why),
    };
    let opened = {
        // The space may have been left meanwhile.
        let _guard = spaces.changes.lock().await;
        if !spaces.closed.has(name) {
            return Attempt::Left;
        }
        let opened = open_rejoined(memberships, name, *id, (joined, *nonce), &net).await;
        if opened.is_ok() {
            spaces.closed.remove(name);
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

/// Tries to rejoin a closed space until that succeeds or the user leaves the space.
async fn retry_rejoin(memberships: Weak<Memberships>, lost: LostSpace) {
    let mut pause = MIN_RETRY_INTERVAL;
    loop {
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(MAX_RETRY_INTERVAL);
        let Some(memberships) = memberships.upgrade() else { return };
        if !memberships.spaces.closed.has(&lost.name) {
            return;
        }
        match try_rejoin(&memberships, &lost).await {
            Attempt::Opened(space) => return placement::start_in(&memberships.agents, &space),
            Attempt::Left => return,
            Attempt::Failed(why) => {
                tracing::debug!("{} is not rejoined yet: {why}", lost.name);
                if memberships.spaces.closed.has(&lost.name) {
                    memberships.spaces.closed.insert(&lost.name, lost.closed(&why));
                }
            }
        }
    }
}

/// Opens a space with an empty log, as a new member.
async fn open_rejoined(
    memberships: &Arc<Memberships>,
    name: &str,
    id: [u8; 32],
    joined: (Joined, [u8; 16]),
    net: &Arc<Net>,
) -> Result<(Space, MemberFile), ErrorBody> {
    let (aside, member) = replace_folder(&memberships.spaces, name, id, joined)?;
    log_aside(name, &member, &aside);
    memberships.rejoins.fetch_add(1, Ordering::Relaxed);
    let (folder, _) = memberships.spaces.folder.space(name)?;
    Ok((memberships.open_as_member(name, id, folder, &member, net).await?, member))
}

async fn request_rejoin(
    space: [u8; 32],
    member: &MemberFile,
    nonce: [u8; 16],
    net: &Net,
) -> Result<Joined, String> {
    let (key, contacts) = key_and_contacts(member).ok_or("its member.json is corrupt")?;
    let lost = Lost { space, key, generation: member.generation, contacts: &contacts };
    rejoin(net, net.node(), lost, nonce).await
}

/// Moves the space's folder aside and creates one for the new member.
fn replace_folder(
    spaces: &Spaces,
    name: &str,
    id: [u8; 32],
    (joined, nonce): (Joined, [u8; 16]),
) -> Result<(PathBuf, MemberFile), FolderError> {
    let member = member_file::of_joined(&joined, &nonce);
    let _guard = spaces.member_files.lock();
    Ok((spaces.folder.begin_anew(name, id, &member)?, member))
}

/// Rejoins an open space that has lost data, and restarts its agents.
async fn rejoin_open(
    memberships: &Arc<Memberships>,
    space: &Space,
    mut member: MemberFile,
) -> Result<(), ErrorBody> {
    let Memberships { spaces, network, agents, stop, .. } = &**memberships;
    let (name, id, net) = (space.name().to_owned(), space.id(), network.join().await?);
    // A folder from before the others joined knows nobody else to ask.
    if let Some((witness, peer)) = space.witness_of_loss() {
        member.contacts.insert(witness, hex(&peer));
        let _guard = spaces.member_files.lock();
        if spaces.has_opened(space)
            && let Err(e) = spaces.folder.become_member(&name, &member)
        {
            warn_unsaved(space, &e);
        }
    }
    // Read now, since agents end when they see that the old member has been removed.
    let runs = agents.run_requests_of(&name);
    let nonce = random()?;
    let (mut pause, mut is_reported) = (MIN_RETRY_INTERVAL, false);
    let joined = loop {
        match request_rejoin(id, &member, nonce, &net).await {
            Ok(joined) => break joined,
            Err(why) if is_reported => tracing::debug!("{name} is not rejoined yet: {why}"),
            Err(why) => {
                tracing::warn!("the space {name} is not rejoined yet: {why}; trying again");
                is_reported = true;
            }
        }
        tokio::select! {
            () = tokio::time::sleep(pause) => pause = (pause * 2).min(MAX_RETRY_INTERVAL),
            () = stop.requested() => return Ok(()),
        }
        if !spaces.has_opened(space) {
            return Ok(());
        }
    };
    let why = "it is being rejoined: ask again in a moment".to_owned();
    spaces.closed.insert(&name, Closed { id: Some(id), why, is_rejoining: true });
    spaces.retire(space.clone(), agents, &net).await;
    match open_rejoined(memberships, &name, id, (joined, nonce), &net).await {
        Ok((space, member)) => wait_until_member(&space, &member).await,
        Err(e) => {
            spaces.closed.insert(&name, Closed::permanently(id, e.message.clone()));
            return Err(e);
        }
    }
    if let Ok(space) = spaces.get(Some(&name)) {
        for run in runs {
            let agent = run.name.clone().unwrap_or_default();
            if let Err(e) = agents.resume(space.clone(), run).await {
                tracing::error!("the agent {agent} was not restarted: {}", e.message);
            }
        }
        placement::start_in(agents, &space);
    }
    // Last, since clients that follow an agent's log wait for this and then expect the agent to run.
    spaces.closed.remove(&name);
    Ok(())
}

/// Keeps `member.json` up to date while a space is open, and rejoins the space if it has lost data. Gives up the lead
/// if the log cannot be read.
pub(super) async fn watch_membership(
    memberships: Weak<Memberships>,
    space: Space,
    mut member: MemberFile,
) {
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    let mut has_given_up = false;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = space.wait_for_log_loss() => {
                let Some(memberships) = memberships.upgrade() else { return };
                if let Err(e) = rejoin_open(&memberships, &space, member).await {
                    tracing::error!("the space {} was not rejoined: {}", space.name(), e.message);
                }
                return;
            }
        }
        let Some(memberships) = memberships.upgrade() else { return };
        if !memberships.spaces.has_opened(&space) {
            return;
        }
        // Only once: writes wait during a transfer, and the others may be no better off.
        if !has_given_up && space.why_unreadable().is_some() {
            has_given_up = true;
            give_up_lead(&memberships.network, &space, member.member).await;
        }
        save_members(&memberships.spaces, &space, &mut member);
        report_lost_writes(&memberships.spaces, &space);
    }
}

/// Has another voter lead a space, if this node does and there is one.
async fn give_up_lead(network: &Network, space: &Space, me: u64) {
    let Some(net) = network.joined().filter(|_| space.leader().leader == Some(me)) else {
        return;
    };
    if let Err(e) = transfer_leadership(space, me, net).await {
        tracing::warn!("this node still leads the space {}: {}", space.name(), e.message);
    }
}

fn log_aside(name: &str, member: &MemberFile, aside: &Path) {
    tracing::error!(
        "the space {name} was rejoined, as member {}; its old data is in {}: keep that until you have seen that the \
         space lacks nothing",
        member.member,
        aside.display()
    );
}
