//! The registration with the node.

use crate::pengine::Pengines;
use crate::routes;
use std::sync::Arc;
use synod_capability::{Capability, Checks, Host, Part, Routes};
use synod_net::Service;

/// The pengines, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |_, _| Arc::new(Pengines::default()),
    flags: &[],
    verbs: &[],
    checks: Checks::NONE,
};

impl Service for Pengines {}

impl Part for Pengines {
    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(self, host)
    }
}
