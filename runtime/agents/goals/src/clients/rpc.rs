//! Calls of typed exports.

use super::call::Calls;
use super::call::{Answered, Rpc, route_for};
use super::choice::agent_for_goal;
use super::heads::has_clause_for;
use super::receipts::replayed;
use crate::side::swapped;
use crate::side::switch;
use crate::thrown::Thrown;
use crate::{live, metering};
use std::time::Instant;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, ExportInfo, LiveEvent, Visitor, error};
use synod_context::AgentHandle;
use synod_context::agent::exports::is_open_to;
use synod_context::agent::meter::{Outcome, Via};
use synod_context::subscriptions::goal::Asked;
use synod_engine_client::goal::{Goal, GoalContext, SideEvent, context_of, scope_of};
use synod_prolog::frame::{GoalKind, GoalText};
use synod_space::{Reading, Space};
use tokio::sync::mpsc;

/// Bytes of all answers of a call, at most.
const MAX_BYTES: usize = 16 << 20;
/// The answers that an engine finds without being asked for more.
const CHUNK: u32 = 1024;

/// Whether a call writes and its encoded goal, or what is wrong with the call.
type Checked = Result<(bool, Vec<u8>), ErrorBody>;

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
    /// Its engine has ended at a limit.
    Overran(ErrorBody, Box<Goal>),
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
        matches!(self, Self::Failed(why) | Self::Overran(why, _) if why.code.status() >= 500)
    }
}

impl Calls {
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
        let delivered = checked.as_ref().ok().filter(|_| rpc.is_webhook()).map(|it| it.1.clone());
        match self.answer(agent, rpc, checked).await {
            Ok(done)
                if done.answers.is_empty() && Box::pin(has_clause_for(agent, delivered)).await =>
            {
                let why = "a clause has matched the delivery, and then failed";
                metering::fail_export(agent, &call, why);
                Err(error(Code::Threw, why))
            }
            Ok(done) => {
                call.end(if done.answers.is_empty() { Outcome::NoAnswer } else { Outcome::Ok });
                Ok(done)
            }
            Err(Unanswered::Failed(why)) => {
                metering::failed(agent, &call, &why);
                Err(why)
            }
            Err(Unanswered::Overran(why, goal)) => {
                metering::overran(&self.context, agent, &goal, &call, &why);
                Err(why)
            }
            Err(Unanswered::Threw(thrown, goal)) => {
                metering::threw(&self.context, agent, &goal, &call, &thrown);
                // Boxed, since every call would otherwise be moved with room for it.
                Err(Box::pin(thrown.report(&self.context, agent, &goal, call.destroyed)).await)
            }
        }
    }

    #[expect(clippy::result_large_err, reason = "it is moved once, when a call fails")]
    async fn answer(
        &self,
        agent: &AgentHandle,
        rpc: Rpc,
        checked: Checked,
    ) -> Result<Answered, Unanswered> {
        let (writes, term) = match (checked, &rpc.key) {
            // It may have been right for the version that has committed it.
            (Err(why), Some(key)) if matches!(why.code, Code::BadRequest | Code::NotFound) => {
                let earlier =
                    replayed(&agent.space, Some(&self.receipt(agent, &rpc, key, &[]).await?)).await;
                return Ok(earlier.and_then(Result::ok).ok_or(why)?);
            }
            (checked, _) => checked?,
        };
        crate::acting::log(&self.context, agent, rpc.visitor.as_ref(), &rpc.name).await;
        let receipt = match rpc.key.as_ref().filter(|_| writes) {
            Some(key) => Some(self.receipt(agent, &rpc, key, &term).await?),
            None => None,
        };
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
        match replayed(&agent.space, receipt.as_ref()).await {
            Some(earlier) => Ok(earlier?),
            None => ended,
        }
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
        let agent = agent_for_goal(&self.context, Some(name), None, scope_of(visitor))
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
    let exports = agent.status.routes();
    let (signature, route) = route_for(&exports, rpc)?;
    let goal = match rpc.is_webhook() {
        true => signature.goal(&rpc.body),
        false => signature.goal_unless_misspelt(&rpc.body),
    };
    let goal = goal.map_err(|why| error(Code::BadRequest, why))?;
    Ok((route.writes, goal.encode().map_err(|e| error(Code::TooLarge, e.to_string()))?))
}

async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    space.check_reads(Reading::Newest).map_err(|why| why.body())?;
    let text = "no leader has answered in time, so this node may lack recent writes: try again, \
         or use another member";
    space.read_index().await.map(drop).ok_or_else(|| error(Code::NoQuorum, text))
}

#[expect(clippy::result_large_err, reason = "it is moved once, when a call fails")]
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
                SideEvent::Failed(why) if crate::places::is_of_limit(&why) => {
                    return Err(Unanswered::Overran(why, Box::new(goal.clone())));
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
