//! The registration with the node.

use super::networks::Networks;
use super::running::streams;
use super::{doctor, metrics, pairs, rotation, routes, verbs};
use futures_util::future::BoxFuture;
use std::io;
use std::sync::Arc;
use synod_bridge::{PeerId, Stream};
use synod_capability::{Capability, Courier, Host, Metrics, Part, PrivateNetwork, Routes, Tab};
use synod_net::{Net, Service, Serving};

/// Private networks, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, monitor| Arc::new(Networks::new(folder, monitor)),
    flags: &[],
    verbs: &[verbs::NET],
    checks: doctor::CHECKS,
};

impl Service for Networks {
    fn protocols(&self) -> &'static [&'static str] {
        &[rotation::STREAM, streams::STREAM, pairs::STREAM]
    }

    fn serve(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        protocol: &'static str,
        stream: Stream,
    ) -> Serving {
        Box::pin(async move {
            let find = |space, network: &str| {
                let found = self.open_ones(Some(network)).pop();
                let found = found.filter(|running| running.space == space);
                found.ok_or_else(|| io::Error::other("this node has no such network"))
            };
            match protocol {
                streams::STREAM => streams::serve(&net, peer, stream, find).await,
                pairs::STREAM => self.pairs.serve(&net, peer, stream).await,
                _ => rotation::serve(&net, peer, stream, find).await,
            }
        })
    }
}

impl Part for Networks {
    fn needs_network(&self) -> bool {
        self.are_configured()
    }

    fn resume(self: Arc<Self>, host: Arc<dyn Host>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if self.are_configured()
                && let Ok(net) = host.net().await
            {
                Self::resume(&self, &net, &host).await;
            }
        })
    }

    fn tabs(&self) -> &'static [Tab] {
        &[Tab {
            id: "networks",
            title: "Networks",
            module: include_str!("../console/networks.js"),
            list: "/v1/networks",
        }]
    }

    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(self, host)
    }

    fn private_network(&self, space: Option<&str>) -> Option<PrivateNetwork> {
        let all = self.open_ones(None);
        all.iter().find(|it| space.is_none_or(|space| it.config.space == space))?.lease()
    }

    fn courier(&self) -> Option<Arc<dyn Courier>> {
        Some(self.pairs.clone())
    }

    fn warnings(&self) -> Vec<String> {
        Self::warnings(self)
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        metrics::write(metrics, &self.list());
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(Self::shut_down(self))
    }
}
