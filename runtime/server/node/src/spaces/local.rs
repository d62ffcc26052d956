//! The space `local`. If it is damaged, it is closed like any other: the node may be a voter that others need.

use super::Spaces;
use super::closed::is_damage;
use super::opening::open_blocking;
use crate::start::StartError;
use synod_api::ErrorBody;
use synod_core::log::OpenError;
use synod_space::{LocalMember, OpenSpaceError};
use synod_store::folder::LOCAL;

/// Opens it when the node starts. Blocks.
pub(crate) fn open_local(spaces: &Spaces) -> Result<(), StartError> {
    let failed = |why| StartError::Space { name: LOCAL.to_owned(), why };
    let damage = match spaces.opener.unlinked(LOCAL, LocalMember::alone()).map(|it| it.open()) {
        Ok(Ok(space)) => {
            spaces.insert(space);
            return Ok(());
        }
        Ok(Err(why)) if is_damage(&why) => failed(why),
        // The data folder's own version is known, so this one is likely a bad byte.
        Ok(Err(why @ OpenSpaceError::Log(OpenError::OtherVersion { .. }))) => failed(why),
        Ok(Err(why)) => return Err(failed(why)),
        Err(e) => e.into(),
    };
    let folder = &spaces.folder;
    if folder.memberships()?.is_empty() && folder.observations()?.is_empty() {
        return Err(damage);
    }
    let why = format!(
        "{damage}. Fix that and start the node again; or `synod space leave {LOCAL}`, which keeps its folder aside \
         and begins an empty one"
    );
    let id = folder.existing_space(LOCAL).ok().map(|(_, id)| id);
    spaces.closed.report(LOCAL, id, &why);
    Ok(())
}

/// Begins an empty one, after the damaged one was put aside.
pub(crate) async fn renew_local(spaces: &Spaces) -> Result<(), ErrorBody> {
    let made = spaces.folder.make_space(LOCAL);
    let open = made.and_then(|_| spaces.opener.unlinked(LOCAL, LocalMember::alone()));
    spaces.insert(open_blocking(open?).await?);
    Ok(())
}
