//! One attempt of an activity: an HTTP request, or a goal in a side engine.

use crate::context::{AgentHandle, Context};
use crate::errors::system_error;
use crate::goal::{Goal, SideEvent};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use synod_agent_core::agenda::{Activity, Failed};
use synod_api::{ErrorBody, Scope, lock};
use synod_core::command::Op;
use synod_net::Rights;
use synod_prolog::activity::{MAX_GOALS, http_in};
use synod_term::{Term, shape};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// How often the agent's log tells of a failed attempt, at most.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// What the attempts of an agent share.
pub(super) struct Attempts {
    pub(super) context: Arc<Context>,
    pub(super) agent: AgentHandle,
    goals: Semaphore,
    quiet_until: Mutex<Instant>,
}

impl Attempts {
    pub(super) fn new(context: &Arc<Context>, agent: &AgentHandle) -> Self {
        let (goals, quiet_until) = (Semaphore::new(MAX_GOALS as usize), Mutex::new(Instant::now()));
        Self { context: Arc::clone(context), agent: agent.clone(), goals, quiet_until }
    }

    /// Returns what is to be committed.
    pub(super) async fn make(&self, activity: &Activity) -> Vec<Op> {
        let (work, limit) = (&activity.entry.work, Duration::from_micros(activity.policy.timeout));
        self.agent.status.attempts.fetch_add(1, Ordering::Relaxed);
        let outcome = match http_in(work) {
            // It may be left over from the session of somebody else, and a toplevel has no sandbox.
            _ if self.agent.definition.options.toplevel => {
                let why = "a toplevel runs no activities: use `synod run`".to_owned();
                Ok(Err(Failed::permanent(system_error(why))))
            }
            Some((url, options)) => timeout(limit, self.request(url, options, activity.id())).await,
            None => {
                let _turn = self.goals.acquire().await;
                timeout(limit, self.solve(activity)).await
            }
        };
        let outcome = outcome.unwrap_or_else(|_| Err(Failed::transient(Term::atom("timeout"))));
        if let Err(failed) = &outcome {
            // The node has broken it off, which must not count as the work's failure.
            if self.context.is_stopping() {
                std::future::pending::<()>().await;
            }
            self.report(activity, failed);
        }
        let space = &self.agent.space;
        let outcome = match outcome {
            outcome if space.keeps_spellings() => outcome,
            Ok(value) => Ok(value.normalized()),
            Err(failed) => Err(Failed { why: failed.why.normalized(), ..failed }),
        };
        activity.end(outcome, space.time())
    }

    async fn request(&self, url: &Term, options: &Term, id: u128) -> Result<Term, Failed> {
        let key = format!("{id:032x}");
        crate::http::attempt(&self.context, &self.agent, url, options, &key).await.map_err(|it| {
            // A standby may lack a grant, which its owner can add, or the next node has.
            let may_pass = it.is_transient || it.why.predicate() == Some(("not_allowed", 1));
            let retry_after = may_pass.then(|| it.retry_after.unwrap_or_default());
            Failed { why: it.why, retry_after }
        })
    }

    async fn solve(&self, activity: &Activity) -> Result<Term, Failed> {
        let broken = |why: ErrorBody| Failed::transient(system_error(why.message));
        let goal = Goal::call(activity.entry.work.encode().unwrap_or_default(), 1, 0);
        // Any member of the space may have started it.
        let space = self.agent.space.name().to_owned();
        let rights = Rights::Own.within(Some(Scope { space, agent: None }));
        let mut events = self
            .agent
            .solve(&self.context, Goal { limit: Some(1), rights, ..goal })
            .map_err(broken)?;
        let mut answers = Vec::new();
        loop {
            match events.recv().await.ok_or_else(|| broken(crate::stopping()))? {
                SideEvent::Output(bytes) if !activity.is_sealed => self.agent.log.output(&bytes),
                SideEvent::Output(_) | SideEvent::More => {}
                SideEvent::Answers(some) => answers.extend(some),
                SideEvent::End { answers: last, .. } => {
                    let answer = answers.into_iter().chain(last).next().and_then(|it| it.term);
                    let goal =
                        answer.and_then(|it| Term::decode_spelled(shape::argument(&it, 1)?).ok());
                    return goal.ok_or_else(|| Failed::permanent(Term::atom("failed")));
                }
                SideEvent::Threw { text, term } => {
                    let ball = term.and_then(|it| Term::decode_spelled(&it).ok());
                    return Err(Failed::transient(ball.unwrap_or_else(|| system_error(text))));
                }
                SideEvent::Failed(why) => return Err(broken(why)),
            }
        }
    }

    fn report(&self, activity: &Activity, failed: &Failed) {
        let count = 1 + self.agent.status.failed_attempts.fetch_add(1, Ordering::Relaxed);
        let (mut quiet_until, now) = (lock(&self.quiet_until), Instant::now());
        if *quiet_until <= now {
            *quiet_until = now + LOG_INTERVAL;
            let what = match activity.is_sealed {
                true => "an activity about a subject failed".to_owned(),
                false => {
                    format!("the activity {} failed: {}", activity.entry.key, failed.text())
                }
            };
            let line = format!(
                "{what} (failed attempts so far: {count}; `synod pending` lists the activities \
                 that will be retried)"
            );
            self.agent.log.line("warning", &line);
        }
    }
}
