//! `member.json`, which says whom to ask if the log of a space is lost.

use super::Spaces;
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_api::hex::{fixed, hex, unhex};
use synod_core::apply::{Member, Membership};
use synod_net::Joined;
use synod_space::Space;
use synod_store::folder::{FolderError, MemberFile};

/// Returns the contents of `member.json` for a space that this node has joined.
pub(crate) fn of_joined(joined: &Joined, nonce: &[u8; 16]) -> MemberFile {
    MemberFile {
        member: joined.member,
        nonce: hex(nonce),
        key: hex(&joined.key),
        generation: joined.generation,
        contacts: joined.members.iter().map(|(&id, peer)| (id, hex(peer))).collect(),
        vouchers: joined.vouchers.clone(),
    }
}

/// Returns the space's key and the peers of its members, unless the file is damaged.
pub(crate) fn key_and_contacts(member: &MemberFile) -> Option<([u8; 32], BTreeMap<u64, Bytes>)> {
    let contact = |(&id, text): (&u64, &String)| Some((id, Bytes::from(unhex(text)?)));
    fixed(&member.key).zip(member.contacts.iter().map(contact).collect())
}

/// Brings `member.json` up to date without waiting for the next regular check.
pub(crate) fn save_members_at_once(spaces: &Spaces, space: &Space) {
    match spaces.folder.membership(space.name()) {
        Ok(Some(mut member)) => save_members(spaces, space, &mut member),
        Ok(None) => {}
        Err(e) => warn_unsaved(space, &e),
    }
}

/// Writes the members to `member.json`, for the case that the log is lost.
pub(crate) fn save_members(spaces: &Spaces, space: &Space, member: &mut MemberFile) {
    if members_to_save(space, member).is_none() {
        return;
    }
    let _guard = spaces.member_files.lock();
    // Read again, so as not to replace what was saved meanwhile by something older.
    let Some(now) = members_to_save(space, member) else { return };
    // If the space has been replaced, the file belongs to the new one.
    if spaces.has_opened(space) {
        match spaces.folder.become_member(space.name(), &now) {
            Ok(()) => *member = now,
            Err(e) => warn_unsaved(space, &e),
        }
    }
}

/// Returns what `member.json` should contain, if that differs from `member`.
fn members_to_save(space: &Space, member: &MemberFile) -> Option<MemberFile> {
    let membership = space.membership();
    let contact = |(&id, m): (&u64, &Member)| (id, hex(&m.peer));
    let contacts: BTreeMap<u64, String> = membership.members().iter().map(contact).collect();
    let now = MemberFile { contacts, generation: space.generation(), ..member.clone() };
    // The log may not have reached, or may have lost, the admission of members that are in the file.
    let is_behind = now.contacts.is_empty() || has_later_members(member, &membership);
    (now != *member && !is_behind).then_some(now)
}

pub(crate) fn warn_unsaved(space: &Space, why: &FolderError) {
    tracing::warn!("the members of the space {} cannot be saved: {why}", space.name());
}

/// Whether `member.json` has members that the log does not have yet.
fn has_later_members(member: &MemberFile, membership: &Membership) -> bool {
    member.contacts.keys().any(|id| *id > membership.last_id())
}

/// Whether a space elects itself because its log goes back to a time before the members in `member.json` were admitted.
pub(crate) fn has_lost_members(space: &Space, member: &MemberFile) -> bool {
    space.was_sole_voter() && has_later_members(member, &space.membership())
}
