//! Spaces that this node observes, without being a member.

use super::closed::Closed;
use super::opening::{JOIN_TIMEOUT, check_name, disk_error, open_blocking};
use super::{Inner, Node, StartError};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, Weak};
use std::time::Duration;
use synod_api::hex::{fixed, hex, unhex};
use synod_api::{Code, ErrorBody, Members, ObserverInfo, error};
use synod_core::apply::MemberRole;
use synod_core::group::observer::Anchor;
use synod_net::Net;
use synod_net::ticket::Ticket;
use synod_space::{LocalMember, MarkSchedule, OpenSpace, Space};
use synod_store::folder::{FolderError, ObserverFile, PlaceText, random};
use tokio::task::spawn_blocking;

/// The interval at which the place in the log is saved.
const SAVE_INTERVAL: Duration = Duration::from_secs(300);

impl Node {
    /// Opens the observed spaces. If a log is damaged, it is replaced and followed from the saved place. After other
    /// errors the space is closed, and the node goes on.
    pub(super) async fn open_observations(&self) -> Result<(), StartError> {
        for (name, observer) in self.0.folder.observations()? {
            if let Some(why) = self.why_offline() {
                self.close_copied_space(&name, None, why);
                continue;
            }
            let net = self.net().await.map_err(|e| StartError::Net(e.message))?;
            let opened = match observer {
                Ok(observer) => self.open_observation(&name, &observer, &net).await,
                Err(e) => Err(e.to_string()),
            };
            if let Err(why) = opened {
                let id = self.0.folder.existing_space(&name).ok().map(|(_, id)| id);
                let why = format!(
                    "{why}; it is only observed here: mend that and start the node again, or `synod space leave \
                     {name}`, and join again by a new ticket"
                );
                tracing::error!("the space {name} is closed: {why}");
                self.close_space(&name, Closed { id, why, is_rejoining: false });
            }
        }
        Ok(())
    }

    async fn open_observation(
        &self,
        name: &str,
        observer: &ObserverFile,
        net: &Arc<Net>,
    ) -> Result<(), String> {
        let (folder, id) = self.0.folder.existing_space(name).map_err(|e| e.to_string())?;
        let open = |folder: PathBuf| async {
            let (open, key) =
                self.observation(name, id, folder, observer, net).map_err(|e| e.to_string())?;
            let opened = spawn_blocking(move || open.open()).await.map_err(|e| e.to_string())?;
            Ok::<_, String>((opened, key))
        };
        let (opened, key) = match open(folder.clone()).await? {
            (Err(why), _) if why.is_data_loss() => {
                let aside = self.0.folder.replace_observed(name, id, observer);
                let aside = aside.map_err(|e| format!("{why}; and {e}"))?;
                tracing::error!(
                    "the space {name} cannot be opened: {why}; it is followed anew, and what was there of it is in \
                     {}, and may be removed",
                    aside.display()
                );
                open(folder).await?
            }
            opened => opened,
        };
        self.add_observed(opened.map_err(|e| e.to_string())?, observer, key, net).await;
        Ok(())
    }

    /// Observes the space of a ticket, by default under the name that it has on the node that issued the ticket.
    pub async fn observe_space(
        &self,
        ticket: &str,
        name: Option<&str>,
    ) -> Result<Members, ErrorBody> {
        let ticket = Ticket::parse(ticket)
            .map_err(|why| error(Code::Ticket, format!("the ticket: {why}")))?;
        let name = name.unwrap_or(&ticket.name).to_owned();
        check_name(&name)?;
        let _guard = self.0.space_changes.lock().await;
        if let Some(known) = self.spaces().values().find(|space| space.id() == ticket.space) {
            if !known.is_observed() {
                let text = format!(
                    "this node is a member of the space, as {}, and has all that an observer has",
                    known.name()
                );
                return Err(error(Code::Exists, text));
            }
            let known = known.name().to_owned();
            return self.members(Some(&known)).await;
        }
        self.check_not_closed(ticket.space)?;
        self.check_name_is_free_or_gone(&name)?;
        let _adding = self.begin_adding(&name)?;
        let net = self.net().await?;
        let followed = synod_net::follow(&net, &ticket, &self.name()).await;
        let followed = followed.map_err(|e| error(Code::Join, e.to_string()))?;
        let observer = ObserverFile {
            key: hex(&followed.key),
            at: PlaceText::of(&followed.anchor.place),
            voters: followed.anchor.voters.iter().map(|peer| hex(peer)).collect(),
        };
        let folder = self.0.folder.observe_space(&name, ticket.space, &observer);
        let folder = folder.map_err(|e| disk_error(&e))?;
        let (open, key) = self
            .observation(&name, ticket.space, folder, &observer, &net)
            .map_err(|e| disk_error(&e))?;
        let space = open_blocking(open).await?;
        self.add_observed(space.clone(), &observer, key, &net).await;
        self.resume_if_gone(&space);
        let mut applied = space.feed().follow();
        let begun = applied.wait_for(|index| *index >= followed.anchor.place.chain.index);
        if tokio::time::timeout(JOIN_TIMEOUT, begun).await.is_err() {
            let generation = followed.generation;
            tracing::warn!(
                "the space {name} (generation {generation}) is observed, and its log comes slowly or not yet"
            );
        }
        self.members(Some(&name)).await
    }

