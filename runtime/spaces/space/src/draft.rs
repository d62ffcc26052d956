//! Commits the drafts and commands of clients.

use crate::Space;
use crate::proposal::{Ended, NotProposed, unknown_outcome};
use crate::proposing::{proposal_error, refusal_error};
use synod_api::{Code, ErrorBody, Once, error};
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{ClientNumber, Command, OnCommit, Origin, Transaction};
use synod_core::runs::{RunNote, encode_fitted};
use synod_core::transaction::Draft;

/// The outcome of a draft.
pub enum Committed {
    /// It is applied at this index.
    At(u64),
    /// It has read what was written since: the fingerprints of these keys.
    Conflict(Vec<u64>),
    /// It was refused for this reason.
    Refused(ErrorBody),
    /// It is not in the log, and may be sent again under its number.
    NotProposed(NotProposed),
    /// The outcome is unknown. A client can ask for it by this id.
    Unknown(String),
}

/// Commits a draft under the numbers of its clients, or one of the node's own session. Several numbers differ.
pub async fn commit_draft(space: &Space, numbers: &[Once], draft: Draft) -> Committed {
    commit_or_find(space, numbers, draft, OnCommit::NONE).await.unwrap_or_else(Committed::At)
}

/// As [`commit_draft`]. Fails with the index of an earlier draft that has the clients' numbers, and may have written
/// something else. The answers are in the order of `numbers`.
pub async fn commit_or_find(
    space: &Space,
    numbers: &[Once],
    draft: Draft,
    mut on_commit: OnCommit,
) -> Result<Committed, u64> {
    let number = match numbers.first() {
        Some(once) => Ok((*once, None)),
        None => space.node_session().next(space).await.map(|own| (own.once, Some(own))),
    };
    let (Once { session, seq, acked, .. }, own) = match number {
        Ok(number) => number,
        Err(Some(Ended::NotProposed(why))) => return Ok(Committed::NotProposed(why)),
        Err(Some(Ended::Applied(Outcome::Refused(_, why)))) => {
            return Ok(Committed::Refused(refusal_error(&why)));
        }
        Err(Some(Ended::Applied(_))) => return Ok(Committed::NotProposed(NotProposed::Stopping)),
        // Whether there is a session is unknown, but nothing was written in it.
        Err(None) => return Ok(Committed::NotProposed(NotProposed::NoQuorum)),
    };
    let Draft { version, reads, ops } = draft;
    let origin = match numbers {
        [] | [_] => Origin::Session { id: session, seq, acked },
        numbers => {
            let number =
                |once: &Once| ClientNumber { id: once.session, seq: once.seq, acked: once.acked };
            let mut numbers: Vec<_> = numbers.iter().map(number).collect();
            let mut answers: Vec<_> = numbers.iter().copied().zip(on_commit.answers).collect();
            answers.sort_unstable();
            on_commit.answers = answers.into_iter().map(|(_, answer)| answer).collect();
            numbers.sort_unstable();
            Origin::Sessions(numbers)
        }
    };
    let mut command = Command::Transact(Transaction {
        on_commit,
        ..Transaction::new(origin, version, reads, ops)
    });
    if let Err(e) = command.check_terms() {
        let why = format!("a term is not in canonical form: {e}");
        return Ok(Committed::Refused(error(Code::Refused, why)));
    }
    let mut ended = space.proposer().commit_with_index(command.encode()).await;
    // Sealed writes may leave no room for the answers, or even for the records.
    if let Some((_, Ended::NotProposed(NotProposed::TooLarge))) = ended
        && let Command::Transact(transaction) = &mut command
        && (!std::mem::take(&mut transaction.on_commit.answers).is_empty()
            || transaction.ops.iter().any(|op| RunNote::in_op(op).is_some()))
    {
        ended = space.proposer().commit_with_index(encode_fitted(command)).await;
    }
    let (at, ended) = ended.unzip();
    Ok(match ended {
        Some(Ended::Applied(Outcome::Committed(index))) => {
            // The node gives each of its own numbers to one draft.
            if own.is_none() && at != Some(Some(index)) {
                return Err(index);
            }
            Committed::At(index)
        }
        Some(Ended::Applied(Outcome::Refused(_, Refusal::Conflict(keys)))) => {
            Committed::Conflict(keys)
        }
        Some(Ended::Applied(Outcome::Refused(_, Refusal::TooOld))) => {
            Committed::Conflict(Vec::new())
        }
        Some(Ended::Applied(Outcome::Refused(_, why))) => Committed::Refused(refusal_error(&why)),
        Some(Ended::NotProposed(why)) => Committed::NotProposed(why),
        None => {
            if let Some(own) = &own {
                own.keep();
            }
            Committed::Unknown(format!("{session}-{seq}"))
        }
    })
}

/// Commits a command that a client has asked for.
pub async fn commit_command(space: &Space, command: &Command) -> Result<(), ErrorBody> {
    match space.commit(command).await {
        Some(Ended::Applied(Outcome::Committed(_))) => Ok(()),
        Some(Ended::Applied(Outcome::Refused(_, why))) => {
            Err(error(Code::Refused, why.to_string()))
        }
        Some(Ended::NotProposed(why)) => Err(proposal_error(&why)),
        None => Err(unknown_outcome()),
    }
}
