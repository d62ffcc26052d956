//! Solves one live goal again whenever it has to be.

use super::callees::Callees;
use super::in_part::{Ground, InPart};
use crate::thrown::Thrown;
use futures_util::FutureExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_api::{Code, ErrorBody, Visitor, error};
use synod_context::subscriptions::answers::{Answers, Subscription, difference};
use synod_context::subscriptions::goal::{Asked, LiveGoal, Name};
use synod_context::subscriptions::readers::SpaceGoals;
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::reads::{MAX_KEYS, Reads};
use synod_engine_client::goal::{Goal, SideEvent, context_of, scope_of};
use synod_net::Rights;
use synod_prolog::frame::{Answer, GoalKind, GoalText, KnownPasses};
use tokio::time::{Instant, sleep_until};

/// The maximum number of answers, since a change may have all of them found again.
const MAX_ANSWERS: usize = 10_000;
/// The maximum size of their text, in bytes.
const MAX_BYTES: usize = 4 << 20;
/// The answers that an engine finds without being asked for more.
const MAX_CHUNK: u32 = 1024;
/// How often a goal is solved of whose changes nothing tells: one that has failed, or has asked the node or another space.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause after a goal was solved.
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// How many of the first runs of a goal have no pause after them if they find no answer, since a caller may be waiting for one.
const PROMPT_RUNS: u64 = 4;

/// The answers. `index` is that of the facts, as far as it is known.
struct Solution {
    answers: Result<Arc<[Answer]>, ErrorBody>,
    index: u64,
}

/// An error that is in the agent's log: its outline, and what the user was told. A failing goal is solved again every
/// [`POLL_INTERVAL`], and each run would otherwise get a line and an id of its own.
type Logged = Option<(String, ErrorBody)>;

/// Returns a subscription to the answers of an agent's goal.
pub(super) fn subscribe(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: Asked,
    visitor: Option<Visitor>,
) -> Result<Subscription, ErrorBody> {
    let name = Name { agent: agent.definition.name.clone(), goal, visitor };
    context.live.subscribe(&agent.space, name, |goal, goals| {
        tokio::spawn(Keeper { goal }.keep(Arc::clone(context), goals));
    })
}

/// The task of a live goal.
struct Keeper {
    goal: Arc<LiveGoal>,
}

impl Keeper {
    /// Keeps the answers up to date as long as somebody is told of them.
    async fn keep(self, context: Arc<Context>, goals: Arc<SpaceGoals>) {
        let (mut logged, mut callees) = (None, Callees::default());
        let mut in_part = None;
        for run in 0.. {
            let started = Instant::now();
            // What has changed until now is read.
            let _ = self.goal.changed.notified().now_or_never();
            let applied = goals.space.feed().applied();
            let reads = Arc::new(Reads::default());
            let solved = tokio::select! {
                solved = self.renew(&context, &goals, &reads, &mut logged, &mut in_part) => solved,
                () = self.goal.solved.closed() => if goals.forget(&self.goal) { return } else { None },
            };
            let Some((Solution { answers, index }, is_whole)) = solved else { continue };
            let is_prompt = run < PROMPT_RUNS && answers.as_ref().is_ok_and(|it| it.is_empty());
            let has_failed = answers.is_err();
            logged = logged.filter(|_| has_failed);
            self.tell(index, answers);
            self.goal.seen.send_replace(applied);
            let sources = reads.sources(MAX_KEYS);
            // Of a callee it is only known that its facts were no older than this node's.
            let oldest = if sources.callees.is_empty() { index } else { index.min(applied) };
            goals.note(&self.goal, sources.readings(), oldest, is_whole);
            callees.set(&context, &goals, sources.callees);
            // A goal whose facts change all the time leaves half of the time to others.
            let next = Instant::now() + started.elapsed().min(MAX_PAUSE);
            let changed = async {
                tokio::select! {
                    () = self.goal.changed.notified() => {}
                    () = callees.changed() => {}
                }
                if !is_prompt {
                    sleep_until(next).await;
                }
            };
            let polled = async {
                match has_failed || sources.needs_polling {
                    true => sleep_until(next + POLL_INTERVAL).await,
                    false => std::future::pending().await,
                }
            };
            tokio::select! {
                () = changed => {}
                () = polled => {}
                () = self.goal.solved.closed() => if goals.forget(&self.goal) { return },
                () = context.wait_for_stop() => return,
            }
        }
    }

    fn tell(&self, index: u64, found: Result<Arc<[Answer]>, ErrorBody>) {
        self.goal.solved.send_if_modified(|solved| match found {
            Ok(all) => {
                let is_same = solved.answers.as_ref().is_some_and(|before| {
                    let (added, removed) = difference(&before.all, &all);
                    added.is_empty() && removed.is_empty()
                });
                // The end of an error is told with its own index, also if the answers are the old ones.
                let is_news = solved.error.take().is_some() || !is_same;
                if is_news {
                    solved.answers = Some(Arc::new(Answers { index, all }));
                }
                is_news
            }
            Err(why) => solved.error.replace(why.clone()) != Some(why),
        });
    }

    fn rights(&self) -> Rights {
        Rights::Own.within(scope_of(self.goal.name.visitor.as_ref()).cloned())
    }

