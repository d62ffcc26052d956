//! What the node that holds an agent does for its activities, as [`synod_agent_core::agenda`] decides.

pub(crate) mod attempt;
pub(crate) mod conditions;
pub(crate) mod holder;
pub(crate) mod program_change;
pub(crate) mod running;
mod span;
