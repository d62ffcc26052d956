//! Calls of typed exports.

use super::goals::Goals;
use crate::agent::exports::is_open_to;
use crate::agent::meter::{Outcome, Via};
use crate::context::AgentHandle;
use crate::goal::{Goal, GoalContext, SideEvent, context_of, scope_of};
use crate::side::swapped;
use crate::side::{kept, switch};
use crate::subscriptions::goal::Asked;
use crate::thrown::Thrown;
use crate::{live, metering, stopping};
use data_encoding::BASE64_NOPAD;
use std::time::Instant;
use synod_api::{Code, Credential, ErrorBody, ExportInfo, LiveEvent, Reason, Visitor, error};
use synod_core::receipt::{Kind, Receipt};
use synod_prolog::frame::{GoalKind, GoalText};
use synod_space::{Reading, Space};
use tokio::sync::mpsc;

/// Bytes of all answers of a call, at most.
const MAX_BYTES: usize = 16 << 20;
/// The answers that an engine finds without being asked for more.
const CHUNK: u32 = 1024;

/// A call of a typed export.
#[derive(Clone, Debug)]
pub struct Rpc {
    /// The agent.
    pub agent: String,
    /// The export.
    pub name: String,
    /// Its inputs, as a JSON object.
    pub body: String,
    /// Its idempotency key.
    pub key: Option<Vec<u8>>,
    /// Who calls, if it is not the node's own user.
    pub visitor: Option<Visitor>,
}

impl Rpc {
    fn is_webhook(&self) -> bool {
        self.visitor.as_ref().is_some_and(|it| matches!(it.credential, Credential::Webhook(_)))
    }
}

/// Whether a call writes and its encoded goal, or what is wrong with the call.
type Checked = Result<(bool, Vec<u8>), ErrorBody>;

/// What a call has come to.
#[derive(Debug, Default)]
pub struct Answered {
    /// JSON objects.
    pub answers: Vec<String>,
    /// The index of the facts that were read, or of the commit.
    pub index: u64,
    /// Whether they are those of an earlier request with the same key.
    pub is_replayed: bool,
}

/// A typed export, as one client may call it.
#[derive(Debug)]
pub struct RpcRoute {
    /// The name in its path.
    pub name: String,
    /// Its declaration.
    pub export: ExportInfo,
    /// The route that has its result.
    pub result: Option<String>,
}

/// Why a call has ended before its last answer.
enum Unanswered {
    Threw(Thrown, Box<Goal>),
    Failed(ErrorBody),
}

impl From<ErrorBody> for Unanswered {
    fn from(why: ErrorBody) -> Self {
        Self::Failed(why)
    }
}

impl Unanswered {
    /// Whether clients take it for a reason to try again.
    fn is_passing(&self) -> bool {
        matches!(self, Self::Failed(why) if why.code.status() >= 500)
    }
}

impl Goals {
    /// Solves a call on facts that include all acknowledged writes, so that a client may change members between two.
    pub async fn rpc(&self, rpc: Rpc) -> Result<Answered, ErrorBody> {
        let began = Instant::now();
        let (agent, checked) = self.checked(&rpc).await?;
        self.answer_metered(&agent, rpc, checked, began).await
    }

    pub(super) async fn answer_metered(
        &self,
        agent: &AgentHandle,
        rpc: Rpc,
        checked: Checked,
        began: Instant,
    ) -> Result<Answered, ErrorBody> {
        let via = if rpc.is_webhook() { Via::Webhook } else { Via::Route };
        let call = metering::begin_route(agent, &rpc.name, via, began);
        match self.answer(agent, rpc, checked).await {
            Ok(done) => {
                call.end(if done.answers.is_empty() { Outcome::NoAnswer } else { Outcome::Ok });
                Ok(done)
            }
            Err(Unanswered::Failed(why)) => {
                metering::failed(agent, &call, &why);
                Err(why)
            }
            Err(Unanswered::Threw(thrown, goal)) => {
                metering::threw(&self.context, agent, &goal, &call, &thrown);
                // Boxed, since every call would otherwise be moved with room for it.
                Err(Box::pin(thrown.report(&self.context, agent, &goal, call.destroyed)).await)
            }
        }
    }

