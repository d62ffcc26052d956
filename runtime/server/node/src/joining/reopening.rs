//! Opening the spaces that a starting node finds in its data folder.

use super::Memberships;
use super::founding::close_if_second;
use super::observing::open_observations;
use super::rejoining::rejoin_closed;
use crate::spaces::Spaces;
use crate::spaces::closed::is_damage;
use crate::spaces::member_file::has_lost_members;
use crate::start::StartError;
use bytes::Bytes;
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_api::hex::{fixed, hex, unhex};
use synod_space::{LocalMember, OpenSpaceError};
use synod_store::folder::{FolderError, MemberFile};
use tokio::task::spawn_blocking;

/// What is wrong with a space that [`has_lost_members`].
const MEMBERS_LOST: &str =
    "its log goes back to when this node was alone in it, and others were let in since";

/// Opens all spaces but `local`.
pub(crate) async fn open_memberships(memberships: &Arc<Memberships>) -> Result<(), StartError> {
    let Memberships { spaces, network, .. } = &**memberships;
    for (name, member) in spaces.folder.memberships()? {
        let space = spaces.folder.existing_space(&name);
        let known_id = space.as_ref().ok().map(|(_, id)| *id);
        if let Some(why) = network.why_offline() {
            spaces.closed.insert_for_good(&name, known_id, why);
            continue;
        }
        let (member, (folder, id)) = match (member, space) {
            (Ok(member), Ok(space)) => (member, space),
            (Err(e), _) | (_, Err(e)) => {
                close_unreadable(spaces, &name, known_id, &e);
                continue;
            }
        };
        if close_if_second(spaces, &name, id) {
            continue;
        }
        if let Some(why) = spaces.folder.restored(&name)? {
            open_restored(spaces, &name, &member, why).await?;
            continue;
        }
        let net = network.join().await.map_err(|e| StartError::Net(e.message))?;
        let genesis = folder.join("genesis.json");
        let open = match spaces.opener.as_member(&name, id, folder, &member, &net) {
            Ok(open) => open,
            Err(e) => {
                close_unreadable(spaces, &name, known_id, &e);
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
            Ok(space) => memberships.add_space(space, &member, &net).map_err(failed)?,
            Err(why) if why.is_data_loss() && is_shared => {
                rejoin_closed(memberships, &name, id, member, why).await;
            }
            Err(why) if why.is_of_other_space() => {
                let why = format!("it is damaged, or not that of this log ({why})");
                close_unreadable(spaces, &name, None, &FolderError::Damaged(genesis, why));
            }
            Err(why) if is_damage(&why) => close_damaged(spaces, &name, id, &why),
            Err(why) => return Err(StartError::Space { name, why }),
        }
    }
    open_observations(spaces, network).await
}

/// Opens the copy of another node's space for reading.
async fn open_restored(
    spaces: &Spaces,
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
    let open = spaces.opener.unlinked(name, me)?;
    let id = open.id;
    let opened = spawn_blocking(move || open.open()).await;
    match opened.map_err(|e| StartError::Net(e.to_string()))? {
        Ok(space) => {
            space.set_restored(why);
            spaces.insert(space);
        }
        Err(e) => spaces.closed.insert_for_good(
            name,
            Some(id),
            &format!("{why}, and it cannot be opened: {e}"),
        ),
    }
    Ok(())
}

/// Closes a space because a file that describes it is gone or damaged.
fn close_unreadable(spaces: &Spaces, name: &str, id: Option<[u8; 32]>, e: &FolderError) {
    let why = format!(
        "{e}. Put the file back and start the node again; or `synod space leave {name}`, which keeps its \
         folder aside, and join again by a new ticket"
    );
    spaces.closed.report(name, id, &why);
}

/// Closes a space whose damage no other member makes up for.
fn close_damaged(spaces: &Spaces, name: &str, id: [u8; 32], e: &OpenSpaceError) {
    let why = format!(
        "{e}. Fix that and start the node again; or `synod space leave {name}`, which keeps its folder aside"
    );
    spaces.closed.report(name, Some(id), &why);
}
