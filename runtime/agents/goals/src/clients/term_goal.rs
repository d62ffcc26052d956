//! Goals whose answers are taken as terms, in chunks.

use super::choice::agent_for_goal;
use super::goals::{Goals, SolveKind, check_elsewhere};
use futures_util::future::BoxFuture;
use std::collections::VecDeque;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, GoalRequest, Solved, error};
use synod_engine_client::goal::step::Step;
use synod_engine_client::goal::{Goal, SideEvent, scope_of};
use synod_prolog::frame::{Answer, GoalKind};
use synod_remote::call as remote;
use synod_remote::call::{RemoteGoal, locate};
use synod_term::Term;
use tokio::sync::mpsc;

/// A goal that is being solved. Dropping it ends the goal.
pub struct TermGoal {
    events: mpsc::Receiver<SideEvent>,
    step: Arc<Step>,
    waiting: VecDeque<Solved>,
}

impl Goals {
    /// Solves a query where its agent runs, on this node or another one. It waits after each `chunk` of answers.
    pub fn solve_in_chunks(
        &self,
        request: GoalRequest,
        chunk: u32,
    ) -> BoxFuture<'_, Result<TermGoal, ErrorBody>> {
        Box::pin(async move {
            let (agent, space) = (request.agent.clone(), request.space.clone());
            let scope = scope_of(request.visitor.as_ref());
            let here = agent_for_goal(&self.context, agent.as_deref(), space.as_deref(), scope);
            if here.is_err() {
                check_elsewhere(&request)?;
            }
            let (goal, step) = (self.prepare(SolveKind::Query, request)?, Arc::default());
            let (kind, chunk) = (GoalKind::Terms, chunk.max(1));
            let goal = Goal { kind, chunk, step: Some(Arc::clone(&step)), ..goal };
            let events = match (here, agent) {
                (Ok(here), _) => here.solve(&self.context, goal)?,
                (Err(unknown), None) => return Err(unknown),
                (Err(unknown), Some(agent)) => {
                    let found =
                        locate(&self.context.peers, &agent, space.as_deref(), &goal.context.rights)
                            .await;
                    let remote = RemoteGoal { agent, space, goal };
                    remote::solve(&self.context.peers, found.ok_or(unknown)?, remote)
                }
            };
            Ok(TermGoal { events, step, waiting: VecDeque::new() })
        })
    }
}

impl TermGoal {
    /// Returns what came next. `None` after the end.
    pub async fn next(&mut self) -> Option<Solved> {
        loop {
            if let Some(term) = self.waiting.pop_front() {
                return Some(term);
            }
            let last = match self.events.recv().await? {
                SideEvent::Answers(answers) => {
                    self.waiting.extend(answers.into_iter().map(answer_of));
                    continue;
                }
                SideEvent::Output(bytes) => {
                    Solved::Output(String::from_utf8_lossy(&bytes).into_owned())
                }
                SideEvent::More => Solved::More,
                SideEvent::End { answers, .. } => {
                    self.waiting.extend(answers.into_iter().map(answer_of));
                    Solved::End
                }
                SideEvent::Threw { text, term } => Solved::Threw {
                    text,
                    term: term.and_then(|term| Term::decode_spelled(&term).ok()),
                },
                SideEvent::Failed(why) => Solved::Failed(why),
            };
            self.waiting.push_back(last);
        }
    }

    /// Requests more answers.
    pub fn more(&self) {
        self.step.resume();
    }
}

fn answer_of(answer: Answer) -> Solved {
    let mut values = Vec::with_capacity(answer.bindings.len());
    for binding in answer.bindings {
        match binding.term.and_then(|term| Term::decode_spelled(&term).ok()) {
            Some(term) => values.push((binding.name, term)),
            None => {
                let why = format!("the value of {} is cyclic or too large", binding.name);
                return Solved::Failed(error(Code::TooLarge, why));
            }
        }
    }
    Solved::Answer(values)
}
