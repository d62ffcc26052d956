//! Waits until this node has the newest state of a space.

use crate::{NotProposed, Space, proposal_error};
use synod_api::ErrorBody;

/// Waits until this node has applied all that is committed by now.
pub async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    let index = space.read_index().await;
    space.wait_for_index(index.ok_or_else(|| proposal_error(&NotProposed::NoQuorum))?).await;
    Ok(())
}
