//! Converting what Raft has ready into outputs.

use super::commit_broadcast::inform;
use super::members::{ChangeSet, MemberChange, Members};
use super::message;
use super::reads::Reads;
use super::store::{self, snapshot_from_raft};
use super::types::{
    Committed, Entry, EntryKind, HardState, Output, Persist, Position, Role, SnapshotMeta,
};
use super::{MAX_FETCH_BYTES, Order};
use bytes::Bytes;
use raft::StateRole;
use raft::eraftpb::{self, EntryType, Message, MessageType};

impl Order {
    /// Processes all that Raft has ready.
    pub(super) fn collect_outputs(&mut self) {
        loop {
            while self.raft.has_ready() {
                self.process_ready();
            }
            self.request_reads();
            if self.members.is_sole_voter(self.config.node) {
                self.campaign();
            }
            if !self.raft.has_ready() {
                break;
            }
        }
        let alone = self.members.is_alone(self.config.node);
        let max_bytes = if alone { 0 } else { self.config.cache_bytes };
        let store = self.raft.mut_store();
        store.trim(self.applied, max_bytes);
        for (first, last) in store.take_fetches() {
            self.outputs.push_back(Output::Fetch { first, last, max_bytes: MAX_FETCH_BYTES });
        }
        if store.take_snapshot_wanted() {
            self.outputs.push_back(Output::SnapshotWanted { index: self.committed });
        }
    }

    fn process_ready(&mut self) {
        self.report_role();
        let mut ready = self.raft.ready();
        let ready_number = ready.number();
        self.writes.begin_ready(ready_number);
        let mut messages = ready.take_messages();
        // A sole voter leads before its vote is on disk. If it crashed then, it could lead the same term again and send
        // other entries to its learners. So its messages wait for the vote.
        if self.writes.is_vote_on_disk(self.hard_state()) {
            self.send(std::mem::take(&mut messages), None);
        }
        let committed = ready.take_committed_entries();
        let persisted_messages = ready.take_persisted_messages();
        for read in ready.take_read_states() {
            for request_id in self.reads.finish(&read.request_ctx) {
                self.outputs.push_back(Output::ReadReady { request_id, index: read.index });
            }
        }
        // A member that starts without a quorum applies only what its disk calls committed. It must not forget a removal.
        let has_change = committed.iter().any(|e| e.get_entry_type() != EntryType::EntryNormal);
        if ready.must_sync() || has_change {
            let snapshot = Some(ready.snapshot()).filter(|s| !s.is_empty()).map(snapshot_from_raft);
            self.persist(snapshot, &ready.take_entries());
        }
        let after = self.writes.last_pending();
        self.send(messages, after);
        self.send(persisted_messages, after);
        self.raft.advance_append_async(ready);
        if after.is_none() {
            self.raft.on_persist_ready(ready_number);
        }
        self.commit(committed);
    }

    /// Divides what Raft wants on disk into writes, so that a crash may leave any part of each:
    ///
    /// - A hard state may be on disk without the entries of its write, which replace older ones. It must not declare
    ///   those committed, so its commit index covers only entries of earlier writes.
    /// - An entry that changes the members must not be on disk without the commit of the previous change. Otherwise a
    ///   restarted member could be elected by the voters of an outdated configuration. (Raft applies a change when it
    ///   commits. A message with a further change also commits the previous one, and no member campaigns before it has
    ///   applied the committed changes.) So the hard state gets a write of its own before such an entry.
    fn persist(&mut self, snapshot: Option<SnapshotMeta>, entries: &[eraftpb::Entry]) {
        if let Some(snapshot) = snapshot {
            self.raft.mut_store().restore(snapshot.clone());
            self.members = snapshot.members.clone();
            self.committed = snapshot.position.index;
            self.writes.begin_snapshot(self.committed);
            self.write(Some(snapshot), None, &[]);
        }
        self.raft.mut_store().append(entries);
        let commit = self.hard_state().commit;
        let is_change = |e: &eraftpb::Entry| e.get_entry_type() != EntryType::EntryNormal;
        for part in entries.chunk_by(|_, next| !is_change(next)) {
            let Some(first) = part.first() else { continue };
            let mut state = self.new_hard_state(commit.min(first.index - 1));
            if is_change(first) && state.is_some() {
                self.write(None, state.take(), &[]);
            }
            self.write(None, state, part);
        }
        if entries.is_empty() {
            let state = self.new_hard_state(commit);
            if state.is_some() {
                self.write(None, state, &[]);
            }
        }
    }

    /// Called at each tick. Entries take the commit index to the disk, so it gets a write of its own only when a whole
    /// tick has had none. A member that is alone commits its log again when it starts.
    pub(super) fn persist_commit(&mut self) {
        let is_idle = self.writes.is_idle() && !self.raft.has_ready();
        if is_idle && !self.members.is_alone(self.config.node) {
            self.persist(None, &[]);
        }
        self.writes.end_tick();
    }

    /// The hard state with this commit index, if it differs from the last one written.
    fn new_hard_state(&self, commit: u64) -> Option<HardState> {
        let state = HardState { commit, ..self.hard_state() };
        self.writes.is_new(state).then_some(state)
    }

