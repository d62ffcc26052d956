//! What the node that holds an agent does with its agenda.

use super::attempt::Attempts;
use super::conditions;
use crate::activities::running as activities;
use crate::activities::running::Running;
use std::sync::Arc;
use synod_context::{AgentHandle, Context};

/// Begins to run the activities, and to follow the conditions of workflows. `name` is the agent's in the space.
pub(crate) fn start(context: &Arc<Context>, agent: &AgentHandle, name: &str) -> Running {
    let (attempts, name) = (Arc::new(Attempts::new(context, agent)), name.to_owned());
    Running(tokio::spawn(async move {
        tokio::select! {
            () = activities::run(Arc::clone(&attempts), &name) => {}
            () = conditions::run(&attempts, &name) => {}
        }
    }))
}
