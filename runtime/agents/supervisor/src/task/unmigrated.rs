//! What a task remembers of a program whose migration has failed. That program stays in the agent's file.

use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody};
use synod_context::{AgentHandle, Context};
use synod_engine_client::engine::Engine;
use synod_engines::load::{load_again, next_hash};
use synod_programs::{Loaded, shapes};
use synod_prolog::frame::Role;
use tokio::time::Instant;

/// A standby tries a refused migration again after so many times its duration, and this pause: others wait while it runs.
const PAUSE_FACTOR: u32 = 10;
const PAUSE: Duration = Duration::from_secs(5);

pub(super) struct Unmigrated {
    pub(super) program: [u8; 32],
    why: ErrorBody,
    until: Instant,
}

impl Unmigrated {
    pub(super) fn new(program: [u8; 32], why: ErrorBody, began: Instant) -> Self {
        Self { program, why, until: Instant::now() + began.elapsed() * PAUSE_FACTOR + PAUSE }
    }

    /// Returns the error again, if it is too early for another attempt with this program.
    pub(super) fn holds_back(&self, program: [u8; 32]) -> Option<ErrorBody> {
        let is_early = self.why.code == Code::Refused && Instant::now() < self.until;
        (is_early && self.program == program).then(|| self.why.clone())
    }
}

/// Starts an engine with the program that runs, if the file still has the refused one. The attempt itself may have left the
/// agent's engine too far behind to go on.
pub(super) async fn renew(
    context: &Arc<Context>,
    handle: &AgentHandle,
    epoch: u64,
    refused: Option<([u8; 32], Loaded)>,
) -> Option<(Engine, Loaded)> {
    let (refused, running) = refused?;
    next_hash(context, handle).await.filter(|hash| *hash == refused)?;
    let role = Role::Agent { name: handle.definition.name.clone(), epoch, first: false };
    let engine = load_again(context, handle, role, &running).await.ok()?;
    shapes::check_claimed(&handle.space, &running).await.ok().map(|()| (engine, running))
}
