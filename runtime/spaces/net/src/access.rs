//! Combines a node's `--private` and `--allow` with those of its earlier starts.

use super::{NetConfig, NetError, peer_id};
use synod_store::folder::{Access, Folder};

impl NetConfig {
    /// Takes what was not given from the data folder, unless the network is to be opened, and stores the result.
    pub fn settle_access(&mut self, folder: &Folder) -> Result<(), NetError> {
        let root = folder.root();
        let private = self.private.take().map(|key| std::path::absolute(&key).unwrap_or(key));
        let given = Access { private, allow: std::mem::take(&mut self.allow) };
        let stored = Access::read(root);
        let is_stored = |access: &Access| stored.as_ref().is_ok_and(|stored| stored == access);
        let access = match &stored {
            _ if self.opens => given.clone(),
            Ok(stored) => given.or(stored),
            Err(e) => return Err(NetError::AccessUnknown(e.to_string())),
        };
        // A mistyped flag must not replace what has worked.
        access.allow.iter().try_for_each(|peer| peer_id(peer).map(drop))?;
        if let Some(key) = &access.private
            && let Err(source) = key.metadata()
        {
            let path = key.clone();
            return Err(match given.private {
                Some(_) => synod_bridge::KeyError::Io { path, source }.into(),
                None => NetError::KeyGone(path, source),
            });
        }
        if !is_stored(&access) {
            access.write(root)?;
        }
        if let Some(reminder) = access.reminder(&given) {
            tracing::warn!("{reminder}");
        }
        (self.private, self.allow) = (access.private, access.allow);
        Ok(())
    }
}
