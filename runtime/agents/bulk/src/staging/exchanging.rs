//! The command that puts staged facts in place, and commits only if all is as it was checked.

use super::check::{self, MAX_ATTEMPTS};
use super::hold::Hold;
use super::watch::{Watch, disturbed};
use bytes::Bytes;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Command, Exchange, Op};
use synod_core::invariant;
use synod_core::kb::key;
use synod_space::{Ended, NotProposed, Space, proposal_error, unknown_outcome};

/// What an exchange is to do.
#[derive(Clone)]
pub struct Plan {
    /// Its agents and predicates.
    pub unchecked: Exchange,
    /// The invariants that the first agent has afterwards.
    pub invariants: Vec<Bytes>,
    /// What changes with the facts: marks of migrations, and notes.
    pub ops: Vec<Op>,
}

/// Why staged facts are not in place.
pub enum Unexchanged {
    /// They are out of date, since something has changed that was watched.
    Overtaken(ErrorBody),
    /// They break an invariant.
    Invalid(ErrorBody),
    /// The space has refused the command, which may be a second copy of one that it has applied.
    Refused(Refusal),
    /// Any other reason. With [`Code::Unknown`] the command may still be applied.
    Failed(ErrorBody),
}

impl From<ErrorBody> for Unexchanged {
    fn from(why: ErrorBody) -> Self {
        Self::Failed(why)
    }
}

/// Checks the invariants and exchanges the facts. Returns the index. After a conflict, the hold grows by all that the
/// command has read, and the plan is made anew.
pub async fn exchange<F: Future<Output = Result<Plan, Unexchanged>>>(
    space: &Space,
    hold: &mut Hold,
    watch: &Watch,
    plan: impl Fn() -> F,
) -> Result<u64, Unexchanged> {
    for _ in 0..MAX_ATTEMPTS {
        let exchange = checked(space, watch, plan().await?).await?;
        let reads = exchange.checked.as_ref().map(|it| it.reads.clone()).unwrap_or_default();
        match space.commit(&Command::Exchange(exchange)).await.ok_or_else(unknown_outcome)? {
            Ended::Applied(Outcome::Committed(index)) => return Ok(index),
            Ended::Applied(Outcome::Refused(
                _,
                Refusal::Conflict(_) | Refusal::TooOld | Refusal::Unchecked(_),
            ))
            | Ended::NotProposed(NotProposed::Busy) => hold.try_extend(reads).await,
            Ended::Applied(Outcome::Refused(_, why)) => return Err(Unexchanged::Refused(why)),
            Ended::NotProposed(why) => return Err(proposal_error(&why).into()),
        }
    }
    let text = "facts that invariants read, or schedules that change with the facts, keep changing: try again";
    Err(error(Code::Busy, text).into())
}

async fn checked(space: &Space, watch: &Watch, plan: Plan) -> Result<Exchange, Unexchanged> {
    let Plan { unchecked, invariants, ops } = plan;
    let draft = watch.draft(space, ops).await?;
    let mut draft = draft.map_err(|of| Unexchanged::Overtaken(disturbed(of)))?;
    // Also if no invariant is concerned: one may be declared meanwhile.
    draft.reads.push(key::whole(&invariant::predicate()).0);
    match check::of_exchange(space, &unchecked, &invariants).await {
        Ok(None) => {}
        Ok(Some(checked)) => {
            draft.reads.extend(checked.reads);
            draft.ops.extend(checked.ops);
        }
        Err(why) if why.code == Code::Refused => return Err(Unexchanged::Invalid(why)),
        Err(why) => return Err(why.into()),
    }
    draft.reads.sort_unstable();
    draft.reads.dedup();
    Ok(Exchange { checked: Some(draft), ..unchecked })
}
