//! The registration with the node.

use crate::groups::Groups;
use crate::record::{Record, TOPIC};
use crate::{programs, routes, verbs};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_bridge::PeerId;
use synod_capability::{
    Call, Capability, Checks, Host, Kind, Metrics, Part, Routes, Settings, Tab,
};
use synod_net::{Net, Service};
use synod_term::Term;

/// Groups, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, _| Arc::new(Registered(Arc::new(Groups::new(folder)))),
    flags: &[],
    verbs: &[verbs::GROUP],
    checks: Checks::NONE,
};

struct Registered(Arc<Groups>);

impl Service for Registered {
    fn start(&self, net: &Arc<Net>) {
        self.0.start(net);
    }

    fn receive_gossip(
        &self,
        topic: &str,
        from: PeerId,
        bytes: &[u8],
    ) -> Option<Result<(), String>> {
        let record = (topic == TOPIC).then(|| Record::decode(bytes).map_err(|e| e.to_string()))?;
        Some(record.and_then(|record| self.0.hear(from, record)))
    }

    fn is_in_group(&self, peer: PeerId, group: &str) -> bool {
        self.0.has(&peer, group)
    }
}

impl Part for Registered {
    fn configure(&self, _: &Settings) -> Result<(), ErrorBody> {
        self.0.load()
    }

    fn needs_network(&self) -> bool {
        !self.0.own().is_empty()
    }

    fn tabs(&self) -> &'static [Tab] {
        &[Tab {
            id: "groups",
            title: "Groups",
            module: include_str!("../console/groups.js"),
            list: "/v1/groups",
        }]
    }

    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(Arc::clone(&self.0), host)
    }

    fn predicates(&self) -> &'static [&'static str] {
        programs::PREDICATES
    }

    fn solve(
        self: Arc<Self>,
        host: Arc<dyn Host>,
        call: Call,
    ) -> BoxFuture<'static, Result<Term, ErrorBody>> {
        Box::pin(programs::solve(Arc::clone(&self.0), host, call))
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        let (name, own) = ("synod_group_members", self.0.own());
        if !own.is_empty() {
            metrics.head(name, Kind::Gauge, "Members of a group that this node is in.");
        }
        for group in own.keys() {
            metrics.value(name, &[("group", group)], self.0.members(Some(group)).len() as f64);
        }
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.shut_down())
    }
}
