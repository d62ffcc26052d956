//! Knows the status of each workflow by the clause order of its fact.
//!
//! No index has a status that is sealed, and opening a million facts takes seconds. So each fact is opened once, and later
//! counts only compare clause orders.

use super::stored::{agents, runs_of};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_api::workflows::{Counts, WorkflowStatus};
use synod_core::kb::Indicator;
use synod_core::subject::Subjects;
use synod_space::Space;
use synod_term::shape;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};

/// Clause orders that are taken from the state at a time.
const MAX_ORDERS: usize = 16_384;
/// How long the status of a space waits for new counts before it takes the last ones.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// A census for each predicate, as long as a state has its lineage.
static KEPT: Mutex<Vec<(Weak<()>, Arc<Kept>)>> = Mutex::new(Vec::new());

#[derive(Default)]
struct Kept {
    last: Mutex<Option<Arc<Census>>>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// The next clause orders of a predicate and the number of its facts. Each write changes one of them.
type Stamp = ((i64, i64), usize);

/// The workflows of an agent.
#[derive(Default)]
pub struct Census {
    stamp: Stamp,
    /// Ascending, for each status.
    orders: [Vec<i64>; WorkflowStatus::ALL.len()],
}

impl Census {
    /// The clause orders of the workflows with a status. The one that has had the status longest comes first.
    pub fn with(&self, status: WorkflowStatus) -> &[i64] {
        &self.orders[status as usize]
    }

    /// Takes over what an older census knows about some ascending clause orders.
    fn carry_over(&mut self, older: &Self, present: &[i64]) {
        for (new, old) in self.orders.iter_mut().zip(&older.orders) {
            let from = old.partition_point(|it| Some(it) < present.first());
            let within = old[from..].iter().take_while(|it| Some(*it) <= present.last());
            let mut present = present.iter().peekable();
            new.extend(within.filter(|order| {
                while present.next_if(|it| it < order).is_some() {}
                present.peek() == Some(order)
            }));
        }
    }
}

/// Counts the workflows of a space, as this node has them. An agent is left out during a long first count, and without its keys.
pub async fn counts(space: &Space) -> Counts {
    let (mut all, end) = (Counts::new(), Instant::now() + STATUS_TIMEOUT);
    for agent in space.read_state(agents).await.unwrap_or_default() {
        let Ok(Some((kept, stamp))) = kept_for(space, &agent).await else { continue };
        let new = timeout_at(end, renew(space, &agent, Arc::clone(&kept), stamp)).await;
        if let Some(census) = new.ok().flatten().or_else(|| kept.last.lock().clone()) {
            all.insert(
                agent,
                WorkflowStatus::ALL.map(|it| (it, census.with(it).len() as u64)).into(),
            );
        }
    }
    all
}

/// Returns the present census of an agent.
pub async fn of(space: &Space, agent: &str) -> Result<Arc<Census>, ErrorBody> {
    let Some((kept, stamp)) = kept_for(space, agent).await? else { return Ok(Arc::default()) };
    renew(space, agent, kept, stamp).await.ok_or_else(stopping)
}

async fn kept_for(space: &Space, agent: &str) -> Result<Option<(Arc<Kept>, Stamp)>, ErrorBody> {
    let of = runs_of(agent);
    space.subjects().check_readable([&of]).map_err(|why| why.body())?;
    let look = space.read_state(move |state| {
        state.kb().predicate(&of).map(|it| (it.lineage(), (it.ends(), it.len())))
    });
    let Some((lineage, stamp)) = look.await.ok_or_else(stopping)? else { return Ok(None) };
    let mut all = KEPT.lock();
    all.retain(|it| it.0.strong_count() > 0);
    let at = all.iter().position(|it| it.0.ptr_eq(&lineage)).unwrap_or_else(|| {
        all.push((lineage, Arc::default()));
        all.len() - 1
    });
    Ok(Some((Arc::clone(&all[at].1), stamp)))
}

async fn renew(space: &Space, agent: &str, kept: Arc<Kept>, stamp: Stamp) -> Option<Arc<Census>> {
    let turn = Arc::clone(&kept.turn).lock_owned().await;
    let older = kept.last.lock().clone().unwrap_or_default();
    if older.stamp == stamp {
        return Some(older);
    }
    // A count goes on when its client has given up, so that the next one finds it done.
    let counting = count(space.clone(), runs_of(agent), older, stamp);
    let task = tokio::spawn(async move {
        let (_turn, census) = (turn, Arc::new(counting.await?));
        Some(Arc::clone(kept.last.lock().insert(census)))
    });
    task.await.ok()?
}

async fn count(space: Space, of: Indicator, older: Arc<Census>, stamp: Stamp) -> Option<Census> {
    // These facts are only ever added at the end.
    let known = older.orders.iter().filter_map(|it| it.last().copied()).max();
    let (mut census, mut after) = (Census { stamp, ..Census::default() }, None);
    loop {
        let of = of.clone();
        let look = space.read_state(move |state| {
            let facts = state.kb().predicate(&of)?;
            let orders: Vec<i64> = facts.orders_after(after).take(MAX_ORDERS).collect();
            let new =
                facts.facts_after(after.max(known)).take_while(|it| Some(&it.0) <= orders.last());
            Some((new.map(|(order, it)| (order, it.bytes)).collect::<Vec<_>>(), orders))
        });
        let (new, orders) = look.await?.unwrap_or_default();
        census.carry_over(&older, &orders);
        if !new.is_empty() {
            let keys = space.subjects().get();
            let read = move |(order, fact)| Some((order, status_in(&keys, &fact)?));
            let read = spawn_blocking(move || Vec::from_iter(new.into_iter().filter_map(read)));
            for (order, status) in read.await.ok()? {
                census.orders[status as usize].push(order);
            }
        }
        if orders.len() < MAX_ORDERS {
            return Some(census);
        }
        after = orders.last().copied();
    }
}

fn status_in(keys: &Subjects, fact: &Bytes) -> Option<WorkflowStatus> {
    let stored = fact.slice_ref(shape::argument(fact, 3)?);
    WorkflowStatus::named(shape::predicate(&keys.open(&stored).of(&stored)?)?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_still_there_keeps_its_status_across_parts() {
        let older = Census {
            orders: [vec![2, 7], vec![], vec![4], vec![1, 3, 5, 6], vec![8]],
            ..Census::default()
        };
        let mut census = Census::default();
        for part in [&[2, 3][..], &[6, 7, 9], &[]] {
            census.carry_over(&older, part);
        }
        assert_eq!(census.orders, [vec![2, 7], vec![], vec![], vec![3, 6], vec![]]);
    }
}
