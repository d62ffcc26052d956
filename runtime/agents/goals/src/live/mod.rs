//! Live answers: a goal is solved again whenever the facts that it has read change, and clients are told what has come and
//! what has gone.
//!
//! Each goal notes the keys that it reads ([`Readers`](synod_core::readers::Readers)), so a change that concerns no goal
//! costs none, and most goals are solved again only in part. Clients with the same goal and credential share its answers. The agents that a goal calls tell what they
//! have read for it.

mod callees;
mod condition;
mod cut_off;
mod goal;
mod in_part;
mod watches;

pub use condition::Condition;
pub use cut_off::is_cut_off;
use cut_off::{CHECK_INTERVAL, Told, catch_up};
use goal::subscribe;
use std::sync::Arc;
use synod_api::{ErrorBody, LiveEvent, Visitor};
use synod_context::subscriptions::answers::News;
use synod_context::subscriptions::goal::Asked;
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::frames::answer_of;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
pub use watches::WatchedGoals;

/// Tells a client of a goal's answers. What changes while it is busy is told as one change.
pub(crate) async fn follow(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: Asked,
    visitor: Option<Visitor>,
    chosen: Option<String>,
) -> Result<mpsc::Receiver<LiveEvent>, ErrorBody> {
    catch_up(&agent.space).await?;
    crate::acting::log(context, agent, visitor.as_ref(), "live query").await;
    let mut subscription = subscribe(context, agent, goal, visitor)?;
    let mut next = match subscription.next().await {
        Some(News::Error(why)) => return Err(why),
        first => first.map(|news| event(news, chosen)),
    };
    let (sender, receiver) = mpsc::channel(1);
    let (space, mut told) = (agent.space.clone(), Told::default());
    tokio::spawn(async move {
        loop {
            let own = next.inspect(|event| told.note(event));
            for event in own.into_iter().chain(told.due(&space)) {
                if sender.send(event).await.is_err() {
                    return;
                }
            }
            next = tokio::select! {
                news = subscription.next() => match news {
                    Some(news) => Some(event(news, None)),
                    None => return,
                },
                () = sleep(CHECK_INTERVAL) => None,
                () = sender.closed() => return,
            };
        }
    });
    Ok(receiver)
}

/// Waits for the first answers of a goal, and returns their texts and their index. Returns none once the node is cut off.
pub(crate) async fn first(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: Asked,
    visitor: Option<Visitor>,
) -> Result<(Vec<String>, u64), ErrorBody> {
    let mut subscription = subscribe(context, agent, goal, visitor)?;
    loop {
        match timeout(CHECK_INTERVAL, subscription.next()).await {
            Ok(Some(News::Change { index, added, .. })) if !added.is_empty() => {
                return Ok((added.into_iter().map(|it| it.text).collect(), index));
            }
            Ok(Some(News::Error(why))) => return Err(why),
            Ok(None) => return Err(synod_api::stopping()),
            Err(_) if is_cut_off(&agent.space) => return Ok((Vec::new(), 0)),
            _ => {}
        }
    }
}

fn event(news: News, agent: Option<String>) -> LiveEvent {
    let texts = |found: Vec<_>| found.into_iter().map(answer_of).collect();
    match news {
        News::Change { index, added, removed } => {
            LiveEvent::Change { index, added: texts(added), removed: texts(removed), agent }
        }
        News::Error(why) => LiveEvent::Error(why),
    }
}
