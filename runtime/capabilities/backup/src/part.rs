//! The registration with the node.

use super::backups::Backups;
use super::{routes, verbs};
use std::sync::Arc;
use synod_capability::{Capability, Checks, Host, Part, Routes};
use synod_net::Service;

/// Backups, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, _| Arc::new(Backups::new(folder)),
    flags: &[],
    verbs: &[verbs::BACKUP, verbs::RESTORE],
    checks: Checks::NONE,
};

impl Service for Backups {}

impl Part for Backups {
    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(self, host)
    }
}
