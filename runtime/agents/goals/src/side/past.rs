//! Keeps engines on past facts for a moment. A goal about the past may call an agent thousands of times, and the start of an
//! engine takes far longer than a call.

use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_context::AgentHandle;
use synod_engine_client::engine::Engine;
use synod_engine_client::engine::side_engines::PastEngine;

/// How long such an engine waits for the next call, and how many of an agent do.
const KEPT_FOR: Duration = Duration::from_secs(2);
const MAX_KEPT: usize = 2;

/// Keeps an engine whose call has ended. `destroyed` counts the subjects that were forgotten before that call began.
pub(super) fn keep(agent: &AgentHandle, engine: Engine, destroyed: u64) {
    let mut kept = agent.side_engines.past.lock();
    kept.insert(0, PastEngine { engine, destroyed, since: Instant::now() });
    kept.truncate(MAX_KEPT);
    let engines = Arc::downgrade(&agent.side_engines);
    tokio::spawn(async move {
        tokio::time::sleep(KEPT_FOR).await;
        if let Some(engines) = engines.upgrade() {
            engines.past.lock().retain(|it| it.since.elapsed() < KEPT_FOR);
        }
    });
}

/// Takes an engine with the facts of an index, unless it may still know a subject that is forgotten by now.
pub(super) fn take(agent: &AgentHandle, index: u64, destroyed: u64) -> Option<Engine> {
    let mut kept = agent.side_engines.past.lock();
    kept.retain(|it| it.destroyed == destroyed);
    let at = kept.iter().position(|it| it.engine.fixed_version == Some(index))?;
    Some(kept.remove(at).engine)
}
