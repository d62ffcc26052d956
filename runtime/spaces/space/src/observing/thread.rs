//! The thread that drives the [`Observer`]: it receives heads, fetches entries, writes them to the log, and passes them
//! to the apply thread. What has queued is synced together, as on a member.

use super::super::apply_thread::ApplyInput;
use super::super::clock;
use super::super::fatal::fatal;
use super::super::mailbox::{Receiver, Sender};
use super::super::order_thread::{OrderDriver, OrderInput, publish_kept};
use super::super::shared::Shared;
use super::{ObserverShared, memory};
use crate::links::{Answered, FetchedSnapshot};
use crate::order_thread::LogWriter;
use std::sync::Arc;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};
use synod_core::group::Head;
use synod_core::group::observer::{Action, Context, Fetched, Input, Memory, Observer, Request};
use synod_core::log::{self, Position};
use synod_core::member::{self, ApplierInput, from_log, position};
use synod_core::order::{Committed, Entry, EntryKind, HardState, Members, Persist};
use synod_core::retention::{KeptSnapshot, Retention};
use synod_store::FsDisk;
use synod_store::snapshots::Snapshots;

/// The maximum number of inputs that are handled before their entries are written.
const MAX_INPUTS: usize = 256;
/// How often to check which peers are connected.
const PEERS_INTERVAL: Duration = Duration::from_millis(500);
/// The number of the request for a state that replaces a wrong one. Those of the [`Observer`] begin with 1.
const STATE_REQUEST: u64 = 0;
/// The maximum number of log segments to remove at a time.
const MAX_SEGMENTS: usize = 4;

pub(in super::super) struct ObserverThread {
    pub(in super::super) id: [u8; 32],
    pub(in super::super) observer: Observer<FetchedSnapshot>,
    pub(in super::super) inputs: Receiver<OrderInput>,
    pub(in super::super) to_self: Sender<OrderInput>,
    pub(in super::super) writer: LogWriter,
    pub(in super::super) disk: FsDisk,
    pub(in super::super) apply: Sender<ApplyInput>,
    pub(in super::super) snapshots: Arc<Snapshots>,
    pub(in super::super) shared: Arc<Shared>,
    pub(in super::super) observer_shared: Arc<ObserverShared>,
    /// Raft's members at the end of the log.
    pub(in super::super) members: Members,
    /// The last entry in the newest snapshot.
    pub(in super::super) snapshot: u64,
    /// The snapshots on disk, newest first.
    pub(in super::super) kept: Vec<KeptSnapshot>,
    /// When the connected peers were last checked.
    pub(in super::super) peers_checked: Option<Instant>,
}

/// Entries to be written together, and the heads that they lead to, each with the size of its entries.
#[derive(Default)]
struct PendingWrite {
    entries: Vec<log::Entry>,
    heads: Vec<(Head, u64)>,
}

impl ObserverThread {
    pub(in super::super) fn run(mut self) {
        self.list_snapshots();
        let mut goes_on = true;
        while goes_on {
            self.check_peers();
            let now = clock::now();
            let timeout = self.observer.poll_timeout(now).since(now).min(PEERS_INTERVAL);
            let mut stop = match self.inputs.recv_timeout(timeout) {
                Ok(input) => self.handle(input),
                Err(RecvTimeoutError::Timeout) => {
                    self.notify(Input::Tick);
                    false
                }
                Err(RecvTimeoutError::Disconnected) => true,
            };
            for _ in 1..MAX_INPUTS {
                let Ok(input) = self.inputs.try_recv() else { break };
                stop |= self.handle(input);
            }
            goes_on = self.carry_out_actions() && !stop;
            let mut info = self.observer_shared.info();
            info.status = self.observer.status(clock::now());
            info.counts = self.observer.counts();
        }
        self.write_memory(self.observer.memory());
        self.writer.close(&self.disk);
        drop(self.apply.send(ApplyInput::Stop));
    }

    /// Handles an input. Returns whether the thread is to stop.
    fn handle(&mut self, input: OrderInput) -> bool {
        match input {
            OrderInput::Gossip { from, bytes } => {
                self.shared.leave_inbox(bytes.len());
                self.notify(Input::Gossip { from, bytes });
            }
            OrderInput::Fetched { number: STATE_REQUEST, answer } => self.receive_state(answer),
            OrderInput::Fetched { number, answer } => {
                self.notify(Input::Fetched { number, answer });
            }
            OrderInput::Reader(reply) => drop(reply.send(self.writer.log.reader())),
            OrderInput::Recover(_, reply) => {
                drop(reply.send(Err(super::super::OBSERVER_ERROR.to_owned())));
            }
            OrderInput::LogEnd(_) | OrderInput::Wake => {}
            OrderInput::Stop => return true,
            OrderInput::Member(input) => self.handle_member_input(input),
        }
        false
    }

