//! Spaces whose folders are gone. They count as closed, so that what is meant for them does not end up in `local`.

use super::Spaces;
use super::opening::check_name;
use std::collections::BTreeSet;
use synod_space::Space;
use synod_store::folder::opened_spaces;
use synod_supervisor::Agents;
use synod_supervisor::placement;

/// Closes the spaces that this node has had, or keeps agents of, and has not found at its start.
pub(crate) fn close_gone_spaces(spaces: &Spaces, agents: &Agents) {
    let root = spaces.folder.root();
    let expected = opened_spaces(root).into_iter().chain(placement::spaces(agents));
    for name in expected.collect::<BTreeSet<_>>() {
        if spaces.is_open(&name) || spaces.closed.has(&name) || check_name(&name).is_err() {
            continue;
        }
        let why = format!(
            "{} is gone. Put it back and start the node again; or join the space by a new ticket (`synod space \
             join`); or, if it had no other member, `synod space create {name} --from BACKUP`. `synod space leave \
             {name}` gives up the space and its agents",
            spaces.path_of(&name).display()
        );
        spaces.mark_opened(&name);
        spaces.closed.report(&name, None, &why);
    }
}

/// Starts the agents of a space if it has taken the place of one that was gone.
pub(crate) fn resume_if_gone(spaces: &Spaces, agents: &Agents, space: &Space) {
    if spaces.closed.remove(space.name()) && !space.is_observed() {
        placement::start_in(agents, space);
    }
}
