//! The writes of a space's handle: the common ones, and those that need its state or its session as well.

use super::proposing::Room;
use super::{Ended, NotProposed, Reply, Space, proposal_error, refusal_error, unknown_outcome};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, Once, error};
use synod_core::apply::{Outcome, Refusal, State};
use synod_core::command::{Command, Draft, Origin, Transaction, Wanted};
use synod_core::registry::{Entry, Registry};
use synod_core::retention::{Retention, SETTING_KEY};

/// How often a change of the space's setting is tried while other changes come first.
const MAX_ATTEMPTS: usize = 8;

impl Space {
    /// See [`Proposer::propose`](super::Proposer::propose).
    pub fn propose(&self, command: Bytes, reply: Reply) -> Result<(), NotProposed> {
        self.proposer().propose(command, reply)
    }

    /// Proposes a command and waits for the result. `None` means that the outcome is unknown.
    pub fn commit(&self, command: &Command) -> impl Future<Output = Option<Ended>> {
        self.proposer().commit(command)
    }

    /// As [`Space::commit`], for an encoded command, which the caller may have to send again.
    pub fn commit_encoded(&self, command: Bytes) -> impl Future<Output = Option<Ended>> {
        self.proposer().commit_encoded(command)
    }

    /// Returns the keys that a draft writes.
    pub async fn writes_of(&self, draft: Arc<Draft>) -> Wanted {
        let writes = self.read_state_mut(move |state| state.written_keys(&draft)).await;
        Wanted { writes: writes.unwrap_or_default(), ..Wanted::default() }
    }

    /// Waits for those who have by now reserved what a draft writes.
    pub async fn give_way(&self, draft: Draft) {
        self.reservations().give_way_for(None, &self.writes_of(Arc::new(draft)).await).await;
    }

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
        match self.proposer().commit_using(room, &command).await.ok_or_else(unknown_outcome)? {
            Ended::Applied(Outcome::Committed(_)) => Ok(true),
            Ended::Applied(Outcome::Refused(_, Refusal::Conflict(_))) => Ok(false),
            Ended::Applied(Outcome::Refused(_, why)) => Err(refusal_error(&why)),
            Ended::NotProposed(why) => Err(proposal_error(&why)),
        }
    }

    /// Sets or removes the setting that all members follow. This also works below the disk's reserve.
    pub fn retain_on_all_members(
        &self,
        retention: Option<Retention>,
    ) -> BoxFuture<'_, Result<(), ErrorBody>> {
        Box::pin(async move {
            let text = retention.map(|it| it.to_string()).unwrap_or_default();
            for _ in 0..MAX_ATTEMPTS {
                let stored = |state: &State| Registry::Settings.entry(state.kb(), SETTING_KEY);
                let stored = self.read_state(stored).await;
                let stored = stored.ok_or_else(|| proposal_error(&NotProposed::Stopping))?;
                let (key, index) = (SETTING_KEY.to_owned(), stored.map_or(0, |it| it.index));
                if self
                    .register(Registry::Settings, vec![Entry { key, index, text: text.clone() }])
                    .await?
                {
                    return Ok(());
                }
            }
            Err(error(Code::Busy, "others are changing the retention of this space: try again"))
        })
    }
}
