//! The outcome of a proposal as a result for clients.

use synod_api::{Code, ErrorBody, error};
use synod_core::apply::Outcome;
use synod_space::{Ended, Space, proposal_error, refusal_error, unknown_outcome};

/// Returns the index at which a proposal was committed, or why it was not.
pub(super) fn committed(ended: Option<Ended>) -> Result<u64, ErrorBody> {
    match ended {
        Some(Ended::Applied(Outcome::Committed(index))) => Ok(index),
        Some(Ended::Applied(Outcome::Refused(_, why))) => Err(refusal_error(&why)),
        Some(Ended::NotProposed(why)) => Err(proposal_error(&why)),
        None => Err(unknown_outcome()),
    }
}

/// Returns the outcome of a client's transaction, if this node has applied it and still keeps it.
pub(super) async fn applied(
    space: &Space,
    session: u64,
    seq: u64,
) -> Result<Option<synod_api::Outcome>, ErrorBody> {
    let seen = space.read_state(move |state| state.outcome(session, seq).cloned()).await;
    let seen = seen.ok_or_else(stopping_error)?;
    let seen = seen.or_else(|| space.node_session().late(session, seq));
    Ok(seen.map(|outcome| match outcome {
        Outcome::Committed(index) => synod_api::Outcome::Committed { index },
        Outcome::Refused(_, why) => synod_api::Outcome::Refused { why: why.to_string() },
    }))
}

/// The error for a request that the node ends because it stops.
pub fn stopping_error() -> ErrorBody {
    error(Code::Stopping, "the node is going down: ask again when it is up")
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_space::NotProposed;

    #[test]
    fn a_proposal_without_an_outcome_is_unknown() {
        assert_eq!(committed(None).unwrap_err().code, Code::Unknown);
        assert_eq!(committed(Some(Ended::Applied(Outcome::Committed(3)))), Ok(3));
        let stopping = Some(Ended::NotProposed(NotProposed::Stopping));
        assert_eq!(committed(stopping).unwrap_err().code, Code::Stopping);
    }
}
