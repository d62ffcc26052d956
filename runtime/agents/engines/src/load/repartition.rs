//! Loads the program that an agent runs once more, with or without its partitions.
//!
//! Partitions cannot be told to stop at one index. So before a swap the agent is claimed without them, which ends them on all
//! members, and its main engine handles what they have left.

use super::load_known;
use std::sync::Arc;
use synod_context::agent::partitions::PartitionMode;
use synod_context::{AgentHandle, Context};
use synod_core::command::Layout;
use synod_engine_client::engine::Engine;
use synod_programs::{LoadError, Loaded};
use synod_prolog::frame::Role;

/// Starts an engine if a swap has asked for a partition mode. It does not read the agent's files, which may have the new program.
pub(super) async fn load(
    context: &Arc<Context>,
    handle: &AgentHandle,
    epoch: u64,
) -> Option<Result<(Engine, Loaded), LoadError>> {
    let partition_mode = handle.partitions.known().partition_mode?;
    let (files, program) = handle.side_engines.accepted_program()?;
    let role = Role::Agent { name: handle.definition.name.clone(), epoch, first: false };
    let loaded = load_known(context, handle, role, &files, program).await;
    Some(loaded.map(|(engine, mut loaded)| {
        if partition_mode == PartitionMode::Joined {
            loaded.layout = Layout::default();
        }
        (engine, Loaded { files, ..loaded })
    }))
}