    async fn answer(
        &self,
        agent: &AgentHandle,
        rpc: Rpc,
        checked: Checked,
    ) -> Result<Answered, Unanswered> {
        let (writes, term) = match (checked, &rpc.key) {
            // It may have been right for the version that has committed it.
            (Err(why), Some(key)) if matches!(why.code, Code::BadRequest | Code::NotFound) => {
                let earlier = replayed(&agent.space, Some(&receipt(&rpc, key, &[]))).await;
                return Ok(earlier.and_then(Result::ok).ok_or(why)?);
            }
            (checked, _) => checked?,
        };
        crate::acting::log(&self.context, agent, rpc.visitor.as_ref(), &rpc.name).await;
        let receipt = rpc.key.as_ref().filter(|_| writes).map(|key| receipt(&rpc, key, &term));
        if !writes {
            catch_up(&agent.space).await?;
        } else if let Some(earlier) = replayed(&agent.space, receipt.as_ref()).await {
            return Ok(earlier?);
        }
        let context = GoalContext { is_read_only: !writes, ..context_of(rpc.visitor) };
        let goal = Goal {
            kind: if writes { GoalKind::Transact } else { GoalKind::Terms },
            text: GoalText::Typed { name: rpc.name, body: rpc.body },
            receipt: receipt.clone(),
            ..Goal::call(Vec::new(), CHUNK, context)
        };
        let ended = match collect(agent, &goal, agent.solve(&self.context, goal.clone())?).await {
            Ok(done) if !done.answers.is_empty() => return Ok(done),
            Err(why) if self.context.is_stopping() && !why.is_passing() => {
                return Err(stopping().into());
            }
            other => other,
        };
        // A copy of it may have been committed meanwhile, and be the reason.
        replayed(&agent.space, receipt.as_ref()).await.map_or(ended, |earlier| Ok(earlier?))
    }

    /// Returns the answers of a call, and then how they change. The text of each is its JSON.
    pub async fn live_rpc(&self, rpc: Rpc) -> Result<mpsc::Receiver<LiveEvent>, ErrorBody> {
        let agent = self.agent_to_follow(&rpc).await?;
        live::follow(&self.context, &agent, Asked::Typed(rpc.name, rpc.body), rpc.visitor, None)
            .await
    }

    /// Returns the agent of a call, if the caller may have the call solved again and again.
    pub(super) async fn agent_to_follow(&self, rpc: &Rpc) -> Result<AgentHandle, ErrorBody> {
        let (agent, checked) = self.checked(rpc).await?;
        let refusal = || {
            error(
                Code::BadRequest,
                format!(
                    "{} writes, so it cannot be followed: choose an export that only reads",
                    rpc.name
                ),
            )
        };
        if let Some(why) = checked.map_or_else(Some, |(writes, _)| writes.then(refusal)) {
            let call = metering::begin_route(&agent, &rpc.name, Via::Live, Instant::now());
            metering::failed(&agent, &call, &why);
            return Err(why);
        }
        Ok(agent)
    }

    /// Returns the typed exports that a client may call.
    pub async fn routes(
        &self,
        agent: &str,
        visitor: Option<&Visitor>,
    ) -> Result<Vec<RpcRoute>, ErrorBody> {
        let agent = self.loaded_agent(agent, visitor)?;
        switch::wait_for_program(&agent).await?;
        let exports = agent.status.routes();
        let open = exports.routes.iter().filter(|it| is_open_to(&it.1, visitor));
        let routes = open.map(|(signature, export)| {
            let result = exports.result_of(export).filter(|it| is_open_to(&it.1, visitor));
            let result = result.map(|it| it.0.name.clone());
            RpcRoute { name: signature.name.clone(), export: export.clone(), result }
        });
        Ok(routes.collect())
    }

    pub(super) fn loaded_agent(
        &self,
        name: &str,
        visitor: Option<&Visitor>,
    ) -> Result<AgentHandle, ErrorBody> {
        // A user is told of no other agents.
        let unknown = || {
            error(
                Code::NotFound,
                format!(
                    "no agent {name} is available to this caller: check the name, or start the \
                     agent with `synod deploy FILE`"
                ),
            )
        };
        let agent = self
            .agent_for_goal(Some(name), None, scope_of(visitor))
            .map_err(|why| if scope_of(visitor).is_some() { why } else { unknown() })?;
        match agent.side_engines.program() {
            Some(_) => Ok(agent),
            None => Err(error(
                Code::Busy,
                format!("{name} has not started: try again, or see `synod status`"),
            )),
        }
    }

