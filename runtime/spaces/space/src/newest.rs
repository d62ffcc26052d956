//! Waits until this node has the newest state of a space.

use crate::{NotProposed, Space, proposal_error};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_core::level::Level;
use tokio::time::{sleep, timeout};

/// How long a space that has just got its members may take to raise its level.
const LEVEL_TIMEOUT: Duration = Duration::from_secs(5);
const LEVEL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until this node has applied all that is committed by now.
pub async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    let index = space.read_index().await;
    space.wait_for_index(index.ok_or_else(|| proposal_error(&NotProposed::NoQuorum))?).await;
    Ok(())
}

/// Waits until this node has the newest state, and the space the level that a feature needs.
pub async fn second_level(space: &Space, feature: &str) -> Result<(), ErrorBody> {
    catch_up(space).await?;
    let raised = timeout(LEVEL_TIMEOUT, async {
        while space.level() < Level::SECOND {
            sleep(LEVEL_INTERVAL).await;
        }
    });
    let text = format!(
        "{feature} need feature level 2: upgrade all members of the space, see `synod space members`"
    );
    raised.await.map_err(|_| error(Code::Refused, text))
}
