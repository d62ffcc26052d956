//! Spaces whose folders are gone. They count as closed, so that what is meant for them does not end up in `local`.

use super::Node;
use super::closed::Closed;
use super::opening::check_name;
use std::collections::BTreeSet;
use synod_api::ErrorBody;
use synod_space::Space;
use synod_store::folder::opened_spaces;

impl Node {
    /// Closes the spaces that this node has had, or keeps agents of, and has not found at its start.
    pub(super) fn close_gone_spaces(&self) {
        let root = self.0.folder.root();
        let expected = opened_spaces(root).into_iter().chain(self.0.agents.autostart_spaces());
        for name in expected.collect::<BTreeSet<_>>() {
            if self.has_space(&name) || self.is_closed(&name) || check_name(&name).is_err() {
                continue;
            }
            let why = format!(
                "{} is gone. Put it back and start the node again; or join the space by a new ticket (`synod space \
                 join`); or, if it had no other member, `synod space create {name} --from BACKUP`. `synod space leave \
                 {name}` gives up the space and its agents",
                root.join("spaces").join(&name).display()
            );
            tracing::error!("the space {name} is closed: {why}");
            self.mark_opened(&name);
            self.close_space(&name, Closed { id: None, why, is_rejoining: false });
        }
    }

    /// Records that this node has a space, so that the loss of its folder is noticed.
    pub(super) fn mark_opened(&self, name: &str) {
        if let Err(e) = self.0.folder.mark_opened(name) {
            tracing::warn!("a loss of the space {name} may not be noticed: {e}");
        }
    }

    /// Fails if a name is taken, except by a space that is gone: what is joined or restored may take its place.
    pub(super) fn check_name_is_free_or_gone(&self, name: &str) -> Result<(), ErrorBody> {
        let is_there = self.has_space(name) || self.0.folder.has_space(name);
        if is_there { self.check_name_is_free(name) } else { Ok(()) }
    }

    /// Starts the agents of a space if it has taken the place of one that was gone.
    pub(super) fn resume_if_gone(&self, space: &Space) {
        if self.mark_open(space.name()) && !space.is_observed() {
            self.0.agents.autostart_in(space);
        }
    }
}
