//! Three replicas that serve their API, in a network of their own.

use super::Door;
use crate::support::in_namespace;
use crate::world::World;

pub(super) fn replica(world: World, n: usize, more: &[&str]) -> Door {
    let (secret, at) = (world.program("secret", &"s".repeat(32)), format!("127.0.0.1:760{n}"));
    let flags = format!(
        "--node n{n} --web {at} --listen 127.0.0.1:400{n} --cluster s --cluster-secret {secret} --cluster-peer 127.0.0.1:4000,127.0.0.1:4001,127.0.0.1:4002"
    );
    let node = world.up(&flags.split(' ').chain(more.iter().copied()).collect::<Vec<_>>());
    Door { world, node, at }
}

impl Door {
    /// Stops a replica, and returns its folders.
    pub(super) fn stop(self) -> World {
        self.node.down();
        self.world
    }

    pub(super) fn wait_ready(&self) {
        self.world.wait_ready();
    }
}

/// `last` are further flags of the third.
pub(super) fn with_replicas(test: &str, last: &[&str], body: impl FnOnce([Door; 3])) {
    in_namespace(test, "true", || {
        let doors = [0, 1, 2].map(|n| replica(World::new(), n, if n == 2 { last } else { &[] }));
        doors[0].world.form_cluster("s");
        doors.iter().for_each(Door::wait_ready);
        body(doors);
    });
}
