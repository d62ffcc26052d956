//! Uses an agent's log to repeat its past.
//!
//! A corrected program should get the facts that it would have made, and an answer should name its causes. Both follow from
//! running handlers again on recorded input, without their effects. [`rebuild`] does so for a whole history beside the running
//! agent, and swaps the two with one command; [`why`] does so for one goal or event. The node passes [`rebuild::finish`] to its
//! supervisor, so that a swap that a crash has interrupted is decided before either agent starts.

pub mod rebuild;
pub mod resending;
pub mod why;

pub use rebuild::was_forgotten;
