//! The sessions of clients, and the proof that one is a client's own.
//!
//! A session's number is an index of the log. Anybody can guess it, and it is given out again if a data folder is replaced
//! by an older copy. So a session comes with a random proof, whose hash is the nonce in the command that opens it. Every
//! member can check that, without a key, and who reads the log cannot make it.

use super::Node;
use super::outcome::{applied, committed, stopping_error};
use synod_agents::{Committed, commit_draft};
use synod_api::{Code, ErrorBody, GoalRequest, Once, Outcome, Proof, SessionOpened, error};
use synod_core::apply::Refusal;
use synod_core::command::{Command, MAX_NAME_BYTES};
use synod_core::datagrams::SESSION_PREFIX;
use synod_core::transaction::Draft;
use synod_space::{Reading, Space, proposal_error, unknown_outcome};
use synod_store::folder::random;

impl Node {
    /// Opens a client's session.
    pub async fn open_session(
        &self,
        space: Option<&str>,
        label: &str,
    ) -> Result<SessionOpened, ErrorBody> {
        open(&self.space(space)?, label).await
    }

    /// Refuses a session whose proof is not that of the open one with its number.
    pub async fn check_session(
        &self,
        space: Option<&str>,
        once: Option<Once>,
    ) -> Result<(), ErrorBody> {
        check(&self.space(space)?, once).await
    }

    /// Checks the proof of a transaction, and names the space for which it holds: in another one, the same number is
    /// somebody else's.
    pub(super) async fn keep_to_session(&self, goal: &mut GoalRequest) -> Result<(), ErrorBody> {
        let Some(Once { session, proof: Some(proof), .. }) = goal.once else { return Ok(()) };
        let space = match (&goal.space, self.0.agents.space_for_goal(goal)) {
            (Some(name), _) => self.space(Some(name))?,
            (None, Ok(space)) => space,
            (None, Err(why)) if goal.agent.is_none() => return Err(why),
            // The agent may run on another node.
            (None, Err(_)) => self.space_with(session, proof).await?,
        };
        check(&space, goal.once).await?;
        goal.space = Some(space.name().to_owned());
        Ok(())
    }

    /// Returns the space of an event, and checks its proof. The default may have changed since the event was first sent:
    /// then the space that has its outcome answers. A new event is refused, so that its client follows the default.
    pub(super) async fn space_for_event(
        &self,
        name: Option<&str>,
        once: Option<Once>,
    ) -> Result<Space, ErrorBody> {
        let checked = async {
            let space = self.space(name)?;
            check(&space, once).await.map(|()| space)
        };
        let why = match checked.await {
            Ok(space) => return Ok(space),
            Err(why) => why,
        };
        if let (None, Some(Once { session, seq, proof: Some(proof), .. })) = (name, once) {
            let space = self.space_with(session, proof).await?;
            if is_open(&space, session, proof).await?
                && applied(&space, session, seq).await?.is_some()
            {
                return Ok(space);
            }
        }
        Err(why)
    }

    /// Returns the final outcome of a write. One that has none is refused, so that no copy of it commits that is still on its way.
    pub async fn abort(&self, name: Option<&str>, once: Once) -> Result<Outcome, ErrorBody> {
        let space = match (name, once.proof) {
            (None, Some(proof)) => self.space_with(once.session, proof).await?,
            _ => self.space(name)?,
        };
        check(&space, Some(once)).await?;
        // Members of every release refuse a version that has not come, and keep that under the number.
        let draft = Draft { version: u64::MAX, reads: Vec::new(), ops: Vec::new() };
        match commit_draft(&space, &[once], draft).await {
            Committed::At(index) => Ok(Outcome::Committed { index }),
            Committed::Refused(why) => applied(&space, once.session, once.seq)
                .await?
                .ok_or_else(|| error(Code::Refused, why)),
            Committed::NotProposed(why) => Err(proposal_error(&why)),
            Committed::Conflict(_) | Committed::Unknown(_) => Err(unknown_outcome()),
        }
    }

    /// Returns the space that has a session, or else the default one.
    pub(super) async fn space_with(&self, session: u64, proof: Proof) -> Result<Space, ErrorBody> {
        for space in self.spaces().into_values() {
            if has(&space, session, proof).await? {
                return Ok(space);
            }
        }
        self.space(None)
    }
}

pub(super) async fn open(space: &Space, label: &str) -> Result<SessionOpened, ErrorBody> {
    if label.is_empty() || label.len() > MAX_NAME_BYTES {
        return Err(error(
            Code::Name,
            format!(
                "a session's label has 1 to {MAX_NAME_BYTES} bytes, and this has {}",
                label.len()
            ),
        ));
    }
    if label.starts_with(SESSION_PREFIX) {
        let text =
            format!("a session's label does not begin with {SESSION_PREFIX}: tunnels have those");
        return Err(error(Code::Name, text));
    }
    let proof = random()
        .map(Proof)
        .map_err(|e| error(Code::Internal, format!("no random number for the session: {e}")))?;
    let command = Command::OpenSession { label: label.to_owned(), nonce: nonce_of(proof) };
    Ok(SessionOpened { session: committed(space.commit(&command).await)?, proof: Some(proof) })
}

/// Refuses a number whose proof is not that of its session. For its client, the session is over.
async fn check(space: &Space, once: Option<Once>) -> Result<(), ErrorBody> {
    let Some(Once { session, proof: Some(proof), .. }) = once else { return Ok(()) };
    match is_open(space, session, proof).await? {
        true => Ok(()),
        false => Err(error(Code::Refused, Refusal::NoSession.to_string())),
    }
}

/// Whether the session is open that came with a proof.
pub(super) async fn is_open(space: &Space, session: u64, proof: Proof) -> Result<bool, ErrorBody> {
    if has(space, session, proof).await? {
        return Ok(true);
    }
    catch_up(space, "whether the session is open: send it again").await?;
    has(space, session, proof).await
}

/// Waits for all that is committed, before a client is told no: this node may be behind, and the client would write
/// again in another session. `question` ends the message of the error.
pub(super) async fn catch_up(space: &Space, question: &str) -> Result<(), ErrorBody> {
    space.check_reads(Reading::Newest).map_err(|why| why.body())?;
    let no_quorum = || error(Code::NoQuorum, format!("no leader has answered in time {question}"));
    space.read_index().await.map(drop).ok_or_else(no_quorum)
}

async fn has(space: &Space, session: u64, proof: Proof) -> Result<bool, ErrorBody> {
    let nonce = space.read_state(move |state| state.session(session).map(|it| it.nonce)).await;
    Ok(nonce.ok_or_else(stopping_error)? == Some(nonce_of(proof)))
}

fn nonce_of(Proof(secret): Proof) -> [u8; 16] {
    let hash = blake3::derive_key("synod session proof", &secret);
    std::array::from_fn(|i| hash[i])
}
