//! The capabilities of a node, and the interface that it offers them.

use super::{Inner, Node, stopping_error};
use crate::capabilities::CAPABILITIES;
use futures_util::future::{BoxFuture, join_all};
use std::path::Path;
use std::sync::{Arc, Weak};
use synod_agents::{Capabilities, Solving, TermGoal};
use synod_api::{Code, ErrorBody, GoalRequest, Members, MonitorInfo, RunRequest, Solved, error};
use synod_capability::{Call, Host, Part, PrepareSpace, SolveResult, SolvedGoal};
use synod_net::Net;
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::network::monitor::Monitor;

/// Creates the parts of a node.
pub(super) fn parts(folder: &Path, monitor: Option<&Arc<Monitor>>) -> Vec<Arc<dyn Part>> {
    CAPABILITIES.iter().map(|capability| (capability.part)(folder, monitor.cloned())).collect()
}

impl Node {
    pub(crate) fn parts(&self) -> &[Arc<dyn Part>] {
        &self.0.parts
    }

    /// Returns a handle for the parts, which does not keep the node alive.
    pub(crate) fn host(&self) -> Arc<dyn Host> {
        Arc::new(Handle(Arc::downgrade(&self.0)))
    }

    /// The process that holds the node's privileges, if there is one.
    pub(super) fn monitor_info(&self) -> Option<MonitorInfo> {
        let monitor = self.0.monitor.as_ref()?;
        Some(MonitorInfo { pid: monitor.pid(), ended: monitor.ended() })
    }

    pub(super) async fn resume_parts(&self) {
        self.0.agents.set_capabilities(Arc::new(Handle(Arc::downgrade(&self.0))));
        let resumed = self.parts().iter().map(|part| Arc::clone(part).resume(self.host()));
        join_all(resumed).await;
    }
}

struct Handle(Weak<Inner>);

struct Goal(TermGoal);

impl SolvedGoal for Goal {
    fn next(&mut self) -> BoxFuture<'_, Option<Solved>> {
        Box::pin(self.0.next())
    }

    fn more(&mut self) {
        self.0.more();
    }
}

impl Handle {
    fn node(&self) -> Result<Node, ErrorBody> {
        self.0.upgrade().map(Node).ok_or_else(stopping_error)
    }
}

impl Capabilities for Handle {
    fn solve(
        &self,
        agent: &str,
        space: &Space,
        goal: Term,
        file: Option<std::fs::File>,
    ) -> Solving {
        let (node, call) =
            (self.node(), Call { goal, file, agent: agent.to_owned(), space: space.clone() });
        Box::pin(async move {
            let (node, name) = (node?, call.goal.predicate().map_or("", |(name, _)| name));
            let part = node.parts().iter().find(|part| part.predicates().contains(&name));
            let missing = || {
                error(Code::NotFound, format!("{name}: this build of Synod lacks its capability"))
            };
            Arc::clone(part.ok_or_else(missing)?).solve(node.host(), call).await
        })
    }
}

impl Host for Handle {
    fn net(&self) -> BoxFuture<'static, Result<Arc<Net>, ErrorBody>> {
        let node = self.node();
        Box::pin(async move { node?.net().await })
    }

    fn space(&self, name: &str) -> Result<Space, ErrorBody> {
        self.node()?.space(Some(name))
    }

    fn default_space(&self) -> Result<Space, ErrorBody> {
        self.node()?.space(None)
    }

    fn shared_space(&self, name: Option<&str>) -> Result<Space, ErrorBody> {
        self.node()?.shared_space(name)
    }

    fn spaces(&self) -> Vec<Space> {
        self.node().map(|node| node.spaces().into_values().collect()).unwrap_or_default()
    }

    fn add_space(
        &self,
        name: String,
        prepare: PrepareSpace,
    ) -> BoxFuture<'static, Result<Members, ErrorBody>> {
        let node = self.node();
        Box::pin(async move { node?.add_prepared_space(&name, prepare).await })
    }

    fn destroy_left_keys(&self, space: Space) -> BoxFuture<'static, Result<(), ErrorBody>> {
        let node = self.node();
        Box::pin(async move { node?.destroy_left_keys(&space).await })
    }

    fn agents_of(&self, space: &str) -> Vec<RunRequest> {
        self.node().map(|node| node.0.agents.run_requests_of(space)).unwrap_or_default()
    }

    fn run_of(&self, agent: &str) -> Option<u64> {
        self.node().ok()?.0.agents.run_of(agent)
    }

    fn trigger(&self, agent: &str, run: u64, term: &Term) -> bool {
        self.node().is_ok_and(|node| node.0.agents.trigger(agent, run, term))
    }

    fn solve(&self, request: GoalRequest, chunk: u32) -> BoxFuture<'static, SolveResult> {
        let node = self.node();
        Box::pin(async move {
            let goal = node?.0.agents.solve_in_chunks(request, chunk).await?;
            Ok(Box::new(Goal(goal)) as Box<dyn SolvedGoal>)
        })
    }
}
