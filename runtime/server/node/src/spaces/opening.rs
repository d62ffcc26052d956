//! Opening a space on this node, whether it is created, joined, observed or restored.

use super::member_file::key_and_contacts;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::hex::{fixed, unhex};
use synod_api::{Code, ErrorBody, error};
use synod_core::command::MAX_NAME_BYTES;
use synod_core::group::observer::Anchor;
use synod_core::retention::Retention;
use synod_net::Net;
use synod_space::{Links, LocalMember, MarkSchedule, NoLinks, OpenSpace, Space};
use synod_store::folder::{
    Folder, FolderError, LOCAL, MemberFile, ObserverFile, is_in_space_names, random,
};
use tokio::task::spawn_blocking;

/// How long a node that has joined waits for the first entries of the log.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The interval at which is checked whether a space has a leader.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Makes the options with which spaces are opened.
pub(crate) struct Opener {
    pub(super) folder: Arc<Folder>,
    pub(super) min_free: u64,
    pub(super) retention: Option<Retention>,
    pub(super) busy_poll: Duration,
    pub(crate) election_timeout: Duration,
}

impl Opener {
    /// Returns the options for a space that exchanges nothing with other nodes.
    pub(crate) fn unlinked(&self, name: &str, me: LocalMember) -> Result<OpenSpace, FolderError> {
        let (folder, id) = self.folder.space(name)?;
        let open = self.options(name, id, folder, me, Arc::new(NoLinks))?;
        Ok(OpenSpace { mark_schedule: MarkSchedule::never(), ..open })
    }

    pub(crate) fn as_member(
        &self,
        name: &str,
        id: [u8; 32],
        folder: PathBuf,
        member: &MemberFile,
        net: &Arc<Net>,
    ) -> Result<OpenSpace, FolderError> {
        let damaged = || {
            FolderError::Damaged(folder.join("member.json"), "it has an invalid value".to_owned())
        };
        let (key, contacts) = key_and_contacts(member).ok_or_else(damaged)?;
        let (peer, generation) = (net.me().to_bytes().into(), member.generation);
        let me = LocalMember { member: member.member, peer, key, generation, contacts };
        self.options(name, id, folder, me, Arc::<Net>::clone(net))
    }

    pub(crate) fn as_observer(
        &self,
        name: &str,
        id: [u8; 32],
        folder: PathBuf,
        observer: &ObserverFile,
        net: &Arc<Net>,
    ) -> Result<(OpenSpace, [u8; 32]), FolderError> {
        let damaged = || {
            FolderError::Damaged(folder.join("observer.json"), "it has an invalid value".to_owned())
        };
        let key = fixed(&observer.key).ok_or_else(damaged)?;
        let voter = |text: &String| Some(Bytes::from(unhex(text)?));
        let voters = observer.voters.iter().map(voter).collect::<Option<BTreeSet<_>>>();
        let place = observer.at.read().ok_or_else(damaged)?;
        let anchor = Anchor { place, voters: voters.ok_or_else(damaged)? };
        let peer = net.me().to_bytes().into();
        // Members have ids from 1.
        let me =
            LocalMember { member: 0, peer, key: [0; 32], generation: 0, contacts: BTreeMap::new() };
        let open = self.options(name, id, folder, me, Arc::<Net>::clone(net))?;
        Ok((OpenSpace { observes: Some(anchor), ..open }, key))
    }

    fn options(
        &self,
        name: &str,
        id: [u8; 32],
        folder: PathBuf,
        me: LocalMember,
        links: Arc<dyn Links>,
    ) -> Result<OpenSpace, FolderError> {
        Ok(OpenSpace {
            name: name.to_owned(),
            id,
            folder,
            min_free: self.min_free,
            default_retention: self.retention,
            busy_poll: self.busy_poll,
            election_timeout: self.election_timeout,
            node: self.folder.name.clone(),
            seed: random()?,
            me,
            observes: None,
            mark_schedule: MarkSchedule::default(),
            links,
        })
    }
}

pub(crate) async fn open_blocking(open: OpenSpace) -> Result<Space, ErrorBody> {
    let name = open.name.clone();
    let opened = spawn_blocking(move || open.open()).await;
    let opened = opened.map_err(|e| error(Code::Disk, e.to_string()))?;
    opened.map_err(|why| error(Code::Disk, format!("the space {name} cannot be opened: {why}")))
}

pub(crate) fn check_name(name: &str) -> Result<(), ErrorBody> {
    if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.chars().all(is_in_space_names) {
        let text = format!("{name:?} is not a valid space name: use letters, digits, _ and -");
        return Err(error(Code::Name, text));
    }
    if name == LOCAL {
        return Err(error(
            Code::Name,
            "local is the space that every node has for itself: choose another name",
        ));
    }
    Ok(())
}

/// Fails if two folders have the same space. A copy would be opened as the same member, and could vote in its place.
pub(crate) fn check_spaces_differ(folder: &Folder) -> Result<(), FolderError> {
    let members =
        folder.memberships()?.into_iter().filter_map(|(name, m)| m.is_ok().then_some(name));
    let observed = folder.observations()?.into_iter().map(|(name, _)| name);
    let mut names = BTreeMap::new();
    for name in members.chain(observed) {
        if let Ok((path, id)) = folder.existing_space(&name)
            && let Some(other) = names.insert(id, name.clone()).filter(|other| *other != name)
        {
            let why = format!(
                "it has the same space as the folder {other} beside it: move the one that is a copy out of `spaces`"
            );
            return Err(FolderError::Damaged(path, why));
        }
    }
    Ok(())
}

/// Waits until the log of a joined space has reached the admission of this node.
pub(crate) async fn wait_until_member(space: &Space, member: &MemberFile) {
    let mut applied = space.feed().follow();
    let is_in = || space.membership().members().contains_key(&member.member);
    let begun = applied.wait_for(|_| is_in());
    if tokio::time::timeout(JOIN_TIMEOUT, begun).await.is_err() {
        let name = space.name();
        tracing::warn!("the space {name} was joined, but its log has not arrived yet");
    }
}

/// Waits for some time until a space has a leader.
pub(crate) async fn wait_for_leader(space: &Space, patience: Duration) {
    let until = Instant::now() + patience;
    while space.leader().leader.is_none() && Instant::now() < until {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