    /// Returns the agent of a call, and what its program says to the call.
    pub(super) async fn checked(&self, rpc: &Rpc) -> Result<(AgentHandle, Checked), ErrorBody> {
        swapped::wait(&self.context, &rpc.agent).await;
        let agent = self.loaded_agent(&rpc.agent, rpc.visitor.as_ref())?;
        let checked = match check(&agent, rpc) {
            Ok(checked) => Ok(checked),
            // It may be right for the version that is being loaded.
            Err(_) => switch::wait_for_program(&agent).await.and_then(|()| check(&agent, rpc)),
        };
        Ok((agent, checked))
    }
}

fn check(agent: &AgentHandle, rpc: &Rpc) -> Checked {
    let (exports, Rpc { agent: of, name, visitor, .. }) = (agent.status.routes(), rpc);
    let Some((signature, route)) = exports.route(name) else {
        let text =
            format!("{of} has no typed export {name}: GET /v1/rpc/{of}/openapi.json lists them");
        return Err(error(Code::NotFound, text));
    };
    if !is_open_to(route, visitor.as_ref()) {
        let text = format!(
            "{name} is not exported to this caller: to(users) opens it to JWTs, to(members) to tokens"
        );
        return Err(error(Code::Forbidden, text));
    }
    if route.writes && visitor.as_ref().is_some_and(|it| !it.may_write) {
        let text = format!("{name} writes, so it needs a token with the role write");
        return Err(error(Code::Forbidden, text).because(Some(Reason::WouldWrite)));
    }
    if rpc.is_webhook() && agent.space.level() < Kind::Delivery.level() {
        return Err(error(
            Code::Busy,
            "webhooks need feature level 3: upgrade all members of the space",
        ));
    }
    let goal = signature.goal(&rpc.body).map_err(|why| error(Code::BadRequest, why))?;
    Ok((route.writes, goal.encode().map_err(|e| error(Code::TooLarge, e.to_string()))?))
}

async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    space.check_reads(Reading::Newest).map_err(|why| why.body())?;
    let text = "no leader has answered in time, so this node may lack recent writes: try again, \
         or use another member";
    space.read_index().await.map(drop).ok_or_else(|| error(Code::NoQuorum, text))
}

/// Keys are those of one caller, who can so neither read the answers of others nor keep their requests out.
fn receipt(rpc: &Rpc, key: &[u8], goal: &[u8]) -> Receipt {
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
async fn replayed(space: &Space, asked: Option<&Receipt>) -> Option<Result<Answered, ErrorBody>> {
    let (kind, key) = (asked?.kind, asked?.key.clone());
    let (receipt, index) = space.read_state_mut(move |state| state.receipt(kind, &key)).await??;
    if kind == Kind::Delivery {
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

async fn collect(
    agent: &AgentHandle,
    goal: &Goal,
    mut events: mpsc::Receiver<SideEvent>,
) -> Result<Answered, Unanswered> {
    let (mut all, mut bytes) = (Answered::default(), 0);
    loop {
        let (answers, end) =
            match events.recv().await.ok_or_else(|| Unanswered::Failed(stopping()))? {
                SideEvent::Answers(answers) => (answers, None),
                SideEvent::End { answers, index, .. } => (answers, Some(index)),
                SideEvent::Output(text) => {
                    // Nobody could tell whose key would have to seal it.
                    if !agent.space.subjects().is_used() {
                        agent.log.output(&text);
                    }
                    continue;
                }
                SideEvent::More => continue,
                SideEvent::Threw { text, term } => {
                    return Err(Unanswered::Threw(Thrown { text, term }, Box::new(goal.clone())));
                }
                SideEvent::Failed(why) => return Err(Unanswered::Failed(why)),
            };
        bytes += answers.iter().map(|it| it.text.len() + 1).sum::<usize>();
        if bytes > MAX_BYTES {
            return Err(Unanswered::Failed(error(
                Code::TooLarge,
                format!("the answers exceed {} MiB: request fewer at a time", MAX_BYTES >> 20),
            )));
        }
        all.answers.extend(answers.into_iter().map(|it| it.text));
        if let Some(index) = end {
            return Ok(Answered { index, ..all });
        }
    }
}
