//! The I/O of the sequencer.

use super::log_writer::LogWriter;
use super::{OrderInput, ResultSender};
use crate::apply_thread::{ApplyInput, try_apply};
use crate::availability::Unavailable;
use crate::clock;
use crate::fatal::fatal;
use crate::links::{Lane, Links, Offer};
use crate::mailbox::{Receiver, Sender};
use crate::polling::Polling;
use crate::proposal::{Ended, NotProposed, Pending};
use crate::replace_file::replace_file;
use crate::scrub::Scrubber;
use crate::shared::{Leader, Shared};
use bytes::Bytes;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_core::apply::Membership;
use synod_core::group::{Findings, Listed, ProposalError, Proposals};
use synod_core::level::Level;
use synod_core::log::{Log, ReadError, Reader};
use synod_core::member::{ApplierInput, Delivery, Event, Input, SequencerDriver, from_log};
use synod_core::order::{Committed, Entry, Persist, Progress, Role};
use synod_core::retention::{KeptSnapshot, Retention};
use synod_core::time::Time;
use synod_store::FsDisk;
use synod_store::files::SHORTENED;
use synod_store::folder::require_level;
use synod_store::snapshots::Snapshots;
use tokio::sync::oneshot;

pub(crate) struct OrderDriver {
    pub(crate) space: [u8; 32],
    /// The space's name on this node.
    pub(crate) name: String,
    pub(crate) inputs: Receiver<OrderInput>,
    pub(crate) to_self: Sender<OrderInput>,
    pub(crate) writer: LogWriter,
    pub(crate) disk: FsDisk,
    pub(crate) to_apply: Sender<ApplyInput>,
    pub(crate) replica: Arc<crate::apply_thread::LockedReplica>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) scrubber: Arc<Scrubber>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) links: Arc<dyn Links>,
    pub(crate) polling: Polling,
    /// Inputs of the applier that are not sent yet.
    pub(crate) committed: Vec<ApplierInput>,
    /// The last entry that was sent to the apply thread.
    pub(crate) sent_to_apply: u64,
}

impl OrderDriver {
    /// Leaves the elections of a shared space in the node's log, for those who ask afterwards what has happened.
    fn log_leader(&self, term: u64, leader: Option<u64>) {
        let (membership, name) = (self.shared.membership(), &self.name);
        if membership.members().len() < 2 || self.shared.leader().leader == leader {
            return;
        }
        match leader.map(|id| membership.members().get(&id).ok_or(id)) {
            Some(Ok(member)) => {
                tracing::info!("space {name}: {} leads in term {term}", member.node)
            }
            Some(Err(id)) => tracing::info!("space {name}: member {id} leads in term {term}"),
            None => tracing::info!("space {name}: no leader is known in term {term}"),
        }
    }

    /// Records that the log has lost entries that this node had acknowledged.
    fn record_log_loss(&self, proof: &str) {
        let why = format!(
            "{proof}: a data folder was restored from an old copy, this node's or another voter's, or a disk \
             has lost what was written. This node no longer votes, and joins the space again by itself as soon as a \
             quorum of the others can be reached"
        );
        tracing::error!("{why}");
        if let Err(e) = replace_file(&self.disk, SHORTENED, why.as_bytes()) {
            fatal(&format!("it cannot be recorded that the log has lost entries: {e}"));
        }
        self.shared.set_shortened(why);
    }
}

impl SequencerDriver for OrderDriver {
    type Pending = Pending;
    type Reply = ResultSender;
    type Read = oneshot::Sender<Option<u64>>;
    type Disk = FsDisk;

    fn now(&self) -> Time {
        clock::now()
    }

    fn wall_clock(&self) -> u64 {
        self.shared.clock.time()
    }

    fn own_clock(&self) -> u64 {
        unix_micros()
    }

    fn sure_clock(&self) -> Option<u64> {
        self.shared.clock.sure_time(self.shared.retention())
    }

    fn hear_clock(&mut self, member: u64, clock: u64) {
        self.shared.clock.hear(member, clock);
    }

    fn promise(&mut self, level: Level) -> bool {
        let promised = require_level(self.disk.root(), level);
        promised.inspect_err(|e| tracing::debug!("level {level} has to wait: {e}")).is_ok()
    }

    fn show_findings(&mut self, findings: Findings) {
        *self.shared.findings() = findings;
    }

