//! Follows the goals for which workflows wait in `await_until/2`, while this node holds their agent. Each is an activity, so
//! that its end is in the log like any other result.

use super::attempt::Attempts;
use crate::activities::running::{Ended, Running, first_of, open};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use synod_agenda::writer::{RETRY_INTERVAL, Writer};
use synod_agent_core::agenda::Slot;
use synod_core::agenda::{Errand, Queue};
use synod_core::apply::State;
use synod_engine_client::goal::activity::ops_after;
use synod_goals::live;
use synod_term::Term;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{sleep, timeout};

/// The most goals of an agent that are live at a time. The space's limit has to leave room for clients.
const MAX_LIVE: usize = 1024;
/// If there are more, each is live for so long, and then waits for its next turn.
const TURN: Duration = Duration::from_secs(2);
/// The most entries that are taken from the state at a time.
const MAX_NEW: usize = 1024;

/// How the agenda differs from what is being followed.
struct News {
    is_held: bool,
    new: Vec<(Slot, Bytes)>,
    /// Those of the asked entries that are gone.
    gone: Vec<Slot>,
    len: usize,
}

fn news(state: &State, (agent, node): (&str, &str), after: Slot, asked: Vec<Slot>) -> News {
    let none = Queue::new();
    let queue = state.agenda().errands(agent, Errand::Until).unwrap_or(&none);
    let new = queue.range((after.0, after.1 + 1)..).take(MAX_NEW);
    News {
        is_held: state.agents().get(agent).is_some_and(|it| it.holder.as_deref() == Some(node)),
        new: new.filter_map(|slot| Some((*slot, state.planned(slot.1)?))).collect(),
        gone: asked.into_iter().filter(|slot| !queue.contains(slot)).collect(),
        len: queue.len(),
    }
}

pub(crate) async fn run(attempts: &Arc<Attempts>, name: &str) {
    let (space, mut writer, turns) =
        (&attempts.agent.space, Writer::default(), Arc::new(Semaphore::new(MAX_LIVE)));
    // Each task sends once, so the channel is bounded as they are.
    let (mut agenda, (report, mut reports)) = (space.agenda(), mpsc::unbounded_channel());
    let (mut followed, mut ended) =
        (BTreeMap::<Slot, Running>::new(), BTreeMap::<Slot, Ended>::new());
    let (mut last, mut has_many_gone) = ((0, i64::MIN), false);
    loop {
        let seen = agenda.borrow().get(name).map(|it| it.conditions);
        // Asking about all each time would cost each step as much as there are conditions.
        let asked = if has_many_gone {
            followed.keys().copied().collect()
        } else {
            ended.keys().copied().collect()
        };
        let (agent, node) = (name.to_owned(), attempts.context.node.clone());
        let Some(found) =
            space.read_state(move |state| news(state, (&agent, &node), last, asked)).await
        else {
            return;
        };
        found.gone.iter().for_each(|slot| drop(followed.remove(slot)));
        let has_to_wait =
            !found.new.is_empty() && (!found.is_held || space.subjects().lacks_keys());
        let has_more = !has_to_wait && found.new.len() == MAX_NEW;
        for (slot, stored) in found.new.into_iter().filter(|_| !has_to_wait) {
            let (attempts, turns, report) =
                (Arc::clone(attempts), Arc::clone(&turns), report.clone());
            let task = tokio::spawn(async move {
                let space = &attempts.agent.space;
                let ops = match open(space, slot.1, &stored) {
                    Ok(activity) => {
                        follow(&attempts, &turns, &activity.entry.work).await;
                        ops_after(&activity, Ok(Term::EMPTY), space)
                    }
                    Err(removal) => removal,
                };
                drop(report.send((slot, (ops, None))));
            });
            last = slot;
            followed.insert(slot, Running(task));
        }
        has_many_gone = followed.len() > found.len + found.len / 4;
        ended.extend(std::iter::from_fn(|| reports.try_recv().ok()));
        ended.retain(|slot, _| followed.contains_key(slot));
        if !ended.is_empty() {
            writer.commit(space, space.node_session(), first_of(&ended, writer.max)).await;
        } else if !has_more && !has_many_gone {
            tokio::select! {
                _ = agenda.wait_for(|all| all.get(name).map(|it| it.conditions).unwrap_or_default() != seen.unwrap_or_default()) => {}
                one = reports.recv() => ended.extend(one),
                () = sleep(RETRY_INTERVAL), if has_to_wait => {}
            }
        }
    }
}

/// Returns once a goal has an answer or throws. The step of the workflow then solves it again.
async fn follow(attempts: &Attempts, turns: &Semaphore, goal: &Term) {
    let twice = |goal| Term::structure("\\+", [Term::structure("\\+", [goal])]);
    let goal = twice(goal.clone()).encode().unwrap_or_default();
    loop {
        let _turn = turns.acquire().await;
        let Ok(mut answers) =
            live::Condition::new(&attempts.context, &attempts.agent, goal.clone())
        else {
            sleep(TURN).await;
            continue;
        };
        // A turn lasts at least until the goal has been solved once.
        while !(answers.is_solved() && turns.available_permits() == 0) {
            if timeout(TURN, answers.met()).await.is_ok() {
                return;
            }
        }
    }
}
