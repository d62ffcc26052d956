//! Answers the streams of the rendezvous protocol.

use crate::registry::Registry;
use crate::rules::{self, LIMITS, Refusal, Start};
use crate::slots::Slots;
use crate::store::{Change, Row};
use crate::unix_time;
use crate::wire::{
    self, Discover, DiscoverResponse, Message, Register, RegisterResponse, Status, Type,
};
use futures_util::AsyncWriteExt;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use synod_bridge::PeerId;
use synod_bridge::raw::{Incoming, Stream};
use synod_capability::{Kind, Metrics};
use tokio::time::timeout;

/// The bytes of a request: room to tell a peer that its record or its namespace is somewhat too long.
const MAX_REQUEST_BYTES: usize = 16 << 10;
/// How long a peer may take to send a request, or to read an answer.
const IO_TIMEOUT: Duration = Duration::from_secs(10);

type Counts = Mutex<BTreeMap<&'static str, u64>>;

#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) registry: Registry,
    slots: Mutex<Slots>,
    requests: Counts,
    refusals: Counts,
}

fn count(counts: &Counts, name: &'static str) {
    *counts.lock().entry(name).or_default() += 1;
}

impl Server {
    pub(crate) fn new(registry: Registry) -> Self {
        let (slots, requests, refusals) = Default::default();
        Self { registry, slots, requests, refusals }
    }

    /// Serves a stream on a task of its own, or resets it if its peer or network has too many.
    pub(crate) fn accept(self: Arc<Self>, Incoming { peer, origin, stream, .. }: Incoming) {
        let network = rules::network_of(&origin);
        if !self.slots.lock().take(peer, &network) {
            return count(&self.refusals, "streams");
        }
        tokio::spawn(async move {
            if let Err(error) = self.serve(peer, &network, stream).await {
                match error.kind() {
                    io::ErrorKind::InvalidData => count(&self.refusals, "garbage"),
                    io::ErrorKind::TimedOut => count(&self.refusals, "slow"),
                    _ => {}
                }
                tracing::debug!("a request of {peer} to the introducer: {error}");
            }
            self.slots.lock().release(peer, network);
        });
    }

    async fn serve(&self, peer: PeerId, network: &str, mut stream: Stream) -> io::Result<()> {
        while let Some(request) =
            timeout(IO_TIMEOUT, wire::read(&mut stream, MAX_REQUEST_BYTES)).await??
        {
            if let Some(answer) = self.answer(peer, network, request).await? {
                timeout(IO_TIMEOUT, wire::write(&mut stream, &answer)).await??;
            }
        }
        timeout(IO_TIMEOUT, stream.close()).await?
    }

    async fn answer(
        &self,
        peer: PeerId,
        network: &str,
        request: Message,
    ) -> io::Result<Option<Message>> {
        // In proto2, a type that is left out is the first one.
        match Type::try_from(request.kind.unwrap_or_default()) {
            Ok(Type::Register) => {
                let ttl = self.register(peer, network, request.register.unwrap_or_default()).await;
                let (status, text) = self.outcome("register", &ttl);
                let register_response = Some(RegisterResponse { status, text, ttl: ttl.ok() });
                Ok(Some(Message { register_response, ..Message::of(Type::RegisterResponse) }))
            }
            Ok(Type::Unregister) => {
                let done = match rules::namespace(request.unregister.unwrap_or_default().namespace)
                {
                    Ok(namespace) => {
                        self.registry.change(Change::Unregister(peer, namespace)).await
                    }
                    Err(refusal) => Err(refusal),
                };
                // The protocol has no answer to it.
                self.outcome("unregister", &done);
                Ok(None)
            }
            Ok(Type::Discover) => {
                let found = self.discover(peer, request.discover.unwrap_or_default()).await;
                let (status, text) = self.outcome("discover", &found);
                let discover_response =
                    Some(DiscoverResponse { status, text, ..found.unwrap_or_default() });
                Ok(Some(Message { discover_response, ..Message::of(Type::DiscoverResponse) }))
            }
            _ => Err(wire::invalid("the message is not a request")),
        }
    }

    /// Returns the seconds for which the peer is registered.
    pub(crate) async fn register(
        &self,
        peer: PeerId,
        network: &str,
        request: Register,
    ) -> Result<u64, Refusal> {
        let registration = rules::registration(peer, network, request)?;
        let ttl = registration.ttl;
        self.registry.change(Change::Register(registration)).await.map(|()| ttl)
    }

    async fn discover(&self, peer: PeerId, request: Discover) -> Result<DiscoverResponse, Refusal> {
        let search = rules::search(request)?;
        let (rows, position) = self.registry.discover(peer, search.clone()).await?;
        let now = unix_time();
        let registration = |row: Row| Register {
            namespace: Some(row.namespace.into_bytes()),
            record: Some(row.record),
            ttl: Some(row.expires.saturating_sub(now).max(1).unsigned_abs()),
        };
        Ok(DiscoverResponse {
            registrations: rows.into_iter().map(registration).collect(),
            cookie: Some(rules::cookie(Start::After(position), search.namespace.as_deref())),
            ..DiscoverResponse::default()
        })
    }

    /// Counts a request. Returns the status and the text of its answer.
    fn outcome<T>(
        &self,
        kind: &'static str,
        result: &Result<T, Refusal>,
    ) -> (Option<i32>, Option<String>) {
        count(&self.requests, kind);
        let Err(refusal) = result else { return (Some(Status::Ok.into()), None) };
        let (name, status) = refusal.names();
        count(&self.refusals, name);
        (Some(status.into()), Some(refusal.to_string()))
    }

    pub(crate) fn warning(&self) -> Option<String> {
        let is_full = self.registry.count() >= LIMITS.all;
        let full = || {
            format!(
                "the introducer refuses newcomers: it has {} registrations, which is the limit",
                LIMITS.all
            )
        };
        self.registry.problem().or_else(|| is_full.then(full))
    }

    pub(crate) fn write_metrics(&self, metrics: &mut Metrics) {
        let name = "synod_introducer_registrations";
        metrics.head(name, Kind::Gauge, "Registrations that this introducer holds.");
        metrics.value(name, &[], self.registry.count() as f64);
        for (name, help, label, counts) in [
            ("synod_introducer_requests_total", "Requests of peers.", "kind", &self.requests),
            (
                "synod_introducer_refusals_total",
                "Requests and streams that were refused.",
                "reason",
                &self.refusals,
            ),
        ] {
            metrics.head(name, Kind::Counter, help);
            for (value, count) in counts.lock().iter() {
                metrics.value(name, &[(label, value)], *count as f64);
            }
        }
    }
}
