//! Appending to a leader's log: proposals in batches, and changes of the members one at a time.

use super::members::{ChangeSet, MAX_CHANGES, MemberChange, Members};
use super::types::{Output, RequestError};
use super::{
    MAX_BATCH_BYTES, MAX_BATCH_PROPOSALS, MAX_ENTRY_BYTES, MAX_UNAPPLIED_BYTES,
    MAX_UNCOMMITTED_BYTES, Order,
};
use bytes::Bytes;
use raft::eraftpb::{self, Message, MessageType};
use raft::{Changer, StateRole};

impl Order {
    pub(super) fn propose(&mut self, request_id: u64, data: Bytes) {
        if data.is_empty() {
            return self.drop_request(request_id, RequestError::Empty);
        }
        if data.len() > MAX_ENTRY_BYTES {
            return self.drop_request(request_id, RequestError::TooLarge);
        }
        self.proposed_bytes += data.len();
        self.proposals.push((request_id, data));
        if self.proposals.len() >= MAX_BATCH_PROPOSALS || self.proposed_bytes >= MAX_BATCH_BYTES {
            self.append_proposals();
            self.collect_outputs();
        }
    }

    /// Passes the collected proposals to Raft in one message, so that each member receives one message and the disk one
    /// write.
    pub(super) fn append_proposals(&mut self) {
        if self.proposals.is_empty() {
            return;
        }
        self.proposed_bytes = 0;
        let mut proposals = std::mem::take(&mut self.proposals);
        if let Some(why) = self.cannot_append() {
            for (request_id, _) in proposals.drain(..) {
                self.drop_request(request_id, why.clone());
            }
        }
        let mut uncommitted = self.raft.raft.uncommitted_size();
        let (term, mut index) = (self.raft.raft.term, self.raft.raft.raft_log.last_index());
        let mut entries = Vec::with_capacity(proposals.len());
        for (request_id, data) in proposals.drain(..) {
            let size = uncommitted + data.len();
            // One proposal always fits, as in Raft's own check.
            if uncommitted > 0 && size as u64 > MAX_UNCOMMITTED_BYTES {
                self.drop_request(request_id, RequestError::Busy);
                continue;
            }
            (uncommitted, index) = (size, index + 1);
            entries.push(eraftpb::Entry { data, ..eraftpb::Entry::default() });
            self.outputs.push_back(Output::Appended { request_id, term, index });
        }
        self.proposals = proposals; // Reuses the allocation.
        if !entries.is_empty() {
            let mut message = Message::default();
            message.set_msg_type(MessageType::MsgPropose);
            message.from = self.config.node;
            message.set_entries(entries.into());
            let stepped = self.raft.step(message);
            self.commit_broadcast.entries_sent(index);
            debug_assert!(stepped.is_ok(), "Raft rejects what was checked: {stepped:?}");
        }
    }

    /// The reason why this member cannot append to the log, if there is one.
    fn cannot_append(&self) -> Option<RequestError> {
        let raft = &self.raft.raft;
        if raft.state != StateRole::Leader {
            Some(RequestError::NotLeader { leader: self.leader() })
        } else if raft.lead_transferee.is_some() {
            Some(RequestError::Transferring)
        } else if self.is_full() {
            Some(RequestError::Busy)
        } else {
            None
        }
    }

    /// Whether there are too many unapplied entries to accept more.
    pub(super) fn is_full(&self) -> bool {
        let applied = self.config.cache_bytes;
        self.raft.store().cache_bytes() > applied.saturating_add(MAX_UNAPPLIED_BYTES)
    }

    pub(super) fn change_members(
        &mut self,
        request_id: u64,
        changes: Vec<MemberChange>,
        context: Bytes,
    ) {
        let set = ChangeSet { changes, context };
        let data = set.encode();
        if data.len() > MAX_ENTRY_BYTES {
            return self.drop_request(request_id, RequestError::TooLarge);
        }
        if let Some(why) = self.cannot_append().or_else(|| self.cannot_change(&set)) {
            return self.drop_request(request_id, why);
        }
        let raft = &self.raft.raft;
        let (term, index) = (raft.term, raft.raft_log.last_index() + 1);
        match self.raft.propose_conf_change(data, set.to_raft()) {
            Ok(()) => self.outputs.push_back(Output::Appended { request_id, term, index }),
            Err(_) => self.drop_request(request_id, RequestError::Busy),
        }
    }

    /// The reason why this membership change is impossible, if there is one. Raft itself would silently append an empty
    /// entry instead, or fail only when the entry commits.
    fn cannot_change(&self, set: &ChangeSet) -> Option<RequestError> {
        let raft = &self.raft.raft;
        if self.members.is_joint() || raft.has_pending_conf() {
            return Some(RequestError::Members("another change is under way".to_owned()));
        }
        let why = if set.changes.is_empty() || set.changes.len() > MAX_CHANGES {
            "no changes, or too many".to_owned()
        } else if set.changes.iter().any(|change| matches!(change, MemberChange::SoleMember(_))) {
            "only a recovery makes a node the sole member".to_owned()
        } else if set.changes.iter().any(|change| change.id() == 0) {
            "0 is not the id of a member".to_owned()
        } else {
            let change = set.to_raft();
            let mut changer = Changer::new(raft.prs());
            let changed = match change.enter_joint() {
                Some(auto_leave) => changer.enter_joint(auto_leave, change.get_changes()),
                None => changer.simple(change.get_changes()),
            };
            let checked = changed.map_err(|e| e.to_string()).and_then(|(members, _)| {
                Members::from_raft(&members.to_conf_state()).check().map_err(|e| e.to_string())
            });
            checked.err()?
        };
        Some(RequestError::Members(why))
    }

    pub(super) fn drop_request(&mut self, request_id: u64, why: RequestError) {
        self.outputs.push_back(Output::Dropped { request_id, why });
    }
}
