//! The registration of the tunnels with the node.

use super::table::Table;
use super::{Running, Tunnels, agents, doctor, metrics, origins, routes, verbs};
use futures_util::future::BoxFuture;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Weak};
use synod_capability::{Capability, Host, Metrics, Part, Routes, Tab};
use synod_space::Space;
use synod_udp_shim::tunnel::Origin;
use synod_udp_shim::{AgentDatagram, Unsent};

/// The tunnels, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, monitor| Arc::new(Tunnels::new(folder, monitor)),
    flags: &[],
    verbs: &[verbs::TUNNEL, crate::site::SITE],
    checks: doctor::CHECKS,
};

impl Part for Tunnels {
    fn needs_network(&self) -> bool {
        self.store.has_tunnels()
    }

    fn resume(self: Arc<Self>, host: Arc<dyn Host>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.watch_monitor();
            if let Some(courier) = host.courier() {
                courier.deliver_to(Arc::<Table>::downgrade(&self.table));
            }
            self.host.get_or_init(|| Arc::clone(&host));
            match self.store.read() {
                Ok(file) => {
                    let off = file.tunnels.into_iter().filter(|it| file.off.contains(&it.name));
                    off.for_each(|request| self.table.insert(Running::switched_off(request)));
                }
                Err(e) => tracing::error!("cannot open any tunnel: {}", e.message),
            }
            if self.store.has_tunnels()
                && let Ok(net) = host.net().await
            {
                self.open_configured(&net, &host).await;
            }
            self.is_resumed.send_replace(true);
        })
    }

    fn tabs(&self) -> &'static [Tab] {
        &[Tab {
            id: "tunnels",
            title: "Tunnels",
            module: include_str!("../console/tunnels.js"),
            list: "/v1/tunnels",
        }]
    }

    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(self, host)
    }

    fn send_datagrams<'a>(
        &'a self,
        space: &'a Space,
        datagrams: &'a [AgentDatagram],
    ) -> Option<BoxFuture<'a, Vec<Unsent>>> {
        let net = self.net.get().and_then(Weak::upgrade);
        Some(Box::pin(agents::send(&self.table, &self.agents, net, space, datagrams)))
    }

    fn origin(&self, space: &Space, group: SocketAddrV4, source: Ipv4Addr) -> Option<Origin> {
        origins::origin_of(&self.table, self.net.get(), space, group, source)
    }

    fn may_order(&self, space: &Space) -> Option<bool> {
        Some(origins::is_ordered_into(&self.table, self.net.get(), space))
    }

    fn lost_at_stop(&self) -> Vec<String> {
        self.closer.lost_at_stop()
    }

    fn warnings(&self) -> Vec<String> {
        self.table.warnings().into_iter().chain(self.agents.warning()).collect()
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        metrics::write(metrics, &self.table.list());
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.shut_down())
    }
}