    fn write(
        &mut self,
        snapshot: Option<SnapshotMeta>,
        hard_state: Option<HardState>,
        entries: &[eraftpb::Entry],
    ) {
        let number = self.writes.begin(hard_state);
        let entries = entries.iter().map(store::from_raft).collect();
        self.outputs.push_back(Output::Persist(Persist { number, snapshot, hard_state, entries }));
    }

    fn send(&mut self, mut messages: Vec<Message>, after: Option<u64>) {
        // Raft creates them in the order of a hash map, which is not deterministic.
        messages.sort_by_key(|message| message.to);
        for mut message in messages {
            Reads::unstamp(&mut message);
            self.slow_links.empty_repeated_probe(&self.raft.raft, &mut message);
            let snapshot = Some(message.get_snapshot()).filter(|s| !s.is_empty());
            let snapshot = snapshot.map(snapshot_from_raft);
            let to = message.to;
            let kind = message.get_msg_type();
            let urgent = !matches!(kind, MessageType::MsgAppend | MessageType::MsgSnapshot);
            for message in message::encode(&self.header, &message) {
                let snapshot = snapshot.clone();
                self.outputs.push_back(Output::Send { to, message, after, snapshot, urgent });
            }
        }
    }

    fn commit(&mut self, entries: Vec<eraftpb::Entry>) {
        let Some(last) = entries.last() else {
            return;
        };
        let through = Position { index: last.index, term: last.term };
        let before = std::mem::replace(&mut self.committed, through.index);
        let entries = entries.iter().filter_map(|entry| self.committed_entry(entry)).collect();
        self.outputs.push_back(Output::Commit { entries, through });
        let last_index = self.raft.raft.raft_log.last_index();
        self.raft.advance_apply_to(through.index);
        if self.role() == Role::Leader {
            if !self.members.is_voter(self.config.node) {
                // raft-rs lets a removed leader go on, and panics at its next commit.
                let term = self.raft.raft.term;
                self.raft.raft.become_follower(term, raft::INVALID_ID);
            } else if self.raft.raft.raft_log.last_index() > last_index {
                // Raft has appended the entry that ends a joint configuration, but does not send it by itself.
                self.raft.raft.bcast_append();
            } else {
                self.schedule_commit_broadcast(before);
            }
        }
    }

    /// Informs the followers that wait for a commit of entries after `before`, and schedules that for the others.
    fn schedule_commit_broadcast(&mut self, before: u64) {
        let delay = self.config.commit_broadcast_delay;
        if delay.is_zero() || self.members.is_alone(self.config.node) {
            return;
        }
        let waiting = self.commit_broadcast.on_commit(before, self.now + delay);
        inform(&mut self.raft.raft, |id| waiting.contains(id));
    }

    fn committed_entry(&mut self, entry: &eraftpb::Entry) -> Option<Committed> {
        let Entry { term, index, kind, data } = store::from_raft(entry);
        match kind {
            EntryKind::Normal if data.is_empty() => None,
            EntryKind::Normal => Some(Committed { index, term, data, members: None }),
            EntryKind::ConfChange => {
                // An error is the same on each replica, since the bytes are.
                let set = ChangeSet::decode(&data);
                let expected = self.members.after_change(&data);
                if let Ok(set) = &set {
                    self.apply_changes(set);
                }
                debug_assert_eq!(self.members, expected, "Raft and `after_change` must agree");
                let data = set.map(|set| set.context).unwrap_or_default();
                Some(Committed { index, term, data, members: Some(self.members.clone()) })
            }
        }
    }

    fn apply_changes(&mut self, set: &ChangeSet) {
        let [MemberChange::SoleMember(id)] = set.changes[..] else {
            return self.apply_to_raft(set);
        };
        // Raft has no such change, but allows the same result in several steps. First leave a joint configuration.
        self.apply_to_raft(&ChangeSet::default());
        for change in self.members.changes_to_sole_member(id) {
            self.apply_to_raft(&ChangeSet { changes: vec![change], context: Bytes::new() });
        }
    }

    fn apply_to_raft(&mut self, set: &ChangeSet) {
        if let Ok(members) = self.raft.apply_conf_change(&set.to_raft()) {
            self.members = Members::from_raft(&members);
        }
    }

    fn report_role(&mut self) {
        let current = (self.role(), self.raft.raft.term, self.leader());
        if current != self.reported_role {
            self.reported_role = current;
            self.reads.retry_all();
            let (role, term, leader) = current;
            self.outputs.push_back(Output::Role { role, term, leader });
        }
    }

    fn request_reads(&mut self) {
        let raft = &self.raft.raft;
        let can_request = match raft.state {
            // A new leader only knows what is committed after it has committed an entry of its own term.
            StateRole::Leader => raft.commit_to_current_term(),
            _ => raft.leader_id != raft::INVALID_ID,
        };
        if can_request && let Some(context) = self.reads.take_due() {
            self.raft.read_index(context);
        }
    }
}
