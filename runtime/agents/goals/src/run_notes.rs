//! Seals the notes of runs before their command is proposed. `destroyed` is always the number of keys that were destroyed
//! before the runs began.

use bytes::Bytes;
use synod_bulk::subjects::keys::provide;
use synod_context::Context;
use synod_core::command::{Command, Op};
use synod_core::runs::{RunNote, encode_fitted};
use synod_space::Space;

/// Seals the notes of goals.
pub(crate) async fn seal_goals(context: &Context, space: &Space, ops: &mut [Op], destroyed: u64) {
    let has_users = ops.iter().filter_map(RunNote::in_op).any(|note| RunNote::is_of_user(note));
    if has_users && !space.subjects().has_keys() {
        Box::pin(provide(&context.peers, space)).await;
    }
    if has_users || space.subjects().is_used() {
        seal(space, ops, destroyed);
    }
}

/// Seals the notes of handlers in an encoded command.
pub fn seal_handlers(space: &Space, command: Bytes, destroyed: u64) -> Bytes {
    match space.subjects().is_used().then(|| Command::decode(&command)) {
        Some(Ok(Command::Transact(mut it)))
            if it.ops.iter().any(|op| RunNote::in_op(op).is_some()) =>
        {
            seal(space, &mut it.ops, destroyed);
            encode_fitted(Command::Transact(it))
        }
        _ => command,
    }
}

fn seal(space: &Space, ops: &mut [Op], destroyed: u64) {
    // In this order, so that no key is destroyed unnoticed.
    let subjects = space.subjects().in_force();
    subjects.seal_runs(ops, space.subjects().destroyed() != destroyed);
}
