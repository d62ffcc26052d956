//! The registration of the introducer with the node.

use crate::registrar::Registrar;
use crate::registry::Registry;
use crate::server::Server;
use crate::{listing, store, wire};
use futures_util::future::BoxFuture;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use synod_api::{Code, ErrorBody, error};
use synod_bridge::raw::{Incoming, StreamProtocol};
use synod_capability::{Capability, Checks, Flag, Host, Kind, Metrics, Part, Routes, Settings};
use synod_net::{Net, Service};

const FLAG: Flag = Flag {
    name: "introducer",
    env: "SYNOD_INTRODUCER",
    value: None,
    missing: None,
    is_repeatable: false,
    about: "Act as an introducer: nodes that name this node with --peer register here and find each other",
    heading: "Network",
    is_common: false,
};

/// The introducer, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, _| {
        let file = folder.join(store::FILE);
        Arc::new(Introducer { file, server: OnceLock::new(), registrar: Registrar::default() })
    },
    flags: &[FLAG],
    verbs: &[listing::REGISTERED],
    checks: Checks::NONE,
};

struct Introducer {
    file: PathBuf,
    /// Only with the flag.
    server: OnceLock<Arc<Server>>,
    registrar: Registrar,
}

impl Introducer {
    /// The flag is not remembered, since leaving it out is how an operator stops serving strangers. But who has only
    /// forgotten it has cut off the nodes behind NAT, and has to learn why.
    fn lapsed(&self) -> Option<String> {
        (self.server.get().is_none() && self.file.exists()).then(|| {
            format!(
                "this node was an introducer, and runs without --introducer: nodes that need it \
                 may not find each other. Start it again with that flag, or remove {} if it \
                 should no longer be one",
                self.file.display()
            )
        })
    }
}

impl Service for Introducer {
    fn start(&self, net: &Arc<Net>) {
        self.registrar.start(net);
    }

    fn is_hub(&self) -> bool {
        self.server.get().is_some()
    }

    fn raw_protocols(&self) -> Vec<StreamProtocol> {
        self.server.get().map(|_| wire::PROTOCOL).into_iter().collect()
    }

    fn accept_raw(self: Arc<Self>, incoming: Incoming) {
        if let Some(server) = self.server.get() {
            Arc::clone(server).accept(incoming);
        }
    }
}

impl Part for Introducer {
    fn needs_network(&self) -> bool {
        self.server.get().is_some()
    }

    fn configure(&self, settings: &Settings) -> Result<(), ErrorBody> {
        if settings.contains_key(FLAG.name) {
            let registry = Registry::open(&self.file).map_err(|why| error(Code::Disk, why))?;
            self.server.get_or_init(|| Arc::new(Server::new(registry)));
        }
        if let Some(warning) = self.lapsed() {
            tracing::warn!("{warning}");
        }
        Ok(())
    }

    fn routes(self: Arc<Self>, _host: Arc<dyn Host>) -> Routes {
        listing::router(self.server.get().cloned())
    }

    fn warnings(&self) -> Vec<String> {
        let mut warnings = self.registrar.warnings();
        warnings.extend(self.server.get().and_then(|server| server.warning()));
        warnings.extend(self.lapsed());
        warnings
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        let name = "synod_introducer_registered_with";
        metrics.head(
            name,
            Kind::Gauge,
            "Connected introducers with which this node is registered.",
        );
        metrics.value(name, &[], self.registrar.registered() as f64);
        if let Some(server) = self.server.get() {
            server.write_metrics(metrics);
        }
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.registrar.stop().await;
            if let Some(server) = self.server.get() {
                server.registry.close().await;
            }
        })
    }
}
