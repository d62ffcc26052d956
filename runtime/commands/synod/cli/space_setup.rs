//! What `synod run` sets in a space before it starts an agent there.

use super::resending;
use std::time::Instant;
use synod_api::{CreateSpace, JoinSpace, Members, RunRequest, SpaceInfo};
use synod_cli::{Client, Failure};
use synod_node::Node;

/// How the node gets the agent's space, if it does not have it.
pub(super) struct SpaceSetup {
    pub(super) create: bool,
    pub(super) join: Option<String>,
    /// Whether a person is asked before the agent sends anything for past events.
    pub(super) asks: bool,
    /// When the command began.
    pub(super) began: Instant,
}

impl SpaceSetup {
    /// Creates or joins the space on a running node, and warns of what the agent would send again there.
    pub(super) async fn apply(
        &self,
        client: &Client,
        request: &mut RunRequest,
    ) -> Result<(), Failure> {
        if let (true, Some(name)) = (self.create, &request.space) {
            let spaces: Vec<SpaceInfo> = client.get("/v1/spaces").await?;
            if spaces.iter().all(|space| space.name != *name) {
                let create = CreateSpace { name: name.clone(), separate: false };
                let _: Members = client.post("/v1/spaces", &create).await?;
            }
        }
        if let Some(ticket) = self.join.clone() {
            let join = JoinSpace { ticket, name: request.space.clone(), observe: false };
            let joined: Members = client.post("/v1/spaces/join", &join).await?;
            request.space = Some(joined.space);
        }
        resending::check(client, request, self.asks).await?;
        if self.create || self.join.is_some() {
            self.date(request);
        }
        Ok(())
    }

    /// Tells the node how long ago the command began, just before the request is made. The space may have accepted
    /// events meanwhile.
    pub(super) fn date(&self, request: &mut RunRequest) {
        request.elapsed_ms = Some(self.began.elapsed().as_millis() as u64 + 1);
    }

    /// Creates or joins the space on the node in this process.
    pub(super) async fn apply_here(
        &self,
        node: &Node,
        request: &mut RunRequest,
    ) -> Result<(), Failure> {
        if let (true, Some(name)) = (self.create, &request.space)
            && !node.spaces.is_open(name)
        {
            node.memberships.create(name, false).await?;
        }
        if let Some(ticket) = &self.join {
            let joined = node.memberships.join(ticket, request.space.as_deref()).await?;
            request.space = Some(joined.space);
        }
        Ok(())
    }
}
