//! Changes of retention: this node's own setting, and that of a whole space.

use super::{Node, overview, status};
use futures_util::future::BoxFuture;
use synod_api::{Code, ErrorBody, OwnRetention, RetainRequest, Retained, error};
use synod_core::retention::{Retention, RetentionError, Setting};
use synod_space::Space;
use tokio::task::spawn_blocking;

/// Sets or removes one of the two settings.
pub fn retain(
    node: &Node,
    space: Space,
    RetainRequest { retain, all_members }: RetainRequest,
) -> BoxFuture<'_, Result<Retained, ErrorBody>> {
    Box::pin(async move {
        let setting: Setting =
            retain.parse().map_err(|e: RetentionError| error(Code::BadRequest, e.to_string()))?;
        // Before the change, which may delete what tells that an agent is behind.
        let mut behind = synod_supervisor::agents_behind(&space).await;
        let (shown, overridden) = if all_members {
            space.retain_on_all_members(setting.0).await?;
            (setting, own_settings(node, &space).await)
        } else {
            let changed = space.clone();
            let done = spawn_blocking(move || changed.retention().set_own(setting.0)).await;
            let done = done.map_err(|e| error(Code::Disk, e.to_string()))?;
            done.map_err(|e| error(Code::Disk, e.to_string()))?;
            (Setting(Some(space.retention().in_force())), Vec::new())
        };
        if shown.0.unwrap_or_else(|| space.retention().in_force()) == Retention::Everything {
            behind.clear();
        }
        let space = space.name().to_owned();
        Ok(Retained { space, retain: shown.to_string(), all_members, overridden, behind })
    })
}

/// Returns the members within reach that do not follow the space's setting.
async fn own_settings(node: &Node, space: &Space) -> Vec<OwnRetention> {
    let whole = overview::complete(node, status::status(node).await).await.whole;
    let members = whole.into_iter().filter(|it| it.space == space.name()).flat_map(|it| it.members);
    members.filter_map(|it| Some(OwnRetention { retain: it.own_retain?, node: it.node })).collect()
}