    /// Handles those inputs of a sequencer that concern observers, too. The space's handle sends no others that have to
    /// be answered.
    fn handle_member_input(&mut self, input: member::Input<OrderDriver>) {
        match input {
            member::Input::Applied => self.notify(Input::Tick),
            // Some are removed, and listed again with the next one that is saved.
            member::Input::Repairing(_) => self.kept.clear(),
            member::Input::SnapshotSaved { meta, kept, .. } => {
                (self.snapshot, self.kept) = (meta.position.index, kept);
                if self.shared.retention() != Retention::Everything {
                    self.writer.log.roll();
                }
                self.retain();
            }
            member::Input::Retain => self.retain(),
            member::Input::Connected(_) | member::Input::Disconnected(_) => {
                self.peers_checked = None;
            }
            member::Input::RequestState(member) => self.request_state(member),
            member::Input::LeaderRequest(_, reply) => {
                drop(reply.send(Err(super::super::OBSERVER_ERROR.to_owned())));
            }
            member::Input::Frame { bytes, .. } => self.shared.leave_inbox(bytes.len()),
            _ => {}
        }
    }

    /// Asks a voter for its state, because this node's is wrong and cannot be rebuilt from its log.
    fn request_state(&self, member: u64) {
        if let Some(member) = self.shared.membership().members().get(&member) {
            self.send_request(&member.peer, STATE_REQUEST, Request::Snapshot);
        }
    }

    fn send_request(&self, peer: &[u8], number: u64, request: Request) {
        let to_self = self.to_self.clone();
        let done =
            Box::new(move |answer| drop(to_self.send(OrderInput::Fetched { number, answer })));
        self.observer_shared.links.ask(peer, self.id, request, done);
    }

    /// Passes a voter's state to the apply thread, which checks it.
    fn receive_state(&self, answer: Answered) {
        let Fetched::Snapshot(head, (file, members)) = answer else { return };
        let is_voter = self.observer_shared.info().voters.contains(&head.voter);
        let links = &self.observer_shared.links;
        let is_signed = || links.is_signed_by(&head.voter, &head.statement(), &head.signature);
        if head.space == self.id && is_voter && is_signed() {
            let at = position(head.place.at);
            drop(self.apply.send(ApplierInput::State { file, at, members }.into()));
        }
    }

    fn notify(&mut self, input: Input<FetchedSnapshot>) {
        self.with_scene(|observer, cx| observer.handle(cx, input));
    }

