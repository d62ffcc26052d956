//! What clients read from the state of a space, and write to it, without an agent.

pub(crate) mod facts;
pub mod followed;
pub mod modules;
pub mod sessions;

use super::spaces::Spaces;

/// Returns `USER@NODE`, or the node's name.
pub fn author(spaces: &Spaces, user: Option<String>) -> String {
    let node = &spaces.folder.name;
    user.map_or_else(|| node.to_owned(), |user| format!("{user}@{node}"))
}