    /// Returns the agent, if it runs. One of its name may have been started in another space.
    fn agent(&self, context: &Context) -> Option<AgentHandle> {
        let agent = context.agent(&self.goal.name.agent);
        agent.filter(|agent| agent.status.is_alive() && self.rights().cover(&agent.space))
    }

    /// Solves the goal, and tells whether that was done for all of it. `None` if a part was not enough: the passes are dropped
    /// then, as they are if this is cancelled.
    async fn renew(
        &self,
        context: &Arc<Context>,
        goals: &SpaceGoals,
        reads: &Arc<Reads>,
        logged: &mut Logged,
        in_part: &mut Option<InPart>,
    ) -> Option<(Solution, bool)> {
        let ground = || self.agent(context).as_ref().map(Ground::of);
        let ((written, at), before) = (goals.take_written(&self.goal), ground());
        let part = in_part.take().and_then(|it| Some((it.known(&written?, before?)?, it)));
        let (known, part) = part.unzip();
        let Solution { answers, index } =
            self.solve(context, goals, reads, logged, (known, at)).await;
        let told = reads.replace_passes(None);
        let Some(part) = part else {
            *in_part = told.and_then(|it| InPart::new(*it, answers.as_ref().ok()?, before?));
            return Some((Solution { answers, index }, true));
        };
        let since = goals.written_through(&self.goal, index)?;
        let joined = part.join(*told?, &answers.ok()?, &since, ground()?)?;
        let all = joined.answers();
        *in_part = Some(fits(all.len(), all.iter().map(size).sum()).then_some(joined)?);
        Some((Solution { answers: Ok(all), index }, false))
    }

    /// Solves the goal without its known passes, on facts that have reached an index.
    async fn solve(
        &self,
        context: &Arc<Context>,
        goals: &SpaceGoals,
        reads: &Arc<Reads>,
        logged: &mut Logged,
        (known, at_least): (Option<KnownPasses>, u64),
    ) -> Solution {
        let index = goals.space.feed().applied();
        let failed = |why| Solution { answers: Err(why), index };
        let Some(agent) = self.agent(context) else {
            return failed(error(
                Code::Stopped,
                format!("the agent {} is not running", self.goal.name.agent),
            ));
        };
        let text = match &self.goal.name.goal {
            Asked::Text(text) => GoalText::Text { text: text.clone() },
            Asked::Typed(name, body) => GoalText::Typed { name: name.clone(), body: body.clone() },
            Asked::Term(term) => GoalText::Term { term: term.clone() },
        };
        let asked = context_of(self.goal.name.visitor.clone());
        let mut goal =
            Goal { kind: GoalKind::Live, text, ..Goal::call(Vec::new(), MAX_CHUNK, asked) };
        goal.report_reads(Arc::clone(reads));
        (goal.context.known, goal.context.at_least) = (known.map(Arc::new), at_least);
        agent.side_engines.live_solved.fetch_add(1, Ordering::Relaxed);
        let destroyed = agent.space.subjects().destroyed();
        let mut events = match agent.solve(context, goal.clone()) {
            Ok(events) => events,
            Err(why) => return failed(why),
        };
        let (mut answers, mut bytes) = (Vec::new(), 0);
        loop {
            let (found, end) = match events.recv().await {
                Some(SideEvent::Answers(found)) => (found, None),
                Some(SideEvent::End { answers, index, .. }) => (answers, Some(index)),
                Some(SideEvent::Output(_) | SideEvent::More) => continue,
                Some(SideEvent::Threw { text, term }) => {
                    let why = match self.goal.name.goal {
                        Asked::Typed(..) => {
                            report_once(
                                Thrown { text, term },
                                logged,
                                context,
                                &agent,
                                &goal,
                                destroyed,
                            )
                            .await
                        }
                        _ => error(Code::Threw, text),
                    };
                    return failed(why);
                }
                Some(SideEvent::Failed(why)) => {
                    return failed(why);
                }
                None => return failed(synod_api::stopping()),
            };
            bytes += found.iter().map(size).sum::<usize>();
            answers.extend(found);
            if !fits(answers.len(), bytes) {
                let text = format!(
                    "a live goal can have at most {MAX_ANSWERS} answers, of {} MiB in total: \
                     narrow the goal",
                    MAX_BYTES >> 20
                );
                return failed(error(Code::TooLarge, text));
            }
            if let Some(index) = end {
                return Solution { answers: Ok(answers.into()), index };
            }
        }
    }
}

/// Returns the error for what a typed call has thrown, which stays the same while the call fails in the same way.
async fn report_once(
    thrown: Thrown,
    logged: &mut Logged,
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: &Goal,
    destroyed: u64,
) -> ErrorBody {
    let outline = thrown.outline();
    if let Some((_, why)) = logged.as_ref().filter(|it| outline.as_ref() == Some(&it.0)) {
        return why.clone();
    }
    let why = thrown.report(context, agent, goal, destroyed).await;
    *logged = outline.filter(|_| why.id.is_some()).map(|it| (it, why.clone()));
    why
}

fn size(answer: &Answer) -> usize {
    answer.text.len() + answer.term.as_ref().map_or(0, Vec::len)
}

fn fits(answers: usize, bytes: usize) -> bool {
    answers <= MAX_ANSWERS && bytes <= MAX_BYTES
}
