//! Why a client's transaction has not happened, if that is not its goal's doing. The client gets the error of any other write
//! then, which tells it whether to try again.

use crate::context::Context;
use crate::errors::is_of_space;
use crate::goal::Goal;
use synod_api::{Code, ErrorBody};
use synod_prolog::frame::GoalKind;
use synod_space::{NotProposed, Space, proposal_error};

/// Returns why this node takes no writes for a space, if it knows that without asking others.
fn known(context: &Context, space: &Space) -> Option<ErrorBody> {
    let stopping = context.is_stopping().then(|| proposal_error(&NotProposed::Stopping));
    stopping.or_else(|| space.check_writes().err().map(|why| why.body()))
}

/// Returns the error for a transaction that could not read the newest facts.
pub(super) fn unread(context: &Context, space: &Space) -> ErrorBody {
    known(context, space).unwrap_or_else(|| proposal_error(&NotProposed::NoQuorum))
}

/// Returns the error for a transaction that has thrown what the node threw at it, as in `once_outside/2`.
pub(super) fn thrown(
    context: &Context,
    space: &Space,
    goal: &Goal,
    ball: &[u8],
) -> Option<ErrorBody> {
    match goal.kind {
        GoalKind::Transact if is_of_space(ball, "quorum") => Some(unread(context, space)),
        GoalKind::Transact if is_of_space(ball, "space") => known(context, space),
        _ => None,
    }
}

/// Returns the error for a goal that was not solved. Engines do not start on a full disk, and end with their node.
pub(super) fn failed(context: &Context, space: &Space, goal: &Goal, why: ErrorBody) -> ErrorBody {
    match goal.kind {
        GoalKind::Transact if why.code == Code::Engine => known(context, space).unwrap_or(why),
        _ => why,
    }
}
