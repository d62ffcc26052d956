//! One attempt of an activity: an HTTP request, or a goal in a side engine.

use super::span::AttemptSpan;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_agent_core::agenda::{Activity, Answered, Failed};
use synod_agent_core::goals::Share;
use synod_api::{ErrorBody, Scope};
use synod_context::{AgentHandle, Context};
use synod_core::agenda::{Entry, WORKFLOW};
use synod_core::command::Op;
use synod_engine_client::goal::activity::ops_after;
use synod_engine_client::goal::{Goal, GoalContext, SideEvent};
use synod_engine_client::outside_calls::{CallUnderWay, Caller};
use synod_http::{Answer, Failure, Request};
use synod_net::Rights;
use synod_programs::errors::system_error;
use synod_prolog::activity::{MAX_GOALS, attempt_goal, http_in};
use synod_space::spans;
use synod_term::{Term, shape};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, timeout};

/// How often the agent's log tells of a failed attempt, at most.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// What the attempts of an agent share.
pub(crate) struct Attempts {
    pub(crate) context: Arc<Context>,
    pub(crate) agent: AgentHandle,
    goals: Semaphore,
    answered: Mutex<Answered>,
    quiet_until: Mutex<Instant>,
}

impl Attempts {
    pub(crate) fn new(context: &Arc<Context>, agent: &AgentHandle) -> Self {
        let (goals, quiet_until) = (Semaphore::new(MAX_GOALS as usize), Mutex::new(Instant::now()));
        let answered = Mutex::default();
        Self { context: Arc::clone(context), agent: agent.clone(), goals, answered, quiet_until }
    }

    /// Makes an attempt when it is its turn. Returns what is to be committed, and what keeps an orderly stop waiting for that.
    /// `is_inherited` says that the activity was pending when this node took the agent over. After a `withdrawal`, an activity
    /// that would have to wait for its turn ends instead.
    pub(crate) async fn make(
        &self,
        activity: Activity,
        is_inherited: bool,
        withdrawal: &Notify,
    ) -> (Vec<Op>, Option<CallUnderWay>) {
        let (activity, space) = (Arc::new(activity), &self.agent.space);
        let span = AttemptSpan::begin(&self.agent, &activity).await;
        let id = span.as_ref().map(AttemptSpan::id);
        let tried = self.try_once(&activity, is_inherited, withdrawal);
        let tried = match id {
            Some(id) => Box::pin(spans::CURRENT.scope(id, tried)).await,
            None => tried.await,
        };
        let Some((outcome, call)) = tried else {
            return (ops_after(&activity, Err(Failed::not_begun()), space), None);
        };
        if let Some(span) = span {
            span.end(outcome.is_err());
        }
        if let Err(failed) = &outcome {
            // The node has broken it off, which must not count as the work's failure.
            if self.context.is_stopping() {
                std::future::pending::<()>().await;
            }
            self.report(&activity, failed);
        }
        let mut ops = ops_after(&activity, outcome, space);
        ops.extend(spans::note(id));
        (ops, call)
    }

    /// Returns `None` if the activity is withdrawn before its turn.
    async fn try_once(
        &self,
        activity: &Arc<Activity>,
        is_inherited: bool,
        withdrawal: &Notify,
    ) -> Option<(Result<Term, Failed>, Option<CallUnderWay>)> {
        let options = &self.agent.definition.options;
        let request =
            http_in(&activity.entry.work).map(|(url, options)| Request::read(url, options));
        Some(match request {
            // It may be left over from the session of somebody else, and a toplevel has no sandbox.
            _ if options.toplevel => {
                let why = "a toplevel runs no activities: use `synod run`".to_owned();
                (Err(Failed::permanent(system_error(why))), None)
            }
            Some(Err(why)) => (Err(Failed::permanent(why)), None),
            Some(Ok(request)) => {
                unless(withdrawal, self.wait_for_host(activity, &request)).await?;
                self.request(activity, request, is_inherited).await
            }
            None => {
                let Entry { owner, key, .. } = &activity.entry;
                let queue = format!(
                    "{owner} {:?}",
                    of_workflow(key).map_or(key, |(_, what)| what).functor()
                );
                let turn = self.wait_for_rate(activity, queue, self.goals.acquire());
                let _turn = unless(withdrawal, turn).await?;
                self.attempt(activity, self.solve(activity)).await
            }
        })
    }

    /// Waits until an activity keeps its `rate` among those of the lane with this name, and then for `also`.
    async fn wait_for_rate<T>(
        &self,
        activity: &Activity,
        lane: String,
        also: impl Future<Output = T>,
    ) -> T {
        match activity.policy.interval {
            0 => also.await,
            interval => self.context.paces.lane(lane, interval).take_turn(also).await,
        }
    }

