//! SWI-Prolog's protocol of pengines: `pengine_rpc/3` of a stock `swipl`, `pengines.js` and Python's `pengines` ask agents
//! through `/pengine/*`.
//!
//! A pengine solves one goal after the other, each in an engine of the agent that is its application. Each request is
//! answered by one event: an answer, an error, output. `event` has the events and both of their forms, `pengine` what a
//! pengine does, and `routes` the requests.

mod event;
mod part;
mod pengine;
mod request;
mod routes;

pub use part::CAPABILITY;
