//! The capabilities of a node, and the interface that it offers them.

use super::copies::complete;
use super::outcome::stopping_error;
use super::spaces::left_keys::destroy_left_keys;
use super::{Jobs, Node};
use futures_util::future::{BoxFuture, join_all};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::{Code, ErrorBody, GoalRequest, Members, RunRequest, Solved, error};
use synod_capability::{
    Call, Capability, Copies, Courier, Host, Part, PrepareSpace, PrivateNetwork, SolveResult,
    SolvedGoal,
};
use synod_context::{Capabilities, Solving};
use synod_goals::TermGoal;
use synod_net::Net;
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::tunnel::Origin;
use synod_udp_shim::{AgentDatagram, Unsent};

/// Creates the parts of a node.
pub(super) fn parts(
    capabilities: &[&Capability],
    folder: &Path,
    monitor: Option<&Arc<Monitor>>,
) -> Vec<Arc<dyn Part>> {
    capabilities.iter().map(|capability| (capability.part)(folder, monitor.cloned())).collect()
}

/// Returns a handle for the parts, which does not keep the node alive.
pub fn host(node: &Node) -> Arc<dyn Host> {
    Arc::new(Handle(Arc::downgrade(&node.0)))
}

pub(super) async fn resume(node: &Node) {
    node.host.get_or_init(|| host(node));
    node.agents.set_capabilities(Arc::new(Handle(Arc::downgrade(&node.0))));
    let resumed = node.parts.iter().map(|part| Arc::clone(part).resume(host(node)));
    join_all(resumed).await;
}

struct Handle(Weak<Jobs>);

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
            let part = node.parts.iter().find(|part| part.predicates().contains(&name));
            let missing = || {
                error(Code::NotFound, format!("{name}: this build of Synod lacks its capability"))
            };
            Arc::clone(part.ok_or_else(missing)?).solve(host(&node), call).await
        })
    }

    fn origin(&self, space: &Space, group: SocketAddrV4, source: Ipv4Addr) -> Option<Origin> {
        self.node().ok()?.parts.iter().find_map(|part| part.origin(space, group, source))
    }

    fn may_order(&self, space: &Space) -> Option<bool> {
        self.node().ok()?.parts.iter().find_map(|part| part.may_order(space))
    }

    fn send_datagrams<'a>(
        &'a self,
        space: &'a Space,
        datagrams: &'a [AgentDatagram],
    ) -> BoxFuture<'a, Vec<Unsent>> {
        Box::pin(async move {
            let node = match self.node() {
                Ok(node) => node,
                Err(why) => return Vec::from_iter(Unsent::all(datagrams, why.message)),
            };
            let sending = node.parts.iter().find_map(|part| part.send_datagrams(space, datagrams));
            match sending {
                Some(sending) => sending.await,
                None => {
                    Vec::from_iter(Unsent::all(datagrams, "this build of Synod has no tunnels"))
                }
            }
        })
    }
}

impl Host for Handle {
    fn drain_time(&self) -> Duration {
        self.node().map(|node| node.agents.drain_time()).unwrap_or_default()
    }

    fn net(&self) -> BoxFuture<'static, Result<Arc<Net>, ErrorBody>> {
        let node = self.node();
        Box::pin(async move { node?.network.join().await })
    }

    fn is_ready(&self) -> BoxFuture<'static, bool> {
        let node = self.node();
        Box::pin(async move {
            let Ok(node) = node else { return false };
            super::readiness::ready(&node).await.ready
        })
    }

    fn space(&self, name: &str) -> Result<Space, ErrorBody> {
        self.node()?.spaces.get(Some(name))
    }

    fn default_space(&self) -> Result<Space, ErrorBody> {
        self.node()?.spaces.get(None)
    }

    fn shared_space(&self, name: Option<&str>) -> Result<Space, ErrorBody> {
        self.node()?.spaces.shared(name)
    }

    fn spaces(&self) -> Vec<Space> {
        self.node().map(|node| node.spaces.all().into_values().collect()).unwrap_or_default()
    }

    fn private_network(&self, space: Option<&str>) -> Option<PrivateNetwork> {
        self.node().ok()?.parts.iter().find_map(|part| part.private_network(space))
    }

    fn courier(&self) -> Option<Arc<dyn Courier>> {
        self.node().ok()?.parts.iter().find_map(|part| part.courier())
    }

    fn add_space(
        &self,
        name: String,
        prepare: PrepareSpace,
    ) -> BoxFuture<'static, Result<Members, ErrorBody>> {
        let node = self.node();
        Box::pin(async move { node?.memberships.add_prepared(&name, prepare).await })
    }

    fn complete(&self, space: Space, copies: Copies) -> BoxFuture<'static, Result<(), ErrorBody>> {
        let node = self.node();
        Box::pin(async move { complete(&node?, &space, copies).await })
    }

    fn destroy_left_keys(&self, space: Space) -> BoxFuture<'static, Result<(), ErrorBody>> {
        let node = self.node();
        Box::pin(async move { destroy_left_keys(&node?.spaces, &space).await })
    }

    fn agents_of(&self, space: &str) -> Vec<RunRequest> {
        self.node().map(|node| node.agents.run_requests_of(space)).unwrap_or_default()
    }

    fn run_of(&self, agent: &str) -> Option<u64> {
        self.node().ok()?.agents.run_of(agent)
    }

    fn trigger(&self, agent: &str, run: u64, term: &Term) -> bool {
        self.node().is_ok_and(|node| node.agents.trigger(agent, run, term))
    }

    fn solve(&self, request: GoalRequest, chunk: u32) -> BoxFuture<'static, SolveResult> {
        let node = self.node();
        Box::pin(async move {
            let goal = node?.agents.goals.solve_in_chunks(request, chunk).await?;
            Ok(Box::new(Goal(goal)) as Box<dyn SolvedGoal>)
        })
    }
}
