//! Copied data folders. Two nodes with the same identity could both vote, so the one that the others saw later leaves
//! the network until the user says which of the two it is.

use super::closed::Closed;
use super::{Inner, LOCAL, Node, StartError};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use synod_api::hex::{fixed, unhex};
use synod_api::{Code, ErrorBody, error};
use synod_net::Net;
use synod_space::LocalMember;
use synod_store::folder::{Folder, FolderError, MemberFile};
use tokio::task::spawn_blocking;

/// Which of the two a node with a copied data folder is, as the user says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copied {
    /// The copy, which gets a new identity.
    Restored,
    /// The original. The copy is down.
    Original,
}

/// What the user can do.
const ADVICE: &str = "This node stays out of the network until you say which of the two it is: `synod up --restored` \
                      gives it an identity of its own, and its copies of spaces can be read; `synod up --original` is \
                      for when the other one is the copy, and is down";

/// Fails if two folders have the same space. A copy would be opened as the same member, and could vote in its place.
pub(super) fn check_spaces_differ(folder: &Folder) -> Result<(), FolderError> {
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

impl Node {
    /// Returns why this node stays out of the network, if it does.
    pub(super) fn why_offline(&self) -> Option<&str> {
        self.0.duplicate.get().map(String::as_str)
    }

    pub(super) fn check_identity(&self) -> Result<(), ErrorBody> {
        self.why_offline().map_or(Ok(()), |why| Err(error(Code::Net, why)))
    }

    /// Closes a space in which another node has this one's identity.
    pub(super) fn close_copied_space(&self, name: &str, id: Option<[u8; 32]>, why: &str) {
        self.close_space(name, Closed { id, why: why.to_owned(), is_rejoining: false });
    }

    /// Leaves the network and closes all shared spaces.
    async fn leave_network(&self, why: String, net: &Net) {
        tracing::error!("{why}");
        if let Err(e) = self.0.folder.mark_as_copy(&why) {
            tracing::error!("it is not noted, and has to be found out again after a restart: {e}");
        }
        // Fails if it is known already.
        drop(self.0.duplicate.set(why.clone()));
        net.close().await;
        for (name, space) in self.spaces().into_iter().filter(|(name, _)| name != LOCAL) {
            self.close_copied_space(&name, Some(space.id()), &why);
            self.0.agents.end_agents_of(&name).await;
            net.remove_space(space.id());
            self.forget_space(&name);
            drop(spawn_blocking(move || space.close()).await);
        }
    }

    /// Opens the copy of another node's space for reading.
    pub(super) async fn open_restored(
        &self,
        name: &str,
        member: &MemberFile,
        why: String,
    ) -> Result<(), StartError> {
        let peer = member.contacts.get(&member.member).and_then(|peer| unhex(peer));
        let me = LocalMember {
            member: member.member,
            peer: Bytes::from(peer.unwrap_or_default()),
            key: fixed(&member.key).unwrap_or_default(),
            generation: member.generation,
            contacts: Default::default(),
        };
        let open = self.unlinked_options(name, me)?;
        let id = open.id;
        let opened = spawn_blocking(move || open.open()).await;
        match opened.map_err(|e| StartError::Net(e.to_string()))? {
            Ok(space) => {
                space.set_restored(why);
                self.insert_space(space);
            }
            Err(e) => self.close_copied_space(
                name,
                Some(id),
                &format!("{why}, and it cannot be opened: {e}"),
            ),
        }
        Ok(())
    }
}

/// Leaves the network when members of this node's spaces report another process with its identity.
pub(super) async fn watch_identity(node: Weak<Inner>, net: Arc<Net>) {
    let why = net.wait_until_rejected().await;
    if let Some(node) = node.upgrade().map(Node) {
        node.leave_network(format!("{why}. {ADVICE}"), &net).await;
    }
}