    fn with_scene<T>(
        &mut self,
        with: impl FnOnce(&mut Observer<FetchedSnapshot>, &Context<'_>) -> T,
    ) -> T {
        let membership = self.shared.membership();
        let links = Arc::clone(&self.observer_shared.links);
        let is_signed = move |peer: &[u8], statement: &[u8], signature: &[u8]| {
            links.is_signed_by(peer, statement, signature)
        };
        let cx = Context {
            now: clock::now(),
            membership: &membership,
            applied_entry: self.shared.applied_entry(),
            applied: self.shared.applied_index(),
            is_signed: &is_signed,
        };
        with(&mut self.observer, &cx)
    }

    /// Carries out the actions of the observer. Returns false if the space is being closed.
    fn carry_out_actions(&mut self) -> bool {
        let mut pending = PendingWrite::default();
        while let Some(action) = self.observer.poll_action() {
            match action {
                Action::Write { entries, head } => {
                    let bytes = entries.iter().map(|entry| entry.data.len() as u64).sum();
                    pending.entries.extend(entries);
                    pending.heads.push((head, bytes));
                }
                Action::Fetch { number, peer, request } => {
                    self.send_request(&peer, number, request);
                }
                Action::Install { head, file } => {
                    if !self.write(std::mem::take(&mut pending)) || !self.install(head, file) {
                        return false;
                    }
                }
                Action::Store(memory) => self.write_memory(&memory),
                Action::Report { peer, why } => {
                    let peer = self.observer_shared.links.name_of(&peer);
                    tracing::warn!("{peer} has sent something invalid about a space: {why}");
                }
            }
        }
        self.write(pending)
    }

    fn write_memory(&self, memory: &Memory) {
        if let Err(e) = memory::write(&self.disk, memory) {
            tracing::warn!("the times of the voters' last messages cannot be written: {e}");
        }
    }

    /// Writes entries to the log, then passes them to the apply thread. Returns false if the space is being closed.
    fn write(&mut self, pending: PendingWrite) -> bool {
        let entries: Vec<Entry> = pending.entries.into_iter().map(from_log).collect();
        let Some((term, index)) = entries.last().map(|last| (last.term, last.index)) else {
            return true;
        };
        let persist = Persist {
            number: 0,
            snapshot: None,
            hard_state: Some(HardState { term, vote: 0, commit: index }),
            entries: entries.clone(),
        };
        let inputs = &mut self.inputs;
        if !self.writer.append(persist, inputs) || !self.writer.sync(inputs) {
            return false;
        }
        for Entry { index, term, kind, data } in entries {
            let mut members = None;
            if kind == EntryKind::ConfChange {
                self.members = self.members.after_change(&data);
                members = Some(self.members.clone());
            }
            let data = Entry::batch(kind, &data);
            let committed = Committed { index, term, data, members };
            drop(self.apply.send(ApplierInput::Entry(committed).into()));
        }
        let through = position(Position { term, index });
        drop(self.apply.send(ApplierInput::Through(through).into()));
        let mut info = self.observer_shared.info();
        pending.heads.into_iter().for_each(|(head, bytes)| info.heads.keep(head, bytes));
        true
    }

    /// Replaces the state with a snapshot, after which the log continues. Returns false if the space is being closed.
    fn install(&mut self, head: Head, (file, members): FetchedSnapshot) -> bool {
        let at = head.place.at;
        if let Err(e) = self.writer.log.install(at) {
            fatal(&format!("the log does not go on behind a snapshot: {e}"));
        }
        if !self.writer.sync(&mut self.inputs) {
            return false;
        }
        self.members = members.clone();
        self.snapshot = at.index;
        drop(self.apply.send(ApplierInput::Install { file, at: position(at), members }.into()));
        let mut info = self.observer_shared.info();
        info.heads.forget();
        info.heads.keep(head, 0);
        drop(info);
        self.list_snapshots();
        true
    }

    /// Tells the observer at intervals which peers are connected.
    fn check_peers(&mut self) {
        if self.peers_checked.is_some_and(|at| at.elapsed() < PEERS_INTERVAL) {
            return;
        }
        self.peers_checked = Some(Instant::now());
        let known = self.with_scene(|observer, cx| observer.voters(cx));
        let links = &self.observer_shared.links;
        let voters = known.iter().filter(|peer| links.is_connected(peer)).cloned().collect();
        let observers = links.observers(self.id);
        self.observer_shared.info().voters = known;
        self.notify(Input::Reachable { observers, voters });
    }

    fn list_snapshots(&mut self) {
        match self.snapshots.kept() {
            Ok(kept) => self.kept = kept,
            Err(e) => tracing::warn!("the snapshots cannot be listed: {e}"),
        }
        self.publish_kept();
    }

    /// Removes snapshots and entries that need not be kept, as a member does.
    fn retain(&mut self) {
        let kept: Vec<KeptSnapshot> =
            self.kept.iter().filter(|kept| kept.raft_index <= self.snapshot).copied().collect();
        let log = &mut self.writer.log;
        let now = self.shared.clock.sure_time(self.shared.retention()).unwrap_or(0);
        let last = self.shared.removable();
        let cut = self.shared.retention().cut(now, &kept, last, |index| log.bytes_after(index));
        let Some(cut) = cut else { return };
        if kept.last().is_some_and(|oldest| oldest.index < cut.index) {
            if let Err(e) = self.snapshots.remove_before(cut.index) {
                return tracing::warn!("old snapshots cannot be removed: {e}");
            }
            self.kept.retain(|kept| kept.index >= cut.index);
        }
        match log.compact_at_most(cut.raft_index, MAX_SEGMENTS) {
            Ok(MAX_SEGMENTS) => drop(self.to_self.send(member::Input::Retain.into())),
            Ok(_) => {}
            Err(e) => tracing::warn!("the beginning of the log cannot be removed: {e}"),
        }
        self.publish_kept();
    }

    fn publish_kept(&self) {
        publish_kept(&self.shared, &self.snapshots, &self.writer.log, &self.kept);
    }
}