    async fn wait_for_host(&self, activity: &Activity, request: &Request) {
        let host = self.context.paces.of_host(request.place());
        self.wait_for_rate(activity, request.place(), host.take_turn(async {})).await;
    }

    async fn attempt(
        &self,
        activity: &Activity,
        work: impl Future<Output = Result<Term, Failed>>,
    ) -> (Result<Term, Failed>, Option<CallUnderWay>) {
        let call = self.agent.outside_calls.begin(Caller::Attempt).await;
        self.agent.status.attempts.fetch_add(1, Ordering::Relaxed);
        let outcome = timeout(Duration::from_micros(activity.policy.timeout), work).await;
        (outcome.unwrap_or_else(|_| Err(Failed::transient(Term::atom("timeout")))), Some(call))
    }

    async fn request(
        &self,
        activity: &Activity,
        request: Request,
        is_inherited: bool,
    ) -> (Result<Term, Failed>, Option<CallUnderWay>) {
        let request = request.with_idempotency_key(&format!("{:032x}", activity.id()));
        let request =
            request.with_traceparent(spans::current().map(|it| it.to_string()).unwrap_or_default());
        let may_run = self.answered.lock().may_run(activity, is_inherited);
        let mut pauses = activity.conflict_pauses().filter(|_| may_run);
        loop {
            let (mut is_open_conflict, mut status) = (false, None);
            let send = async {
                let answer = synod_context::http::send(&self.context, &self.agent, &request).await;
                answer.and_then(Answer::success).map_err(|it| {
                    (is_open_conflict, status) = (it.is_open_conflict, it.status);
                    failed(activity, it)
                })
            };
            let ended = self.attempt(activity, send).await;
            let Some(pause) = pauses.next().filter(|_| is_open_conflict) else {
                if ended.0.as_ref().is_err_and(|it| it.retry_after.is_some()) {
                    self.answered.lock().note(activity, may_run, status);
                }
                return ended;
            };
            // An orderly stop need not wait for the pause.
            drop(ended);
            sleep(pause).await;
            self.wait_for_host(activity, &request).await;
        }
    }

    async fn solve(&self, activity: &Arc<Activity>) -> Result<Term, Failed> {
        let broken = |why: ErrorBody| Failed::transient(system_error(why.message));
        let work = attempt_goal(
            activity.entry.work.clone(),
            activity.origin_of_work(),
            activity.policy.commit,
        );
        // Any member of the space may have started it.
        let space = self.agent.space.name().to_owned();
        let rights = Rights::Own.within(Some(Scope { space, agent: None }));
        // An empty list says that the goal has secrets, and not where.
        let secrets = activity.is_secret().then(|| Term::EMPTY.encode().ok()).flatten();
        let context = GoalContext {
            share: Share::named("activities"),
            secrets: secrets.unwrap_or_default(),
            ..GoalContext::of(None, rights)
        };
        let goal = Goal::call(work.encode().unwrap_or_default(), 1, context);
        let goal = Goal { limit: Some(1), activity: Some(Arc::clone(activity)), ..goal };
        let mut events = self.agent.solve(&self.context, goal).map_err(broken)?;
        let mut answers = Vec::new();
        loop {
            match events.recv().await.ok_or_else(|| broken(synod_api::stopping()))? {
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
        let (mut quiet_until, now) = (self.quiet_until.lock(), Instant::now());
        if *quiet_until <= now {
            *quiet_until = now + LOG_INTERVAL;
            let what = match (activity.is_sealed, of_workflow(&activity.entry.key)) {
                (true, _) => format!("an encrypted activity failed: {}", failed.outline()),
                (_, Some((key, _))) => {
                    format!("an activity of the workflow {key} failed: {}", failed.text())
                }
                _ => {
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

async fn unless<T>(withdrawal: &Notify, turn: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        turn = turn => Some(turn),
        () = withdrawal.notified() => None,
    }
}

fn failed(activity: &Activity, failure: Failure) -> Failed {
    let may_pass = match (failure.status, &activity.policy.retry_on) {
        (Some(status), Some(retried)) => retried.contains(&status),
        // A standby may lack a grant, which its owner can add, or the next node has.
        _ => failure.is_transient || failure.why.predicate() == Some(("not_allowed", 1)),
    };
    let retry_after = may_pass.then(|| failure.retry_after.unwrap_or_default());
    Failed { why: failure.why, retry_after }
}

/// Returns the workflow and the wait that the key of an activity names, if it does.
fn of_workflow(key: &Term) -> Option<(&Term, &Term)> {
    key.parts().nth(1).zip(key.parts().nth(2)).filter(|_| key.predicate() == Some((WORKFLOW, 3)))
}
