//! Which feature level a space has.

use synod_core::level::Level;
use synod_space::Space;

/// Whether a space has a level. Waits a moment if the space is about to get it.
pub(crate) async fn has_level(space: &Space, level: Level) -> bool {
    // No member is known to be older, so the space is new, or this node has only just started.
    if space.level() < level && space.level_remark().is_none() {
        space.wait_for_level().await;
    }
    space.level() >= level
}
