//! Solves the goals of clients and of other agents.
//!
//! A goal must not delay an agent's handlers, and many small goals should share one commit. So goals run in engines of their
//! own, which [`side`] drives as [`synod_agent_core::goals`] decides. Each way in turns its request into a goal for that one
//! queue: queries, typed calls and webhooks in [`clients`], other nodes in [`peer_calls`], and [`live`] for answers that are
//! kept up to date. The caller has authenticated the client, and drops the receiver to end a goal.

pub mod acting;
pub mod clients;
pub mod effects;
pub mod live;
pub mod metering;
pub mod peer_calls;
mod places;
mod refusals;
mod replies;
pub mod run_notes;
pub mod side;
mod thrown;

pub use clients::call::{Answered, Calls, Rpc};
pub use clients::goals::{Goals, SolveKind};
pub use clients::rpc::RpcRoute;
pub use clients::term_goal::TermGoal;
pub use clients::webhook::{Undelivered, Webhook};
pub use effects::topics::Topics;
pub use live::is_cut_off;
pub use replies::Replies;