    fn observation(
        &self,
        name: &str,
        id: [u8; 32],
        folder: PathBuf,
        observer: &ObserverFile,
        net: &Arc<Net>,
    ) -> Result<(OpenSpace, [u8; 32]), FolderError> {
        let damaged =
            || FolderError::Damaged(folder.join("observer.json"), "not as written".to_owned());
        let key = fixed(&observer.key).ok_or_else(damaged)?;
        let voter = |text: &String| Some(Bytes::from(unhex(text)?));
        let voters = observer.voters.iter().map(voter).collect::<Option<BTreeSet<_>>>();
        let place = observer.at.read().ok_or_else(damaged)?;
        let anchor = Anchor { place, voters: voters.ok_or_else(damaged)? };
        let peer = net.me().to_bytes().into();
        // Members have ids from 1.
        let me =
            LocalMember { member: 0, peer, key: [0; 32], generation: 0, contacts: BTreeMap::new() };
        let open = OpenSpace {
            name: name.to_owned(),
            id,
            min_free: self.0.min_free,
            busy_poll: self.0.busy_poll,
            node: self.name(),
            seed: random()?,
            me,
            observes: Some(anchor),
            mark_schedule: MarkSchedule::default(),
            links: Arc::clone(net) as Arc<dyn synod_space::Links>,
            folder,
        };
        Ok((open, key))
    }

    async fn add_observed(
        &self,
        space: Space,
        observer: &ObserverFile,
        key: [u8; 32],
        net: &Arc<Net>,
    ) {
        net.add_observed(space.clone(), key).await;
        let saving = save_places(Arc::downgrade(&self.0), space.clone(), observer.clone());
        self.insert_space(space);
        tokio::spawn(saving);
    }

    /// Saves how far this node has followed, and the voters at that place. If its log is lost, it can start from there,
    /// as long as the voters still have that part of the log.
    async fn save_place(&self, space: &Space, observer: &mut ObserverFile) -> Result<(), String> {
        if space.observer_status().is_none_or(|follows| follows.trouble.is_some()) {
            return Ok(());
        }
        let Some((place, membership)) = space.place_and_members().await else { return Ok(()) };
        let voters =
            membership.members().values().filter(|member| member.part == MemberRole::Voter);
        let voters: Vec<String> = voters.map(|member| hex(&member.peer)).collect();
        if place.chain.index <= observer.at.index || voters.is_empty() {
            return Ok(());
        }
        let now = ObserverFile { at: PlaceText::of(&place), voters, ..observer.clone() };
        let _guard = self.0.member_files.lock().unwrap_or_else(PoisonError::into_inner);
        if self.has_opened(space) {
            self.0.folder.become_observer(space.name(), &now).map_err(|e| e.to_string())?;
            *observer = now;
        }
        Ok(())
    }
}

/// Saves the place in an observed space at intervals, until the space is closed.
async fn save_places(node: Weak<Inner>, space: Space, mut observer: ObserverFile) {
    let mut ticks = tokio::time::interval(SAVE_INTERVAL);
    loop {
        ticks.tick().await;
        let Some(node) = node.upgrade().map(Node) else { return };
        if !node.has_opened(&space) {
            return;
        }
        if let Err(e) = node.save_place(&space, &mut observer).await {
            tracing::warn!("the place in the space {} cannot be saved: {e}", space.name());
        }
    }
}

/// Returns the error for joining a space that this node observes.
pub(super) fn observer_error(space: &Space) -> ErrorBody {
    let name = space.name();
    let text = format!(
        "this node observes the space, as {name}: `synod space leave {name}` first, then join it"
    );
    error(Code::Observer, text)
}

/// Returns the error message for a change of an observer as if it were a member.
pub(super) fn not_a_member(action: &str, node: &str, space: &str) -> String {
    if action == "remove" {
        return format!(
            "{node} only observes {space}, and is no member that could be removed: on that node, `synod space \
             leave {space}` ends it"
        );
    }
    format!(
        "{node} only observes {space}, and is no member: on that node, `synod space leave {space}`, then \
         `synod space join TICKET`"
    )
}

/// Returns the known observers of a space.
pub(super) fn observers(node: &str, space: &Space, net: &Net, index: u64) -> Vec<ObserverInfo> {
    let text = |peer: &[u8]| {
        synod_bridge::PeerId::from_bytes(peer).map_or_else(|_| hex(peer), |peer| peer.to_string())
    };
    let info = |(node, peer, theirs): (String, Vec<u8>, u64)| ObserverInfo {
        node,
        is_connected: net.is_connected(&peer),
        peer: text(&peer),
        is_here: false,
        index: theirs,
        lag: index.saturating_sub(theirs),
        age_ms: None,
        trouble: None,
    };
    let mut all: Vec<_> = net.observers_of(&space.id()).into_iter().map(info).collect();
    if let Some(follows) = space.observer_status() {
        all.push(ObserverInfo {
            node: node.to_owned(),
            peer: text(&net.me().to_bytes()),
            is_here: true,
            is_connected: true,
            index,
            lag: follows.lag,
            age_ms: Some(u64::try_from(follows.age.as_millis()).unwrap_or(u64::MAX)),
            trouble: follows.trouble,
        });
    }
    all.sort_by(|a, b| a.node.cmp(&b.node));
    all
}
