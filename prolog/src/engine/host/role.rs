//! What follows from the frame with which the node has started the engine.

use super::program::Program;
use crate::engine::run::{Phase, RunState};
use crate::frame::{Role, Start};
use std::io::{self, Write};
use synod_core::command::{split_name, whole_name};
use synod_term::Term;

pub(super) fn agent(start: &Start) -> &str {
    if let Some(alias) = &start.alias {
        return &alias.agent;
    }
    match &start.role {
        Role::Agent { name, .. } => whole_name(name),
        Role::Side { agent, .. } => agent,
        Role::Check => "check",
    }
}

/// Returns the agent's name in the space.
pub(super) fn instance(start: &Start, program: &Program) -> String {
    match &start.role {
        Role::Side { agent, .. } | Role::Agent { name: agent, .. }
            if program.is_each() && !agent.contains('@') =>
        {
            format!("{agent}@{}", start.node)
        }
        _ => agent(start).to_owned(),
    }
}

/// Whether this engine runs a partition, and not the agent's main engine or its goals.
pub(super) fn is_partition(start: &Start) -> bool {
    matches!(&start.role, Role::Agent { name, .. } if split_name(name).1 > 0)
}

/// Whether `on(engine)` runs in an engine for goals.
pub(super) fn is_preparing(start: &Start, run: &RunState) -> bool {
    run.phase == Phase::Engine && matches!(start.role, Role::Side { .. })
}

/// Whether the sandbox lets the program change files or use sockets without the host.
pub(super) fn has_permissions(start: &Start) -> bool {
    let sandbox = &start.sandbox;
    !sandbox.on || sandbox.net || !sandbox.write.is_empty()
}

/// Writes to the agent's log what the program has written to `user_error`. At a toplevel it is for who sits there.
pub(super) fn write_log(start: &Start, bytes: &[u8]) {
    // An error is ignored: the node may have gone.
    let _ = match start.role {
        Role::Side { lasting: true, .. } => io::stdout().write_all(bytes),
        _ => io::stderr().write_all(bytes),
    };
}

/// Returns a term as the machine has it.
pub(super) fn native(has_spellings: bool, term: Term) -> Term {
    if has_spellings { term } else { term.normalized() }
}
