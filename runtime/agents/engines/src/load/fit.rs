//! Keeps goals from a program that does not fit the facts: one from before a migration, one whose migration is still due,
//! or one that would misread them.
//!
//! No engine follows the space across a migration, so it is enough to look when one is loaded.

use crate::reading::{self, Scope};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_api::{Code, error};
use synod_context::{AgentHandle, Context};
use synod_programs::{LoadError, Loaded, shapes};
use synod_prolog::frame::SourceFile;
use tokio::time::{Instant, sleep};

/// How long a goal waits for the agent's next program: while it migrates here, and otherwise, as for a standby to find its file.
const MIGRATING_TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_millis(10);

/// Returns whether goals may be solved with a program; false if the agent has replaced the `accepted` one meanwhile.
pub(super) async fn for_goals(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
    accepted: Option<Arc<[SourceFile]>>,
) -> Result<bool, LoadError> {
    let misread = reading::check(context, handle, loaded, Scope::Facts).await.err();
    let (engines, since) = (&handle.side_engines, Instant::now());
    while handle.definition.has_shapes() {
        let why = match shapes::due(&handle.space, loaded).await.map(|due| due.into_iter().next()) {
            Ok(None) => match &misread {
                Some(why) => why.body(),
                None => break,
            },
            Ok(Some(due)) => {
                let advice = match engines.is_migrating.load(Ordering::Relaxed) {
                    true => "for its progress on this node",
                    false => "where the agent runs, or reload it there",
                };
                let text = format!(
                    "the facts do not fit this node's program until its migration {} is applied: see `synod agent logs {}` {advice}",
                    due.name, handle.definition.name
                );
                error(Code::Busy, text)
            }
            Err(why) => why,
        };
        if engines.accepted() != accepted {
            return Ok(false);
        }
        let is_migrating = engines.is_migrating.load(Ordering::Relaxed);
        if since.elapsed() >= if is_migrating { MIGRATING_TIMEOUT } else { TIMEOUT } {
            return Err(LoadError::Migration(why.into()));
        }
        sleep(INTERVAL).await;
    }
    Ok(true)
}
