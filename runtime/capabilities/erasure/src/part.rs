//! The registration with the node.

use super::{routes, verb};
use std::sync::{Arc, OnceLock};
use synod_capability::{Capability, Checks, Host, Part, Routes};
use synod_net::Service;
use synod_space::Space;

/// Erasure, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |_, _| Arc::new(Erasure::default()),
    flags: &[],
    verbs: &[verb::FORGET],
    checks: Checks::NONE,
};

#[derive(Default)]
struct Erasure {
    host: OnceLock<Arc<dyn Host>>,
}

impl Service for Erasure {}

impl Part for Erasure {
    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(Arc::clone(self.host.get_or_init(|| host)))
    }

    fn warnings(&self) -> Vec<String> {
        let spaces = self.host.get().map(|host| host.spaces()).unwrap_or_default();
        let lacking = spaces.iter().filter(|space| space.subjects().awaits_keys());
        lacking.map(missing_keys).collect()
    }
}

fn missing_keys(space: &Space) -> String {
    if !space.subjects().is_used() {
        return format!(
            "this node does not have the keys of the space {}, so the calls of its users count as forgotten here, until \
             another member is connected, or the node is started with subjects.keys back in the space's folder",
            space.name()
        );
    }
    format!(
        "the space {} has subjects, but this node lacks their keys: sealed data cannot be read \
         here, and agents that need it wait, until another member is connected, or the node is \
         started with subjects.keys back in the space's folder",
        space.name()
    )
}
