//! The sessions of clients, and the proof that one is a client's own.
//!
//! A session's number is an index of the log. Anybody can guess it, and it is given out again if a data folder is replaced
//! by an older copy. So a session comes with a random proof, whose hash is the nonce in the command that opens it. Every
//! member can check that, without a key, and who reads the log cannot make it.

use crate::outcome::{applied, committed, stopping_error};
use crate::spaces::Spaces;
use bytes::Bytes;
use synod_api::{Code, ErrorBody, GoalRequest, Once, Outcome, Proof, SessionOpened, Wait, error};
use synod_core::agenda::SENDER;
use synod_core::apply;
use synod_core::apply::Refusal;
use synod_core::command::{Command, MAX_NAME_BYTES, Op, Origin, Transaction};
use synod_core::datagrams::SESSION_PREFIX;
use synod_core::replies::awaited;
use synod_core::spellings;
use synod_core::transaction::Draft;
use synod_space::{
    Committed, Ended, NotProposed, Reading, Reply, Space, commit_draft, proposal_error,
    refusal_error, unknown_outcome,
};
use synod_store::folder::random;
use synod_supervisor::Agents;
use tokio::sync::mpsc;

/// Opens a client's session.
pub async fn open(space: &Space, label: &str) -> Result<SessionOpened, ErrorBody> {
    if label.is_empty() || label.len() > MAX_NAME_BYTES {
        return Err(error(
            Code::Name,
            format!(
                "a session's label must have 1 to {MAX_NAME_BYTES} bytes, and this has {}",
                label.len()
            ),
        ));
    }
    if label.starts_with(SESSION_PREFIX) {
        let text = format!(
            "a session's label must not begin with {SESSION_PREFIX}: that prefix is reserved for \
             tunnels"
        );
        return Err(error(Code::Name, text));
    }
    if label == SENDER {
        let text =
            format!("the sender {SENDER} is reserved for scheduled events: choose another name");
        return Err(error(Code::Name, text));
    }
    let proof = random()
        .map(Proof)
        .map_err(|e| error(Code::Internal, format!("no random number for the session: {e}")))?;
    let command = Command::OpenSession { label: label.to_owned(), nonce: nonce_of(proof) };
    Ok(SessionOpened { session: committed(space.commit(&command).await)?, proof: Some(proof) })
}

/// Commits an encoded term as an event.
pub async fn broadcast(
    space: &Space,
    term: Bytes,
    once: Option<Once>,
    wait: Option<&Wait>,
) -> Result<Outcome, ErrorBody> {
    let mut ops = vec![Op::Emit { event: term }];
    if !space.levels().wants_spellings() {
        spellings::normalize(&mut ops);
    }
    if let Some(wait) = wait {
        let note = awaited(wait.agent.as_deref()).encode();
        ops.extend(note.map(|note| Op::Note { note: note.into() }));
    }
    ops.extend(synod_space::spans::note(synod_space::spans::current()));
    let draft = Draft { version: 0, reads: Vec::new(), ops };
    Ok(match commit_draft(space, once.as_slice(), draft).await {
        Committed::At(index) => Outcome::Committed { index },
        Committed::Refused(why) => return Err(why),
        Committed::NotProposed(why) => return Err(proposal_error(&why)),
        // Cannot happen, since an event reads nothing.
        Committed::Conflict(_) => {
            return Err(error(
                Code::Refused,
                "the event conflicts with an earlier write: send it again",
            ));
        }
        Committed::Unknown(id) => Outcome::Unknown { id },
    })
}

/// Returns the outcome of a client's transaction, or `None` if it is not committed so far or is no longer known.
pub async fn outcome(
    spaces: &Spaces,
    space: Option<&str>,
    session: u64,
    seq: u64,
    proof: Option<Proof>,
) -> Result<Option<Outcome>, ErrorBody> {
    let space = space_of_session(spaces, space, session, proof).await?;
    if let Some(proof) = proof
        && !is_open(&space, session, proof).await?
    {
        return Ok(None);
    }
    if let Some(seen) = applied(&space, session, seq).await? {
        return Ok(Some(seen));
    }
    catch_up(
        &space,
        "to confirm whether the proposal was committed: ask again, or on another member",
    )
    .await?;
    applied(&space, session, seq).await
}

