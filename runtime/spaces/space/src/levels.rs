//! The feature level of a space: which commands its log may hold.
//!
//! A member that runs an older Synod cannot apply newer commands, so the level rises only when all members support it.
//! [`Levels`] reads it from the applied membership. Below [`Level::WRITABLE`] only the members can change.
//! A caller asks before it proposes a command that needs a higher level.

use super::INDEX_TIMEOUT;
use super::availability::Unavailable;
use super::feed::Feed;
use super::shared::Shared;
use super::voters::names_of;
use std::sync::Arc;
use synod_core::level::Level;

/// The level of a space, and what depends on it.
#[derive(Clone)]
pub struct Levels {
    shared: Arc<Shared>,
    feed: Arc<Feed>,
}

impl Levels {
    pub(super) fn new(shared: Arc<Shared>, feed: Arc<Feed>) -> Self {
        Self { shared, feed }
    }

    /// The level up to which commands may be proposed.
    pub fn level(&self) -> Level {
        if self.shared.is_alone { Level::SUPPORTED } else { self.shared.membership().level() }
    }

    /// Whether an agent on SWI-Prolog has run in it, so that what comes from outside is stored as it is spelled.
    pub fn wants_spellings(&self) -> bool {
        self.shared.spellings.get()
    }

    /// Waits a moment for the level of this build, which a new space gets at once.
    pub async fn wait_for_level(&self) {
        let mut applied = self.feed.follow();
        let raised = applied.wait_for(|_| self.level() == Level::SUPPORTED);
        drop(tokio::time::timeout(INDEX_TIMEOUT, raised).await);
    }

    /// Whether it has a level. Waits a moment if it is about to get that.
    pub async fn has_level(&self, level: Level) -> bool {
        // No member is known to be older, so the space is new, or this node has only just started.
        if self.level() < level && self.level_remark().is_none() {
            self.wait_for_level().await;
        }
        self.level() >= level
    }

    /// Fails, with the names of the members to upgrade, if the space does not have a level yet.
    pub fn check_level(&self, needed: Level) -> Result<(), Unavailable> {
        if needed <= self.level() {
            return Ok(());
        }
        let why = self.level_remark();
        let why = why.as_deref().unwrap_or("the space is about to get it: try again in a moment");
        Err(Unavailable::Level(format!("this needs feature level {needed}, and {why}")))
    }

    /// Says which members keep the level from rising, if any do.
    pub fn level_remark(&self) -> Option<String> {
        let (level, behind) =
            (self.level(), names_of(&self.shared, &self.shared.findings().behind));
        (level < Level::SUPPORTED && !behind.is_empty()).then(|| {
            format!(
                "the space stays at level {level} until all members run a newer Synod: upgrade, start or remove {}",
                behind.join(", ")
            )
        })
    }
}