    fn membership(&self) -> Arc<Membership> {
        self.shared.membership()
    }

    fn applied(&self) -> u64 {
        self.shared.applied_entry()
    }

    fn removable(&self) -> u64 {
        self.shared.removable()
    }

    fn proposals<T>(&mut self, with: impl FnOnce(&mut Proposals<Pending>) -> T) -> T {
        with(&mut self.shared.proposals())
    }

    fn log(&mut self) -> &mut Log<FsDisk> {
        &mut self.writer.log
    }

    fn append(&mut self, persist: Persist) -> bool {
        self.writer.append(persist, &mut self.inputs)
    }

    fn sync(&mut self) -> bool {
        self.writer.sync(&mut self.inputs)
    }

    fn expect(&mut self, bytes: usize) {
        if bytes == 0 {
            return;
        }
        self.polling.record(clock::now(), bytes);
        if let Some(window) = self.polling.remaining(clock::now()) {
            self.links.expect(window);
        }
    }

    /// Reads on a separate thread, so that this one does not wait for the disk.
    fn fetch(&mut self, first: u64, last: u64, max_bytes: u64) {
        let (reader, to_self) = (self.writer.log.reader(), self.to_self.clone());
        let shared = Arc::clone(&self.shared);
        let fetch = move || {
            let read = read(&reader, first, last, max_bytes);
            match &read {
                Ok(_) => shared.set_readable(first),
                Err(e @ ReadError::Compacted { .. }) => tracing::debug!("{e}"),
                // Raft asks again with each heartbeat.
                Err(e) if shared.set_unreadable(first, e.to_string()) => {
                    tracing::error!("entries cannot be read for another member: {e}");
                }
                Err(_) => {}
            }
            let entries = read.unwrap_or_default();
            drop(to_self.send(Input::Fetched { first, entries }.into()));
        };
        if let Err(e) = std::thread::Builder::new().name("fetch".to_owned()).spawn(fetch) {
            tracing::error!("a thread cannot be started: {e}");
            drop(self.to_self.send(Input::Fetched { first, entries: Vec::new() }.into()));
        }
    }

    fn target_voters(&self) -> synod_core::group::VoterTarget {
        self.shared.target_voters()
    }

    fn listed(&self) -> Option<Arc<Listed>> {
        self.shared.listed.lock().clone()
    }

    fn retention(&self) -> Retention {
        self.shared.retention()
    }

    fn snapshots(&mut self) -> Option<Vec<KeptSnapshot>> {
        let kept = self.snapshots.kept();
        kept.inspect_err(|e| tracing::warn!("the snapshots cannot be listed: {e}")).ok()
    }

    fn retain_later(&mut self) {
        drop(self.to_self.send(Input::Retain.into()));
    }

    fn remove_snapshots_before(&mut self, index: u64) -> Result<(), String> {
        self.snapshots.remove_before(index).map_err(|e| e.to_string())
    }

    fn retained(&mut self, _first_entry: u64, kept: &[KeptSnapshot]) {
        publish_kept(&self.shared, &self.snapshots, &self.writer.log, kept);
    }

    fn send(&mut self, peer: &Bytes, urgent: bool, frame: Bytes) -> bool {
        self.links.send(peer, if urgent { Lane::Urgent } else { Lane::Normal }, frame)
    }

    fn round_trip(&self, peer: &[u8]) -> Option<Duration> {
        self.links.round_trip(peer)
    }

    fn send_snapshot(&mut self, peer: &Bytes, file: &Path, frame: Bytes, delivery: Delivery) {
        let (to_self, scrubber) = (self.to_self.clone(), Arc::clone(&self.scrubber));
        let done = Box::new(move |ok: bool| {
            if !ok {
                scrubber.suspect();
            }
            drop(to_self.send(delivery.ended(ok).into()));
        });
        self.links.offer(peer, self.space, Offer { file: file.to_owned(), frame, done });
    }

    fn sign(&self, statement: &[u8]) -> Bytes {
        self.links.sign(statement).into()
    }

    fn is_signed_by(&self, peer: &[u8], statement: &[u8], signature: &[u8]) -> bool {
        self.links.is_signed_by(peer, statement, signature)
    }

