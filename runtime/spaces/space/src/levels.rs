//! The feature level of a space, and what else its members say of themselves.

use super::{INDEX_TIMEOUT, NotProposed, Reply, Space, Unavailable};
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_core::command::Command;
use synod_core::level::Level;
use synod_core::member::Input;
use synod_store::folder::{is_from_copy, require_level};

use tokio::sync::oneshot;

impl Space {
    /// The level up to which commands may be proposed.
    pub fn level(&self) -> Level {
        if self.is_alone() { Level::SUPPORTED } else { self.inner.shared.membership().level() }
    }

    /// Whether an agent on SWI-Prolog has run in it, so that its clients read and write that syntax.
    pub fn wants_spellings(&self) -> bool {
        self.inner.shared.spellings.get()
    }

    /// Whether what comes from outside is stored as it is spelled, and not in normal form.
    pub fn keeps_spellings(&self) -> bool {
        self.wants_spellings() && self.level() >= Level::SECOND
    }

    /// Waits a moment for the level of this build, which a new space gets at once.
    pub async fn wait_for_level(&self) {
        let mut applied = self.feed().follow();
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
        let (level, behind) = (self.level(), self.names_of(&self.inner.shared.findings().behind));
        (level < Level::SUPPORTED && !behind.is_empty()).then(|| {
            format!(
                "the space stays at level {level} until all members run a newer Synod: upgrade, start or remove {}",
                behind.join(", ")
            )
        })
    }

    /// Checks the level of a command that is about to be proposed.
    pub(super) fn provide_level(&self, command: &Bytes) -> Result<(), NotProposed> {
        if self.inner.shared.membership().level() == Level::SUPPORTED {
            return Ok(());
        }
        let level = Command::level_of(command);
        self.check_level(level).map_err(|why| match why {
            Unavailable::Level(why)
                if Command::decode(command).is_ok_and(|it| it.has_spelling()) =>
            {
                Unavailable::Level(format!(
                    "a term has a spelling of SWI-Prolog, such as [a,b] or \"\": {why}"
                ))
            }
            why => why,
        })?;
        self.raise_if_alone(level)
    }

    /// Raises a space without members before a command that needs a level. Most commands show that themselves.
    pub fn raise_if_alone(&self, level: Level) -> Result<(), NotProposed> {
        let membership = self.inner.shared.membership();
        if level <= membership.level() || !self.is_alone() {
            return Ok(());
        }
        // A space without members waits for nobody, so it can stay empty, and open to older builds, until now.
        let level = Level::SUPPORTED;
        let promised = require_level(self.inner.shared.disk().root(), level);
        promised.map_err(|e| Unavailable::DiskFull(e.to_string()))?;
        let raise = Command::Raise { level, last_id: membership.last_id() };
        self.enqueue(raise.encode(), Reply::Once(oneshot::channel().0))
    }

    /// Whether another history of the space may have had commands at the indexes that come next: it was restored or recovered.
    pub fn may_reuse_indexes(&self) -> bool {
        self.inner.shared.membership().generation() > 0
            || is_from_copy(self.inner.shared.disk().root())
    }

    /// Tells the other members whether this node has committed writes that the space has lost.
    pub fn set_lost_writes(&self, has_lost: bool) {
        drop(self.inner.order.send(Input::LostWrites(has_lost).into()));
    }

    /// The names of the other members that have such writes.
    pub fn others_with_lost_writes(&self) -> Vec<String> {
        self.names_of(&self.inner.shared.findings().lost_writes)
    }

    fn names_of(&self, members: &BTreeSet<u64>) -> Vec<String> {
        let membership = self.membership();
        members.iter().filter_map(|id| Some(membership.members().get(id)?.node.clone())).collect()
    }
}
