//! Changes of a space's registries.

use super::{Ended, NotProposed, Space, proposal_error, refusal_error, unknown_outcome};
use synod_api::{Code, ErrorBody, Once, error};
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Command, Origin, Transaction};
use synod_core::registry::{Entry, Registry};

impl Space {
    /// Makes all changes or none. Returns false if one of their entries has changed meanwhile.
    pub async fn register(
        &self,
        registry: Registry,
        changes: Vec<Entry>,
    ) -> Result<bool, ErrorBody> {
        let ops: Option<Vec<_>> = changes.into_iter().map(|it| registry.note(it)).collect();
        let ops = ops.ok_or_else(|| error(Code::TooLarge, "its names are too long for the log"))?;
        let number = self.node_session().next(self).await.map_err(|ended| match ended {
            Some(Ended::NotProposed(why)) => proposal_error(&why),
            _ => proposal_error(&NotProposed::NoQuorum),
        })?;
        let Once { session: id, seq, acked, .. } = number.once;
        let transaction = Transaction::new(Origin::Session { id, seq, acked }, 0, Vec::new(), ops);
        match self.commit(&Command::Transact(transaction)).await.ok_or_else(unknown_outcome)? {
            Ended::Applied(Outcome::Committed(_)) => Ok(true),
            Ended::Applied(Outcome::Refused(_, Refusal::Conflict(_))) => Ok(false),
            Ended::Applied(Outcome::Refused(_, why)) => Err(refusal_error(&why)),
            Ended::NotProposed(why) => Err(proposal_error(&why)),
        }
    }
}
