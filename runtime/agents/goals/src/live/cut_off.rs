//! Tells a client of a live goal that its node is cut off. Otherwise that looks like facts that do not change.

use std::time::Duration;
use synod_api::{Code, ErrorBody, LiveEvent, error};
use synod_space::Space;

/// How long a node may follow no leader before clients are told. An election takes less.
const PATIENCE: Duration = Duration::from_secs(10);
/// How often that is looked at.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Whether the node has followed no leader of a space for longer than an election takes.
pub fn is_cut_off(space: &Space) -> bool {
    space.leaderless_for().is_some_and(|time| time >= PATIENCE)
}

/// Waits until the node has all acknowledged writes: a client that comes from another node must not be told older answers
/// than it has, unless the warning comes with them.
pub(super) async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    let is_alone = space.membership().members().len() <= 1;
    if is_alone || is_cut_off(space) || space.read_index().await.is_some() {
        return Ok(());
    }
    let text = "no leader has answered in time, so this node may have older answers than others: `synod space members` \
                shows who is connected";
    Err(error(Code::NoQuorum, text))
}

/// What a client was told.
#[derive(Default)]
pub(super) struct Told {
    /// The index of the last change.
    index: u64,
    /// Why the goal cannot be solved, if so.
    error: Option<ErrorBody>,
    /// Whether the last event said that the node is cut off.
    is_warned: bool,
}

impl Told {
    /// Notes an event of the goal itself, which ends a warning for the client.
    pub(super) fn note(&mut self, event: &LiveEvent) {
        self.is_warned = false;
        match event {
            LiveEvent::Change { index, .. } => (self.index, self.error) = (*index, None),
            LiveEvent::Error(why) => self.error = Some(why.clone()),
        }
    }

    /// Returns the warning, or what ends it, if one of them is due.
    pub(super) fn due(&mut self, space: &Space) -> Option<LiveEvent> {
        let is_cut_off = is_cut_off(space);
        if std::mem::replace(&mut self.is_warned, is_cut_off) == is_cut_off {
            return None;
        }
        let text = "the node follows no leader (`synod status` says why): the answers may be stale until it does";
        let why = if is_cut_off { Some(error(Code::NoQuorum, text)) } else { self.error.clone() };
        let (index, added, removed) = (self.index, Vec::new(), Vec::new());
        Some(why.map_or(LiveEvent::Change { index, added, removed, agent: None }, LiveEvent::Error))
    }
}
