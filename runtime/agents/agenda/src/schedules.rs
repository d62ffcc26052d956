//! Emits the scheduled events of a space, while this node leads it.

use super::declared::settle;
use super::writer::{RETRY_INTERVAL, Writer, sleep_towards};
use crate::sealing::seal_rest;
use std::time::Duration;
use synod_agent_core::agenda::{due_schedules, fire};
use synod_api::Code;
use synod_core::agenda::SCHEDULES;
use synod_space::{Space, Summaries};
use tokio::time::sleep;

/// How often the leader looks for entries that are still to be sealed, and for schedules that differ from their declarations.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(2);

/// Runs until the space is closed, and does not keep it open.
pub async fn fire_schedules(space: Space) {
    let upgrade = space.clone().into_weak();
    let upkeep = async move {
        let mut told = None;
        loop {
            sleep(UPKEEP_INTERVAL).await;
            let Some(space) = upgrade() else { return };
            if space.leader().role == "leader"
                && let Err(why) = seal_rest(&space).await.and(settle(&space, None).await)
                && why.code != Code::Stopping
                && told.replace(why.message.clone()).as_ref() != Some(&why.message)
            {
                tracing::warn!("space {}: {}", space.name(), why.message);
            }
        }
    };
    tokio::select! {
        () = fire_while_open(space) => {}
        () = upkeep => {}
    }
}

async fn fire_while_open(space: Space) {
    let (mut agenda, upgrade, mut writer) = (space.agenda(), space.into_weak(), Writer::default());
    let first = |all: &Summaries| all.get(SCHEDULES).map(|it| it.due);
    while let Some(space) = upgrade().filter(|space| !space.is_closed()) {
        let (due, now, max) = (first(&agenda.borrow()), space.time(), writer.max);
        if due.is_some_and(|due| due <= now) && space.leader().role == "leader" {
            let due = space.read_state(move |state| due_schedules(state, now, max)).await;
            if let Some(due) = due.filter(|due| !due.is_empty()) {
                let keys = space.subjects().has_keys().then(|| space.subjects().get());
                writer
                    .commit(
                        &space,
                        space.schedule_session(),
                        fire(&space.id(), due, now, keys.as_deref()),
                    )
                    .await;
                continue;
            }
        }
        drop(space);
        // What stays overdue may be waiting for this node to be elected.
        let again =
            due.map(|due| if due > now { due } else { now + RETRY_INTERVAL.as_micros() as u64 });
        tokio::select! {
            _ = agenda.wait_for(|all| first(all) != due) => {}
            () = sleep_towards(again, now) => {}
        }
    }
}
