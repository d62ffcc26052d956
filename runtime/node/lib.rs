//! A Synod node and its control API, as a library for the command line and the tests.

pub mod capabilities;
pub mod control;
pub mod log_level;
pub mod node;

pub use synod_agents::{replay, scratch};
pub use synod_api as api;
pub use synod_api::rfc3339;
pub use synod_net as net;
pub use synod_net::verify;
pub use synod_space as space;
pub use synod_store as store;
pub use synod_store::{folder, past, process};
