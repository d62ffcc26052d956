//! The idempotency keys of typed calls: what a repeat is told, and how a client makes a refusal final.

use super::call::Calls;
use super::call::{Answered, Rpc, route_for};
use crate::side::{kept, swapped, switch};
use data_encoding::BASE64_NOPAD;
use synod_api::{Code, Credential, ErrorBody, Outcome, Visitor, error};
use synod_bulk::subjects::keys::provide;
use synod_context::AgentHandle;
use synod_core::command::Draft;
use synod_core::receipt::{Kind, Receipt};
use synod_core::subject::SealError;
use synod_space::{Committed, Space, Unavailable, commit_draft, proposal_error, unknown_outcome};

/// The answer in the receipt of an aborted call. It is no base64, as all others are.
const ABORTED: &str = "-";

impl Calls {
    /// Returns the receipt of a call. If that has a secret input, its hash is keyed, so that nobody can test guesses with it.
    pub(super) async fn receipt(
        &self,
        agent: &AgentHandle,
        rpc: &Rpc,
        key: &[u8],
        goal: &[u8],
    ) -> Result<Receipt, ErrorBody> {
        if rpc.is_webhook() || !agent.status.routes().has_secret(Some(&rpc.name)) {
            return Ok(receipt(rpc, key, goal, None));
        }
        Box::pin(provide(&self.context.peers, &agent.space)).await;
        let salt = agent.space.subjects().in_force().keys.digest(b"receipts");
        let salt = salt.ok_or_else(|| Unavailable::NoKeys(SealError::NoKeys.to_string()).body())?;
        Ok(receipt(rpc, key, goal, Some(salt)))
    }

    /// Returns the final outcome of the call with a key. One that is not committed gets a receipt, so that no copy of it
    /// commits that is still on its way.
    pub async fn abort_rpc(&self, rpc: Rpc) -> Result<Outcome, ErrorBody> {
        swapped::wait(&self.context, &rpc.agent).await;
        let agent = self.loaded_agent(&rpc.agent, rpc.visitor.as_ref())?;
        switch::wait_for_program(&agent).await?;
        let key = rpc.key.as_ref().ok_or_else(|| {
            error(Code::BadRequest, "send the Idempotency-Key of the call that is to be aborted")
        })?;
        let refused = || Outcome::Refused { why: "the call has written nothing".to_owned() };
        if !route_for(&agent.status.routes(), &rpc)?.1.writes {
            return Ok(refused());
        }
        let (space, answer) = (&agent.space, ABORTED.to_owned());
        let own = Receipt { request: 0, answer, ..receipt(&rpc, key, &[], None) };
        let draft = Draft { version: 0, reads: Vec::new(), ops: vec![own.clone().note()] };
        match commit_draft(space, &[], draft).await {
            Committed::At(_) => Ok(refused()),
            Committed::Refused(why) => match stored(space, &own).await.ok_or(why)? {
                (earlier, _) if earlier.answer == ABORTED => Ok(refused()),
                (_, index) => Ok(Outcome::Committed { index }),
            },
            Committed::NotProposed(why) => Err(proposal_error(&why)),
            Committed::Conflict(_) | Committed::Unknown(_) => Err(unknown_outcome()),
        }
    }
}

async fn stored(space: &Space, asked: &Receipt) -> Option<(Receipt, u64)> {
    let (kind, key) = (asked.kind, asked.key.clone());
    space.read_state_mut(move |state| state.receipt(kind, &key)).await?
}

/// Keys are those of one caller, who can so neither read the answers of others nor keep their requests out.
fn receipt(rpc: &Rpc, key: &[u8], goal: &[u8], salt: Option<[u8; 32]>) -> Receipt {
    let (kind, name) = match &rpc.visitor {
        Some(Visitor { credential: Credential::Acted(_), name, .. }) => ("acted", name.as_str()),
        Some(Visitor { credential: Credential::User(_), name, .. }) => ("user", name.as_str()),
        Some(Visitor { credential: Credential::Token, name, .. }) => ("token", name.as_str()),
        Some(Visitor { credential: Credential::Webhook(_), name, .. }) => {
            ("webhook", name.as_str())
        }
        _ => ("admin", ""),
    };
    let mut hasher = blake3::Hasher::new();
    for part in [rpc.agent.as_bytes(), kind.as_bytes(), name.as_bytes(), key] {
        hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
    }
    let key = BASE64_NOPAD.encode(&hasher.finalize().as_bytes()[..18]);
    if rpc.is_webhook() {
        // The key alone tells a repeat: Stripe's retries have other bodies.
        return Receipt { kind: Kind::Delivery, key, request: 0, answer: String::new() };
    }
    hasher.update(salt.as_ref().map_or(&[], |it| &it[..]));
    // A repeat has the same inputs or, if a new version takes others, the same text.
    let halves = [
        hasher.clone().update(goal).finalize(),
        hasher.update(rpc.name.as_bytes()).update(rpc.body.as_bytes()).finalize(),
    ];
    Receipt {
        kind: Kind::Call,
        key,
        request: i64::from_be_bytes(std::array::from_fn(|n| halves[n / 4].as_bytes()[n])),
        answer: String::new(),
    }
}

/// Returns what a caller is told whose key was committed before.
pub(super) async fn replayed(
    space: &Space,
    asked: Option<&Receipt>,
) -> Option<Result<Answered, ErrorBody>> {
    let (receipt, index) = stored(space, asked?).await?;
    if receipt.answer == ABORTED {
        let why = "the call with this Idempotency-Key was aborted, and has written nothing: use a new key";
        return Some(Err(error(Code::BadRequest, why)));
    }
    if receipt.kind == Kind::Delivery {
        return Some(Ok(Answered { answers: vec!["{}".to_owned()], index, is_replayed: true }));
    }
    if !(receipt.request ^ asked?.request).to_be_bytes().chunks(4).any(|half| half == [0; 4]) {
        return Some(Err(error(
            Code::BadRequest,
            "this Idempotency-Key was used for another request: use a new key",
        )));
    }
    let answered = kept::answer_in(space, &receipt).map(|it| Answered {
        answers: vec![it.text],
        index,
        is_replayed: true,
    });
    let lost = || {
        format!(
            "the call was committed before, at index {index}; its answer was too large to keep, \
             or a subject was forgotten since"
        )
    };
    Some(answered.ok_or_else(|| error(Code::Exists, lost())))
}
