//! Runs the activities of an agent, while this node holds it.

use super::attempt::Attempts;
use super::writer::{RETRY_INTERVAL, Writer, sleep_towards};
use crate::agent::outside_calls::CallUnderWay;
use crate::context::{AgentHandle, Context};
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_agent_core::agenda::{Activity, Due, MAX_TAKEN_BYTES, Slot, due_activities};
use synod_core::command::Op;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// What is to be committed after an attempt, and what keeps an orderly stop waiting until then.
type Ended = (Vec<Op>, Option<CallUnderWay>);

/// A task that ends when this is dropped.
pub(crate) struct Running(JoinHandle<()>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Begins to run them. `name` is the agent's in the space.
pub(crate) fn start(context: &Arc<Context>, agent: &AgentHandle, name: &str) -> Running {
    Running(tokio::spawn(run(Arc::new(Attempts::new(context, agent)), name.to_owned())))
}

async fn run(attempts: Arc<Attempts>, name: String) {
    let (space, mut writer) = (&attempts.agent.space, Writer::new());
    // Each attempt sends once, so the channel is bounded as they are.
    let (mut agenda, (report, mut reports)) = (space.agenda(), mpsc::unbounded_channel());
    let (mut begun, mut ended) = (BTreeMap::<Slot, Running>::new(), BTreeMap::<Slot, Ended>::new());
    let mut is_inherited = true;
    loop {
        let (seen, now) = (agenda.borrow().get(&name).copied(), space.time());
        let (agent, node) = (name.clone(), attempts.context.node.clone());
        let slots = begun.keys().copied().collect();
        let look = space.read_state(move |state| {
            let holder = state.agents().get(&agent).and_then(|it| it.holder.as_ref());
            (holder == Some(&node), due_activities(state, &agent, now, &slots))
        });
        let Some((is_held, Due { begin, gone, next })) = look.await else { return };
        gone.iter().for_each(|slot| drop(begun.remove(slot)));
        // Without the keys, what is sealed would look as if it was forgotten.
        let has_to_wait = !begin.is_empty() && (!is_held || space.subjects().lacks_keys());
        for (slot, stored) in begin.into_iter().filter(|_| !has_to_wait) {
            let keys = space.subjects().is_used().then(|| space.subjects().get());
            let (attempts, report) = (Arc::clone(&attempts), report.clone());
            let task = tokio::spawn(async move {
                let ended = match Activity::open(slot.1, &stored, keys) {
                    Ok(activity) => attempts.make(activity, is_inherited).await,
                    Err(removal) => (removal, None),
                };
                drop(report.send((slot, ended)));
            });
            begun.insert(slot, Running(task));
        }
        is_inherited &= has_to_wait;
        ended.extend(std::iter::from_fn(|| reports.try_recv().ok()));
        ended.retain(|slot, _| begun.contains_key(slot));
        if ended.is_empty() {
            tokio::select! {
                _ = agenda.wait_for(|all| all.get(&name).copied() != seen) => {}
                one = reports.recv() => ended.extend(one),
                () = sleep_towards(next, now) => {}
                () = sleep(RETRY_INTERVAL), if has_to_wait => {}
            }
        } else {
            writer.commit(space, space.node_session(), first_of(&ended, writer.max)).await;
        }
    }
}

/// Returns as many ends as fit into a command.
fn first_of(ended: &BTreeMap<Slot, Ended>, max: usize) -> Vec<Op> {
    let size = |op: &Op| if let Op::Note { note } = op { note.len() } else { 0 };
    let (mut all, mut bytes) = (Vec::new(), 0);
    for (ops, _) in ended.values().take(max) {
        all.extend_from_slice(ops);
        bytes += ops.iter().map(size).sum::<usize>();
        if bytes >= MAX_TAKEN_BYTES {
            break;
        }
    }
    all
}