/// Returns the final outcome of a write. One that has none is refused, so that no copy of it commits that is still on its way.
pub async fn abort(spaces: &Spaces, name: Option<&str>, once: Once) -> Result<Outcome, ErrorBody> {
    let space = space_of_session(spaces, name, once.session, once.proof).await?;
    check(&space, Some(once)).await?;
    // Members of every release refuse a version that has not come, and keep that under the number.
    let draft = Draft { version: u64::MAX, reads: Vec::new(), ops: Vec::new() };
    match commit_draft(&space, &[once], draft).await {
        Committed::At(index) => Ok(Outcome::Committed { index }),
        Committed::Refused(why) => applied(&space, once.session, once.seq).await?.ok_or(why),
        Committed::NotProposed(why) => Err(proposal_error(&why)),
        Committed::Conflict(_) | Committed::Unknown(_) => Err(unknown_outcome()),
    }
}

/// Checks the proof of a transaction, and names the space for which it holds: in another one, the same number is
/// somebody else's.
pub(crate) async fn keep_to_session(
    spaces: &Spaces,
    agents: &Agents,
    goal: &mut GoalRequest,
) -> Result<(), ErrorBody> {
    let Some(Once { session, proof: Some(proof), .. }) = goal.once else { return Ok(()) };
    let space = match (&goal.space, agents.goals.space_for_goal(goal)) {
        (Some(name), _) => spaces.get(Some(name))?,
        (None, Ok(space)) => space,
        (None, Err(why)) if goal.agent.is_none() => return Err(why),
        // The agent may run on another node.
        (None, Err(_)) => space_of_session(spaces, None, session, Some(proof)).await?,
    };
    check(&space, goal.once).await?;
    goal.space = Some(space.name().to_owned());
    Ok(())
}

/// Returns the space of an event, and checks its proof. The default may have changed since the event was first sent:
/// then the space that has its outcome answers. A new event is refused, so that its client follows the default.
pub async fn space_for_event(
    spaces: &Spaces,
    name: Option<&str>,
    once: Option<Once>,
) -> Result<Space, ErrorBody> {
    let checked = async {
        let space = spaces.get(name)?;
        check(&space, once).await.map(|()| space)
    };
    let why = match checked.await {
        Ok(space) => return Ok(space),
        Err(why) => why,
    };
    if let (None, Some(Once { session, seq, proof: Some(proof), .. })) = (name, once) {
        let space = space_of_session(spaces, None, session, Some(proof)).await?;
        if is_open(&space, session, proof).await? && applied(&space, session, seq).await?.is_some()
        {
            return Ok(space);
        }
    }
    Err(why)
}

/// Returns the space of this name, or the one that has the session, or else the default one.
async fn space_of_session(
    spaces: &Spaces,
    name: Option<&str>,
    session: u64,
    proof: Option<Proof>,
) -> Result<Space, ErrorBody> {
    if let (None, Some(proof)) = (name, proof) {
        for space in spaces.all().into_values() {
            if has(&space, session, proof).await? {
                return Ok(space);
            }
        }
    }
    spaces.get(name)
}

/// Proposes a client's transaction without waiting. Its number and outcome are sent to `reply`; `None` means that the
/// outcome is unknown.
pub fn propose(
    space: &Space,
    session: u64,
    seq: u64,
    acked: u64,
    Draft { version, reads, mut ops }: Draft,
    reply: &mpsc::UnboundedSender<(u64, Option<Ended>)>,
) -> Result<(), NotProposed> {
    if !space.levels().wants_spellings() {
        spellings::normalize(&mut ops);
    }
    let origin = Origin::Session { id: session, seq, acked };
    let command = Command::Transact(Transaction::new(origin, version, reads, ops));
    if command.check_terms().is_err() {
        let malformed = apply::Outcome::Refused(0, Refusal::Malformed);
        drop(reply.send((seq, Some(Ended::Applied(malformed)))));
        return Ok(());
    }
    space.propose(command.encode(), Reply::Stream(reply.clone(), seq))
}

/// Refuses a number whose proof is not that of its session. For its client, the session is over.
pub async fn check(space: &Space, once: Option<Once>) -> Result<(), ErrorBody> {
    let Some(Once { session, proof: Some(proof), .. }) = once else { return Ok(()) };
    match is_open(space, session, proof).await? {
        true => Ok(()),
        false => Err(refusal_error(&Refusal::NoSession)),
    }
}

/// Whether the session is open that came with a proof.
async fn is_open(space: &Space, session: u64, proof: Proof) -> Result<bool, ErrorBody> {
    if has(space, session, proof).await? {
        return Ok(true);
    }
    catch_up(space, "to confirm whether the session is open: send the request again").await?;
    has(space, session, proof).await
}

/// Waits for all that is committed, before a client is told no: this node may be behind, and the client would write
/// again in another session. `question` ends the message of the error.
pub async fn catch_up(space: &Space, question: &str) -> Result<(), ErrorBody> {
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
