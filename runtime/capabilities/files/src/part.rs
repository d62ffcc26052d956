//! The registration with the node.

use crate::files::{Files, copies, find, predicates};
use crate::types::{Audience, Offer};
use crate::{cli, erased, routes, sweep, wire};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;
use synod_api::ErrorBody;
use synod_bridge::{PeerId, Stream};
use synod_capability::{
    Call, Capability, Checks, Copies, Host, Metrics, Part, Routes, Settings, Tab,
};
use synod_net::{Net, Record, Service, Serving};
use synod_space::Space;
use synod_term::Term;

/// Files, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, _| Arc::new(Files::new(folder)),
    flags: &[],
    verbs: &[cli::FILE],
    checks: Checks::NONE,
};

impl Service for Files {
    fn start(&self, net: &Arc<Net>) {
        *self.net.lock() = Arc::downgrade(net);
        self.joined_at.get_or_init(Instant::now);
    }

    fn protocols(&self) -> &'static [&'static str] {
        &[wire::STREAM, copies::STREAM]
    }

    fn serve(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        protocol: &str,
        stream: Stream,
    ) -> Serving {
        if protocol == copies::STREAM {
            return Box::pin(copies::answer(self, net, peer, stream));
        }
        Box::pin(
            async move { self.server.answer(&self.store, &self.counters, net, peer, stream).await },
        )
    }

    fn describe(&self, record: &mut Record) {
        if self.store.is_used() {
            record.tunnels.push(find::MARK.to_owned());
        }
    }
}

impl Part for Files {
    fn configure(&self, _: &Settings) -> Result<(), ErrorBody> {
        self.store.load().map(|()| self.store.take_all_restored())
    }

    fn needs_network(&self) -> bool {
        // A shared space brings the network by itself, and `local` needs none.
        let is_for_others = |offer: &Offer| !matches!(offer.audience, Audience::Space(_));
        !self.store.select(None, 1, is_for_others).is_empty()
    }

    fn resume(self: Arc<Self>, host: Arc<dyn Host>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Some(space) = host.spaces().first()
                && let Some(info) = space.info().await
            {
                self.store.room.min_free.store(info.min_free_bytes, Relaxed);
            }
            self.host.get_or_init(|| Arc::clone(&host));
            tokio::spawn(copies::run(Arc::downgrade(&self), Arc::clone(&host)));
            tokio::spawn(erased::run(Arc::downgrade(&self), Arc::clone(&host)));
            tokio::spawn(sweep::run(Arc::downgrade(&self), host));
        })
    }

    fn tabs(&self) -> &'static [Tab] {
        &[Tab {
            id: "files",
            title: "Files",
            module: include_str!("../console/files.js"),
            list: "/v1/files",
        }]
    }

    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        routes::router(self, host)
    }

    fn predicates(&self) -> &'static [&'static str] {
        predicates::NAMES
    }

    fn solve(
        self: Arc<Self>,
        host: Arc<dyn Host>,
        call: Call,
    ) -> BoxFuture<'static, Result<Term, ErrorBody>> {
        Box::pin(predicates::solve(self, host, call))
    }

    fn complete(
        self: Arc<Self>,
        host: Arc<dyn Host>,
        space: Space,
        wanted: Copies,
    ) -> BoxFuture<'static, Result<(), ErrorBody>> {
        Box::pin(async move { copies::complete(&self, &host, &space, wanted).await })
    }

    fn warnings(&self) -> Vec<String> {
        self.keepers.warnings()
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        self.counters.write(metrics, self.store.room.used());
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.jobs.stop_all())
    }
}