    fn apply(&mut self, input: ApplierInput) {
        if let ApplierInput::Entry(Committed { members: Some(members), .. })
        | ApplierInput::Install { members, .. } = &input
        {
            self.shared.set_members(members);
        }
        match input {
            ApplierInput::Entry(_) | ApplierInput::Through(_) => self.committed.push(input),
            input => {
                if let ApplierInput::Install { at, .. } = &input {
                    self.sent_to_apply = at.index;
                }
                drop(self.to_apply.send(input.into()));
            }
        }
    }

    /// Applies committed entries on this thread if they are few and the apply thread is idle.
    fn flush_applied(&mut self) {
        let Self { committed, sent_to_apply, replica, .. } = self;
        let last = match committed.last() {
            Some(ApplierInput::Entry(Committed { index, .. })) => *index,
            Some(ApplierInput::Through(through)) => through.index,
            _ => return,
        };
        if try_apply(replica, committed, *sent_to_apply) {
            return;
        }
        *sent_to_apply = last;
        for input in committed.drain(..) {
            drop(self.to_apply.send(input.into()));
        }
    }

    fn report(&mut self, event: Event<Self>) {
        match event {
            Event::Ended(pending, unseen) => {
                let why = match unseen {
                    ProposalError::Busy => NotProposed::Busy,
                    ProposalError::TooLarge => NotProposed::TooLarge,
                    ProposalError::NoQuorum => NotProposed::NoQuorum,
                    ProposalError::Removed => {
                        Unavailable::Removed(self.shared.removed_at().unwrap_or(0)).into()
                    }
                    ProposalError::Superseded(generation) => {
                        Unavailable::Superseded(generation).into()
                    }
                    // Dropping `pending` reports the outcome as unknown.
                    ProposalError::Unknown => return,
                };
                pending.end(Ended::NotProposed(why));
            }
            Event::ReadIndex(read, index) => drop(read.send(index)),
            Event::Replied(reply, result) => drop(reply.send(result)),
            Event::RoleChanged(role, term, leader) => {
                let role = match role {
                    Role::Candidate => "candidate",
                    Role::Follower => "follower",
                    Role::Leader => "leader",
                };
                self.log_leader(term, leader);
                self.shared.set_leader(Leader { role, term, leader });
            }
            Event::Removed(at) => {
                let will_join_again = self.shared.restrictions().has_lost_identity();
                self.shared.set_removed(at);
                if !will_join_again {
                    let id = synod_api::hex::hex(&self.space);
                    tracing::error!("the space {id}: {}", Unavailable::Removed(at));
                }
            }
            Event::Superseded(generation) => {
                if self.shared.report_generation(generation) {
                    tracing::error!("{}", Unavailable::Superseded(generation));
                }
            }
            Event::Refused(why) => {
                self.shared.count_refused();
                tracing::debug!("a message was refused: {why}");
            }
            Event::Disputed(index) => tracing::error!(
                "the voters have different states at index {index}, and none of them has a majority: compare \
                 `synod log export` of each, and report it"
            ),
            Event::Witness(member, peer) => self.shared.set_witness(member, peer),
            Event::LogLost(proof) => self.record_log_loss(&proof),
            Event::Warning(why) => tracing::warn!("{why}"),
            Event::Fatal(why) => fatal(&why),
        }
    }

    fn show_progress(
        &mut self,
        progress: &[Progress],
        last: u64,
        silent: impl Fn(u64) -> Duration,
    ) {
        self.shared.set_progress(progress, last, silent);
    }
}

/// Publishes the size of the log and the first index whose command is still on disk. `kept` are the snapshots, newest
/// first.
pub(crate) fn publish_kept(
    shared: &Shared,
    snapshots: &Snapshots,
    log: &Log<FsDisk>,
    kept: &[KeptSnapshot],
) {
    shared.set_log_bytes(log.bytes());
    let first = log.first_index();
    let can_start_log = |kept: &&KeptSnapshot| kept.raft_index + 1 >= first;
    let oldest = kept.iter().rev().find(can_start_log).filter(|_| first > 1);
    shared.set_first_index(oldest.map_or(1, |oldest| oldest.index + 1));
    if let Some(oldest) = oldest {
        snapshots.remove_past_before(oldest.index);
    }
}

fn read(
    reader: &Reader<FsDisk>,
    first: u64,
    last: u64,
    max_bytes: u64,
) -> Result<Vec<Entry>, ReadError> {
    let max_bytes = usize::try_from(max_bytes).unwrap_or(usize::MAX);
    Ok(reader.read(first, last + 1, max_bytes)?.into_iter().map(from_log).collect())
}
