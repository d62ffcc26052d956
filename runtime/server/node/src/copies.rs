//! Changes of the members must not outrun the copying of blobs, or a fact would outlast the last copy of its blob.

use super::Node;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_capability::{Copies, wait_for_copies};
use synod_space::Space;

/// How long a request waits for blobs that are being copied.
const PATIENCE: Duration = Duration::from_secs(15);
/// The same for a check of readiness.
const READY_PATIENCE: Duration = Duration::from_secs(2);

/// See [`synod_capability::Host::complete`].
pub(super) async fn complete(node: &Node, space: &Space, copies: Copies) -> Result<(), ErrorBody> {
    let host = node.host.get().ok_or_else(|| error(Code::Busy, "the node is starting"))?;
    for part in &node.parts {
        Arc::clone(part).complete(Arc::clone(host), space.clone(), copies).await?;
    }
    Ok(())
}

async fn wait(node: &Node, space: &Space, copies: Copies) -> Result<(), ErrorBody> {
    wait_for_copies(space.name(), PATIENCE, complete(node, space, copies)).await
}

/// Says why a node that has caught up with a space cannot stand in for another member yet.
pub(super) async fn why_unready(node: &Node, space: &Space) -> Option<String> {
    let copying = complete(node, space, Copies::Once);
    Some(wait_for_copies(space.name(), READY_PATIENCE, copying).await.err()?.message)
}

/// Waits for the blobs of a space that this node has joined. Returns a remark if it still lacks some.
pub async fn after_joining(node: &Node, name: &str) -> Option<String> {
    let space = node.spaces.shared(Some(name)).ok()?;
    // The members and the level are those of its log so far.
    space.leader().leader?;
    space.read_index().await?;
    let why = wait(node, &space, Copies::Once).await.err()?;
    Some(format!("{why}; keep the other members until `synod status --ready` succeeds here"))
}

/// Fails if the blobs of a member that runs are not on another one yet. `member` is a name or an id; by default this node.
pub async fn before_removal(
    node: &Node,
    space: Option<&str>,
    member: Option<&str>,
) -> Result<(), ErrorBody> {
    // The removal itself says what is wrong with a space or a name.
    let (Ok(space), Some(net)) = (node.spaces.shared(space), node.network.joined()) else {
        return Ok(());
    };
    let (membership, me) = (space.membership(), net.me().to_bytes());
    let found = membership.members().iter().rev().find(|(id, it)| match member {
        Some(member) => it.node == member || member.parse() == Ok(**id),
        None => it.peer == me,
    });
    let (copies, leaver) = match found {
        Some((_, it)) if it.peer == me => (Copies::Elsewhere, &it.node),
        Some((_, it)) if net.is_connected(&it.peer) => (Copies::Here, &it.node),
        _ => return Ok(()),
    };
    match wait(node, &space, copies).await {
        Err(why) if matches!(why.code, Code::Busy | Code::Full | Code::Disk) => {
            let how = format!(
                "{leaver} may have the only copies, so try again later, or stop it and remove it on another member"
            );
            Err(error(why.code, format!("{}; {how}", why.message)))
        }
        _ => Ok(()),
    }
}
