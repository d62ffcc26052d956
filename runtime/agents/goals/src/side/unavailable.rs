//! Why a client's transaction has not happened, if that is not its goal's doing. The client gets the error of any other write
//! then, which tells it whether to try again.

use synod_api::{Code, ErrorBody, Reason, error};
use synod_context::Context;
use synod_context::goals::Client;
use synod_engine_client::goal::{Goal, SideEvent, rebuild_calls};
use synod_programs::errors::is_of_space;
use synod_prolog::frame::{Caller, GoalKind};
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

/// Returns an event as its client is told it, with what the node knows of an error.
pub(super) fn explained(context: &Context, client: &Client, event: SideEvent) -> SideEvent {
    let (space, goal) = (&client.agent.space, &client.goal);
    let is_transaction = matches!(goal.kind, GoalKind::Transact);
    let better = match (&event, &goal.reports.rebuild) {
        (SideEvent::Threw { term: Some(ball), .. }, _) if is_transaction => {
            thrown(context, space, ball)
        }
        // Engines do not start on a full disk, and end with their node.
        (SideEvent::Failed(why), _) if is_transaction && why.code == Code::Engine => {
            known(context, space)
        }
        (SideEvent::Failed(why), _) if why.code == Code::Program && is_outsider(goal) => {
            Some(error(
                Code::Program,
                "the agent's program cannot be loaded at present: the node's administrator can \
                 check `synod agent logs`",
            ))
        }
        (SideEvent::Failed(why), Some(rebuild)) if why.reason == Some(Reason::WouldWrite) => {
            rebuild.note_refusal(&client.agent.definition.name);
            Some(ErrorBody { message: rebuild_calls::WHY.to_owned(), ..why.clone() })
        }
        _ => None,
    };
    better.map_or(event, SideEvent::Failed)
}

/// Returns the error for a transaction that has thrown what the node threw at it, as in `once_outside/2`.
fn thrown(context: &Context, space: &Space, ball: &[u8]) -> Option<ErrorBody> {
    if is_of_space(ball, "quorum") {
        return Some(unread(context, space));
    }
    is_of_space(ball, "space").then(|| known(context, space)).flatten()
}

/// Whether the paths and the text of a program are kept from a goal's client: a user, or a visitor whose token is for one space
/// or agent.
fn is_outsider(Goal { context, .. }: &Goal) -> bool {
    context.rights.scope().is_some() || context.caller.as_ref().is_some_and(Caller::is_outsider)
}
