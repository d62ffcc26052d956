//! Runs the activities of an agent, while this node holds it.

use super::attempt::Attempts;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_agenda::writer::{RETRY_INTERVAL, Writer, sleep_towards};
use synod_agent_core::agenda::{
    Activity, Due, Failed, MAX_TAKEN_BYTES, Slot, due_activities, may_have_begun,
};
use synod_core::agenda::{Errand, has_private_work};
use synod_core::command::Op;
use synod_engine_client::goal::activity::ops_after;
use synod_engine_client::outside_calls::CallUnderWay;
use synod_space::Space;
use synod_term::Term;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// What is to be committed after an attempt, and what keeps an orderly stop waiting until then.
pub(crate) type Ended = (Vec<Op>, Option<CallUnderWay>);

/// A task that ends when this is dropped.
pub(crate) struct Running(pub(crate) JoinHandle<()>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The activities that this holder has taken up.
struct Begun {
    attempts: Arc<Attempts>,
    /// Each task, and what tells it to give up unless its attempt has begun.
    tasks: BTreeMap<Slot, (Option<Running>, Arc<Notify>)>,
    ended: BTreeMap<Slot, Ended>,
    /// Each task sends once, so the channel is bounded as they are.
    report: mpsc::UnboundedSender<(Slot, Ended)>,
    /// Those that an earlier holder may have attempted.
    in_doubt: BTreeSet<i64>,
}

pub(crate) async fn run(attempts: Arc<Attempts>, name: &str) {
    let (space, mut writer, agent) =
        (attempts.agent.space.clone(), Writer::default(), name.to_owned());
    let (mut agenda, (report, mut reports)) = (space.agenda(), mpsc::unbounded_channel());
    let Some(in_doubt) = space.read_state(move |state| may_have_begun(state, &agent)).await else {
        return;
    };
    let mut begun =
        Begun { attempts, tasks: BTreeMap::new(), ended: BTreeMap::new(), report, in_doubt };
    let mut is_inherited = true;
    loop {
        let (seen, now) = (agenda.borrow().get(name).copied(), space.time());
        let (agent, node) = (name.to_owned(), begun.attempts.context.node.clone());
        let slots = begun.tasks.keys().copied().collect();
        let look = space.read_state(move |state| {
            let holder = state.agents().get(&agent).and_then(|it| it.holder.as_ref());
            (holder == Some(&node), due_activities(state, &agent, now, &slots))
        });
        let Some((is_held, Due { begin, gone, next })) = look.await else { return };
        gone.iter().for_each(|slot| drop(begun.tasks.remove(slot)));
        // Without the keys, what is sealed would look as if it was forgotten.
        let lacks_keys = space.subjects().lacks_keys()
            || space.subjects().awaits_keys() && begin.iter().any(|it| has_private_work(&it.1));
        let has_to_wait = !begin.is_empty() && (!is_held || lacks_keys);
        if !has_to_wait {
            begun.add(begin, is_inherited).await;
        }
        is_inherited &= has_to_wait;
        let Begun { tasks, ended, .. } = &mut begun;
        ended.extend(std::iter::from_fn(|| reports.try_recv().ok()));
        ended.retain(|slot, _| tasks.contains_key(slot));
        if ended.is_empty() {
            tokio::select! {
                _ = agenda.wait_for(|all| all.get(name).copied() != seen) => {}
                one = reports.recv() => ended.extend(one),
                () = sleep_towards(next, now) => {}
                () = sleep(RETRY_INTERVAL), if has_to_wait => {}
            }
        } else {
            writer.commit(&space, space.node_session(), first_of(ended, writer.max)).await;
        }
    }
}

/// Opens an entry. The error is what removes it.
pub(crate) fn open(space: &Space, number: i64, stored: &Bytes) -> Result<Activity, Vec<Op>> {
    Activity::open(number, stored, space.subjects().to_open(stored))
}

impl Begun {
    async fn add(&mut self, entries: Vec<(Slot, Bytes)>, is_inherited: bool) {
        let (space, mut errands) = (self.attempts.agent.space.clone(), Vec::new());
        for (slot, stored) in entries {
            match open(&space, slot.1, &stored) {
                Ok(errand) if errand.errand() == Some(Errand::Withdraw) => {
                    self.end(slot, ops_after(&errand, Ok(Term::EMPTY), &space));
                    errands.push(Arc::new(errand));
                }
                Ok(activity) => self.attempt(slot, activity, is_inherited),
                Err(removal) => self.end(slot, removal),
            }
        }
        if errands.is_empty() {
            return;
        }
        let look = space.read_state(move |state| {
            Vec::from_iter(errands.iter().filter_map(|it| it.to_withdraw(state)))
        });
        for (slot, stored) in look.await.unwrap_or_default() {
            match self.tasks.get(&slot) {
                _ if self.in_doubt.contains(&slot.1) => {}
                Some((_, withdrawal)) => withdrawal.notify_one(),
                None => {
                    let opened = open(&space, slot.1, &stored);
                    self.end(
                        slot,
                        opened.map_or_else(
                            |removal| removal,
                            |it| ops_after(&it, Err(Failed::not_begun()), &space),
                        ),
                    );
                }
            }
        }
    }

    fn attempt(&mut self, slot: Slot, activity: Activity, is_inherited: bool) {
        let (attempts, report) = (Arc::clone(&self.attempts), self.report.clone());
        let withdrawal = Arc::new(Notify::new());
        let own = Arc::clone(&withdrawal);
        let task = tokio::spawn(async move {
            drop(report.send((slot, attempts.make(activity, is_inherited, &own).await)));
        });
        self.tasks.insert(slot, (Some(Running(task)), withdrawal));
    }

    /// Ends an activity without an attempt.
    fn end(&mut self, slot: Slot, ops: Vec<Op>) {
        self.tasks.insert(slot, (None, Arc::default()));
        self.ended.insert(slot, (ops, None));
    }
}

/// Returns as many ends as fit into a command.
pub(crate) fn first_of(ended: &BTreeMap<Slot, Ended>, max: usize) -> Vec<Op> {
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
