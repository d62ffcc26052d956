//! Spaces whose logs were prepared elsewhere, as from a backup.

use super::opening::{check_name, disk_error, open_blocking};
use super::{Node, stopping_error};
use std::time::Duration;
use synod_api::{Code, ErrorBody, Members, error};
use synod_capability::{PrepareSpace, SoleMember};
use synod_store::folder::{MemberFile, genesis_id};
use tokio::task::spawn_blocking;

/// How long the node waits until it leads the new space.
const LEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval at which it looks.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Node {
    /// Has a space prepared, and opens it with this node as its only member.
    pub(super) async fn add_prepared_space(
        &self,
        name: &str,
        prepare: PrepareSpace,
    ) -> Result<Members, ErrorBody> {
        check_name(name)?;
        let _guard = self.0.space_changes.lock().await;
        self.check_name_is_free_or_gone(name)?;
        let _adding = self.begin_adding(name)?;
        let net = self.net().await?;
        let me = SoleMember { peer: net.me().to_bytes(), node: self.name() };
        let (node, of) = (self.clone(), name.to_owned());
        let prepared = spawn_blocking(move || {
            let folder = &node.0.folder;
            let to = folder.begin_prepared(&of).map_err(|e| disk_error(&e))?;
            let prepared = prepare(&to, me)
                .and_then(|()| folder.add_prepared(&of).map_err(|e| disk_error(&e)));
            if prepared.is_err()
                && let Err(e) = folder.discard_prepared(&of)
            {
                tracing::warn!("what was prepared of {of} was not removed: {e}");
            }
            prepared
        });
        let folder = prepared.await.map_err(|_| stopping_error())??;
        let id = genesis_id(&folder).map_err(|e| disk_error(&e))?;
        let member = self.0.folder.membership(name).map_err(|e| disk_error(&e))?;
        let member: MemberFile =
            member.ok_or_else(|| error(Code::Damaged, format!("{name} has no members")))?;
        let open =
            self.space_options(name, id, folder, &member, &net).map_err(|e| disk_error(&e))?;
        let space = open_blocking(open).await?;
        self.add_space(space.clone(), &member, &net)?;
        let leads = async {
            while space.leader().leader.is_none() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        drop(tokio::time::timeout(LEAD_TIMEOUT, leads).await);
        self.resume_if_gone(&space);
        self.members(Some(name)).await
    }
}
