//! Changes of a space's registries.

use super::low_disk::Room;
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
        let ops = ops.ok_or_else(|| {
            error(Code::TooLarge, "the names in this change are too long for the log")
        })?;
        // A setting may be what frees the disk.
        let room = if registry == Registry::Settings { Room::Reserve } else { Room::Usual };
        let number =
            self.node_session().next_using(self, room).await.map_err(|ended| match ended {
                Some(Ended::NotProposed(why)) => proposal_error(&why),
                _ => proposal_error(&NotProposed::NoQuorum),
            })?;
        let Once { session: id, seq, acked, .. } = number.once;
        let transaction = Transaction::new(Origin::Session { id, seq, acked }, 0, Vec::new(), ops);
        let command = Command::Transact(transaction);
        match self.commit_using(room, &command).await.ok_or_else(unknown_outcome)? {
            Ended::Applied(Outcome::Committed(_)) => Ok(true),
            Ended::Applied(Outcome::Refused(_, Refusal::Conflict(_))) => Ok(false),
            Ended::Applied(Outcome::Refused(_, why)) => Err(refusal_error(&why)),
            Ended::NotProposed(why) => Err(proposal_error(&why)),
        }
    }
}
