//! The space `local`. If it is damaged, it is closed like any other: the node may be a voter that others need.

use super::closed::{Closed, is_damage};
use super::opening::{disk_error, open_blocking};
use super::{LOCAL, Node, StartError};
use synod_api::ErrorBody;
use synod_core::log::OpenError;
use synod_space::{LocalMember, OpenSpaceError};

impl Node {
    /// Opens it when the node starts. Blocks.
    pub(super) fn open_local(&self) -> Result<(), StartError> {
        let failed = |why| StartError::Space { name: LOCAL.to_owned(), why };
        let damage = match self.unlinked_options(LOCAL, LocalMember::alone()).map(|it| it.open()) {
            Ok(Ok(space)) => {
                self.insert_space(space);
                return Ok(());
            }
            Ok(Err(why)) if is_damage(&why) => failed(why),
            // The data folder's own version is known, so this one is likely a bad byte.
            Ok(Err(why @ OpenSpaceError::Log(OpenError::OtherVersion { .. }))) => failed(why),
            Ok(Err(why)) => return Err(failed(why)),
            Err(e) => e.into(),
        };
        let folder = &self.0.folder;
        if folder.memberships()?.is_empty() && folder.observations()?.is_empty() {
            return Err(damage);
        }
        let why = format!(
            "{damage}. Fix that and start the node again; or `synod space leave {LOCAL}`, which keeps its folder aside \
             and begins an empty one"
        );
        tracing::error!("the space {LOCAL} is closed: {why}");
        let id = folder.existing_space(LOCAL).ok().map(|(_, id)| id);
        self.close_space(LOCAL, Closed { id, why, is_rejoining: false });
        Ok(())
    }

    /// Begins an empty one, after the damaged one was put aside.
    pub(super) async fn renew_local(&self) -> Result<(), ErrorBody> {
        let made = self.0.folder.make_space(LOCAL);
        let open = made.and_then(|_| self.unlinked_options(LOCAL, LocalMember::alone()));
        self.insert_space(open_blocking(open.map_err(|e| disk_error(&e))?).await?);
        Ok(())
    }
}
