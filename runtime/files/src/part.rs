//! The registration with the node, and what the parts of this crate share.

use crate::blobs::BlobFetches;
use crate::fetch::Jobs;
use crate::locks::{Locks, lock};
use crate::metrics::Counters;
use crate::names::printable;
use crate::serve::Server;
use crate::store::Store;
use crate::types::{Audience, FileInfo, Kind, Offer};
use crate::{bench, blobs, cli, find, routes, sweep, wire};
use axum::Router;
use futures_util::future::BoxFuture;
use std::fmt;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Instant;
use synod_api::{ErrorBody, error};
use synod_bridge::{PeerId, Stream};
use synod_capability::{Call, Capability, Checks, Host, Metrics, Part, Settings, Tab};
use synod_core::term::Term;
use synod_net::{Net, Record, Service, Serving};
use synod_store::folder::LOCAL;

/// Files, for the node's list of capabilities.
pub const CAPABILITY: Capability = Capability {
    part: |folder, _| Arc::new(Files::new(folder)),
    flags: &[],
    verbs: &[cli::FILE, bench::BENCH],
    checks: Checks::NONE,
};

/// The files of a node.
pub(crate) struct Files {
    pub(crate) store: Arc<Store>,
    pub(crate) server: Server,
    pub(crate) counters: Counters,
    pub(crate) jobs: Jobs,
    /// Held by whoever writes the pieces of a hash.
    pub(crate) writers: Locks,
    pub(crate) blob_fetches: BlobFetches,
    net: Mutex<Weak<Net>>,
    /// When the node came to the network.
    pub(crate) joined_at: OnceLock<Instant>,
}

impl fmt::Debug for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Files").field("data", &self.store.data).finish_non_exhaustive()
    }
}

/// Runs work for the disk on a thread that may block.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ErrorBody> + Send + 'static,
) -> Result<T, ErrorBody> {
    tokio::task::spawn_blocking(work).await.map_err(|e| error("internal", e.to_string()))?
}

impl Files {
    fn new(data: &Path) -> Self {
        Self {
            store: Arc::new(Store::new(data)),
            server: Server::new(),
            counters: Counters::default(),
            jobs: Jobs::default(),
            writers: Locks::default(),
            blob_fetches: BlobFetches::default(),
            net: Mutex::default(),
            joined_at: OnceLock::new(),
        }
    }

    /// Uses the store on a thread that may block.
    pub(crate) async fn in_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, ErrorBody> + Send + 'static,
    ) -> Result<T, ErrorBody> {
        let store = Arc::clone(&self.store);
        blocking(move || work(&store)).await
    }

    /// The network, if the node has joined it.
    pub(crate) fn joined(&self) -> Option<Arc<Net>> {
        lock(&self.net).upgrade()
    }
}

/// Returns the function that shows offers, with the names that their spaces have on this node.
pub(crate) fn describer(host: &dyn Host) -> impl Fn(Offer, Option<u64>) -> FileInfo + use<> {
    let spaces = host.spaces();
    move |offer, stored| {
        let audience = match &offer.audience {
            Audience::Space(id) => match spaces.iter().find(|space| space.id() == id.0) {
                Some(space) => format!("space {}", space.name()),
                None => format!("space {id}"),
            },
            Audience::Group(name) => format!("group {}", printable(name)),
            Audience::Open => "open".to_owned(),
        };
        let Offer { hash, name, kind, size, total, .. } = offer;
        // People do not count the manifest.
        let manifest = if kind == Kind::Folder { size } else { 0 };
        let stored = stored.map(|stored| stored.saturating_sub(manifest));
        let bytes = total.saturating_sub(manifest);
        FileInfo { hash, name, kind, bytes, audience, stored, nodes: Vec::new() }
    }
}

impl Service for Files {
    fn start(&self, net: &Arc<Net>) {
        *lock(&self.net) = Arc::downgrade(net);
        self.joined_at.get_or_init(Instant::now);
    }

    fn protocols(&self) -> &'static [&'static str] {
        &[wire::STREAM]
    }

    fn serve(self: Arc<Self>, net: Arc<Net>, peer: PeerId, _: &str, stream: Stream) -> Serving {
        Box::pin(async move { self.answer(net, peer, stream).await })
    }

    fn describe(&self, record: &mut Record) {
        if self.store.is_used() {
            record.tunnels.push(find::MARK.to_owned());
        }
    }
}

impl Part for Files {
    fn configure(&self, _: &Settings) -> Result<(), ErrorBody> {
        self.store.load()
    }

    fn needs_network(&self) -> bool {
        // A shared space brings the network by itself, and `local` needs none.
        let is_for_others = |offer: &Offer| !matches!(offer.audience, Audience::Space(_));
        !self.store.select(None, 1, is_for_others).is_empty()
    }

    fn resume(self: Arc<Self>, host: Arc<dyn Host>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Ok(local) = host.space(LOCAL)
                && let Some(info) = local.info().await
            {
                self.store.room.min_free.store(info.min_free_bytes, Relaxed);
            }
            tokio::spawn(sweep::run(Arc::downgrade(&self), host));
        })
    }

    fn tabs(&self) -> &'static [Tab] {
        &[Tab { id: "files", title: "Files", module: include_str!("../console/files.js") }]
    }

    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Router {
        routes::router(self, host)
    }

    fn predicates(&self) -> &'static [&'static str] {
        blobs::PREDICATES
    }

    fn solve(
        self: Arc<Self>,
        host: Arc<dyn Host>,
        call: Call,
    ) -> BoxFuture<'static, Result<Term, ErrorBody>> {
        Box::pin(self.solve_blob(host, call))
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        self.counters.write(metrics, self.store.room.used());
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.jobs.stop_all())
    }
}
