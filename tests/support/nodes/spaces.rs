//! How running nodes come to share a space.

use super::world::{Node, World, ask, wait_for};
use serde_json::{Value, json};

impl Node {
    pub(crate) fn ticket(&self, space: &str) -> String {
        let made = self.post(&format!("/v1/spaces/tickets?space={space}"), &json!({}));
        made["ticket"].as_str().unwrap().to_owned()
    }

    pub(crate) fn join(&self, ticket: &str) {
        self.post("/v1/spaces/join", &json!({ "ticket": ticket }));
    }

    pub(crate) fn members(&self, space: &str) -> Value {
        self.get(&format!("/v1/spaces/members?space={space}"))
    }
}

impl World {
    /// Has the replicas of a new cluster create their space. The node need not listen yet.
    pub(crate) fn form_cluster(&self, space: &str) {
        wait_for("a replica", || ask(&self.data, "GET", "/v1/ready", &Value::Null).is_ok());
        self.run_ok(["space", "create", space]);
    }

    /// Waits until `synod status --ready` would succeed. The node need not listen yet.
    pub(crate) fn wait_ready(&self) {
        wait_for("a ready node", || {
            let answer = ask(&self.data, "GET", "/v1/ready", &Value::Null);
            answer.is_ok_and(|(_, answer)| answer["ready"] == true)
        });
    }
}

/// Has the first node found a space, and the others join it.
pub(crate) fn share<'a>(space: &str, nodes: impl IntoIterator<Item = &'a Node>) {
    let mut nodes = nodes.into_iter();
    let founder = nodes.next().unwrap();
    founder.post("/v1/spaces", &json!({ "name": space }));
    let ticket = founder.ticket(space);
    nodes.for_each(|node| node.join(&ticket));
}

/// Waits until each node knows this many voters and a leader.
pub(crate) fn wait_voters<'a>(
    space: &str,
    count: usize,
    nodes: impl IntoIterator<Item = &'a Node>,
) {
    let nodes = Vec::from_iter(nodes);
    wait_for("voters", || {
        nodes.iter().all(|node| {
            let members = node.members(space);
            let all = members["members"].as_array().unwrap();
            let voters = all.iter().filter(|member| member["part"] == "voter").count();
            voters == count && members["leader"].is_u64()
        })
    });
}
