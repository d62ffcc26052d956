//! What `synod status` says of a space.

use super::{Leader, MAX_PROPOSAL_BYTES, MAX_PROPOSALS, Space, Unavailable};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use synod_api::clock::unix_micros;
use synod_api::hex::hex;
use synod_api::{ObservedInfo, SpaceInfo, near};
use synod_core::apply::{MAX_AGENTS, MAX_MODULES, State};
use synod_core::kb::MAX_PREDICATES;
use synod_core::migration::SHAPES;
use synod_core::registry::Registry;
use synod_store::past::IMPORTS;

/// How long a write may take before it is warned of.
const SLOW_WRITE: Duration = Duration::from_secs(5);

/// By how many seconds the log's time may be ahead of this node's clock before it is warned of.
const MAX_AHEAD_S: u64 = 60;

const ON_PROBATION: &str = "its folder is a copy and may be old, so this node withholds its vote until it has heard a leader or \
    all other voters. Start them; or, if the node has not run since the copy was made, start it once with --original";

impl Space {
    /// The space's part of `synod status`.
    pub fn info(&self) -> BoxFuture<'_, Option<SpaceInfo>> {
        Box::pin(async move {
            let read_sizes = |state: &State| {
                let sizes =
                    [state.kb().predicates().len(), state.agents().len(), state.modules().len()];
                let notes = [(IMPORTS, 5), (IMPORTS, 3), (IMPORTS, 1), (SHAPES, 1)];
                let notes = notes.map(|(name, arity)| synod_core::kb::Indicator::new(name, arity));
                let len = |of| state.kb().predicate(&of).map_or(0, |it| it.len());
                let [calls, deliveries] = synod_core::receipt::Kind::ALL.map(|it| it.predicate());
                let own =
                    [synod_core::agenda::predicate(), calls, deliveries].into_iter().chain(notes);
                let own: usize = own.chain(Registry::ALL.map(Registry::predicate)).map(len).sum();
                (
                    state.index(),
                    state.time(),
                    (state.kb().len() - own) as u64,
                    sizes.map(|size| size as u64),
                )
            };
            let (index, time, facts, [predicates, agents, modules]) =
                self.read_state(read_sizes).await?;
            let mut agenda = self.agenda().borrow().clone();
            let first = agenda.remove(synod_core::agenda::SCHEDULES);
            let schedules = first.map_or(0, |it| it.plain as u64);
            let activities = agenda.values().map(|it| it.plain as u64).sum();
            let shared = &self.inner.shared;
            let Leader { role, term, .. } = shared.leader();
            let (proposals, proposal_bytes) = shared.pending.get();
            let (max_proposals, max_proposal_bytes) =
                (MAX_PROPOSALS as u64, MAX_PROPOSAL_BYTES as u64);
            shared.recheck_disk();
            let (free_bytes, min_free_bytes) = (shared.free_bytes(), shared.min_free());
            let refusal = self.check_writes().err();
            let is_full = matches!(refusal, Some(Unavailable::DiskFull(_)));
            let damage = self.inner.snapshots.damage();
            let tables = self.inner.snapshots.images().damage();
            let ahead_s =
                Some(time.saturating_sub(unix_micros()) / 1_000_000).filter(|s| *s >= MAX_AHEAD_S);
            let doubted_s =
                Some(unix_micros().abs_diff(self.time()) / 1_000_000).filter(|s| *s >= MAX_AHEAD_S);
            let near = [
                shared.is_on_probation.load(Ordering::Relaxed).then(|| ON_PROBATION.to_owned()),
                doubted_s.map(near::clock),
                ahead_s.map(near::time),
                near::disk(free_bytes, min_free_bytes).filter(|_| !is_full),
                near::limit("proposals", proposals, max_proposals),
                near::limit("bytes of proposals", proposal_bytes, max_proposal_bytes),
                near::limit("predicates", predicates, MAX_PREDICATES as u64),
                near::limit("agents", agents, MAX_AGENTS as u64),
                near::limit("modules", modules, MAX_MODULES as u64),
                self.inner
                    .snapshots
                    .failure()
                    .filter(|_| !is_full)
                    .map(|why| format!("no snapshot was written, so retention waits: {why}")),
                self.inner.sharing.failure().filter(|_| !is_full),
                damage.as_ref().map(|(_, why)| {
                    format!("a snapshot had to be taken anew, so check this disk: {why}")
                }),
                tables.last.map(|why| {
                    format!("the tables of facts had to be rebuilt, so check this disk: {why}")
                }),
                shared
                    .writing_for()
                    .filter(|time| !is_full && *time >= SLOW_WRITE)
                    .map(|time| format!("a write has waited {} s for the disk", time.as_secs())),
            ];
            let (observer, retention) = (self.observer_status(), shared.retention.settings());
            // Why nothing can be written; for an observer, why it cannot follow the space.
            let read_only = match &observer {
                Some(status) => status.trouble.clone(),
                None => refusal.map(|why| why.to_string()),
            };
            Some(SpaceInfo {
                name: self.inner.name.clone(),
                id: hex(&self.inner.id),
                role: role.to_owned(),
                term,
                leader: None,
                voters: 0,
                voters_reachable: 0,
                index,
                facts,
                schedules,
                overdue_ms: first.map_or(0, |it| self.time().saturating_sub(it.due) / 1000),
                activities,
                workflows: BTreeMap::new(),
                declined: BTreeMap::new(),
                log_bytes: shared.log_bytes(),
                first: shared.first_index(),
                retain: retention.in_force().to_string(),
                own_retain: retention.own.map(|it| it.to_string()),
                space_retain: retention.space.map(|it| it.to_string()),
                free_bytes,
                min_free_bytes,
                ahead_s,
                lacks_keys: self.subjects().lacks_keys(),
                commands_per_s: self.inner.meter.rate(Instant::now(), index),
                proposals,
                max_proposals,
                proposal_bytes,
                max_proposal_bytes,
                refused: shared.refused(),
                damaged_snapshots: damage.map_or(0, |(count, _)| count),
                damaged_tables: tables.count,
                near: near.into_iter().flatten().collect(),
                read_only,
                observed: observer.map(|status| ObservedInfo {
                    age_ms: u64::try_from(status.age.as_millis()).unwrap_or(u64::MAX),
                    lag: status.lag,
                    heads: status.counts.heard,
                    refused: status.counts.refused,
                    old: status.counts.old,
                    fetched: status.counts.fetched,
                    snapshots: status.counts.snapshots,
                }),
                followers: BTreeMap::new(),
                writes: self.proposer().latency().times(),
                sync_ms: shared
                    .syncs
                    .median()
                    .max(shared.writing_for().filter(|it| *it >= SLOW_WRITE))
                    .map(|it| it.as_secs_f64() * 1e3),
            })
        })
    }
}
